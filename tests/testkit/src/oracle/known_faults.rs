//! The faults of the product that the rules let pass. The simulation has a history for each, which must keep failing without its excuse.

use super::record::Record;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KnownFault {
    /// A kill between a push and its answer loses the reports and Events of that push.
    KillLosesReport,
    /// Beside a Secret with values, one that Git has removed is taken for hidden, and refused.
    RemovedValueIsRefused,
    /// An edit and its undo are lost if the applier has reverted the same edit before.
    RepeatedEditAndUndoAreLost,
    /// A pipeline that applies an earlier commit restores a deleted object, also in Git.
    PipelineUndoesDeletion,
    /// A later write replaces an edit that the host has refused, or takes its lines under another name.
    HeldEditIsReplaced,
    /// A held edit adds a list item without its value.
    HeldItemLacksValue,
    /// A restored document has the name of whoever edited it last.
    RestoredDocumentNamesLastEditor,
    /// A change has one cause, so another field's conflict hides the refusal of a hidden value.
    ConflictHidesRefusal,
    /// An upgrade of a release, or a refused commit before it, has an edit of its output refused.
    UpgradeRefusesEdit,
    /// Without an applier, a snapshot undoes a commit that returns to an earlier value.
    SnapshotUndoesReturn,
    /// A snapshot writes a creation over a document that has not changed.
    SnapshotWritesCreation,
    /// A snapshot writes the remaining lines of a text whose edit has yielded.
    SnapshotWritesYieldedLines,
    /// The note of a chart's output names all fields of its edits, also those that agree with Git by now.
    ChartNoteNamesAgreeingField,
    /// Until our own commit is applied, a chart's output can be reported although it agrees, or differ unreported.
    ChartIsComparedOnlyOnceApplied,
}

impl KnownFault {
    pub const ALL: [Self; 14] = [
        Self::KillLosesReport,
        Self::RemovedValueIsRefused,
        Self::RepeatedEditAndUndoAreLost,
        Self::PipelineUndoesDeletion,
        Self::HeldEditIsReplaced,
        Self::HeldItemLacksValue,
        Self::RestoredDocumentNamesLastEditor,
        Self::ConflictHidesRefusal,
        Self::UpgradeRefusesEdit,
        Self::SnapshotUndoesReturn,
        Self::SnapshotWritesCreation,
        Self::SnapshotWritesYieldedLines,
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
