//! The commands of `cargo xtask` that need the product's code. The `xtask` crate builds this binary and runs it.
#![allow(
    clippy::disallowed_methods,
    reason = "commands run cargo and the package manager; nothing of this is in the product"
)]
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command talks to whoever typed it"
)]

mod bench;
mod capture;
mod demo;
mod generate;
mod vectors;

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
    Demo(demo::Arguments),
    Bench(bench::Arguments),
    Capture(capture::Arguments),
    Generate(generate::Arguments),
    Vectors(vectors::Arguments),
}

fn main() -> ExitCode {
    let outcome = match Arguments::parse().command {
        Command::Demo(arguments) => demo::run(&arguments),
        Command::Bench(arguments) => bench::run(&arguments),
        Command::Capture(arguments) => capture::run(&arguments),
        Command::Generate(arguments) => generate::run(&arguments),
        Command::Vectors(arguments) => vectors::run(&arguments),
    };
    match outcome {
        Ok(code) => code,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}
