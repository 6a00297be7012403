//! Immutable snapshots of a commit's tree.
//!
//! A snapshot covers the whole commit, because a folder may depend on files outside it, such as a kustomize base or
//! a SOPS configuration. It shares unchanged directories with earlier snapshots, so its cost is proportional to the
//! change. File content is read on demand from the store or attempt.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use gix::ObjectId;
use gix::objs::tree::EntryKind;
use model::{
    CommitId, Content, ContentId, Directory, FileEntry, Files, FolderPath, LARGEST_FILE, Named,
    Node, Nodes, ReadError, RepoPath, Unusable,
};

use crate::error::StoreError;
use crate::store::{Derivation, Objects};

/// The maximum directory depth, which keeps the recursion within the stack.
pub(crate) const MAX_DEPTH: usize = 128;
/// The number of cached root trees: the published one, the pending one, and a few for replays.
const KEPT: usize = 4;

/// The object id of a tree.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TreeId(String);

/// An immutable view of one commit for one folder.
#[derive(Clone)]
pub struct TreeSnapshot {
    /// The commit. `None` is the state before a first commit.
    pub commit: Option<CommitId>,
    /// The folder's tree. `None` when the commit has no such folder.
    pub tree: Option<TreeId>,
    /// The entries of the whole commit, inside and outside of the folder.
    pub files: Files,
    /// The number of entries in the folder that are skipped for an invalid name or excessive depth. They stay in
    /// the commit.
    pub left_out: usize,
}

/// The most recently used root trees, newest last.
#[derive(Debug, Clone, Default)]
pub(crate) struct Snapshots(VecDeque<Arc<Directory>>);

impl TreeId {
    /// Returns the id in hex.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for TreeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for TreeSnapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TreeSnapshot")
            .field("commit", &self.commit)
            .field("tree", &self.tree)
            .field("left_out", &self.left_out)
            .finish()
    }
}

impl Snapshots {
    /// Reads a commit, or the state before a first one, for a folder.
    pub(crate) fn read(
        &mut self,
        objects: &Objects,
        commit: Option<&CommitId>,
        folder: &FolderPath,
    ) -> Result<TreeSnapshot, StoreError> {
        objects.check_present()?;
        let files = match commit {
            Some(commit) => {
                let root = self.root(objects, objects.commit(commit)?.tree)?;
                Files::new(&FolderPath::root(), root)
            }
            None => Files::default(),
        };
        check_way(&files, folder)?;
        let seen = files.folder(folder);
        Ok(TreeSnapshot {
            commit: commit.cloned(),
            tree: seen.and_then(|directory| tree_id(directory)),
            left_out: seen.map_or(0, |directory| directory.left_out),
            files,
        })
    }

    /// Reads a root tree, or returns it from the cache.
    fn root(&mut self, objects: &Objects, id: ObjectId) -> Result<Arc<Directory>, StoreError> {
        let wanted = Some(ContentId::new(id.as_bytes()));
        let known = self.0.iter().position(|root| root.id == wanted);
        let root = match known.and_then(|at| self.0.remove(at)) {
            Some(root) => root,
            // The newest is the one that this one was most probably made from.
            None => directory(objects, id, "", MAX_DEPTH, self.0.back())?,
        };
        if self.0.len() == KEPT {
            self.0.pop_front();
        }
        self.0.push_back(Arc::clone(&root));
        Ok(root)
    }
}

fn tree_id(directory: &Directory) -> Option<TreeId> {
    let id = ObjectId::try_from(directory.id?.as_bytes()).ok()?;
    Some(TreeId(id.to_string()))
}

/// Rejects a folder path that passes through a non-directory or exceeds the depth limit.
fn check_way(files: &Files, folder: &FolderPath) -> Result<(), StoreError> {
    let depth = folder.as_repo_path().map_or(0, |path| path.parts().count());
    let mut is_blocked = depth > MAX_DEPTH;
    let mut way = folder.as_repo_path().cloned();
    while let Some(path) = way {
        is_blocked |= files.get(&path).is_some();
        way = path.parent().as_repo_path().cloned();
    }
    if is_blocked {
        let path = folder.clone();
        return Err(StoreError::NotAFolder { path });
    }
    Ok(())
}

/// Reads a directory, reusing the previous one if its id is unchanged.
fn directory(
    objects: &Objects,
    id: ObjectId,
    prefix: &str,
    depth: usize,
    before: Option<&Arc<Directory>>,
) -> Result<Arc<Directory>, StoreError> {
    let content_id = ContentId::new(id.as_bytes());
    if let Some(before) = before
        && before.id == Some(content_id)
    {
        return Ok(Arc::clone(before));
    }
    let mut reading = Reading {
        objects,
        prefix,
        depth,
        before: before.map(|before| &before.nodes),
        left_out: 0,
        unusable: Vec::new(),
    };
    let nodes = match (before, objects.derivation(&id)) {
        // Skipped entries are only counted, so they cannot be updated incrementally.
        (Some(before), Some(made))
            if before.id == Some(ContentId::new(made.base.as_bytes())) && before.left_out == 0 =>
        {
            reading.changes(before.nodes.clone(), made)?
        }
        _ => reading.whole(&id)?,
    };
    Ok(Arc::new(Directory {
        id: Some(content_id),
        nodes,
        left_out: reading.left_out,
        unusable: reading.unusable,
    }))
}

