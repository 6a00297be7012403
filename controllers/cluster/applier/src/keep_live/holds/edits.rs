//! Follows the edits of one target from their review until their applier has the commit.

use std::collections::{BTreeMap, BTreeSet};

use applier_api::run::Run;
use model::{ApplierOwner, CommitId, Millis, RepoPath, ResourceId};

use super::{Change, FetchOrder, Outcome, Review};

/// How long a reviewed write may take to reach the branch writer. After that, it was never stored.
pub(super) const UNSEEN_TIMEOUT: Millis = 10_000;
/// How long after a fetch a run may still have chosen the revision before it.
pub(super) const SETTLE_TIME: Millis = 2_000;
/// Ends an edit whose outcome is never reported, such as that of an abandoned pull request.
const MAX_AGE: Millis = 24 * 3_600_000;

/// The edits of one target that an applier does not have yet.
#[derive(Debug, Default)]
pub(super) struct Edits {
    objects: BTreeMap<ResourceId, Edit>,
    fetches: BTreeMap<ApplierOwner, Fetch>,
}

/// The changes of one object.
#[derive(Debug, Default)]
struct Edit {
    kind: String,
    applier: Option<ApplierOwner>,
    /// Whether an editor's review was seen, and no run has passed since.
    is_held: bool,
    /// The resourceVersion that a reviewed write replaces, and when to stop waiting for that write.
    unseen: Option<(u64, Millis)>,
    /// The resourceVersions of the changes that are not on the applied branch yet.
    open: BTreeSet<u64>,
    /// Whether a change is in a commit of its applier's fetch.
    is_pushed: bool,
    changed_at: Millis,
}

/// The commits that one applier has to get.
#[derive(Debug)]
struct Fetch {
    commit: CommitId,
    values_files: BTreeSet<RepoPath>,
    /// The revisions that are known to have the commit.
    good: BTreeSet<CommitId>,
    stage: Stage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Due,
    Requested,
    Settling { until: Millis },
}

impl Fetch {
    fn admits(&self, run: &Run) -> bool {
        let is_good = run
            .revisions
            .iter()
            .any(|revision| self.good.contains(revision));
        match self.stage {
            // Values may have to pass through a parent first.
            Stage::Due | Stage::Requested => is_good && self.values_files.is_empty(),
            Stage::Settling { .. } => is_good || run.revisions.is_empty(),
        }
    }
}

impl Edit {
    fn is_unpushed(&self) -> bool {
        self.unseen.is_some() || !self.open.is_empty()
    }

    fn is_applied_by(&self, id: &ResourceId, run: &Run) -> bool {
        run.applies(id, &self.kind, self.applier.as_ref())
    }
}

impl Edits {
    pub(super) fn is_empty(&self) -> bool {
        self.objects.is_empty() && self.fetches.is_empty()
    }

    pub(super) fn note_review(&mut self, now: Millis, review: Review) {
        let edit = self.touch(now, review.object, review.kind, review.applier);
        let earlier = edit.unseen.map_or(0, |(version, _)| version);
        edit.unseen = Some((review.old_version.max(earlier), now + UNSEEN_TIMEOUT));
        edit.is_held = true;
    }

    /// Returns whether it is a write of the applier over an edit that is not pushed yet.
    pub(super) fn note_change(&mut self, now: Millis, change: Change) -> bool {
        if change.outcome == Outcome::Ignored && !self.objects.contains_key(&change.object) {
            return false;
        }
        let edit = self.touch(now, change.object, change.kind, change.applier);
        // The reviewed write has been stored before this change, or has lost to it and is reviewed again.
        edit.unseen
            .take_if(|(replaced, _)| *replaced < change.version);
        if change.outcome == Outcome::Pending {
            edit.open.insert(change.version);
            return false;
        }

        let was_open = edit.open.remove(&change.version);
        match change.outcome {
            Outcome::Ignored => return !was_open && !edit.open.is_empty(),
            Outcome::Pending | Outcome::NoCommit => {}
            Outcome::Pushed(commit, values_file) => {
                edit.is_pushed = true;
                let applier = edit.applier.clone();
                self.note_commit(applier, commit, values_file);
            }
        }
        false
    }

    fn touch(
        &mut self,
        now: Millis,
        id: ResourceId,
        kind: String,
        applier: Option<ApplierOwner>,
    ) -> &mut Edit {
        let edit = self.objects.entry(id).or_default();
        let applier = applier.filter(|mark| !matches!(mark, ApplierOwner::Manager { .. }));
        (edit.kind, edit.changed_at) = (kind, now);
        edit.applier = applier.or(edit.applier.take());
        edit
    }

