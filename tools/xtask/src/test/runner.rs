//! Builds the test binaries and runs them, with a time limit for each test.
//!
//! The test harness reports a test that has been running for a minute. From then on its time is counted here, and at
//! the limit the binary is killed and the test fails by name. Tests of one binary stay in one process, so they can
//! share a control plane.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Deserializer, Value};
use toolchain::expected_failures::ExpectedFailures;
use toolchain::repository::cargo;

use super::durations::Results;
use super::expected::ListedTests;
use crate::tally::Tally;

const SLOW_NOTICE: &str = " has been running for over 60 seconds";
const SLOW_AFTER: Duration = Duration::from_secs(60);

/// The unit tests of one package, or one of its integration test targets.
pub(super) struct TestBinary {
    /// The name of the package's directory.
    pub(super) package: String,
    pub(super) is_unit: bool,
    pub(super) directory: PathBuf,
    path: PathBuf,
}

/// How a test binary is run.
pub(super) struct Run {
    /// Filters and flags for the test harness.
    pub(super) arguments: Vec<String>,
    pub(super) environment: Vec<(&'static str, String)>,
    /// At least two: with one thread the harness does not report slow tests.
    pub(super) threads: usize,
    pub(super) time_limit: Duration,
    /// Whether output is printed as it comes, or in one piece so that two binaries do not mix theirs.
    pub(super) streams: bool,
}

/// Builds every binary and test binary of the workspace.
pub(super) fn build() -> Result<Vec<TestBinary>> {
    let output = cargo()
        .args(["build", "--workspace", "--all-targets"])
        .arg("--message-format=json-render-diagnostics")
        .stderr(Stdio::inherit())
        .output()
        .context("cannot run cargo")?;
    ensure!(output.status.success(), "the workspace does not build");
    let mut binaries = Vec::new();
    for message in Deserializer::from_slice(&output.stdout).into_iter::<Value>() {
        let message = message.context("cargo printed something other than JSON")?;
        let (Some(path), Some(manifest), true) = (
            message["executable"].as_str(),
            message["manifest_path"].as_str(),
            message["profile"]["test"] == true,
        ) else {
            continue;
        };
        let directory = Path::new(manifest).parent().context("no directory")?;
        let package = directory.file_name().context("no directory name")?;
        binaries.push(TestBinary {
            package: package.to_string_lossy().into_owned(),
            is_unit: message["target"]["kind"][0] != "test",
            directory: directory.to_owned(),
            path: path.into(),
        });
    }
    binaries.sort_by(|a, b| (&a.package, a.is_unit).cmp(&(&b.package, b.is_unit)));
    Ok(binaries)
}

impl TestBinary {
    /// Returns the names of the tests that these filters and flags select.
    pub(super) fn list(&self, arguments: &[&str]) -> Result<Vec<String>> {
        let listed = Command::new(&self.path)
            .arg("--list")
            .args(arguments)
            .output()
            .with_context(|| format!("cannot run {}", self.path.display()))?;
        let listed = String::from_utf8_lossy(&listed.stdout);
        let names = listed
            .lines()
            .filter_map(|line| line.strip_suffix(": test"));
        Ok(names.map(str::to_owned).collect())
    }

