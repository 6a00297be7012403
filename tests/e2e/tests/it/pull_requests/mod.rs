//! Live edits become pull requests to a protected branch. Each scenario is a function of a [`Case`], on any host.

mod case;
mod closes;
mod edits;
mod flux;
mod merges;
mod outages;
mod parent;
mod runner;
mod suite_pull_requests;
mod suite_team;

use anyhow::ensure;
use e2e::env::{EnvOptions, TestEnv};
use serde_json::json;
use testkit::pull_requests::{MergeMethod, Service, Stub};

use self::case::{Case, Cluster, mirror, with_seed};

/// Starts an operator without attribution.
fn start_operator() -> TestEnv {
    let options = EnvOptions::default();
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    env.start_operator().unwrap();
    env
}

#[test]
fn a_commit_request_links_to_a_pull_request_whose_merge_deletes_the_branch() {
    let env = start_operator();
    let cluster = Cluster::of(&env);
    let github = with_seed("shop", |files| Stub::start(Service::GITHUB, files));
    let case = Case::new("shop", &cluster, &github);
    case.connect();
    case.create(json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": "CommitRequest", "metadata": {"name": "save"},
        "spec": {"gitTargetRef": {"name": "demo"}, "window": {"attachTimeout": "1m"}},
    }));
    let request = case.path("commitrequests/save");
    case.wait_text(&request, "/status/conditions", "WaitingForWindow");
    case.set_color("red");
    let pull = case.wait_proposed(1, &["color: red"]);
    case.wait_text(&request, "/status/pullRequestURL", &pull.url);
    let view = "/apis/views.configbutler.ai/v1alpha1/namespaces/shop/branchstatuses/main";
    case.wait_text(view, "/status/pullRequest/url", &pull.url);
    case.wait("the link in the table", || {
        let table = env.admin.run(&["get", "gitbranch", "-n", "shop"])?;
        ensure!(table.contains(&pull.url), "{table}");
        Ok(())
    });

    case.wait_change("Proposed", &pull);
    case.merge(&pull, MergeMethod::Squash);
    case.reconcile();
    case.wait_finished("Merged");
    case.wait_change("Pushed", &pull);
    for reason in ["PullRequestOpened", "PullRequestMerged"] {
        case.wait_text("/api/v1/namespaces/shop/events", "/items", reason);
    }
}

#[test]
fn a_branch_that_is_its_own_base_gets_no_push() {
    let env = start_operator();
    let cluster = Cluster::of(&env);
    let github = with_seed("shop", |files| Stub::start(Service::GITHUB, files));
    let case = Case::new("shop", &cluster, &github);
    case.set_color("red");
    for mut object in mirror(&github, "shop", "main", &json!({}), &json!({})).split_off(1) {
        if object["kind"] == "GitBranch" {
            object["spec"]["parentBranch"] = json!(null);
        }
        case.create(object);
    }
    for object in ["gitbranches/main", "gittargets/demo"] {
        case.wait_text(
            &case.path(object),
            "/status/conditions",
            "remove spec.pullRequest to push directly",
        );
    }
}
