//! Pull requests that end without a merge, and branches that are not ours to delete.

use testkit::pull_requests::{MergeMethod, State};

use super::case::{Case, QUIET};
use super::runner::Phase;

pub(super) fn a_closed_pull_request_is_not_proposed_again(case: &mut Case<'_>) {
    let pull = case.propose_red();
    let tip = case.tip();
    case.host.close(pull.number).unwrap();
    // Nothing but the periodic poll can notice this.
    case.wait_reason(true, "PullRequestClosed");
    case.wait_change("Withdrawn", &pull);
    case.reach(Phase::Restarted);
    case.reconcile();
    case.wait_reason(true, "PullRequestClosed");
    case.stay_quiet(QUIET, &[State::Closed]);
    assert_eq!(case.tip(), tip);

    case.set_size("large");
    case.wait_proposed(2, &["size: large"]);
}

pub(super) fn an_undone_edit_closes_the_pull_request(case: &mut Case<'_>) {
    case.propose_red();
    case.set_color("blue");
    case.wait_finished("Closed");
    case.stay_quiet(QUIET, &[State::Closed]);
}

pub(super) fn a_branch_that_existed_before_is_never_deleted(case: &mut Case<'_>) {
    case.branch = "develop";
    let clone = case.host.checkout().unwrap();
    clone
        .git(&["push", "origin", "HEAD:refs/heads/develop"])
        .unwrap();
    let pull = case.propose_red();
    let first_tip = case.tip().unwrap();
    let contains = |commit: &str| case.git(&["merge-base", "--is-ancestor", commit, "develop"]);
    case.merge(&pull, MergeMethod::Squash);
    case.reconcile();
    case.wait("the parent to be merged in", || contains("main"));
    case.wait_ended("Merged");

    case.set_size("large");
    case.wait_proposed(2, &["size: large"]);
    case.set_size("small");
    case.wait_ended("Closed");
    case.stay_quiet(QUIET, &[State::Merged, State::Closed]);
    contains(&first_tip).unwrap();
}
