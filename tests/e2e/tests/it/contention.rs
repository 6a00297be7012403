//! Two peers push every second while objects change: no commit is lost and no push is forced. Prints latency and CPU
//! time. `CONTENTION_SECONDS` sets the duration.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use e2e::env::{EnvOptions, FOLDER, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::{GitClone, wait};

use crate::documents;
use crate::rng::from_environment;

const SECONDS: u64 = 20;
const OBJECTS: usize = 300;
/// Objects per `kubectl apply`.
const BATCH_SIZE: usize = 10;
const PEERS: usize = 2;
const PAUSE: Duration = Duration::from_secs(1);
/// Records when each push arrived at the server.
const TIMESTAMP_HOOK: &str = "#!/bin/sh
while read -r old new reference; do
    echo \"$(date +%s%N) $new\" >> \"$GIT_DIR/arrivals\"
done
";

#[test]
#[ignore = "suite contention"]
fn no_commit_is_lost_while_two_peers_push_every_second() {
    let pushing = Duration::from_secs(from_environment("CONTENTION_SECONDS", SECONDS));
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_synced("demo").unwrap();
    env.repository
        .install_hook("post-receive", TIMESTAMP_HOOK)
        .unwrap();

    let alone = change_all(&env, "alone", Duration::ZERO);
    let peers: Vec<GitClone> = (0..PEERS)
        .map(|_| env.git.clone("platform").unwrap())
        .collect();
    let is_over = AtomicBool::new(false);
    let (contended, pushes) = thread::scope(|scope| {
        let pushes: Vec<_> = peers
            .iter()
            .enumerate()
            .map(|(number, peer)| {
                let is_over = &is_over;
                scope.spawn(move || push_until(is_over, number, peer))
            })
            .collect();
        let stop_peers = wait::SetOnDrop(&is_over);
        let contended = change_all(&env, "contended", pushing);
        drop(stop_peers);
        let pushes: Vec<u32> = pushes.into_iter().map(|it| it.join().unwrap()).collect();
        (contended, pushes)
    });
    env.wait_synced("demo").unwrap();
    println!(
        "{OBJECTS} changes without peers: longest wait {} ms, {} ms of CPU; while {PEERS} peers pushed {pushes:?} times: longest wait {} ms, {} ms of CPU",
        alone.slowest, alone.cpu, contended.slowest, contended.cpu
    );

    let unexpected = documents::compare(&env);
    assert!(unexpected.is_empty(), "{unexpected:?}");
    check_history(&env, &pushes);
    env.stop_operator().unwrap();
}

/// Measurements of one round of changes.
struct Cost {
    /// The longest delay from a change to its arrival at the server, in milliseconds.
    slowest: u128,
    /// The operator's CPU time, in milliseconds.
    cpu: u128,
}

/// Sets this value on every object, spread over `over`, and waits until all are pushed.
fn change_all(env: &TestEnv, value: &str, over: Duration) -> Cost {
    let before = env.operator().unwrap().usage().unwrap().cpu_time;
    let batches = OBJECTS / BATCH_SIZE;
    let start = Instant::now();
    let mut made = BTreeMap::new();
    for batch in 0..batches {
        let at = now();
        let mut list = Vec::new();
        for number in batch * BATCH_SIZE..(batch + 1) * BATCH_SIZE {
            list.push(object(number, value));
            made.insert(path(number), at);
        }
        let list = json!({"apiVersion": "v1", "kind": "List", "items": list});
        env.admin.apply(&list.to_string()).unwrap();
        let due = over / u32::try_from(batches).unwrap() * u32::try_from(batch + 1).unwrap();
        thread::sleep(due.saturating_sub(start.elapsed()));
    }
    let is_there = |path: &String| {
        let text = env.repository.file("main", path).unwrap_or_default();
        text.contains(&format!("is: {value}\n"))
    };
    wait::until("every change at the server", wait::GENEROUS, || {
        made.keys().all(is_there).then_some(())
    })
    .unwrap();
    let after = env.operator().unwrap().usage().unwrap().cpu_time;
    Cost {
        slowest: slowest(env, &made),
        cpu: (after - before).as_millis(),
    }
}

fn object(number: usize, value: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name(number), "namespace": TEAM, "labels": {"app": "contended"}},
        "data": {"is": value},
    })
}

fn name(number: usize) -> String {
    format!("object-{number:03}")
}

fn path(number: usize) -> String {
    format!("{FOLDER}/team-a/configmaps/{}.yaml", name(number))
}

fn now() -> u128 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.unwrap().as_nanos()
}

/// Returns the longest from a change to the arrival of the last commit of its file, in milliseconds.
fn slowest(env: &TestEnv, made: &BTreeMap<String, u128>) -> u128 {
    let log = [
        "log",
        "--first-parent",
        "--format=%x00%H",
        "--name-only",
        "main",
    ];
    let log = env.repository.git(&log).unwrap();
    let text = std::fs::read_to_string(env.repository.path().join("arrivals")).unwrap();
    let arrivals: BTreeMap<&str, u128> = text
        .lines()
        .filter_map(|line| line.split_once(' '))
        .map(|(at, commit)| (commit, at.parse().unwrap()))
        .collect();
    let mut arrived = u128::MAX;
    let mut waits: BTreeMap<&str, u128> = BTreeMap::new();
    // Newest first: a commit arrived with its nearest descendant that was the tip of a push.
    for commit in log.split('\0').skip(1) {
        let mut lines = commit.lines();
        let id = lines.next().unwrap();
        arrived = arrivals.get(id).copied().unwrap_or(arrived);
        for file in lines {
            if let Some(at) = made.get(file) {
                waits.entry(file).or_insert(arrived.saturating_sub(*at));
            }
        }
    }
    assert_eq!(waits.len(), made.len(), "every change has its commit");
    waits.values().max().unwrap() / 1_000_000
}

/// Pushes a commit on top of the tip every second, until `is_over` is set.
fn push_until(is_over: &AtomicBool, number: usize, peer: &GitClone) -> u32 {
    let mut pushed = 0;
    while !is_over.load(Ordering::SeqCst) {
        let start = Instant::now();
        let title = format!("peer {number} {pushed}");
        wait::until_ok("the peer's push", wait::GENEROUS, || {
            peer.git(&["fetch", "origin", "main"])?;
            peer.git(&["reset", "--hard", "FETCH_HEAD"])?;
            peer.write(&format!("peer/{number}.txt"), &format!("{pushed}\n"))?;
            peer.commit(&title)?;
            peer.push()
        })
        .unwrap();
        pushed += 1;
        thread::sleep(PAUSE.saturating_sub(start.elapsed()));
    }
    pushed
}

/// Checks that the history is linear, every push was a fast-forward, and each peer commit appears once.
fn check_history(env: &TestEnv, pushes: &[u32]) {
    let clone = env.git.clone("platform").unwrap();
    clone.fsck().unwrap();
    let merges = ["rev-list", "--merges", "--count", "HEAD"];
    assert_eq!(clone.git(&merges).unwrap().trim(), "0");
    let subjects = clone.log("%s").unwrap();
    let count = |title: &String| subjects.iter().filter(|it| *it == title).count();
    for (number, pushed) in pushes.iter().enumerate() {
        assert!(*pushed > 0);
        for round in 0..*pushed {
            let title = format!("peer {number} {round}");
            assert_eq!(count(&title), 1, "{title}");
        }
    }
    let updates = env.repository.updates().unwrap();
    let refused: Vec<_> = updates.iter().filter(|update| !update.accepted).collect();
    assert!(refused.is_empty(), "{refused:?}");
}
