//! Three-way merges of trees, without rename detection or `.gitattributes`.
//!
//! Arrays of three are in the order base, ours, theirs.

use std::collections::{BTreeMap, BTreeSet};

use gix::ObjectId;
use gix::objs::tree::EntryKind;
use model::{CommitId, LARGEST_FILE, RepoPath};
use similar::TextMerge;

use super::commit::{self, CommitText};
use super::commit_id;
use super::diff::{self, Location, as_directory, as_file};
use super::objects::{NewObject, Objects, object_id};
use super::tree::{EntryChange, Slot};
use super::tree_edit::{self, Rewrite};
use crate::error::StoreError;
use crate::sign::SigningKey;

/// Longer files conflict, because the text merge is quadratic in the number of hunks.
const MAX_LINES: usize = 100_000;

/// Merges the versions of a file whose lines conflict, if it can.
pub type Resolver = fn(&RepoPath, [&str; 3]) -> Option<String>;

/// The result of a three-way merge.
#[derive(Debug)]
pub enum Merge {
    Clean(MergedTree),
    /// The conflicting paths, sorted.
    Conflict(Vec<RepoPath>),
}

/// A merged tree that is not committed yet.
pub struct MergedTree {
    /// The paths that differ from the attempt's tip, sorted.
    pub changed: Vec<RepoPath>,
    ours: Option<ObjectId>,
    merged: Option<ObjectId>,
    staged: BTreeMap<ObjectId, NewObject>,
}

impl std::fmt::Debug for MergedTree {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MergedTree")
            .field("changed", &self.changed)
            .finish()
    }
}

impl Merge {
    /// Merges the trees of three commits. A missing commit counts as the empty tree.
    pub(crate) fn of(
        objects: &Objects,
        commits: [Option<&CommitId>; 3],
        is_atomic: &dyn Fn(&[u8]) -> bool,
        resolve: Resolver,
    ) -> Result<Self, StoreError> {
        let [base, ours, theirs] = commits.map(|commit| objects.root(commit));
        let ours = ours?;
        let mut merger = Merger {
            objects,
            is_atomic,
            resolve,
            rewrite: Rewrite::new(objects),
            changed: BTreeSet::new(),
            conflicts: BTreeSet::new(),
        };
        let merged = merger.directory([base?, ours, theirs?], &Location::default())?;
        if !merger.conflicts.is_empty() {
            return Ok(Self::Conflict(merger.conflicts.into_iter().collect()));
        }
        Ok(Self::Clean(MergedTree {
            changed: merger.changed.into_iter().collect(),
            ours,
            merged,
            staged: merger.rewrite.staged,
        }))
    }
}

impl MergedTree {
    /// Adds the tree and a commit of it to the objects.
    pub(crate) fn commit(
        self,
        objects: &mut Objects,
        parents: [Option<&CommitId>; 2],
        text: &CommitText,
        key: Option<&SigningKey>,
    ) -> Result<CommitId, StoreError> {
        assert_eq!(
            objects.root(parents[0])?,
            self.ours,
            "the attempt has changed since the merge"
        );
        let mut ids = Vec::new();
        for parent in parents.into_iter().flatten() {
            objects.commit(parent)?;
            ids.push(object_id(parent)?);
        }
        ids.dedup();
        objects.add(self.staged)?;
        let tree = match self.merged {
            Some(tree) => tree,
            None => tree_edit::add_empty(objects)?,
        };
        commit::add(objects, tree, ids, text, key).map(|id| commit_id(&id))
    }
}

struct Merger<'a> {
    objects: &'a Objects,
    is_atomic: &'a dyn Fn(&[u8]) -> bool,
    resolve: Resolver,
    rewrite: Rewrite<'a>,
    changed: BTreeSet<RepoPath>,
    conflicts: BTreeSet<RepoPath>,
}

