//! SIGTERM in each phase of a push, followed by a restart.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use e2e::env::TestEnv;
use e2e::metrics::Scrape;
use serde_json::json;
use testkit::relay::{Fate, Relay, answer};
use testkit::wait;
use testkit::wire::{Break, Way, Wire};

use super::stores::{files_below, store_of};
use super::{Case, Tenant, run_concurrently, start_env};

/// Large enough to stall in the middle of the pack.
const BULK: usize = 200_000;
/// A hook that creates a marker file when a push arrives.
const ARRIVED: &str = "#!/bin/sh\ntouch \"$GIT_DIR/arrived\"\n";

/// Short timeouts for a Git call and for the shutdown.
const FLAGS: [&str; 2] = ["--git-call-timeout=5s", "--git-cycle-timeout=5s"];

#[test]
fn each_edit_is_committed_once_after_a_shutdown_in_any_push_phase() {
    let mut env = start_env(&FLAGS);
    let wire = Wire::healthy(env.git.address()).unwrap();
    let is_down = Arc::new(AtomicBool::new(false));
    let relay = Relay::start(env.git.address(), {
        let is_down = Arc::clone(&is_down);
        move |_| match is_down.load(Ordering::SeqCst) {
            true => Fate::Answer(answer("503 Service Unavailable", &[], "")),
            false => Fate::Pass,
        }
    });
    run_concurrently(
        &env,
        &[
            (OWN_BRANCH, &edits_on_a_branch_of_its_own),
            (HALF_MADE, &is_published),
            (A_FILE, &is_published),
            (DOWN, &|env, case| {
                nothing_can_be_published(env, case, &relay, &is_down);
            }),
        ],
    );
    // Concurrently, so that each case is in its phase when SIGTERM arrives.
    run_concurrently(
        &env,
        &[
            (WINDOW, &window_is_open),
            (IN_TIME, &|env, case| report_is_awaited(env, case, 2)),
            (TOO_LATE, &|env, case| report_is_awaited(env, case, 15)),
            (PACK, &|env, case| pack_is_in_flight(env, case, &wire)),
        ],
    );
    let stores = [HALF_MADE, A_FILE].map(|case| store_of(&Tenant::existing(&env, case)));

    env.stop_operator().unwrap();
    for case in [WINDOW, IN_TIME] {
        let tenant = Tenant::existing(&env, case);
        assert_eq!(
            tenant.repository.commits("main").unwrap().len(),
            2,
            "{case}"
        );
    }
    leave_half_made_stores(&stores);
    is_down.store(false, Ordering::SeqCst);
    let flags = FLAGS.map(str::to_owned);
    env.start_operator_with(&flags).unwrap();

    let check_resumed: &(dyn Fn(&TestEnv, &str) + Sync) = &check_resumed;
    let on_main = [WINDOW, IN_TIME, TOO_LATE, PACK, HALF_MADE, A_FILE];
    let mut cases: Vec<Case<'_>> = on_main.map(|case| (case, check_resumed)).to_vec();
    cases.push((OWN_BRANCH, &check_new_branch_resumed));
    cases.push((DOWN, &check_all_published));
    run_concurrently(&env, &cases);
    env.stop_operator().unwrap();
}

const OWN_BRANCH: &str = "a_branch_of_its_own";
const HALF_MADE: &str = "a_store_that_is_half_made";
const A_FILE: &str = "a_file_where_a_store_should_be";
const DOWN: &str = "nothing_can_be_published";
const WINDOW: &str = "a_window_is_open";
const IN_TIME: &str = "a_report_that_comes_in_time";
const TOO_LATE: &str = "a_report_that_comes_too_late";
const PACK: &str = "a_pack_is_on_its_way";

fn is_published(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    tenant.publish("settings", "first");
}

/// Checks that the interrupted edit is committed once, and that the next edit follows.
fn check_resumed(env: &TestEnv, case: &str) {
    let tenant = Tenant::existing(env, case);
    let hook = tenant.repository.remove_hook("pre-receive");
    assert_eq!(hook.is_ok(), [IN_TIME, TOO_LATE].contains(&case));
    tenant.wait("settings", "first");
    tenant.publish("settings", "after");
    check(&tenant, "main", "settings", &["first", "after"]);
}

/// Leaves one store partially initialized, and replaces the other with a file.
fn leave_half_made_stores([half_made, a_file]: &[PathBuf; 2]) {
    for file in files_below(half_made) {
        fs::write(file, "").unwrap();
    }
    fs::write(half_made.join("index.lock"), "").unwrap();
    fs::remove_dir_all(a_file).unwrap();
    fs::write(a_file, "in the way").unwrap();
}

/// Checks that each edit is committed once, on top of the seed commit.
fn check(tenant: &Tenant<'_>, branch: &str, object: &str, values: &[&str]) {
    let root = ["rev-list", "--max-parents=0", "main"];
    let root = tenant.repository.git(&root).unwrap();
    let oracle = tenant.oracle(branch, &[&root]);
    tenant.check_edits(&oracle, object, values);
}

