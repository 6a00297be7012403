//! Finds the commit that `--version` names.
//!
//! A debug build does not ask Git, because each commit would then relink the operator and the tests.
#![allow(
    clippy::disallowed_methods,
    reason = "git runs while building, not in the product"
)]

use std::env;
use std::path::Path;
use std::process::Command;

const VARIABLE: &str = "GITOPS_REVERSER_COMMIT";
const ROOT: &str = "../..";

fn main() {
    println!("cargo::rerun-if-env-changed={VARIABLE}");
    let is_debug = env::var_os("CARGO_CFG_DEBUG_ASSERTIONS").is_some();
    let commit = match env::var(VARIABLE) {
        Ok(given) if !given.is_empty() => Some(given),
        _ if is_debug => None,
        _ => checked_out_commit(),
    };

    let version = env!("CARGO_PKG_VERSION");
    let (text, commit) = match commit {
        Some(commit) => (format!("{version} ({commit})"), commit),
        None => (version.to_owned(), "unknown".to_owned()),
    };
    println!("cargo::rustc-env=BUILT_VERSION={text}");
    println!("cargo::rustc-env=BUILT_COMMIT={commit}");
}

/// Returns `HEAD`, and tells Cargo which files move it.
fn checked_out_commit() -> Option<String> {
    for name in ["HEAD", "refs/heads", "reftable"] {
        let path = Path::new(ROOT).join(rev_parse(&["--git-path", name])?);
        // Cargo regards a missing file as changed at every build.
        if path.exists() {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    rev_parse(&["--verify", "HEAD"])
}

fn rev_parse(arguments: &[&str]) -> Option<String> {
    // Without `--git-dir`, sources that were unpacked inside another repository would get its commit.
    let output = Command::new("git")
        .args(["--git-dir=.git", "rev-parse"])
        .args(arguments)
        .current_dir(ROOT)
        .output()
        .ok()?;
    let printed = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| printed.trim().to_owned())
}
