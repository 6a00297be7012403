//! Seeded actions of people and controllers on a folder that people own; see docs/contributing/testing.md.
//!
//! `actions` draws what happens to the `shop` at a `site`, and `faults` what happens to the installation. All of it
//! goes into a record, which is the only input of [`testkit::oracle`]. Some sites have an `overlay` or a `secret`.

mod actions;
mod faults;
mod overlay;
pub(super) mod secret;
pub(super) mod shop;
mod site;

use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use e2e::env::TestEnv;
use jiff::Timestamp;
use serde_json::{Value, json};
use testkit::oracle::{self, Rest, record::Record};
use testkit::wait;

pub(super) use self::site::{Layout, Site, Users};
use super::Deploy;
use super::client::condition;
use crate::rng::Rng;

/// Part of the report about an edit whose chart renders slowly. That depends on the machine, and is no outcome.
const SEARCHING: &str = "the search for its value goes on";

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Capture {
    Edits,
    Everything,
}

impl Capture {
    /// Returns `spec.capture`, which is unset for the default.
    pub(super) fn field(self) -> Value {
        json!((self == Self::Edits).then_some("Edits"))
    }
}

#[derive(Clone, Copy)]
pub(super) struct Pace {
    /// The calm and the rough part together.
    pub(super) acting: Duration,
    /// The mean time between two actions of a team.
    pub(super) step: Duration,
    /// How long a folder must be idle to count as settled.
    pub(super) settled: Duration,
}

/// The run of one seed.
pub(super) struct Team<'a> {
    site: Site<'a>,
    seed: u64,
    capture: Capture,
    rng: Rng,
    record: Record,
    /// The cluster and the status when the folder last settled.
    rest: Rest,
    is_calm: bool,
    /// The oldest commit that a rollback or selective sync keeps deployed, and since when.
    held_at: Option<(usize, Timestamp)>,
    /// The last commit that the applier was told of.
    announced: usize,
    failures: Vec<String>,
}

/// Runs the teams side by side, and panics with the record of each that breaks a rule.
pub(super) fn run(env: &Mutex<TestEnv>, mut teams: Vec<Team>, pace: Pace) {
    let (fifth, seed) = (pace.acting / 5, teams[0].seed);
    each(&mut teams, |team| {
        team.settle(Duration::ZERO);
        let capture = &team.site.target()["spec"]["capture"];
        let has_edits = capture == "Edits";
        assert_eq!(
            has_edits,
            team.capture == Capture::Edits,
            "spec.capture is {capture}"
        );
        team.act_for(fifth * 2, pace.step);
        team.settle(pace.settled);
        team.failures.extend(oracle::calm(&team.record));
        team.is_calm = false;
    });
    let faults = thread::scope(|scope| {
        let faults = scope.spawn(|| faults::inject(env, seed, fifth * 3, pace.step));
        each(&mut teams, |team| team.act_for(fifth * 3, pace.step));
        faults.join().unwrap()
    });
    each(&mut teams, |team| {
        team.record.faults = faults
            .iter()
            .map(|(at, what)| (*at, (*what).to_owned()))
            .collect();
        team.settle(pace.settled);
    });
    faults::restart_at_rest(env, pace.step);
    each(&mut teams, |team| team.finish(fifth));
    let failed = || teams.iter().filter(|team| !team.failures.is_empty());
    for team in failed() {
        let status = serde_yaml::to_string(&team.site.target()["status"]).unwrap();
        eprintln!("\n== {}\n{}{status}", team.title(), team.record);
    }
    for team in &teams {
        eprintln!("{}: {:?}", team.title(), oracle::tally(&team.record));
        for failure in &team.failures {
            eprintln!("  {failure}");
        }
    }
    let failed: Vec<_> = failed().map(Team::title).collect();
    assert!(
        failed.is_empty(),
        "{failed:?} failed, with the faults of seed {seed}"
    );
}

fn each(teams: &mut [Team], work: impl Fn(&mut Team) + Sync) {
    thread::scope(|scope| {
        for team in teams {
            let thread = thread::Builder::new().name(team.title());
            thread.spawn_scoped(scope, || work(team)).unwrap();
        }
    });
}

impl<'a> Team<'a> {
    /// Starts the record at the tip. The operator must not have written yet.
    pub(super) fn new(site: Site<'a>, seed: u64, capture: Capture) -> Self {
        let mut record = Record::default();
        record.charted.insert(shop::PANEL.to_owned());
        site.read_commits(&mut record);
        Self {
            site,
            seed,
            capture,
            rng: Rng(seed),
            record,
            rest: Rest::default(),
            is_calm: true,
            held_at: None,
            announced: 0,
            failures: Vec::new(),
        }
    }