fn window_is_open(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    let mut mirror = tenant.mirror();
    "50s".clone_into(&mut mirror.idle_timeout);
    tenant.start(&mirror);
    tenant.edit("settings", "first");
    let view = ["get", "branchstatus", "main", "-n", &tenant.name];
    wait::until("the edit to be accepted", wait::GENEROUS, || {
        let view = env.admin.json(&view).ok()?;
        (view["status"]["pendingObjects"] == 1).then_some(())
    })
    .unwrap();
}

fn edits_on_a_branch_of_its_own(env: &TestEnv, case: &str) {
    let tenant = Tenant::seeded(env, case);
    let mut mirror = tenant.mirror();
    "fresh".clone_into(&mut mirror.branch);
    tenant.start(&mirror);
    for value in ["first", "second"] {
        tenant.edit("settings", value);
        tenant.wait_on("fresh", "settings", value);
    }
}

fn check_new_branch_resumed(env: &TestEnv, case: &str) {
    let tenant = Tenant::existing(env, case);
    for value in ["third", "fourth"] {
        tenant.edit("settings", value);
        tenant.wait_on("fresh", "settings", value);
    }
    let values = ["first", "second", "third", "fourth"];
    check(&tenant, "fresh", "settings", &values);
    let own = ["rev-list", "--count", "main..fresh"];
    assert_eq!(tenant.repository.git(&own).unwrap(), "4");
}

const OBJECTS: usize = 5;

fn nothing_can_be_published(env: &TestEnv, case: &str, relay: &Relay, is_down: &AtomicBool) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror_through(relay));
    is_down.store(true, Ordering::SeqCst);
    for value in ["first", "second"] {
        for object in 0..OBJECTS {
            tenant.edit(&format!("object-{object}"), value);
        }
        // Two commit windows, which must stay separate when the journal is replayed.
        std::thread::sleep(std::time::Duration::from_secs(2));
    }
    let conditions = env.conditions(&tenant.name, "gittarget/demo");
    let message = conditions.wait("Ready", |found| {
        found.status == "False"
            && found.message.contains("since 20")
            && found.message.contains("503")
    });
    message.unwrap_or_else(|error| panic!("{error:#}"));
    let target = ["get", "gittarget/demo", "-n", &tenant.name];
    wait::until("how many changes wait", wait::GENEROUS, || {
        let target = env.admin.json(&target).ok()?;
        (target["status"]["pendingWrites"] == 2 * OBJECTS).then_some(())
    })
    .unwrap_or_else(|error| panic!("{error}: {}", tenant.explain()));
    let name = format!("\"{}\"", tenant.name);
    let labels = [
        "kind=\"GitTarget\"",
        "type=\"Ready\"",
        "status=\"False\"",
        &name,
    ];
    wait::until("the condition metric", wait::GENEROUS, || {
        let scrape = Scrape::of(env.metrics_port).ok()?;
        (scrape.sum("resource_condition", &labels) == 1.0).then_some(())
    })
    .unwrap();
    let scrape = Scrape::of(env.metrics_port).unwrap();
    let gauge = |family| scrape.sum(family, &[&name, "provider_name=\"platform\""]);
    assert_eq!(gauge("git_branch_targets"), 1.0);
    assert!(gauge("git_retained_bytes") >= 1024.0 * 2.0 * OBJECTS as f64);
    let oldest = gauge("git_retained_oldest_timestamp_seconds");
    assert!(0.0 < oldest && oldest < gauge("git_next_retry_timestamp_seconds"));
}

fn check_all_published(env: &TestEnv, case: &str) {
    let tenant = Tenant::existing(env, case);
    for object in 0..OBJECTS {
        let object = format!("object-{object}");
        tenant.wait(&object, "second");
        check(&tenant, "main", &object, &["first", "second"]);
    }
}

fn report_is_awaited(env: &TestEnv, case: &str, seconds: u32) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    let script = format!("{ARRIVED}exec sleep {seconds}\n");
    tenant
        .repository
        .install_hook("pre-receive", &script)
        .unwrap();
    tenant.edit("settings", "first");
    let arrived = tenant.repository.path().join("arrived");
    wait::until("the pack to arrive", wait::GENEROUS, || {
        arrived.exists().then_some(())
    })
    .unwrap();
}

fn pack_is_in_flight(env: &TestEnv, case: &str, wire: &Wire) {
    let tenant = Tenant::seeded(env, case);
    let mut mirror = tenant.mirror();
    mirror.url = format!("http://127.0.0.1:{}/{}.git", wire.port(), tenant.name);
    tenant.start(&mirror);
    wire.break_after(Way::ToServer, BULK / 4, Break::Stall);
    let lines = 0..BULK as u64 / 17;
    let bulk: String = lines
        .map(|line| format!("{:016x}\n", line.wrapping_mul(0x9e37_79b9_7f4a_7c15)))
        .collect();
    tenant.edit_with("settings", "first", &json!({"bulk": bulk}));
    wait::until("the pack to be on its way", wait::GENEROUS, || {
        (!wire.is_armed()).then_some(())
    })
    .unwrap();
}
