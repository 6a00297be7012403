//! The wait for a host permit.

use super::*;

#[test]
fn a_cycle_request_is_built_when_the_permit_is_granted() {
    let mut sim = Simulation::settled();
    sim.set_host_busy(true);
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(6_000);
    assert!(sim.running.is_none());
    let BranchMessage::ConfigureTarget(mut suspended) = config("a") else {
        unreachable!("a configuration was asked for")
    };
    suspended.suspended = true;
    sim.send(BranchMessage::ConfigureTarget(suspended));
    sim.send(BranchMessage::CredentialChanged);
    sim.send(delivery("b", "y", 2, "bob"));
    sim.advance(6_000);
    sim.set_host_busy(false);
    let request = sim.running.clone().unwrap();
    assert_eq!(request.drafts.len(), 2, "bob's as well");
    assert!(!request.trusted, "the new credential is tried");
    let is_suspended = |key: &str| {
        let config = request
            .targets
            .iter()
            .find(|config| config.key == target(key));
        config.unwrap().suspended
    };
    assert!(is_suspended("a") && !is_suspended("b"));
}

#[test]
fn a_long_permit_wait_is_reported_unless_a_failure_is() {
    let mut sim = Simulation::settled();
    sim.set_host_busy(true);
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(6_000);
    let asked = sim.now.wall - 1_000;
    assert_eq!(sim.state.view().publication, Publication::Healthy);
    sim.advance(9_000);
    let waits = Publication::Waiting { since: asked };
    assert_eq!(sim.state.view().publication, waits);
    assert_eq!(sim.state.next_deadline(), None, "told once");
    sim.set_host_busy(false);
    assert_eq!(sim.state.view().publication, Publication::Healthy);
    sim.end_cycle(End::Unreachable);
    sim.set_host_busy(true);
    sim.advance(60_000);
    let view = sim.state.view();
    assert!(matches!(view.publication, Publication::Failing { .. }));
}

#[test]
fn an_idle_branch_stops_without_a_permit_and_a_busy_one_waits_within_its_budget() {
    let mut sim = Simulation::settled();
    sim.set_host_busy(true);
    sim.send(BranchMessage::Refresh);
    assert!(sim.permit_requested);
    sim.feed(Event::ShutDown);
    assert_eq!(sim.stopped, Some(0));
    sim.set_host_busy(false);
    assert!(sim.running.is_none(), "a turn that comes too late");

    let mut sim = Simulation::settled();
    sim.set_host_busy(true);
    sim.send(delivery("a", "x", 1, "alice"));
    sim.feed(Event::ShutDown);
    sim.advance(6_000);
    assert_eq!(sim.stopped, None);
    sim.advance(settings().cycle_budget);
    assert_eq!(sim.stopped, Some(1));

    // A retiring branch has no successor.
    let mut sim = Simulation::settled();
    sim.set_host_busy(true);
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(BranchMessage::Retire);
    sim.advance(2 * settings().cycle_budget);
    assert_eq!(sim.stopped, None);
    sim.set_host_busy(false);
    sim.end_cycle(End::Works);
    assert_eq!(sim.stopped, Some(0));
    assert_eq!(sim.remote.len(), 1);
}
