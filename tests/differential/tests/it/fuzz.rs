//! Fuzz tests for panics, hangs and wrong edits. `FUZZ_SECONDS` sets the time per target and `FUZZ_SEED` the seed. A
//! failing input is saved in `data/regressions` and retried by every later run.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "a test reports a failure by panicking, and says what it tried"
)]

use std::path::{Path, PathBuf};
use std::sync::Once;
use std::time::Duration;
use std::{env, fs, panic};

use differential::fuzz::driver::try_one;
use differential::fuzz::{TARGETS, Target, drive};
use differential::rng::Rng;

const SECONDS: u64 = 3;
const SEED: u64 = 1;

fn target(name: &str) -> Target {
    TARGETS
        .into_iter()
        .find(|(known, _)| *known == name)
        .unwrap()
        .1
}

fn regressions(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("data/regressions")
        .join(name)
}

fn number(variable: &str, otherwise: u64) -> u64 {
    env::var(variable).map_or(otherwise, |text| text.parse().unwrap())
}

/// Keeps the panics of the parser crate off the terminal: they are expected, and caught where they happen.
fn quieten_the_parser() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let loud = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            let expected = info
                .location()
                .is_some_and(|at| at.file().contains("libyaml-safer"));
            if !expected {
                loud(info);
            }
        }));
    });
}

fn fuzz(name: &str) {
    quieten_the_parser();
    let (seconds, seed) = (number("FUZZ_SECONDS", SECONDS), number("FUZZ_SEED", SEED));
    match drive(target(name), seed, Duration::from_secs(seconds)) {
        Ok(run) => println!("{name}: seed {seed}, {} inputs in {seconds} s", run.inputs),
        Err(failure) => {
            let file = regressions(name).join(format!("{:016x}", Rng::of(&failure.input).number()));
            fs::create_dir_all(regressions(name)).unwrap();
            fs::write(&file, &failure.input).unwrap();
            panic!(
                "{name}, seed {seed}: {}\nwith {:?}\nkept in {}",
                failure.message,
                String::from_utf8_lossy(&failure.input),
                file.display()
            );
        }
    }
}

#[test]
fn the_parser_is_consistent_and_never_panics() {
    fuzz("parser");
}

#[test]
fn edits_of_random_input_are_correct_or_refused() {
    fuzz("patcher");
}

#[test]
fn any_value_reads_back_from_its_canonical_text() {
    fuzz("emitter");
}

#[test]
fn templates_render_deterministically_within_the_size_limit() {
    fuzz("commit_templates");
}

#[test]
fn saved_failing_inputs_pass() {
    quieten_the_parser();
    for (name, target) in TARGETS {
        for file in fs::read_dir(regressions(name)).unwrap() {
            let file = file.unwrap().path();
            let outcome = try_one(target, &fs::read(&file).unwrap());
            assert_eq!(outcome, Ok(()), "{}", file.display());
        }
    }
}
