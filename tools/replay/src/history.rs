//! Reads commits with the `git` program.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::rc::Rc;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use deployed::history::Evidence;
use deployed::{Index, OwnSources};
use model::{CommitId, RepoPath};
use toolchain::{Tool, Tools};

use crate::tree::Tree;

const REMOTE_BRANCHES: &str = "refs/remotes/origin/";

/// A commit with a parent.
pub(crate) struct Commit {
    pub(crate) id: CommitId,
    /// The first parent.
    pub(crate) parent: CommitId,
    pub(crate) subject: String,
}

/// A local repository, and the tree that was read last.
pub(crate) struct History<'a> {
    directory: PathBuf,
    /// Old and new texts, in turns.
    replacements: &'a [String],
    /// The lines of `git ls-tree`.
    listing: BTreeSet<String>,
    tree: Rc<Tree>,
}

impl<'a> History<'a> {
    pub(crate) fn open(directory: &Path, replacements: &'a [String]) -> Result<Self> {
        let absolute = directory.canonicalize();
        Ok(Self {
            directory: absolute.with_context(|| format!("cannot open {}", directory.display()))?,
            replacements,
            listing: BTreeSet::new(),
            tree: Rc::default(),
        })
    }

    /// Returns the last first-parent commits up to `newest`, oldest first.
    pub(crate) fn commits(
        &self,
        newest: &str,
        count: usize,
        skipped: &[String],
    ) -> Result<Vec<Commit>> {
        let mut arguments = vec!["log", "--first-parent", "--format=%H %P%x00%s"];
        let limit = format!("--max-count={count}");
        arguments.extend(skipped.is_empty().then_some(limit.as_str()));
        arguments.extend(["--end-of-options", newest, "--"]);

        let read = |line: &str| {
            let (ids, subject) = line.split_once('\0')?;
            let mut ids = ids.split(' ').map(|id| CommitId::new(id).ok());
            Some(Commit {
                id: ids.next()??,
                parent: ids.next()??,
                subject: subject.to_owned(),
            })
        };
        let log = self.output(&arguments)?;
        let commits = log.lines().filter_map(read);
        let taken = commits.filter(|it| !skipped.iter().any(|text| it.subject.contains(text)));
        let mut commits = Vec::from_iter(taken.take(count));
        commits.reverse();
        Ok(commits)
    }

    /// Returns the branch that is checked out.
    pub(crate) fn branch(&self) -> Result<String> {
        let name = self.output(&["symbolic-ref", "--short", "HEAD"]);
        let name = name.context("no branch is checked out; pass --branch")?;
        Ok(name.trim().to_owned())
    }

    /// Returns its directory and the URLs of its remotes, each of which may end in its name.
    pub(crate) fn names(&self) -> Result<Vec<String>> {
        let remotes = self.output(&["remote", "--verbose"])?;
        let urls = remotes.lines().flat_map(|it| it.split_whitespace().nth(1));
        let directory = self.directory.display().to_string();
        Ok(urls.map(str::to_owned).chain([directory]).collect())
    }

    /// Returns the files of a commit. Reads only those that differ from the last tree.
    pub(crate) fn tree(&mut self, commit: &CommitId) -> Result<Rc<Tree>> {
        let listed = self.output(&["ls-tree", "-r", "-z", "--full-tree", commit.as_str()])?;
        let listing = BTreeSet::from_iter(listed.split_terminator('\0').map(str::to_owned));
        if listing == self.listing {
            return Ok(Rc::clone(&self.tree));
        }

        let mut tree = Tree::clone(&self.tree);
        for (_, _, path) in self.listing.difference(&listing).filter_map(|it| entry(it)) {
            tree.remove(&path);
        }
        let mut reader = self.git(&["cat-file", "--batch"]);
        let mut reader = reader
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let mut requests = reader.stdin.take().context("git has no input")?;
        let mut answers = BufReader::new(reader.stdout.take().context("git has no output")?);
        for (mode, id, path) in listing.difference(&self.listing).filter_map(|it| entry(it)) {
            writeln!(requests, "{id}")?;
            let bytes = read_blob(&mut answers);
            let bytes = bytes.with_context(|| format!("cannot read {path} of {commit}"))?;
            match mode {
                "120000" => tree.link(&path, &String::from_utf8_lossy(&bytes)),
                _ => tree.put(&path, self.replaced(bytes)),
            }
        }
        drop(requests);
        reader.wait()?;

        (self.listing, self.tree) = (listing, Rc::new(tree));
        Ok(Rc::clone(&self.tree))
    }

    /// Reads the history up to a commit as `init` does. Only Git gives the appliers.
    pub(crate) fn evidence(&mut self, commit: &CommitId, sources: &OwnSources) -> Result<Evidence> {
        let files = self.tree(commit)?;
        let tree = files.as_file_tree();
        let mut program = helm_runner::Runner::new(helm_runner::Settings {
            program: Some(Tools::ensure(&[Tool::Helm])?.path(Tool::Helm)?.to_owned()),
            ..helm_runner::Settings::default()
        });
        let mut charts = helm::ParentCharts(&mut program);
        let readers =
            Index::default().readers(tree, &Arc::default(), sources, Some(&mut charts))?;

        let has_remote = !self
            .output(&["for-each-ref", "--count=1", REMOTE_BRANCHES])?
            .is_empty();
        let branches = if has_remote {
            REMOTE_BRANCHES
        } else {
            "refs/heads/"
        };
        let git = |arguments: &[&str]| self.output(arguments).map_err(|it| it.to_string());
        Evidence::read(&git, (commit.as_str(), Some(branches)), tree, &readers)
            .map_err(anyhow::Error::msg)
    }

    fn replaced(&self, bytes: Vec<u8>) -> Vec<u8> {
        let replace = |text: String, pair: &[String]| text.replace(&pair[0], &pair[1]);
        match String::from_utf8(bytes) {
            Ok(text) => self.replacements.chunks(2).fold(text, replace).into_bytes(),
            Err(binary) => binary.into_bytes(),
        }
    }

    fn git(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("git");
        command.current_dir(&self.directory).args(arguments);
        // A partial clone would fetch what it lacks.
        command.env("GIT_NO_LAZY_FETCH", "1");
        command
    }

    fn output(&self, arguments: &[&str]) -> Result<String> {
        let output = self.git(arguments).output().context("cannot run git")?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "git: {}", error.trim());
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

/// Returns the mode, id and path of a file or a link.
fn entry(line: &str) -> Option<(&str, &str, RepoPath)> {
    let (fields, path) = line.split_once('\t')?;
    let (mode, id) = fields.split_once(" blob ")?;
    Some((mode, id, RepoPath::new(path).ok()?))
}

fn read_blob(answers: &mut impl BufRead) -> Result<Vec<u8>> {
    let mut header = String::new();
    answers.read_line(&mut header)?;
    let size = header.split_whitespace().nth(2);
    let mut bytes = vec![0; size.context("it is missing")?.parse::<usize>()? + 1];
    Read::read_exact(answers, &mut bytes)?;
    bytes.pop();
    Ok(bytes)
}
