//! Reads the commits that a snapshot of a shared folder is compared with.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::{Intent, Policy, PruneMode};
use model::{Edit, Files, Namespace, Snapshot};
use planning::Doubt;
use planning::compare::{Reduction, distrust_lists};
use planning::conflicts::Range;
use writer_state::applier::{Findings, SnapshotBase};

use crate::cycle::history::{Changed, History, MAX_COMMITS, Origin};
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
        let compared =
            self.history
                .compare_pending(policy, files, base.commit.as_ref(), |tip, earlier| {
                    Reduction::of(snapshot, base, tip, earlier, root)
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
        self.resolve_conflicts(&mut reduction, files)?;
        self.yield_to_reviews(&mut reduction, files)?;
        if let Some(applied) = base.next.as_ref().filter(|_| base.finds_leftovers) {
            self.history
                .read_at(applied, policy, |folder| reduction.excuse_leftovers(folder))?;
        }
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

    /// Puts the differences to the rule for conflicts. They are late, and their base is the commit that the cluster matched.
    fn resolve_conflicts(
        &mut self,
        reduction: &mut Reduction<'_>,
        files: &Files,
    ) -> Result<(), CycleError> {
        let (policy, edits) = (self.policy, reduction.contested_edits(&self.base.yielded));
        let mut removals = reduction.contested_removals(&self.base.yielded);
        removals.retain(|_| policy.prune == PruneMode::Always);
        let timing = &reduction.timing().clone();
        let changes = edits.iter().map(|(_, edit)| (edit.id(), Some(edit)));
        let changes = changes.chain(removals.iter().map(|id| (id, None)));
        let changes = Vec::from_iter(changes.map(|(id, edit)| Changed {
            id,
            edit,
            timing,
            deleted_from: None,
        }));
        if changes.is_empty() {
            return Ok(());
        }

        let range = match self.base.commit.as_ref().filter(|_| reduction.is_stale()) {
            Some(applied) => self.history.range_since_applied(applied)?,
            None => Range::default(),
        };
        let resolutions = self.history.resolve_conflicts(
            (policy, files),
            &changes,
            Origin::Snapshot(&range, &self.base.yielded),
        )?;

        let mut resolutions = resolutions.iter();
        for ((object, _), resolution) in edits.iter().zip(&mut resolutions) {
            reduction.keep_git(object, resolution);
        }
        for (id, resolution) in removals.iter().zip(resolutions) {
            if resolution.keeps_git() {
                reduction.keep_document(id);
            }
        }
        Ok(())
    }
}
