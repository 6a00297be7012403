//! The resourceVersions of the deletions that have not reached Git.
//!
//! A snapshot restores every other change that a process loses with its journal, so these alone hold a checkpoint back.

use std::collections::{BTreeMap, BTreeSet};

use model::{Change, Collection, Delivery, TargetKey};

use crate::journal::DeliveryNumber;
use crate::message::{BranchMessage, Event};

#[derive(Debug, Clone, Default)]
pub(super) struct UnpublishedDeletions {
    by_number: BTreeMap<DeliveryNumber, (TargetKey, Collection, u64)>,
    by_target: BTreeMap<TargetKey, BTreeMap<Collection, Versions>>,
}

#[derive(Debug, Clone, Default)]
struct Versions {
    unsettled: BTreeSet<(u64, DeliveryNumber)>,
    /// The oldest deletion that was dropped because its target had left. The next watch reads it again.
    dropped: Option<u64>,
}

impl UnpublishedDeletions {
    /// Records the deletions that an event brings, wherever they wait afterwards.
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
                        it.dropped = None;
                    });
                }
                _ => {}
            },
            _ => {}
        }
    }

    fn insert(&mut self, number: DeliveryNumber, delivery: &Delivery) {
        let (Change::Remove { .. }, Ok(version)) =
            (&delivery.change, delivery.change.resource_version().parse())
        else {
            return;
        };
        let (target, collection) = (delivery.target.clone(), delivery.collection.clone());
        let collections = self.by_target.entry(target.clone()).or_default();
        let versions = collections.entry(collection.clone()).or_default();
        versions.unsettled.insert((version, number));
        self.by_number.insert(number, (target, collection, version));
    }

    /// Releases a change that is settled.
    pub(super) fn settle(&mut self, number: DeliveryNumber) {
        if let Some((target, collection, version)) = self.by_number.remove(&number) {
            self.update(&target, &collection, |it| {
                it.unsettled.remove(&(version, number));
            });
        }
    }

    /// Keeps holding the checkpoint for a change that is about to be dropped, until the collection's next snapshot.
    pub(super) fn hold_until_snapshot(&mut self, number: DeliveryNumber) {
        if let Some((target, collection, version)) = self.by_number.get(&number).cloned() {
            self.update(&target, &collection, |it| {
                it.dropped = Some(it.dropped.map_or(version, |oldest| oldest.min(version)));
            });
        }
    }

    fn update(
        &mut self,
        target: &TargetKey,
        collection: &Collection,
        change: impl FnOnce(&mut Versions),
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

    /// Returns the oldest one of each collection of a target.
    pub(super) fn oldest(&self, target: &TargetKey) -> BTreeMap<Collection, u64> {
        let collections = self.by_target.get(target).into_iter().flatten();
        collections
            .filter_map(|(collection, versions)| Some((collection.clone(), versions.oldest()?)))
            .collect()
    }
}

impl Versions {
    fn oldest(&self) -> Option<u64> {
        let unsettled = self.unsettled.first().map(|(version, _)| *version);
        unsettled.into_iter().chain(self.dropped).min()
    }
}
