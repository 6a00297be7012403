//! The working copy around a folder. Questions about it go to the user's `git`, which knows their configuration.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use model::{CommitId, FolderPath, RepoPath};

use super::Problem;
use super::disk::check_folder;

/// A folder and its working copy.
pub(crate) struct Checkout {
    /// The root of the working copy or, outside of one, the folder itself.
    pub(crate) root: PathBuf,
    pub(crate) folder: FolderPath,
    pub(crate) is_repository: bool,
}

impl Checkout {
    /// Finds the working copy of a directory, which need not exist yet.
    pub(crate) fn find(path: &Path) -> Result<Self, Problem> {
        let invalid = |problem: &dyn std::fmt::Display| format!("{}: {problem}", path.display());
        let absolute = std::path::absolute(path).map_err(|error| invalid(&error))?;
        let existing = absolute
            .ancestors()
            .find(|it| it.exists())
            .unwrap_or(&absolute);
        check_folder(existing)?;
        let mut directory = existing.canonicalize().map_err(|error| invalid(&error))?;
        directory.extend(absolute.components().skip(existing.components().count()));

        let repository = directory.ancestors().find(|it| it.join(".git").exists());
        let root = repository.unwrap_or(&directory);
        let folder = match directory.strip_prefix(root).ok().and_then(Path::to_str) {
            Some("") => FolderPath::root(),
            Some(below) => FolderPath::new(below).map_err(|error| invalid(&error))?,
            None => return Err(invalid(&"the path must be UTF-8").into()),
        };
        Ok(Self {
            root: root.to_owned(),
            folder,
            is_repository: repository.is_some(),
        })
    }

    /// Runs `git` in the root, and returns its output without the last line break.
    #[expect(
        clippy::disallowed_methods,
        reason = "only the command line runs git, never the operator"
    )]
    pub(crate) fn git(&self, arguments: &[&str]) -> Result<String> {
        ensure!(
            self.is_repository,
            "{} is not in a Git repository",
            self.root.display()
        );
        let output = Command::new("git")
            .args(["--no-optional-locks", "--literal-pathspecs"])
            .args(arguments)
            .current_dir(&self.root)
            .stdin(Stdio::null())
            .output()
            .context("cannot run git")?;
        ensure!(
            output.status.success(),
            "git {} failed: {}",
            arguments.first().unwrap_or(&""),
            String::from_utf8_lossy(&output.stderr).trim_end()
        );
        Ok(String::from_utf8_lossy(&output.stdout)
            .trim_end_matches('\n')
            .to_owned())
    }

    /// Returns the URLs of all remotes. They may contain credentials.
    pub(crate) fn remote_urls(&self) -> Vec<String> {
        let remotes = self.git(&["remote", "--verbose"]).unwrap_or_default();
        let urls = remotes
            .lines()
            .filter_map(|line| line.split_whitespace().nth(1));
        urls.map(str::to_owned).collect()
    }

    /// Returns whether the commit is known, and the tracked files below a folder are as it has them.
    pub(crate) fn matches(&self, commit: &CommitId, below: &FolderPath) -> bool {
        self.git(&["diff", "--quiet", commit.as_str(), "--", below.as_str()])
            .is_ok()
    }

    /// Returns those files of the folder whose present state is not committed.
    pub(crate) fn uncommitted<'a>(
        &self,
        mut files: Vec<&'a RepoPath>,
    ) -> Result<Vec<&'a RepoPath>> {
        if !self.is_repository || files.is_empty() {
            files.retain(|file| self.root.join(file.as_str()).exists());
            return Ok(files);
        }
        let status = self.git(&[
            "status",
            "--porcelain",
            "-z",
            "--no-renames",
            "--untracked-files=all",
            "--ignored",
            "--",
            self.folder.as_str(),
        ])?;
        let changed: BTreeSet<_> = status
            .split('\0')
            .filter_map(|entry| entry.get(3..))
            .collect();
        files.retain(|file| changed.contains(file.as_str()));
        Ok(files)
    }
}
