//! `cargo xtask test`: every check and test, from a bare machine to one line of totals.
//!
//! `runner` builds and runs the test binaries with a time limit for each test, `suites` lists what is too slow for
//! the default run, and `tally` adds up the results.

mod durations;
mod runner;
mod suites;
mod tally;

use std::process::{Command, ExitCode};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use clap::Args;
use toolchain::repository::{cargo, root};
use toolchain::{Tool, Tools, machine};

use self::runner::{Run, TestBinary};
use self::suites::Suite;
use self::tally::Tally;
use crate::build::{self, cargo_succeeds, succeeds};

/// The packages whose tests run the whole product and therefore mostly wait.
const END_TO_END: [&str; 3] = ["e2e", "codegen", "demo"];
/// How many tests of one binary run at the same time. More than there are cores, because most of them wait, but few
/// enough that the API servers of two cores still answer in time.
const END_TO_END_THREADS: usize = 4;
const OTHER_THREADS: usize = 3;
const SLOWEST_SHOWN: usize = 20;
/// How long one test of the default run may take before it fails.
const TIME_LIMIT: Duration = Duration::from_mins(15);

/// Run every check and every test, with all set-up.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Run only this slow suite; may be repeated.
    #[arg(long, value_name = "NAME", value_parser = suites::parser(), conflicts_with_all = ["long", "filter"])]
    suite: Vec<&'static Suite>,
    /// Run the default tests and then every slow suite.
    #[arg(long, conflicts_with = "filter")]
    long: bool,
    /// Run only the tests whose names contain this, and none of the other checks.
    filter: Option<String>,
}

impl Arguments {
    fn runs_checks(&self) -> bool {
        self.suite.is_empty() && self.filter.is_none()
    }

    fn suites(&self) -> impl Iterator<Item = &'static Suite> {
        let all = suites::ALL.iter().filter(|_| self.long);
        all.chain(self.suite.iter().copied())
    }
}