    fn title(&self) -> String {
        format!(
            "seed {} with {:?} in {} ({:?})",
            self.seed, self.capture, self.site.namespace, self.site.layout
        )
    }

    fn act_for(&mut self, duration: Duration, step: Duration) {
        let mut due = Instant::now();
        let end = due + duration;
        while due < end {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            // The views are away while the operator is.
            self.site.read_reports(&mut self.record).ok();
            self.site.read_commits(&mut self.record);
            // A late notice leaves time for self-heal to revert an edit.
            if self.rng.below(3) == 0 {
                self.announce();
            }
            self.act();
            due += step * self.rng.below(200) as u32 / 100;
        }
        self.site.read_commits(&mut self.record);
        self.remove_bad_file();
        self.resume();
    }

    fn announce(&mut self) {
        if let Some(folder) = self.site.applied
            && self.announced != self.record.tip()
        {
            self.announced = self.record.tip();
            folder.suite.applier.refresh(folder);
        }
    }

    /// Waits until the folder has been idle at one commit for that long.
    fn settle(&mut self, duration: Duration) {
        let (mut idle_since, mut synced) = (Instant::now(), Instant::now());
        let settled = wait::until_ok("the folder to settle", wait::GENEROUS, || {
            thread::sleep(duration / 8);
            if let Err(error) = self.check_idle(&mut synced) {
                idle_since = Instant::now();
                return Err(error);
            }
            ensure!(idle_since.elapsed() >= duration, "it does not stay idle");
            Ok(())
        });
        if let Err(error) = settled {
            eprintln!("{}: {error:#}", self.title());
            self.failures.push(format!("{error:#}"));
        }
    }

    fn check_idle(&mut self, synced: &mut Instant) -> Result<()> {
        let before = self.record.tip();
        self.site.read_commits(&mut self.record);
        self.announce();
        self.site.read_reports(&mut self.record)?;
        let reports = &mut self.record.reports;
        let searches = reports.extract_if(.., |report| report.text.contains(SEARCHING));
        let running = searches.filter(|report| report.is_current).count();
        ensure!(running == 0, "a chart's edit waits");
        ensure!(self.record.tip() == before, "there was another commit");
        if let Some(folder) = self.site.applied {
            let (applier, object) = (&folder.suite.applier, folder.applier());
            let is_applied = applier.applied(&object) == Some(&self.record.commits[before].id);
            // Appliers back off for minutes after failures and repeated self-heals.
            if !is_applied && synced.elapsed() > Duration::from_secs(10) {
                applier.refresh(folder);
                applier.deploy(folder, Deploy::Branch);
                *synced = Instant::now();
            }
            ensure!(is_applied, "the tip is not applied: {}", object["status"]);
        }
        let (target, branch) = (self.site.target(), self.site.client.get(&self.site.branch)?);
        let in_sync = condition(&target, "InSync");
        for found in [condition(&target, "Ready"), condition(&branch, "Published")] {
            ensure!(found["status"] == "True", "{found}");
        }

        // The status may lag behind the views.
        self.rest = self.site.rest(&self.record, &in_sync["status"]);
        let failures = oracle::compared(&self.record, &self.rest);
        ensure!(
            failures.is_empty(),
            "{failures:?}; {}; {in_sync}",
            self.rest
        );
        Ok(())
    }

    /// The quiet time begins with a restart.
    fn finish(&mut self, quiet: Duration) {
        let (tip, before) = (self.record.tip(), self.site.revisions());
        let before_restart = std::mem::take(&mut self.rest);
        thread::sleep(quiet);
        self.settle(Duration::ZERO);
        self.failures
            .extend(oracle::restarted(&before_restart, &self.rest));
        self.site.read_commits(&mut self.record);
        self.site.read_overwritten(&mut self.record);
        faults::note_lost_events(&mut self.record);

        let (record, after) = (&self.record, self.site.revisions());
        self.failures.extend(oracle::check(record));

        self.failures
            .extend(oracle::quiet(record, tip, [&before, &after]));
        let excused = oracle::known_faults(&mut self.record);
        eprintln!("{}: excused {excused:?}", self.title());
        self.check_layout();
    }

    /// Comes last, because the other rules need the text of every file.
    fn check_layout(&mut self) {
        match self.site.layout {
            Layout::Plain => self.failures.extend(oracle::tidy(&self.record)),
            Layout::PlainWithSecret => {
                self.failures.extend(secret::check_last_edit(&self.record));
                secret::forget_ciphertexts(&mut self.record);
                self.failures.extend(oracle::tidy(&self.record));
            }
            Layout::Overlay => self.failures.extend(overlay::check_base(&self.record)),
        }
    }
}
