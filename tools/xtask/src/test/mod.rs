//! `cargo xtask test`: the tests, from a bare machine to one line of totals.
//!
//! `runner` builds and runs the test binaries with a time limit for each test. `suites` lists the shards, which are too
//! slow for the default run, and `steps` runs them. `selection` turns the arguments into a run, from `changes`, `due` and
//! `last_passed`. `expected` compares results with the expected failures.

mod changes;
mod due;
mod durations;
mod expected;
mod git;
mod last_passed;
mod runner;
mod selection;
mod steps;
mod suites;

use std::process::{Command, ExitCode};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::builder::{PossibleValue, PossibleValuesParser};
use toolchain::repository::root;
use toolchain::{Tool, Tools, machine};

use self::last_passed::LastPassed;
use self::runner::{Run, TestBinary};
pub(crate) use self::selection::Arguments;
use self::selection::DefaultTests;
use self::steps::{Effort, Shard, Size, Step};
use crate::build::{self, cargo_succeeds, succeeds};
use crate::report::Report;
use crate::tally::Tally;

/// The packages whose tests run the whole product and therefore mostly wait.
const END_TO_END: [&str; 3] = ["e2e", "codegen", "demo"];
/// How many tests of one binary run at the same time. More than there are cores, because most of them wait, but few
/// enough that the API servers of two cores still answer in time.
const END_TO_END_THREADS: usize = 4;
const OTHER_THREADS: usize = 3;
/// How long one test of the default run may take before it fails.
const TIME_LIMIT: Duration = Duration::from_mins(15);

pub(crate) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let mut last_passed = LastPassed::read(&root())?;
    if arguments.list {
        list_shards(&last_passed);
        return Ok(ExitCode::SUCCESS);
    }
    let effort = arguments.effort()?;
    let default_tests = arguments.default_tests()?;
    let mut shards = arguments.shards(&last_passed, effort)?;

    let mut report = Report::default();
    // Compiling it would take a large part of the time that CI has.
    if arguments.is_plain() && !Tools::has_compiled(Tool::ArgoCd) {
        for shard in shards.extract_if(.., |shard| shard.needs(Tool::ArgoCd)) {
            report.omit(
                shard.name,
                "Argo CD is not compiled yet; `--gate` does that",
            );
        }
    }
    let mut binaries = Vec::new();
    let built = report.stage("build", |_| {
        let steps: Vec<&[Step]> = shards.iter().map(|shard| shard.steps).collect();
        binaries = set_up_and_build(&default_tests, &steps)?;
        Ok(())
    });
    if !built {
        return Ok(report.finish());
    }

    match &default_tests {
        DefaultTests::None => {}
        DefaultTests::All => default_run(&binaries, None, &mut report),
        DefaultTests::Matching(filter) => default_run(&binaries, Some(filter), &mut report),
        DefaultTests::OfCrates(crates) => {
            binaries.retain(|binary| crates.contains(&binary.package));
            report.stage("tests", |tally| {
                run_default_tests(&binaries, Kind::Other, None, tally)
            });
        }
    }
    for shard in shards {
        let started = Instant::now();
        let has_passed = report.stage(shard.name, |tally| {
            steps::run(shard.steps, &binaries, effort, tally)
        });
        if !arguments.is_plain() && has_its_own_cases(shard, effort) {
            last_passed.record(shard.name, effort.size, has_passed, started.elapsed())?;
        }
    }
    Ok(report.finish())
}

/// A result with other seeds or cases says nothing about the shard's own.
fn has_its_own_cases(shard: &Shard, effort: Effort) -> bool {
    if let Some(variable) = shard.overriding_variable() {
        println!("this result is not recorded, because {variable} is set");
        return false;
    }
    effort.seed_offset.is_none()
}

fn list_shards(last_passed: &LastPassed) {
    for shard in suites::ALL {
        println!("{}: {}", shard.name, shard.about);
        println!(
            "    tier:         {:?}, about {} min",
            shard.tier, shard.minutes
        );
        if !shard.crates.is_empty() {
            println!("    needed by:    {}", shard.crates.join(", "));
        }
        match last_passed.outcome(shard.name) {
            Some(outcome) => println!("    last result:  {outcome} min"),
            None => println!("    last result:  never"),
        }
    }
}

