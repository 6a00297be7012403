//! The built operator as a process beside the cluster, with the rights and arguments of an installation.
#![allow(
    clippy::disallowed_methods,
    reason = "tests and the demo start the operator as a container does"
)]

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};
use testkit::{Kubeconfig, Process, Workbench};

use crate::chart::RenderedChart;

/// Returns the path of the operator binary, which must be built already.
///
/// Building it here would select other features than the workspace build, and recompile everything.
pub fn program() -> Result<PathBuf> {
    // Test binaries are in `build/PACKAGE/HASH/out`, below the binaries of their profile.
    let own = env::current_exe().context("cannot locate the current executable")?;
    own.ancestors()
        .skip(1)
        .take(5)
        .map(|folder| folder.join("gitops-reverser"))
        .find(|path| path.is_file())
        .context("the operator is not built; run `cargo build --workspace --all-targets` first")
}

/// Starts the built operator as the user of `kubeconfig`, with its data in the workbench and with nothing of our
/// environment. `more` arguments come last and therefore win; `name` names its log.
pub fn start(
    program: &Path,
    name: &str,
    workbench: &Workbench,
    chart: &RenderedChart,
    kubeconfig: &Kubeconfig,
    more: &[String],
) -> Result<Process> {
    // Inside the workbench, so that leak scans cover temporary files.
    let temporary = workbench.path("tmp");
    std::fs::create_dir_all(&temporary)?;
    let mut command = Command::new(program);
    command
        .args(&chart.args)
        .arg(format!("--data-dir={}", data_folder(workbench).display()))
        .args(more)
        .env_clear()
        .envs(&chart.env)
        .env("KUBECONFIG", kubeconfig.path())
        .env("TMPDIR", &temporary)
        // The operator must not depend on any external binary.
        .env("PATH", "/nonexistent");
    workbench.start(name, &mut command)
}

/// Returns the operator's data directory.
pub fn data_folder(workbench: &Workbench) -> PathBuf {
    workbench.path("data")
}
