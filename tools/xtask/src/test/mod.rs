//! `cargo xtask test`: the tests, from a bare machine to one line of totals.
//!
//! `runner` builds and runs the test binaries with a time limit for each test. `suites` lists what is too slow for
//! the default run, `steps` runs that, `expected` compares results with the expected failures, and `passes` lets `--long` resume.

mod durations;
mod expected;
mod passes;
mod runner;
mod steps;
mod suites;

use std::process::{Command, ExitCode};
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result};
use clap::Args;
use toolchain::{Tool, machine};

use self::passes::Passes;
use self::runner::{Run, TestBinary};
use self::steps::{Effort, Size, Suite};
use crate::build::{self, cargo_succeeds, succeeds};
use crate::report::Report;
use crate::tally::Tally;

/// The packages whose tests run the whole product and therefore mostly wait.
const END_TO_END: [&str; 3] = ["e2e", "codegen", "demo"];
/// How many tests of one binary run at the same time. More than there are cores, because most of them wait, but few
/// enough that the API servers of two cores still answer in time.
const END_TO_END_THREADS: usize = 4;
const OTHER_THREADS: usize = 3;
const DEFAULT_RUN: &str = "default";
/// How long one test of the default run may take before it fails.
const TIME_LIMIT: Duration = Duration::from_mins(15);

/// Run the tests, with all set-up.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Run only this slow suite; may be repeated.
    #[arg(long, value_name = "NAME", value_parser = steps::parser(suites::ALL), group = "slow", conflicts_with = "filter")]
    suite: Vec<&'static Suite>,
    /// Run the default tests and then every slow suite, except what has passed on this commit.
    #[arg(long, group = "slow", conflicts_with = "filter")]
    long: bool,
    /// Run the suites at their full sizes, which takes hours.
    #[arg(long, requires = "slow")]
    full: bool,
    /// Give the suites new seeds, to look for unknown failures. Without this, every run has the same cases.
    #[arg(long, requires = "slow")]
    new_seeds: bool,
    /// Run only the tests whose names contain this, and none of the other checks.
    filter: Option<String>,
}

impl Arguments {
    fn runs_checks(&self) -> bool {
        self.suite.is_empty() && self.filter.is_none()
    }

    fn effort(&self) -> Result<Effort> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
        Ok(Effort {
            size: if self.full { Size::Full } else { Size::Short },
            seed_offset: self.new_seeds.then_some(now),
        })
    }

    fn suites(&self) -> impl Iterator<Item = &'static Suite> {
        let all = suites::ALL.iter().filter(|_| self.long);
        all.chain(self.suite.iter().copied())
    }
}

pub(crate) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let passes = Passes::of_checkout()?;
    let mut report = Report::default();
    let mut binaries = Vec::new();
    let built = report.stage("build", |_| {
        binaries = set_up_and_build(arguments)?;
        Ok(())
    });
    if !built {
        return Ok(report.finish());
    }

    let is_due = |name, size| !(arguments.long && passes.skips(name, size));
    if arguments.suite.is_empty() && is_due(DEFAULT_RUN, Size::Short) {
        default_run(&binaries, arguments.filter.as_deref(), &mut report);
        if arguments.filter.is_none() {
            passes.record(DEFAULT_RUN, Size::Short, report.has_passed())?;
        }
    }
    let effort = arguments.effort()?;
    // A pass with new seeds says nothing about the fixed ones, and the reverse.
    let is_gate = !arguments.new_seeds;
    for suite in arguments.suites() {
        if is_gate && !is_due(suite.name, effort.size) {
            continue;
        }
        let has_passed = report.stage(suite.name, |tally| suite.run(&binaries, effort, tally));
        if is_gate {
            passes.record(suite.name, effort.size, has_passed)?;
        }
    }
    Ok(report.finish())
}

/// Measure with the fixtures of the tests.
#[derive(Debug, clap::Parser)]
#[command(bin_name = "cargo xtask bench", no_binary_name = true)]
pub(crate) struct Benchmarks {
    /// The measurement; may be repeated.
    #[arg(long, value_name = "NAME", value_parser = steps::parser(suites::BENCHMARKS), required = true)]
    suite: Vec<&'static Suite>,
}