/// Measure with the fixtures of the tests.
#[derive(Debug, clap::Parser)]
#[command(bin_name = "cargo xtask bench", no_binary_name = true)]
pub(crate) struct Benchmarks {
    /// The measurement; may be repeated.
    #[arg(long, value_name = "NAME", value_parser = measurement_names(), required = true)]
    suite: Vec<String>,
}

fn measurement_names() -> PossibleValuesParser {
    let all = suites::BENCHMARKS.iter();
    PossibleValuesParser::new(
        all.map(|measurement| PossibleValue::new(measurement.name).help(measurement.about)),
    )
}

impl Benchmarks {
    pub(crate) fn run(self) -> Result<ExitCode> {
        let mut chosen = Vec::from_iter(suites::BENCHMARKS);
        chosen.retain(|measurement| self.suite.iter().any(|name| name == measurement.name));
        let steps: Vec<&[Step]> = chosen.iter().map(|measurement| measurement.steps).collect();
        let binaries = set_up_and_build(&DefaultTests::None, &steps)?;

        let effort = Effort {
            size: Size::Full,
            seed_offset: None,
        };
        let mut report = Report::default();
        for measurement in chosen {
            report.stage(measurement.name, |tally| {
                steps::run(measurement.steps, &binaries, effort, tally)
            });
        }
        Ok(report.finish())
    }
}

fn set_up_and_build(default_tests: &DefaultTests, steps: &[&[Step]]) -> Result<Vec<TestBinary>> {
    let runs_all = matches!(default_tests, DefaultTests::All);
    let mut prerequisites = vec![machine::install_all(&programs(steps))];
    // On Debian, its test unpacks it without root.
    if runs_all && machine::find("apt-get").is_none() {
        prerequisites.push(machine::require(&[("promtool", "prometheus")]));
    }
    let mut tools = Tool::ALL.to_vec();
    tools.retain(|tool| !tool.is_for_suite());
    tools.retain(|tool| *tool != Tool::Actionlint);
    tools.retain(|tool| runs_all || !suites::FLUX_TOOLS.contains(tool));
    build::with_tools(&tools, prerequisites, runner::build)
}

/// Returns the programs that this run needs from the machine, and their Debian packages.
fn programs(steps: &[&[Step]]) -> Vec<(&'static str, &'static str)> {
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
    programs.extend(steps.iter().copied().flat_map(steps::programs));
    programs
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    EndToEnd,
    Other,
}

/// Runs the end-to-end tests, and in the time that they spend waiting all other tests.
fn default_run(binaries: &[TestBinary], filter: Option<&str>, report: &mut Report) {
    thread::scope(|scope| {
        let end_to_end = scope.spawn(|| {
            let mut report = Report::default();
            report.stage("end to end", |tally| {
                run_default_tests(binaries, Kind::EndToEnd, filter, tally)
            });
            report
        });
        report.stage("tests", |tally| {
            run_default_tests(binaries, Kind::Other, filter, tally)
        });
        if filter.is_none() {
            checks(binaries, report);
        }
        match end_to_end.join() {
            Ok(ended) => report.add(ended),
            Err(panic) => std::panic::resume_unwind(panic),
        }
    });
}

fn run_default_tests(
    binaries: &[TestBinary],
    kind: Kind,
    filter: Option<&str>,
    tally: &mut Tally,
) -> Result<()> {
    let is_end_to_end = kind == Kind::EndToEnd;
    let is_chosen = |binary: &&TestBinary| END_TO_END.contains(&&*binary.package) == is_end_to_end;
    for binary in binaries.iter().filter(is_chosen) {
        let mut arguments = Vec::from_iter(filter.map(str::to_owned));
        if filter.is_none() && binary.package == "e2e" {
            let slow = suites::SLOW_END_TO_END;
            arguments.extend(slow.iter().map(|name| format!("--skip={name}")));
            tally.ignored += binary.list(slow)?.len() as u64;
        }
        let run = Run {
            arguments,
            environment: Vec::new(),
            threads: if is_end_to_end {
                END_TO_END_THREADS
            } else {
                OTHER_THREADS
            },
            time_limit: TIME_LIMIT,
            streams: false,
        };
        binary.run(&run, tally)?;
    }
    Ok(())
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
