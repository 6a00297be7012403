//! `spec.exclude` and `spec.prune.limit` keep documents, also from a sweep after a restart.

use anyhow::{Result, ensure};
use e2e::env::{EnvOptions, FOLDER, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::wait;

fn run(env: &TestEnv, command: &str) -> Result<String> {
    let words: Vec<_> = command.split(' ').chain(["-n", TEAM]).collect();
    env.admin.run(&words)
}

fn patch(env: &TestEnv, object: &str, patch: &Value) -> Result<()> {
    run(env, &format!("patch {object} --type=merge -p {patch}")).map(drop)
}

fn path(name: &str) -> String {
    format!("{TEAM}/configmaps/{name}.yaml")
}

/// Edits both keys of `web`, and returns its document once that has the edit.
fn edit(env: &TestEnv, value: &str) -> Result<String> {
    patch(
        env,
        "configmap/web",
        &json!({"data": {"color": value, "stamp": value}}),
    )?;
    env.wait_file(&path("web"), |it| it.contains(value))
}

fn wait_withheld(env: &TestEnv) -> Result<()> {
    wait::until_ok("one withheld removal", wait::GENEROUS, || {
        let target = env.admin.json(&["get", "gittarget/demo", "-n", TEAM])?;
        let record = &target["status"]["unwritten"];
        ensure!(
            record["count"] == 1 && record["remembered"][0]["reason"] == "PruneLimitExceeded",
            "{record}"
        );
        Ok(())
    })
}

#[test]
fn excluded_and_withheld_documents_stay() -> Result<()> {
    let mut env = TestEnv::start(EnvOptions {
        idle_timeout: "0s".to_owned(),
        ..EnvOptions::default()
    })?;
    for name in ["old-cache", "first", "second", "web"] {
        run(
            &env,
            &format!("create configmap {name} --from-literal=stamp=start"),
        )?;
    }
    env.wait_file(&path("web"), |_| true)?;
    let exclude =
        json!([{"names": ["*-cache"]}, {"resources": ["configmaps"], "fields": ["/data/stamp"]}]);
    let spec = json!({"exclude": exclude, "prune": {"mode": "Always", "limit": 1}});
    patch(&env, "gittarget/demo", &json!({"spec": spec}))?;
    run(
        &env,
        "wait gittarget/demo --for=jsonpath={.status.observedGeneration}=2",
    )?;
    env.wait_synced("demo")?;
    edit(&env, "green")?;

    run(&env, "create configmap new-cache")?;
    run(&env, "delete configmap old-cache first second")?;
    wait_withheld(&env)?;
    env.stop_operator()?;
    env.start_operator()?;
    let web = edit(&env, "purple")?;

    assert!(web.contains("stamp: start"), "{web}");
    let files = env.repository.files("main")?;
    for (name, is_kept) in [
        ("old-cache", true),
        ("new-cache", false),
        ("first", false),
        ("second", true),
    ] {
        assert_eq!(
            files.contains(&format!("{FOLDER}/{}", path(name))),
            is_kept,
            "{name}"
        );
    }
    wait_withheld(&env)
}
