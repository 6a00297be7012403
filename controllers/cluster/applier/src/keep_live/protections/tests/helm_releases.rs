//! The rules for an object of a HelmRelease.

use super::*;

#[test]
fn an_upgrade_that_fails_on_a_kept_field_is_forced_also_with_drift_detection() {
    let mut world = World::beside_helm();
    world.upgraded_at = None;
    world.edit("fix");
    world.apply("old");
    let message = r#"cannot patch "settings" with kind ConfigMap: it is invalid"#;
    world.failure = Some(Failure::Helm(message.to_owned()));
    world.read();
    world.read();
    assert_eq!(world.take_requests(), [true]);
}

#[test]
fn an_edit_that_its_release_has_applied_gets_the_result_of_that_run() {
    let mut world = World::beside_helm();
    let edit = world.edit("fix");
    world.push(&[edit], 1);
    world.apply("fix");
    world.upgraded_at = Some(world.now);
    world.finish_fetch();
    world.read();
    world.pass(1);
    let released = Liveness::Released(status_store::ledger::Rollout::Done);
    assert_eq!(world.liveness(), [released]);
}

#[test]
fn a_release_is_forced_once_and_only_if_git_lacks_the_live_value() {
    for (values, is_upgraded, expected) in [
        (&["fix"][..], true, vec![]),
        (&["fix"], false, vec![true]),
        (&["fix", "old"], false, vec![]),
    ] {
        let mut world = World::beside_helm();
        for (number, value) in (1..).zip(values) {
            let edit = world.edit(value);
            world.push(&[edit], number);
        }
        if is_upgraded {
            world.upgraded_at = Some(world.now);
        }
        world.finish_fetch();
        world.read();
        assert_eq!(world.take_requests(), expected, "{values:?}");
        assert_eq!(world.protections.protected().count(), 0);
    }
}

#[test]
fn a_release_that_started_before_the_fetch_ended_lacks_the_commit() {
    let mut world = World::beside_helm();
    let edit = world.edit("fix");
    world.push(&[edit], 1);
    world.start(1);
    world.upgraded_at = Some(world.now);
    assert_eq!(world.apply("old"), "fix");

    world.finish_fetch();
    assert_eq!(world.take_requests(), [true]);
}

#[test]
fn an_undone_edit_forces_no_upgrade() {
    let mut world = World::beside_helm();
    let fix = world.edit("fix");
    world.apply("old");
    let undo = world.edit("old");
    world.report(fix, Outcome::Unchanged);
    world.report(undo, Outcome::Unchanged);
    world.read();
    assert!(world.take_requests().is_empty());
}

#[test]
fn the_end_of_a_protection_forces_no_upgrade_after_a_rollback() {
    for is_rolled_back in [false, true] {
        let mut world = World::beside_helm();
        world.is_rolled_back = is_rolled_back;
        let fix = world.edit("fix");
        world.apply("old");
        world.report(fix, Outcome::Refused);
        world.read();
        assert_eq!(world.take_requests(), [!is_rolled_back]);
    }
}