/// The state of reading one directory.
struct Reading<'a> {
    objects: &'a Objects,
    prefix: &'a str,
    /// How many levels below it are still read.
    depth: usize,
    /// Its entries in an earlier commit.
    before: Option<&'a Nodes>,
    left_out: usize,
    unusable: Vec<Unusable>,
}

impl Reading<'_> {
    /// Reads every entry.
    fn whole(&mut self, id: &ObjectId) -> Result<Nodes, StoreError> {
        let mut nodes = Vec::new();
        for entry in self.objects.tree(id)?.entries() {
            nodes.extend(self.entry(entry.filename, entry.mode.kind(), entry.oid.to_owned())?);
        }
        Ok(nodes.into())
    }

    /// Reads only the entries that edits of ours changed in the folder before.
    fn changes(&mut self, mut nodes: Nodes, made: &Derivation) -> Result<Nodes, StoreError> {
        for change in &made.changes {
            let after = match change.after {
                Some((mode, id)) => self.entry(&change.name, mode.kind(), id)?,
                None => None,
            };
            match after {
                Some((name, node)) => nodes.insert(name, node),
                None => drop(nodes.remove(&change.name.to_string())),
            }
        }
        Ok(nodes)
    }

    /// Reads one entry, or notes that it is left out.
    fn entry(
        &mut self,
        name: &[u8],
        kind: EntryKind,
        id: ObjectId,
    ) -> Result<Option<Named>, StoreError> {
        let (objects, depth) = (self.objects, self.depth);
        let (name, old) = match named(name, self.prefix, self.before) {
            Ok(named) => named,
            Err(rule) => {
                self.left_out += 1;
                let found = &mut self.unusable;
                unusable(objects, (kind, id), name.to_vec(), rule, depth, found)?;
                return Ok(None);
            }
        };
        if kind != EntryKind::Tree {
            return Ok(Some((name, Node::Entry(file_entry(kind, &id)))));
        }
        if depth == 0 {
            self.left_out += 1;
            return Ok(None);
        }
        let below = joined(self.prefix, &name);
        let folder = directory(objects, id, &below, depth - 1, old.and_then(Node::folder))?;
        self.left_out += folder.left_out;
        Ok(Some((name, Node::Folder(folder))))
    }
}

/// Records an entry with an invalid name, or the entries below it.
fn unusable(
    objects: &Objects,
    (kind, id): (EntryKind, ObjectId),
    name: Vec<u8>,
    rule: &'static str,
    depth: usize,
    found: &mut Vec<Unusable>,
) -> Result<(), StoreError> {
    if kind != EntryKind::Tree {
        let name = name.into();
        found.push(Unusable { name, rule });
        return Ok(());
    }
    if depth == 0 {
        return Ok(());
    }
    for entry in objects.tree(&id)?.entries() {
        let below = [&name, &b"/"[..], entry.filename].concat();
        let entry = (entry.mode.kind(), entry.oid.to_owned());
        unusable(objects, entry, below, rule, depth - 1, found)?;
    }
    Ok(())
}

/// Converts an entry that is not a directory.
fn file_entry(kind: EntryKind, id: &ObjectId) -> FileEntry {
    match kind {
        EntryKind::Link => FileEntry::Symlink,
        EntryKind::Commit | EntryKind::Tree => FileEntry::Submodule,
        EntryKind::Blob | EntryKind::BlobExecutable => FileEntry::Regular {
            content: ContentId::new(id.as_bytes()),
            executable: kind == EntryKind::BlobExecutable,
        },
    }
}

/// Validates an entry name and returns it with the previous entry.
///
/// # Errors
/// Returns the path rule that the name violates.
fn named<'a>(
    name: &[u8],
    prefix: &str,
    before: Option<&'a Nodes>,
) -> Result<(Arc<str>, Option<&'a Node>), &'static str> {
    let name = std::str::from_utf8(name).map_err(|_| "it must be UTF-8")?;
    if let Some((name, old)) = before.and_then(|before| before.get(name)) {
        return Ok((Arc::clone(name), Some(old)));
    }
    check(prefix, name).map(|()| (Arc::from(name), None))
}

fn check(prefix: &str, name: &str) -> Result<(), &'static str> {
    let path = RepoPath::new(joined(prefix, name));
    path.map(drop).map_err(|invalid| invalid.rule)
}

fn joined(prefix: &str, name: &str) -> String {
    if prefix.is_empty() {
        name.to_owned()
    } else {
        format!("{prefix}/{name}")
    }
}

/// Reads the content of a file for the planner.
pub(crate) fn content(objects: &Objects, id: &ContentId) -> Result<Content, ReadError> {
    let read = || {
        let id = ObjectId::try_from(id.as_bytes())
            .map_err(|_| objects.damage("an object id has an invalid length"))?;
        let size = objects.blob_size(&id)?;
        if size > LARGEST_FILE {
            return Ok(Content::TooLarge { size });
        }
        objects.blob(&id).map(Content::Bytes)
    };
    read().map_err(|error: StoreError| ReadError {
        id: *id,
        source: Box::new(error),
    })
}
