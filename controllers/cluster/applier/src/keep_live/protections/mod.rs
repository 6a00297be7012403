//! Decides for how long each edit is protected, and what to ask of its applier. Pure. Times are wall times, because
//! they outlast the process.
//!
//! [`edit`] has the stages of an edit, and [`object`] the rules that move it on. This file routes each event to the
//! objects that it concerns, and collects the effects. What a protected edit does to a write is `model::keep_live`.

mod earlier_rows;
mod edit;
mod fetches;
mod object;
#[cfg(test)]
mod properties;
mod snapshot;
mod stored;
mod target;
#[cfg(test)]
mod tests;
mod texts;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use applier_api::client::Reference;
use applier_api::run::{Run, Status};
use model::keep_live::{EditedField, Update};
use model::{
    ApplierOwner, CommitId, FieldPath, GitBranchKey, Millis, Operation, RepoPath, ResourceId,
    ServedType, TargetKey, Uid,
};
use serde_json::Value;
use status_store::ledger::{ProposalEvent, ProposedCommit};
use writer::effect::LiveReference;

use self::edit::{Protection, Stage};
pub(super) use self::fetches::FetchOrder;
use self::fetches::fetch_orders;
use self::object::{Object, SETTLE_TIME};
use super::published::Rows;

pub(super) use self::snapshot::Snapshot;
pub(super) use self::stored::{Encoded, Stored};
pub(super) use self::texts::TextEncoder;

/// The shortest time between two reads of a pull request that kept writes cause.
const REFRESH_INTERVAL: Millis = 5_000;

/// An editor's write that the API server is about to store.
#[derive(Debug, Clone)]
pub struct Review {
    pub object: ResourceId,
    pub served: Arc<ServedType>,
    /// The applier that the object names, unless the review has only a Scale.
    pub applier: Option<ApplierOwner>,
    /// The resourceVersion that it replaces.
    pub old_version: u64,
    pub fields: Vec<EditedField>,
    /// Without protection, its applier is still asked to fetch its commit.
    pub is_protected: bool,
}

/// A branch writer's report of a change.
#[derive(Debug, Clone)]
pub(super) struct Change {
    pub(super) object: ResourceId,
    pub(super) served: Arc<ServedType>,
    pub(super) uid: Option<Uid>,
    pub(super) applier: Option<ApplierOwner>,
    pub(super) version: u64,
    pub(super) operation: Operation,
    pub(super) outcome: Outcome,
    /// The fields that do not share that outcome, because Git does not get them.
    pub(super) refused: Vec<FieldPath>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Outcome {
    Pending,
    /// Its branch writer has stopped, and the next one may find it in the journal.
    Interrupted,
    Committed {
        commit: CommitId,
        values_file: Option<RepoPath>,
        /// Set if it waits for a merge.
        proposal: Option<ProposedCommit>,
    },
    /// The branch, or its pull request, has the values already.
    Unchanged,
    Refused,
    /// It is no edit of this target.
    Ignored,
}

/// What is known of the branch around a commit that was pushed or merged.
#[derive(Debug, Clone)]
pub(super) struct History {
    pub(super) commit: CommitId,
    /// Some of its ancestors.
    pub(super) earlier: BTreeSet<CommitId>,
    /// Whether the clone is so shallow that an applier may well run an ancestor that it does not know.
    pub(super) is_cut_off: bool,
    /// Some revisions that have it, and the newest of them.
    pub(super) later: BTreeSet<CommitId>,
    pub(super) tip: CommitId,
}

/// Something to do for a target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Effect {
    /// One runs at a time for each applier.
    Fetch(FetchOrder),
    Job(Job),
}

/// An effect that needs no order with the others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Job {
    ReadHistory {
        commit: CommitId,
        is_merged: bool,
    },
    ReadApplier(ApplierOwner),
    ReadObject(ResourceId, Arc<ServedType>),
    /// A run may have a merge that the branch writer has not seen yet.
    ReadPullRequest,
    RequestRun {
        applier: Reference,
        is_forced: bool,
    },
    /// An applier has deployed a colleague's value over an edit that is not committed yet.
    MarkLate(ResourceId),
    Notify(Notice, ResourceId, LiveReference),
}

