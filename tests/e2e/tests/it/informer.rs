//! A client-go informer on a view stays in sync through a broken connection and a restart of the operator.

use std::collections::BTreeMap;
use std::process::Command;

use anyhow::{Context, ensure};
use e2e::env::{EnvOptions, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::{Forwarder, Process, Tool, Tools, Workbench, wait};

/// Returns the resourceVersion of each object by name.
fn versions(objects: &Value) -> BTreeMap<String, String> {
    let field = |object: &Value, name: &str| object["metadata"][name].as_str().unwrap().to_owned();
    let objects = objects.as_array().unwrap().iter();
    objects
        .map(|object| (field(object, "name"), field(object, "resourceVersion")))
        .collect()
}

fn wait_in_sync(env: &TestEnv, informer: &Process, names: &[&str]) {
    wait::until_ok("the informer's cache", wait::GENEROUS, || {
        let listed = versions(&env.admin.json(&["get", "branchstatuses", "-A"])?["items"]);
        ensure!(listed.keys().eq(names), "{listed:?}");
        let log = informer.log();
        let last = log.lines().rfind(|line| line.starts_with('['));
        let cached = versions(&serde_json::from_str(last.context("no output")?)?);
        ensure!(cached == listed, "{cached:?} is not {listed:?}");
        Ok(())
    })
    .unwrap_or_else(|error| panic!("{error:#}\n{}", informer.log_tail()));
}

#[test]
fn a_client_go_informer_follows_branch_statuses_through_reconnects() {
    let tools = Tools::ensure(&[Tool::Informer]).unwrap();
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_synced("demo").unwrap();
    let workbench = Workbench::new("informer").unwrap();
    let network = Forwarder::to(&env.control_plane.url()).unwrap();
    let direct = env.control_plane.admin().text().unwrap();
    let forwarded = direct.replace(&env.control_plane.url(), &network.url());
    let mut command = Command::new(tools.path(Tool::Informer).unwrap());
    command
        .arg(workbench.write("kubeconfig", forwarded).unwrap())
        .args(["views.configbutler.ai", "v1alpha1", "branchstatuses"]);
    let informer = workbench.start("informer", &mut command).unwrap();
    wait_in_sync(&env, &informer, &["main"]);

    let add_branch = |env: &TestEnv, name: &str| {
        let branch = json!({
            "apiVersion": "configbutler.ai/v1alpha3", "kind": "GitBranch",
            "metadata": {"name": name, "namespace": TEAM},
            "spec": {"gitProviderRef": {"name": "platform"}, "branch": name},
        });
        env.admin.apply(&branch.to_string()).unwrap();
    };
    add_branch(&env, "second");
    wait_in_sync(&env, &informer, &["main", "second"]);

    assert!(network.cut() > 0);
    let delete = ["delete", "gitbranch", "second", "-n", TEAM];
    env.admin.run(&delete).unwrap();
    network.repair();
    wait_in_sync(&env, &informer, &["main"]);

    env.kill_operator();
    add_branch(&env, "third");
    env.start_operator().unwrap();
    wait_in_sync(&env, &informer, &["main", "third"]);
    env.stop_operator().unwrap();
}
