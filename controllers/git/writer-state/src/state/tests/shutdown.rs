//! The drain and the final push.

use status_store::DrainState;

use super::*;

fn draining() -> World {
    let mut world = World::settled();
    world.send(delivery("a", "x", 1, "alice"));
    world.send(BranchMessage::Drain);
    world
}

fn state(world: &World) -> DrainState {
    world.state.view().drain.unwrap()
}

#[test]
fn a_drain_ends_with_its_own_changes_however_many_follow() {
    let mut world = draining();
    assert!(world.running.as_ref().unwrap().publish);
    assert_eq!(state(&world), DrainState::Publishing);
    world.send(delivery("a", "y", 2, "bob"));
    world.send(delivery("a", "z", 3, "alice"));
    world.end_cycle(End::Works);
    assert_eq!(state(&world), DrainState::Published);
    assert_eq!((world.stopped, world.announced.len()), (None, 1));

    world.feed(Event::ShutDown);
    world.end_cycle(End::Works);
    world.end_cycle(End::Works);
    assert_eq!((world.stopped, world.announced.len()), (Some(0), 3));
}

#[test]
fn a_drain_retries_an_outage_and_accepts_changes_meanwhile() {
    let mut world = draining();
    for version in 2..12 {
        world.end_cycle(End::Unreachable);
        assert_eq!(state(&world), DrainState::Retrying);
        assert_eq!(world.state.intake(), IntakeState::Open);
        world.send(delivery("a", "x", version, "alice"));
        world.pass(11_000);
    }
    world.end_cycle(End::Works);
    assert_eq!(state(&world), DrainState::Published);
}

#[test]
fn a_failure_from_before_the_drain_is_not_its_attempt() {
    let mut world = World::settled();
    world.send(delivery("a", "x", 1, "alice"));
    world.pass(6_000);
    world.end_cycle(End::Unreachable);
    world.send(BranchMessage::Drain);
    assert_eq!(state(&world), DrainState::Publishing);
    world.end_cycle(End::Unreachable);
    assert_eq!(state(&world), DrainState::Retrying);
}

#[test]
fn a_drain_fails_after_four_errors_that_do_not_pass() {
    let mut world = draining();
    for expected in [[DrainState::Retrying; 3].as_slice(), &[DrainState::Failed]].concat() {
        world.end_cycle(End::StoreFails);
        assert_eq!(state(&world), expected);
        world.pass(11_000);
    }
}

#[test]
fn no_final_push_follows_a_drain_that_is_failing() {
    let mut world = draining();
    world.end_cycle(End::Unreachable);
    world.crowd(true);
    world.feed(Event::ShutDown);
    assert_eq!(world.stopped, Some(1));
}

#[test]
fn the_final_push_has_four_attempts() {
    for (failures, unpublished) in [(0, 0), (3, 0), (4, 1)] {
        let mut world = World::settled();
        world.send(delivery("a", "x", 1, "alice"));
        world.feed(Event::ShutDown);
        for _ in 0..failures {
            world.end_cycle(End::Unreachable);
            world.pass(3_000);
        }
        world.end_cycle(End::Works);
        assert_eq!(world.stopped, Some(unpublished), "{failures} failures");
    }
}

#[test]
fn a_stop_does_not_wait_for_a_poll() {
    let mut world = World::settled();
    world.send(BranchMessage::Refresh);
    assert!(world.running.is_some());
    world.feed(Event::ShutDown);
    assert_eq!(world.stopped, Some(0));
}

#[test]
fn a_long_drain_pauses_applies_only_at_first() {
    let mut world = draining();
    world.end_cycle(End::Works);
    assert!(world.state.is_winding_down());
    world.pass(10_000);
    assert!(!world.state.is_winding_down());
}