/// What is reported about an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Notice {
    Expired,
    RunFailed,
    /// A run that had the edit's commit was kept from changing the field.
    RollbackDelayed,
}

/// An applier with protected objects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hold {
    pub applier: ApplierOwner,
    pub object: ResourceId,
    /// Set once a write was kept.
    pub deadline: Option<Millis>,
    pub is_expired: bool,
}

/// The edits of all targets with `spec.keepLive`.
#[derive(Debug, Default)]
pub(super) struct Protections {
    targets: BTreeMap<TargetKey, Target>,
    /// The last known run of each applier that is read, and when that was known.
    runs: BTreeMap<ApplierOwner, (Run, Millis)>,
    effects: Vec<(TargetKey, Effect)>,
}

#[derive(Debug, Default)]
struct Target {
    timeout: Millis,
    objects: BTreeMap<ResourceId, Object>,
    /// Set for a target from the store, which ends then unless it is configured.
    restored_until: Option<Millis>,
    /// When each applier is read next.
    reads: BTreeMap<ApplierOwner, Millis>,
    needs_refresh: bool,
    next_refresh: Millis,
}

impl Protections {
    /// Adds a target or changes its timeout, which moves the deadlines. Zero protects nothing.
    pub(super) fn configure(&mut self, key: &TargetKey, timeout: Millis) {
        let target = self.targets.entry(key.clone()).or_default();
        target.timeout = timeout;
        if target.restored_until.take().is_none() {
            return;
        }

        // Nobody has followed these objects for a while.
        let followed = target.objects.iter().filter(|(_, it)| it.is_unfinished());
        let reads = followed
            .map(|(id, it)| Effect::Job(Job::ReadObject(id.clone(), Arc::clone(&it.served))));
        let fetches = fetch_orders(target.objects.values(), |_| true);
        let effects = reads.chain(fetches.into_iter().map(Effect::Fetch));
        self.effects.extend(effects.map(|it| (key.clone(), it)));
    }

    pub(super) fn remove(&mut self, key: &TargetKey) {
        self.targets.remove(key);
    }

    /// Returns whether nothing happens until the next review or change.
    pub(super) fn is_idle(&self) -> bool {
        self.targets.values().all(|it| it.objects.is_empty())
    }

    pub(super) fn has_object(&self, id: &ResourceId) -> bool {
        self.targets.values().any(|it| it.objects.contains_key(id))
    }

    /// Returns until when the edit is kept at least, if it is protected.
    pub(super) fn note_review(
        &mut self,
        now: Millis,
        key: &TargetKey,
        review: Review,
    ) -> Option<Millis> {
        let target = self.targets.get_mut(key)?;
        let object = target.objects.entry(review.object.clone());
        let object = object.or_insert_with(|| Object::new(Arc::clone(&review.served)));
        let is_protected = object.note_review(now, review) && target.timeout > 0;
        is_protected.then(|| object.first_kept_at.unwrap_or(now) + target.timeout)
    }

    pub(super) fn note_change(&mut self, now: Millis, key: &TargetKey, change: Change) {
        let Some(target) = self.targets.get_mut(key) else {
            return;
        };
        let is_ignored = change.outcome == Outcome::Ignored;
        if is_ignored && !target.objects.contains_key(&change.object) {
            return;
        }

        let id = change.object.clone();
        let object = target.objects.entry(id.clone());
        let object = object.or_insert_with(|| Object::new(Arc::clone(&change.served)));
        object.note_change(now, change);
        // The report of an applier's write has no values.
        if is_ignored && object.edits.iter().any(Protection::is_followed) {
            let read = Job::ReadObject(id, Arc::clone(&object.served));
            self.effects.push((key.clone(), Effect::Job(read)));
        }
    }

    pub(super) fn note_proposal(&mut self, branch: &GitBranchKey, event: &ProposalEvent) {
        for target in self.targets.values_mut() {
            for object in target.objects.values_mut() {
                object.note_proposal(branch, event);
            }
        }
    }

