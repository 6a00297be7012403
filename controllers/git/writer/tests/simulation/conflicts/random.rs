//! Seeded random runs; see docs/contributing/testing.md.

use std::sync::OnceLock;
use std::time::Instant;

use testkit::oracle::KnownFault;
use testkit::tools::expected_failures::ExpectedFailures;

use super::draw::Draw;
use super::parallel::{Played, play_all};
use super::run::Run;
use super::shrink::shrink;
use super::stored;

const STEPS: usize = 24;
/// One seed for each fault that the first ones miss. A change of [`Draw`] must keep their histories.
const FOUND: [u64; 32] = [
    518, 538, 972, 1437, 1588, 1872, 1987, 1990, 2315, 2677, 2824, 2924, 3032, 3423, 3646, 4108,
    4166, 4389, 4443, 5314, 6538, 6700, 7231, 8817, 20528, 20534, 30012, 30302, 30545, 31416,
    31729, 32235,
];

#[test]
fn edits_and_commits_of_the_same_fields_keep_the_rules() {
    check(seeds(200), with_conflicts);
}

#[test]
fn the_seeds_that_have_found_a_fault_keep_the_rules() {
    check(FOUND.into_iter(), with_conflicts);
}

#[test]
fn edits_without_conflicts_keep_the_rules() {
    check(seeds(30), |seed| Draw::new(seed, false));
}

#[test]
fn pauses_saves_and_a_webhook_keep_the_rules() {
    check(seeds(100), Draw::on_call);
}

#[test]
fn skipped_and_shared_fields_keep_the_rules() {
    check(seeds(60), Draw::skipping);
}

#[test]
fn edits_that_yield_to_commits_keep_the_rules() {
    check(seeds(100), Draw::keeping_live);
}

#[test]
fn edits_of_a_list_with_a_repeated_key_keep_the_rules() {
    check(seeds(30), Draw::repeating);
}

/// A fault that no longer occurs must lose its excuse.
#[test]
fn each_known_fault_is_listed_and_occurs_in_its_history() {
    let list = ExpectedFailures::read().unwrap();
    let mut excused = KnownFault::ALL.map(|fault| format!("{fault:?}"));
    excused.sort();
    assert_eq!(Vec::from_iter(list.cases("oracle")), excused);

    for fault in KnownFault::ALL {
        let (seed, draw): (u64, fn(u64) -> Draw) = match fault {
            KnownFault::PipelineUndoesDeletion => (44, with_conflicts),
            KnownFault::UpgradeRefusesEdit => (91, with_conflicts),
        };
        let occurred = play(seed, draw(seed)).known_faults;
        assert!(
            occurred.contains(&fault),
            "seed {seed} has {occurred:?} instead of {fault:?}"
        );
    }
}

#[test]
fn a_seed_repeats_exactly() {
    for seed in 0..4 {
        assert_eq!(
            play(seed, with_conflicts(seed)),
            play(seed, with_conflicts(seed)),
            "seed {seed}"
        );
    }
}

#[test]
#[ignore = "runs for a minute or more; part of the suite simulation"]
fn more_seeds_keep_the_rules() {
    let first = variable("SIMULATION_FIRST_SEED").unwrap_or(1_000);
    let count = variable("SIMULATION_SEEDS").unwrap_or(300);
    let list = ExpectedFailures::read().unwrap();
    let listed = stored::histories()
        .into_iter()
        .filter(|it| it.is_listed(&list));
    // Their stored histories stand for these seeds.
    let failing = Vec::from_iter(listed.filter_map(|history| history.seed));
    check(
        (first..first + count).filter(|seed| !failing.contains(seed)),
        with_conflicts,
    );
}

/// Returns the seed that `SIMULATION_SEED` names, or else the first ones.
fn seeds(count: u64) -> std::ops::Range<u64> {
    match variable("SIMULATION_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..variable("SIMULATION_SEEDS").unwrap_or(count),
    }
}

fn check(seeds: impl Iterator<Item = u64> + Send, draw: fn(u64) -> Draw) {
    let started = Instant::now();
    let first_failed = OnceLock::new();
    let (count, failed) = play_all(seeds, |seed| {
        let played = play(seed, draw(seed));
        if played.breaks_a_rule() {
            first_failed.get_or_init(|| seed);
        }
        played
    });
    eprintln!(
        "{count} seeds, {:.0} a minute",
        count as f64 * 60.0 / started.elapsed().as_secs_f64()
    );

    if let Some(&seed) = first_failed.get() {
        print_needed_steps(seed, draw(seed));
    }

    assert!(count > 0, "no seed has run");
    assert_eq!(failed, 0, "seeds fail; repeat one with SIMULATION_SEED");
}

fn print_needed_steps(seed: u64, mut draw: Draw) {
    let setup = draw.setup();
    let (mut run, mut steps) = (Run::new(setup.clone()), Vec::new());
    for _ in 0..STEPS {
        let step = draw.step(&run);
        run.take(&step);
        steps.push(step);
    }
    let needed = shrink(&setup, steps);
    eprintln!("seed {seed} needs only these steps, with {setup:?}:\n{needed:?}");
}

fn with_conflicts(seed: u64) -> Draw {
    Draw::new(seed, true)
}

fn play(seed: u64, mut draw: Draw) -> Played {
    Played::new(format!("seed {seed}"), Run::new(draw.setup()), |run| {
        for _ in 0..STEPS {
            let step = draw.step(run);
            run.take(&step);
        }
        run.finish()
    })
}

fn variable(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(
        text.parse()
            .unwrap_or_else(|_| panic!("{name} is not a number: {text}")),
    )
}
