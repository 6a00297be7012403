//! A save: the branch writer's side of a CommitRequest.
//!
//! A save attaches to its author's commit window, replaces the window's timers and gives the commit its message. It is
//! kept in the journal until its outcome has been reported, so the serialized names here are a stored format.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Author, CommitId, Millis, Refusal, TargetKey, Uid};
use serde::{Deserialize, Serialize};

use crate::cycle::{CycleOutcome, DraftResult};
use crate::journal::DeliveryNumber;
use crate::state::{PendingWrite, WriteId};

/// A request to commit one author's window now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Save {
    /// The uid of the CommitRequest. Sending the same save again changes nothing.
    pub uid: Uid,
    /// The target whose window it attaches to.
    pub target: TargetKey,
    /// The author whose window it attaches to.
    pub author: Author,
    /// The commit message; `None` uses the target's live template.
    pub message: Option<String>,
    /// Which window it attaches to, and when that closes.
    pub window: SaveWindow,
    /// Whether the message is recorded in an empty commit when there is nothing to commit.
    pub commit_empty: bool,
    /// Whether its author's edits are committed although Flux has rolled their release back.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub retries_failed_release: bool,
    /// Whether a previous writer may have pushed it. A writer that has no record of it then fails it.
    pub resume_only: bool,
}

/// The timers of a save, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SaveWindow {
    /// Whether the author's open window is closed first, so that the save takes the next one.
    pub next: bool,
    /// How long it waits for a window.
    pub attach_timeout: Millis,
    /// Idle time after which the window closes.
    pub idle_timeout: Option<Millis>,
    /// The time from the attach after which the window closes.
    pub max_duration: Millis,
}

/// A save that the branch writer has accepted, as the journal stores it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedSave {
    /// Its position among the accepted changes.
    pub number: DeliveryNumber,
    /// When it arrived, in wall time.
    pub arrived: Millis,
    pub save: Arc<Save>,
}

/// The status of every save that a branch writer knows.
pub type SaveStatuses = BTreeMap<Uid, SaveStatus>;

/// Progress of a save.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SaveStatus {
    /// No window of its author has opened yet.
    WaitingForWindow,
    /// It is attached to the open window.
    CollectingWindow,
    /// Its window is closed and not pushed yet.
    WaitingForPush {
        /// Why the last attempt failed, if it did.
        cause: Option<String>,
    },
    /// It has its outcome.
    Finished(SaveOutcome),
}

/// How a save ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SaveOutcome {
    pub result: SaveResult,
    /// The commit on the remote that has its message, empty or not.
    pub commit: Option<CommitId>,
}

/// The result of a save.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SaveResult {
    /// Its window changed files.
    Committed,
    /// Like `Committed`, and its window was closed before its time.
    CutShort,
    /// Its window matched Git already.
    AlreadyPresent,
    /// No window opened in time.
    NoWindow,
    /// Only another author's window was open.
    WindowMismatch,
    /// An earlier save of the same author was still waiting or collecting.
    SaveInProgress,
    /// Some or all of it was not written, for this reason.
    Failed(String),
}

/// The outcome that a save has if the push that carries it lands.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentSave {
    pub uid: Uid,
    pub outcome: SaveOutcome,
}

/// A save whose window has become a draft or a pending write.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SaveWrite {
    /// The draft or pending write.
    pub write: WriteId,
    pub accepted: AcceptedSave,
    /// `false` for the empty draft of a save that found no window.
    pub had_window: bool,
    /// Whether it found only another author's window.
    #[serde(default)]
    pub saw_other_author: bool,
    /// Whether its window was closed before its time.
    #[serde(default)]
    pub is_cut_short: bool,
    /// Why some or all of the window was not written.
    pub failure: Option<String>,
}

pub(crate) const SUSPENDED: &str =
    "the GitTarget is suspended; clear spec.suspend and create a new request";

impl SaveWrite {
    /// Records what a cycle refused of the write.
    pub fn note_refusals(&mut self, cycle: &CycleOutcome) {
        // The object is written without the annotation, and the target reports that.
        let is_unwritten = |it: &&Refusal| it.code != model::RefusalCode::SecretInAnnotation;
        let decided = cycle.drafts.iter().find(|draft| draft.id == self.write);
        let failure = match decided.map(|draft| &draft.result) {
            Some(DraftResult::Suspended) => Some(SUSPENDED.to_owned()),
            Some(DraftResult::FolderRefused(issues)) => describe_refusals(issues),
            Some(DraftResult::Classified(verdict)) => {
                let left_out = verdict.details.left_out.first_key_value();
                let refusals = verdict.refused.values().filter(is_unwritten);
                let omitted = verdict.details.omitted.values();
                let yielded = omitted.filter(|report| report.yields_to.is_some());
                describe_refusals(refusals.chain(yielded)).or_else(|| {
                    left_out
                        .map(|(object, why)| format!("{object} was not written: {}", why.message))
                })
            }
            None => {
                let replay = cycle.replayed.iter().find(|replay| replay.id == self.write);
                replay.and_then(|replay| {
                    describe_refusals(replay.refusals.iter().filter(is_unwritten))
                })
            }
        };
        self.failure = self.failure.take().or(failure);
    }

    /// Returns the outcome once `pushed` is on the remote, or once it is certain that no commit is needed.
    pub fn outcome(&self, pushed: Option<&PendingWrite>) -> SaveOutcome {
        let result = match &self.failure {
            Some(failure) => SaveResult::Failed(failure.clone()),
            None if self.saw_other_author => SaveResult::WindowMismatch,
            None if !self.had_window => SaveResult::NoWindow,
            None if pushed.is_none_or(|write| write.objects.is_empty()) => {
                SaveResult::AlreadyPresent
            }
            None if self.is_cut_short => SaveResult::CutShort,
            None => SaveResult::Committed,
        };
        SaveOutcome {
            result,
            commit: pushed.map(|write| write.commit.clone()),
        }
    }
}

/// Describes the first refusal and counts the others.
pub(crate) fn describe_refusals<'a>(
    refusals: impl IntoIterator<Item = &'a Refusal>,
) -> Option<String> {
    let mut refusals = refusals.into_iter();
    let first = refusals.next()?;
    let subject = match &first.object {
        Some(object) => format!("{object} was not written"),
        None => "nothing can be written".to_owned(),
    };
    Some(match refusals.count() {
        0 => format!("{subject}: {first}"),
        more => format!("{subject}: {first} (and {more} more; see the GitTarget)"),
    })
}
