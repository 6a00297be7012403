//! Configuration errors are reported, and clear once they are fixed.

use anyhow::{Result, ensure};
use e2e::env::{EnvOptions, OPERATOR_NAMESPACE, TEAM, TestEnv};
use serde_json::Value;
use testkit::wait;

fn wait_reason(env: &TestEnv, resource: &str, name: &str, kind: &str, reason: &str) -> String {
    let object = format!("{resource}/{name}");
    let conditions = env.conditions(TEAM, &object);
    let found = conditions.wait(kind, |found| found.reason == reason);
    found
        .unwrap_or_else(|error| panic!("{reason}: {error:#}"))
        .message
}

/// Waits for a Warning on a GitTarget with that reason and a message that `wanted` accepts.
fn wait_event(env: &TestEnv, target: &str, reason: &str, wanted: impl Fn(&str) -> bool) {
    let found = |event: &Value| {
        let about = &event["involvedObject"];
        about["kind"] == "GitTarget"
            && about["name"] == target
            && event["type"] == "Warning"
            && event["reason"] == reason
            && event["message"].as_str().is_some_and(&wanted)
    };
    let seen = wait::until(
        format!("a Warning {reason} on {target}"),
        wait::GENEROUS,
        || {
            let events = env.admin.json(&["get", "events", "-n", TEAM]).ok()?;
            events["items"]
                .as_array()?
                .iter()
                .find(|event| found(event))
                .cloned()
        },
    );
    seen.unwrap_or_else(|error| {
        let events = env.admin.run(&["get", "events", "-n", TEAM]);
        panic!("{error}: {events:?}")
    });
}

