//! The long runs and the benchmarks. They print what they measured, and none asserts a duration.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use testkit::wait::{self, SetOnDrop};

use super::folder::{Folder, Options};
use super::suite::Suite;
use super::tree::PATH;
use crate::rng::from_environment;

const NAMES: [&str; 2] = ["web", "db"];
const SAMPLE_INTERVAL: Duration = Duration::from_millis(25);

fn sleep_until(moment: Instant) {
    thread::sleep(moment.saturating_duration_since(Instant::now()));
}

/// A user edits every second and a colleague pushes every ten, for `APPLIER_SECONDS`. Each change adds a key of its
/// own, so that no later change can hide its loss, and sets a counter.
#[derive(Clone, Copy)]
struct Load {
    seconds: u64,
    pushes: u64,
}

impl Load {
    fn new() -> Self {
        let seconds = from_environment("APPLIER_SECONDS", 60);
        let pushes = seconds / 10;
        Self { seconds, pushes }
    }

    /// Returns the name of the changed ConfigMap, and the merge patch.
    fn change(who: &str, number: u64) -> (&'static str, Value) {
        let data = json!({format!("{who}-{number}"): "kept", who: number.to_string()});
        (NAMES[number as usize % NAMES.len()], json!({"data": data}))
    }

    /// Makes the changes. `announce` follows each push, and `meanwhile` gets the time of the start.
    fn run<T>(
        self,
        folder: &Folder,
        announce: impl Fn() + Sync,
        meanwhile: impl FnOnce(Instant) -> T,
    ) -> T {
        let start = Instant::now();
        thread::scope(|scope| {
            scope.spawn(|| {
                for number in 0..self.seconds {
                    sleep_until(start + Duration::from_secs(number));
                    let (name, patch) = Self::change("edit", number);
                    folder.suite.client.patch(&folder.config_map(name), patch);
                }
            });
            scope.spawn(|| {
                for number in 0..self.pushes {
                    sleep_until(start + Duration::from_secs(number * 10));
                    let (name, patch) = Self::change("push", number);
                    folder.push_unnoticed(|documents| merge(&mut documents[name], &patch));
                    announce();
                }
            });
            meanwhile(start)
        })
    }

    /// Asserts that Git and the cluster have every change.
    fn assert_nothing_lost(self, folder: &Folder) {
        let git = folder.git();
        let mut expected = json!({
            "web": {"data": {"color": "blue", "size": "small"}}, "db": {"data": {"size": "small"}},
        });
        let edits = (0..self.seconds).map(|number| Self::change("edit", number));
        for (name, patch) in
            edits.chain((0..self.pushes).map(|number| Self::change("push", number)))
        {
            merge(&mut expected[name], &patch);
        }
        for name in NAMES {
            let wanted = expected[name]["data"].as_object().unwrap().iter();
            let lost = wanted.filter(|(key, value)| git.get(name)["data"][key] != **value);
            assert_eq!(lost.collect::<Vec<_>>(), [], "lost from {name}");
            folder.assert_data(name, expected[name]["data"].clone());
        }
    }

    fn quiet_period(self) -> Duration {
        Duration::from_secs(self.seconds.min(60))
    }
}

pub(super) fn minutes_of_edits_pushes_and_kills_lose_nothing(suite: &'static Suite) {
    let load @ Load { seconds, pushes } = Load::new();
    let options = Options::alone().claim("catchUpAfter", json!("10s"));
    let folder = Folder::applied(suite, options);
    suite.start_operator(false).unwrap();
    folder.hold();

    let kill_twice = |start| {
        // Once shortly after a push, and once between two.
        for millis in [pushes / 3 * 10_000 + 1500, pushes * 2 / 3 * 10_000 + 6500] {
            sleep_until(start + Duration::from_millis(millis));
            suite.env().kill_operator();
            suite.start_operator(false).unwrap();
        }
    };
    load.run(&folder, || suite.notify(&folder.url), kill_twice);
    folder.settle();
    folder.wait_applied();
    folder.settle();

    load.assert_nothing_lost(&folder);
    folder.check_quiet(load.quiet_period()).unwrap();
    folder.check_equal().unwrap();
    let reasons = folder.reasons();
    eprintln!(
        "{}: {seconds} edits, {pushes} pushes and 2 kills gave {} commits and {} applies, {} of them repairs",
        suite.applier.kinds().applier.kind,
        folder.our_commits().len(),
        reasons.len(),
        reasons.iter().filter(|reason| *reason == "Repair").count(),
    );
}

/// The applier fetches after each of the colleague's pushes, and reverts the edits in between.
pub(super) fn minutes_of_edits_pushes_and_drift_correction_lose_nothing(suite: &'static Suite) {
    let load @ Load { seconds, pushes } = Load::new();
    let folder = Folder::committed(suite, Options::alone());
    suite.start_operator(false).unwrap();
    folder.apply(PATH, &[]);
    folder.observe();

    let restart = |start: Instant| {
        sleep_until(start + Duration::from_millis(pushes / 2 * 10_000 + 1500));

        suite.env().stop_operator().unwrap();
        folder.start_operator(false);
    };
    load.run(&folder, || suite.applier.refresh(&folder), restart);
    folder.converge();

    load.assert_nothing_lost(&folder);
    let tip = folder.tip();
    thread::sleep(load.quiet_period());
    assert_eq!(folder.tip(), tip, "a commit in the quiet period");
    folder
        .git()
        .compare(folder.cluster(), &folder.name)
        .unwrap();
    eprintln!(
        "{} without a claim: {seconds} edits, {pushes} pushes and a restart gave {} commits",
        suite.applier.kinds().applier.kind,
        folder.our_commits().len(),
    );
}

