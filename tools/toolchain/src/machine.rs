//! Programs that come from the machine's package manager.

use std::env;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

/// The program that Debian's packages ask before they start a service.
const SERVICE_POLICY: &str = "/usr/sbin/policy-rc.d";
const NO_SERVICES: &str =
    "#!/bin/sh\n# Written by `cargo xtask` for one package installation.\nexit 101\n";

/// Fails with one line that names every missing program and its Debian package.
pub fn require(programs: &[(&str, &str)]) -> Result<()> {
    let missing = programs.iter().filter(|(name, _)| find(name).is_none());
    let (names, packages): (Vec<&str>, Vec<&str>) = missing.copied().unzip();
    ensure!(
        names.is_empty(),
        "not installed: {}; on Debian, run `apt-get install {}`",
        names.join(", "),
        packages.join(" ")
    );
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
    let missing = programs.iter().filter(|(name, _)| find(name).is_none());
    let packages: Vec<&str> = missing.map(|(_, package)| *package).collect();
    if !packages.is_empty() && is_root() && apt_get(&["update"]) {
        let install = ["install", "-y", "--no-install-recommends"];
        without_services(Path::new(SERVICE_POLICY), || {
            apt_get(&[&install[..], &packages].concat());
        })?;
    }
    require(programs)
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
    fn every_missing_program_is_named() {
        let error = require(&[("absent-a", "a"), ("sh", "dash"), ("absent-b", "b")]).unwrap_err();
        assert_eq!(
            error.to_string(),
            "not installed: absent-a, absent-b; on Debian, run `apt-get install a b`"
        );
    }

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