impl Benchmarks {
    pub(crate) fn run(self) -> Result<ExitCode> {
        let arguments = Arguments {
            suite: self.suite,
            long: false,
            full: true,
            new_seeds: false,
            filter: None,
        };
        let effort = arguments.effort()?;
        let binaries = set_up_and_build(&arguments)?;
        let mut report = Report::default();
        for suite in arguments.suites() {
            report.stage(suite.name, |tally| suite.run(&binaries, effort, tally));
        }
        Ok(report.finish())
    }
}

fn set_up_and_build(arguments: &Arguments) -> Result<Vec<TestBinary>> {
    let mut prerequisites = vec![machine::install_all(&programs(arguments))];
    // On Debian, its test unpacks it without root.
    if arguments.runs_checks() && machine::find("apt-get").is_none() {
        prerequisites.push(machine::require(&[("promtool", "prometheus")]));
    }
    let mut tools = Tool::ALL.to_vec();
    tools.retain(|tool| !tool.is_for_suite());
    tools.retain(|tool| *tool != Tool::Actionlint);
    tools.retain(|tool| arguments.runs_checks() || !suites::FLUX_TOOLS.contains(tool));
    build::with_tools(&tools, prerequisites, runner::build)
}

/// Returns the programs that this run needs from the machine, and their Debian packages.
fn programs(arguments: &Arguments) -> Vec<(&'static str, &'static str)> {
    let mut programs = build::COMPILERS.to_vec();
    programs.extend([
        ("git", "git"),
        ("curl", "curl"),
        ("unshare", "util-linux"),
        ("sshd", "openssh-server"),
        ("ssh-keygen", "openssh-client"),
    ]);
    if machine::find("valkey-server").is_none() {
        programs.extend([
            ("redis-server", "redis-server"),
            ("redis-cli", "redis-tools"),
        ]);
    }
    programs.extend(arguments.suites().flat_map(Suite::programs));
    programs
}

/// Runs the end-to-end tests, and in the time that they spend waiting all other tests.
fn default_run(binaries: &[TestBinary], filter: Option<&str>, report: &mut Report) {
    let run_all = |end_to_end: bool, threads: usize, tally: &mut Tally| {
        let chosen = |binary: &&TestBinary| END_TO_END.contains(&&*binary.package) == end_to_end;
        binaries.iter().filter(chosen).try_for_each(|binary| {
            let mut arguments = Vec::from_iter(filter.map(str::to_owned));
            if filter.is_none() && binary.package == "e2e" {
                arguments.extend(
                    suites::SLOW_END_TO_END
                        .iter()
                        .map(|name| format!("--skip={name}")),
                );
                tally.ignored += binary.list(suites::SLOW_END_TO_END)?.len() as u64;
            }
            let run = Run {
                arguments,
                environment: Vec::new(),
                threads,
                time_limit: TIME_LIMIT,
                streams: false,
            };
            binary.run(&run, tally)
        })
    };
    thread::scope(|scope| {
        let end_to_end = scope.spawn(|| {
            let mut report = Report::default();
            report.stage("end to end", |tally| {
                run_all(true, END_TO_END_THREADS, tally)
            });
            report
        });
        report.stage("tests", |tally| run_all(false, OTHER_THREADS, tally));
        if filter.is_none() {
            checks(binaries, report);
        }
        match end_to_end.join() {
            Ok(ended) => report.add(ended),
            Err(panic) => std::panic::resume_unwind(panic),
        }
    });
}

fn checks(binaries: &[TestBinary], report: &mut Report) {
    report.stage("doc tests", |_| {
        cargo_succeeds(&["test", "--workspace", "--doc", "--quiet"])
    });
    report.stage("generated", |_| {
        let codegen = std::env::current_exe()?.with_file_name("codegen");
        succeeds(Command::new(codegen).args(["generate", "--check"]))
            .context("run `cargo xtask generate --skip-recorded` and review what it changes")
    });
    report.stage("ignored", |_| steps::check_ignored_tests(binaries));
    report.stage("expected", |_| expected::check_names(binaries));
}
