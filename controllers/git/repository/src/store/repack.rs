//! Packs commits of the store for a receiver that has only their parents.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gix::ObjectId;
use model::CommitId;

use super::diff::as_directory;
use super::objects::{Derivation, NewObject, Objects, object_id};
use super::pack::Pack;
use super::tree::{EntryChange, Tree};
use crate::error::StoreError;

/// Packs all new objects, and what these commits add to their parents. Any order works; children before parents
/// gives the smallest pack.
pub(crate) fn pack_with(objects: &Objects, commits: &[CommitId]) -> Result<Pack, StoreError> {
    let new = objects.new_objects();
    if commits.is_empty() {
        return Pack::of(objects, new);
    }
    let derivations = new.keys().filter_map(|id| objects.derivation(id));
    let mut packer = Packer {
        objects,
        packed: new.clone(),
        delta_bases: derivations.map(|made| made.base).collect(),
    };
    for commit in commits.iter().rev() {
        packer.add_commit(commit)?;
    }
    Pack::of(objects, &packer.packed)
}

struct Packer<'a> {
    objects: &'a Objects,
    packed: BTreeMap<ObjectId, NewObject>,
    delta_bases: BTreeSet<ObjectId>,
}

impl Packer<'_> {
    /// Adds a commit, and each of its objects that no parent has at the same path.
    fn add_commit(&mut self, commit: &CommitId) -> Result<(), StoreError> {
        let objects = self.objects;
        let (links, id) = (objects.commit(commit)?, object_id(commit)?);
        self.packed
            .insert(id, NewObject::Commit(objects.encoded_commit(&id)?));
        let mut roots = Vec::new();
        for parent in &links.parents {
            roots.extend(objects.read_commit(parent)?.map(|links| links.tree));
        }
        let mut seen = BTreeSet::new();
        let mut stack = vec![(links.tree, roots)];
        while let Some((id, bases)) = stack.pop() {
            if bases.contains(&id) || !seen.insert(id) {
                continue;
            }
            let trees = bases.iter().map(|id| self.tree(*id));
            let trees = trees.collect::<Result<Vec<Tree>, StoreError>>()?;
            let (tree, empty) = (self.tree(id)?, Tree::empty(objects.hash_kind()));
            let changes = trees.first().unwrap_or(&empty).diff(&tree);
            for change in &changes {
                let Some((mode, id)) = change.after else {
                    continue;
                };
                let mut before = trees.iter().map(|tree| tree.get(change.name.as_ref()));
                if mode.is_tree() {
                    stack.push((id, before.filter_map(as_directory).collect()));
                } else if !mode.is_commit() && before.all(|slot| slot != change.after) {
                    self.packed.insert(id, NewObject::Blob(objects.blob(&id)?));
                }
            }
            self.add_tree(id, tree, bases.first().zip(trees.first()), changes);
        }
        Ok(())
    }

    /// Adds a tree, if possible as a delta that shares the memory of its base.
    fn add_tree(
        &mut self,
        id: ObjectId,
        tree: Tree,
        base: Option<(&ObjectId, &Tree)>,
        changes: Vec<EntryChange>,
    ) {
        if self.packed.contains_key(&id) {
            return;
        }
        let mut object = NewObject::Tree(tree, None);
        // After an undo, two trees would be deltas of each other.
        if let Some((&base, before)) = base
            && !self.delta_bases.contains(&id)
        {
            let changed = before.changed(&changes);
            // A wrongly sorted tree cannot be rebuilt from its changes.
            if changed.tree.id().is_ok_and(|rebuilt| rebuilt == id) {
                let made = Derivation {
                    base,
                    changes,
                    delta: changed.delta,
                    unshared: changed.unshared,
                };
                object = NewObject::Tree(changed.tree, Some(Arc::new(made)));
                self.delta_bases.insert(base);
            }
        }
        self.packed.insert(id, object);
    }

    fn tree(&self, id: ObjectId) -> Result<Tree, StoreError> {
        match self.packed.get(&id) {
            Some(NewObject::Tree(tree, _)) => Ok(tree.clone()),
            Some(_) | None => self.objects.tree_or_empty(Some(id)),
        }
    }
}
