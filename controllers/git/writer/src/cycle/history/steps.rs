//! The steps of the branch that the rule for conflicts looks at. Each is compared once, whatever the number of edits.

use std::collections::{BTreeMap, BTreeSet};

use manifests::Policy;
use model::{CommitId, Delay, FolderPath, ResourceId, Signature, Timing, TypeId};
use planning::conflicts::{Committer, RECENT_COMMITS, Range, Step};

use super::{FolderDiff, History, MAX_COMMITS};
use crate::cycle::CycleError;
use crate::cycle::cycle_error::from_store;

/// The length of the hash that kustomize appends to a generated name.
const HASH_LENGTH: usize = 10;

/// The objects that each step has changed, by folder.
#[derive(Default)]
pub(in crate::cycle) struct ChangedObjects(BTreeMap<FolderPath, OfFolder>);

struct OfFolder {
    /// Other settings may give a document another identity.
    policy: Policy,
    /// `None` if the folder cannot be read on one side.
    steps: BTreeMap<(Option<CommitId>, CommitId), Option<BTreeSet<Name>>>,
}

/// What all generations of an object share.
type Name = (TypeId, String);

impl ChangedObjects {
    /// Forgets the folders that no target has any more.
    pub(in crate::cycle) fn keep(&mut self, is_used: impl Fn(&FolderPath) -> bool) {
        self.0.retain(|path, _| is_used(path));
    }

    fn of(&mut self, policy: &Policy) -> &mut OfFolder {
        let is_valid = |known: &OfFolder| {
            let known_policy = &known.policy;
            known.steps.len() <= 2 * MAX_COMMITS
                && known_policy.catalog == policy.catalog
                && known_policy.sharing == policy.sharing
                && known_policy.source_namespaces == policy.source_namespaces
                && known_policy.serialize_namespace == policy.serialize_namespace
                && known_policy.capture == policy.capture
        };
        if !self.0.get(&policy.folder).is_some_and(is_valid) {
            self.0.remove(&policy.folder);
        }

        self.0
            .entry(policy.folder.clone())
            .or_insert_with(|| OfFolder {
                policy: policy.clone(),
                steps: BTreeMap::new(),
            })
    }
}

impl History<'_> {
    /// Returns the commits of others since the base of a change.
    pub(in crate::cycle) fn range_since(&mut self, timing: &Timing) -> Result<Range, CycleError> {
        let base = timing.base.as_ref();
        let Some(root) = self.root().filter(|root| Some(*root) != base).cloned() else {
            return Ok(Range::default());
        };
        // It wins anyway, and the walk would go back to the first commit.
        if base.is_none() && !timing.is_late() {
            return Ok(Range::default());
        }

        match self.unmirrored_commits(&root, base)? {
            Some(commits) => Ok(range_of(commits, base)),
            None if timing.delay == Delay::Recovered => Ok(Range {
                steps: Vec::new(),
                has_gap: true,
            }),
            None => self.rewritten(base, root),
        }
    }

    /// A rewritten branch counts as one commit on top of the base.
    fn rewritten(&mut self, base: Option<&CommitId>, tip: CommitId) -> Result<Range, CycleError> {
        let is_there = base.map(|base| self.fetch_if_there(base)).transpose()? == Some(true);
        let step = Step {
            from: base.cloned(),
            to: Some(tip),
            made_by: Committer::Other,
        };
        Ok(Range {
            steps: Vec::from_iter(is_there.then_some(step)),
            has_gap: !is_there,
        })
    }

    /// Returns the recent commits, newest first, after one step for the pending writes.
    pub(in crate::cycle) fn recent_steps(&mut self) -> Result<Vec<Step>, CycleError> {
        let Some(root) = self.root().cloned() else {
            return Ok(Vec::new());
        };
        let ours = Signature::cleaned(&self.committer.name, &self.committer.email);
        let mut steps = vec![Step {
            from: Some(root.clone()),
            to: None,
            made_by: Committer::Us,
        }];

        while let Some(commit) = steps.last().and_then(|newer| newer.from.clone())
            && steps.len() <= RECENT_COMMITS
        {
            let header = self.git.opened_store()?.header(&commit);
            let header = header.map_err(|error| from_store(&error))?;
            let parent = self.parent_of(&commit)?;
            if parent.is_none() && !header.parents.is_empty() {
                break;
            }

            let is_ours = header.committer.as_ref() == Some(&ours) && header.parents.len() < 2;
            steps.push(Step {
                from: parent,
                to: Some(commit),
                made_by: if is_ours {
                    Committer::Us
                } else {
                    Committer::Other
                },
            });
        }
        Ok(steps)
    }

    /// Keeps the steps that may have changed an object.
    pub(in crate::cycle) fn steps_changing(
        &mut self,
        policy: &Policy,
        id: &ResourceId,
        steps: Vec<Step>,
    ) -> Result<Vec<Step>, CycleError> {
        if steps.is_empty() {
            return Ok(steps);
        }
        let mut known = std::mem::take(&mut self.git.changed_objects.of(policy).steps);
        let (name, mut changing) = (name_of(id), Vec::new());

        // Oldest first, so that the folder's index moves by one commit at a time.
        for step in steps.into_iter().rev() {
            let Some(to) = &step.to else {
                changing.push(step);
                continue;
            };
            let key = (step.from.clone(), to.clone());
            if !known.contains_key(&key) {
                let changed = match self.diff_earlier(policy, step.from.as_ref(), to)? {
                    FolderDiff::Untouched => Some(BTreeSet::new()),
                    FolderDiff::Objects(objects) => Some(objects.iter().map(name_of).collect()),
                    FolderDiff::Broken | FolderDiff::Unknown => None,
                };
                known.insert(key.clone(), changed);
            }
            if known[&key]
                .as_ref()
                .is_none_or(|changed| changed.contains(&name))
            {
                changing.push(step);
            }
        }

        self.git.changed_objects.of(policy).steps = known;
        changing.reverse();
        Ok(changing)
    }
}

/// Takes the commits of others since a base, newest first.
fn range_of(commits: Vec<super::Step>, base: Option<&CommitId>) -> Range {
    let mut steps = Vec::new();
    let mut first_after = base.cloned();
    for (commit, parent) in commits.into_iter().rev() {
        let is_first = parent.is_some() && parent == first_after;
        first_after = is_first.then(|| commit.clone());
        steps.push(Step {
            from: parent,
            to: Some(commit),
            made_by: if is_first {
                Committer::OtherFirst
            } else {
                Committer::Other
            },
        });
    }

    steps.reverse();
    Range {
        steps,
        has_gap: false,
    }
}

fn name_of(id: &ResourceId) -> Name {
    let name = id.name.as_str();
    let stem = name
        .rsplit_once('-')
        .filter(|(_, hash)| hash.len() == HASH_LENGTH);
    (
        id.type_id.clone(),
        stem.map_or(name, |(stem, _)| stem).to_owned(),
    )
}
