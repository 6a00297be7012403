//! `spec.pullRequest`: the writer's settings, the status, `PullRequestReady` and the Events. Pure.

use crds::GitBranch;
use crds::conditions::{ConditionType, Reason};
use crds::git_branch::{GitBranchStatus, PullRequest, PullRequestBranch, PullRequestState};
use kube::Resource;
use model::{CommitId, RepoPath, RepositoryId};
use policy::{ConditionSet, ConditionStatus, Summary, Verdict};
use status_store::{
    BranchRecord, BranchView, Overruled, Publication, PublicationErrorKind, PullRequestFailure,
    PullRequestProgress, PullRequestView,
};
use writer::PullRequestOrder;

use super::hosts::Unavailable;
use super::observe::Observed;
use crate::convert::conditions;
use crate::events::PendingEvent;

/// The maximum number of conflicting files listed in a message.
const NAMED_FILES: usize = 10;

pub(super) fn order(observed: &Observed, repository: &RepositoryId) -> Option<PullRequestOrder> {
    let spec = &observed.object.spec;
    let settings = spec.pull_request.as_ref()?;
    let status = recorded(observed, Some(repository.as_str()));
    let branch = status.and_then(|it| it.pull_request_branch.as_ref());
    Some(PullRequestOrder {
        host: observed.host.clone().and_then(Result::ok),
        title: settings.title.clone(),
        is_draft: settings.draft == Some(true),
        reviewers: settings.reviewers.clone().unwrap_or_default(),
        recorded_number: status.and_then(|it| u64::try_from(it.pull_request.as_ref()?.number).ok()),
        recorded_branch: BranchRecord {
            is_created: branch.is_some_and(|it| it.created),
            is_rewritten: branch.is_some_and(|it| it.rewritten == Some(true)),
            overruled: branch
                .iter()
                .flat_map(|it| &it.overruled)
                .filter_map(|it| Overruled::parse(it))
                .collect(),
            tip: branch.and_then(|it| CommitId::new(it.commit.as_deref()?).ok()),
        },
    })
}

/// Returns the stored status, unless it is about another repository.
fn recorded<'a>(observed: &'a Observed, repository: Option<&str>) -> Option<&'a GitBranchStatus> {
    let status = observed.object.status.as_ref();
    status.filter(|status| status.repository.as_deref() == repository)
}

/// Updates a status whose repository is decided. The stored values stay until the writer has newer ones.
pub(super) fn record(observed: &Observed, status: &mut GitBranchStatus) {
    let repository = status.repository.as_deref();
    let is_proposed = observed.object.spec.pull_request.is_some();
    if !is_proposed || recorded(observed, repository).is_none() {
        (status.pull_request, status.pull_request_branch) = (None, None);
    }
    let view = observed.view.as_deref();
    let view = view.filter(|view| is_proposed && Some(view.repository.as_str()) == repository);
    let Some(view) = view.and_then(|view| view.pull_request.as_deref()) else {
        return;
    };
    status.pull_request_branch =
        (view.branch != BranchRecord::default()).then(|| PullRequestBranch {
            created: view.branch.is_created,
            rewritten: view.branch.is_rewritten.then_some(true),
            overruled: view
                .branch
                .overruled
                .iter()
                .map(ToString::to_string)
                .collect(),
            commit: view.branch.tip.as_ref().map(ToString::to_string),
        });
    if let Some(latest) = &view.latest {
        status.pull_request = Some(PullRequest {
            number: i64::try_from(latest.number).unwrap_or(i64::MAX),
            url: latest.url.clone(),
            state: match latest.state {
                model::PullRequestState::Open => PullRequestState::Open,
                model::PullRequestState::Merged(_) => PullRequestState::Merged,
                model::PullRequestState::Closed(_) => PullRequestState::Closed,
            },
        });
    }
}

/// Adds `PullRequestReady`. It comes last, so that it never hides in `Ready` why nothing is pushed.
pub(super) fn gate(observed: &Observed, before: &GitBranchStatus, set: &mut ConditionSet) {
    if observed.object.spec.pull_request.is_none() || observed.claim != policy::ClaimState::Holds {
        return;
    }
    let (verdict, reason, message) = evaluate(observed);
    // Otherwise each edit would flip `Ready` of the branch, its targets and their rules until the host has answered.
    let is_routine = reason == Reason::Progressing
        && conditions::is_ready(&before.conditions)
        && before.observed_generation == observed.object.metadata.generation;
    if set.summary() == Summary::Ready && !is_routine && reason != Reason::LabelOrReviewerRefused {
        set.contribute(verdict, reason.as_str(), message.as_str());
    }
    let status = ConditionStatus::from(verdict == Verdict::Met);
    set.note(
        ConditionType::PullRequestReady.as_str(),
        status,
        reason.as_str(),
        message,
    );
}

