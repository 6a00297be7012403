//! Runs the steps of a shard.

use std::path::Path;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Result, ensure};
use toolchain::Tool;

use self::Step::{Benchmark, Call, Program, Properties, Scenarios, Tests, Tools, UnitTestsOf};
use super::runner::{Run, TestBinary};
use super::{END_TO_END_THREADS, suites};
use crate::build;
use crate::tally::Tally;

/// How long one test of a suite may take before it fails.
const TIME_LIMIT: Duration = Duration::from_mins(90);
/// Only a [`Benchmark`] step runs a test with this in its name.
const BENCHMARK: &str = "::benchmark_";

/// A suite, or a part of one that would take more than 15 minutes.
#[derive(Debug)]
pub(super) struct Shard {
    /// `SUITE` or `SUITE/PART`.
    pub(super) name: &'static str,
    pub(super) about: &'static str,
    pub(super) tier: Tier,
    /// An estimate for the short size on two idle cores.
    pub(super) minutes: u64,
    /// A change of one of these needs the shard. See [`super::changes`] for the names.
    pub(super) crates: &'static [&'static str],
    pub(super) steps: &'static [Step],
}

/// The run that includes a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tier {
    Gate,
    Due,
}

#[derive(Debug)]
pub(super) struct Measurement {
    pub(super) name: &'static str,
    pub(super) about: &'static str,
    pub(super) steps: &'static [Step],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Size {
    Short,
    Full,
}

/// How the suites of one run draw their cases.
#[derive(Debug, Clone, Copy)]
pub(super) struct Effort {
    pub(super) size: Size,
    /// Is added to every seed, in a run that looks for new failures.
    pub(super) seed_offset: Option<u64>,
}

#[derive(Debug)]
pub(super) enum Step {
    /// The integration tests of the package in this directory whose names contain the filter, ignored ones included.
    Tests(&'static str, &'static str, Variables),
    /// Like `Tests`, for end-to-end tests that mostly wait, so that more can run at once.
    Scenarios(&'static [&'static str], Variables),
    /// Like `Tests`, for end-to-end tests that measure.
    Benchmark(&'static str),
    /// Like `Tests`, for unit tests.
    UnitTestsOf(&'static str, &'static str, Variables),
    /// The unit tests of every module that uses proptest.
    Properties(Variables),
    /// A program of the machine and its Debian package, which is checked before anything is built.
    Program(&'static str, &'static str),
    Tools(&'static [Tool]),
    Call(fn() -> Result<()>),
}

pub(super) type Variables = &'static [(&'static str, Setting)];

/// The value of an environment variable. The caller's environment overrides sizes and seeds.
#[derive(Debug)]
pub(super) enum Setting {
    Fixed(u64),
    /// The short and the full size.
    Sizes(u64, u64),
    /// The seed of a gate, which `--new-seeds` replaces.
    Seed(u64),
    /// Like `Seed`, for tests that each fix their own.
    OwnSeed,
}

impl Shard {
    pub(super) fn suite(&self) -> &'static str {
        self.name
            .split_once('/')
            .map_or(self.name, |(suite, _)| suite)
    }

    pub(super) fn needs(&self, tool: Tool) -> bool {
        let mut steps = self.steps.iter();
        steps.any(|step| matches!(step, Tools(tools) if tools.contains(&tool)))
    }

    /// Returns a variable of the caller that changes the cases, so that a pass says nothing about the shard.
    pub(super) fn overriding_variable(&self) -> Option<&'static str> {
        let variables = self.steps.iter().flat_map(Step::variables);
        let overridable = variables.filter(|(_, setting)| !matches!(setting, Setting::Fixed(_)));
        let mut names = overridable.map(|(name, _)| name).chain(suites::SELECTORS);
        names.find(|name| env::var_os(name).is_some()).copied()
    }
}

/// Returns the programs that these steps need from the machine, and their Debian packages.
pub(super) fn programs(steps: &[Step]) -> impl Iterator<Item = (&'static str, &'static str)> {
    steps.iter().filter_map(|step| match *step {
        Program(name, package) => Some((name, package)),
        _ => None,
    })
}

pub(super) fn run(
    steps: &[Step],
    binaries: &[TestBinary],
    effort: Effort,
    tally: &mut Tally,
) -> Result<()> {
    steps.iter().try_for_each(|step| match step {
        Call(call) => call(),
        Program(..) => Ok(()),
        Tools(tools) => build::tools(tools).map(drop),
        Benchmark(_) | Tests(..) | Scenarios(..) | UnitTestsOf(..) | Properties(_) => {
            step.run_tests(binaries, &environment(step.variables(), effort), tally)
        }
    })
}

impl Step {
    fn variables(&self) -> Variables {
        match *self {
            Tests(.., variables)
            | Scenarios(_, variables)
            | UnitTestsOf(.., variables)
            | Properties(variables) => variables,
            Benchmark(_) | Program(..) | Tools(_) | Call(_) => &[],
        }
    }

