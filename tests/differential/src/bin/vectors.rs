//! `cargo xtask vectors`: runs YAML edit vectors from files.
#![allow(clippy::print_stdout, reason = "a command writes to the terminal")]

use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use differential::vectors::{self, Vector};

/// Run YAML edit vectors and print each mismatch. Exits with 1 on a mismatch, and with 2 if a file cannot be read or a
/// vector's path does not exist.
#[derive(Debug, Parser)]
#[command(bin_name = "cargo xtask vectors")]
struct Arguments {
    /// Files in the format of tests/differential/data/yaml-edit-vectors.json.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
}

const BAD_INPUT: u8 = 2;

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let mut vectors: Vec<Vector> = Vec::new();
    let mut bad = false;
    for file in &arguments.files {
        let read = fs::read_to_string(file).map_err(|error| error.to_string());
        match read.and_then(|text| vectors::parse(&text).map_err(|error| error.to_string())) {
            Ok(more) => vectors.extend(more),
            Err(error) => {
                eprintln!("{}: {error}", file.display());
                bad = true;
            }
        }
    }
    let (mut passed, mut failed) = (0_usize, 0_usize);
    for vector in &vectors {
        match vector.run() {
            Ok(after) if after == vector.after => passed += 1,
            Ok(after) => {
                failed += 1;
                print_difference(vector, after.as_deref());
            }
            Err(error) => {
                eprintln!("{error}");
                bad = true;
            }
        }
    }
    println!("{passed} passed, {failed} failed");
    match (bad, failed) {
        (true, _) => ExitCode::from(BAD_INPUT),
        (false, 0) => ExitCode::SUCCESS,
        (false, _) => ExitCode::FAILURE,
    }
}

fn print_difference(vector: &Vector, after: Option<&str>) {
    let show = |text: Option<&str>| text.map_or("refused".to_owned(), |text| format!("{text:?}"));
    println!("{}", vector.name);
    println!("  before   {:?}", vector.before);
    println!("  expected {}", show(vector.after.as_deref()));
    println!("  actual   {}", show(after));
}
