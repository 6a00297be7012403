//! The stages of a run, and its summary.

use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::tally::Tally;

const SLOWEST_SHOWN: usize = 20;

#[derive(Default)]
pub(crate) struct Report {
    stages: Vec<(&'static str, Duration, bool)>,
    /// The stages that have not run, each with the reason.
    omitted: Vec<(&'static str, &'static str)>,
    tally: Tally,
}

impl Report {
    /// Runs a stage and returns whether it succeeded; an error counts as one failed test.
    pub(crate) fn stage(
        &mut self,
        name: &'static str,
        run: impl FnOnce(&mut Tally) -> Result<()>,
    ) -> bool {
        println!("== {name}");
        let started = Instant::now();
        let failed_before = self.tally.failed;
        if let Err(error) = run(&mut self.tally) {
            eprintln!("error: {name}: {error:#}");
            self.tally.failed += 1;
        }
        let succeeded = self.tally.failed == failed_before;
        self.stages.push((name, started.elapsed(), succeeded));
        succeeded
    }

    pub(crate) fn omit(&mut self, name: &'static str, reason: &'static str) {
        self.omitted.push((name, reason));
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.stages.extend(other.stages);
        self.tally.durations.extend(other.tally.durations);
        self.tally.failures.extend(other.tally.failures);
        self.tally.expected.extend(other.tally.expected);
        self.tally.passed += other.tally.passed;
        self.tally.failed += other.tally.failed;
        self.tally.ignored += other.tally.ignored;
    }

    pub(crate) fn has_passed(&self) -> bool {
        self.tally.failed == 0
    }

    /// Prints the summary.
    pub(crate) fn finish(&self) -> ExitCode {
        let has_tests = !self.tally.durations.is_empty();
        if has_tests {
            println!("== slowest tests");
        }
        let mut durations: Vec<_> = self.tally.durations.iter().collect();
        durations.sort();
        for (took, name) in durations.into_iter().rev().take(SLOWEST_SHOWN) {
            println!("{:>7.1} s  {name}", took.as_secs_f64());
        }
        for failure in &self.tally.expected {
            println!("== expected failure: {failure}");
        }
        for failure in &self.tally.failures {
            println!("== failed: {failure}");
        }
        println!("== summary");
        for (name, duration, succeeded) in &self.stages {
            let verdict = if *succeeded { "ok" } else { "FAILED" };
            println!("{name:<20} {:>7.1} s  {verdict}", duration.as_secs_f64());
        }
        for (name, reason) in &self.omitted {
            println!("{name:<20} omitted: {reason}");
        }
        if self.tally.ignored > 0 {
            println!(
                "{} slow tests belong to shards: `--list` says which tier runs each",
                self.tally.ignored
            );
        }
        if has_tests || !self.has_passed() {
            println!("{} passed, {} failed", self.tally.passed, self.tally.failed);
        }
        ExitCode::from(u8::from(!self.has_passed()))
    }
}
