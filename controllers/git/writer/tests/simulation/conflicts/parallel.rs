//! Plays many runs on all cores, and prints what fails.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;

use testkit::oracle::{self, KnownFault};

use super::run::Run;

/// The result of one run.
#[derive(Debug, PartialEq)]
pub(super) struct Played {
    name: String,
    history: String,
    failures: Vec<String>,
    pub(super) known_faults: Vec<KnownFault>,
}

const PANIC: &str = "a panic";

impl Played {
    pub(super) fn breaks_a_rule(&self) -> bool {
        self.failures.iter().any(|failure| failure != PANIC)
    }

    /// Plays a run. A panic is a failure too, so that its history is printed.
    pub(super) fn new(
        name: String,
        mut run: Run,
        play: impl FnOnce(&mut Run) -> Vec<String>,
    ) -> Self {
        let failures = catch_unwind(AssertUnwindSafe(|| play(&mut run)));
        Self {
            name,
            known_faults: oracle::known_faults(&mut run.recorder.record),
            history: format!("{:?}\n{}", run.sim.setup, run.recorder.record),
            failures: failures.unwrap_or_else(|_| vec![PANIC.to_owned()]),
        }
    }
}

/// Prints the known faults, the shortest failing history and what each run breaks. Returns the numbers of runs and of failed ones.
pub(super) fn play_all<T>(
    cases: impl Iterator<Item = T> + Send,
    play: impl Fn(T) -> Played + Sync,
) -> (usize, usize) {
    let cases = Mutex::new(cases);
    let next = || cases.lock().unwrap().next();
    let work = || {
        let mut results = Vec::new();
        for mut played in std::iter::from_fn(next).map(&play) {
            if played.failures.is_empty() {
                played.history = String::new();
            }
            results.push(played);
        }
        results
    };

    let results: Vec<_> = thread::scope(|scope| {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let workers = Vec::from_iter((0..cores).map(|_| scope.spawn(work)));
        workers
            .into_iter()
            .flat_map(|worker| worker.join().unwrap())
            .collect()
    });

    for fault in KnownFault::ALL {
        let runs = Vec::from_iter(
            results
                .iter()
                .filter(|played| played.known_faults.contains(&fault)),
        );
        if let Some(first) = runs.first() {
            eprintln!(
                "{fault:?} is excused in {} of {} runs, such as {}",
                runs.len(),
                results.len(),
                first.name
            );
        }
    }

    let mut failed = Vec::from_iter(results.iter().filter(|played| !played.failures.is_empty()));
    failed.sort_by_key(|played| (played.history.len(), &played.name));
    if let Some(shortest) = failed.first() {
        eprintln!("{}: {}", shortest.name, shortest.history);
    }
    for played in &failed {
        for failure in &played.failures {
            eprintln!("{}: {failure}", played.name);
        }
    }
    (results.len(), failed.len())
}
