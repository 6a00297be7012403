//! A commit that the host refuses, on a branch that two targets share.

use e2e::env::OPERATOR_NAMESPACE;
use serde_json::json;
use testkit::wait;

use super::{Tenant, start_env};

const CASE: &str = "shared";

#[test]
fn deleting_a_target_drops_its_refused_commit_also_while_the_operator_is_down() {
    let mut env = start_env(&[]);
    let tenant = Tenant::seeded(&env, CASE);
    tenant.start(&tenant.mirror());
    let hook = "#!/bin/sh\n! git log --name-only --format= \"$2..$3\" | grep -q ^banned/\n";
    tenant.repository.install_hook("update", hook).unwrap();
    block(&tenant, "running");
    delete(&tenant, "running");
    check_released(&tenant, "running");

    block(&tenant, "stopped");
    env.kill_operator();
    delete(&Tenant::existing(&env, CASE), "stopped");
    env.start_operator().unwrap();
    check_released(&Tenant::existing(&env, CASE), "stopped");
    env.stop_operator().unwrap();
}

/// Adds a target with a change that the host refuses, and an edit of the other target behind it.
fn block(tenant: &Tenant<'_>, name: &str) {
    let create = |kind: &str, spec: serde_json::Value| {
        let object = json!({
            "apiVersion": "configbutler.ai/v1alpha3", "kind": kind,
            "metadata": {"name": name, "namespace": CASE}, "spec": spec,
        });
        let create = ["create", "--validate=false", "-f", "-"];
        let admin = &tenant.env.admin;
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
    let target = tenant.env.conditions(CASE, &object);
    target.wait_for("Ready", ["True", "Succeeded", ""]).unwrap();
    let label = format!("for={name}");
    for verb in [&["create", "sa", name][..], &["label", "sa", name, &label]] {
        let arguments = [verb, &["-n", CASE]].concat();
        tenant.env.admin.run(&arguments).unwrap();
    }
    tenant.wait_branch(["False", "PushRefused", "hook declined"]);
    tenant.edit("settings", name);
}

fn delete(tenant: &Tenant<'_>, name: &str) {
    let delete = ["delete", "gittarget", name, "-n", CASE];
    tenant.env.admin.run(&delete).unwrap();
}

fn check_released(tenant: &Tenant<'_>, name: &str) {
    tenant.wait("settings", name);
    let selector =
        "--field-selector=type=Warning,reason=WritesDropped,involvedObject.kind=GitBranch";
    wait::until("the Warning Event", wait::GENEROUS, || {
        let events = tenant
            .env
            .admin
            .json(&["get", "events", "-n", CASE, selector]);
        let wanted = format!("1 unpublished change(s) of GitTarget {CASE}/{name}");
        events.ok()?.to_string().contains(&wanted).then_some(())
    })
    .unwrap();
    tenant.wait_nothing_pending();
    tenant.wait_ready();
}
