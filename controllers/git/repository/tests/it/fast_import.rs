//! Builds arbitrary histories on the server with one run of `git fast-import`.

use std::io::Write as _;
use std::process::{Command, Stdio};

use model::CommitId;

use crate::support::{Fixture, commit_id};

/// A stream of commits. Commit number `n` is the tip of the branch `cn`.
#[derive(Default)]
pub(crate) struct Import {
    stream: String,
    count: usize,
}

impl Import {
    /// Adds a commit with exactly these entries, and returns its number. Commit times repeat and run backwards.
    pub(crate) fn commit(&mut self, parents: &[usize], entries: &str) -> usize {
        let number = self.count;
        self.count += 1;
        let (mark, time) = (number + 1, 1_700_000_000 - number % 3 * 1_000_000);
        self.stream += &format!(
            "commit refs/heads/c{number}\nmark :{mark}\ncommitter Bob <bob@example.com> {time} +0000\n\
             data <<END\n{number}\nEND\n"
        );
        for (command, parent) in ["from", "merge"].into_iter().zip(parents) {
            self.stream += &format!("{command} :{}\n", parent + 1);
        }
        self.stream += &format!("deleteall\n{entries}\nget-mark :{mark}\n");
        number
    }

    /// Returns a server with the commits, and their ids by number.
    pub(crate) fn serve(self) -> (Fixture, Vec<CommitId>) {
        let fixture = Fixture::empty();
        let mut child = Command::new("git")
            .args(["--git-dir=.", "fast-import", "--quiet"])
            .current_dir(fixture.origin.path())
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut stdin = child.stdin.take().unwrap();
        stdin.write_all(self.stream.as_bytes()).unwrap();
        drop(stdin);
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success());
        let ids = String::from_utf8(output.stdout).unwrap();
        (fixture, ids.lines().map(commit_id).collect())
    }
}

pub(crate) fn entry(mode: &str, path: &str, content: &str) -> String {
    format!(
        "M {mode} inline {path}\ndata {}\n{content}\n",
        content.len()
    )
}

pub(crate) fn file(path: &str, content: &str) -> String {
    entry("100644", path, content)
}

pub(crate) fn submodule(path: &str, digit: &str) -> String {
    format!("M 160000 {} {path}\n", digit.repeat(40))
}
