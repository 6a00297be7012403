//! The faults that all teams of an installation share.

use std::sync::Mutex;
use std::time::{Duration, Instant};
use std::{fs, thread};

use e2e::env::TestEnv;
use jiff::Timestamp;
use testkit::oracle::record::Record;

use crate::rng::Rng;

const JOURNAL_LOST: &str = "a new Pod starts without the journal";
const KILLED: &str = "the Pod is killed";

#[derive(Clone, Copy)]
enum Ending {
    Killed,
    Stopped,
}

#[derive(Clone, Copy)]
enum Journal {
    Kept,
    Lost,
}

#[derive(Clone, Copy)]
enum Fault {
    Outage,
    Restart(Ending, Journal),
    RestartInOutage(Ending, Journal),
}

/// Every run has this fault, which leaves waiting edits in the journal.
const FIRST: Fault = Fault::RestartInOutage(Ending::Killed, Journal::Kept);
/// The seed decides where these begin.
const LATER: [Fault; 6] = [
    Fault::Outage,
    Fault::RestartInOutage(Ending::Killed, Journal::Lost),
    Fault::Restart(Ending::Stopped, Journal::Kept),
    Fault::Restart(Ending::Killed, Journal::Lost),
    Fault::Restart(Ending::Killed, Journal::Kept),
    Fault::Restart(Ending::Stopped, Journal::Lost),
];

/// Injects one fault after another for that long, repairs the last, and returns what happened when.
pub(super) fn inject(
    env: &Mutex<TestEnv>,
    seed: u64,
    duration: Duration,
    step: Duration,
) -> Vec<(Timestamp, &'static str)> {
    let end = Instant::now() + duration;
    let mut injector = Injector {
        env: &mut env.lock().unwrap(),
        rng: Rng(!seed),
        step,
        log: Vec::new(),
    };

    // This takes at most 14 steps, which leaves a default run time for a second fault.
    injector.pause(1);
    injector.inject(FIRST);

    let start = (seed % LATER.len() as u64) as usize;
    for fault in LATER.into_iter().cycle().skip(start) {
        if Instant::now() + step * 9 > end {
            break;
        }
        injector.pause(5);
        injector.inject(fault);
    }
    injector.log
}

/// Replaces the Pod while nobody edits.
pub(super) fn restart_at_rest(env: &Mutex<TestEnv>, step: Duration) {
    let mut injector = Injector {
        env: &mut env.lock().unwrap(),
        rng: Rng(0),
        step,
        log: Vec::new(),
    };
    injector.restart(Ending::Stopped, Journal::Lost);
}

struct Injector<'a> {
    env: &'a mut TestEnv,
    rng: Rng,
    step: Duration,
    log: Vec<(Timestamp, &'static str)>,
}

impl Injector<'_> {
    fn inject(&mut self, fault: Fault) {
        self.env.check_operator().unwrap();
        match fault {
            Fault::Outage => self.in_outage(|_| ()),
            Fault::Restart(ending, journal) => self.restart(ending, journal),
            Fault::RestartInOutage(ending, journal) => {
                self.in_outage(|injector| injector.restart(ending, journal));
            }
        }
    }

    fn in_outage(&mut self, meanwhile: impl FnOnce(&mut Self)) {
        self.note("the Git host fails");
        self.env.git.stop();
        self.pause(3);

        meanwhile(self);
        self.pause(1);

        self.note("the Git host is back");
        self.env.git.resume().unwrap();
    }

    fn restart(&mut self, ending: Ending, journal: Journal) {
        match ending {
            Ending::Killed => {
                self.note(KILLED);
                self.env.kill_operator();
            }
            Ending::Stopped => {
                self.note("the Pod is stopped");
                self.env.stop_operator().unwrap();
            }
        }
        self.pause(2);

        match journal {
            Journal::Kept => self.note("a new Pod starts with the journal"),
            Journal::Lost => {
                fs::remove_dir_all(self.env.data_folder()).unwrap();
                self.note(JOURNAL_LOST);
            }
        }
        self.env.start_operator().unwrap();
    }

    /// Waits for that many steps, or up to twice as many.
    fn pause(&mut self, steps: u64) {
        thread::sleep(self.step * (steps + self.rng.below(steps + 1)) as u32);
    }

    fn note(&mut self, what: &'static str) {
        self.log.push((Timestamp::now(), what));
    }
}

/// Marks the commits that were first seen around a kill that has also lost the journal, and so the results of its last push.
pub(super) fn note_lost_events(record: &mut Record) {
    let losses = record.faults.array_windows();
    for [(at, _), _] in
        losses.filter(|[(_, first), (_, next)]| first == KILLED && next == JOURNAL_LOST)
    {
        for (index, commit) in record.commits.iter().enumerate() {
            if commit.seen.duration_since(*at).as_secs().abs() <= 10 {
                record.unannounced.insert(index);
            }
        }
    }
}
