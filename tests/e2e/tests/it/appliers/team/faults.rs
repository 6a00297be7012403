//! The faults that all teams of an installation share.

use std::sync::Mutex;
use std::time::{Duration, Instant};
use std::{fs, thread};

use e2e::env::TestEnv;
use jiff::Timestamp;
use testkit::oracle::record::Record;

use crate::rng::Rng;

const KILLED: &str = "the Pod is killed";

/// Injects one fault after another for that long, repairs the last, and returns what happened when.
pub(super) fn inject(
    env: &Mutex<TestEnv>,
    seed: u64,
    duration: Duration,
    step: Duration,
) -> Vec<(Timestamp, &'static str)> {
    let (mut env, mut rng) = (env.lock().unwrap(), Rng(!seed));
    let end = Instant::now() + duration;
    let mut log = Vec::new();
    let mut note = |what| log.push((Timestamp::now(), what));
    let mut pause = |steps: u64| thread::sleep(step * (steps + rng.below(steps + 1)) as u32);
    // Whether the Git host fails, and whether the operator is killed or else stopped.
    let kinds = [
        (true, None),
        (false, Some(true)),
        (true, Some(true)),
        (false, Some(false)),
    ];
    for (is_outage, is_kill) in kinds.into_iter().cycle().skip((seed % 4) as usize) {
        if Instant::now() + step * 9 > end {
            break;
        }
        pause(5);
        env.check_operator().unwrap();
        if is_outage {
            note("the Git host fails");
            env.git.stop();
            pause(3);
        }
        if let Some(is_kill) = is_kill {
            if is_kill {
                note(KILLED);
                env.kill_operator();
            } else {
                note("the Pod is stopped");
                env.stop_operator().unwrap();
            }
            fs::remove_dir_all(env.data_folder()).unwrap();
            pause(2);
            note("a new Pod starts");
            env.start_operator().unwrap();
        }
        if is_outage {
            note("the Git host is back");
            env.git.resume().unwrap();
        }
    }
    log
}

/// Marks the commits that were first seen around a kill, which may have come between a push and its Events.
pub(super) fn note_lost_events(record: &mut Record) {
    for (at, _) in record.faults.iter().filter(|(_, what)| what == KILLED) {
        for (index, commit) in record.commits.iter().enumerate() {
            if commit.seen.duration_since(*at).as_secs().abs() <= 10 {
                record.unannounced.insert(index);
            }
        }
    }
}
