//! The rules, on one ConfigMap with one key.

mod helm_releases;
mod stored;
mod world;

use applier_api::client::{APPLICATION, HELM_RELEASE, KUSTOMIZATION};
use applier_api::run::{Failure, Objects};
use layered_secrets::Texts;
use model::keep_live::{DigestKey, Requester};
use model::{FieldPath, Namespace, ObjectName, TypeId};
use serde_json::json;
use status_store::change_log::Liveness;
use status_store::ledger::ProposalState;

pub(super) use self::world::World;
use super::*;
use crate::keep_live::earlier_replicas::Format;

pub(super) const TIMEOUT: Millis = 600_000;

fn key(byte: u8) -> DigestKey {
    DigestKey::new(&[byte; 32])
}

pub(super) fn commit(number: u64) -> CommitId {
    CommitId::new(format!("{:040x}", number + 1)).unwrap()
}

fn namespace() -> Namespace {
    Namespace::new("shop").unwrap()
}

fn target() -> TargetKey {
    TargetKey::new(namespace(), ObjectName::new("platform").unwrap())
}

fn branch() -> GitBranchKey {
    GitBranchKey::new(namespace(), ObjectName::new("live").unwrap())
}

fn id() -> ResourceId {
    ResourceId {
        type_id: TypeId::new("", "configmaps"),
        namespace: Some(namespace()),
        name: ObjectName::new("settings").unwrap(),
    }
}

fn served() -> Arc<ServedType> {
    Arc::new(ServedType {
        type_id: id().type_id,
        version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        namespaced: true,
        sensitive: false,
    })
}

#[test]
fn a_stale_revision_that_a_shallow_clone_does_not_know_ends_no_protection() {
    let mut world = World::beside_flux();
    world.start_unseen(1);
    let edit = world.edit("fix");
    world.report_commit(edit, 4, None);
    world.land(4, 3..4, 4);
    world.read();
    assert_eq!(world.apply("old"), "fix");

    world.start(5);
    assert_eq!(world.apply("old"), "old");
}

#[test]
fn an_edit_is_kept_until_a_run_has_its_commit() {
    let mut world = World::beside_flux();
    let edit = world.edit("fix");
    world.start(1);
    assert_eq!(world.apply("old"), "fix");

    world.push(&[edit], 2);
    world.start(1);
    assert_eq!(world.apply("old"), "fix");

    // Its revert arrives in the same fetch.
    world.start(3);
    assert_eq!(world.apply("old"), "old");
    world.read();
    assert_eq!((world.take_requests(), world.notices()), (vec![], vec![]));
}

#[test]
fn a_colleagues_value_wins_and_the_unpushed_edit_yields() {
    let mut world = World::beside_flux();
    world.edit("fix");
    assert_eq!(world.apply("release"), "release");
    assert!(world.effects.contains(&Effect::Job(Job::MarkLate(id()))));
    assert_eq!(world.liveness(), []);

    assert_eq!(world.apply("old"), "old");
    world.edit("second fix");
    assert_eq!(world.apply("old"), "second fix");
}

#[test]
fn an_unpushed_edit_also_yields_to_a_value_that_follows_its_revert() {
    let mut world = World::beside_flux();
    world.edit("fix");
    world.apply("old");
    world.pass(TIMEOUT);
    world.apply("old");
    world.apply("release");
    assert!(world.effects.contains(&Effect::Job(Job::MarkLate(id()))));
}

#[test]
fn a_repeated_fix_is_protected_until_the_review_of_the_first_one_ends() {
    let mut world = World::beside_flux();
    let first = world.edit("fix");
    world.propose(first, 1);
    world.apply("old");
    world.pass(TIMEOUT);
    assert_eq!(world.apply("old"), "old");

    let again = world.edit("fix");
    world.report(again, Outcome::Unchanged);
    assert_eq!(world.apply("old"), "fix");
    world.end_pull_request(ProposalState::Withdrawn);
    assert_eq!(world.apply("old"), "old");
}

#[test]
fn an_expired_edit_is_not_kept_again_and_ends_after_its_commit() {
    let mut world = World::beside_flux();
    let edit = world.edit("fix");
    world.apply("old");
    world.pass(TIMEOUT);
    world.read();
    assert_eq!(world.take_requests(), [false]);
    assert_eq!(world.apply("old"), "old");
    assert_eq!(world.notices(), [Notice::Expired]);
    assert!(!world.effects.contains(&Effect::Job(Job::MarkLate(id()))));

    world.push(&[edit], 1);
    assert_eq!(world.liveness(), []);
    world.start(1);
    world.apply("fix");
    assert_eq!(world.liveness(), []);
    world.pass(3_600_000);
    assert!(world.protections.is_idle());
}

#[test]
fn neither_an_edit_nor_a_restart_moves_the_deadline() {
    let mut world = World::beside_flux();
    let edit = world.edit("fix");
    world.propose(edit, 100);
    let deadline = world.now + TIMEOUT;
    world.apply("old");

    world.pass(TIMEOUT / 2);
    world.restart();
    let edit = world.edit("second fix");
    world.propose(edit, 101);
    assert_eq!(world.apply("old"), "second fix");
    assert_eq!(world.liveness(), [Liveness::KeptUntil(deadline); 2]);

    world.pass(TIMEOUT / 2);
    world.edit("third fix");
    assert_eq!(world.apply("old"), "old");
    world.edit("fourth fix");
    assert_eq!(world.apply("old"), "fourth fix");
}