    pub(super) fn note_history(&mut self, now: Millis, key: &TargetKey, history: &History) {
        let Some(target) = self.targets.get_mut(key) else {
            return;
        };
        let landed = target.objects.values_mut().filter_map(|object| {
            let last_run = object.applier.as_ref().and_then(|it| self.runs.get(it));
            let has_landed = object.note_history(now, history, last_run.map(|(run, _)| run));
            has_landed.then_some(&*object)
        });
        let orders = fetch_orders(landed, |landed| landed.commit.id == history.commit);
        self.effects.extend(
            orders
                .into_iter()
                .map(|it| (key.clone(), Effect::Fetch(it))),
        );
    }

    /// Returns what to store instead of an update, and the targets for which that keeps a value. `mark` is the applier
    /// that the update names, and `may_protect` says whether a target may stand against it.
    pub(super) fn keep(
        &mut self,
        now: Millis,
        (id, mark): (&ResourceId, &ApplierOwner),
        update: Update<'_>,
        may_protect: impl Fn(&TargetKey) -> bool,
    ) -> Option<(Value, Vec<TargetKey>)> {
        let revisions = self
            .runs
            .get(mark)
            .map_or(&[][..], |(run, _)| &run.revisions);
        let (mut stored, mut keepers) = (None, Vec::new());
        for (key, target) in &mut self.targets {
            let Some(object) = target.objects.get_mut(id) else {
                continue;
            };
            let is_in_time = object.first_kept_at.unwrap_or(now) + target.timeout > now;
            if !is_in_time || !may_protect(key) {
                continue;
            }
            let written = stored.as_ref().unwrap_or(update.written);
            let Some((kept, has_value)) = object.keep(now, Update { written, ..update }, revisions)
            else {
                continue;
            };

            stored = Some(kept);
            if has_value {
                object.note_applier(Some(mark.clone()));
                let is_proposed = |edit: &Protection| matches!(edit.stage, Stage::Proposed(..));
                target.needs_refresh |= object.edits.iter().any(is_proposed);
                keepers.push(key.clone());
            }
        }
        Some((stored?, keepers))
    }

    /// Returns the targets for which [`Self::keep`] would keep a value, and changes nothing.
    pub(super) fn would_keep(
        &self,
        now: Millis,
        id: &ResourceId,
        update: Update<'_>,
    ) -> Vec<TargetKey> {
        let keeping = self.targets.iter().filter(|(_, target)| {
            let kept = target
                .objects
                .get(id)
                .cloned()
                .and_then(|mut it| it.keep(now, update, &[]));
            kept.is_some_and(|(_, has_value)| has_value)
        });
        keeping.map(|(key, _)| key.clone()).collect()
    }

    /// Takes a run that has not written anything yet.
    pub(super) fn note_start(&mut self, now: Millis, run: Run) {
        for target in self.targets.values_mut() {
            for (_, object) in target.objects_of(&run.owner) {
                object.note_start(&run);
            }
        }
        self.runs.insert(run.owner.clone(), (run, now));
    }

    /// Takes the result of a read that began at `read_at`.
    pub(super) fn note_status(&mut self, key: &TargetKey, read_at: Millis, status: &Status) {
        let owner = &status.run.owner;
        let is_outdated = self.runs.get(owner).is_some_and(|(_, at)| read_at < *at);
        let Some(target) = self.targets.get_mut(key).filter(|_| !is_outdated) else {
            return;
        };

        let objects = target.objects_of(owner);
        let requests = objects.filter_map(|(id, object)| object.note_status(id, read_at, status));
        if let Some(is_forced) = requests.max() {
            let applier = status.applier.clone();
            self.effects.push((
                key.clone(),
                Effect::Job(Job::RequestRun { applier, is_forced }),
            ));
        }
        self.runs
            .insert(owner.clone(), (status.run.clone(), read_at));
    }

    /// Ends the protections against an applier that is gone, or may not be read.
    pub(super) fn note_unreadable(&mut self, key: &TargetKey, applier: &ApplierOwner) {
        for (_, object) in self.objects_of(key, applier) {
            object.repair = None;
            for edit in &mut object.edits {
                edit.fields.clear();
                if let Some(landed) = edit.landed_mut() {
                    landed.confirmed_at = None;
                }
            }
        }
    }

    /// Notes that nothing more can be done to get the commits to the applier's next run.
    pub(super) fn note_fetched(&mut self, key: &TargetKey, order: &FetchOrder) {
        for landed in self.landed_by(key, order) {
            landed.is_fetched = true;
        }
    }

