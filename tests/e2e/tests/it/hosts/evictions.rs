//! A commit that the host refuses, while it accepts others.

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
    tenant.publish("settings", "running");
    delete(&tenant, "running");
    check_released(&tenant, "running");

    block(&tenant, "stopped");
    env.kill_operator();
    delete(&Tenant::existing(&env, CASE), "stopped");
    env.start_operator().unwrap();
    Tenant::existing(&env, CASE).edit("settings", "stopped");
    check_released(&Tenant::existing(&env, CASE), "stopped");
    env.stop_operator().unwrap();
}

#[test]
fn a_refused_value_holds_back_only_its_object_and_is_neither_shown_nor_sent_after_a_restart() {
    let mut env = start_env(&[]);
    let tenant = Tenant::seeded(&env, CASE);
    let hook = "#!/bin/sh\nfound=$(git log -p \"$2..$3\" | grep pasted-token) || exit 0\necho \"$found\" | tee -a refused.log\nexit 1\n";
    tenant.repository.install_hook("update", hook).unwrap();
    let log = tenant.repository.path().join("refused.log");
    let sent = || std::fs::read_to_string(&log).unwrap();
    let wait_held = |tenant: &Tenant<'_>, count: usize| {
        let get = |kinds| tenant.env.admin.json(&["get", kinds, "-n", CASE]).unwrap();
        wait::until("the report", wait::GENEROUS, || {
            let status = get("gittargets")["items"][0]["status"]["unwritten"].to_string();
            (status.matches("PushRefused").count() == count).then_some(())
        })
        .unwrap_or_else(|error| panic!("{error}\n{}", tenant.explain()));
        tenant.wait_ready();
        let shown = get("gittargets,gitbranches,gitchanges,events").to_string()
            + &tenant.env.operator().unwrap().log();
        assert!(!shown.contains("pasted-token"), "{shown}");
    };
    env.admin.run(&["create", "namespace", CASE]).unwrap();
    tenant.edit("listed", "pasted-token");
    tenant.edit("other", "first");
    tenant.start(&tenant.mirror());
    tenant.wait("other", "first");
    tenant.edit_with("edited", "pasted-token", &json!({"more": "kept"}));
    tenant.publish("other", "second");
    wait_held(&tenant, 2);

    let before = sent();
    env.kill_operator();
    env.start_operator().unwrap();
    let tenant = Tenant::existing(&env, CASE);
    tenant.publish("other", "third");
    wait_held(&tenant, 2);
    tenant.edit_with("edited", "corrected", &json!({"more": "kept"}));
    tenant.wait("edited", "corrected");
    wait_held(&tenant, 1);
    assert_eq!(sent(), before);

    tenant.repository.remove_hook("update").unwrap();
    let request = [
        "annotate",
        "gittargets",
        "--all",
        "-n",
        CASE,
        "reconcile.configbutler.ai/requestedAt=now",
    ];
    env.admin.run(&request).unwrap();
    tenant.wait("listed", "pasted-token");
    wait_held(&tenant, 0);
    env.stop_operator().unwrap();
}

/// Adds a target with a change that the host refuses.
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
