//! Decides the conditions of a GitBranch and the action for the supervisor. Pure.

use std::time::Duration;

use crds::conditions::{ConditionType, Reason};
use crds::git_branch::GitBranchStatus;
use kube::ResourceExt;
use policy::conditions::PROGRESSING;
use policy::{ClaimState, ConditionSet, ConditionStatus, Summary, Verdict};
use status_store::{BranchView, JournalState, Publication, PublicationErrorKind};

use super::eligibility::{self, Eligibility};
use super::observe::Observed;
use super::{pull_request, remote_status};
use crate::convert::{conditions, times};
use crate::settings::Settings;

/// The result of the decide step.
#[derive(Debug, PartialEq)]
pub(super) struct Decision {
    pub(super) status: GitBranchStatus,
    pub(super) step: Step,
    /// Whether `status.remote` is updated with a newer observation.
    pub(super) remote_is_fresh: bool,
    pub(super) next: Duration,
}

/// The action to take besides writing the status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Nothing.
    Nothing,
    /// Add the finalizer before the writer starts.
    HoldOn,
    /// Keep the writer running.
    Keep,
    /// Let the writer end.
    Drain,
    /// The writer has exited: release the claim.
    Released,
    /// Remove the finalizer so that the object can be deleted.
    LetGo,
}

pub(super) fn decide(
    observed: &Observed,
    eligibility: &Eligibility,
    settings: &Settings,
) -> Decision {
    let before = observed.object.status.clone().unwrap_or_default();
    let generation = observed.object.metadata.generation;
    let set = evaluate(observed, eligibility, &before);
    let step = step(observed, eligibility);
    let repository = eligibility::repository(observed);
    let remote = repository
        .as_ref()
        .map(|repository| remote_status::remote(observed, repository, &before));
    let mut status = GitBranchStatus {
        conditions: conditions::finish(&set, &before.conditions, generation, observed.now),
        observed_generation: generation,
        read_only: observed.is_read_only.then_some(true),
        git_target_count: Some(i32::try_from(observed.target_count).unwrap_or(i32::MAX)),
        ..before
    };
    if let Some(repository) = &repository {
        status.repository = Some(repository.to_string());
    } else if observed.provider.is_some() {
        (status.repository, status.remote) = (None, None);
    }
    if let Some(remote) = &remote {
        status.remote.clone_from(&remote.remote);
    }
    pull_request::record(observed, &mut status);
    if let Some(request) = &observed.request {
        status.last_handled_reconcile_at = Some(request.clone());
    }
    let interval = match (&set.summary(), step) {
        (_, Step::Released) => Duration::ZERO,
        (_, Step::Drain) => super::apply::WHILE_DRAINING,
        (Summary::Ready, _) => settings.steady,
        (Summary::Reconciling | Summary::Stalled, _) => settings.converging,
    };
    let wait = remote.as_ref().and_then(|remote| remote.wait);
    Decision {
        status,
        step,
        remote_is_fresh: remote.is_some_and(|remote| remote.fresh),
        next: wait.map_or(interval, |wait| wait.min(interval)),
    }
}

fn step(observed: &Observed, eligibility: &Eligibility) -> Step {
    let finalizers = observed.object.finalizers();
    let holds_on = finalizers
        .iter()
        .any(|name| name == crds::GIT_BRANCH_FINALIZER);
    match (&observed.claim, eligibility) {
        (ClaimState::GivesUp, _) if observed.drained => Step::Released,
        (ClaimState::GivesUp, _) => Step::Drain,
        (ClaimState::Holds, _) if !holds_on => Step::HoldOn,
        (ClaimState::Holds, _) => Step::Keep,
        (ClaimState::Absent | ClaimState::Waits { .. }, Eligibility::Leaving) if holds_on => {
            Step::LetGo
        }
        (ClaimState::Absent | ClaimState::Waits { .. }, _) => Step::Nothing,
    }
}

