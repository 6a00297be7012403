//! The drain and the final push.

use status_store::DrainState;

use super::*;

fn draining() -> Simulation {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(BranchMessage::Drain);
    sim
}

fn state(sim: &Simulation) -> DrainState {
    sim.state.view().drain.unwrap()
}

#[test]
fn a_drain_does_not_wait_for_later_changes() {
    let mut sim = draining();
    assert!(sim.running.as_ref().unwrap().publish);
    assert_eq!(state(&sim), DrainState::Publishing);
    sim.send(delivery("a", "y", 2, "bob"));
    sim.send(delivery("a", "z", 3, "alice"));
    sim.end_cycle(End::Works);
    assert_eq!(state(&sim), DrainState::Published);
    assert_eq!((sim.stopped, sim.announced.len()), (None, 1));

    sim.feed(Event::ShutDown);
    sim.end_cycle(End::Works);
    sim.end_cycle(End::Works);
    assert_eq!((sim.stopped, sim.announced.len()), (Some(0), 3));
}

#[test]
fn a_drain_retries_an_outage_and_accepts_changes_meanwhile() {
    let mut sim = draining();
    for version in 2..12 {
        sim.end_cycle(End::Unreachable);
        assert_eq!(state(&sim), DrainState::Retrying);
        assert_eq!(sim.state.intake(), IntakeState::Open);
        sim.send(delivery("a", "x", version, "alice"));
        sim.advance(11_000);
    }
    sim.end_cycle(End::Works);
    assert_eq!(state(&sim), DrainState::Published);
}

#[test]
fn an_earlier_failure_does_not_count_as_a_drain_attempt() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(6_000);
    sim.end_cycle(End::Unreachable);
    sim.send(BranchMessage::Drain);
    assert_eq!(state(&sim), DrainState::Publishing);
    sim.end_cycle(End::Unreachable);
    assert_eq!(state(&sim), DrainState::Retrying);
}

#[test]
fn a_drain_fails_after_four_non_transient_errors() {
    let mut sim = draining();
    for expected in [[DrainState::Retrying; 3].as_slice(), &[DrainState::Failed]].concat() {
        sim.end_cycle(End::StoreFails);
        assert_eq!(state(&sim), expected);
        sim.advance(11_000);
    }
}

#[test]
fn no_final_push_follows_a_drain_that_is_failing() {
    let mut sim = draining();
    sim.end_cycle(End::Unreachable);
    sim.set_host_busy(true);
    sim.feed(Event::ShutDown);
    assert_eq!(sim.stopped, Some(1));
}

#[test]
fn the_final_push_has_four_attempts() {
    for (failures, unpublished) in [(0, 0), (3, 0), (4, 1)] {
        let mut sim = Simulation::settled();
        sim.send(delivery("a", "x", 1, "alice"));
        sim.feed(Event::ShutDown);
        for _ in 0..failures {
            sim.end_cycle(End::Unreachable);
            sim.advance(3_000);
        }
        sim.end_cycle(End::Works);
        assert_eq!(sim.stopped, Some(unpublished), "{failures} failures");
    }
}

#[test]
fn a_stop_does_not_wait_for_a_poll() {
    let mut sim = Simulation::settled();
    sim.send(BranchMessage::Refresh);
    assert!(sim.running.is_some());
    sim.feed(Event::ShutDown);
    assert_eq!(sim.stopped, Some(0));
}

#[test]
fn a_long_drain_pauses_applies_only_at_first() {
    let mut sim = draining();
    sim.end_cycle(End::Works);
    assert!(sim.state.is_winding_down());
    sim.advance(10_000);
    assert!(!sim.state.is_winding_down());
}

#[test]
fn a_draining_target_waits_for_neither_its_window_nor_the_push_interval() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(5_000);
    sim.end_cycle(End::Works);
    sim.send(delivery("a", "x", 2, "alice"));
    assert!(sim.target_view().is_publishing);
    sim.send(BranchMessage::DrainTarget(target("a")));
    while sim.running.is_some() {
        sim.end_cycle(End::Works);
    }
    assert_eq!(sim.announced.len(), 2);
    assert!(!sim.target_view().is_publishing);
}
