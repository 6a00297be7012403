use model::{PullRequestState, RepoPath};
use status_store::{
    BranchRecord, PullRequestFailure as Failure, PullRequestLink, PullRequestProgress as Progress,
    PullRequestView,
};

use super::*;
use crate::git_branch::hosts::Unavailable;
use crate::git_branch::pull_request::{event, order};

fn tip() -> CommitId {
    CommitId::new("a".repeat(40)).unwrap()
}

fn proposal(progress: Progress, number: u64, state: PullRequestState) -> PullRequestView {
    let url = format!("https://git.example.com/pulls/{number}");
    PullRequestView {
        latest: Some(PullRequestLink { number, url, state }),
        branch: BranchRecord {
            is_created: true,
            tip: Some(tip()),
            ..BranchRecord::default()
        },
        progress,
        ..PullRequestView::default()
    }
}

fn open(progress: Progress) -> PullRequestView {
    proposal(progress, 7, PullRequestState::Open)
}

/// A GitBranch with pull requests and no status.
fn proposing(proposal: PullRequestView) -> Observed {
    let mut observed = holds();
    Arc::make_mut(&mut observed.object).spec.pull_request =
        serde_json::from_value(json!({})).unwrap();
    Arc::make_mut(observed.view.as_mut().unwrap()).pull_request = Some(Arc::new(proposal));
    observed
}

/// The same with the status of an open pull request.
fn after_opening(proposal: PullRequestView) -> Observed {
    let mut observed = proposing(proposal);
    let status = decision(&proposing(open(Progress::Proposed))).status;
    Arc::make_mut(&mut observed.object).status = Some(status);
    observed
}

fn shown(observed: &Observed, type_: &str) -> String {
    let all = decision(observed).status.conditions;
    let found = all.iter().find(|it| it.type_ == type_).unwrap();
    format!("{} {}: {}", found.status, found.reason, found.message)
}

#[test]
fn ready_follows_the_pull_request_and_the_writer_keeps_running() {
    let at = |progress| proposing(open(progress));
    let failed = |failure| at(Progress::Failing(failure, "no".to_owned()));
    let without = |why| Observed {
        host: Some(Err(why)),
        ..at(Progress::Proposed)
    };
    let conflict = at(Progress::Conflict(vec![
        RepoPath::new("a.yaml").unwrap();
        12
    ]));
    assert!(shown(&conflict, "Ready").contains("a.yaml and 2 more"));
    let mut orphan = at(Progress::Pending);
    Arc::make_mut(orphan.view.as_mut().unwrap()).publication =
        failing(PublicationErrorKind::ParentMissing).publication;
    let unusable = Unavailable::Misconfigured("no".to_owned());
    let (met, retried, stalled) = ("True/False/False", "False/True/False", "False/False/True");
    for (observed, summary, condition) in [
        (at(Progress::NothingToPropose), met, "True NothingToPropose"),
        (at(Progress::Proposed), met, "True PullRequestOpen"),
        (at(Progress::Closed), met, "True PullRequestClosed"),
        (
            failed(Failure::LabelsOrReviewers),
            met,
            "False LabelOrReviewerRefused",
        ),
        (at(Progress::Pending), retried, "False Progressing"),
        (orphan, stalled, "False ParentBranchNotFound"),
        (conflict, stalled, "False Conflict"),
        (
            failed(Failure::Unauthorized),
            stalled,
            "False HostUnauthorized",
        ),
        (failed(Failure::RateLimited), retried, "False RateLimited"),
        (failed(Failure::Api), retried, "False HostAPIFailed"),
        (failed(Failure::Branch), retried, "False BranchUpdateFailed"),
        (
            without(Unavailable::NotEnabled),
            stalled,
            "False PullRequestsNotEnabled",
        ),
        (
            without(unusable),
            stalled,
            "False PullRequestsMisconfigured",
        ),
    ] {
        let (found, (three, step)) = (shown(&observed, "PullRequestReady"), outcome(&observed));
        assert!(found.starts_with(condition), "{found}");
        assert!(three.starts_with(summary), "{three}");
        assert_eq!(step, Step::Keep, "{condition}");
    }
}