    fn note_commit(
        &mut self,
        applier: Option<ApplierOwner>,
        commit: CommitId,
        values_file: Option<RepoPath>,
    ) {
        // Commits are reported in their order, so this one has all that are awaited.
        for fetch in self.fetches.values_mut() {
            fetch.good.insert(commit.clone());
        }

        let Some(applier) = applier else { return };
        let earlier = self.fetches.remove(&applier);
        let mut values_files = earlier.map(|fetch| fetch.values_files).unwrap_or_default();
        values_files.extend(values_file);
        let fetch = Fetch {
            good: BTreeSet::from([commit.clone()]),
            commit,
            values_files,
            stage: Stage::Due,
        };
        self.fetches.insert(applier, fetch);
    }

    /// Takes the revisions that have a commit. Returns `false` if a later commit is awaited by now.
    pub(super) fn note_fetched(
        &mut self,
        now: Millis,
        order: &FetchOrder,
        revisions: Vec<CommitId>,
    ) -> bool {
        let fetch = self.fetches.get_mut(&order.applier);
        let Some(fetch) =
            fetch.filter(|fetch| fetch.stage == Stage::Requested && fetch.commit == order.commit)
        else {
            return false;
        };
        fetch.good.extend(revisions);
        fetch.stage = Stage::Settling {
            until: now + SETTLE_TIME,
        };
        true
    }

    /// Returns the first held object that a run would revert.
    pub(super) fn reverted_by(&self, run: &Run) -> Option<&ResourceId> {
        let lacks_commit = |edit: &Edit| {
            let fetch = edit
                .applier
                .as_ref()
                .and_then(|applier| self.fetches.get(applier));
            edit.is_pushed && fetch.is_some_and(|fetch| !fetch.admits(run))
        };
        let mut held = self.objects.iter().filter(|(_, edit)| edit.is_held);
        held.find(|(id, edit)| {
            edit.is_applied_by(id, run) && (edit.is_unpushed() || lacks_commit(edit))
        })
        .map(|(id, _)| id)
    }

    /// Returns the objects of a run whose changes wait for their commit.
    pub(super) fn unpushed_in(&self, run: &Run) -> Vec<ResourceId> {
        let open = self
            .objects
            .iter()
            .filter(|(id, edit)| !edit.open.is_empty() && edit.is_applied_by(id, run));
        open.map(|(id, _)| id.clone()).collect()
    }

    /// Ends the holds of a run's objects, because it has either their commits or reverts them.
    pub(super) fn note_run(&mut self, run: &Run) {
        for (id, edit) in &mut self.objects {
            edit.is_held &= !edit.is_applied_by(id, run);
        }
    }

    pub(super) fn release_all(&mut self) {
        self.objects
            .values_mut()
            .for_each(|edit| edit.is_held = false);
    }

    /// Returns each applier that is held, with its first object.
    pub(super) fn held(&self) -> BTreeMap<&ApplierOwner, &ResourceId> {
        let held = self.objects.iter().rev().filter(|(_, edit)| edit.is_held);
        held.filter_map(|(id, edit)| Some((edit.applier.as_ref()?, id)))
            .collect()
    }

    /// Forgets what has ended, and returns the fetches to request. `may_fetch` can put one off.
    pub(super) fn advance(
        &mut self,
        now: Millis,
        target: &model::TargetKey,
        mut may_fetch: impl FnMut(&ApplierOwner) -> bool,
    ) -> Vec<FetchOrder> {
        self.fetches
            .retain(|_, fetch| !matches!(fetch.stage, Stage::Settling { until } if until <= now));
        self.objects.retain(|_, edit| {
            edit.unseen.take_if(|(_, until)| *until <= now);
            edit.is_pushed &= edit
                .applier
                .as_ref()
                .is_some_and(|applier| self.fetches.contains_key(applier));
            (edit.is_unpushed() || edit.is_pushed) && now < edit.changed_at + MAX_AGE
        });

        let due = self
            .fetches
            .iter_mut()
            .filter(|(applier, fetch)| fetch.stage == Stage::Due && may_fetch(applier));
        due.map(|(applier, fetch)| {
            fetch.stage = Stage::Requested;
            FetchOrder {
                target: target.clone(),
                applier: applier.clone(),
                commit: fetch.commit.clone(),
                values_files: fetch.values_files.clone(),
                ordered_at: now,
            }
        })
        .collect()
    }
}
