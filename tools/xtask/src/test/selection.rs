//! Turns the arguments of `cargo xtask test` into the tests and shards of a run.

use std::collections::BTreeSet;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Result, ensure};
use clap::builder::PossibleValuesParser;
use clap::{ArgGroup, Args};

use super::changes::Changes;
use super::due::{self, Candidate};
use super::last_passed::LastPassed;
use super::steps::{Effort, Shard, Size, Tier};
use super::suites;

/// Run the tests, with all set-up. Without arguments, that is the gate, apart from what must compile Argo CD first.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("run").args(["quick", "gate", "due", "suite", "long", "list", "filter"])))]
#[command(group(ArgGroup::new("slow").args(["gate", "due", "suite", "long"])))]
#[command(group(ArgGroup::new("of_a_change").args(["quick", "due"])))]
#[allow(clippy::struct_excessive_bools, reason = "flags of a command line")]
pub(crate) struct Arguments {
    /// Run the tests of the changed crates and their dependants, without the end-to-end tests.
    #[arg(long)]
    quick: bool,
    /// Run the default tests, and the shards that every change must pass. Compiles Argo CD if needed, and records the results.
    #[arg(long)]
    gate: bool,
    /// Run 45 minutes of shards: first those that the change needs, then those that passed longest ago.
    #[arg(long)]
    due: bool,
    /// The change is the difference between this revision and the working tree [default: HEAD].
    #[arg(long, value_name = "REVISION", requires = "of_a_change")]
    since: Option<String>,
    /// Run only this shard, or all shards of this suite; may be repeated.
    #[arg(long, value_name = "NAME", value_parser = names(), hide_possible_values = true)]
    suite: Vec<String>,
    /// Run the default tests, and then every shard that has not passed on this commit.
    #[arg(long)]
    long: bool,
    /// Print each shard with its tier, the crates that need it, and its last result.
    #[arg(long)]
    pub(super) list: bool,
    /// Run the shards at their full sizes, which takes hours.
    #[arg(long, requires = "slow")]
    full: bool,
    /// Give the shards new seeds, to look for unknown failures. Without this, every run has the same cases.
    #[arg(long, requires = "slow")]
    new_seeds: bool,
    /// Run only the tests whose names contain this, and none of the other checks.
    filter: Option<String>,
}

/// Which tests of the default run a run has.
pub(super) enum DefaultTests {
    None,
    /// With the checks of generated files and lists.
    All,
    Matching(String),
    OfCrates(BTreeSet<String>),
}

fn names() -> PossibleValuesParser {
    let names = suites::ALL
        .iter()
        .flat_map(|shard| [shard.suite(), shard.name]);
    PossibleValuesParser::new(BTreeSet::from_iter(names))
}

impl Arguments {
    pub(super) fn effort(&self) -> Result<Effort> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
        Ok(Effort {
            size: if self.full { Size::Full } else { Size::Short },
            seed_offset: self.new_seeds.then_some(now),
        })
    }

    pub(super) fn default_tests(&self) -> Result<DefaultTests> {
        if self.quick {
            let crates = self.changes()?.with_dependants();
            ensure!(
                !crates.is_empty(),
                "no crate has changed; name an earlier revision with --since"
            );
            return Ok(DefaultTests::OfCrates(crates));
        }
        Ok(match &self.filter {
            Some(filter) => DefaultTests::Matching(filter.clone()),
            None if self.due || !self.suite.is_empty() => DefaultTests::None,
            None => DefaultTests::All,
        })
    }

    pub(super) fn shards(
        &self,
        last_passed: &LastPassed,
        effort: Effort,
    ) -> Result<Vec<&'static Shard>> {
        let is_open = |shard: &&Shard| {
            self.new_seeds || !last_passed.has_passed_on_this_commit(shard.name, effort.size)
        };
        let all = suites::ALL.iter();
        Ok(if self.gate || self.is_plain() {
            all.filter(|shard| shard.tier == Tier::Gate).collect()
        } else if self.due {
            self.due_among(all.filter(is_open), last_passed)?
        } else if self.long {
            all.filter(is_open).collect()
        } else {
            all.filter(|shard| self.names(shard)).collect()
        })
    }

    /// Returns whether no argument selects a run, as in the README and in CI.
    pub(super) fn is_plain(&self) -> bool {
        let has_tier = self.quick || self.gate || self.due || self.long;
        !has_tier && self.suite.is_empty() && self.filter.is_none()
    }

    fn names(&self, shard: &Shard) -> bool {
        self.suite
            .iter()
            .any(|name| name == shard.name || name == shard.suite())
    }

    fn due_among(
        &self,
        open: impl Iterator<Item = &'static Shard>,
        last_passed: &LastPassed,
    ) -> Result<Vec<&'static Shard>> {
        let changes = self.changes()?;
        let candidates = open
            .filter(|shard| shard.tier == Tier::Due)
            .map(|shard| Candidate {
                shard,
                is_needed: changes.touches_any(shard.crates),
                age: last_passed.age(shard.name),
            });
        let choice = due::choose(candidates.collect());

        let names: Vec<&str> = choice.shards.iter().map(|shard| shard.name).collect();
        println!("== due: {}", names.join(", "));
        if !choice.postponed.is_empty() {
            println!(
                "== also needed: {}; commit, and run --due again with --since",
                choice.postponed.join(", ")
            );
        }
        Ok(choice.shards)
    }

    fn changes(&self) -> Result<Changes> {
        Changes::since(self.since.as_deref().unwrap_or("HEAD"))
    }
}