fn evaluate(observed: &Observed) -> (Verdict, Reason, String) {
    if let (Some(Err(unavailable)), Some(provider)) = (&observed.host, &observed.provider_key) {
        let (reason, cause) = match unavailable {
            Unavailable::NotEnabled => (
                Reason::PullRequestsNotEnabled,
                format!(
                    "GitProvider {provider} does not allow pull requests: set its spec.pullRequests"
                ),
            ),
            Unavailable::Misconfigured(problem) => (
                Reason::PullRequestsMisconfigured,
                format!("GitProvider {provider} cannot use the host's API: {problem}"),
            ),
        };
        return failing(Verdict::Stalled, reason, &cause);
    }
    if let Some(view) = &observed.view
        && let Publication::Failing { fault, message, .. } = &view.publication
        && *fault == PublicationErrorKind::ParentMissing
    {
        return (
            Verdict::Stalled,
            Reason::ParentBranchNotFound,
            message.clone(),
        );
    }
    let view = observed
        .view
        .as_ref()
        .and_then(|it| it.pull_request.clone());
    of_progress(&view.unwrap_or_default())
}

fn of_progress(view: &PullRequestView) -> (Verdict, Reason, String) {
    let base = view.base.as_ref().map_or("the parent", |it| it.as_str());
    let name = view
        .latest
        .as_ref()
        .map_or("the pull request", |it| it.url.as_str());
    match &view.progress {
        PullRequestProgress::Pending => (
            Verdict::Progressing,
            Reason::Progressing,
            "the pull request is being read or opened".to_owned(),
        ),
        PullRequestProgress::NothingToPropose => (
            Verdict::Met,
            Reason::NothingToPropose,
            format!("there are no changes that {base} lacks"),
        ),
        PullRequestProgress::Proposed => (
            Verdict::Met,
            Reason::PullRequestOpen,
            format!("{name} proposes the changes to {base}"),
        ),
        PullRequestProgress::Closed => (
            Verdict::Met,
            Reason::PullRequestClosed,
            format!("{name} was closed without a merge; the next edit opens a new one"),
        ),
        PullRequestProgress::Conflict(files) => {
            let cause = format!(
                "the branch conflicts with {base} in {}: merge {base} into the branch and resolve that; until then, \
                 edits of objects that {base} has changed are refused",
                listed(files)
            );
            (Verdict::Stalled, Reason::Conflict, cause)
        }
        PullRequestProgress::Failing(failure, cause) => {
            let (verdict, reason) = match failure {
                PullRequestFailure::Unauthorized => (Verdict::Stalled, Reason::HostUnauthorized),
                PullRequestFailure::RateLimited => (Verdict::Progressing, Reason::RateLimited),
                PullRequestFailure::Api => (Verdict::Progressing, Reason::HostApiFailed),
                PullRequestFailure::LabelsOrReviewers => {
                    let message = format!(
                        "{name} is open, but the host did not add {cause}; correct the list, or correct the access and \
                         set the annotation {}",
                        crds::REQUESTED_AT
                    );
                    return (Verdict::Stalled, Reason::LabelOrReviewerRefused, message);
                }
                PullRequestFailure::Branch => {
                    let cause = format!(
                        "{cause}; meanwhile, edits of objects that {base} has changed are refused"
                    );
                    return (Verdict::Progressing, Reason::BranchUpdateFailed, cause);
                }
            };
            failing(verdict, reason, cause)
        }
    }
}

fn failing(verdict: Verdict, reason: Reason, cause: &str) -> (Verdict, Reason, String) {
    (
        verdict,
        reason,
        format!("{cause}; this holds back no commit"),
    )
}

fn listed(files: &[RepoPath]) -> String {
    let named = Vec::from_iter(files.iter().take(NAMED_FILES).map(ToString::to_string)).join(", ");
    match files.len().saturating_sub(NAMED_FILES) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

/// Returns the Event for a change of `status.pullRequest`.
pub(super) fn event(object: &GitBranch, after: &GitBranchStatus) -> Option<PendingEvent> {
    let before = object
        .status
        .as_ref()
        .and_then(|it| it.pull_request.as_ref());
    let now = after.pull_request.as_ref()?;
    let is_new = match before {
        Some(before) => (before.number, before.state) != (now.number, now.state),
        // One that has ended may be older than the GitBranch.
        None => now.state == PullRequestState::Open,
    };
    let (reason, state) = match now.state {
        PullRequestState::Open => ("PullRequestOpened", "is open"),
        PullRequestState::Merged => ("PullRequestMerged", "was merged"),
        PullRequestState::Closed => ("PullRequestClosed", "was closed without a merge"),
    };
    is_new.then(|| PendingEvent {
        about: object.object_ref(&()),
        warning: false,
        reason: reason.to_owned(),
        message: format!("pull request {} {state}: {}", now.number, now.url),
    })
}

/// Returns the advice to append to the error of a push. Hosts have no common wording for a protected branch.
pub(crate) fn hint(view: &BranchView, fault: PublicationErrorKind) -> &'static str {
    match (fault, &view.pull_request) {
        (PublicationErrorKind::PushRefused, None) => {
            "; if the branch is protected, write to another one through a GitBranch with spec.pullRequest, as kubectl reverser init --apply --pull-request sets up"
        }
        (PublicationErrorKind::Credential, _) => {
            "; replace the credential in its Secret, as kubectl reverser init --apply --replace-token does"
        }
        _ => "",
    }
}
