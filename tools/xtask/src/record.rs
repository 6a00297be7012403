//! `cargo xtask record`: the README's recording. The demo makes the run, and termtosvg draws it.

use std::env;
use std::process::{Command, ExitCode};

use anyhow::Result;
use clap::Args;
use toolchain::repository::root;
use toolchain::{Tool, machine};

use crate::build::{self, succeeds};

const OUTPUT: &str = "docs/recording.svg";
const TOOLS: [Tool; 7] = [
    Tool::Etcd,
    Tool::KubeApiserver,
    Tool::Kubectl,
    Tool::Helm,
    Tool::SourceController,
    Tool::KustomizeController,
    Tool::HelmController,
];

/// Record a fix beside Flux for the README, in docs/recording.svg.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Run what was built last.
    #[arg(long, hide = true)]
    no_build: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let termtosvg = machine::install("termtosvg", "termtosvg")?;
    if !arguments.no_build {
        let programs = [&build::COMPILERS[..], &[("git", "git")]].concat();
        build::with_tools(&TOOLS, vec![machine::require(&programs)], || {
            build::binaries(&["demo", "gitops-reverser", "kubectl-reverser"])
        })?;
    }
    build::with_scratch("recording", |scratch| {
        let cast = scratch.join("run.cast");
        let demo = env::current_exe()?.with_file_name("demo");
        succeeds(Command::new(demo).arg("--cast").arg(&cast))?;
        succeeds(
            Command::new(termtosvg)
                .arg("render")
                .args([cast, root().join(OUTPUT)])
                .args(["--template=window_frame", "--loop-delay=8000"]),
        )
    })?;
    Ok(ExitCode::SUCCESS)
}
