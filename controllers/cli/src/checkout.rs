//! The working copy around a folder. Questions about it go to the user's `git`, which knows their configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, bail, ensure};
use model::{CommitId, Files, FolderPath, RepoPath};

use super::Problem;
use super::disk::check_folder;

/// A folder and its working copy.
#[derive(Clone)]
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
    pub(crate) fn git(&self, arguments: &[&str]) -> Result<String> {
        Ok(String::from_utf8_lossy(&self.git_bytes(arguments)?)
            .trim_end_matches('\n')
            .to_owned())
    }

    /// Runs `git` in the root, and returns its output.
    #[expect(
        clippy::disallowed_methods,
        reason = "only the command line runs git, never the operator"
    )]
    pub(crate) fn git_bytes(&self, arguments: &[&str]) -> Result<Vec<u8>> {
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
        Ok(output.stdout)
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

    pub(crate) fn has_commit(&self, commit: &CommitId) -> bool {
        // Unlike `cat-file`, this fetches nothing in a partial clone.
        let found = self.git(&[
            "rev-list",
            "--missing=allow-any",
            "--max-count=1",
            commit.as_str(),
        ]);
        found.is_ok_and(|found| found == commit.as_str())
    }

    /// Returns those files of the folder whose present state is not known to be committed.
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
        // The status omits files marked skip-worktree or assume-unchanged, which have another tag than H.
        let index = self.git(&["ls-files", "-v", "-z", "--", self.folder.as_str()])?;
        let unchecked: BTreeSet<_> = index
            .split('\0')
            .filter(|entry| !entry.starts_with('H'))
            .filter_map(|entry| entry.get(2..))
            .collect();
        files.retain(|file| changed.contains(file.as_str()) || unchecked.contains(file.as_str()));
        Ok(files)
    }

    /// Fails if a new file would replace another one, because the file system ignores case.
    pub(crate) fn check_case(&self, existing: &Files, edited: &[&RepoPath]) -> Result<()> {
        let new: Vec<_> = edited
            .iter()
            .copied()
            .filter(|path| existing.get(path).is_none())
            .collect();
        if new.is_empty() || !self.ignores_case() {
            return Ok(());
        }
        let mut taken = BTreeMap::new();
        existing.visit(|path, _| {
            taken.insert(path.as_str().to_lowercase(), path.clone());
        });
        for path in new {
            if let Some(other) = taken.insert(path.as_str().to_lowercase(), path.clone()) {
                bail!(
                    "nothing is written: {other} and {path} are one file on this file system; pull on a case-sensitive one, or leave an object out with -l"
                );
            }
        }
        Ok(())
    }

    fn ignores_case(&self) -> bool {
        let setting = self.git(&[
            "config",
            "--type=bool",
            "--default=false",
            "--get",
            "core.ignoreCase",
        ]);
        setting.map_or(cfg!(target_os = "macos"), |value| value == "true")
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::disk::Disk;

    const FILES: [&str; 3] = ["a.yaml", "b.yaml", "c.yaml"];

    fn git(checkout: &Checkout, command: &str) {
        checkout
            .git(&command.split(' ').collect::<Vec<_>>())
            .unwrap();
    }

    fn committed(root: &Path) -> Checkout {
        let checkout = Checkout {
            root: root.to_owned(),
            folder: FolderPath::root(),
            is_repository: true,
        };
        for file in FILES {
            fs::write(root.join(file), "").unwrap();
        }
        git(&checkout, "init");
        git(&checkout, "add --all");
        git(
            &checkout,
            "-c user.name=Ada -c user.email=ada@example.com commit --no-gpg-sign -m Add",
        );
        checkout
    }

    #[test]
    fn edits_that_git_is_told_to_overlook_are_uncommitted() {
        let root = tempfile::tempdir().unwrap();
        let checkout = committed(root.path());
        for (flag, file) in [("skip-worktree", "a.yaml"), ("assume-unchanged", "b.yaml")] {
            git(&checkout, &format!("update-index --{flag} {file}"));
            fs::write(root.path().join(file), "edited").unwrap();
        }
        let [a, b, c] = FILES.map(|file| RepoPath::new(file).unwrap());
        assert_eq!(checkout.uncommitted(vec![&a, &b, &c]).unwrap(), [&a, &b]);
    }

    #[test]
    fn names_that_differ_only_in_case_collide_where_case_is_ignored() {
        let root = tempfile::tempdir().unwrap();
        let checkout = committed(root.path());
        let disk = Disk::read(root.path()).unwrap();
        for (ignores_case, edited, collides) in [
            (true, ["a.yaml", "d.yaml"], false),
            (true, ["A.yaml", "d.yaml"], true),
            (true, ["D.yaml", "d.yaml"], true),
            (false, ["D.yaml", "d.yaml"], false),
        ] {
            git(&checkout, &format!("config core.ignoreCase {ignores_case}"));
            let paths = edited.map(|file| RepoPath::new(file).unwrap());
            let checked = checkout.check_case(disk.tree().files, &paths.each_ref());
            assert_eq!(checked.is_err(), collides, "{edited:?}");
        }
    }
}
