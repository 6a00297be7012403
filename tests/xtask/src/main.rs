//! The entry point of `cargo xtask COMMAND`.
//!
//! This crate does not depend on the product, so it is running seconds after a fresh clone and can build the Rust
//! and the Go programs at the same time. Commands that need the product's code are in the `tasks` crate.
#![allow(
    clippy::disallowed_methods,
    reason = "commands run cargo and the package manager; nothing of this is in the product"
)]
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command writes to the terminal"
)]

mod build;
mod controlplane;
mod image;
mod test;

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::{self, ExitCode};

use anyhow::{Error, Result};
use clap::{Args, Parser, Subcommand};
use toolchain::Tool;

/// Commands for people who work on this project.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show the product at work: a cluster, a Git server, the operator, and edits by two people.
    Demo(Forwarded),
    Test(test::Arguments),
    Image(image::Arguments),
    /// Print what planning, committing and the running operator cost.
    Bench(Forwarded),
    /// Record what the API server emits for each kind of mutation.
    Capture(Forwarded),
    /// Write the files that are generated from the code.
    Generate(Forwarded),
    /// Run YAML edits against the exact bytes that they must give.
    Vectors(Forwarded),
    Controlplane(controlplane::Arguments),
    /// Any further command of the `tasks` crate.
    #[command(external_subcommand)]
    Other(#[allow(dead_code, reason = "forwarded as typed")] Vec<OsString>),
}

/// The arguments of a command in `tasks`, which also answers `--help`.
#[derive(Debug, Args)]
#[command(disable_help_flag = true)]
struct Forwarded {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

fn main() -> ExitCode {
    let outcome = match Arguments::parse().command {
        Command::Demo(demo) => forward(demo_tools(&demo.arguments)),
        Command::Test(arguments) => test::run(&arguments),
        Command::Image(arguments) => image::run(&arguments),
        Command::Controlplane(arguments) => controlplane::run(&arguments),
        Command::Bench(_)
        | Command::Capture(_)
        | Command::Generate(_)
        | Command::Vectors(_)
        | Command::Other(_) => forward(&[]),
    };
    outcome.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}

fn demo_tools(arguments: &[OsString]) -> &'static [Tool] {
    let has_cluster = arguments
        .iter()
        .any(|word| word.to_string_lossy().starts_with("--kubeconfig"));
    if has_cluster {
        &[Tool::Kubectl, Tool::Helm]
    } else {
        &[Tool::Etcd, Tool::KubeApiserver, Tool::Kubectl, Tool::Helm]
    }
}

/// Builds `tasks` and the operator beside the given tools, then replaces this process with `tasks`.
fn forward(tools: &[Tool]) -> Result<ExitCode> {
    let mut arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    let given = arguments.len();
    arguments.retain(|word| word != "--no-build");
    if arguments.len() == given {
        // `--examples` makes Cargo resolve features as it does for tests, so that nothing is built twice.
        let binaries = ["build", "--workspace", "--bins", "--examples"];
        build::with_tools(tools, || build::cargo_succeeds(&binaries))?;
    }
    let tasks = std::env::current_exe()?.with_file_name("tasks");
    let error = process::Command::new(&tasks).args(arguments).exec();
    Err(Error::new(error).context(format!("cannot run {}", tasks.display())))
}
