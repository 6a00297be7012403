//! HTTP faults between the operator and the Git host: every edit still gives exactly one commit. `HTTP_FAULTS` sets their
//! number, and `HTTP_FAULTS_SEED` the seed.

use e2e::env::{EnvOptions, FOLDER, REPOSITORY, TEAM, TestEnv};
use e2e::oracle::Oracle;
use serde_json::json;
use testkit::relay::{Fate, Relay, answer};

use crate::documents;
use crate::fault_plan::FaultPlan;
use crate::rng::{Rng, from_environment};

const FAULTS: u64 = 8;
const SEED: u64 = 20_261_130;

const SEND: &str = "POST /platform.git/git-receive-pack";
const OPEN: &str = "service=git-receive-pack";

/// Picks a random fault.
fn fault(rng: &mut Rng) -> (&'static str, Fate) {
    let page = |status: &str| answer(status, &[("content-type", "text/html")], "<h1>Sorry</h1>");
    match rng.below(8) {
        0 => (SEND, Fate::Answer(page("503 Service Unavailable"))),
        1 => (SEND, Fate::Replace(page("503 Service Unavailable"))),
        2 => (SEND, Fate::Replace(page("504 Gateway Timeout"))),
        3 => (SEND, Fate::Answer(String::new())),
        4 => (SEND, Fate::Replace(String::new())),
        5 => {
            let bytes = usize::try_from(rng.below(46)).unwrap();
            (SEND, Fate::Cut(bytes))
        }
        6 => (OPEN, Fate::Answer(page("200 OK"))),
        _ => (OPEN, Fate::Answer(page("500 Internal Server Error"))),
    }
}

fn edit(env: &TestEnv, name: &str, value: &str) {
    let object = json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": TEAM, "labels": {"app": "wire"}},
        "data": {"is": value},
    });
    env.admin.apply(&object.to_string()).unwrap();
}

fn start(plan: &FaultPlan) -> (TestEnv, Relay) {
    let options = EnvOptions {
        idle_timeout: "100ms".to_owned(),
        ..EnvOptions::default()
    };
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    let relay = Relay::start(env.git.address(), {
        let plan = plan.clone();
        move |line| plan.of(line)
    });
    let url = relay.url(&format!("{REPOSITORY}.git"));
    env.apply_mirror_of(&options, &url).unwrap();
    let limit = "--git-call-timeout=2s".to_owned();
    env.start_operator_with(&[limit]).unwrap();
    env.wait_synced("demo").unwrap();
    (env, relay)
}

fn check(env: &TestEnv, edits: usize, before: &[String]) {
    let unexpected = documents::compare(env);
    assert!(unexpected.is_empty(), "{unexpected:?}");
    let oracle = Oracle::of(env.git.clone(REPOSITORY).unwrap(), "main").unwrap();
    oracle
        .check_kept(before.iter().map(String::as_str))
        .unwrap();
    let commits = oracle.commits().unwrap();
    assert_eq!(commits.len(), edits + 1, "the seed and one per edit");
}

#[test]
fn each_edit_is_retried_and_committed_once_under_http_faults() {
    let faults = from_environment("HTTP_FAULTS", FAULTS);
    let mut rng = Rng(from_environment("HTTP_FAULTS_SEED", SEED));
    println!("{faults} faults, seed {}", rng.0);
    let plan = FaultPlan::default();
    let (mut env, _relay) = start(&plan);
    let before = env.repository.commits("main").unwrap();
    let mut edits = before.len() - 1;
    for round in 0..faults {
        let (pattern, fate) = fault(&mut rng);
        println!("{round}: {pattern} {fate:?}");
        plan.inject(pattern, fate);
        let value = format!("round-{round}");
        edit(&env, "wire", &value);
        edits += 1;
        let path = documents::path("wire");
        let path = path.strip_prefix(&format!("{FOLDER}/")).unwrap();
        env.wait_file(path, |text| text.contains(&format!("is: {value}\n")))
            .unwrap();
        env.wait_synced("demo").unwrap();
        assert!(plan.is_done(), "the fault happened");
    }
    check(&env, edits, &before);
    env.stop_operator().unwrap();
}
