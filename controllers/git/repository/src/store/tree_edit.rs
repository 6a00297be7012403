//! Applies file edits to a tree. Edits that would overwrite another kind of entry or follow a link are refused.
//!
//! Each affected tree is read once, and no object is added until all edits have succeeded.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gix::ObjectId;
use gix::bstr::BString;
use gix::objs::Kind;
use gix::objs::tree::EntryKind;
use model::RepoPath;

use super::objects::{Derivation, NewObject, Objects};
use super::tree::{Changed, EntryChange, Slot, Tree};
use crate::error::{EditRefusal, StoreError};

/// One file to write or remove.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TreeEdit {
    /// The file, from the root of the repository.
    pub path: RepoPath,
    /// The new content; `None` removes the file. A mode that is executable stays so.
    pub content: Option<Vec<u8>>,
}

/// Applies edits to a tree and returns the new one; `None` stands for the empty tree.
pub(super) fn apply(
    objects: &mut Objects,
    root: Option<ObjectId>,
    edits: &[TreeEdit],
) -> Result<Option<ObjectId>, StoreError> {
    let mut paths = BTreeSet::new();
    for edit in edits {
        if !paths.insert(&edit.path) {
            let path = edit.path.clone();
            return Err(EditRefusal::Twice { path }.into());
        }
    }
    let steps = edits
        .iter()
        .map(|edit| Step {
            rest: edit.path.as_str(),
            edit,
        })
        .collect();
    let mut rewrite = Rewrite::new(objects);
    let tree = rewrite.folder(root, steps)?;
    let staged = rewrite.staged;
    objects.add(staged)?;
    Ok(tree)
}

/// Adds the empty tree, which remains when the last file is removed.
pub(super) fn add_empty(objects: &mut Objects) -> Result<ObjectId, StoreError> {
    let id = ObjectId::empty_tree(objects.hash_kind());
    let object = NewObject::Tree(Tree::empty(objects.hash_kind()), None);
    objects.add(BTreeMap::from([(id, object)]))?;
    Ok(id)
}

/// An edit with the remaining components of its path.
struct Step<'a> {
    rest: &'a str,
    edit: &'a TreeEdit,
}

/// The edits below one name of a folder: at most one is the name itself.
#[derive(Default)]
struct Below<'a> {
    here: Option<&'a TreeEdit>,
    deeper: Vec<Step<'a>>,
}

/// Builds trees and blobs without adding them to the objects.
pub(super) struct Rewrite<'a> {
    objects: &'a Objects,
    pub(super) staged: BTreeMap<ObjectId, NewObject>,
}

impl<'a> Rewrite<'a> {
    pub(super) fn new(objects: &'a Objects) -> Self {
        let staged = BTreeMap::new();
        Self { objects, staged }
    }

    /// Rewrites one folder; `None` stands for a folder without entries, which Git does not keep.
    fn folder(
        &mut self,
        tree: Option<ObjectId>,
        steps: Vec<Step<'_>>,
    ) -> Result<Option<ObjectId>, StoreError> {
        let base = self.objects.tree_or_empty(tree)?;
        let mut changes = Vec::new();
        for (name, below) in by_name(steps) {
            let before = base.get(name.as_ref());
            let after = self.name(before, below)?;
            if before != after {
                changes.push(EntryChange {
                    name,
                    before,
                    after,
                });
            }
        }
        self.stage_tree(tree, &base, changes)
    }

    /// Stages `base`, whose id is `tree`, with the changes applied; `None` if no entry is left.
    pub(super) fn stage_tree(
        &mut self,
        tree: Option<ObjectId>,
        base: &Tree,
        mut changes: Vec<EntryChange>,
    ) -> Result<Option<ObjectId>, StoreError> {
        if changes.is_empty() {
            return Ok(tree);
        }
        changes.shrink_to_fit();
        let Changed {
            tree: new,
            delta,
            unshared,
        } = base.changed(&changes);
        if new.is_empty() {
            return Ok(None);
        }
        let made = tree.map(|base| Derivation {
            base,
            changes,
            delta,
            unshared,
        });
        self.stage(new.id(), NewObject::Tree(new, made.map(Arc::new)))
            .map(Some)
    }