#[test]
fn a_revert_after_an_unseen_merge_gets_another_run() {
    let mut world = World::beside_flux();
    let edit = world.edit("fix");
    world.propose(edit, 100);
    world.start(3);
    assert_eq!(world.apply("old"), "fix");
    assert!(world.effects.contains(&Effect::Job(Job::ReadPullRequest)));

    world.end_pull_request(ProposalState::Merged);
    world.land(100, 0..1, 3);
    world.read();
    assert_eq!(
        (world.take_requests(), world.notices()),
        (vec![false], vec![Notice::RollbackDelayed])
    );
    assert_eq!(world.apply("old"), "old");
}

#[test]
fn after_a_merge_the_revision_from_before_it_still_lacks_the_edit() {
    let mut world = World::beside_flux();
    let edit = world.edit("fix");
    world.propose(edit, 100);
    world.start(2);
    world.end_pull_request(ProposalState::Merged);
    world.land(100, 0..1, 3);

    world.start(2);
    assert_eq!(world.apply("old"), "fix");
}

#[test]
fn an_edit_without_a_commit_gets_a_run_only_if_it_was_kept_or_rejected_by_a_reviewer() {
    for (was_kept, is_closed, expected) in [(false, false, 0), (true, false, 1), (false, true, 1)] {
        let mut world = World::beside_flux();
        let edit = world.edit("fix");
        if was_kept {
            world.apply("old");
        }
        if is_closed {
            world.propose(edit, 100);
            world.end_pull_request(ProposalState::Withdrawn);
        } else {
            world.report(edit, Outcome::Refused);
        }
        world.read();
        assert_eq!(world.take_requests().len(), expected);
        assert_eq!(world.apply("old"), "old");
    }
}

#[test]
fn a_write_that_was_never_stored_changes_nothing() {
    let mut world = World::beside_flux();
    world.edit("fix");
    world.review("rejected");
    assert_eq!(world.apply("old"), "fix");
    world.edit("second fix");
    assert_eq!(world.apply("old"), "second fix");
    assert_eq!(world.notices(), []);
}

#[test]
fn a_run_that_fails_on_a_kept_field_ends_its_protection() {
    let mut world = World::beside_flux();
    world.failure = Some(Failure::Kustomization(
        "ConfigMap/shop/settings dry-run failed".to_owned(),
    ));
    world.edit("fix");
    world.read();
    assert_eq!(world.apply("old"), "fix");

    world.read();
    world.read();
    assert_eq!(
        (world.take_requests(), world.notices()),
        (vec![false], vec![Notice::RunFailed])
    );
    assert_eq!(world.apply("old"), "old");
}

#[test]
fn an_unpushed_edit_ends_unless_the_next_branch_writer_reports_it() {
    for (is_recovered, expected) in [(true, "fix"), (false, "old")] {
        let mut world = World::beside_flux();
        let edit = world.edit("fix");
        world.report(edit, Outcome::Interrupted);
        world.restart();
        if is_recovered {
            world.report(edit, Outcome::Pending);
        }
        world.pass(object::RECOVERY_TIMEOUT);
        assert_eq!(world.apply("old"), expected);
    }
}

#[test]
fn a_repeated_report_after_a_restart_ends_nothing() {
    let mut world = World::beside_flux();
    let edit = world.edit("fix");
    world.restart();
    world.report(edit, Outcome::Pending);
    world.push(&[edit], 1);
    world.report(edit, Outcome::Pending);
    world.report(edit, Outcome::Unchanged);
    assert_eq!(world.apply("old"), "fix");
}

#[test]
fn a_colleagues_commit_wins_with_a_value_that_is_only_proposed() {
    let mut world = World::beside_flux();
    for (number, value) in [(100, "first fix"), (101, "second fix")] {
        let edit = world.edit(value);
        world.propose(edit, number);
    }
    assert_eq!(world.apply("first fix"), "first fix");
}

#[test]
fn a_refused_field_loses_its_protection_alone() {
    for (refused, kept) in [("v", "old"), ("other", "fix")] {
        let mut world = World::beside_flux();
        let edit = world.edit("fix");
        let outcome = Outcome::Committed {
            commit: commit(1),
            values_file: None,
            proposal: None,
        };
        world.report_refusing(edit, outcome, vec![FieldPath::of_keys(&["data", refused])]);
        assert_eq!(world.apply("old"), kept);
    }
}

#[test]
fn many_edits_still_stand_against_the_first_value() {
    let mut world = World::beside_flux();
    for count in 0..100 {
        world.edit(&count.to_string());
    }
    assert_eq!(world.apply("old"), "99");
    let encoded = world.snapshot(Format::Digests).encode(&key(1));
    assert!(encoded.digests.len() < 16 << 10);
}
