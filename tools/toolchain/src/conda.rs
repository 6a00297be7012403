//! Installs packages from conda-forge with micromamba.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::{lock, tail};

/// Creates the environment `prefix`, unless it has exactly these packages already.
pub(crate) fn install(micromamba: Option<&Path>, prefix: &Path, packages: &[&str]) -> Result<()> {
    let _lock = lock(prefix)?;
    // Written last, so that an interrupted installation is repeated.
    let (stamp, names) = (prefix.join("packages"), packages.join(" "));
    if fs::read_to_string(&stamp).is_ok_and(|installed| installed == names) {
        return Ok(());
    }
    let micromamba = micromamba.with_context(|| {
        format!("micromamba is needed to install {names} from conda-forge: put it on PATH")
    })?;
    if prefix.exists() {
        fs::remove_dir_all(prefix)
            .with_context(|| format!("cannot remove {}", prefix.display()))?;
    }
    let output = Command::new(micromamba)
        .args(["create", "--yes", "--quiet"])
        .args(["--override-channels", "--channel", "conda-forge"])
        .arg("--prefix")
        .arg(prefix)
        .args(packages)
        .stdin(Stdio::null())
        .output()
        .context("cannot run micromamba")?;
    ensure!(
        output.status.success(),
        "micromamba could not install {names}: {}",
        tail(&String::from_utf8_lossy(&output.stderr), 5)
    );
    fs::write(&stamp, names).with_context(|| format!("cannot write {}", stamp.display()))
}
