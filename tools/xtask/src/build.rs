//! Builds the Rust workspace and the Go tools at the same time.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, thread};

use anyhow::{Context, Result, anyhow, ensure};
use toolchain::repository::cargo;
use toolchain::{Tool, Tools, machine};

/// Runs `rust` while the missing `tools` are built, after saying which those are.
pub(crate) fn with_tools<T>(tools: &[Tool], rust: impl FnOnce() -> Result<T>) -> Result<T> {
    let mut missing = Vec::new();
    if !tools.is_empty() {
        machine::check_prerequisites()?;
        missing = Tools::missing(tools)?;
    }
    if !missing.is_empty() {
        let names: Vec<_> = missing.iter().map(|tool| tool.name()).collect();
        println!(
            "Building the Rust workspace and, from Go sources, {}. The first run takes about half an hour on two slow cores.",
            names.join(", ")
        );
    }
    thread::scope(|scope| {
        let go = scope.spawn(|| Tools::ensure(&missing));
        let built = rust();
        go.join()
            .map_err(|_| anyhow!("the build of the Go tools panicked"))??;
        built
    })
}

/// Returns `binary`, or else makes a release build of the product.
pub(crate) fn binary_or_release(binary: Option<&Path>) -> Result<PathBuf> {
    if let Some(binary) = binary {
        return Ok(binary.to_owned());
    }
    cargo_succeeds(&["build", "--locked", "--release", "-p", "gitops-reverser"])?;
    Ok(target_directory()?.join("release/gitops-reverser"))
}

pub(crate) fn target_directory() -> Result<PathBuf> {
    let xtask = env::current_exe()?;
    let target = xtask.ancestors().nth(2).context("no target directory")?;
    Ok(target.to_owned())
}

/// Calls `work` with the empty directory `target/NAME`, which is kept only after a failure.
pub(crate) fn with_scratch(name: &str, work: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
    let scratch = target_directory()?.join(name);
    let failed = || format!("cannot remove {}", scratch.display());
    if scratch.exists() {
        fs::remove_dir_all(&scratch).with_context(failed)?;
    }
    fs::create_dir(&scratch).with_context(|| format!("cannot create {}", scratch.display()))?;
    work(&scratch)?;
    fs::remove_dir_all(&scratch).with_context(failed)
}

pub(crate) fn cargo_succeeds(arguments: &[&str]) -> Result<()> {
    succeeds(cargo().args(arguments))
}

pub(crate) fn succeeds(command: &mut Command) -> Result<()> {
    let program = command.get_program().to_string_lossy().into_owned();
    let status = command
        .status()
        .with_context(|| format!("cannot run {program}"))?;
    ensure!(status.success(), "{program} ended with {status}");
    Ok(())
}
