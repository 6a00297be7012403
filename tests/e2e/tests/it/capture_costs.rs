//! Prints what busy controllers and restarts cost under `capture: Edits`, beside a mirror of the same objects.

use std::thread;
use std::time::Duration;

use anyhow::Result;
use e2e::api::{Api, config_map};
use e2e::env::{EnvOptions, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::ControlPlane;

const WRITES: usize = 100;
/// Longer than the status and the checkpoints lag behind.
const SETTLED: Duration = Duration::from_secs(8);

#[test]
#[ignore = "bench capture"]
fn benchmark_requests_of_busy_controllers_and_of_restarts() -> Result<()> {
    for capture in ["Everything", "Edits"] {
        let mut env = TestEnv::start(EnvOptions {
            control_plane: ControlPlane::builder().audit_log(),
            idle_timeout: "0s".to_owned(),
            ..EnvOptions::default()
        })?;
        let api = Api::start(&env.admin)?;
        let file = format!("{TEAM}/configmaps/web.yaml");
        // The API server never records the field managers of an object that was created empty.
        env.admin.run(&[
            "create",
            "configmap",
            "web",
            "--from-literal=a=b",
            "-n",
            TEAM,
        ])?;
        env.wait_file(&file, |_| true)?;
        let spec = json!({"spec": {"capture": capture}}).to_string();
        env.admin.run(&[
            "patch",
            "gittarget/demo",
            "-n",
            TEAM,
            "--type=merge",
            "-p",
            &spec,
        ])?;
        thread::sleep(SETTLED);

        for is_edited in [false, true] {
            env.stop_operator()?;
            if is_edited {
                write(&api, "kubectl-edit", "color", 0)?;
            }
            let before = requests(&env)?.len();
            env.start_operator()?;
            env.wait_synced("demo")?;
            let all = requests(&env)?.split_off(before);
            let is_source = |it: &&Value| it["resource"] == "configmaps" && it["namespace"] == TEAM;
            eprintln!(
                "{capture}: a restart {} an edit made {} API requests, {} of them for the watched objects",
                if is_edited { "after" } else { "without" },
                all.len(),
                all.iter().filter(is_source).count(),
            );
        }
        env.wait_file(&file, |it| it.contains("color"))?;

        for (manager, key) in [("cluster-autoscaler", "status"), ("tuner", "tuned")] {
            let (git, status) = measure_writes(&env, |number| write(&api, manager, key, number))?;
            eprintln!(
                "{capture}: {WRITES} writes of {manager} made {git} Git requests and {status} status updates"
            );
        }
        let document = env.wait_file(&file, |_| true)?;
        // Even a mirror leaves out what a known controller manages.
        assert!(!document.contains("status"), "{document}");
        assert_eq!(
            document.contains("tuned"),
            capture == "Everything",
            "{document}"
        );
    }
    Ok(())
}

fn write(api: &Api, manager: &str, key: &str, value: usize) -> Result<()> {
    let path = format!("{}?fieldManager={manager}", config_map(TEAM, "web"));
    api.merge(&path, &json!({"data": {key: value.to_string()}}))
}

/// Writes ten times a second, and returns the Git requests and status updates after those of the first write.
fn measure_writes(env: &TestEnv, write: impl Fn(usize) -> Result<()>) -> Result<(usize, usize)> {
    write(0)?;
    thread::sleep(SETTLED);
    let before = (env.git.requests().len(), requests(env)?.len());
    for number in 1..=WRITES {
        write(number)?;
        thread::sleep(Duration::from_millis(100));
    }
    thread::sleep(SETTLED);
    let updates = requests(env)?
        .into_iter()
        .skip(before.1)
        .filter(|it| it["subresource"] == "status");
    Ok((env.git.requests().len() - before.0, updates.count()))
}

/// Returns the `objectRef` of each request that the operator has made.
fn requests(env: &TestEnv) -> Result<Vec<Value>> {
    let is_ours = |event: &Value| {
        let stage = if event["verb"] == "watch" {
            "ResponseStarted"
        } else {
            "ResponseComplete"
        };
        let user = event["user"]["username"].as_str().unwrap_or_default();
        event["stage"] == stage && user.starts_with("system:serviceaccount:gitops-reverser:")
    };
    let events = env
        .control_plane
        .audit_events()?
        .into_iter()
        .filter(is_ours);
    Ok(events.map(|mut it| it["objectRef"].take()).collect())
}
