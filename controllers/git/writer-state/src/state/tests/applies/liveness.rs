//! Applies happen when they should: during a push outage, on triggers, and after a forced push.

use status_store::{ApplyPhase, ApplyReason};

use super::world::World;
use super::{assert_settles_at, data, git, one, start_apply, world};
use crate::applier::{ApplierReport, Trigger};
use crate::message::BranchMessage;

/// Refuses our pushes, and lets enough time pass for a flush to time out.
pub(super) fn refuse_pushes(world: &mut World) {
    (world.has_outages, world.refuses_pushes) = (true, true);
    world.watch_all();
    world.send(BranchMessage::PushNotice);
    for _ in 0..3 {
        world.end_cycle();
        world.pass(65_000);
    }
}

#[test]
fn a_failing_push_holds_a_commit_back_for_two_minutes_and_the_edit_returns_afterwards() {
    for restarts in [false, true] {
        let mut world = world(true);
        (world.has_outages, world.refuses_pushes) = (true, true);
        world.cluster.edit("app", "mine", Some("x".to_owned()));
        world.watch_all();
        world.git.push("app", Some(&data(&[("image", "2")])));
        world.send(BranchMessage::PushNotice);
        world.end_cycle();
        world.pass(119_999);
        assert_eq!(world.view().phase, ApplyPhase::Flushing);
        world.pass(1);
        assert!(matches!(world.view().phase, ApplyPhase::Preparing { .. }));

        world.settle();
        assert_eq!(world.cluster.state(), one(&[("image", "2")]));
        assert!(world.view().repair_pending);
        world.git.push("app", Some(&data(&[("image", "3")])));
        if restarts {
            world.record_status();
            world.start();
        }
        world.settle();
        assert_eq!(world.cluster.state(), one(&[("image", "3")]));
        assert_eq!(world.applies.len(), 2, "a repair waits for the push");

        world.refuses_pushes = false;
        assert_settles_at(&mut world, &one(&[("image", "3"), ("mine", "x")]));
        assert_eq!(world.applies[2..], [ApplyReason::Repair]);
    }
}

#[test]
fn an_edit_that_a_snapshot_found_survives_an_apply_during_a_push_outage() {
    let mut world = world(true);
    world.cluster.edit("app", "mine", Some("x".to_owned()));
    world.start();
    refuse_pushes(&mut world);
    world.git.push("app", Some(&data(&[("image", "2")])));
    world.settle();
    assert_eq!(world.cluster.state(), one(&[("image", "2")]));
    world.list();
    world.settle();
    world.refuses_pushes = false;
    assert_settles_at(&mut world, &one(&[("image", "2"), ("mine", "x")]));
}

#[test]
fn changed_inputs_are_applied_during_a_push_outage_and_the_interval_waits() {
    let mut world = world(true);
    world.cluster.edit("app", "mine", Some("x".to_owned()));
    refuse_pushes(&mut world);
    world.report(ApplierReport::Trigger(Trigger::Interval));
    world.settle();
    assert_eq!(world.applies, []);
    world.report(ApplierReport::Trigger(Trigger::Inputs));
    world.settle();
    assert_eq!(world.applies, [ApplyReason::CatchUp]);
}

#[test]
fn a_trigger_applies_an_applied_commit_again_unless_the_claim_is_paused() {
    for trigger in [Trigger::Inputs, Trigger::Interval] {
        let mut world = world(true);
        world.report(ApplierReport::Trigger(trigger));
        assert!(matches!(world.view().phase, ApplyPhase::Preparing { .. }));
        let held_by = Some("paused".to_owned());
        world.report(ApplierReport::InControl { held_by });
        world.settle();
        assert_eq!(world.applies, []);
        world.report(ApplierReport::InControl { held_by: None });
        world.settle();
        assert_eq!(world.applies, [ApplyReason::CatchUp]);
    }
}

#[test]
fn a_commit_that_the_applier_fetched_first_makes_the_writer_read_the_branch() {
    let mut world = world(true);
    world.end_cycle();
    world.git.push("app", Some(&data(&[("image", "2")])));
    let commit = git::id(world.git.tip());
    world.report(ApplierReport::Fetched(commit.clone()));
    assert_eq!(world.view().unread_commit, Some(commit));
    world.end_cycle();
    let view = world.view();
    assert_eq!(
        (view.unread_commit, view.due),
        (None, vec![ApplyReason::ForeignCommit])
    );
}

#[test]
fn a_commit_of_ours_that_a_forced_push_drops_during_downtime_stays_dropped() {
    let mut world = world(true);
    let applied = world.git.tip();
    world.cluster.edit("app", "image", Some("oops".to_owned()));
    world.watch_all();
    world.send(BranchMessage::PushNotice);
    world.end_cycle();
    world.end_cycle();
    world.record_status();
    assert_eq!(world.view().base_commit, Some(git::id(applied + 1)));
    // Commits are numbered in order here, so the tip to return to is a copy.
    world.git.push("app", Some(&data(&[("image", "1")])));
    world.status.applied = Some(git::id(world.git.tip()));
    world.start();
    assert_settles_at(&mut world, &one(&[("image", "1")]));
}

/// Applies the tip, and stops where the list that looks for leftovers is due.
pub(super) fn apply_tip(world: &mut World) {
    world.watch_all();
    world.send(BranchMessage::PushNotice);
    world.end_cycle();
    world.end_cycle();
    world.dispatch();
    while world.operation.is_some() {
        world.apply();
    }
    world.watch_all();
    world.end_cycle();
    world.end_cycle();
}

#[test]
fn a_removal_that_is_not_applied_yet_is_no_leftover() {
    let mut world = world(true);
    world.git.push("old", Some(&data(&[])));
    world.settle();
    world.git.push("old", None);
    apply_tip(&mut world);
    world.git.push("app", None);
    world.list();
    world.end_cycle();
    assert_eq!(world.view().leftovers, []);
}

#[test]
fn a_deleted_object_that_an_apply_recreates_is_no_leftover() {
    let mut world = world(true);
    world.git.push("old", Some(&data(&[])));
    world.settle();
    world.git.push("old", None);
    start_apply(&mut world, &[("image", "1")]);
    world.cluster.delete("app");
    apply_tip(&mut world);
    world.list();
    world.end_cycle();
    assert_eq!(world.view().leftovers, []);
    assert_settles_at(&mut world, &super::Objects::new());
}
