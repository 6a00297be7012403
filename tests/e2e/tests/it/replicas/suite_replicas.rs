//! Failovers and a rolling restart under steady edits.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::ensure;
use e2e::api::Api;
use e2e::env::TEAM;
use e2e::metrics::Scrape;
use testkit::{ControlPlane, Controllers, wait};

use super::deployment::{API_SERVICE, Change, Deployment, Journal, Pod, USERS};

/// The author of a state that was found by a snapshot.
const OPERATOR: &str = "GitOps Reverser";
/// The author of a change whose audit event had not arrived when its leader stopped.
const UNRESOLVED: &str = "unknown (attribution unresolved)";
/// The first object gets the edits that wait at each failover, the others the steady ones.
const OBJECTS: [&str; 4] = ["held", "one", "two", "three"];
const EDIT_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, Clone, Copy)]
enum Failure {
    Kill,
    Terminate,
    Pause,
}

/// Numbers the edits, and keeps editing until it is stopped.
#[derive(Default)]
struct Editors {
    next: AtomicUsize,
    stop: AtomicBool,
}

impl Editors {
    fn edit(&self, deployment: &Deployment, object: &str) -> usize {
        let number = self.next.fetch_add(1, Ordering::SeqCst);
        deployment.edit(object, number);
        number
    }

    /// Runs `scenario` under steady edits, then checks the history on the leader that it returns.
    fn during<'a>(
        &self,
        deployment: &Deployment,
        scenario: impl FnOnce() -> &'a Pod,
    ) -> Vec<Change> {
        let (leader, last_edits) = thread::scope(|scope| {
            let _stop = wait::SetOnDrop(&self.stop);
            let editing = scope.spawn(|| {
                let mut last = BTreeMap::new();
                for object in OBJECTS[1..].iter().cycle() {
                    last.insert(object, self.edit(deployment, object));
                    if self.stop.load(Ordering::SeqCst) {
                        break;
                    }
                    thread::sleep(EDIT_INTERVAL);
                }
                last
            });
            let leader = scenario();
            self.stop.store(true, Ordering::SeqCst);
            (leader, editing.join().unwrap())
        });
        for number in last_edits.into_values() {
            deployment.wait_published(leader, number);
        }
        let history = deployment.history();
        let mut newest = BTreeMap::new();
        for change in &history {
            let before = newest.insert(&change.object, change.number);
            assert!(
                before < Some(change.number),
                "{change:?} landed on edit {before:?}"
            );
            assert!(
                has_author(change) || [OPERATOR, UNRESOLVED].contains(&change.author.as_str()),
                "{change:?}"
            );
        }
        let authored = history.iter().filter(|change| has_author(change)).count();
        let unresolved = history
            .iter()
            .filter(|change| change.author == UNRESOLVED)
            .count();
        let made = self.next.load(Ordering::SeqCst);
        eprintln!(
            "{made} edits; {} on the branch, {authored} with their author, {unresolved} unresolved",
            history.len()
        );
        history
    }
}

fn has_author(change: &Change) -> bool {
    change.author == USERS[change.number % 2]
}

/// Fails the leader while it has accepted writes that it cannot push, and leaves it running as the standby.
fn fail_over(deployment: &Deployment, failure: Failure, leader: &mut Pod, standby: &Pod) {
    match failure {
        Failure::Kill => {
            leader.process.kill();
            deployment.disconnect(leader);
            deployment.release_pushes();
            deployment.wait_working(standby);
        }
        Failure::Terminate => {
            deployment.begin_deletion(leader);
            deployment.release_pushes();
            assert_eq!(leader.wait_exit(), Some(0));
            deployment.wait_working(standby);
        }
        Failure::Pause => {
            leader.signal("STOP");
            deployment.disconnect(leader);
            deployment.wait_working(standby);
            deployment.release_pushes();
            leader.signal("CONT");
            assert_eq!(leader.wait_exit(), Some(1));
        }
    }
    deployment.restart(leader);
}