#[test]
fn a_wrong_credential_is_reported_until_it_is_fixed() {
    let options = EnvOptions::default();
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    env.apply_mirror(&options).unwrap();
    let secret = |password: &str| {
        let patch = format!(r#"{{"stringData":{{"password":"{password}"}}}}"#);
        env.admin
            .run(&[
                "patch",
                "secret",
                "git-credential",
                "-n",
                TEAM,
                "-p",
                &patch,
            ])
            .unwrap();
    };
    secret("wrong");
    env.start_operator().unwrap();
    let message = wait_reason(&env, "gitprovider", "platform", "Ready", "ConnectionFailed");
    assert!(!message.contains("wrong"), "{message}");
    wait_reason(
        &env,
        "gittarget",
        "demo",
        "GitBranchReady",
        "GitBranchNotReady",
    );
    let patch = format!(
        r#"{{"stringData":{{"password":"{}"}}}}"#,
        e2e::env::GIT_PASSWORD
    );
    env.admin
        .run(&[
            "patch",
            "secret",
            "git-credential",
            "-n",
            TEAM,
            "-p",
            &patch,
        ])
        .unwrap();
    env.wait_ready("demo").unwrap();
    env.stop_operator().unwrap();
}

#[test]
fn a_missing_reference_or_grant_is_reported_until_it_is_fixed() {
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_ready("demo").unwrap();
    env.admin
        .apply(&format!(
            r#"
apiVersion: configbutler.ai/v1alpha3
kind: GitTarget
metadata: {{name: later, namespace: {TEAM}}}
spec:
  gitBranchRef: {{name: not-yet}}
  kubeProviderRef: {{name: local, namespace: {OPERATOR_NAMESPACE}}}
  path: later
"#
        ))
        .unwrap();
    wait_reason(&env, "gittarget", "later", "Validated", "GitBranchNotFound");
    let branch = |grant: &str| {
        format!(
            r#"
apiVersion: configbutler.ai/v1alpha3
kind: GitBranch
metadata: {{name: not-yet, namespace: {TEAM}}}
spec:
  gitProviderRef: {{name: platform}}
  branch: later
  allowedGitTargets: {grant}
"#
        )
    };
    env.admin.apply(&branch("[]")).unwrap();
    let message = wait_reason(
        &env,
        "gittarget",
        "later",
        "Validated",
        "NamespaceNotAuthorized",
    );
    assert!(message.contains("spec.allowedGitTargets"), "{message}");
    env.admin
        .apply(&branch("[{consumerNamespaces: {from: Same}}]"))
        .unwrap();
    wait_reason(&env, "gittarget", "later", "Validated", "Succeeded");
    wait_reason(&env, "gittarget", "later", "GitBranchReady", "Succeeded");
    let message = wait_reason(&env, "gittarget", "later", "Ready", "NoResolvedTypes");
    assert!(message.contains("WatchRule"), "{message}");
    env.stop_operator().unwrap();
}

#[test]
fn an_unsupported_kustomization_is_reported_until_it_is_removed() {
    let seed = vec![(
        "clusters/demo/kustomization.yaml".to_owned(),
        "resources: []\ncrds: [x]\n".to_owned(),
    )];
    let mut env = TestEnv::start(EnvOptions {
        seed,
        ..EnvOptions::default()
    })
    .unwrap();
    let message = wait_reason(
        &env,
        "gittarget",
        "demo",
        "GitPathAccepted",
        "UnsupportedContent",
    );
    assert!(
        message.contains("clusters/demo/kustomization.yaml"),
        "{message}"
    );
    wait_event(&env, "demo", "UnsupportedContent", |message| {
        message.contains("clusters/demo/kustomization.yaml")
    });
    env.admin
        .run(&[
            "create",
            "configmap",
            "kept",
            "-n",
            TEAM,
            "--from-literal=a=b",
        ])
        .unwrap();
    let clone = env.git.clone("platform").unwrap();
    clone.remove("clusters/demo/kustomization.yaml").unwrap();
    clone.commit("a plain folder").unwrap();
    clone.push().unwrap();
    env.wait_ready("demo").unwrap();
    env.wait_file("team-a/configmaps/kept.yaml", |text| text.contains("a: b"))
        .unwrap();
    env.stop_operator().unwrap();
}

#[test]
fn a_new_object_beside_an_unreadable_file_is_written_after_a_restart_and_a_repair() -> Result<()> {
    let unreadable = "clusters/demo/typo.yaml";
    let seed = [(unreadable, "data: [\n"), ("clusters/demo/README.md", "")];
    let options = EnvOptions {
        seed: Vec::from(seed.map(|(path, text)| (path.to_owned(), text.to_owned()))),
        ..EnvOptions::default()
    };
    let mut env = TestEnv::prepare(&options, options.control_plane.clone().start()?)?;
    env.apply_mirror(&options)?;
    let patch = r#"--patch={"spec":{"capture":"Edits"}}"#;
    env.admin
        .run(&["patch", "gittarget/demo", "-n", TEAM, "--type=merge", patch])?;
    env.start_operator()?;
    env.wait_ready("demo")?;

    env.admin.run(&[
        "create",
        "configmap",
        "kept",
        "-n",
        TEAM,
        "--from-literal=a=b",
    ])?;
    wait::until_ok("the refusal to be stored", wait::GENEROUS, || {
        let target = env.admin.json(&["get", "gittarget", "demo", "-n", TEAM])?;
        let stored = target["status"]["unwritten"]["remembered"].to_string();
        ensure!(stored.contains("team-a/kept"), "{stored}");
        Ok(())
    })?;
    env.stop_operator()?;

    let clone = env.git.clone("platform")?;
    clone.remove(unreadable)?;
    clone.commit("Remove the typo")?;
    clone.push()?;
    env.start_operator()?;
    env.wait_file("team-a/configmaps/kept.yaml", |text| text.contains("a: b"))?;
    env.stop_operator()
}

#[test]
fn deleting_a_watch_rule_clears_its_refusals() {
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_ready("demo").unwrap();
    let rule = format!(
        r#"
apiVersion: configbutler.ai/v1alpha3
kind: WatchRule
metadata: {{name: secrets, namespace: {TEAM}}}
spec:
  gitTargetRef: {{name: demo}}
  rules: [{{apiGroups: [""], resources: [secrets]}}]
"#
    );
    let ready = |env: &TestEnv, wanted: fn(&e2e::conditions::Condition) -> bool| {
        let conditions = env.conditions(TEAM, "gittarget/demo");
        conditions.wait("Ready", wanted).unwrap();
    };
    // Twice, because a collection that comes back starts from nothing.
    for _ in 0..2 {
        env.admin.apply(&rule).unwrap();
        ready(&env, |found| {
            found.reason == "EncryptionNotConfigured" && found.message.contains("git-credential")
        });
        env.admin
            .run(&["delete", "watchrule", "secrets", "-n", TEAM])
            .unwrap();
        ready(&env, |found| {
            found.status == "True" && !found.message.contains("refused")
        });
    }
    env.stop_operator().unwrap();
}
