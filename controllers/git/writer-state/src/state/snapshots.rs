//! The snapshots that a target waits for, and what each has a reason to write.
//!
//! A snapshot cannot tell an edit from a commit that the applier has skipped. So in a folder that people own, it only
//! compares the objects whose edits are all accounted for. A mirror's snapshot writes everything.

use std::collections::{BTreeMap, BTreeSet};

use model::{Collection, Refusal, RefusalCode, ResourceId};
use status_store::{UnpublishedEdits, UnwrittenKind};

use super::{BranchState, Draft, DraftKind, TargetState, WriteSource};
use crate::applier::Writable;
use crate::cycle::DraftPlan;

#[derive(Debug, Clone, Default)]
pub(super) struct NextSnapshots {
    /// The collections to list again.
    pub(super) requested: BTreeSet<Collection>,
    /// What the next snapshot of a collection may write, whoever has asked for it.
    writable: BTreeMap<Collection, Writable>,
    /// Whether the same holds for all of a collection that has had no snapshot yet.
    first_ones_write: bool,
}

impl NextSnapshots {
    pub(super) fn request(&mut self, collection: &Collection, writable: Writable) {
        self.requested.insert(collection.clone());
        self.allow(collection, writable);
    }

    pub(super) fn allow(&mut self, collection: &Collection, writable: Writable) {
        let known = self.writable.entry(collection.clone());
        known.or_insert(Writable::NONE).add(writable);
    }

    pub(super) fn will_write_all(&self) -> bool {
        self.writable.values().any(|it| *it == Writable::All)
    }

    /// Returns whether a snapshot is on its way that has a reason to write an object.
    pub(super) fn will_write(&self, collection: &Collection, id: &ResourceId) -> bool {
        match self.writable.get(collection) {
            Some(Writable::All) => true,
            Some(some) => some.contains(id) && self.requested.contains(collection),
            None => false,
        }
    }

    pub(super) fn take(&mut self, collection: &Collection) -> Writable {
        self.requested.remove(collection);
        self.writable.remove(collection).unwrap_or(Writable::NONE)
    }
}

impl TargetState {
    /// Asks for a snapshot that plans an object again, without a new reason to write it.
    pub(super) fn request_snapshot_of(&mut self, id: &ResourceId) {
        for collection in self.collections.keys().filter(|it| it.holds(id)) {
            self.snapshots.request(collection, Writable::NONE);
        }
    }

    /// Asks for a snapshot that writes an object, because a change of it was dropped.
    pub(super) fn request_write_of(&mut self, id: &ResourceId) {
        for collection in self.collections.keys().filter(|it| it.holds(id)) {
            self.snapshots
                .request(collection, Writable::Only([id.clone()].into()));
        }
    }

    pub(super) fn request_snapshots(&mut self, writable: &Writable) {
        for collection in self.collections.keys() {
            self.snapshots.request(collection, writable.clone());
        }
    }

    /// Lets the next snapshot of each collection write. The caller knows that those are on their way.
    pub(super) fn allow_snapshot_writes(&mut self) {
        self.snapshots.first_ones_write = true;
        for collection in self.collections.keys() {
            self.snapshots.allow(collection, Writable::All);
        }
    }

    /// Returns what the snapshot that is being queued may write.
    pub(super) fn take_writable(&mut self, collection: &Collection) -> Writable {
        let writable = self.snapshots.take(collection);
        let is_first = !self.collections.contains_key(collection);
        if is_first && self.snapshots.first_ones_write {
            Writable::All
        } else {
            writable
        }
    }

    /// Returns the refused edits of a collection that a snapshot tries again, with their fields.
    pub(super) fn retried_edits(
        &self,
        collection: &Collection,
    ) -> Vec<(ResourceId, Vec<model::FieldName>)> {
        let planned =
            [UnwrittenKind::Refused, UnwrittenKind::Omitted].map(|kind| self.record.of_kind(kind));
        planned
            .into_iter()
            .flatten()
            .filter(|entry| is_retried(&entry.refusal))
            .filter_map(|entry| Some((entry.refusal.object.clone()?, entry.fields.clone())))
            .filter(|(id, _)| collection.holds(id))
            .collect()
    }

    /// Passes a snapshot's reason on to the next one, for the objects that it could not plan yet.
    pub(super) fn keep_writable(&mut self, draft: &Draft, verdict: &DraftPlan) {
        if let (DraftKind::Resync(snapshot), Some(base)) = (&draft.kind, &draft.base) {
            let waiting = verdict
                .refused
                .iter()
                .filter(|(id, refusal)| refusal.waits && base.may_write(id, &[]));
            let objects = BTreeSet::from_iter(waiting.map(|(id, _)| id.clone()));
            if !objects.is_empty() {
                self.snapshots
                    .allow(&snapshot.collection, Writable::Only(objects));
            }
        }
    }
}

/// Returns whether a report is about an edit that is written once the planner accepts it.
pub(super) fn is_retried(refusal: &Refusal) -> bool {
    let is_doubt = refusal.code.is_conflict()
        || matches!(
            refusal.code,
            RefusalCode::MissingField | RefusalCode::Paused | RefusalCode::UnknownEditor
        );
    // Its report names the fields that were written beside it, so a retry would write them over later commits.
    let is_final = refusal.code == RefusalCode::PasswordWithheld;
    // A broken build or an unavailable chart refuses every difference, and the edits among them wait on their own.
    !is_doubt && !is_final && !refusal.waits
}

impl Draft {
    /// Returns what a snapshot has to write in its place.
    pub(super) fn writable(&self) -> Writable {
        match (&self.kind, &self.base) {
            (DraftKind::Window { entries, .. }, _) => Writable::Only(
                entries
                    .iter()
                    .map(|entry| entry.object_id().clone())
                    .collect(),
            ),
            (DraftKind::Resync(_), Some(base)) => base.writable.clone(),
            (DraftKind::Resync(_), None) => Writable::All,
        }
    }
}

impl BranchState {
    /// Has a snapshot write the objects of a draft that is dropped.
    pub(super) fn leave_to_snapshot(&mut self, draft: &Draft) {
        self.targets
            .request_snapshots(draft.target_key(), draft.collections(), &draft.writable());
    }

    /// Returns what the next process would have to recover of a folder that people own.
    pub(crate) fn unpublished_edits(
        &self,
        target: &TargetState,
    ) -> BTreeMap<Collection, UnpublishedEdits> {
        let key = &target.config.key;
        let due = target
            .snapshots
            .writable
            .iter()
            .filter(|(_, writable)| **writable == Writable::All);
        let queued = self.writes.drafts.iter().filter(|draft| {
            draft.target_key() == key
                && draft
                    .base
                    .as_ref()
                    .is_some_and(|base| base.writable == Writable::All)
        });
        let unpushed = self
            .writes
            .pending
            .iter()
            .filter(|write| write.target.key == *key && write.source == WriteSource::Resync);
        let collections = due
            .map(|(collection, _)| collection.clone())
            .chain(queued.flat_map(|draft| draft.collections()))
            .chain(unpushed.flat_map(|write| write.collections.clone()));

        let mut edits = self.unpublished.edits(key);
        for collection in collections {
            edits.entry(collection).or_default().needs_snapshot = true;
        }
        edits
    }
}
