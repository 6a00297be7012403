//! Reads the commits that a snapshot of a shared folder is compared with.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::{Intent, Policy, PruneMode};
use model::{DesiredObject, Files, Namespace, Snapshot};
use planning::Doubt;
use planning::compare::{Reduction, distrust_lists};
use writer_state::applier::{Findings, SnapshotBase};

use crate::cycle::history::{History, MAX_COMMITS};
use crate::cycle::{Catalogs, CycleError};

/// Reduces one snapshot to what editors changed.
pub(in crate::cycle) struct SnapshotReducer<'a> {
    history: History<'a>,
    catalogs: &'a dyn Catalogs,
    base: &'a SnapshotBase,
    policy: &'a Policy,
}

impl<'a> SnapshotReducer<'a> {
    pub(in crate::cycle) fn new(
        history: History<'a>,
        catalogs: &'a dyn Catalogs,
        base: &'a SnapshotBase,
        policy: &'a Policy,
    ) -> Self {
        Self {
            history,
            catalogs,
            base,
            policy,
        }
    }

    /// Returns the intent to plan on `files`, or `None` if the folder is refused.
    pub(in crate::cycle) fn reduce(
        mut self,
        snapshot: &Snapshot,
        files: &Files,
    ) -> Result<Option<(Intent, Findings, Vec<Doubt>)>, CycleError> {
        let (base, policy) = (self.base, self.policy);
        let compared =
            self.history
                .compare_pending(policy, files, base.commit.as_ref(), |tip, earlier| {
                    Reduction::of(snapshot, base, tip, earlier)
                });
        let Some(mut reduction) = compared? else {
            return Ok(None);
        };
        if policy.prune == PruneMode::Always {
            self.limit_sweep(&mut reduction, snapshot);
        }
        self.excuse_removals(&mut reduction)?;
        for commit in base.applied.iter().chain(&base.commit) {
            if reduction.has_texts() {
                self.history
                    .read_at(commit, policy, |folder| reduction.excuse_merged(folder))?;
            }
        }
        self.yield_to_others(&mut reduction)?;
        self.yield_to_reviews(&mut reduction, files)?;
        if let Some(applied) = base.next.as_ref().filter(|_| base.finds_leftovers) {
            self.history
                .read_at(applied, policy, |folder| reduction.excuse_leftovers(folder))?;
        }
        let doubts = reduction.take_doubts();
        let (mut intent, findings) = reduction.finish();
        if policy.sharing.as_ref().is_some_and(|it| it.substitutes) {
            let is_patched = |object: &&mut Arc<DesiredObject>| {
                object
                    .applier()
                    .is_some_and(|it| !base.verified.contains(it))
            };
            intent
                .objects_mut()
                .iter_mut()
                .filter(is_patched)
                .for_each(distrust_lists);
        }
        Ok(Some((intent, findings, doubts)))
    }

    /// Sweeps only what an applier has and the cluster still lacks, outside of namespaces that are being deleted.
    fn limit_sweep(&self, reduction: &mut Reduction<'_>, snapshot: &Snapshot) {
        let (catalogs, target, served) = (self.catalogs, &snapshot.target, &snapshot.served);
        // The inventories were read after the snapshot, so they can have objects that were created since.
        let read_live = |namespace: Option<&Namespace>| {
            if namespace.is_some_and(|it| catalogs.is_terminating(target, it)) {
                return None;
            }
            let objects = catalogs.list(target, served, namespace, None).ok()?;
            Some(objects.iter().map(|it| it.id().clone()).collect())
        };
        let mut live: BTreeMap<_, Option<BTreeSet<_>>> = BTreeMap::new();
        reduction.limit_sweep(|id| {
            let mut inventories = self.base.inventories.iter();
            inventories.any(|it| it.contains(id, &served.kind))
                && (live.entry(id.namespace.clone()))
                    .or_insert_with(|| read_live(id.namespace.as_ref()))
                    .as_ref()
                    .is_some_and(|live| !live.contains(id))
        });
    }

    /// Keeps the documents that any commit which may have been applied lacks.
    fn excuse_removals(&mut self, reduction: &mut Reduction<'_>) -> Result<(), CycleError> {
        let (base, mut read) = (self.base, BTreeSet::new());
        for start in base.applied.iter().chain(&base.commit) {
            if !reduction.has_doubtful_removals() {
                break;
            }
            let later = self.history.commits_since(start)?;
            if later.len() >= MAX_COMMITS {
                reduction.excuse_all_removals();
            }
            for commit in base.applied.iter().chain(&later) {
                if reduction.has_doubtful_removals() && read.insert(commit.clone()) {
                    let found = self.history.read_at(commit, self.policy, |folder| {
                        reduction.excuse_removals(folder);
                        Ok(())
                    })?;
                    if found.is_none() && base.applied.contains(commit) {
                        reduction.excuse_all_removals();
                    }
                }
            }
        }
        Ok(())
    }

    /// Leaves out what reviewers have closed or corrected.
    fn yield_to_reviews(
        &mut self,
        reduction: &mut Reduction<'_>,
        files: &Files,
    ) -> Result<(), CycleError> {
        let (policy, reviews) = (self.policy, self.history.overruled());
        if reviews.is_empty() {
            return Ok(());
        }
        let open = self
            .history
            .compare_pending(policy, files, None, |mut tip, _| {
                reduction.differences(&mut tip)
            });
        let mut open = open?.unwrap_or_default();
        for review in reviews {
            let sweeps = policy.prune == PruneMode::Always && reduction.has_doubtful_removals();
            if open.is_empty() && !sweeps {
                break;
            }
            self.history.compare_at(
                policy,
                &review.proposed,
                &review.decided,
                |proposed, decided| reduction.yield_to_review(&mut open, proposed, decided),
            )?;
        }
        Ok(())
    }

    /// Leaves out the fields that somebody else has changed in Git since the base commit.
    fn yield_to_others(&mut self, reduction: &mut Reduction<'_>) -> Result<(), CycleError> {
        let (base, policy) = (self.base, self.policy);
        let (Some(since), Some(tip), true) = (
            &base.commit,
            self.history.tip_after(base.commit.as_ref()),
            reduction.has_unseen_edits(),
        ) else {
            return Ok(());
        };
        let mut foreign = self
            .history
            .foreign_commits(tip, Some(since))?
            .unwrap_or_default();
        foreign.extend(self.history.reviewers_commits());
        let mut read = |commit| {
            self.history
                .read_at(&commit, policy, |it| reduction.unseen_edits_in(it))
        };
        let (mut changes, mut repaired) = (Vec::new(), None);
        for (commit, parent) in foreign {
            // The commits from a folder's break to its repair count as one.
            let after = read(commit)?.or(repaired.take());
            match (parent.map(&mut read).transpose()?.flatten(), after) {
                (Some(before), Some(after)) => changes.push([before, after]),
                (_, after) => repaired = after,
            }
        }
        reduction.yield_to(&changes);
        Ok(())
    }
}
