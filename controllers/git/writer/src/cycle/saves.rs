//! The saves of a cycle: their messages, their empty commits and their record in the journal.

use std::sync::Arc;

use manifests::Outcome;
use writer_state::save::{SaveWrite, SentSave};

use super::CycleOutcome;
use crate::journal::Numbers;
use crate::state::{PendingWrite, WriteId};

/// The saves that the writes of one cycle carry.
pub(super) struct Saves(Vec<SaveWrite>);

impl Saves {
    pub(super) fn new(saves: Vec<SaveWrite>) -> Self {
        Self(saves)
    }

    /// Returns whether one of the writes carries a save.
    pub(super) fn wait_for(&self, mut writes: impl Iterator<Item = WriteId>) -> bool {
        writes.any(|write| self.of(write).is_some())
    }

    /// Returns the commit message that the write's save asks for.
    pub(super) fn message(&self, write: WriteId) -> Option<&str> {
        self.of(write)?.accepted.save.message.as_deref()
    }

    /// Returns whether a plan that changes nothing gets an empty commit: its save asks for one, and nothing is refused.
    pub(super) fn want_empty_commit(&self, write: WriteId, plan: &Outcome) -> bool {
        self.of(write)
            .is_some_and(|save| save.accepted.save.commit_empty && save.failure.is_none())
            && plan.folder.is_accepted()
            && plan.refusals().next().is_none()
    }

    /// Returns the saves of the writes that are about to be pushed, and adds their numbers to the push's.
    pub(super) fn sent_with(
        &self,
        writes: &[Arc<PendingWrite>],
        so_far: &CycleOutcome,
        numbers: &mut Numbers,
    ) -> Vec<SentSave> {
        let mut sent = Vec::new();
        for save in &self.0 {
            let Some(write) = writes.iter().find(|write| write.id == save.write) else {
                continue;
            };
            let mut save = save.clone();
            save.note_refusals(so_far);
            numbers.insert(save.accepted.number);
            sent.push(SentSave {
                uid: save.accepted.save.uid.clone(),
                outcome: save.outcome(Some(write)),
            });
        }
        sent
    }

    fn of(&self, write: WriteId) -> Option<&SaveWrite> {
        self.0.iter().find(|save| save.write == write)
    }
}