fn merge(document: &mut Value, patch: &Value) {
    *document = e2e::chart::overlay(document.take(), patch);
}

/// Times pushes until their value is live: first with the applier alone and its own refresh request, then with a
/// claim and a push notice.
pub(super) fn benchmark_from_push_to_applied(suite: &'static Suite) {
    let rounds = from_environment("APPLIER_ROUNDS", 9);
    let folder = Folder::applied(suite, Options::alone());
    let measure = |label: &str, announce: &dyn Fn()| {
        let round = |number| {
            let size = format!("{label} {number}");
            folder.push_unnoticed(|documents| documents["db"]["data"]["size"] = json!(size));
            let pushed = Instant::now();
            announce();
            let applied = moment_of(|| folder.live("db").unwrap()["data"]["size"] == size);
            let elapsed = (applied - pushed).as_secs_f64();
            folder.wait_applied();
            // Each push meets an idle applier and an idle operator.
            thread::sleep(Duration::from_secs(4));
            elapsed
        };
        let (median, slowest) = median_and_slowest((0..rounds).map(round).collect());
        let kind = suite.applier.kinds().applier.kind;
        eprintln!(
            "{kind} {label}: median {median:.2} s, slowest {slowest:.2} s of {rounds} pushes"
        );
        median
    };
    let alone = measure("alone", &|| suite.applier.refresh(&folder));
    folder.hold();
    folder.settle();
    let claimed = measure("with a claim", &|| suite.notify(&folder.url));
    eprintln!("a claim adds {:.2} s", claimed - alone);
}

/// Times how long an edit stays reverted, with the default commit window: first with a fetch after each push, as the
/// applier's webhook causes, then with a fetch at a fixed interval, as its polling does.
pub(super) fn benchmark_from_reverted_to_restored(suite: &'static Suite) {
    const POLL: Duration = Duration::from_secs(30);
    let rounds = u32::try_from(from_environment("APPLIER_ROUNDS", 9)).unwrap();
    let folder = Folder::unclaimed(suite, Options::alone().window("5s"));
    let round = |label: &str, number: u32, announce: &dyn Fn()| {
        let size = format!("{label} {number}");
        let before = folder.live("db").unwrap()["data"]["size"].take();
        folder.edit("db", "size", &size);
        let reverted = moment_of(|| folder.live("db").unwrap()["data"]["size"] == before);
        moment_of(|| folder.git().get("db")["data"]["size"] == size);
        announce();
        let restored = moment_of(|| folder.live("db").unwrap()["data"]["size"] == size);
        folder.wait_applied();
        (restored - reverted).as_secs_f64()
    };
    let report = |label: &str, times: Vec<f64>| {
        let (kind, count) = (suite.applier.kinds().applier.kind, times.len());
        let (median, slowest) = median_and_slowest(times);
        eprintln!(
            "{kind} {label}: reverted for a median of {median:.2} s, longest {slowest:.2} s of {count} edits"
        );
    };

    let with_webhook = |number| {
        // Each edit meets an idle applier, at another point of its interval.
        thread::sleep(Duration::from_secs(4) + Duration::from_secs(3) * number / rounds);
        round("webhook", number, &|| suite.applier.refresh(&folder))
    };
    report("with a webhook", (0..rounds).map(with_webhook).collect());

    let rounds = rounds.div_ceil(3);
    let polling = |number| {
        // The edits are spread evenly over the interval, which starts now.
        let (start, is_over) = (Instant::now(), AtomicBool::new(false));
        thread::scope(|scope| {
            let _stop = SetOnDrop(&is_over);
            scope.spawn(|| {
                let mut next = start + POLL;
                while !is_over.load(Ordering::SeqCst) {
                    if Instant::now() >= next {
                        suite.applier.refresh(&folder);
                        next += POLL;
                    }
                    thread::sleep(SAMPLE_INTERVAL);
                }
            });
            thread::sleep(POLL * (2 * number + 1) / (2 * rounds));
            round("polling", number, &|| ())
        })
    };
    report(
        &format!("with a fetch every {POLL:?}"),
        (0..rounds).map(polling).collect(),
    );
}

/// Returns when the probe is first true. The pauses of [`wait::until`] grow too long for a measurement.
#[track_caller]
fn moment_of(probe: impl Fn() -> bool) -> Instant {
    let start = Instant::now();
    while !probe() {
        assert!(start.elapsed() < wait::GENEROUS, "gave up waiting");
        thread::sleep(SAMPLE_INTERVAL);
    }
    Instant::now()
}

fn median_and_slowest(mut times: Vec<f64>) -> (f64, f64) {
    times.sort_by(f64::total_cmp);
    (times[times.len() / 2], times[times.len() - 1])
}