pub(crate) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let mut report = Report::default();
    let mut binaries = Vec::new();
    let built = report.stage("build", |_| {
        binaries = set_up_and_build(arguments)?;
        Ok(())
    });
    if built {
        if arguments.suite.is_empty() {
            default_run(&binaries, arguments.filter.as_deref(), &mut report);
        }
        for suite in arguments.suites() {
            report.stage(suite.name, |tally| suite.run(&binaries, tally));
        }
    }
    report.print(arguments.long || !arguments.suite.is_empty());
    Ok(if report.tally.failed == 0 {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn set_up_and_build(arguments: &Arguments) -> Result<Vec<TestBinary>> {
    let mut prerequisites = vec![machine::install_all(&programs(arguments))];
    // On Debian, its test unpacks it without root.
    if arguments.runs_checks() && machine::find("apt-get").is_none() {
        prerequisites.push(machine::require(&[("promtool", "prometheus")]));
    }
    let mut tools = Tool::ALL.to_vec();
    tools.retain(|tool| !tool.is_for_suite());
    tools.retain(|tool| *tool != Tool::Actionlint || arguments.runs_checks());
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
    if arguments.runs_checks() {
        programs.push(("shellcheck", "shellcheck"));
    }
    programs.extend(arguments.suites().flat_map(Suite::programs));
    programs
}

/// Runs the end-to-end tests, and in the time that they spend waiting all other tests and the linters.
fn default_run(binaries: &[TestBinary], filter: Option<&str>, report: &mut Report) {
    let run_all = |end_to_end: bool, threads: usize, tally: &mut Tally| {
        let run = Run {
            arguments: filter.map(str::to_owned).into_iter().collect(),
            environment: Vec::new(),
            threads,
            time_limit: TIME_LIMIT,
            streams: false,
        };
        let chosen = |binary: &&TestBinary| END_TO_END.contains(&&*binary.package) == end_to_end;
        let mut binaries = binaries.iter().filter(chosen);
        binaries.try_for_each(|binary| binary.run(&run, tally))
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
    report.stage("format", |_| {
        cargo_succeeds(&["fmt", "--all", "--check"])?;
        go_checks()
    });
    report.stage("shellcheck", |_| shellcheck());
    report.stage("actionlint", |_| actionlint());
    report.stage("clippy", |_| {
        let all = ["clippy", "--workspace", "--all-targets"];
        succeeds(cargo().args(all).args(["--", "-D", "warnings"]))
    });
    report.stage("docs", |_| {
        cargo_succeeds(&["test", "--workspace", "--doc", "--quiet"])?;
        succeeds(
            cargo()
                .arg("doc")
                .args(build::TEST_FEATURES)
                .args(["--lib", "--bins", "--no-deps", "--document-private-items"])
                .env("RUSTDOCFLAGS", "-D warnings"),
        )
    });
    report.stage("generated", |_| {
        let codegen = std::env::current_exe()?.with_file_name("codegen");
        succeeds(Command::new(codegen).args(["generate", "--check"]))
            .context("run `cargo xtask generate --skip-recorded` and review what it changes")
    });
    report.stage("ignored", |_| suites::check_ignored_tests(binaries));
}

fn shellcheck() -> Result<()> {
    let scripts = [
        ".ci/run",
        "image/licenses.sh",
        "image/rootfs.sh",
        "tests/node/node.sh",
    ];
    succeeds(Command::new("shellcheck").args(scripts).current_dir(root()))
}

/// Checks the workflows, and their scripts with the shellcheck on `PATH`.
fn actionlint() -> Result<()> {
    let tools = Tools::ensure(&[Tool::Actionlint])?;
    let mut command = Command::new(tools.path(Tool::Actionlint)?);
    // Without arguments it fails in a copy of the sources that has no `.git`.
    for workflow in root().join(".github/workflows").read_dir()? {
        command.arg(workflow?.path());
    }
    succeeds(command.current_dir(root()))
}

/// Runs gofmt and `go vet` on the Go programs that are our own.
fn go_checks() -> Result<()> {
    let directory = root().join("tests");
    let unformatted = Command::new("gofmt").arg("-l").arg(&directory).output();
    let unformatted = unformatted.context("cannot run gofmt")?;
    anyhow::ensure!(
        unformatted.status.success() && unformatted.stdout.is_empty(),
        "run gofmt -w on {}",
        String::from_utf8_lossy(&unformatted.stdout)
    );
    for tool in [
        Tool::YamlOracle,
        Tool::KustomizeOracle,
        Tool::TemplateOracle,
        Tool::Informer,
    ] {
        succeeds(&mut toolchain::go_vet(tool)?)?;
    }
    Ok(())
}

#[derive(Default)]
struct Report {
    stages: Vec<(&'static str, Duration, bool)>,
    tally: Tally,
}

impl Report {
    /// Runs a stage and returns whether it succeeded; an error counts as one failed test.
    fn stage(&mut self, name: &'static str, run: impl FnOnce(&mut Tally) -> Result<()>) -> bool {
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

    fn add(&mut self, other: Self) {
        self.stages.extend(other.stages);
        self.tally.durations.extend(other.tally.durations);
        self.tally.failures.extend(other.tally.failures);
        self.tally.passed += other.tally.passed;
        self.tally.failed += other.tally.failed;
        self.tally.ignored += other.tally.ignored;
    }

    fn print(&self, ran_suites: bool) {
        println!("== slowest tests");
        let mut durations: Vec<_> = self.tally.durations.iter().collect();
        durations.sort();
        for (took, name) in durations.into_iter().rev().take(SLOWEST_SHOWN) {
            println!("{:>7.1} s  {name}", took.as_secs_f64());
        }
        for failure in &self.tally.failures {
            println!("== failed: {failure}");
        }
        println!("== summary");
        for (name, duration, succeeded) in &self.stages {
            let verdict = if *succeeded { "ok" } else { "FAILED" };
            println!("{name:<12} {:>7.1} s  {verdict}", duration.as_secs_f64());
        }
        if self.tally.ignored > 0 && !ran_suites {
            println!(
                "{} slow tests were left out: `--suite NAME` or `--long` runs them",
                self.tally.ignored
            );
        }
        println!("{} passed, {} failed", self.tally.passed, self.tally.failed);
    }
}
