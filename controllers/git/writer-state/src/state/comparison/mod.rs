//! Keeps the record of a folder that people own equal to a comparison of the cluster with Git.
//!
//! An object is compared when it, its document, its applier or its notes change. The Git job does that at the end of
//! a cycle, with [`planning::status`]. This file decides which objects are due, [`live`] has their states, and
//! [`findings`] replaces their entries.

mod counts;
mod findings;
mod live;
mod outputs;
mod undocumented;

use std::collections::{BTreeMap, BTreeSet};

use model::{FieldName, Millis, ResourceId, TargetKey};
use planning::status::{Note, Subject, Unknown};
use status_store::ledger::Ledger;
use status_store::{FolderState, Uncompared, UncomparedCause};

use self::live::LiveObjects;
use super::{BranchState, DraftKind, TargetState};
use crate::cycle::ComparisonRequest;

/// How many objects of a target one cycle compares. Edits wait meanwhile.
const BATCH: usize = 250;
/// The pause after a comparison, in which the writes of an apply or a busy controller collect.
const PAUSE: Millis = 200;
/// The pause after one that has failed.
const RETRY: Millis = 5_000;
/// How long the watches get to deliver the writes of an apply that has ended.
const WATCH_DELAY: Millis = 2_000;

/// The comparisons of one target.
#[derive(Debug, Clone, Default)]
pub(crate) struct Comparisons {
    live: LiveObjects,
    pub(crate) undocumented: undocumented::Undocumented,
    outputs: outputs::Outputs,
    /// The objects to compare next.
    queued: BTreeSet<ResourceId>,
    /// The objects that were never compared, or not since Git or their applier has moved. Unlike those that are only
    /// `queued`, they keep the base commit from moving, and count as uncompared in the status.
    blocking_base: BTreeSet<ResourceId>,
    /// The objects with a change whose resulting state has not arrived yet.
    awaiting_state: BTreeSet<ResourceId>,
    unknown: BTreeMap<ResourceId, Unknown>,
    /// What the running cycle compares, with the notes that it was given.
    in_flight: BTreeMap<ResourceId, Vec<Note>>,
    /// The objects of an apply that has ended, and when they become outdated.
    applied: Option<(Millis, BTreeSet<ResourceId>)>,
    not_before: Millis,
    /// Whether the last comparison could not read the folder.
    has_failed: bool,
}

impl Comparisons {
    /// Returns whether a commit is not applied yet, and the objects will show when it is.
    pub(super) fn is_waiting_for_apply(&self) -> bool {
        self.unknown.values().any(|why| *why == Unknown::NotApplied)
    }

    /// Returns whether an object is still to be compared. One that waits for its applier is not.
    pub(super) fn is_busy(&self) -> bool {
        !self.queued.is_empty()
            || !self.blocking_base.is_empty()
            || !self.awaiting_state.is_empty()
            || !self.in_flight.is_empty()
            || self.applied.is_some()
    }

    fn outdate(&mut self, objects: impl IntoIterator<Item = ResourceId>) {
        for id in objects {
            self.queued.insert(id.clone());
            self.blocking_base.insert(id);
        }
    }

    /// Returns one cause for the status: a failed comparison, else the first kind of `unknown`, else `blocking_base`.
    fn view(&self) -> Option<Uncompared> {
        let mut waiting = self.queued.iter().chain(self.in_flight.keys());
        if let Some(first) = waiting.next().filter(|_| self.has_failed) {
            return Some(Uncompared {
                cause: UncomparedCause::Failed,
                count: 1 + waiting.count(),
                first: Some(first.clone()),
            });
        }

        let Some((first, why)) = self.unknown.iter().min_by_key(|(_, why)| **why) else {
            return self.blocking_base.first().map(|first| Uncompared {
                cause: UncomparedCause::Due,
                count: self.blocking_base.len(),
                first: Some(first.clone()),
            });
        };
        Some(Uncompared {
            cause: match why {
                Unknown::NotApplied | Unknown::NotRemoved => UncomparedCause::NotApplied,
                Unknown::NotRendered => UncomparedCause::NotRendered,
                Unknown::RenderFails => UncomparedCause::RenderFails,
                Unknown::Skipped => UncomparedCause::Skipped,
                Unknown::ApplierUnknown => UncomparedCause::ApplierUnknown,
            },
            count: self.unknown.values().filter(|other| *other == why).count(),
            first: Some(first.clone()),
        })
    }
}

impl TargetState {
    /// Returns whether people own the folder, so that its record is a comparison.
    pub(super) fn is_compared(&self) -> bool {
        self.config.coordination.is_some()
    }

    pub(super) fn compare(&mut self, id: &ResourceId) {
        if self.is_compared() {
            self.comparisons.queued.insert(id.clone());
        }
    }

    /// Returns whether every object was compared with the last commits. Until then, the base commit has to stay: a
    /// snapshot would write over a commit that the applier has skipped, and that is not reported yet.
    pub(super) fn is_up_to_date(&self) -> bool {
        self.can_compare()
            && self.comparisons.blocking_base.is_empty()
            && self.comparisons.applied.is_none()
            && !self.collections.is_empty()
            && !self.snapshots.will_write_all()
    }

    /// While a target is suspended, its edits would be reported, and then not be written when it resumes.
    fn can_compare(&self) -> bool {
        self.is_compared() && !self.config.suspended && self.folder == FolderState::Accepted
    }

    fn next_comparison_at(&self) -> Option<Millis> {
        (self.can_compare() && !self.comparisons.queued.is_empty())
            .then_some(self.comparisons.not_before)
    }

