//! Benchmarks of the running operator: `operator` measures one edit at a time, `load` many at once, `scale` a large
//! installation, `admission` the webhook, and `values` edits of Helm releases. `folder` generates what it mirrors.
//! `diff` and `helm` measure that command.

pub(crate) mod admission;
pub(crate) mod diff;
pub(crate) mod folder;
pub(crate) mod helm;
pub(crate) mod load;
pub(crate) mod operator;
pub(crate) mod scale;
pub(crate) mod values;

use std::fs;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::api::Api;
use e2e::env::TestEnv;
use serde_json::Value;
use testkit::Repository;
use toolchain::repository::{cargo, root};

/// The interval between checks of a branch tip.
const POLL_INTERVAL: Duration = Duration::from_micros(500);
const TIMEOUT: Duration = Duration::from_secs(600);
/// The longest wait for the operator to become idle.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn program_or_build(program: Option<&Path>, name: &str) -> Result<PathBuf> {
    match program {
        Some(program) => Ok(program.to_owned()),
        None => build(name),
    }
}

/// Builds a release binary.
fn build(name: &str) -> Result<PathBuf> {
    // With `--workspace`, because a single package gets other features and rebuilds everything.
    let status = cargo()
        .args(["build", "--release", "--workspace", "--bin", name])
        .status()
        .context("cannot run cargo")?;
    ensure!(status.success(), "{name} could not be built");
    Ok(root().join("target/release").join(name))
}

/// Waits until the operator has used no CPU time for a while.
fn wait_idle(env: &TestEnv) -> Result<()> {
    let started = Instant::now();
    let mut last = None;
    while started.elapsed() < IDLE_TIMEOUT {
        let cpu_time = env.operator()?.usage()?.cpu_time;
        if last == Some(cpu_time) && started.elapsed() > Duration::from_secs(3) {
            return Ok(());
        }
        last = Some(cpu_time);
        thread::sleep(Duration::from_millis(500));
    }
    println!("(the operator is still not idle after {IDLE_TIMEOUT:?})");
    Ok(())
}

/// Returns the operator's CPU time during the call.
fn cpu_during(env: &TestEnv, meanwhile: impl FnOnce() -> Result<()>) -> Result<Duration> {
    let before = env.operator()?.usage()?.cpu_time;
    meanwhile()?;
    let after = env.operator()?.usage()?.cpu_time;
    Ok(after.saturating_sub(before))
}

/// Reads the branch's ref file directly, which puts no load on the server.
fn tip(repository: &Repository) -> Result<String> {
    fs::read_to_string(repository.path().join("refs/heads/main")).context("no branch main")
}

fn wait_moved(repository: &Repository, before: &str) -> Result<()> {
    let started = Instant::now();
    while tip(repository)? == before {
        ensure!(started.elapsed() < TIMEOUT, "the branch does not move");
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

fn median(mut taken: Vec<Duration>) -> Duration {
    taken.sort_unstable();
    taken.get(taken.len() / 2).copied().unwrap_or_default()
}

fn milliseconds(taken: Duration) -> f64 {
    taken.as_secs_f64() * 1000.0
}

fn ready_targets(api: &Api) -> Result<usize> {
    let path = "/apis/configbutler.ai/v1alpha3/gittargets";
    let list: Value = serde_json::from_str(&api.request("GET", path, "", "")?)?;
    let targets = list["items"].as_array().context("no list of GitTargets")?;
    let conditions = targets
        .iter()
        .filter_map(|target| target["status"]["conditions"].as_array());
    let is_ready = |it: &&Value| it["type"] == "Ready" && it["status"] == "True";
    Ok(conditions.flatten().filter(is_ready).count())
}