fn evaluate(
    observed: &Observed,
    eligibility: &Eligibility,
    before: &GitBranchStatus,
) -> ConditionSet {
    let branch = &observed.object.spec.branch;
    let mut set = ConditionSet::new(match observed.is_read_only {
        true => format!(
            "reads branch {branch} for its suspended GitTargets; the credential cannot open a push session"
        ),
        false => format!("holds branch {branch}"),
    });
    match eligibility {
        Eligibility::Leaving => {
            set.contribute(
                Verdict::Progressing,
                PROGRESSING,
                waiting_writes(observed, "is being deleted"),
            );
        }
        Eligibility::Refused { reason, message } => {
            let message = match observed.claim {
                ClaimState::GivesUp => format!(
                    "{message}; {}",
                    waiting_writes(observed, "is releasing its branch")
                ),
                _ => message.clone(),
            };
            set.contribute(Verdict::Stalled, *reason, message);
        }
        Eligibility::Unready { message } => {
            // For the owner of the branch, the writer's own error is the most precise.
            if observed.claim == ClaimState::Holds && observed.view.is_some() {
                writer(observed, before, &mut set);
                journal(observed, &mut set);
            }
            set.contribute(
                Verdict::Progressing,
                Reason::GitProviderNotReady.as_str(),
                message.as_str(),
            );
        }
        Eligibility::Admitted(_) => {
            claim(observed, &mut set);
            if observed.claim == ClaimState::Holds {
                writer(observed, before, &mut set);
                journal(observed, &mut set);
            }
        }
    }
    pull_request::gate(observed, before, &mut set);
    set
}

/// Evaluates the push session check and the claim.
fn claim(observed: &Observed, set: &mut ConditionSet) {
    let failed = observed
        .proof
        .as_ref()
        .and_then(|proof| proof.result.as_ref().err());
    if let Some(fault) = failed.filter(|_| !observed.is_read_only) {
        let kept = if observed.claim == ClaimState::Holds {
            "; the branch is kept meanwhile"
        } else {
            ""
        };
        let message = format!(
            "the credential cannot open a push session: {}{kept}",
            fault.message
        );
        set.contribute(
            Verdict::Progressing,
            Reason::PushSessionFailed.as_str(),
            message,
        );
    }
    match &observed.claim {
        ClaimState::Holds => {}
        ClaimState::GivesUp => {
            set.contribute(
                Verdict::Progressing,
                PROGRESSING,
                waiting_writes(observed, "is releasing its branch"),
            );
        }
        ClaimState::Waits {
            behind: Some(holder),
        } => {
            let message = format!(
                "GitBranch {holder} holds this branch; point the GitTargets at it, or delete it"
            );
            set.contribute(Verdict::Stalled, Reason::BranchConflict.as_str(), message);
        }
        ClaimState::Waits { behind: None } | ClaimState::Absent => {
            set.contribute(
                Verdict::Progressing,
                PROGRESSING,
                "the branch is not claimed yet",
            );
        }
    }
}

/// Evaluates the state of the branch writer.
fn writer(observed: &Observed, before: &GitBranchStatus, set: &mut ConditionSet) {
    let Some(view) = observed.view.as_deref() else {
        set.contribute(
            Verdict::Progressing,
            PROGRESSING,
            "the branch writer is starting",
        );
        return;
    };
    match &view.publication {
        Publication::Failing {
            since,
            fault,
            message,
            retry_at,
            ..
        } => {
            let (verdict, reason) = of_error(*fault);
            let since = times::text(*since);
            let retry_at = times::text(*retry_at);
            let hint = pull_request::hint(view, *fault);
            let text = format!(
                "nothing could be published since {since}: {message}{hint}; next attempt at {retry_at}"
            );
            set.contribute(verdict, reason, text);
        }
        Publication::Waiting { since } => {
            let text = view.queued_for_host(&times::text(*since));
            set.contribute(Verdict::Progressing, PROGRESSING, text);
        }
        Publication::Healthy if view.base.is_none() => {
            set.contribute(
                Verdict::Progressing,
                PROGRESSING,
                "the branch writer is reading the remote",
            );
        }
        Publication::Healthy if recovers(view, before) => {
            let held: usize = view.pending.iter().map(|pending| pending.objects).sum();
            let text = format!("the parent branch exists again; publishing {held} held objects");
            set.contribute(
                Verdict::Progressing,
                Reason::RecoveringParentBranch.as_str(),
                text,
            );
        }
        Publication::Healthy => {}
    }
}

