//! The faults of the product that the rules let pass. The simulation has a history for each, which must keep failing without its excuse.

use super::record::Record;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KnownFault {
    /// A kill between a push and its answer loses the reports and Events of that push.
    KillLosesReport,
    /// A pipeline that applies an earlier commit restores a deleted object, also in Git.
    PipelineUndoesDeletion,
    /// An upgrade of a release, or a refused commit before it, has an edit of its output refused.
    UpgradeRefusesEdit,
    /// The note of a chart's output names all fields of its edits, also those that agree with Git by now.
    ChartNoteNamesAgreeingField,
    /// Until our own commit is applied, a chart's output can be reported although it agrees, or differ unreported.
    ChartIsComparedOnlyOnceApplied,
}

impl KnownFault {
    pub const ALL: [Self; 5] = [
        Self::KillLosesReport,
        Self::PipelineUndoesDeletion,
        Self::UpgradeRefusesEdit,
        Self::ChartNoteNamesAgreeingField,
        Self::ChartIsComparedOnlyOnceApplied,
    ];
}

impl Record {
    pub(super) fn excuses(&self, fault: KnownFault) -> bool {
        self.unexcused != Some(fault)
    }
}

/// Returns the faults that have occurred: without the excuse of any of them, the run breaks more rules.
pub fn known_faults(record: &mut Record) -> Vec<KnownFault> {
    let failures = failures_of(record);
    let mut occurred = KnownFault::ALL.to_vec();
    occurred.retain(|fault| {
        record.unexcused = Some(*fault);
        failures_of(record) > failures
    });
    record.unexcused = None;
    occurred
}

fn failures_of(record: &Record) -> usize {
    let of_status = record
        .rests
        .iter()
        .flat_map(|rest| super::compared(record, rest));
    super::check(record).len() + of_status.count()
}
