//! `cargo xtask generate` and `cargo xtask capture`: write the files that are derived from the code or recorded from
//! an API server.
#![allow(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a development command runs other programs and writes to the terminal"
)]

mod capture;
mod generate;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use toolchain::repository;

/// Commands for people who work on this project.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Capture(capture::Arguments),
    Generate(generate::Arguments),
}

fn main() -> ExitCode {
    let outcome = match Arguments::parse().command {
        Command::Capture(arguments) => capture::run(&arguments),
        Command::Generate(arguments) => generate::run(&arguments),
    };
    toolchain::exit_code(outcome)
}
