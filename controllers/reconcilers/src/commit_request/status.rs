//! The status of a CommitRequest. Pure.

use branch::save::{SaveOutcome, SaveResult};
use crds::CommitRequest;
use crds::commit_request::{CatchUp, CommitRequestStatus};
use crds::conditions::{ConditionType, Reason};
use model::{BranchName, Millis};
use policy::ConditionStatus::{self, False, True, Unknown};

use crate::convert::conditions;

/// The outcome of a request.
#[derive(Debug, Clone)]
pub(super) struct Ending {
    pub(super) reason: Reason,
    message: String,
    /// The branch and the commit, if one was pushed.
    pushed: Option<(String, String)>,
}

impl Ending {
    /// An ending without a commit.
    pub(super) fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
            pushed: None,
        }
    }

    /// Converts the outcome that a branch writer reported.
    pub(super) fn of(outcome: &SaveOutcome, branch: &BranchName) -> Self {
        let (reason, message) = match &outcome.result {
            SaveResult::Committed => (Reason::Committed, "the edits are saved"),
            SaveResult::AlreadyPresent => (Reason::AlreadyPresent, "the edits already match Git"),
            SaveResult::NoWindow => (
                Reason::NoWindow,
                "no edit by this author was pending or arrived within attachTimeout; if an edit was missed, save \
                 sooner after it or raise spec.window.attachTimeout",
            ),
            SaveResult::WindowMismatch => (
                Reason::WindowMismatch,
                "only another author's commit window was open; create the request as the user who made the edits",
            ),
            SaveResult::SaveInProgress => (
                Reason::SaveInProgress,
                "an earlier request by this author on this GitTarget is still in progress; create a new request once \
                 that one is Ready",
            ),
            SaveResult::Failed(cause) => (Reason::FinalizeFailed, cause.as_str()),
        };
        let Some(commit) = &outcome.commit else {
            return Self::new(reason, message);
        };
        let noun = match outcome.result {
            SaveResult::AlreadyPresent | SaveResult::NoWindow => "empty commit",
            _ => "commit",
        };
        Self {
            reason,
            message: format!("pushed {noun} {} to {branch}: {message}", commit.short()),
            pushed: Some((branch.to_string(), commit.to_string())),
        }
    }

    fn is_failure(&self) -> bool {
        matches!(
            self.reason,
            Reason::NotAllowed
                | Reason::GitTargetNotFound
                | Reason::SaveInProgress
                | Reason::FinalizeFailed
        )
    }
}

/// Returns the reason of a condition that is `True`.
fn reason_if_true(request: &CommitRequest, type_: ConditionType) -> Option<&str> {
    let mut all = request.status.as_ref()?.conditions.iter();
    let found = all.find(|one| one.type_ == type_.as_str() && one.status == True.as_str());
    found.map(|condition| condition.reason.as_str())
}

/// Returns whether the request has its outcome.
pub(super) fn is_finished(request: &CommitRequest) -> bool {
    reason_if_true(request, ConditionType::Ready).is_some()
        || reason_if_true(request, ConditionType::Stalled).is_some()
}

/// Returns the phase of a request that a server has claimed and not finished.
pub(super) fn phase(request: &CommitRequest) -> Option<Reason> {
    reason_if_true(request, ConditionType::Reconciling).and_then(Reason::from_word)
}

/// Returns the status of a request in progress.
pub(super) fn in_progress(
    request: &CommitRequest,
    phase: Reason,
    message: &str,
    now: Millis,
) -> CommitRequestStatus {
    let rows = [
        (ConditionType::Ready, Unknown, Reason::Saving, message),
        (ConditionType::Reconciling, True, phase, message),
        (ConditionType::Stalled, False, phase, message),
        (ConditionType::Pushed, Unknown, phase, message),
    ];
    with_conditions(request, &rows, now)
}

/// Returns the status of a finished request.
pub(super) fn finished(
    request: &CommitRequest,
    ending: &Ending,
    now: Millis,
) -> CommitRequestStatus {
    let (reason, message) = (ending.reason, ending.message.as_str());
    let failed = ending.is_failure();
    let mut rows = vec![
        (ConditionType::Ready, (!failed).into(), reason, message),
        (ConditionType::Reconciling, False, reason, message),
        (ConditionType::Stalled, failed.into(), reason, message),
        match ending.pushed {
            Some(_) => (ConditionType::Pushed, True, Reason::Pushed, message),
            None => (ConditionType::Pushed, False, reason, message),
        },
    ];
    if !failed && request.spec.catch_up == Some(CatchUp::AfterPush) {
        let (reason, message) = match ending.pushed {
            Some(_) => (
                Reason::NoApplierClaim,
                "no applier claim is in effect for the GitTarget; the cluster already has what was saved",
            ),
            None => (Reason::NothingToApply, "the request pushed no commit"),
        };
        rows.push((ConditionType::Applied, True, reason, message));
    }
    let (branch, commit) = ending.pushed.clone().unzip();
    CommitRequestStatus {
        branch,
        commit,
        ..with_conditions(request, &rows, now)
    }
}

fn with_conditions(
    request: &CommitRequest,
    rows: &[(ConditionType, ConditionStatus, Reason, &str)],
    now: Millis,
) -> CommitRequestStatus {
    let before = request.status.clone().unwrap_or_default();
    let generation = request.metadata.generation;
    let rows = rows.iter();
    CommitRequestStatus {
        conditions: rows
            .map(|row| conditions::single(*row, &before.conditions, generation, now))
            .collect(),
        observed_generation: generation,
        ..before
    }
}
