//! Retries after failures, and the intake meanwhile.

use super::*;

#[test]
fn failures_are_retried_with_backoff_and_lose_nothing() {
    let mut sim = Simulation::new();
    sim.end_cycle(End::Unreachable);
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(6_000);
    assert!(sim.running.is_none(), "a change does not hurry the retry");
    let Publication::Failing {
        attempts: 1,
        retry_at,
        ..
    } = sim.state.view().publication
    else {
        panic!("{:?}", sim.state.view().publication)
    };
    assert!((9_000..=11_000).contains(&(retry_at - 1_700_000_000_000)));
    sim.advance(6_000);
    sim.end_cycle(End::Unreachable);
    sim.advance(25_000);
    assert!(!sim.running.clone().unwrap().trusted);
    sim.end_cycle(End::Works);
    assert_eq!(sim.announced.len(), 1);
    assert_eq!(sim.state.view().publication, Publication::Healthy);
}

#[test]
fn a_store_failure_is_retried_at_once_and_then_with_backoff() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(6_000);
    sim.end_cycle(End::StoreFails);
    let again = sim.running.clone().unwrap();
    assert!(!again.trusted, "nothing of the old one is believed");
    sim.end_cycle(End::StoreFails);
    assert!(sim.running.is_none(), "the second time it waits");
    sim.advance(25_000);
    sim.end_cycle(End::Works);
    assert_eq!(sim.announced.len(), 1);
}

#[test]
fn a_failed_poll_is_retried_without_new_changes() {
    let mut sim = Simulation::new();
    while sim.running.is_some() {
        sim.end_cycle(End::Unreachable);
    }
    for _ in 0..3 {
        sim.advance(330_000);
        assert!(
            sim.running.clone().unwrap().ls_remote,
            "the schedule goes on"
        );
        sim.end_cycle(End::Unreachable);
    }
    sim.advance(330_000);
    sim.end_cycle(End::Works);
    assert_eq!(sim.state.view().publication, Publication::Healthy);
}

#[test]
fn a_new_credential_is_tried_at_once() {
    let mut sim = Simulation::new();
    sim.end_cycle(End::Unreachable);
    assert!(sim.running.is_none());
    sim.send(BranchMessage::Refresh);
    assert!(sim.running.is_none());
    sim.send(BranchMessage::CredentialChanged);
    assert!(sim.running.is_some());
}

#[test]
fn intake_pauses_while_the_buffer_is_full_and_resumes_afterwards() {
    let mut sim = Simulation::new();
    sim.end_cycle(End::Unreachable);
    for version in 0..80 {
        sim.send(delivery("a", &format!("x{version}"), version, "alice"));
    }
    assert_eq!(sim.state.intake(), IntakeState::Paused);
    sim.advance(12_000);
    sim.end_cycle(End::Works);
    sim.advance(10_000);
    sim.end_cycle(End::Works);
    assert_eq!(sim.state.intake(), IntakeState::Open);
    assert_eq!(sim.state.view().buffered_bytes, 0);
}

#[test]
fn a_retiring_branch_retries_until_its_budget_ends() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(BranchMessage::Retire);
    sim.end_cycle(End::Unreachable);
    assert_eq!(sim.stopped, None);
    for _ in 0..20 {
        sim.advance(60_000);
        sim.end_cycle(End::Unreachable);
    }
    assert_eq!(sim.stopped, Some(1));
}
