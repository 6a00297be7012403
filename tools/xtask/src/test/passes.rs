//! Remembers which suites have passed on a commit, so that `--long` resumes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use super::steps::Size;
use crate::build;

/// The results of the commit that was checked out when the run began.
pub(super) struct Passes {
    checkout: PathBuf,
    /// `None` with uncommitted changes, or without Git.
    commit: Option<String>,
    directory: PathBuf,
}

impl Passes {
    pub(super) fn of_checkout() -> Result<Self> {
        Ok(Self::new(
            toolchain::repository::root(),
            build::target_directory()?.join("passed"),
        ))
    }

    fn new(checkout: impl Into<PathBuf>, directory: PathBuf) -> Self {
        let checkout = checkout.into();
        Self {
            commit: clean_commit(&checkout),
            checkout,
            directory,
        }
    }

    /// Returns whether the suite has passed, and prints that.
    pub(super) fn skips(&self, suite: &str, size: Size) -> bool {
        let record = self.file(suite, size).filter(|file| file.exists());
        if let Some(file) = &record {
            println!(
                "== {suite} has passed on this commit; remove {} to repeat it",
                file.display()
            );
        }
        record.is_some()
    }

    /// A failure takes an earlier pass back.
    pub(super) fn record(&self, suite: &str, size: Size, has_passed: bool) -> Result<()> {
        let Some(file) = self.file(suite, size) else {
            return Ok(());
        };
        let written = match has_passed {
            true => fs::create_dir_all(&self.directory).and_then(|()| fs::write(&file, "")),
            false if file.exists() => fs::remove_file(&file),
            false => Ok(()),
        };
        written.with_context(|| format!("cannot update {}", file.display()))
    }

    fn file(&self, suite: &str, size: Size) -> Option<PathBuf> {
        let commit =
            clean_commit(&self.checkout).filter(|now| self.commit.as_ref() == Some(now))?;
        Some(
            self.directory
                .join(format!("{commit}-{suite}-{size:?}").to_lowercase()),
        )
    }
}

fn clean_commit(checkout: &Path) -> Option<String> {
    git(checkout, "status --porcelain").filter(String::is_empty)?;
    git(checkout, "rev-parse HEAD")
}

fn git(checkout: &Path, arguments: &str) -> Option<String> {
    let output = Command::new("git")
        .args(arguments.split(' '))
        .current_dir(checkout)
        .output()
        .ok()?;
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_counts_for_its_size_and_unchanged_commit_until_a_failure() -> Result<()> {
        let directory = tempfile::tempdir()?;
        let checkout = directory.path();
        let commit =
            "-c user.name=a -c user.email=a@example.com commit --no-gpg-sign --allow-empty -m a";
        git(checkout, "init")
            .and(git(checkout, commit))
            .context("git")?;
        let passes = || Passes::new(checkout, checkout.join(".git/passed"));

        for has_passed in [true, false, true] {
            passes().record("flux", Size::Short, has_passed)?;
            assert_eq!(passes().skips("flux", Size::Short), has_passed);
        }
        assert!(!passes().skips("flux", Size::Full));

        fs::write(checkout.join("new"), "")?;
        assert!(!passes().skips("flux", Size::Short));
        git(checkout, "add new")
            .and(git(checkout, commit))
            .context("git")?;
        assert!(!passes().skips("flux", Size::Short));
        Ok(())
    }
}
