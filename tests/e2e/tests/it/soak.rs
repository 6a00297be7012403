//! Soak test: no change is lost and resource usage does not grow, under edits, peer pushes and Git outages.
//!
//! The idle operator is measured after a warm-up and at the end. `SOAK_SECONDS` sets the duration, `SOAK_SEED` the seed.

use std::fmt;
use std::thread;
use std::time::{Duration, Instant};

use e2e::env::{EnvOptions, FOLDER, TEAM, TestEnv};
use serde_json::json;
use testkit::{GitClone, GitServer, Kubectl, Usage, wait};

use crate::documents;
use crate::rng::{Rng, from_environment};

/// Long enough for a few outages and a hundred changes.
const SECONDS: u64 = 24;
const SEED: u64 = 20_261_130;
const OBJECTS: u64 = 40;
/// The Git host has one outage per interval, and at least [`MIN_OUTAGES`].
const OUTAGE_INTERVAL: Duration = Duration::from_secs(30);
const MIN_OUTAGES: u32 = 3;

/// Allowed growth after the warm-up. Connections, threads and caches fluctuate; a ten-minute leak adds far more.
const MAX_DESCRIPTOR_GROWTH: u64 = 12;
const MAX_THREAD_GROWTH: u64 = 12;
const MAX_RESIDENT_GROWTH_KIB: u64 = 48 * 1024;

/// The operations of one phase.
struct Counts {
    changes: u32,
    deletions: u32,
    pushes: u32,
    outages: u32,
}

impl fmt::Display for Counts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            changes,
            deletions,
            pushes,
            outages,
        } = self;
        write!(
            formatter,
            "{changes} changes, {deletions} deletions, {pushes} pushes of the peer, {outages} outages"
        )
    }
}

#[test]
#[ignore = "suite soak"]
fn sustained_load_loses_no_change_and_leaks_no_resources() {
    let seconds = from_environment("SOAK_SECONDS", SECONDS);
    let seed = from_environment("SOAK_SEED", SEED);
    eprintln!("soak: {seconds} s, seed {seed}");
    let mut env = TestEnv::start(EnvOptions {
        idle_timeout: "300ms".to_owned(),
        ..EnvOptions::default()
    })
    .unwrap();
    env.wait_synced("demo").unwrap();
    let alice = env.editor("alice").unwrap();
    let peer = env.git.clone("platform").unwrap();
    let whole = Duration::from_secs(seconds);

    let first = run_load(whole / 4, "first", Rng(seed), &env, &alice, &peer);
    let warm = at_rest(&env, "first");
    eprintln!("soak: {first}; {warm}");
    let second = run_load(whole * 3 / 4, "second", Rng(!seed), &env, &alice, &peer);
    let end = at_rest(&env, "second");
    eprintln!("soak: {second}; {end}");

    check_growth(&warm, &end);
    let unexpected = documents::compare(&env);
    assert!(
        unexpected.is_empty(),
        "documents without object: {unexpected:?}"
    );
    check_history(&env, first.pushes + second.pushes);
    env.check_operator().unwrap();
    let log = env.operator().unwrap().log();
    assert!(!log.contains("panicked"), "{log}");
    env.stop_operator().unwrap();
}

/// Runs edits, peer pushes and Git outages for that long.
fn run_load(
    time: Duration,
    part: &str,
    mut rng: Rng,
    env: &TestEnv,
    alice: &Kubectl,
    peer: &GitClone,
) -> Counts {
    let end = Instant::now() + time;
    let mut split = || Rng(rng.below(u64::from(u32::MAX)));
    let (mut editing, mut pushing, mut failing) = (split(), split(), split());
    thread::scope(|scope| {
        let edits = scope.spawn(move || edit_until(end, &mut editing, alice));
        let pushes = scope.spawn(move || push_until(end, part, &mut pushing, peer));
        let outages = fail_for(time, &mut failing, &env.git);
        let (changes, deletions) = edits.join().unwrap();
        Counts {
            changes,
            deletions,
            pushes: pushes.join().unwrap(),
            outages,
        }
    })
}

/// Waits until everything so far is published, and measures.
fn at_rest(env: &TestEnv, part: &str) -> Usage {
    // Watch events are ordered, so this marker follows all earlier changes.
    let last = json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "last", "namespace": TEAM, "labels": {"part": part}},
        "data": {"part": part},
    });
    env.admin.apply(&last.to_string()).unwrap();
    env.wait_file("team-a/configmaps/last.yaml", |text| text.contains(part))
        .unwrap();
    env.wait_synced("demo").unwrap();
    env.operator().unwrap().usage().unwrap()
}

