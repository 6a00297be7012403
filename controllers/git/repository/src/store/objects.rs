//! Object access: from disk, and from memory for new objects and pushed ones that are not written yet.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use gix::ObjectId;
use gix::objs::{CommitRefIter, Find as _, FindHeader as _, Kind};
use gix::odb::store::RefreshMode;
use model::CommitId;

use super::tree::{EntryChange, Tree};
use super::{damaged, parse_id};
use crate::error::StoreError;
use crate::text;

/// An object that is in memory only.
#[derive(Debug, Clone)]
pub(super) enum NewObject {
    Commit(Arc<[u8]>),
    Blob(Arc<[u8]>),
    /// A tree, with its delta if it was derived from an earlier one.
    Tree(Tree, Option<Arc<Derivation>>),
}

/// The delta of a tree against the one that it was derived from.
#[derive(Debug)]
pub(crate) struct Derivation {
    pub(crate) base: ObjectId,
    pub(crate) changes: Vec<EntryChange>,
    /// The encoded Git delta.
    pub(super) delta: Vec<u8>,
    /// The bytes of memory that the tree does not share with its base.
    pub(super) unshared: usize,
}

/// Reads objects, those in memory first, and takes new ones into memory.
pub(crate) struct Objects {
    dir: Arc<Path>,
    disk: gix::OdbHandle,
    accepted: Arc<BTreeMap<ObjectId, NewObject>>,
    new: BTreeMap<ObjectId, NewObject>,
}

/// The tree and parents of a commit.
#[derive(Debug)]
pub(crate) struct CommitLinks {
    pub(crate) tree: ObjectId,
    pub(crate) parents: Vec<ObjectId>,
}

impl NewObject {
    pub(super) fn kind(&self) -> Kind {
        match self {
            Self::Commit(_) => Kind::Commit,
            Self::Blob(_) => Kind::Blob,
            Self::Tree(..) => Kind::Tree,
        }
    }

    /// Returns the object as Git encodes it.
    pub(super) fn bytes(&self) -> Cow<'_, [u8]> {
        match self {
            Self::Commit(bytes) | Self::Blob(bytes) => Cow::Borrowed(bytes),
            Self::Tree(tree, _) => Cow::Owned(tree.to_vec()),
        }
    }

    /// Returns how many bytes that is.
    pub(super) fn size(&self) -> usize {
        match self {
            Self::Commit(bytes) | Self::Blob(bytes) => bytes.len(),
            Self::Tree(tree, _) => tree.len(),
        }
    }

    /// Returns about how many bytes of memory it takes beside the objects before it.
    pub(super) fn memory(&self) -> usize {
        let own = match self {
            Self::Tree(_, Some(made)) => {
                made.unshared + made.delta.len() + size_of_val(&*made.changes)
            }
            Self::Tree(_, None) | Self::Commit(_) | Self::Blob(_) => self.size(),
        };
        own + size_of::<(ObjectId, Self)>()
    }
}

impl Objects {
    pub(super) fn new(dir: Arc<Path>, disk: gix::OdbHandle) -> Self {
        Self {
            dir,
            disk,
            accepted: Arc::default(),
            new: BTreeMap::new(),
        }
    }

    /// Returns a view of the same objects with nothing that is new.
    pub(super) fn fork(&self) -> Self {
        Self {
            accepted: Arc::clone(&self.accepted),
            ..Self::new(Arc::clone(&self.dir), self.disk.clone())
        }
    }

    /// Takes over the new objects of a fork.
    pub(super) fn accept(&mut self, fork: Self) {
        let Self { new, accepted, .. } = fork;
        // So that there is one owner, and nothing is copied.
        drop(accepted);
        Arc::make_mut(&mut self.accepted).extend(new);
    }

    /// Forgets what was accepted, once it is on disk.
    pub(super) fn forget_accepted(&mut self) {
        self.accepted = Arc::default();
    }

    /// Returns what was accepted and is not on disk yet.
    pub(super) fn accepted(&self) -> &BTreeMap<ObjectId, NewObject> {
        &self.accepted
    }

