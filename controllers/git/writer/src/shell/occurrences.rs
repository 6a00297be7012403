//! Logs and counts what the state machine reports, and passes it on.

use super::BranchActor;
use crate::effect::{Dropped, Occurrence};

impl BranchActor {
    pub(super) fn note_dropped(&self, dropped: &Dropped) {
        let branch = &self.state.identity().key;
        let (target, reason) = (&dropped.target, dropped.why.as_str());
        if dropped.why.is_loss() {
            tracing::warn!(
                %branch, %target, reason, changes = dropped.count,
                "dropped accepted changes; a resync restores their state without their authors"
            );
        }
        self.metrics.note_dropped(dropped.why, dropped.count);
    }

    pub(super) fn announce(&self, occurrence: Occurrence) {
        let branch = &self.state.identity().key;
        match &occurrence {
            Occurrence::Cleanup(cleanup) if let Ok(commit) = &cleanup.result => {
                tracing::info!(%branch, target = %cleanup.target, %commit, "committed a cleanup of overrides");
                if let Some(changes) = &self.changes {
                    changes.note_cleanup(&cleanup.target, commit, &cleanup.overrides);
                }
            }
            Occurrence::Published {
                target,
                commit,
                count,
                subject,
                ..
            } => {
                tracing::info!(%branch, %target, %commit, objects = count, %subject, "published");
            }
            Occurrence::Overwritten {
                target,
                commit,
                overwritten,
            } => {
                let (path, overwritten) = (&overwritten.path, &overwritten.commit);
                tracing::warn!(%branch, %target, %commit, %overwritten, %path, "replaced a change that was not applied");
            }
            Occurrence::Unobserved { target, documents } => {
                tracing::warn!(%branch, %target, documents = documents.count, "keeping documents whose objects may have been deleted unobserved");
            }
            Occurrence::PauseEnded { target, object } => {
                tracing::warn!(%branch, %target, %object, "a deletion or replacement has ended the object's pause");
            }
            Occurrence::RemovalWithheld {
                target,
                object,
                cause,
                ..
            } => {
                tracing::warn!(%branch, %target, %object, "not writing a removal, because {cause}");
            }
            Occurrence::MassRemoval {
                target, removed, ..
            } => {
                tracing::warn!(%branch, %target, removed, "removed most documents of the folder");
            }
            Occurrence::ForEditor { .. } => {}
            Occurrence::Cleanup(cleanup) => {
                let (target, overrides) = (&cleanup.target, cleanup.overrides.len());
                match &cleanup.result {
                    Ok(commit) => {
                        tracing::info!(%branch, %target, %commit, overrides, "committed a cleanup of overrides");
                    }
                    Err(words) => {
                        tracing::warn!(%branch, %target, overrides, "the server refused a cleanup: {words}");
                    }
                }
            }
            Occurrence::AutoscalerConflict { target, message }
            | Occurrence::MissingReference { target, message } => {
                tracing::warn!(%branch, %target, "{message}");
            }
            Occurrence::ControllerOwned { target, objects } => {
                tracing::warn!(%branch, %target, documents = objects.len(), "not updating documents whose objects a controller owns");
            }
            Occurrence::Lost {
                target, refusal, ..
            } => {
                let object = refusal.object.as_ref().map(tracing::field::display);
                tracing::warn!(%branch, %target, object, code = %refusal.code, "lost an edit: {refusal}");
                self.metrics.note_lost(target, refusal.code);
            }
            Occurrence::Refused { target, refusal } => {
                let object = refusal.object.as_ref().map(tracing::field::display);
                tracing::warn!(%branch, %target, object, code = %refusal.code, "not written: {refusal}");
            }
            Occurrence::UnmergedCommitsLost { commit, .. } => {
                tracing::warn!(%branch, %commit, "the branch was deleted, and its last commits cannot be pushed again");
            }
            // Reported by the code that removes the journal, when no writer exists.
            Occurrence::GivenUp { .. } => {}
            // Logged with the effect that counts them.
            Occurrence::Dropped { .. } => {}
            // The journal writer logs each loss.
            Occurrence::JournalLost { .. } => {}
        }
        if self.occurrences.try_send(occurrence).is_err() {
            self.metrics.note_dropped_announcement();
        }
    }
}
