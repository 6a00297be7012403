//! Programs that come from the machine's package manager.

use std::env;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

/// The program that Debian's packages ask before they start a service.
const SERVICE_POLICY: &str = "/usr/sbin/policy-rc.d";
const NO_SERVICES: &str =
    "#!/bin/sh\n# Written by `cargo xtask` for one package installation.\nexit 101\n";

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
    install_all(&[(program, package)])?;
    find(program).with_context(|| format!("{program} has disappeared"))
}

/// Installs the Debian packages of those programs that are missing, if we are root. No service is started.
pub fn install_all(programs: &[(&str, &str)]) -> Result<()> {
    let missing = || programs.iter().filter(|(name, _)| find(name).is_none());
    let packages: Vec<&str> = missing().map(|(_, package)| *package).collect();
    if !packages.is_empty() && is_root() && apt_get(&["update"]) {
        let install = ["install", "-y", "--no-install-recommends"];
        without_services(Path::new(SERVICE_POLICY), || {
            apt_get(&[&install[..], &packages].concat());
        })?;
    }
    match missing().next() {
        Some((program, package)) => bail!("{program} is needed: install the package {package}"),
        None => Ok(()),
    }
}

/// Calls `install` while `policy` forbids packages to start services. The machine's own policy is put back afterwards.
fn without_services(policy: &Path, install: impl FnOnce()) -> Result<()> {
    let failed = || format!("cannot replace {}", policy.display());
    let saved = policy.with_extension("d.saved");
    // After an interrupted run, the policy is ours and the machine's is saved already.
    if fs::read(policy).is_ok_and(|present| present != NO_SERVICES.as_bytes()) {
        fs::rename(policy, &saved).with_context(failed)?;
    }
    fs::write(policy, NO_SERVICES).with_context(failed)?;
    fs::set_permissions(policy, Permissions::from_mode(0o755)).with_context(failed)?;
    install();
    if saved.exists() {
        fs::rename(&saved, policy).with_context(failed)
    } else {
        fs::remove_file(policy).with_context(failed)
    }
}

pub(crate) fn is_root() -> bool {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_are_forbidden_during_an_installation_and_the_policy_is_restored() {
        let policy = env::temp_dir().join(format!("policy-{}-rc.d", std::process::id()));
        let read = || fs::read_to_string(&policy).ok();
        let install = || assert_eq!(read().as_deref(), Some(NO_SERVICES));
        without_services(&policy, install).unwrap();
        assert_eq!(read(), None);
        fs::write(&policy, "exit 0").unwrap();
        without_services(&policy, install).unwrap();
        assert_eq!(read().as_deref(), Some("exit 0"));
        fs::remove_file(&policy).unwrap();
    }
}