    fn run_tests(
        &self,
        binaries: &[TestBinary],
        environment: &[(&'static str, String)],
        tally: &mut Tally,
    ) -> Result<()> {
        let counted_before = tally.count();
        for binary in binaries {
            let mut arguments = self.filters(binary)?;
            if arguments.is_empty() {
                continue;
            }
            arguments.push("--include-ignored".to_owned());
            arguments.extend((!matches!(self, Properties(_))).then(|| "--nocapture".to_owned()));
            arguments
                .extend((!matches!(self, Benchmark(_))).then(|| format!("--skip={BENCHMARK}")));
            let run = Run {
                arguments,
                environment: environment.to_vec(),
                threads: if matches!(self, Scenarios(..)) {
                    END_TO_END_THREADS
                } else {
                    2
                },
                time_limit: TIME_LIMIT,
                streams: true,
            };
            binary.run(&run, tally)?;
        }
        ensure!(tally.count() > counted_before, "no test matches {self:?}");
        Ok(())
    }

    /// Returns the filters for the tests of a binary; none if the step does not run it.
    fn filters(&self, binary: &TestBinary) -> Result<Vec<String>> {
        let is_integration = |package: &str| binary.package == package && !binary.is_unit;
        Ok(match *self {
            Tests(package, filter, _) if is_integration(package) => vec![filter.to_owned()],
            Scenarios(filters, _) if is_integration("e2e") => {
                filters.iter().map(ToString::to_string).collect()
            }
            Benchmark(filter) if is_integration("e2e") => vec![filter.to_owned()],
            UnitTestsOf(package, filter, _) if binary.package == package && binary.is_unit => {
                vec![filter.to_owned()]
            }
            Properties(_) if binary.is_unit => property_modules(&binary.directory.join("src"), "")?,
            _ => Vec::new(),
        })
    }
}

/// Returns the variables of a step, and prints its new seeds.
fn environment(variables: Variables, effort: Effort) -> Vec<(&'static str, String)> {
    let values = variables.iter().filter_map(|(name, setting)| {
        let is_set = env::var_os(name).is_some();
        let value = setting.value(effort, is_set)?;
        if matches!(setting, Setting::Seed(_) | Setting::OwnSeed) && effort.seed_offset.is_some() {
            println!("new seed: {name}={value}");
        }
        Some((*name, value.to_string()))
    });
    values.collect()
}

impl Setting {
    /// Returns `None` to keep the value that the caller has set.
    fn value(&self, effort: Effort, is_set: bool) -> Option<u64> {
        match (self, effort.size, effort.seed_offset) {
            (Self::OwnSeed, _, offset) => offset,
            (Self::Seed(seed), _, Some(offset)) => Some(seed + offset),
            (Self::Seed(_) | Self::Sizes(..), ..) if is_set => None,
            (Self::Fixed(value) | Self::Seed(value), ..)
            | (Self::Sizes(value, _), Size::Short, _)
            | (Self::Sizes(_, value), Size::Full, _) => Some(*value),
        }
    }
}

/// Returns the paths of the modules below a directory that use proptest, each with a trailing `::`.
fn property_modules(directory: &Path, parent: &str) -> Result<Vec<String>> {
    let mut modules = Vec::new();
    for entry in directory.read_dir()? {
        let path = entry?.path();
        let module = match &*path.file_stem().unwrap_or_default().to_string_lossy() {
            "mod" | "lib" | "main" => parent.to_owned(),
            name => format!("{parent}{name}::"),
        };
        if path.is_dir() {
            modules.extend(property_modules(&path, &module)?);
        } else if String::from_utf8_lossy(&fs::read(&path)?).contains("proptest") {
            modules.push(module);
        }
    }
    Ok(modules)
}

/// Fails when a test is ignored by default and no suite or benchmark runs it either.
pub(super) fn check_ignored_tests(binaries: &[TestBinary]) -> Result<()> {
    for binary in binaries {
        for name in binary.list(&["--ignored"])? {
            let steps: Vec<&Step> = if name.contains(BENCHMARK) {
                suites::BENCHMARKS
                    .iter()
                    .flat_map(|measurement| measurement.steps)
                    .collect()
            } else {
                suites::ALL.iter().flat_map(|shard| shard.steps).collect()
            };
            let filters: Result<Vec<_>> = steps.iter().map(|step| step.filters(binary)).collect();
            ensure!(
                filters?.concat().iter().any(|filter| name.contains(filter)),
                "{name} in {} is ignored and belongs to no suite: add it to tools/xtask/src/test/suites.rs",
                binary.package,
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_is_fixed_unless_the_run_asks_for_new_ones() {
        let value = |seed_offset, is_set| {
            let size = Size::Short;
            Setting::Seed(7).value(Effort { size, seed_offset }, is_set)
        };
        assert_eq!(value(None, false), Some(7));
        assert_eq!(value(None, true), None);
        assert_eq!(value(Some(100), true), Some(107));
    }
}
