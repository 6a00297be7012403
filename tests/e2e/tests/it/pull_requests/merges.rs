//! After a merge, and edits that race with one.

use std::time::Duration;

use testkit::pull_requests::{ApiProxy, Fault, MergeMethod, State};

use super::case::{Case, file};
use super::outages::connect_through_proxy;
use super::runner::Phase;

/// Longer than the interval of the operator's polls.
const QUIET_MINUTE: Duration = Duration::from_secs(65);

pub(super) fn the_next_edit_starts_over(case: &Case<'_>, method: MergeMethod, host_deletes: bool) {
    let pull = case.propose_red();
    case.host.merge(pull.number, method, host_deletes).unwrap();
    case.reconcile();
    case.wait_finished("Merged");
    case.stay_quiet(QUIET_MINUTE, &[State::Merged]);

    case.set_size("large");
    case.wait_proposed(2, &["size: large"]);
    case.wait_described(&[("db", "bob")]);
    assert_eq!(case.authors(), ["bob"]);
}

pub(super) fn a_line_is_edited_again_just_after_a_squash(case: &mut Case<'_>) {
    case.merge(&case.propose_red(), MergeMethod::Squash);
    case.set_color("green");
    merge_second(case, "color: green");
}

pub(super) fn a_squash_and_an_edit_happen_while_the_operator_is_down(case: &mut Case<'_>) {
    let pull = case.propose_red();
    case.reach(Phase::Stopped);
    case.merge(&pull, MergeMethod::Squash);
    case.set_color("green");
    case.reach(Phase::Restarted);
    merge_second(case, "color: green");
}

/// With `blue`, the branch equals its merge base again and still differs from the parent.
pub(super) fn an_edit_on_a_squashed_branch_is_proposed(case: &Case<'_>, color: &str) {
    let proxy = squash_during_an_outage(case);
    let line = format!("color: {color}");
    case.set_color(color);
    case.wait_pushed("web", &line);
    proxy.repair();
    case.reconcile();
    merge_second(case, &line);
}

pub(super) fn an_unmerged_commit_of_a_deleted_branch_is_pushed_again(case: &mut Case<'_>) {
    let proxy = squash_during_an_outage(case);
    case.set_size("large");
    case.wait_pushed("db", "size: large");
    let clone = case.host.checkout().unwrap();
    case.wait("the deletion", || {
        clone.git(&["push", "origin", "--delete", case.branch])
    });
    proxy.repair();
    case.reconcile();
    case.wait_proposed(2, &["size: large"]);
    case.wait_described(&[("db", "bob")]);
}

fn squash_during_an_outage(case: &Case<'_>) -> ApiProxy {
    let proxy = connect_through_proxy(case);
    case.set_color("red");
    let pull = case.wait_proposed(1, &["color: red"]);
    proxy.fail(Fault::Unavailable);
    case.merge(&pull, MergeMethod::Squash);
    proxy
}

/// Checks that a second pull request changes only that line of `web`, and that the host can merge it.
fn merge_second(case: &Case<'_>, line: &str) {
    case.merge(&case.wait_proposed(2, &[line]), MergeMethod::Squash);
    let merged = case.host.repository().file("main", &file("web")).unwrap();
    assert!(merged.contains(line), "{merged}");
}