impl Merger<'_> {
    /// Merges a directory; `None` stands for one without entries.
    fn directory(
        &mut self,
        trees: [Option<ObjectId>; 3],
        at: &Location,
    ) -> Result<Option<ObjectId>, StoreError> {
        let objects = self.objects;
        let [base, ours, theirs] = trees;
        if let Some(merged) = trivial(trees) {
            diff::collect(objects, [ours, merged], at, &mut self.changed)?;
            return Ok(merged);
        }
        if at.is_too_deep() {
            self.conflicts.insert(at.path());
            return Ok(ours);
        }
        let our_tree = objects.tree_or_empty(ours)?;
        let their_tree = objects.tree_or_empty(theirs)?;
        let mut changes = Vec::new();
        for change in objects.tree_or_empty(base)?.diff(&their_tree) {
            let name = change.name;
            let before = our_tree.get(name.as_ref());
            let after = self.entry([change.before, before, change.after], &at.join(&name))?;
            if before != after {
                changes.push(EntryChange {
                    name,
                    before,
                    after,
                });
            }
        }
        self.rewrite.stage_tree(ours, &our_tree, changes)
    }

    /// Merges the directory and the file of one name separately. At most one of them may remain.
    fn entry(
        &mut self,
        slots: [Option<Slot>; 3],
        at: &Location,
    ) -> Result<Option<Slot>, StoreError> {
        let ours = slots[1];
        let directory = self.directory(slots.map(as_directory), at)?;
        let file = self.file(slots.map(as_file), at)?;
        if file != as_file(ours) {
            self.changed.insert(at.path());
        }
        Ok(match (directory, file) {
            (None, _) => file,
            (Some(_), None) if directory == as_directory(ours) => ours,
            (Some(id), None) => Some((EntryKind::Tree.into(), id)),
            (Some(_), Some(_)) => {
                self.conflicts.insert(at.path());
                ours
            }
        })
    }

    /// Merges a file, a link or a submodule. Only a regular file may have changed on both sides.
    fn file(
        &mut self,
        slots: [Option<Slot>; 3],
        at: &Location,
    ) -> Result<Option<Slot>, StoreError> {
        if let Some(merged) = trivial(slots) {
            return Ok(merged);
        }
        if let [Some(base), Some(ours), Some(theirs)] = slots
            && slots.iter().flatten().all(|(mode, _)| mode.is_blob())
            && let Some(mode) = trivial([base.0, ours.0, theirs.0])
            && let Some(id) = self.content([base.1, ours.1, theirs.1], at)?
        {
            return Ok(Some((mode, id)));
        }
        self.conflicts.insert(at.path());
        Ok(slots[1])
    }

    /// Merges the content of a file; `None` is a conflict.
    fn content(
        &mut self,
        blobs: [ObjectId; 3],
        at: &Location,
    ) -> Result<Option<ObjectId>, StoreError> {
        if let Some(merged) = trivial(blobs) {
            return Ok(Some(merged));
        }
        let [base, ours, theirs] = blobs.map(|id| self.text(&id));
        let (Some(base), Some(ours), Some(theirs)) = (base?, ours?, theirs?) else {
            return Ok(None);
        };
        let merged = TextMerge::from_lines(base.as_str(), ours.as_str(), theirs.as_str());
        let merged = match merged.is_conflicted() {
            true => (self.resolve)(&at.path(), [&base, &ours, &theirs]),
            false => Some(merged.to_string()),
        };
        merged
            .map(|text| self.rewrite.stage_blob(text.as_bytes()))
            .transpose()
    }

    /// Reads a file, if it can be merged line by line.
    fn text(&self, id: &ObjectId) -> Result<Option<String>, StoreError> {
        if self.objects.blob_size(id)? > LARGEST_FILE {
            return Ok(None);
        }
        let bytes = self.objects.blob(id)?;
        let Ok(text) = std::str::from_utf8(&bytes) else {
            return Ok(None);
        };
        // A lone carriage return ends a line for `similar`, but not for Git.
        let is_binary = text.lines().any(|line| line.contains(['\0', '\r']));
        if is_binary || text.lines().count() > MAX_LINES || (self.is_atomic)(text.as_bytes()) {
            return Ok(None);
        }
        Ok(Some(text.to_owned()))
    }
}

/// Returns the result if at most one side changed, or both in the same way.
fn trivial<T: PartialEq>([base, ours, theirs]: [T; 3]) -> Option<T> {
    if base == ours {
        return Some(theirs);
    }
    (base == theirs || ours == theirs).then_some(ours)
}
