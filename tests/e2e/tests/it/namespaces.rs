//! Namespace deletion is never blocked by the extension API, and by a GitBranch only for a bounded time.

use e2e::env::{EnvOptions, FOLDER, TEAM, TestEnv};
use serde_json::json;
use testkit::{ControlPlane, Controllers, wait};

/// The mirrored namespace, which is not the one that is deleted: its objects stay.
const SOURCE: &str = "team-b";

fn options() -> EnvOptions {
    let anybody = json!([{"consumerNamespaces": {"from": "All"}, "sourceNamespaces": ["*"]}]);
    EnvOptions {
        control_plane: ControlPlane::builder().controllers(Controllers::Cluster),
        // Nothing closes the window before the namespace goes.
        idle_timeout: "60s".to_owned(),
        values: json!({"kubeProvider": {"allowedGitTargets": anybody}}),
        ..EnvOptions::default()
    }
}

#[test]
fn a_running_or_stopped_operator_does_not_block_namespace_deletion() {
    let mut env = TestEnv::start(options()).unwrap();
    env.wait_synced("demo").unwrap();
    env.admin
        .run(&["get", "apiservice", "v1alpha1.views.configbutler.ai"])
        .unwrap();
    create(&env, "while-it-runs");
    delete(&env, "while-it-runs");
    env.stop_operator().unwrap();
    let gone = env
        .admin
        .refused(&["get", "apiservice", "v1alpha1.views.configbutler.ai"])
        .unwrap();
    assert!(gone.contains("NotFound"), "{gone}");
    create(&env, "after-it-stopped");
    delete(&env, "after-it-stopped");
}

#[test]
fn deleting_the_namespace_of_a_branch_publishes_its_pending_writes() {
    let mut env = TestEnv::start(options()).unwrap();
    mirror_source(&env);
    write_pending(&env, "last-words");
    delete(&env, TEAM);
    let file = format!("{FOLDER}/{SOURCE}/configmaps/last-words.yaml");
    let text = env.repository.file("main", &file);
    let text = text.expect("what was pending is published before the branch goes");
    assert!(text.contains("said: ok"), "{text}");
    env.check_operator().unwrap();
    env.stop_operator().unwrap();
}

#[test]
fn the_namespace_of_a_branch_can_be_deleted_while_git_is_down() {
    let options = options();
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    env.apply_mirror(&options).unwrap();
    let bounded = ["--git-cycle-timeout=10s", "--git-call-timeout=10s"];
    env.start_operator_with(&bounded.map(str::to_owned))
        .unwrap();
    mirror_source(&env);
    write_pending(&env, "never-heard");
    env.git.stop();
    delete(&env, TEAM);
    env.git.resume().unwrap();
    env.check_operator().unwrap();
    env.stop_operator().unwrap();
}

/// Mirrors the source namespace too, and checks that the GitBranch has a finalizer.
fn mirror_source(env: &TestEnv) {
    create(env, SOURCE);
    env.admin
        .apply(&format!(
            r#"
apiVersion: configbutler.ai/v1alpha3
kind: WatchRule
metadata: {{name: elsewhere, namespace: {TEAM}}}
spec:
  gitTargetRef: {{name: demo}}
  rules: [{{apiGroups: [""], resources: [configmaps], sourceNamespace: {SOURCE}}}]
"#
        ))
        .unwrap();
    wait::until("both namespaces to be watched", wait::GENEROUS, || {
        let target = env
            .admin
            .json(&["get", "gittarget", "demo", "-n", TEAM])
            .ok()?;
        (target["status"]["streams"]["ready"] == 2).then_some(())
    })
    .unwrap_or_else(|error| panic!("{error}: {}", env.explain("demo")));
    env.wait_synced("demo").unwrap();
    let branch = env
        .admin
        .json(&["get", "gitbranch", "main", "-n", TEAM])
        .unwrap();
    let finalizers = branch["metadata"]["finalizers"].as_array();
    assert!(
        finalizers.is_some_and(|names| !names.is_empty()),
        "{branch}"
    );
}

/// Creates an object and waits until it is in the open commit window.
fn write_pending(env: &TestEnv, name: &str) {
    let create = ["create", "configmap", name, "-n", SOURCE];
    env.admin
        .run(&[create.as_slice(), &["--from-literal=said=ok"]].concat())
        .unwrap();
    wait::until("the write to be pending", wait::GENEROUS, || {
        let view = env
            .admin
            .json(&["get", "branchstatus", "main", "-n", TEAM])
            .ok()?;
        (view["status"]["window"]["entries"] == 1).then_some(())
    })
    .unwrap();
}

fn create(env: &TestEnv, name: &str) {
    env.admin.run(&["create", "namespace", name]).unwrap();
}

fn delete(env: &TestEnv, name: &str) {
    let deleted = env
        .admin
        .run(&["delete", "namespace", name, "--timeout=100s"]);
    deleted.unwrap_or_else(|error| {
        let left = env.admin.run(&["get", "namespace", name, "-o", "yaml"]);
        panic!(
            "{error:#}\n{}\n{}",
            left.unwrap_or_default(),
            env.explain("demo")
        )
    });
}
