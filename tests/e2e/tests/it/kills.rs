//! The operator is killed at random moments while people edit.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use e2e::env::{EnvOptions, TEAM, TestEnv};
use serde_json::json;
use testkit::{Kubectl, wait};

use crate::documents;
use crate::rng::{Rng, from_environment};

const KILLS: u32 = 20;
const EDITS: u32 = 300;
const OBJECTS: u64 = 30;
/// Edits between two kills, so that the last kill comes before the last edit.
const EDITS_PER_KILL: u32 = (EDITS - 10) / KILLS;

fn object(rng: &mut Rng) -> String {
    format!("object-{}", rng.below(OBJECTS))
}

#[test]
#[ignore = "suite kills"]
fn after_twenty_kills_every_object_equals_its_document() {
    let seed = from_environment("SEED", 20_261_129);
    eprintln!("seed {seed}");
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_synced("demo").unwrap();
    let alice = env.editor("alice").unwrap();
    let made = AtomicU32::new(0);
    let kills = std::thread::scope(|scope| {
        let editing = scope.spawn(|| {
            let mut rng = Rng(seed);
            for number in 0..EDITS {
                edit(&alice, &mut rng, number);
                made.store(number + 1, Ordering::SeqCst);
            }
        });
        let kills = kill_meanwhile(&mut env, Rng(seed ^ 0xdead), &made);
        editing.join().unwrap();
        kills
    });
    assert_eq!((kills, made.into_inner()), (KILLS, EDITS));
    env.wait_synced("demo").unwrap();
    compare(&env);
    let tip = env.repository.branch("main").unwrap();
    for _ in 0..2 {
        env.stop_operator().unwrap();
        env.start_operator().unwrap();
        env.wait_synced("demo").unwrap();
        assert_eq!(
            env.repository.branch("main").unwrap(),
            tip,
            "a further start writes nothing"
        );
        compare(&env);
    }
    let updates = env.repository.updates().unwrap();
    assert!(updates.iter().all(|update| update.accepted), "{updates:?}");
    let clone = env.git.clone("platform").unwrap();
    clone.fsck().unwrap();
    env.stop_operator().unwrap();
}

/// Kills the operator during the edits, and deletes objects while it is down. Returns the kills before the last edit.
fn kill_meanwhile(env: &mut TestEnv, mut rng: Rng, made: &AtomicU32) -> u32 {
    let mut kills = 0;
    for round in 0..KILLS {
        let moment =
            round * EDITS_PER_KILL + u32::try_from(rng.below(u64::from(EDITS_PER_KILL))).unwrap();
        wait::until("the edits to go on", wait::GENEROUS, || {
            (made.load(Ordering::SeqCst) >= moment).then_some(())
        })
        .unwrap();
        // A random delay, so that the kill may hit planning, committing or pushing.
        std::thread::sleep(Duration::from_millis(rng.below(200)));
        env.kill_operator();
        kills += u32::from(made.load(Ordering::SeqCst) < EDITS);
        if rng.below(2) == 0 {
            let name = object(&mut rng);
            let delete = [
                "delete",
                "configmap",
                &name,
                "-n",
                TEAM,
                "--ignore-not-found",
                "--wait=false",
            ];
            env.admin.run(&delete).unwrap();
        }
        std::thread::sleep(Duration::from_millis(rng.below(500)));
        env.start_operator().unwrap();
    }
    kills
}

fn edit(alice: &Kubectl, rng: &mut Rng, number: u32) {
    let name = object(rng);
    let (key, value) = (format!("k{}", rng.below(3)), format!("v{number}"));
    let object = json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": TEAM, "labels": {"edit": value}},
        "data": {key: value},
    });
    // Validation would download the OpenAPI schema for each edit.
    let apply = ["apply", "--server-side", "--validate=false", "-f", "-"];
    alice.run_with_input(&apply, &object.to_string()).unwrap();
}

/// Every live object equals its document, and every document has an object.
fn compare(env: &TestEnv) {
    assert_eq!(
        documents::compare(env),
        BTreeSet::new(),
        "documents without an object"
    );
}