    fn in_memory(&self, id: &ObjectId) -> Option<&NewObject> {
        self.new.get(id).or_else(|| self.accepted.get(id))
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    pub(crate) fn hash_kind(&self) -> gix::hash::Kind {
        self.disk.store_ref().object_hash()
    }

    /// Detects a deleted directory, which open packs would otherwise hide.
    pub(crate) fn check_present(&self) -> Result<(), StoreError> {
        // One system call checks both, because this runs at every step of a commit.
        if !self.dir.join("objects/../HEAD").exists() {
            return Err(self.damage("objects or HEAD is missing"));
        }
        Ok(())
    }

    pub(crate) fn has_commit(&self, id: &CommitId) -> Result<bool, StoreError> {
        self.check_present()?;
        let Some(id) = parse_id(id).filter(|id| id.kind() == self.hash_kind()) else {
            return Ok(false);
        };
        if self.in_memory(&id).is_some() {
            return Ok(true);
        }
        let header = self
            .disk
            .try_header(&id)
            .map_err(|error| self.unreadable(&error))?;
        Ok(header.is_some_and(|header| header.kind == Kind::Commit))
    }

    /// Returns tree and parents of a commit that somebody asked for by its id.
    pub(crate) fn commit(&self, id: &CommitId) -> Result<CommitLinks, StoreError> {
        if !self.has_commit(id)? {
            return Err(StoreError::UnknownCommit { id: id.clone() });
        }
        let id = object_id(id)?;
        self.read_commit(&id)?.ok_or_else(|| self.missing(&id))
    }

    /// Returns tree and parents of a commit, or `None` when it is not here.
    pub(crate) fn read_commit(&self, id: &ObjectId) -> Result<Option<CommitLinks>, StoreError> {
        let mut buffer = Vec::new();
        let Some(data) = self.commit_bytes(id, &mut buffer)? else {
            return Ok(None);
        };
        let mut tokens = CommitRefIter::from_bytes(data, self.hash_kind());
        let tree = tokens
            .tree_id()
            .map_err(|_| self.damage(format!("commit {id} has no tree")))?;
        let parents = CommitRefIter::from_bytes(data, self.hash_kind())
            .parent_ids()
            .collect();
        Ok(Some(CommitLinks { tree, parents }))
    }

    /// Returns the tree of a commit; `None` if there is no commit or its tree is empty.
    pub(super) fn root(&self, commit: Option<&CommitId>) -> Result<Option<ObjectId>, StoreError> {
        let links = commit.map(|commit| self.commit(commit)).transpose()?;
        Ok(links
            .map(|links| links.tree)
            .filter(|id| !id.is_empty_tree()))
    }

    /// Returns a commit as Git encodes it.
    pub(super) fn encoded_commit(&self, id: &ObjectId) -> Result<Arc<[u8]>, StoreError> {
        let mut buffer = Vec::new();
        let bytes = self.commit_bytes(id, &mut buffer)?;
        bytes.map(Arc::from).ok_or_else(|| self.missing(id))
    }

    fn commit_bytes<'a>(
        &'a self,
        id: &ObjectId,
        buffer: &'a mut Vec<u8>,
    ) -> Result<Option<&'a [u8]>, StoreError> {
        match self.in_memory(id) {
            Some(NewObject::Commit(bytes)) => Ok(Some(&**bytes)),
            Some(NewObject::Blob(_) | NewObject::Tree(..)) | None => {
                self.find(id, Kind::Commit, buffer)
            }
        }
    }

    /// Reads a tree.
    pub(crate) fn tree(&self, id: &ObjectId) -> Result<Tree, StoreError> {
        if let Some(NewObject::Tree(tree, _)) = self.in_memory(id) {
            return Ok(tree.clone());
        }
        let mut buffer = Vec::new();
        let bytes = self.find(id, Kind::Tree, &mut buffer)?;
        let bytes = bytes.ok_or_else(|| self.missing(id))?;
        Tree::parse(bytes, self.hash_kind()).ok_or_else(|| self.unparsable(id))
    }

    /// Reads a tree; `None` stands for the empty tree, which need not be stored.
    pub(super) fn tree_or_empty(&self, id: Option<ObjectId>) -> Result<Tree, StoreError> {
        match id.filter(|id| !id.is_empty_tree()) {
            Some(id) => self.tree(&id),
            None => Ok(Tree::empty(self.hash_kind())),
        }
    }

    /// Returns how a tree that is in memory was made from another.
    pub(crate) fn derivation(&self, id: &ObjectId) -> Option<&Derivation> {
        match self.in_memory(id)? {
            NewObject::Tree(_, made) => made.as_deref(),
            NewObject::Commit(_) | NewObject::Blob(_) => None,
        }
    }

    /// Returns the size of a file without reading it.
    pub(crate) fn blob_size(&self, id: &ObjectId) -> Result<u64, StoreError> {
        if let Some(object) = self.in_memory(id) {
            return Ok(object.size() as u64);
        }
        let header = self
            .disk
            .try_header(id)
            .map_err(|error| self.unreadable(&error))?;
        let header = header.ok_or_else(|| self.missing(id))?;
        Ok(header.size)
    }

    /// Returns the content of a file.
    pub(crate) fn blob(&self, id: &ObjectId) -> Result<Arc<[u8]>, StoreError> {
        if let Some(NewObject::Blob(bytes)) = self.in_memory(id) {
            return Ok(Arc::clone(bytes));
        }
        let mut buffer = Vec::new();
        self.find(id, Kind::Blob, &mut buffer)?
            .map(Arc::from)
            .ok_or_else(|| self.missing(id))
    }

    /// Takes new objects into memory; those that are there already are not new.
    pub(super) fn add(&mut self, staged: BTreeMap<ObjectId, NewObject>) -> Result<(), StoreError> {
        for (id, object) in staged {
            if self.in_memory(&id).is_some() {
                continue;
            }
            // Nearly all lookups miss, and gix would rescan the packs on each miss. The base's packs are already
            // open; at worst, an object from a later pack is sent unnecessarily.
            let usual = std::mem::replace(&mut self.disk.refresh, RefreshMode::Never);
            let on_disk = self.disk.try_header(&id);
            self.disk.refresh = usual;
            if on_disk.map_err(|error| self.unreadable(&error))?.is_none() {
                self.new.insert(id, object);
            }
        }
        Ok(())
    }

    /// Returns the new objects.
    pub(super) fn new_objects(&self) -> &BTreeMap<ObjectId, NewObject> {
        &self.new
    }

    /// Returns the bytes that the new objects take in memory.
    pub(crate) fn new_bytes(&self) -> u64 {
        self.new.values().map(NewObject::memory).sum::<usize>() as u64
    }

    pub(crate) fn damage(&self, what: impl Into<String>) -> StoreError {
        damaged(&self.dir, what)
    }

    /// Reads an object from disk and verifies its hash, so that a corrupt cache never reaches a commit.
    fn find<'a>(
        &'a self,
        id: &ObjectId,
        kind: Kind,
        buffer: &'a mut Vec<u8>,
    ) -> Result<Option<&'a [u8]>, StoreError> {
        let found = self
            .disk
            .try_find(id, buffer)
            .map_err(|error| damaged(&self.dir, text::shown(error.to_string().as_bytes())))?;
        let Some(data) = found else {
            return Ok(None);
        };
        if data.kind != kind {
            return Err(damaged(&self.dir, format!("object {id} is not a {kind}")));
        }
        data.verify_checksum(id).map_err(|_| {
            damaged(
                &self.dir,
                format!("the content of object {id} does not match its id"),
            )
        })?;
        Ok(Some(data.data))
    }

    fn unparsable(&self, id: &ObjectId) -> StoreError {
        self.damage(format!("tree {id} cannot be parsed"))
    }

    fn missing(&self, id: &ObjectId) -> StoreError {
        self.damage(format!("object {id} is missing"))
    }

    fn unreadable(&self, error: &gix::Error) -> StoreError {
        self.damage(text::shown(error.to_string().as_bytes()))
    }
}

/// Parses an id of ours for gix.
pub(crate) fn object_id(id: &CommitId) -> Result<ObjectId, StoreError> {
    parse_id(id).ok_or_else(|| StoreError::UnknownCommit { id: id.clone() })
}
