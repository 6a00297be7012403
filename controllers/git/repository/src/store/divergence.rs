//! Finds where two commits diverged, in a store that may lack older history.
//!
//! Commit times can be wrong, so they are not used. History is read in growing steps until the graph itself proves
//! the answer. The `shallow` file is not used either: with two branches, it can list commits whose parents are here.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use gix::ObjectId;
use model::CommitId;

use super::commit_id;
use super::objects::{Objects, object_id};
use crate::error::StoreError;

/// How many commits are read before the first try. Each later step doubles the graph.
const FIRST_STEP: usize = 8;

/// The relation of a tip to another commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Divergence {
    /// A best merge base. It is in the store.
    pub base: CommitId,
    /// The commits that are reachable from the tip and not from the other commit, children before parents.
    pub ahead: Vec<CommitId>,
}

pub(super) fn find(
    objects: &Objects,
    tip: &CommitId,
    other: &CommitId,
) -> Result<Option<Divergence>, StoreError> {
    objects.commit(tip)?;
    objects.commit(other)?;
    let (tip, other) = (object_id(tip)?, object_id(other)?);
    let mut graph = Graph::default();
    let mut seen = BTreeSet::from([tip, other]);
    let mut queue = VecDeque::from([tip, other]);
    while !queue.is_empty() {
        let size = FIRST_STEP.max(2 * graph.0.len());
        while graph.0.len() < size
            && let Some(id) = queue.pop_front()
        {
            if let Some(links) = objects.read_commit(&id)? {
                queue.extend(links.parents.iter().copied().filter(|id| seen.insert(*id)));
                graph.0.insert(id, links.parents);
            }
        }
        if let Some(divergence) = graph.divergence(tip, other) {
            return Ok(Some(divergence));
        }
    }
    Ok(None)
}

/// The parents of the commits that have been read.
#[derive(Default)]
struct Graph(BTreeMap<ObjectId, Vec<ObjectId>>);

impl Graph {
    /// Returns the divergence, unless unread commits could change it.
    fn divergence(&self, tip: ObjectId, other: ObjectId) -> Option<Divergence> {
        let theirs = self.reachable([other]);
        if theirs.contains(&tip) {
            return Some(Divergence {
                base: commit_id(&tip),
                ahead: Vec::new(),
            });
        }
        let ahead = &self.reachable([tip]) - &theirs;
        if !ahead.iter().all(|id| self.0.contains_key(id)) {
            return None;
        }

        // An unread ancestor of `other` could lead to any commit except its own descendants.
        let mut unread = theirs;
        unread.retain(|id| !self.0.contains_key(id));
        let is_above_unread = |id: ObjectId| unread.is_subset(&self.reachable([id]));
        let is_oldest = |id: ObjectId| !self.parents(id).any(|parent| ahead.contains(&parent));
        if ahead
            .iter()
            .any(|id| is_oldest(*id) && !is_above_unread(*id))
        {
            return None;
        }

        let parents = ahead.iter().flat_map(|id| self.parents(*id));
        let common: BTreeSet<ObjectId> = parents.filter(|id| !ahead.contains(id)).collect();
        let older = self.reachable(common.iter().flat_map(|id| self.parents(*id)));
        let mut best = common.difference(&older).copied();
        let base = best.find(|id| self.0.contains_key(id) && is_above_unread(*id))?;
        Some(Divergence {
            base: commit_id(&base),
            ahead: self.children_first(tip, &ahead),
        })
    }

    fn parents(&self, id: ObjectId) -> impl Iterator<Item = ObjectId> {
        self.0.get(&id).into_iter().flatten().copied()
    }

    /// Returns these commits and their known ancestors, read or not.
    fn reachable(&self, from: impl IntoIterator<Item = ObjectId>) -> BTreeSet<ObjectId> {
        let mut found = BTreeSet::new();
        let mut stack: Vec<ObjectId> = from.into_iter().collect();
        while let Some(id) = stack.pop() {
            if found.insert(id) {
                stack.extend(self.parents(id));
            }
        }
        found
    }

    /// Sorts commits topologically, starting at `tip`.
    fn children_first(&self, tip: ObjectId, commits: &BTreeSet<ObjectId>) -> Vec<CommitId> {
        let mut children: BTreeMap<ObjectId, usize> = BTreeMap::new();
        for parent in commits.iter().flat_map(|id| self.parents(*id)) {
            *children.entry(parent).or_default() += 1;
        }
        let (mut sorted, mut ready) = (Vec::new(), vec![tip]);
        while let Some(id) = ready.pop() {
            sorted.push(commit_id(&id));
            for parent in self.parents(id) {
                let remaining = children.entry(parent).or_default();
                *remaining -= 1;
                if *remaining == 0 && commits.contains(&parent) {
                    ready.push(parent);
                }
            }
        }
        sorted
    }
}
