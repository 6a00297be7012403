//! Asks Git about the checkout.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

/// Returns what the command prints. Dates are in UTC.
pub(super) fn output(checkout: &Path, arguments: &[&str]) -> Result<String> {
    let output = Command::new("git")
        .args(arguments)
        .env("TZ", "UTC")
        .current_dir(checkout)
        .output()
        .context("cannot run git")?;
    ensure!(
        output.status.success(),
        "git {} has failed: {}",
        arguments.join(" "),
        String::from_utf8_lossy(&output.stderr).trim()
    );
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
