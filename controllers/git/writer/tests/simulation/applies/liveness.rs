//! Applies happen when they should: during a push outage, on triggers, and after a forced push.

use status_store::{ApplyPhase, ApplyReason};
use writer::BranchMessage;
use writer::applier::{ApplierReport, Trigger};

use super::{assert_settles_at, data, one, start_apply, start_simulation};
use crate::simulation::Simulation;

/// Refuses our pushes, and lets enough time pass for a flush to time out.
pub(super) fn refuse_pushes(sim: &mut Simulation) {
    sim.has_outages = true;
    sim.fail_pushes(true);
    sim.watch_all();
    sim.send(BranchMessage::PushNotice);
    for _ in 0..3 {
        sim.end_cycle();
        sim.advance(65_000);
    }
}

#[test]
fn a_failing_push_holds_a_commit_back_for_two_minutes_and_the_edit_returns_afterwards() {
    for restarts in [false, true] {
        let mut sim = start_simulation(true);
        sim.has_outages = true;
        sim.fail_pushes(true);
        sim.cluster.edit("app", "mine", Some("x".to_owned()));
        sim.watch_all();
        sim.git.push("app", Some(&data(&[("image", "2")])));
        sim.send(BranchMessage::PushNotice);
        sim.end_cycle();
        sim.advance(119_999);
        assert_eq!(sim.view().phase, ApplyPhase::Flushing);
        sim.advance(1);
        assert!(matches!(sim.view().phase, ApplyPhase::Preparing { .. }));

        sim.settle();
        assert_eq!(sim.cluster.state(), one(&[("image", "2")]));
        assert!(sim.view().repair_pending);
        sim.git.push("app", Some(&data(&[("image", "3")])));
        if restarts {
            sim.record_status();
            sim.start();
        }
        sim.settle();
        assert_eq!(sim.cluster.state(), one(&[("image", "3")]));
        assert_eq!(sim.applies.len(), 2, "a repair waits for the push");

        sim.fail_pushes(false);
        assert_settles_at(&mut sim, &one(&[("image", "3"), ("mine", "x")]));
        assert_eq!(sim.applies[2..], [ApplyReason::Repair]);
    }
}

#[test]
fn an_edit_that_a_snapshot_found_survives_an_apply_during_a_push_outage() {
    let mut sim = start_simulation(true);
    sim.cluster.edit("app", "mine", Some("x".to_owned()));
    sim.start();
    refuse_pushes(&mut sim);
    sim.git.push("app", Some(&data(&[("image", "2")])));
    sim.settle();
    assert_eq!(sim.cluster.state(), one(&[("image", "2")]));
    sim.list();
    sim.settle();
    sim.fail_pushes(false);
    assert_settles_at(&mut sim, &one(&[("image", "2"), ("mine", "x")]));
}

#[test]
fn changed_inputs_are_applied_during_a_push_outage_and_the_interval_waits() {
    let mut sim = start_simulation(true);
    sim.cluster.edit("app", "mine", Some("x".to_owned()));
    refuse_pushes(&mut sim);
    sim.report(ApplierReport::Trigger(Trigger::Interval));
    sim.settle();
    assert_eq!(sim.applies, []);
    sim.report(ApplierReport::Trigger(Trigger::Inputs));
    sim.settle();
    assert_eq!(sim.applies, [ApplyReason::CatchUp]);
}

#[test]
fn a_trigger_applies_an_applied_commit_again_unless_the_claim_is_paused() {
    for trigger in [Trigger::Inputs, Trigger::Interval] {
        let mut sim = start_simulation(true);
        sim.report(ApplierReport::Trigger(trigger));
        assert!(matches!(sim.view().phase, ApplyPhase::Preparing { .. }));
        let held_by = Some("paused".to_owned());
        sim.report(ApplierReport::InControl { held_by });
        sim.settle();
        assert_eq!(sim.applies, []);
        sim.report(ApplierReport::InControl { held_by: None });
        sim.settle();
        assert_eq!(sim.applies, [ApplyReason::CatchUp]);
    }
}

#[test]
fn a_commit_that_the_applier_fetched_first_makes_the_writer_read_the_branch() {
    let mut sim = start_simulation(true);
    sim.end_cycle();
    sim.git.push("app", Some(&data(&[("image", "2")])));
    let commit = sim.git.id(sim.git.tip());
    sim.report(ApplierReport::Fetched(commit.clone()));
    assert_eq!(sim.view().unread_commit, Some(commit));
    sim.end_cycle();
    let view = sim.view();
    assert_eq!(
        (view.unread_commit, view.due),
        (None, vec![ApplyReason::ForeignCommit])
    );
}

#[test]
fn a_commit_of_ours_that_a_forced_push_drops_during_downtime_stays_dropped() {
    let mut sim = start_simulation(true);
    let applied = sim.git.tip();
    sim.cluster.edit("app", "image", Some("oops".to_owned()));
    sim.watch_all();
    sim.send(BranchMessage::PushNotice);
    sim.end_cycle();
    sim.end_cycle();
    sim.record_status();
    assert_eq!(sim.view().base_commit, Some(sim.git.id(applied + 1)));
    // Commits are numbered in order here, so the tip to return to is a copy.
    sim.git.push("app", Some(&data(&[("image", "1")])));
    sim.status.applied = Some(sim.git.id(sim.git.tip()));
    sim.start();
    assert_settles_at(&mut sim, &one(&[("image", "1")]));
}

/// Applies the tip, and stops where the list that looks for leftovers is due.
pub(super) fn apply_tip(sim: &mut Simulation) {
    sim.watch_all();
    sim.send(BranchMessage::PushNotice);
    sim.end_cycle();
    sim.end_cycle();
    sim.dispatch();
    while sim.operation.is_some() {
        sim.apply();
    }
    sim.watch_all();
    sim.end_cycle();
    sim.end_cycle();
}

#[test]
fn a_removal_that_is_not_applied_yet_is_no_leftover() {
    let mut sim = start_simulation(true);
    sim.git.push("old", Some(&data(&[])));
    sim.settle();
    sim.git.push("old", None);
    apply_tip(&mut sim);
    sim.git.push("app", None);
    sim.list();
    sim.end_cycle();
    assert_eq!(sim.view().leftovers, []);
}

#[test]
fn a_deleted_object_that_an_apply_recreates_is_no_leftover() {
    let mut sim = start_simulation(true);
    sim.git.push("old", Some(&data(&[])));
    sim.settle();
    sim.git.push("old", None);
    start_apply(&mut sim, &[("image", "1")]);
    sim.cluster.delete("app");
    apply_tip(&mut sim);
    sim.list();
    sim.end_cycle();
    assert_eq!(sim.view().leftovers, []);
    assert_settles_at(&mut sim, &super::Objects::new());
}