/// Reports whether accepted changes survive a crash. It never blocks mirroring: without the journal, a crash loses only
/// the authors of unpushed changes.
fn journal(observed: &Observed, set: &mut ConditionSet) {
    let state = observed.view.as_deref().map(|view| &view.journal);
    let (status, reason, message) = match (state, &observed.journal_key) {
        (None | Some(JournalState::Off), _) => return,
        (Some(JournalState::Unread { since }), _) => {
            let text = format!(
                "not read since {}, and nothing is committed until it can be read: repair the disk, or stop the other process that uses the same data directory",
                times::text(*since)
            );
            let reason = Reason::StorageUnavailable;
            set.contribute(
                Verdict::Progressing,
                reason.as_str(),
                format!("the journal is {text}"),
            );
            (ConditionStatus::False, reason, text)
        }
        (Some(JournalState::Failing { since, message }), _) => (
            ConditionStatus::False,
            Reason::StorageUnavailable,
            format!(
                "since {}: {message}; changes are committed, but after a crash their authors would be lost",
                times::text(*since)
            ),
        ),
        (Some(JournalState::Healthy | JournalState::Unkeyed), Some(Err(problem))) => (
            ConditionStatus::False,
            Reason::SecretMalformed,
            format!("changes of sensitive objects are not kept, nor are edits with a credential, and other edits are not encrypted: {problem}"),
        ),
        (Some(JournalState::Unkeyed), _) => (
            ConditionStatus::False,
            Reason::SecretMalformed,
            "changes of sensitive objects and edits with a credential are not kept until the branch writer has their key"
                .to_owned(),
        ),
        (Some(JournalState::Healthy), _) => (
            ConditionStatus::True,
            Reason::Succeeded,
            "accepted changes are kept in the journal until they are published".to_owned(),
        ),
    };
    let shown = ConditionType::JournalWritten.as_str();
    set.note(shown, status, reason.as_str(), message);
}

fn of_error(fault: PublicationErrorKind) -> (Verdict, &'static str) {
    match fault {
        PublicationErrorKind::PushRefused => (Verdict::Progressing, Reason::PushRefused.as_str()),
        PublicationErrorKind::ParentMissing => {
            (Verdict::Stalled, Reason::ParentBranchNotFound.as_str())
        }
        PublicationErrorKind::Unreachable | PublicationErrorKind::Credential => {
            (Verdict::Progressing, Reason::PushSessionFailed.as_str())
        }
        PublicationErrorKind::Signing => {
            (Verdict::Progressing, Reason::GitProviderNotReady.as_str())
        }
        PublicationErrorKind::Contended
        | PublicationErrorKind::Store
        | PublicationErrorKind::NotLeader => (Verdict::Progressing, PROGRESSING),
    }
}

/// Returns whether the writer still publishes what it held while the parent was missing.
fn recovers(view: &BranchView, before: &GitBranchStatus) -> bool {
    let reason = conditions::ready(&before.conditions).map(|ready| ready.reason.as_str());
    let was_missing = [
        Reason::ParentBranchNotFound.as_str(),
        Reason::RecoveringParentBranch.as_str(),
    ];
    !view.pending.is_empty() && reason.is_some_and(|reason| was_missing.contains(&reason))
}

fn waiting_writes(observed: &Observed, what: &str) -> String {
    let pending = observed.view.as_ref().map_or(0, |view| view.pending.len());
    match pending {
        0 => format!("it {what}"),
        1 => format!("it {what}; waiting for 1 pending write"),
        many => format!("it {what}; waiting for {many} pending writes"),
    }
}
