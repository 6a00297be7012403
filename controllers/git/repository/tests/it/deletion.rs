//! Deleting a branch on a real server.

use repository::{PushOutcome, PushRequest, Remote};
use testkit::Repository;

use crate::support::ssh::SshFixture;
use crate::support::{Fixture, assert_landed, branch, commit_id};

fn check_deletion(origin: &Repository, remote: &mut dyn Remote) {
    origin.git(&["branch", "live", "main"]).unwrap();
    let tip = commit_id(&origin.branch("live").unwrap());
    let stale = PushRequest::deletion(branch("live"), commit_id(&"1".repeat(40)));
    let outcome = remote.push(&stale);
    assert!(
        matches!(&outcome, PushOutcome::Moved { now: Some(now), .. } if *now == tip),
        "{outcome:?}"
    );

    let deletion = PushRequest::deletion(branch("live"), tip);
    origin.require_fast_forwards().unwrap();
    let outcome = remote.push(&deletion);
    assert!(
        matches!(outcome, PushOutcome::Refused { .. }),
        "{outcome:?}"
    );
    assert!(origin.branch("live").is_some());

    origin.remove_hook("update").unwrap();
    for _ in 0..2 {
        assert_landed(&remote.push(&deletion), &deletion.new);
        assert_eq!(origin.branch("live"), None);
    }
}

#[test]
fn a_branch_is_deleted_only_at_the_expected_commit_over_http() {
    let fixture = Fixture::seeded(&[("a.yaml", "a: 1\n")]);
    check_deletion(&fixture.origin, &mut fixture.remote());
}

#[test]
fn a_branch_is_deleted_only_at_the_expected_commit_over_ssh() {
    let ssh = SshFixture::seeded(&[("a.yaml", "a: 1\n")]);
    check_deletion(&ssh.fixture.origin, &mut ssh.remote());
}