    /// Rewrites one entry of a directory.
    fn name(&mut self, before: Option<Slot>, below: Below<'_>) -> Result<Option<Slot>, StoreError> {
        let Below { here, deeper } = below;
        match here {
            None => self.deeper(before, deeper),
            // A removed file can be replaced by a directory of the same name, and vice versa.
            Some(edit) if edit.content.is_none() => {
                let without = self.file(before, edit)?;
                self.deeper(without, deeper)
            }
            Some(edit) => {
                let without = self.deeper(before, deeper)?;
                self.file(without, edit)
            }
        }
    }

    /// Writes or removes a file.
    fn file(&mut self, before: Option<Slot>, edit: &TreeEdit) -> Result<Option<Slot>, StoreError> {
        let path = || edit.path.clone();
        match before.map(|(mode, _)| mode.kind()) {
            Some(EntryKind::Tree) => return Err(EditRefusal::IsFolder { path: path() }.into()),
            Some(EntryKind::Link) => return Err(EditRefusal::Symlink { path: path() }.into()),
            Some(EntryKind::Commit) => return Err(EditRefusal::Submodule { path: path() }.into()),
            Some(EntryKind::Blob | EntryKind::BlobExecutable) | None => {}
        }
        let Some(content) = &edit.content else {
            return Ok(None);
        };
        let mode = before.map_or_else(|| EntryKind::Blob.into(), |(mode, _)| mode);
        Ok(Some((mode, self.stage_blob(content)?)))
    }

    pub(super) fn stage_blob(&mut self, content: &[u8]) -> Result<ObjectId, StoreError> {
        let id = gix::objs::compute_hash(self.objects.hash_kind(), Kind::Blob, content);
        self.stage(id, NewObject::Blob(content.into()))
    }

    /// Rewrites a subdirectory.
    fn deeper(
        &mut self,
        before: Option<Slot>,
        steps: Vec<Step<'_>>,
    ) -> Result<Option<Slot>, StoreError> {
        let Some(first) = steps.first() else {
            return Ok(before);
        };
        let path = || first.edit.path.clone();
        let tree = match before.map(|(mode, id)| (mode.kind(), id)) {
            None => None,
            Some((EntryKind::Tree, id)) => Some(id),
            Some((EntryKind::Link, _)) => return Err(EditRefusal::Symlink { path: path() }.into()),
            Some((EntryKind::Commit, _)) => {
                return Err(EditRefusal::Submodule { path: path() }.into());
            }
            Some((EntryKind::Blob | EntryKind::BlobExecutable, _)) => {
                if let Some(step) = steps.iter().find(|step| step.edit.content.is_some()) {
                    let path = step.edit.path.clone();
                    return Err(EditRefusal::FileInTheWay { path }.into());
                }
                return Ok(before);
            }
        };
        let after = self.folder(tree, steps)?;
        Ok(after.map(|id| (EntryKind::Tree.into(), id)))
    }

    fn stage(
        &mut self,
        id: gix::Result<ObjectId>,
        object: NewObject,
    ) -> Result<ObjectId, StoreError> {
        let unnamed = |error| format!("cannot hash an object: {error}");
        let id = id.map_err(|error| self.objects.damage(unnamed(error)))?;
        self.staged.entry(id).or_insert(object);
        Ok(id)
    }
}

/// Groups edits by the first name of what is left of their path.
fn by_name(steps: Vec<Step<'_>>) -> BTreeMap<BString, Below<'_>> {
    let mut names: BTreeMap<BString, Below<'_>> = BTreeMap::new();
    for step in steps {
        match step.rest.split_once('/') {
            None => names.entry(step.rest.into()).or_default().here = Some(step.edit),
            Some((name, rest)) => names.entry(name.into()).or_default().deeper.push(Step {
                rest,
                edit: step.edit,
            }),
        }
    }
    names
}
