//! Reads the commits that a snapshot of a shared folder is compared with.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::{Intent, Policy, PruneMode};
use model::{Edit, Files, Namespace, Snapshot, Timing};
use planning::Doubt;
use planning::compare::{CommittedByOthers, Reduction, distrust_lists};
use writer_state::applier::{Findings, SnapshotBase, Writable};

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
        let root = self.history.root().cloned();
        let by_others = self.committed_by_others(snapshot)?;
        let compared =
            self.history
                .compare_pending(policy, files, base.commit.as_ref(), |tip, earlier| {
                    Reduction::of(snapshot, base, tip, earlier, by_others, root)
                });
        let Some(mut reduction) = compared? else {
            return Ok(None);
        };
        if policy.prune == PruneMode::Always {
            self.limit_sweep(&mut reduction, snapshot);
        }
        self.excuse_removals(&mut reduction)?;
        self.yield_to_reviews(&mut reduction, files)?;
        let doubts = reduction.take_doubts();
        let (mut intent, mut findings) = reduction.finish();
        if let Some(commit) = base.commit.as_ref().filter(|_| findings.was_stale) {
            findings.is_base_on_branch = self.history.is_on_branch(commit)?;
        }
        if let Some(sharing) = policy.sharing.as_ref().filter(|it| it.substitutes) {
            let is_patched = |object: &&mut Arc<Edit>| {
                object
                    .applier()
                    .is_some_and(|it| !base.verified.contains(it))
                    && sharing.substitutes_in(object.id(), object.applier())
            };
            intent
                .objects_mut()
                .iter_mut()
                .filter(is_patched)
                .for_each(distrust_lists);
        }
        Ok(Some((intent, findings, doubts)))
    }

    /// Reads the commits of others since the base. Returns `None` if they are not known, or if nothing may be written.
    fn committed_by_others(
        &mut self,
        snapshot: &Snapshot,
    ) -> Result<Option<CommittedByOthers>, CycleError> {
        let (base, policy) = (self.base, self.policy);
        if base.commit.is_none() || (base.writable == Writable::NONE && base.retried.is_empty()) {
            return Ok(None);
        }
        let range = self
            .history
            .range_since(&Timing::late(base.commit.clone()))?;
        if range.has_gap {
            return Ok(None);
        }

        let mut changed = BTreeMap::<_, Vec<_>>::new();
        for object in &snapshot.objects {
            for step in self
                .history
                .steps_changing(policy, object.id(), range.steps.clone())?
            {
                changed
                    .entry((step.from, step.to))
                    .or_default()
                    .push(&**object);
            }
        }

        let mut committed = CommittedByOthers::default();
        for (commits, objects) in changed {
            let (Some(from), Some(to)) = commits else {
                return Ok(None);
            };
            let is_read = self
                .history
                .compare_at(policy, &from, &to, |before, after| {
                    committed.read(&objects, before, after).map(|()| true)
                })?;
            if !is_read {
                return Ok(None);
            }
        }
        Ok(Some(committed))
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

    /// Keeps the documents that others have changed, or that any commit which may have been applied lacks.
    fn excuse_removals(&mut self, reduction: &mut Reduction<'_>) -> Result<(), CycleError> {
        let (base, mut read) = (self.base, BTreeSet::new());
        if base.commit.is_some()
            && self.policy.prune == PruneMode::Always
            && reduction.has_doubtful_removals()
        {
            let range = self
                .history
                .range_since(&Timing::late(base.commit.clone()))?;
            reduction.excuse_changed(|id| {
                let steps = self
                    .history
                    .steps_changing(self.policy, id, range.steps.clone());
                steps.map(|steps| !steps.is_empty())
            })?;
        }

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
}
