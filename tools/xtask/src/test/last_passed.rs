//! Keeps `tests/last-passed.txt`: the last result of each shard, with its commit and duration.
//!
//! A result is recorded only if the checkout equals one commit from the start of the run to the end of the shard. That
//! file itself does not count, so committing it makes no shard due again.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, fs};

use anyhow::{Context, Result, bail};

use super::steps::Size;
use super::{git, suites};

const FILE: &str = "tests/last-passed.txt";
const HEADER: &str = "\
# The last result of each shard. `cargo xtask test` writes this file; commit it.
#
#   SHARD  passed|failed  COMMIT  TIME OF THAT COMMIT  short|full  MINUTES
";

pub(super) struct LastPassed {
    checkout: PathBuf,
    /// As the run began. `None` with uncommitted changes, or without Git.
    commit: Option<Commit>,
    results: BTreeMap<String, Outcome>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Commit {
    id: String,
    /// In a form that sorts.
    time: String,
}

#[derive(Debug)]
pub(super) struct Outcome {
    has_passed: bool,
    commit: Commit,
    size: Size,
    minutes: u64,
}

impl LastPassed {
    pub(super) fn read(checkout: &Path) -> Result<Self> {
        let text = fs::read_to_string(checkout.join(FILE));
        let text = text.with_context(|| format!("cannot read {FILE}"))?;
        let mut results = BTreeMap::new();
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let parsed = parse(line).with_context(|| format!("{FILE} has a bad line: {line}"))?;
            results.extend(parsed);
        }
        Ok(Self {
            checkout: checkout.to_owned(),
            commit: clean_commit(checkout),
            results,
        })
    }

    pub(super) fn outcome(&self, shard: &str) -> Option<&Outcome> {
        self.results.get(shard)
    }

    /// Returns a key that sorts failed shards first, then those that have never run, then the oldest passes.
    pub(super) fn age(&self, shard: &str) -> (bool, &str) {
        match self.outcome(shard) {
            Some(outcome) => (outcome.has_passed, &outcome.commit.time),
            None => (true, ""),
        }
    }

    pub(super) fn has_passed_on_this_commit(&self, shard: &str, size: Size) -> bool {
        self.outcome(shard).is_some_and(|outcome| {
            let is_current = self.commit.as_ref() == Some(&outcome.commit);
            outcome.has_passed && is_current && outcome.size >= size
        })
    }

    pub(super) fn record(
        &mut self,
        shard: &str,
        size: Size,
        has_passed: bool,
        took: Duration,
    ) -> Result<()> {
        let now = clean_commit(&self.checkout);
        let Some(commit) = now.filter(|now| self.commit.as_ref() == Some(now)) else {
            println!("{FILE} does not get this result, because the checkout is not one commit");
            return Ok(());
        };
        let outcome = Outcome {
            has_passed,
            commit,
            size,
            minutes: took.as_secs().div_ceil(60),
        };
        self.results.insert(shard.to_owned(), outcome);
        fs::write(self.checkout.join(FILE), self.to_string())
            .with_context(|| format!("cannot write {FILE}"))
    }
}

impl fmt::Display for LastPassed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(HEADER)?;
        for shard in suites::ALL {
            match self.outcome(shard.name) {
                Some(outcome) => writeln!(f, "{:<28} {outcome}", shard.name)?,
                None => writeln!(f, "{:<28} never", shard.name)?,
            }
        }
        Ok(())
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let result = if self.has_passed { "passed" } else { "failed" };
        let size = match self.size {
            Size::Short => "short",
            Size::Full => "full",
        };
        let Commit { id, time } = &self.commit;
        write!(f, "{result} {id} {time} {size} {}", self.minutes)
    }
}

fn parse(line: &str) -> Result<Option<(String, Outcome)>> {
    let words: Vec<&str> = line.split_whitespace().collect();
    match words[..] {
        [] | [_, "never"] => Ok(None),
        [
            shard,
            result @ ("passed" | "failed"),
            id,
            time,
            size @ ("short" | "full"),
            minutes,
        ] => {
            let outcome = Outcome {
                has_passed: result == "passed",
                commit: Commit {
                    id: id.to_owned(),
                    time: time.to_owned(),
                },
                size: if size == "full" {
                    Size::Full
                } else {
                    Size::Short
                },
                minutes: minutes.parse()?,
            };
            Ok(Some((shard.to_owned(), outcome)))
        }
        _ => bail!("expected `SHARD never`, or the six columns of the file's header"),
    }
}

/// Returns the last commit that has changed another file than [`FILE`], unless such a file has changed since.
fn clean_commit(checkout: &Path) -> Option<Commit> {
    let other_files = format!(":!{FILE}");
    let uncommitted = git::output(checkout, &["status", "--porcelain", &other_files]);
    uncommitted.ok().filter(String::is_empty)?;

    let date = "--date=format-local:%Y-%m-%dT%H:%MZ";
    let log = ["log", "-1", "--format=%H %cd", date, "--", &other_files];
    let printed = git::output(checkout, &log).ok()?;
    let (id, time) = printed.split_once(' ')?;
    Some(Commit {
        id: id.get(..8)?.to_owned(),
        time: time.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(checkout: &Path) -> Result<()> {
        let commit = "-c user.name=a -c user.email=a@example.com commit --no-gpg-sign -m a";
        git::output(checkout, &["add", "."])?;
        git::output(checkout, &Vec::from_iter(commit.split(' '))).map(drop)
    }

    #[test]
    fn a_pass_counts_for_its_size_and_commit_until_a_failure() -> Result<()> {
        let directory = tempfile::tempdir()?;
        let checkout = directory.path();
        git::output(checkout, &["init"])?;
        fs::create_dir(checkout.join("tests"))?;
        fs::write(checkout.join(FILE), "")?;
        fs::write(checkout.join("code"), "1")?;
        commit(checkout)?;
        let read = || LastPassed::read(checkout);
        let record = |has_passed| read()?.record("soak", Size::Short, has_passed, Duration::ZERO);
        let is_current = |size| anyhow::Ok(read()?.has_passed_on_this_commit("soak", size));

        for has_passed in [true, false, true] {
            record(has_passed)?;
            assert_eq!(is_current(Size::Short)?, has_passed);
            assert_eq!(read()?.age("soak") > read()?.age("fuzz"), has_passed);
        }
        assert!(!is_current(Size::Full)?);
        commit(checkout)?;
        assert!(is_current(Size::Short)?);

        fs::write(checkout.join("code"), "2")?;
        assert!(!is_current(Size::Short)?);
        record(true)?;
        commit(checkout)?;
        assert!(!is_current(Size::Short)?);
        Ok(())
    }

    #[test]
    fn the_file_lists_every_shard() -> Result<()> {
        let root = toolchain::repository::root();
        let expected = LastPassed::read(&root)?.to_string();
        let is_complete = fs::read_to_string(root.join(FILE))? == expected;
        assert!(is_complete, "{FILE} must be:\n{expected}");
        Ok(())
    }
}
