//! Connections that break at a random byte of a large push, while a peer pushes. `HOSTS_ROUNDS` sets the number of faults
//! per case, and `HOSTS_SEED` their offsets.

use e2e::env::TestEnv;
use serde_json::json;
use testkit::wait;
use testkit::wire::{Break, Way, Wire};

use super::{Tenant, cases, run_concurrently, start_env};
use crate::rng::{Rng, from_environment};

const ROUNDS: u64 = 1;
/// The size of each edit.
const BYTES: usize = 200_000;
/// Pushes differ in size, so an offset near the end of the measured one may fall into a later push.
const MAX_EDITS_PER_FAULT: usize = 3;

#[test]
fn each_edit_is_committed_once_when_a_push_breaks_at_a_random_byte() {
    let mut env = start_env(&["--git-call-timeout=5s"]);
    run_concurrently(
        &env,
        cases![
            the_pack_is_cut,
            the_pack_stalls,
            the_answer_is_cut,
            the_answer_stalls,
        ],
    );
    env.stop_operator().unwrap();
}

fn the_pack_is_cut(env: &TestEnv, case: &str) {
    breaks(env, case, Way::ToServer, Break::Cut);
}

fn the_pack_stalls(env: &TestEnv, case: &str) {
    breaks(env, case, Way::ToServer, Break::Stall);
}

fn the_answer_is_cut(env: &TestEnv, case: &str) {
    breaks(env, case, Way::ToClient, Break::Cut);
}

fn the_answer_stalls(env: &TestEnv, case: &str) {
    breaks(env, case, Way::ToClient, Break::Stall);
}

fn breaks(env: &TestEnv, case: &str, way: Way, how: Break) {
    let seed = from_environment("HOSTS_SEED", 1);
    let rounds = from_environment("HOSTS_ROUNDS", ROUNDS);
    let of_case = case.bytes().fold(seed, |mixed, byte| {
        mixed.wrapping_mul(31).wrapping_add(u64::from(byte))
    });
    let mut rng = Rng(of_case);
    let wire = Wire::healthy(env.git.address()).unwrap();
    let tenant = Tenant::seeded(env, case);
    let mut mirror = tenant.mirror();
    mirror.url = format!("http://127.0.0.1:{}/{}.git", wire.port(), tenant.name);
    tenant.start(&mirror);
    // Measure the size of a push without faults.
    tenant.wait_nothing_pending();
    let before = wire.carried(way);
    tenant.edit_with("settings", "whole", &json!({"bulk": bulk(&mut rng)}));
    tenant.wait("settings", "whole");
    tenant.wait_nothing_pending();
    let whole = u64::try_from(wire.carried(way) - before).unwrap();
    let mut kept = vec![tenant.tip("main")];
    let mut values = vec!["whole".to_owned()];
    for round in 0..rounds {
        let at = usize::try_from(rng.below(whole)).unwrap();
        eprintln!(
            "{case}: HOSTS_SEED={seed}, round {round}: {way:?} {how:?} after {at} of {whole}"
        );
        wire.break_after(way, at, how);
        let has_fired = (0..MAX_EDITS_PER_FAULT).any(|edit| {
            let value = format!("round-{round}-{edit}");
            tenant.edit_with("settings", &value, &json!({"bulk": bulk(&mut rng)}));
            wait_broken_or_pushed(&tenant, &wire, &value);
            values.push(value);
            !wire.is_armed()
        });
        assert!(has_fired, "{case}: the connection never broke");
        // Push before the operator can learn the outcome of its own push.
        kept.push(tenant.push_as_peer(&format!("{round}.txt")));
        tenant.wait("settings", values.last().unwrap());
        tenant.wait_nothing_pending();
        tenant.wait_ready();
    }
    let kept: Vec<&str> = kept.iter().map(String::as_str).collect();
    let values: Vec<&str> = values.iter().map(String::as_str).collect();
    let oracle = tenant.oracle("main", &kept);
    tenant.check_edits(&oracle, "settings", &values);
    // The seed, each edit, and the peer's commit in each round.
    let commits = oracle.commits().unwrap().len();
    assert_eq!(commits, 1 + values.len() + usize::try_from(rounds).unwrap());
}

/// Waits until the fault fires, or the operator has read the answer to its push of `value`.
fn wait_broken_or_pushed(tenant: &Tenant<'_>, wire: &Wire, value: &str) {
    let is_pushed = || {
        let text = tenant.repository.file("main", &tenant.path("settings"));
        text.is_ok_and(|text| text.contains(&format!("is: {value}\n")))
            && tenant.check_nothing_pending().is_ok()
    };
    wait::until("the connection to break", wait::GENEROUS, || {
        (!wire.is_armed() || is_pushed()).then_some(())
    })
    .unwrap_or_else(|error| panic!("{error}: {}", tenant.explain()));
}

/// Returns random hex lines, which compress only moderately.
fn bulk(rng: &mut Rng) -> String {
    let mut text = String::with_capacity(BYTES);
    while text.len() < BYTES {
        let (high, low) = (rng.below(1 << 31), rng.below(1 << 31));
        text.push_str(&format!("{high:08x}{low:08x}\n"));
    }
    text
}