    pub(crate) fn uncompared_view(&self) -> Option<Uncompared> {
        if self.is_compared() {
            return self.comparisons.view();
        }
        // A mirror lists the objects whose documents others have changed.
        self.uncompared.first().map(|first| Uncompared {
            cause: UncomparedCause::NotApplied,
            count: self.uncompared.len(),
            first: Some(first.clone()),
        })
    }

    /// Schedules the comparisons after an apply. A later commit can only end a difference or a wait, so the objects
    /// that have one are enough. After a rollback, any object of that applier may differ.
    pub(super) fn note_apply(&mut self, now: Millis, apply: &super::applies::Apply) {
        let comparisons = &mut self.comparisons;
        let is_its = |id: &&ResourceId| comparisons.live.may_belong_to(id, apply.owner.as_ref());
        let reported = self.record.objects();
        let mut objects = Vec::from_iter(comparisons.unknown.keys().chain(reported).filter(is_its));
        if !apply.is_forward {
            objects.extend(comparisons.live.ids().filter(is_its));
        }

        let objects = BTreeSet::from_iter(objects.into_iter().cloned());
        if !objects.is_empty() {
            self.compare_after_apply(now, objects);
        }
    }

    fn compare_after_apply(&mut self, now: Millis, objects: impl IntoIterator<Item = ResourceId>) {
        let later = (now + WATCH_DELAY, BTreeSet::new());
        self.comparisons
            .applied
            .get_or_insert(later)
            .1
            .extend(objects);
    }

    /// Returns whether an object with notes waits for the rest of an apply, since half of one can end them wrongly.
    fn is_being_applied(&self, id: &ResourceId) -> bool {
        let mut applied = self.comparisons.applied.iter();
        applied.any(|(_, objects)| objects.contains(id)) && !self.notes_of(id).is_empty()
    }

    pub(super) fn compare_applied_if_due(&mut self, now: Millis) {
        let comparisons = &mut self.comparisons;
        if let Some((_, objects)) = comparisons.applied.take_if(|(at, _)| *at <= now) {
            comparisons.outdate(objects);
        }
        comparisons.queued.extend(comparisons.outputs.take_due(now));
    }

    /// Takes the objects that are due. One that cannot be compared yet is dropped, not kept: what it waits for (its
    /// state, the end of an apply, its plan or a snapshot) makes it due again.
    fn take_subjects(&mut self, is_waiting: impl Fn(&ResourceId) -> bool) -> Vec<Subject> {
        let mut subjects = Vec::new();
        while subjects.len() < BATCH
            && let Some(id) = self.comparisons.queued.pop_first()
        {
            let is_behind =
                self.comparisons.awaiting_state.contains(&id) || self.is_being_applied(&id);
            if is_behind || is_waiting(&id) || self.awaits_snapshot(&id) {
                continue;
            }
            match self.subject(&id) {
                Some(subject) => {
                    self.comparisons.in_flight.insert(id, subject.notes.clone());
                    subjects.push(subject);
                }
                None => self.leave_uncompared(&id),
            }
        }
        subjects
    }
}

impl BranchState {
    /// Returns when a cycle has to compare. A failing Git host shows in the status anyway, and would only delay it.
    pub(super) fn next_comparison_at(&self) -> Option<Millis> {
        if self.retry.is_some() || self.is_winding_down() {
            return None;
        }
        let targets = self.targets.all();
        targets
            .filter_map(|(_, target)| target.next_comparison_at())
            .min()
    }

    pub(super) fn next_apply_check_at(&self) -> Option<Millis> {
        let deadlines = |(_, target): (_, &TargetState)| {
            let applied = target.comparisons.applied.as_ref().map(|(at, _)| *at);
            applied
                .into_iter()
                .chain(target.comparisons.outputs.next_deadline())
        };
        self.targets.all().flat_map(deadlines).min()
    }

    /// Returns what the cycle that begins compares.
    pub(super) fn comparison_requests(
        &mut self,
        now: Millis,
    ) -> BTreeMap<TargetKey, ComparisonRequest> {
        let mut requests = BTreeMap::new();
        if self.next_comparison_at().is_none() {
            return requests;
        }
        for (key, target) in self.targets.all_mut() {
            // The snapshot may write what a comparison would report.
            let has_snapshot = self.writes.drafts.iter().any(|draft| {
                draft.target_key() == key && matches!(draft.kind, DraftKind::Resync(_))
            });
            if has_snapshot || target.next_comparison_at().is_none_or(|at| at > now) {
                continue;
            }

            let mut subjects = target.take_subjects(|id| self.changes.is_unplanned(key, id));
            for subject in &mut subjects {
                subject.count_edit = counts::last_edit(&self.ledger, (key, &subject.id));
                if target.config.capture.helm.is_some() {
                    subject.written = written_fields(&self.ledger, key, &subject.id);
                }
                subject.leftovers = self.applies.leftovers_of(key, &subject.id);
            }
            if !subjects.is_empty() {
                let applied = self.applies.applied(key);
                requests.insert(key.clone(), ComparisonRequest { subjects, applied });
            }
        }
        requests
    }

    /// Compares the objects whose changes have been planned, or have got their outcome without a plan.
    pub(super) fn compare_decided(&mut self) {
        for (key, id) in self.changes.take_decided() {
            if let Some(target) = self.targets.get_mut(&key) {
                target.compare(&id);
            }
        }
    }
}

fn written_fields(ledger: &Ledger, target: &TargetKey, id: &ResourceId) -> Vec<FieldName> {
    let edited = ledger.of_object(target, id).flat_map(|entry| &entry.fields);
    let written = edited.filter(|field| !field.git.is_refused() && !field.name.is_empty());
    let mut names = Vec::from_iter(written.map(|field| field.name.clone()));
    names.dedup();
    names
}
