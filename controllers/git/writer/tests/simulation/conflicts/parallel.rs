//! Plays many runs on all cores, and prints what fails.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;

use super::run::Run;

/// The result of one run.
#[derive(Debug, PartialEq)]
pub(super) struct Played {
    name: String,
    history: String,
    failures: Vec<String>,
}

impl Played {
    /// Plays a run. A panic is a failure too, so that its history is printed.
    pub(super) fn new(
        name: String,
        mut run: Run,
        play: impl FnOnce(&mut Run) -> Vec<String>,
    ) -> Self {
        let failures = catch_unwind(AssertUnwindSafe(|| play(&mut run)));
        Self {
            name,
            history: format!("{:?}\n{}", run.sim.setup, run.recorder.record),
            failures: failures.unwrap_or_else(|_| vec!["a panic".to_owned()]),
        }
    }
}

/// Prints the shortest failing history and what each run breaks. Returns the numbers of runs and of failed ones.
pub(super) fn play_all<T>(
    cases: impl Iterator<Item = T> + Send,
    play: impl Fn(T) -> Played + Sync,
) -> (usize, usize) {
    let cases = Mutex::new(cases);
    let next = || cases.lock().unwrap().next();
    let work = || {
        let results = std::iter::from_fn(next).map(&play);
        Vec::from_iter(results.map(|played| (!played.failures.is_empty()).then_some(played)))
    };

    let results: Vec<_> = thread::scope(|scope| {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let workers = Vec::from_iter((0..cores).map(|_| scope.spawn(work)));
        workers
            .into_iter()
            .flat_map(|worker| worker.join().unwrap())
            .collect()
    });

    let mut failed = Vec::from_iter(results.iter().flatten());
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