#[test]
fn waiting_for_the_host_flips_ready_only_after_a_change_of_the_spec() {
    let mut observed = after_opening(open(Progress::Pending));
    assert!(shown(&observed, "PullRequestReady").starts_with("False Progressing"));
    assert_eq!(outcome(&observed).0, "True/False/False Succeeded");
    Arc::make_mut(&mut observed.object).metadata.generation = Some(2);
    assert_eq!(outcome(&observed).0, "False/True/False Progressing");
}

#[test]
fn a_refused_push_is_never_hidden_and_points_to_pull_requests_if_it_was_direct() {
    let refused = |mut observed: Observed| {
        let publication = failing(PublicationErrorKind::PushRefused).publication;
        Arc::make_mut(observed.view.as_mut().unwrap()).publication = publication;
        shown(&observed, "Ready")
    };
    assert!(refused(holds()).contains("spec.pullRequest"));
    let proposed = refused(proposing(open(Progress::Conflict(Vec::new()))));
    assert!(proposed.starts_with("False PushRefused"), "{proposed}");
    assert!(!proposed.contains("spec.pullRequest"), "{proposed}");
}

#[test]
fn a_writer_starts_from_the_status_of_the_same_repository_only() {
    let observed = after_opening(PullRequestView::default());
    let of = |url: &str| order(&observed, &RepositoryUrl::new(url).unwrap().id()).unwrap();
    let (same, other) = (of(REPOSITORY), of("https://git.example.com/other"));
    assert_eq!(same.title, None);
    assert_eq!(same.recorded_number, Some(7));
    assert_eq!(same.recorded_branch, open(Progress::Proposed).branch);
    assert_eq!(other.recorded_number, None);
    assert_eq!(other.recorded_branch, BranchRecord::default());
}

#[test]
fn the_status_is_kept_until_the_repository_the_grant_or_the_setting_goes() {
    let kept = |change: fn(&mut Observed)| {
        let unanswered = PullRequestView {
            latest: None,
            ..open(Progress::Pending)
        };
        let mut observed = after_opening(unanswered);
        change(&mut observed);
        let status = decision(&observed).status;
        assert_eq!(
            status.pull_request.is_some(),
            status.pull_request_branch.is_some()
        );
        status.pull_request.is_some()
    };
    assert!(kept(|_| ()));
    assert!(kept(|it| it.view = None));
    assert!(kept(|it| it.view = holds().view));
    assert!(kept(|it| it.provider = None));
    assert!(!kept(|it| Arc::make_mut(&mut it.object)
        .spec
        .pull_request = None));
    assert!(!kept(
        |it| it.provider = Some(Arc::new(provider(&["other"], json!({}))))
    ));
    assert!(!kept(|it| {
        Arc::make_mut(it.provider.as_mut().unwrap()).spec.url =
            "https://git.example.com/other".to_owned();
    }));
}

#[test]
fn each_new_state_of_a_pull_request_is_one_event() {
    use PullRequestState::{Closed, Merged, Open};
    let first = |state| proposing(proposal(Progress::Pending, 7, state));
    let next = |number, state| after_opening(proposal(Progress::Pending, number, state));
    for (observed, expected) in [
        (first(Open), Some("PullRequestOpened")),
        (first(Merged(tip())), None),
        (next(7, Open), None),
        (next(8, Open), Some("PullRequestOpened")),
        (next(7, Merged(tip())), Some("PullRequestMerged")),
        (next(7, Closed(tip())), Some("PullRequestClosed")),
    ] {
        let found = event(&observed.object, &decision(&observed).status);
        assert_eq!(found.map(|it| it.reason).as_deref(), expected);
    }
}