fn edit_until(end: Instant, rng: &mut Rng, alice: &Kubectl) -> (u32, u32) {
    let (mut changes, mut deletions) = (0, 0);
    while Instant::now() < end {
        let name = format!("object-{}", rng.below(OBJECTS));
        if rng.below(6) == 0 {
            let delete = ["delete", "configmap", &name, "-n", TEAM];
            alice
                .run(&[delete.as_slice(), &["--ignore-not-found", "--wait=false"]].concat())
                .unwrap();
            deletions += 1;
        } else {
            change(alice, rng, &name, changes);
            changes += 1;
        }
        // Mostly within one window; now and then long enough for a window to close.
        let pause = if rng.below(8) == 0 { 1_500 } else { 150 };
        thread::sleep(Duration::from_millis(rng.below(pause)));
    }
    (changes, deletions)
}

fn change(alice: &Kubectl, rng: &mut Rng, name: &str, number: u32) {
    let (key, value) = (format!("k{}", rng.below(3)), format!("v{number}"));
    let object = json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": TEAM, "labels": {"edit": value}},
        "data": {key: value, "text": format!("line {number}\nline {}\n", rng.below(100))},
    });
    // Validation would download the OpenAPI schema for each edit.
    let apply = ["apply", "--server-side", "--validate=false", "-f", "-"];
    alice.run_with_input(&apply, &object.to_string()).unwrap();
}

fn push_until(end: Instant, part: &str, rng: &mut Rng, peer: &GitClone) -> u32 {
    let mut pushes = 0;
    while Instant::now() < end {
        // Retry after an outage or a lost race.
        wait::until_ok("the peer's push", wait::GENEROUS, || {
            push(peer, rng, &format!("{part} {pushes}"))
        })
        .unwrap();
        pushes += 1;
        thread::sleep(Duration::from_millis(500 + rng.below(2_000)));
    }
    pushes
}

/// Pushes a file of the peer's own, and a comment in one of the documents that we edit.
fn push(peer: &GitClone, rng: &mut Rng, text: &str) -> anyhow::Result<()> {
    peer.git(&["fetch", "origin", "main"])?;
    peer.git(&["reset", "--hard", "FETCH_HEAD"])?;
    let file = format!("peer/{text}.txt");
    // An outage may have lost the response to a successful push.
    if peer.path().join(&file).exists() {
        return Ok(());
    }
    let names = peer.git(&["ls-files", FOLDER])?;
    let documents: Vec<&str> = names.lines().collect();
    if !documents.is_empty() {
        let chosen = documents[usize::try_from(rng.below(documents.len() as u64))?];
        let values: Vec<String> = peer
            .read(chosen)?
            .lines()
            .filter(|line| !line.starts_with('#'))
            .map(str::to_owned)
            .collect();
        let commented = format!("# The peer was here: {text}.\n{}\n", values.join("\n"));
        peer.write(chosen, &commented)?;
    }
    peer.write(&file, &format!("{text}\n"))?;
    peer.commit("peer")?;
    peer.push().map(drop)
}

/// Stops the Git host and starts it again, a few times, spread over that time.
fn fail_for(time: Duration, rng: &mut Rng, git: &GitServer) -> u32 {
    let wanted = time.as_secs() / OUTAGE_INTERVAL.as_secs();
    let outages = u32::try_from(wanted).unwrap().max(MIN_OUTAGES);
    let third = time / outages / 3;
    let longest = u64::try_from(third.as_millis()).unwrap();
    for _ in 0..outages {
        let end = Instant::now() + time / outages;
        thread::sleep(Duration::from_millis(rng.below(longest)));
        git.stop();
        thread::sleep(Duration::from_millis(rng.below(longest)));
        git.resume().unwrap();
        thread::sleep(end.saturating_duration_since(Instant::now()));
    }
    outages
}

fn check_growth(warm: &Usage, end: &Usage) {
    assert!(
        end.descriptors <= warm.descriptors + MAX_DESCRIPTOR_GROWTH,
        "open files grow: {warm}, then {end}"
    );
    assert!(
        end.threads <= warm.threads + MAX_THREAD_GROWTH,
        "threads grow: {warm}, then {end}"
    );
    assert!(
        end.resident <= warm.resident + MAX_RESIDENT_GROWTH_KIB,
        "memory grows: {warm}, then {end}"
    );
}

/// Every update was a fast-forward, the history is linear, and each push of the peer is in it.
fn check_history(env: &TestEnv, pushes: u32) {
    let updates = env.repository.updates().unwrap();
    assert!(updates.iter().all(|update| update.accepted), "{updates:?}");
    let clone = env.git.clone("platform").unwrap();
    let merges = clone
        .git(&["rev-list", "--merges", "--count", "HEAD"])
        .unwrap();
    assert_eq!(merges.trim(), "0", "the history is linear");
    let subjects = clone.log("%s").unwrap();
    let peers = subjects.iter().filter(|subject| *subject == "peer").count();
    assert_eq!(peers, pushes as usize, "the peer's commits");
    let files = env.repository.files("main").unwrap();
    let theirs = files
        .iter()
        .filter(|file| file.starts_with("peer/"))
        .count();
    assert_eq!(theirs, pushes as usize, "the peer's files");
    eprintln!(
        "soak: {} commits in {} pushes of both sides",
        subjects.len(),
        updates.len()
    );
    clone.fsck().unwrap();
}