fn ten_failovers(journal: Journal) {
    let deployment = Deployment::prepare(ControlPlane::builder(), journal, &OBJECTS);
    let mut first = deployment.start("first");
    deployment.wait_working(&first);
    let mut second = deployment.start("second");
    let registration = wait::until_ok("the APIService", wait::GENEROUS, || {
        deployment.api_service_uid()
    });
    let editors = Editors::default();
    let (mut held, mut accepted) = (Vec::new(), 0.0);
    let (mut leader, mut standby) = (&mut first, &mut second);
    let history = editors.during(&deployment, || {
        let failures = [Failure::Kill, Failure::Terminate, Failure::Pause];
        for failure in failures.into_iter().cycle().take(10) {
            deployment.wait_published(leader, editors.edit(&deployment, OBJECTS[0]));
            deployment.hold_pushes();
            let numbers = [(); 4].map(|()| editors.edit(&deployment, OBJECTS[0]));
            deployment.wait_accepted(leader, &numbers);
            held.extend(numbers);
            let scrape = Scrape::of(leader.ports.metrics).unwrap();
            accepted += scrape.sum("journal_writes_total", &[]);
            eprintln!("{failure:?} after edit {}", numbers[3]);
            fail_over(&deployment, failure, leader, standby);
            std::mem::swap(&mut leader, &mut standby);
        }
        deployment.wait_published(leader, editors.edit(&deployment, OBJECTS[0]));
        leader
    });
    assert_eq!(deployment.api_service_uid().unwrap(), registration.unwrap());
    let updates = deployment.env.repository.updates().unwrap();
    assert!(updates.iter().all(|update| update.accepted), "{updates:?}");
    if journal == Journal::Redis {
        let authored: Vec<_> = history
            .iter()
            .filter(|change| has_author(change))
            .map(|change| change.number)
            .collect();
        held.retain(|number| !authored.contains(number));
        assert_eq!(
            held, [0; 0],
            "accepted edits that are lost or have lost their author"
        );
        eprintln!("the failed leaders had accepted at least {accepted}");
        assert!(authored.len() as f64 >= accepted);
    }
}

#[test]
#[ignore = "suite replicas"]
fn with_the_redis_journal_ten_failovers_lose_no_accepted_write_and_no_author() {
    ten_failovers(Journal::Redis);
}

#[test]
#[ignore = "suite replicas"]
fn with_journal_files_ten_failovers_never_put_an_older_state_on_a_newer_one() {
    ten_failovers(Journal::File);
}

/// Asks the aggregator for discovery until `stop` is set, and returns the number of rounds and the failures.
fn poll_discovery(api: &Api, stop: &AtomicBool) -> (usize, Vec<String>) {
    let (mut rounds, mut failures) = (0, Vec::new());
    while !stop.load(Ordering::SeqCst) {
        rounds += 1;
        // A line break in the media type adds the header that asks for aggregated discovery.
        let aggregated =
            "*/*\r\nAccept: application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
        let round = || {
            api.request("GET", "/apis/views.configbutler.ai/v1alpha1", "*/*", "")?;
            let groups = api.request("GET", "/apis", aggregated, "")?;
            ensure!(
                groups.contains("branchstatuses") && !groups.contains("Stale"),
                "the group is missing or stale"
            );
            Ok(())
        };
        if let Err(error) = round() {
            failures.push(format!("{}: {error:#}", jiff::Timestamp::now()));
        }
        thread::sleep(Duration::from_millis(50));
    }
    (rounds, failures)
}

#[test]
#[ignore = "suite replicas"]
fn discovery_and_namespace_deletion_work_during_a_rolling_restart() {
    check_rollout_from(e2e::operator::program().unwrap());
}

/// Replaces a replica that runs the binary `previous` with one of this build, under steady edits.
pub(super) fn check_rollout_from(previous: PathBuf) {
    let control_plane = ControlPlane::builder().controllers(Controllers::Cluster);
    let deployment = Deployment::prepare(control_plane, Journal::File, &OBJECTS);
    let admin = &deployment.env.admin;
    let mut old = deployment.start_program("old", previous);
    deployment.wait_working(&old);
    let available = [
        "wait",
        "apiservice",
        API_SERVICE,
        "--for=condition=Available",
    ];
    wait::until_ok("the APIService", wait::GENEROUS, || admin.run(&available)).unwrap();
    wait::until_ok("discovery", wait::GENEROUS, || {
        admin.run(&["get", "branchstatuses", "-n", TEAM])
    })
    .unwrap();
    admin.run(&["create", "namespace", "leaving"]).unwrap();
    let (api, editors) = (Api::start(admin).unwrap(), Editors::default());
    let mut last = None;
    let (rounds, failures) = thread::scope(|scope| {
        let _stop = wait::SetOnDrop(&editors.stop);
        let polling = scope.spawn(|| poll_discovery(&api, &editors.stop));
        let last = &mut last;
        editors.during(&deployment, || {
            let new = last.insert(deployment.start("new"));
            let deleting =
                scope.spawn(|| admin.run(&["delete", "namespace", "leaving", "--timeout=100s"]));
            deployment.begin_deletion(&old);
            assert_eq!(old.wait_exit(), Some(0));
            deployment.wait_working(new);
            deleting.join().unwrap().unwrap();
            new
        });
        polling.join().unwrap()
    });
    eprintln!("{rounds} rounds of discovery, {} failed", failures.len());
    assert!(failures.is_empty(), "{failures:#?}");
    assert!(
        admin
            .run(&["get", "branchstatuses", "-n", TEAM])
            .unwrap()
            .contains("main")
    );
}
