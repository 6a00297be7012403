//! The scenarios on Gitea and on the stubs, and a count of API requests.

use std::thread;
use std::time::Duration;

use anyhow::ensure;
use e2e::attribution::AuditSetup;
use e2e::env::{EnvOptions, TestEnv};
use serde_json::json;
use testkit::Gitea;
use testkit::appliers::Flux;
use testkit::pull_requests::{Fault, Host, MergeMethod, Service, Stub};

use super::case::{Case, Cluster, QUIET, document, mirror, with_seed};
use super::runner::{Scenario, run};
use super::{closes, edits, flux, merges, outages, parent, start_operator};
use crate::rng::from_environment;

/// Those that wait for a minute come first.
#[rustfmt::skip]
const ON_EVERY_HOST: &[Scenario] = &[
    ("merge-kept", |case| merges::the_next_edit_starts_over(case, MergeMethod::Merge, false)),
    ("merge-deleted", |case| merges::the_next_edit_starts_over(case, MergeMethod::Merge, true)),
    ("squash-kept", |case| merges::the_next_edit_starts_over(case, MergeMethod::Squash, false)),
    ("squash-deleted", |case| merges::the_next_edit_starts_over(case, MergeMethod::Squash, true)),
    ("rebase-kept", |case| merges::the_next_edit_starts_over(case, MergeMethod::Rebase, false)),
    ("rebase-deleted", |case| merges::the_next_edit_starts_over(case, MergeMethod::Rebase, true)),
    ("closed", closes::a_closed_pull_request_is_not_proposed_again),
    ("existing-branch", closes::a_branch_that_existed_before_is_never_deleted),
    ("undone", closes::an_undone_edit_closes_the_pull_request),
    ("two-users", edits::edits_share_one_pull_request_across_a_restart_and_a_failover),
    ("hostile-text", edits::hostile_text_stays_text_in_a_labelled_draft),
    ("revoked-token", outages::pushes_continue_with_a_revoked_token),
    ("late-edit", |case| merges::an_edit_on_a_squashed_branch_is_proposed(case, "green")),
];

#[rustfmt::skip]
const ON_GITEA: &[Scenario] = &[
    ("conflict", parent::a_conflict_is_named_until_it_is_resolved),
    ("hung", |case| outages::pushes_continue(case, Fault::Hung, "HostAPIFailed")),
    ("flux", flux::a_reverted_edit_stays_proposed_and_returns_with_the_merge),
    ("late-undo", |case| merges::an_edit_on_a_squashed_branch_is_proposed(case, "blue")),
    ("unmerged-commit", merges::an_unmerged_commit_of_a_deleted_branch_is_pushed_again),
    ("same-line", merges::a_line_is_edited_again_just_after_a_squash),
    ("new-object", parent::an_object_added_on_the_parent_is_edited_in_place),
    ("nonsense", |case| outages::pushes_continue(case, Fault::Nonsense, "HostAPIFailed")),
    ("rate-limited", |case| outages::pushes_continue(case, Fault::RateLimited, "RateLimited")),
    ("operator-down", merges::a_squash_and_an_edit_happen_while_the_operator_is_down),
];

/// Authors come from audit events with a long grace, because a busy machine loses admission reviews.
pub(super) fn prepare(audit: &AuditSetup) -> TestEnv {
    let mut options = EnvOptions {
        values: json!({"applierAccess": {"flux": true}, "attribution": {"grace": "20s"}}),
        ..EnvOptions::default()
    };
    audit.prepare(&mut options).unwrap()
}

#[test]
#[ignore = "suite pull-requests"]
fn edits_become_pull_requests_on_gitea() {
    let gitea = Gitea::start().unwrap();
    let audit = AuditSetup::new().unwrap();
    let mut env = prepare(&audit);
    let _flux = Flux::start(&env.control_plane).unwrap();
    run(
        &mut env,
        &["Gitea"],
        &[ON_EVERY_HOST, ON_GITEA].concat(),
        |_, name| with_seed(name, |files| gitea.host(name, files)),
    );
}

#[test]
#[ignore = "suite pull-requests"]
fn edits_become_pull_requests_on_the_stubs() {
    fn create(kind: &str, name: &str) -> Box<dyn Host> {
        let service = Service::ALL.into_iter().find(|one| one.kind == kind);
        Box::new(with_seed(name, |files| Stub::start(service.unwrap(), files)).with_forks())
    }
    let audit = AuditSetup::new().unwrap();
    let kinds = Service::ALL.map(|service| service.kind);
    run(&mut prepare(&audit), &kinds, ON_EVERY_HOST, create);
}

#[test]
#[ignore = "bench pull-requests"]
fn benchmark_requests_for_one_edit_and_for_idle_pull_requests() {
    let open = usize::try_from(from_environment("PULL_REQUESTS_OPEN", 200)).unwrap();
    let idle = Duration::from_secs(from_environment("PULL_REQUESTS_IDLE_SECONDS", 90));
    let env = start_operator();
    let cluster = Cluster::of(&env);
    let github = with_seed("shop", |files| Stub::start(Service::GITHUB, files));
    let case = Case::new("shop", &cluster, &github);
    case.connect();
    for (color, effect) in [("red", "opens"), ("green", "joins")] {
        let before = github.requests().len();
        case.set_color(color);
        case.wait_proposed(1, &[&format!("color: {color}")]);
        thread::sleep(QUIET);
        let [counted, free] = tally(&github.requests()[before..]);
        eprintln!(
            "an edit that {effect} a pull request: {counted} counted requests, {free} answered 304"
        );
    }

    for count in 2_usize..=open {
        let name = format!("tenant-{count}");
        let mut objects = mirror(&github, &name, &name, &json!({}), &json!({}));
        objects.insert(
            1,
            serde_yaml::from_str(&document(&name, "app", "color: red")).unwrap(),
        );
        for object in &objects {
            cluster.alice.create(object).unwrap();
        }
        if count.is_multiple_of(25) || count == open {
            case.wait(&format!("{count} pull requests"), || {
                let found = github.pull_requests()?.len();
                ensure!(found == count, "there are {found}");
                Ok(())
            });
        }
    }
    thread::sleep(QUIET);
    let before = github.requests().len();
    thread::sleep(idle);
    let requests = github.requests().split_off(before);
    assert!(
        requests
            .iter()
            .all(|(method, status)| method == "GET" && *status < 400),
        "{requests:?}"
    );
    let [counted, free] = tally(&requests);
    let hourly = |count: usize| count as u64 * 3600 / idle.as_secs();
    eprintln!(
        "{open} open pull requests, idle for {idle:?}: {counted} counted requests, {free} answered 304\n\
         scaled to an hour: {} counted, {} answered 304; GitHub allows 5,000 and does not count a 304\n\
         This is an estimate: first polls are spread randomly over the interval, and may have no ETag yet.",
        hourly(counted),
        hourly(free)
    );
}

/// Returns how many requests count against GitHub's limit, and how many were answered 304.
fn tally(requests: &[(String, u16)]) -> [usize; 2] {
    let free = requests.iter().filter(|(_, status)| *status == 304).count();
    [requests.len() - free, free]
}
