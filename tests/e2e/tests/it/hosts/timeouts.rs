//! Unresponsive hosts: each phase of a session times out, is reported and is retried.

use std::net::{Ipv4Addr, SocketAddr};

use e2e::env::TestEnv;
use testkit::relay::{Fate, Relay};
use testkit::wire::{Break, Way, Wire};
use testkit::{SshServer, wait};

use super::{Tenant, cases, run_concurrently, start_env};
use crate::fault_plan::FaultPlan;
use crate::ssh;

#[test]
fn an_unresponsive_host_times_out_in_every_phase_and_is_retried() {
    let mut env = start_env(&["--git-call-timeout=2s"]);
    run_concurrently(
        &env,
        cases![
            the_connection_stalls,
            the_fetch_advertisement_hangs,
            the_fetch_request_hangs,
            the_fetch_response_stalls,
            the_push_advertisement_hangs,
            the_push_request_hangs,
            the_ssh_command_hangs,
        ],
    );
    env.stop_operator().unwrap();
}

/// Checks that the branch reports the timeout, the time of the first failure and the next attempt.
fn check_timeout_reported(tenant: &Tenant<'_>) {
    let message = tenant.wait_branch([
        "False",
        "PushSessionFailed",
        "the server took too long: the ",
    ]);
    for pattern in ["nothing could be published since 20", "next attempt at 20"] {
        assert!(message.contains(pattern), "{message}");
    }
}

/// Leaves one matching request unanswered while an edit is pending on top of a peer's commit.
fn check_timeout(env: &TestEnv, case: &str, pattern: &'static str) {
    let plan = FaultPlan::default();
    let relay = Relay::start(env.git.address(), {
        let plan = plan.clone();
        move |line| plan.of(line)
    });
    let tenant = Tenant::seeded(env, case);
    let mirror = tenant.mirror_through(&relay);
    tenant.start(&mirror);
    let theirs = tenant.push_as_peer("theirs.txt");
    plan.inject(pattern, Fate::Silence);
    tenant.edit("settings", "first");
    wait::until("the request to hang", wait::GENEROUS, || {
        plan.is_done().then_some(())
    })
    .unwrap();
    check_timeout_reported(&tenant);
    tenant.wait("settings", "first");
    let oracle = tenant.oracle("main", &[&theirs]);
    tenant.check_edits(&oracle, "settings", &["first"]);
    assert_eq!(oracle.commits().unwrap().len(), 3);
}

fn the_fetch_advertisement_hangs(env: &TestEnv, case: &str) {
    check_timeout(env, case, "service=git-upload-pack");
}

fn the_fetch_request_hangs(env: &TestEnv, case: &str) {
    check_timeout(env, case, "/git-upload-pack ");
}

fn the_push_advertisement_hangs(env: &TestEnv, case: &str) {
    check_timeout(env, case, "service=git-receive-pack");
}

fn the_push_request_hangs(env: &TestEnv, case: &str) {
    check_timeout(env, case, "/git-receive-pack ");
}

fn the_fetch_response_stalls(env: &TestEnv, case: &str) {
    let wire = Wire::healthy(env.git.address()).unwrap();
    let tenant = Tenant::seeded(env, case);
    let mut mirror = tenant.mirror();
    mirror.url = format!("http://127.0.0.1:{}/{}.git", wire.port(), tenant.name);
    tenant.start(&mirror);
    let peer = tenant.peer();
    let lines: String = (0..20_000_u64)
        .map(|line| format!("{:x}\n", line.wrapping_mul(0x9e37_79b9_7f4a_7c15)))
        .collect();
    peer.write("large.txt", &lines).unwrap();
    let theirs = peer.commit("large").unwrap();
    peer.push().unwrap();
    wire.break_after(Way::ToClient, 50_000, Break::Stall);
    tenant.edit("settings", "first");
    wait::until("the request to hang", wait::GENEROUS, || {
        (!wire.is_armed()).then_some(())
    })
    .unwrap();
    check_timeout_reported(&tenant);
    tenant.wait("settings", "first");
    tenant.oracle("main", &[&theirs]);
}

fn the_connection_stalls(env: &TestEnv, case: &str) {
    let wire = Wire::healthy(env.git.address()).unwrap();
    let tenant = Tenant::seeded(env, case);
    let mut mirror = tenant.mirror();
    mirror.url = format!("http://127.0.0.1:{}/{}.git", wire.port(), tenant.name);
    tenant.start(&mirror);
    let before = tenant.tip("main");
    wire.break_after(Way::ToServer, 0, Break::Stall);
    tenant.edit("settings", "first");
    check_timeout_reported(&tenant);
    tenant.wait("settings", "first");
    let oracle = tenant.oracle("main", &[&before]);
    tenant.check_edits(&oracle, "settings", &["first"]);
}

fn the_ssh_command_hangs(env: &TestEnv, case: &str) {
    let host = SshServer::serving(&env.git).unwrap();
    let wire = Wire::healthy(SocketAddr::from((Ipv4Addr::LOCALHOST, host.port()))).unwrap();
    let tenant = Tenant::seeded(env, case);
    let through = |text: String| text.replace(&host.port().to_string(), &wire.port().to_string());
    let mut mirror = tenant.mirror();
    mirror.url = through(host.url(&tenant.name));
    env.start_mirror(&mirror).unwrap();
    ssh::apply_key(env, &tenant.name, host.client_key(), "");
    ssh::apply_host_keys(env, &tenant.name, &through(host.known_hosts()));
    ssh::trust_host_keys(env, &tenant.name);
    tenant.wait_ready();
    let before = tenant.tip("main");
    // Make every SSH command hang.
    host.before_each_command("exec sleep 1000").unwrap();
    tenant.edit("settings", "first");
    check_timeout_reported(&tenant);
    host.before_each_command("").unwrap();
    tenant.wait("settings", "first");
    let oracle = tenant.oracle("main", &[&before]);
    tenant.check_edits(&oracle, "settings", &["first"]);
}
