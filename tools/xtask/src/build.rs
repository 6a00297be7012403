//! Builds the Rust workspace and the Go tools at the same time.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::{env, fs, thread};

use anyhow::{Context, Result, anyhow, ensure};
use toolchain::repository::cargo;
use toolchain::{Tool, Tools};

/// Makes Cargo resolve features as it does for the tests, so that nothing is built twice. There are no examples, but
/// asking for them activates the dev-dependencies' features.
pub(crate) const TEST_FEATURES: [&str; 2] = ["--workspace", "--examples"];
/// The programs that a build of the operator needs, and their Debian packages.
pub(crate) const COMPILERS: [(&str, &str); 2] = [("cc", "gcc"), ("make", "make")];

/// Prints where `tools` come from, and runs `rust` while the missing ones are built.
///
/// Builds nothing if one of the `prerequisites` has failed or Go is needed and missing, and reports all of that at once.
pub(crate) fn with_tools<T>(
    tools: &[Tool],
    mut prerequisites: Vec<Result<()>>,
    rust: impl FnOnce() -> Result<T>,
) -> Result<T> {
    let from_source = Tools::announce(tools)?;
    prerequisites.push(toolchain::check_go(&from_source));
    let errors = prerequisites.into_iter().filter_map(Result::err);
    let errors: Vec<String> = errors.map(|error| format!("{error:#}")).collect();
    ensure!(errors.is_empty(), "{}", errors.join("\n"));
    thread::scope(|scope| {
        let go = scope.spawn(|| Tools::pinned(&from_source));
        let built = rust();
        go.join()
            .map_err(|_| anyhow!("the build of the Go tools panicked"))??;
        built
    })
}

/// Prints where `tools` come from, and builds the missing ones.
pub(crate) fn tools(tools: &[Tool]) -> Result<Tools> {
    Tools::announce(tools)?;
    Tools::ensure(tools)
}

/// Builds these binaries of the workspace and nothing else.
pub(crate) fn binaries(names: &[&str]) -> Result<()> {
    let selected = names.iter().map(|name| format!("--bin={name}"));
    succeeds(cargo().arg("build").args(TEST_FEATURES).args(selected))
}

/// Replaces this process with a binary of the workspace, and returns only on failure.
pub(crate) fn exec(binary: &str, arguments: impl Iterator<Item = OsString>) -> Result<ExitCode> {
    let path = env::current_exe()?.with_file_name(binary);
    let error = Command::new(&path).args(arguments).exec();
    Err(error).with_context(|| format!("cannot run {}", path.display()))
}

/// Returns `binary`, or else makes a release build of the product.
pub(crate) fn binary_or_release(binary: Option<&Path>) -> Result<PathBuf> {
    if let Some(binary) = binary {
        return Ok(binary.to_owned());
    }
    cargo_succeeds(&["build", "--locked", "--release", "-p", "gitops-reverser"])?;
    Ok(target_directory()?.join("release/gitops-reverser"))
}

pub(crate) fn target_directory() -> Result<PathBuf> {
    let xtask = env::current_exe()?;
    let target = xtask.ancestors().nth(2).context("no target directory")?;
    Ok(target.to_owned())
}

/// Calls `work` with the empty directory `target/NAME`, which is kept only after a failure.
pub(crate) fn with_scratch(name: &str, work: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
    let scratch = target_directory()?.join(name);
    let failed = || format!("cannot remove {}", scratch.display());
    if scratch.exists() {
        fs::remove_dir_all(&scratch).with_context(failed)?;
    }
    fs::create_dir(&scratch).with_context(|| format!("cannot create {}", scratch.display()))?;
    work(&scratch)?;
    fs::remove_dir_all(&scratch).with_context(failed)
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