    /// Runs the tests and counts their results. A binary that dies or is killed counts as one failed test.
    pub(super) fn run(&self, run: &Run, tally: &mut Tally) -> Result<()> {
        let list = ExpectedFailures::read()?;
        let mut listed = ListedTests::new(&list, &self.package);
        let (reader, writer) = io::pipe()?;
        let mut child = Command::new(&self.path)
            .args(&run.arguments)
            .arg(format!("--test-threads={}", run.threads))
            // Polling creates many errors, and capturing a backtrace for each is slow.
            .env("RUST_LIB_BACKTRACE", "0")
            .envs(run.environment.iter().cloned())
            .current_dir(&self.directory)
            .stdin(Stdio::null())
            .stdout(writer.try_clone()?)
            .stderr(writer)
            .spawn()
            .with_context(|| format!("cannot run {}", self.path.display()))?;
        let (sender, lines) = mpsc::channel();
        // Never joined: a process that a test left behind may keep the pipe open.
        thread::spawn(move || {
            let mut read = BufReader::new(reader).split(b'\n').map_while(Result::ok);
            read.try_for_each(|line| sender.send(String::from_utf8_lossy(&line).into_owned()))
        });
        let kind = if self.is_unit { "unit" } else { "integration" };
        let mut output = format!("-- {} ({kind} tests)\n", self.package);
        let mut slow = SlowTests::default();
        let (started, mut results) = (Instant::now(), Results::default());
        let failed_before = tally.failed;
        let mut has_totals = false;
        loop {
            match lines.recv_timeout(Duration::from_secs(1)) {
                Ok(line) => {
                    slow.read(&line, Instant::now());
                    tally.read(&line);
                    listed.read(&line);
                    has_totals |= line.starts_with("test result: ");
                    results.read(&line, started.elapsed());
                    if !run.streams && line.ends_with(" ... FAILED") {
                        println!("{}: {line}", self.package);
                    }
                    output.extend([&line, "\n"]);
                }
                Err(RecvTimeoutError::Timeout) if child.try_wait()?.is_none() => {}
                Err(_) => break,
            }
            if run.streams {
                print!("{}", std::mem::take(&mut output));
            }
            if let Some(name) = slow.take_overdue(run.time_limit, Instant::now()) {
                let limit = run.time_limit.as_secs();
                output += &format!("test {name} ... FAILED: still running after {limit} s\n");
                child.kill().context("cannot end a test binary")?;
            }
        }
        let status = child.wait().context("cannot wait for a test binary")?;
        if !status.success() && tally.failed == failed_before {
            output += &format!(
                "FAILED: the tests of {} ended with {status}\n",
                self.package
            );
            tally.failed += 1;
        }
        for (took, name) in results.durations(run.threads) {
            tally
                .durations
                .push((took, format!("{}: {name}", self.package)));
        }
        tally.read_failures(&output);
        // A binary that has died stays a failure, whichever tests have failed before.
        if has_totals {
            listed.correct(tally);
        }
        print!("{output}");
        Ok(())
    }
}

/// The tests that the harness has reported as slow and that have not ended, with the time of the report.
#[derive(Default)]
struct SlowTests(BTreeMap<String, Instant>);

impl SlowTests {
    fn read(&mut self, line: &str, now: Instant) {
        let slow = line.strip_suffix(SLOW_NOTICE);
        if let Some((_, name)) = slow.and_then(|start| start.rsplit_once("test ")) {
            self.0.insert(name.to_owned(), now);
        } else {
            self.0
                .retain(|name, _| !line.contains(&format!("test {name} ... ")));
        }
    }

    fn take_overdue(&mut self, limit: Duration, now: Instant) -> Option<String> {
        let is_overdue = |_: &String, reported: &mut Instant| now - *reported + SLOW_AFTER > limit;
        let overdue = self.0.extract_if(.., is_overdue).next();
        overdue.map(|(name, _)| name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_test_that_has_not_ended_at_the_limit_is_named() {
        let (start, limit) = (Instant::now(), Duration::from_secs(100));
        let after = |seconds| start + Duration::from_secs(seconds);
        let mut slow = SlowTests::default();
        slow.read("test a::hangs has been running for over 60 seconds", start);
        slow.read("test a::ends has been running for over 60 seconds", start);
        slow.read("test a::ends ... ok", after(10));
        assert_eq!(slow.take_overdue(limit, after(39)), None);
        let overdue = slow.take_overdue(limit, after(41));
        assert_eq!(overdue.as_deref(), Some("a::hangs"));
        assert_eq!(slow.take_overdue(limit, after(42)), None);
    }
}
