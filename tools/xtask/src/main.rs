//! The entry point of `cargo xtask COMMAND`.
//!
//! This crate does not depend on the product, so it is running seconds after a fresh clone and can build the Rust
//! and the Go programs at the same time. Commands that need the product's code are binaries of their own.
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
mod release;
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
    /// Run one step of a release. Files go to target/dist.
    #[command(subcommand)]
    Release(release::Step),
    /// Print what planning, committing and the running operator cost.
    Bench(Forwarded),
    /// Record what the API server emits for each kind of mutation.
    Capture(Forwarded),
    /// Write the files that are generated from the code.
    Generate(Forwarded),
    /// Run YAML edits against the exact bytes that they must give.
    Vectors(Forwarded),
    Controlplane(controlplane::Arguments),
}

/// The arguments of a command in another binary, which also answers `--help`.
#[derive(Debug, Args)]
#[command(disable_help_flag = true)]
struct Forwarded {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<OsString>,
}

fn main() -> ExitCode {
    let outcome = match Arguments::parse().command {
        Command::Demo(demo) => demo.run("demo", &[], demo_tools(&demo.arguments)),
        Command::Test(arguments) => test::run(&arguments),
        Command::Image(arguments) => image::run(&arguments),
        Command::Release(step) => release::run(&step),
        Command::Controlplane(arguments) => controlplane::run(&arguments),
        Command::Bench(bench) => bench.run("bench", &[], &[]),
        Command::Capture(capture) => capture.run("codegen", &["capture"], &[]),
        Command::Generate(generate) => generate.run("codegen", &["generate"], &[]),
        Command::Vectors(vectors) => vectors.run("vectors", &[], &[]),
    };
    toolchain::exit_code(outcome)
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

impl Forwarded {
    /// Builds the workspace's binaries and the given tools, then replaces this process with one of the binaries.
    fn run(&self, binary: &str, subcommand: &[&str], tools: &[Tool]) -> Result<ExitCode> {
        let mut arguments = self.arguments.clone();
        arguments.retain(|word| word != "--no-build");
        if arguments.len() == self.arguments.len() {
            // `--examples` makes Cargo resolve features as it does for tests, so that nothing is built twice.
            let binaries = ["build", "--workspace", "--bins", "--examples"];
            build::with_tools(tools, || build::cargo_succeeds(&binaries))?;
        }
        let path = std::env::current_exe()?.with_file_name(binary);
        let error = process::Command::new(&path)
            .args(subcommand)
            .args(arguments)
            .exec();
        Err(Error::new(error).context(format!("cannot run {}", path.display())))
    }
}
