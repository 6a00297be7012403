//! Checks each step: a change gets its outcome, at the latest in the step in which it leaves the journal.

use std::collections::{BTreeMap, BTreeSet};

use model::{Delivery, ResourceId};
use status_store::ledger::{Topic, Update};
use writer::Effect;
use writer::journal::DeliveryNumber;

#[derive(Default)]
pub(crate) struct Outcomes {
    /// The changes in the journal, each with its object and resourceVersion.
    pub(crate) open: BTreeMap<DeliveryNumber, (ResourceId, String)>,
    /// The saves in the journal.
    pub(crate) saves: BTreeSet<DeliveryNumber>,
    /// The changes that have their outcome. The journal and the watch history may both bring one.
    ended: BTreeSet<(ResourceId, String)>,
}

impl Outcomes {
    pub(crate) fn accept(&mut self, number: DeliveryNumber, delivery: &Delivery) {
        let version = delivery.change.resource_version().to_owned();
        self.open
            .insert(number, (delivery.object_id().clone(), version));
    }

    /// Returns the changes that have no outcome yet.
    pub(crate) fn undecided(&self) -> impl Iterator<Item = DeliveryNumber> {
        let open = self
            .open
            .iter()
            .filter(|(_, change)| !self.ended.contains(change));
        open.map(|(number, _)| *number)
    }

    pub(crate) fn check(&mut self, effects: &[Effect], reports: &[Update]) {
        for Update { entry, topics } in reports {
            let Some(id) = entry.id.object() else {
                continue;
            };
            let change = (id.clone(), entry.resource_version.clone());
            match topics.contains(&Topic::Ignored) || !entry.is_pending() {
                true => self.ended.insert(change),
                false => self.ended.remove(&change),
            };
        }

        for effect in effects {
            let Effect::Settle(all) = effect else {
                continue;
            };
            for number in all.iter().flat_map(|settled| settled.numbers.iter()) {
                if self.saves.remove(&number) {
                    continue;
                }
                let change = self.open.remove(&number);
                let change = change.unwrap_or_else(|| panic!("{number:?} is settled twice"));
                let has_copy = self.open.values().any(|other| *other == change);
                assert!(
                    has_copy || self.ended.contains(&change),
                    "{change:?} has no outcome"
                );
            }
        }
    }
}