    /// Notes that the applier's next run has the commits, and that a HelmRelease was asked for one.
    pub(super) fn note_confirmed(&mut self, now: Millis, key: &TargetKey, order: &FetchOrder) {
        for landed in self.landed_by(key, order) {
            landed.confirmed_at.get_or_insert(now);
        }
        if let Some(due) = self
            .targets
            .get_mut(key)
            .and_then(|it| it.reads.get_mut(&order.applier))
        {
            *due = now + SETTLE_TIME;
        }
    }

    pub(super) fn note_live(&mut self, key: &TargetKey, id: &ResourceId, live: &Value) {
        let object = self
            .targets
            .get_mut(key)
            .and_then(|it| it.objects.get_mut(id));
        if object.is_some_and(|object| object.note_live(live)) {
            self.effects
                .push((key.clone(), Effect::Job(Job::MarkLate(id.clone()))));
        }
    }

    /// Lets time pass, and returns what has to be done.
    pub(super) fn advance(&mut self, now: Millis) -> Vec<(TargetKey, Effect)> {
        self.targets
            .retain(|_, target| target.restored_until.is_none_or(|until| now < until));
        for (key, target) in &mut self.targets {
            if target.restored_until.is_none() {
                let jobs = target.advance(now).into_iter();
                self.effects
                    .extend(jobs.map(|it| (key.clone(), Effect::Job(it))));
            }
        }
        let is_read = |applier: &ApplierOwner| {
            self.targets
                .values()
                .any(|it| it.reads.contains_key(applier))
        };
        self.runs.retain(|applier, _| is_read(applier));
        std::mem::take(&mut self.effects)
    }

    /// Returns each applier with the object whose protection ends first, or has just ended.
    pub(super) fn holds(&self, key: &TargetKey) -> Vec<Hold> {
        let Some(target) = self.targets.get(key) else {
            return Vec::new();
        };
        let mut first = BTreeMap::<_, (&ResourceId, &Object)>::new();
        let start = |object: &Object| object.first_kept_at.unwrap_or(Millis::MAX);
        for (id, object) in &target.objects {
            let is_held = object.is_protected() || object.is_expired;
            if let Some(applier) = object.applier.as_ref().filter(|_| is_held) {
                let known = first.entry(applier).or_insert((id, object));
                if start(object) < start(known.1) {
                    *known = (id, object);
                }
            }
        }
        Vec::from_iter(first.into_iter().map(|(applier, (id, object))| Hold {
            applier: applier.clone(),
            object: id.clone(),
            deadline: object.first_kept_at.map(|at| at + target.timeout),
            is_expired: object.is_expired,
        }))
    }

    /// Returns what the rows of the followed edits have to say, in the order of the targets and their objects.
    pub(super) fn liveness(
        &self,
        now: Millis,
    ) -> impl Iterator<Item = (&TargetKey, &ResourceId, Rows)> {
        self.targets.iter().flat_map(move |(key, target)| {
            let objects = target.objects.iter();
            objects.map(move |(id, object)| (key, id, target.liveness_of(object, now)))
        })
    }

    /// Returns the objects whose writes the webhook has to see.
    pub(super) fn protected(&self) -> impl Iterator<Item = &ResourceId> {
        let objects = self.targets.values().flat_map(|target| &target.objects);
        objects
            .filter(|(_, it)| it.is_protected())
            .map(|(id, _)| id)
    }

    fn objects_of(
        &mut self,
        key: &TargetKey,
        applier: &ApplierOwner,
    ) -> Vec<(&ResourceId, &mut Object)> {
        let target = self.targets.get_mut(key).into_iter();
        target.flat_map(|it| it.objects_of(applier)).collect()
    }

    fn landed_by(&mut self, key: &TargetKey, order: &FetchOrder) -> Vec<&mut edit::Landed> {
        let objects = self.objects_of(key, &order.applier).into_iter();
        let edits = objects.flat_map(|(_, object)| &mut object.edits);
        let landed = edits.filter_map(Protection::landed_mut);
        landed.filter(|it| it.at <= order.landed_at).collect()
    }
}
