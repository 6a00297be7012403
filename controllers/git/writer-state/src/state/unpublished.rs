//! The resourceVersions of the deletions and edits that have not reached Git.
//!
//! They hold a checkpoint back, so that the watch history restores them if the journal is lost.

use std::collections::{BTreeMap, BTreeSet};

use model::{Author, Change, Collection, Delivery, Operation, TargetKey, Writer};
use status_store::UnpublishedEdits;

use crate::journal::DeliveryNumber;
use crate::message::{BranchMessage, Event};

#[derive(Debug, Clone, Default)]
pub(crate) struct Unpublished {
    by_number: BTreeMap<DeliveryNumber, (TargetKey, Collection, u64)>,
    by_target: BTreeMap<TargetKey, BTreeMap<Collection, Holds>>,
}

#[derive(Debug, Clone, Default)]
struct Holds {
    deletions: Versions,
    edits: Versions,
    /// The changes that have overtaken one of those.
    settled: BTreeSet<u64>,
}

#[derive(Debug, Clone, Default)]
struct Versions {
    unsettled: BTreeSet<(u64, DeliveryNumber)>,
    /// The oldest change that was dropped because its target had left. The next watch reads it again.
    dropped: Option<u64>,
}

impl Unpublished {
    /// Records the changes that an event brings, wherever they wait afterwards.
    pub(super) fn note(&mut self, event: &Event) {
        match event {
            Event::Recovered { deliveries, .. } => {
                for recovered in deliveries {
                    self.insert(recovered.number, &recovered.delivery);
                }
            }
            Event::Received { message, .. } => match message {
                BranchMessage::Deliver(accepted) => {
                    self.insert(accepted.number, &accepted.delivery);
                }
                BranchMessage::Snapshot(snapshot) => {
                    self.update(&snapshot.target, &snapshot.collection, |it| {
                        (it.deletions.dropped, it.edits.dropped) = (None, None);
                    });
                }
                _ => {}
            },
            _ => {}
        }
    }

    fn insert(&mut self, number: DeliveryNumber, delivery: &Delivery) {
        let is_edit = match &delivery.change {
            Change::Remove { .. } => false,
            // A controller's removal passes for an applier's, and has an author that the history lacks.
            Change::Upsert { object, operation }
                if (delivery.writer != Writer::Applier || delivery.author != Author::Operator)
                    && (object.changed_fields().is_some() || *operation == Operation::Create) =>
            {
                true
            }
            Change::Upsert { .. } => return,
        };
        let Ok(version) = delivery.change.resource_version().parse() else {
            return;
        };
        let (target, collection) = (delivery.target.clone(), delivery.collection.clone());
        let collections = self.by_target.entry(target.clone()).or_default();
        let holds = collections.entry(collection.clone()).or_default();
        let versions = if is_edit {
            &mut holds.edits
        } else {
            &mut holds.deletions
        };
        versions.unsettled.insert((version, number));
        self.by_number.insert(number, (target, collection, version));
    }

    /// Releases a change that is settled.
    pub(super) fn settle(&mut self, number: DeliveryNumber) {
        if let Some((target, collection, version)) = self.by_number.remove(&number) {
            self.update(&target, &collection, |it| {
                let repeats = (version, DeliveryNumber(0))..=(version, DeliveryNumber(u64::MAX));
                let is_last = [&mut it.deletions, &mut it.edits].into_iter().any(|it| {
                    it.unsettled.remove(&(version, number))
                        && it.unsettled.range(repeats.clone()).next().is_none()
                });
                if is_last && it.oldest().is_some_and(|oldest| oldest < version) {
                    it.settled.insert(version);
                }
                if it.settled.len() > UnpublishedEdits::MAX_SETTLED {
                    it.settled.pop_first();
                }
            });
        }
    }

    /// Keeps holding the checkpoint for a change that is about to be dropped, until the collection's next snapshot.
    pub(super) fn hold_until_snapshot(&mut self, number: DeliveryNumber) {
        if let Some((target, collection, version)) = self.by_number.get(&number).cloned() {
            self.update(&target, &collection, |it| {
                for versions in [&mut it.deletions, &mut it.edits] {
                    if versions.unsettled.remove(&(version, number)) {
                        versions.dropped = Some(
                            versions
                                .dropped
                                .map_or(version, |oldest| oldest.min(version)),
                        );
                    }
                }
            });
        }
    }

    fn update(
        &mut self,
        target: &TargetKey,
        collection: &Collection,
        change: impl FnOnce(&mut Holds),
    ) {
        let Some(collections) = self.by_target.get_mut(target) else {
            return;
        };
        if let Some(versions) = collections.get_mut(collection) {
            change(versions);
            if versions.oldest().is_none() {
                collections.remove(collection);
            }
        }
        if collections.is_empty() {
            self.by_target.remove(target);
        }
    }

    /// Returns the oldest deletion of each collection of a target.
    pub(crate) fn deletions(&self, target: &TargetKey) -> BTreeMap<Collection, u64> {
        let collections = self.by_target.get(target).into_iter().flatten();
        collections
            .filter_map(|(collection, holds)| Some((collection.clone(), holds.deletions.oldest()?)))
            .collect()
    }

    pub(crate) fn edits(&self, target: &TargetKey) -> BTreeMap<Collection, UnpublishedEdits> {
        let view = |holds: &Holds| UnpublishedEdits {
            oldest: holds.edits.oldest(),
            oldest_waiting: holds.edits.unsettled.first().map(|(version, _)| *version),
            settled: holds.settled.clone(),
            needs_snapshot: false,
        };
        let collections = self.by_target.get(target).into_iter().flatten();
        collections
            .map(|(collection, holds)| (collection.clone(), view(holds)))
            .collect()
    }

    /// Returns whether a change repeats an edit that the previous watch has delivered.
    pub(super) fn is_repeated_edit(&self, number: DeliveryNumber) -> bool {
        self.by_number
            .get(&number)
            .is_some_and(|(target, collection, version)| {
                let earlier = (*version, DeliveryNumber(0))..(*version, number);
                let holds = self.by_target.get(target).and_then(|it| it.get(collection));
                holds.is_some_and(|it| it.edits.unsettled.range(earlier).next().is_some())
            })
    }
}

impl Holds {
    fn oldest(&self) -> Option<u64> {
        self.deletions
            .oldest()
            .into_iter()
            .chain(self.edits.oldest())
            .min()
    }
}

impl Versions {
    fn oldest(&self) -> Option<u64> {
        let unsettled = self.unsettled.first().map(|(version, _)| *version);
        unsettled.into_iter().chain(self.dropped).min()
    }
}
