//! The part of a cycle that concerns saves: their empty commits and their record in the journal.

use manifests::Outcome;
use model::{Author, CommitId, Now};
use writer_state::save::{SaveWrite, SentSave};

use super::order::Cycle;
use super::projection::CommitError;
use crate::journal::Numbers;
use crate::state::WriteId;

impl Cycle<'_> {
    /// Returns the save that a write carries.
    pub(super) fn save_of(&self, write: WriteId) -> Option<&SaveWrite> {
        self.request.saves.iter().find(|save| save.write == write)
    }

    /// Returns whether a save waits to be decided. "Already present" must be true of the remote, not of the cache.
    pub(super) fn has_undecided_save(&self) -> bool {
        let mut drafts = self.request.drafts.iter();
        drafts.any(|draft| self.save_of(draft.id).is_some())
    }

    /// Commits a plan. If it changes nothing and refuses nothing, the write's save may ask for an empty commit.
    pub(super) fn commit_plan(
        &mut self,
        write: WriteId,
        message: &str,
        author: &Author,
        closed_at: Now,
        plan: &Outcome,
    ) -> Result<Option<CommitId>, CommitError> {
        let commit = self.commit(message, author, closed_at, &plan.edits)?;
        let asks_for_empty =
            |save: &SaveWrite| save.accepted.save.commit_empty && save.failure.is_none();
        if commit.is_some()
            || !self.save_of(write).is_some_and(asks_for_empty)
            || !plan.folder.is_accepted()
            || plan.refusals().next().is_some()
        {
            return Ok(commit);
        }
        self.add_commit(message, author, closed_at, None)
    }

    /// Returns the saves of the push that is about to be sent, and adds their numbers to the push's.
    pub(super) fn sent_saves(&self, numbers: &mut Numbers) -> Vec<SentSave> {
        let mut sent = Vec::new();
        for save in &self.request.saves {
            let Some(write) = self.pending.iter().find(|write| write.id == save.write) else {
                continue;
            };
            let mut save = save.clone();
            save.note_refusals(&self.outcome);
            numbers.insert(save.accepted.number);
            sent.push(SentSave {
                uid: save.accepted.save.uid.clone(),
                outcome: save.outcome(Some(write)),
            });
        }
        sent
    }
}
