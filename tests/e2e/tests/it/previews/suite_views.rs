//! Prints what the views cost. `VIEWS_PROGRAM` names another build of the operator, such as a release build.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use e2e::api::Api;
use e2e::env::{EnvOptions, TestEnv};
use futures::TryStreamExt as _;
use futures::future::try_join_all;
use kube::api::{WatchEvent, WatchParams};
use serde_json::json;
use testkit::ControlPlane;
use tokio::runtime::Runtime;

use super::{create_config_maps, kube_api, patch_target, run, start, while_listing};

const OBJECTS: usize = 5000;
const WATCHERS: usize = 200;

fn resident(env: &TestEnv) -> Result<u64> {
    Ok(env.operator()?.usage()?.resident >> 10)
}

/// Returns the median time of five lists.
fn time_list(env: &TestEnv, kind: &str) -> Result<Duration> {
    let mut times = Vec::new();
    for _ in 0..5 {
        let started = Instant::now();
        let rows = run(&env.admin, &format!("get {kind} --no-headers"))?;
        times.push(started.elapsed());
        assert_eq!(rows.lines().count(), OBJECTS);
    }
    times.sort();
    Ok(times[2])
}

#[test]
#[ignore = "bench views"]
fn benchmark_preview_lists_and_watchers() -> Result<()> {
    let options = EnvOptions {
        control_plane: ControlPlane::builder(),
        program: std::env::var_os("VIEWS_PROGRAM").map(Into::into),
        ..EnvOptions::default()
    };
    let mut env = start(&options, &json!({"suspend": true}))?;
    let api = Api::start(&env.admin)?;
    create_config_maps(&api, OBJECTS)?;
    let print_times = |state: &str| -> Result<()> {
        let (objects, previews) = (time_list(&env, "configmaps")?, time_list(&env, "pp")?);
        let ratio = previews.as_secs_f64() / objects.as_secs_f64();
        eprintln!(
            "{OBJECTS} objects, {state}: get configmaps {objects:.2?}, get pp {previews:.2?} ({ratio:.1} times)"
        );
        Ok(())
    };
    print_times("none in Git")?;
    patch_target(&env, "demo", &json!({"suspend": false}))?;
    env.wait_file("team-a/configmaps/many-0.yaml", |_| true)?;
    env.wait_ready("demo")?;
    print_times("all in Git")?;
    print_watchers(&env, &api)?;

    let before = resident(&env)?;
    let (took, during) = while_listing(&api, || {
        let started = Instant::now();
        edit(&api, "listed")?;
        env.wait_file("team-a/configmaps/many-0.yaml", |text| {
            text.contains("listed")
        })?;
        let took = started.elapsed();
        std::thread::sleep(Duration::from_secs(20));
        Ok((took, resident(&env)?))
    })?;
    eprintln!(
        "20 readers listing in a loop: an edit is pushed in {took:.2?} (window 1 s); {before} MiB before, {during} MiB after 20 s"
    );
    env.stop_operator()
}

fn edit(api: &Api, value: &str) -> Result<()> {
    let path = e2e::api::config_map(e2e::env::TEAM, "many-0");
    api.merge(&path, &json!({"data": {"number": value}}))
}

/// Measures from an edit in the cluster to the event that shows it as pending.
fn print_watchers(env: &TestEnv, api: &Api) -> Result<()> {
    let before = resident(env)?;
    let kubeconfig = env.control_plane.admin().text()?;
    Runtime::new()?.block_on(async {
        let statuses = kube_api(&kubeconfig, "BranchStatus", "branchstatuses").await?;
        let parameters = WatchParams::default();
        let mut watches = Vec::new();
        for _ in 0..WATCHERS {
            watches.push(Box::pin(statuses.watch(&parameters, "0").await?));
        }
        let started = Instant::now();
        edit(api, "watched")?;
        let delays = watches.iter_mut().map(async |watch| {
            loop {
                let event = watch.try_next().await?.context("a watch ended")?;
                if matches!(event, WatchEvent::Modified(one) if one.data["status"]["pendingObjects"] == 1) {
                    return anyhow::Ok(started.elapsed());
                }
            }
        });
        let mut delays = try_join_all(delays).await?;
        delays.sort();
        eprintln!(
            "{WATCHERS} watchers: median delay {:.0?}, longest {:.0?}; {before} MiB before, {} MiB with them",
            delays[WATCHERS / 2],
            delays[WATCHERS - 1],
            resident(env)?
        );
        Ok(())
    })
}
