//! `cargo xtask demo`: builds what the demo runs, and starts it.

// Shared as a file, so that `--help` and usage errors need no build of the demo.
#[path = "../../demo/src/arguments.rs"]
mod arguments;

use std::env;
use std::process::ExitCode;

use anyhow::Result;
use toolchain::machine;

pub(crate) use self::arguments::Arguments;
use crate::build;

pub(crate) fn run(arguments: &Arguments) -> Result<ExitCode> {
    arguments.check_files()?;
    let (mut binaries, mut programs) = (vec!["demo"], vec![("git", "git")]);
    if arguments.program.is_none() {
        binaries.push("gitops-reverser");
        programs.extend(build::COMPILERS);
    }
    if !arguments.no_build {
        let prerequisites = vec![machine::require(&programs)];
        build::with_tools(arguments.tools(), prerequisites, || {
            build::binaries(&binaries)
        })?;
    }
    build::exec("demo", env::args_os().skip(2))
}
