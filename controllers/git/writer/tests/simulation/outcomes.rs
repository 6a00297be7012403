//! Checks each step: a change gets its one outcome in the step in which it leaves the journal.

use std::collections::{BTreeMap, BTreeSet};

use model::{Delivery, ResourceId};
use status_store::{ChangeReport, ChangeState, ChangeSubject};
use writer::Effect;
use writer::journal::DeliveryNumber;

#[derive(Default)]
pub(crate) struct Outcomes {
    /// The changes in the journal, each with its object and resourceVersion.
    pub(crate) open: BTreeMap<DeliveryNumber, (ResourceId, String)>,
    /// The ids of the reports that had an outcome.
    ended: BTreeSet<u64>,
}

impl Outcomes {
    pub(crate) fn accept(&mut self, number: DeliveryNumber, delivery: &Delivery) {
        let version = delivery.change.resource_version().to_owned();
        self.open
            .insert(number, (delivery.object_id().clone(), version));
    }

    pub(crate) fn check(&mut self, effects: &[Effect], reports: &[ChangeReport]) {
        let mut settled = Vec::new();
        for effect in effects {
            let Effect::Settle(all) = effect else {
                continue;
            };
            for number in all.iter().flat_map(|settled| settled.numbers.iter()) {
                let change = self.open.remove(&number);
                settled.push(change.unwrap_or_else(|| panic!("{number:?} is settled twice")));
            }
        }

        let mut ended = Vec::new();
        for report in reports {
            assert!(
                !self.ended.contains(&report.id),
                "a second outcome: {report:?}"
            );
            if report.state == ChangeState::Pending {
                continue;
            }
            self.ended.insert(report.id);
            if let ChangeSubject::Object(id, _) = &report.subject {
                ended.push((id.clone(), report.resource_version.clone()));
            }
        }

        settled.sort();
        ended.sort();
        assert_eq!(settled, ended);
    }
}
