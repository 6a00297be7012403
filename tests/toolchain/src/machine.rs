//! Programs that come from the machine's package manager.

use std::env;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};

/// Programs that every build needs, and what to do when one is missing.
const PREREQUISITES: [(&str, &str); 4] = [
    (
        "go",
        "Go is not installed, and the control plane is built with it: install it from https://go.dev/dl",
    ),
    (
        "cc",
        "there is no C compiler (cc), and Rust links with it: install gcc or clang",
    ),
    (
        "make",
        "make is not installed, and the operator's allocator is built with it: install the package make",
    ),
    (
        "git",
        "git is not installed, and the Git server of the demo runs it: install the package git",
    ),
];

/// Fails with one line when Go, a C compiler, make or git is missing.
pub fn check_prerequisites() -> Result<()> {
    for (program, remedy) in PREREQUISITES {
        ensure!(find(program).is_some(), "{remedy}");
    }
    Ok(())
}

/// Finds a program on `PATH` or in the directories for system programs.
pub fn find(program: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path)
        .chain(["/usr/sbin", "/usr/local/sbin", "/sbin"].map(PathBuf::from))
        .map(|directory| directory.join(program))
        .find(|path| {
            path.metadata()
                .is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
        })
}

/// Finds a program, after installing its Debian package if it is missing and we are root.
pub fn install(program: &str, package: &str) -> Result<PathBuf> {
    if find(program).is_none() && is_root() && apt_get(&["update"]) {
        apt_get(&["install", "-y", package]);
    }
    find(program).with_context(|| format!("{program} is needed: install the package {package}"))
}

fn is_root() -> bool {
    let id = Command::new("id").arg("-u").output();
    id.is_ok_and(|id| id.stdout.trim_ascii() == b"0")
}

fn apt_get(arguments: &[&str]) -> bool {
    Command::new("apt-get")
        .args(arguments)
        .env("DEBIAN_FRONTEND", "noninteractive")
        .status()
        .is_ok_and(|status| status.success())
}
