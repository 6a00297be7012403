//! A commit that the host refuses, on a branch that two targets share.

use e2e::stage::OPERATOR_NAMESPACE;
use serde_json::json;
use testkit::wait;

use super::{Tenant, stage};

const CASE: &str = "shared";

#[test]
fn deleting_a_target_drops_its_refused_commit_also_while_the_operator_is_down() {
    let mut stage = stage(&[]);
    let place = Tenant::seeded(&stage, CASE);
    place.start(&place.mirror());
    let hook = "#!/bin/sh\n! git log --name-only --format= \"$2..$3\" | grep -q ^banned/\n";
    place.repository.install_hook("update", hook).unwrap();
    block(&place, "running");
    delete(&place, "running");
    check_released(&place, "running");

    block(&place, "stopped");
    stage.kill_operator();
    delete(&Tenant::again(&stage, CASE), "stopped");
    stage.start_operator().unwrap();
    check_released(&Tenant::again(&stage, CASE), "stopped");
    stage.stop_operator().unwrap();
}

/// Adds a target with a change that the host refuses, and an edit of the other target behind it.
fn block(place: &Tenant<'_>, name: &str) {
    let create = |kind: &str, spec: serde_json::Value| {
        let object = json!({
            "apiVersion": "configbutler.ai/v1alpha3", "kind": kind,
            "metadata": {"name": name, "namespace": CASE}, "spec": spec,
        });
        let create = ["create", "--validate=false", "-f", "-"];
        let admin = &place.stage.admin;
        admin.run_with_input(&create, &object.to_string()).unwrap();
    };
    let target = json!({
        "gitBranchRef": {"name": "main"}, "path": "banned", "commit": {"window": {"idleTimeout": "0s"}},
        "kubeProviderRef": {"name": "local", "namespace": OPERATOR_NAMESPACE},
    });
    create("GitTarget", target);
    let rule =
        json!({"resources": ["serviceaccounts"], "objectSelector": {"matchLabels": {"for": name}}});
    create(
        "WatchRule",
        json!({"gitTargetRef": {"name": name}, "rules": [rule]}),
    );
    let object = format!("gittarget/{name}");
    let target = place.stage.conditions(CASE, &object);
    target.wait_for("Ready", ["True", "Succeeded", ""]).unwrap();
    let label = format!("for={name}");
    for verb in [&["create", "sa", name][..], &["label", "sa", name, &label]] {
        let arguments = [verb, &["-n", CASE]].concat();
        place.stage.admin.run(&arguments).unwrap();
    }
    place.wait_branch(["False", "PushRefused", "hook declined"]);
    place.edit("settings", name);
}

fn delete(place: &Tenant<'_>, name: &str) {
    let delete = ["delete", "gittarget", name, "-n", CASE];
    place.stage.admin.run(&delete).unwrap();
}

fn check_released(place: &Tenant<'_>, name: &str) {
    place.wait("settings", name);
    let selector =
        "--field-selector=type=Warning,reason=WritesDropped,involvedObject.kind=GitBranch";
    wait::until("the Warning Event", wait::GENEROUS, || {
        let events = place
            .stage
            .admin
            .run(&["get", "events", "-n", CASE, selector]);
        let wanted = format!("1 unpublished change(s) of GitTarget {CASE}/{name}");
        events.ok()?.contains(&wanted).then_some(())
    })
    .unwrap();
    place.wait_nothing_pending();
    place.wait_ready();
}
