//! Builds the Rust workspace and the Go tools at the same time.

use std::process::Command;
use std::thread;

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
            "Building the Rust workspace and, from Go sources, {}. The first run takes ten minutes or more on two cores.",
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
