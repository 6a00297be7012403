//! Lists the paths that differ between two trees. Equal subtrees are not read.

use std::collections::BTreeSet;

use gix::ObjectId;
use model::{CommitId, RepoPath};
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};

use super::objects::Objects;
use super::tree::Slot;
use crate::error::StoreError;
use crate::snapshot::MAX_DEPTH;

/// The position of a tree entry. The default is the root.
#[derive(Default)]
pub(super) struct Location {
    path: Option<RepoPath>,
    depth: usize,
}

impl Location {
    /// Descends to an entry. An invalid name is percent-encoded; if that does not help, its directory stands for it.
    pub(super) fn join(&self, name: &[u8]) -> Self {
        let joined = |name: &str| match &self.path {
            Some(directory) => RepoPath::new(format!("{directory}/{name}")).ok(),
            None => RepoPath::new(name).ok(),
        };
        let path = std::str::from_utf8(name)
            .ok()
            .and_then(joined)
            .or_else(|| joined(&percent_encode(name, NON_ALPHANUMERIC).to_string()))
            .or_else(|| self.path.clone());
        Self {
            path,
            depth: self.depth + 1,
        }
    }

    /// Returns the path to report, which for the root is an encoded dot.
    pub(super) fn path(&self) -> RepoPath {
        let root = || RepoPath::new("%2E").expect("because it is a plain name");
        self.path.clone().unwrap_or_else(root)
    }

    pub(super) fn is_too_deep(&self) -> bool {
        self.depth > MAX_DEPTH
    }
}

pub(super) fn changed_paths(
    objects: &Objects,
    from: &CommitId,
    to: &CommitId,
) -> Result<Vec<RepoPath>, StoreError> {
    let trees = [objects.commit(from)?.tree, objects.commit(to)?.tree];
    let mut paths = BTreeSet::new();
    collect(objects, trees.map(Some), &Location::default(), &mut paths)?;
    Ok(paths.into_iter().collect())
}

/// Adds the paths that differ between two versions of a directory. If no entry explains the difference, as with an
/// empty directory, it adds the directory itself.
pub(super) fn collect(
    objects: &Objects,
    [from, to]: [Option<ObjectId>; 2],
    at: &Location,
    paths: &mut BTreeSet<RepoPath>,
) -> Result<(), StoreError> {
    if from == to {
        return Ok(());
    }
    let changes = objects
        .tree_or_empty(from)?
        .diff(&objects.tree_or_empty(to)?);
    if changes.is_empty() || at.is_too_deep() {
        paths.insert(at.path());
        return Ok(());
    }
    for change in changes {
        let at = at.join(&change.name);
        let slots = [change.before, change.after];
        let trees = slots.map(as_directory);
        // Equal directories differ in the spelling of their mode.
        if slots.map(as_file) != [None, None] || trees[0] == trees[1] {
            paths.insert(at.path());
        }
        collect(objects, trees, &at, paths)?;
    }
    Ok(())
}

/// Returns the entry's tree, if it is a directory.
pub(super) fn as_directory(slot: Option<Slot>) -> Option<ObjectId> {
    slot.filter(|(mode, _)| mode.is_tree()).map(|(_, id)| id)
}

/// Returns the entry, if it is a file, a link or a submodule.
pub(super) fn as_file(slot: Option<Slot>) -> Option<Slot> {
    slot.filter(|(mode, _)| !mode.is_tree())
}
