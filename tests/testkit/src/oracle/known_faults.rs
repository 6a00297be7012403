//! The faults of the product that the rules let pass. The simulation has a history for each, which must keep failing without its excuse.

use super::record::Record;

/// `tests/expected-failures.txt` describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KnownFault {
    PipelineUndoesDeletion,
    UpgradeRefusesEdit,
}

impl KnownFault {
    pub const ALL: [Self; 2] = [Self::PipelineUndoesDeletion, Self::UpgradeRefusesEdit];
}

impl Record {
    pub(super) fn excuses(&self, fault: KnownFault) -> bool {
        self.unexcused != Some(fault)
    }
}

/// Returns the faults that have occurred: without the excuse of any of them, the run breaks more rules.
pub fn known_faults(record: &mut Record) -> Vec<KnownFault> {
    let failures = super::check(record).len();
    let mut occurred = KnownFault::ALL.to_vec();
    occurred.retain(|fault| {
        record.unexcused = Some(*fault);
        super::check(record).len() > failures
    });
    record.unexcused = None;
    occurred
}
