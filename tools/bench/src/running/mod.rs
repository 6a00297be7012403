//! Benchmarks of the running operator: `operator` measures one edit at a time, `load` many at once, and `scale` a large
//! installation. `folder` generates what it mirrors.

pub(crate) mod folder;
pub(crate) mod load;
pub(crate) mod operator;
pub(crate) mod scale;

use std::fs;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::stage::Stage;
use testkit::Repository;
use toolchain::repository::{cargo, root};

/// How often it is looked whether a branch has moved.
const GLANCE: Duration = Duration::from_micros(500);
/// How long anything may take.
const TIMEOUT: Duration = Duration::from_secs(600);
/// How long the operator may go on with what it has begun.
const LONGEST_WORK: Duration = Duration::from_secs(60);

pub(crate) fn program_or_build(program: Option<&Path>, name: &str) -> Result<PathBuf> {
    match program {
        Some(program) => Ok(program.to_owned()),
        None => build(name),
    }
}

/// Builds a program as it is shipped.
fn build(name: &str) -> Result<PathBuf> {
    // For the workspace, because cargo builds a part of it with other features, and so all anew.
    let status = cargo()
        .args(["build", "--release", "--workspace", "--bin", name])
        .status()
        .context("cannot run cargo")?;
    ensure!(status.success(), "{name} could not be built");
    Ok(root().join("target/release").join(name))
}

/// Waits until the operator has used no processor time for a while.
fn wait_idle(stage: &Stage) -> Result<()> {
    let started = Instant::now();
    let mut last = None;
    while started.elapsed() < LONGEST_WORK {
        let processor = stage.operator()?.usage()?.processor;
        if last == Some(processor) && started.elapsed() > Duration::from_secs(3) {
            return Ok(());
        }
        last = Some(processor);
        thread::sleep(Duration::from_millis(500));
    }
    Ok(())
}

/// Returns the processor time that the operator takes meanwhile.
fn spent(stage: &Stage, meanwhile: impl FnOnce() -> Result<()>) -> Result<Duration> {
    let before = stage.operator()?.usage()?.processor;
    meanwhile()?;
    let after = stage.operator()?.usage()?.processor;
    Ok(after.saturating_sub(before))
}

/// Returns what the file of the branch says, which costs the server nothing.
fn tip(repository: &Repository) -> Result<String> {
    fs::read_to_string(repository.path().join("refs/heads/main")).context("no branch main")
}

fn wait_moved(repository: &Repository, before: &str) -> Result<()> {
    let started = Instant::now();
    while tip(repository)? == before {
        ensure!(started.elapsed() < TIMEOUT, "the branch does not move");
        thread::sleep(GLANCE);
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
