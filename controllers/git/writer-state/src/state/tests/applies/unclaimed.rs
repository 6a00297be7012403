//! A folder whose applier nobody controls: it fetches late, corrects drift and transforms what it applies.

use super::*;
use crate::observation::ApplierState;

fn world() -> World {
    let objects = ["app", "other"].map(|name| (name.to_owned(), data(&[("image", "1")])));
    World::shared(&objects.into(), true, false)
}

/// Applies what the applier has fetched, and lets the operator see all of it.
fn reconcile(world: &mut World) {
    world.reconcile();
    while world.operation.is_some() {
        world.apply();
    }
    catch_up(world);
}

fn catch_up(world: &mut World) {
    for _ in 0..3 {
        world.watch_all();
        world.observe_now();
        world.end_cycle();
        world.pass(6_000);
        world.end_cycle();
    }
}

#[test]
fn an_edit_that_drift_correction_reverts_stays_in_git_and_returns() {
    let mut world = world();
    let first = world.git.tip();
    world.cluster.edit("app", "image", Some("2".to_owned()));
    world.cluster.edit("app", "added", Some("x".to_owned()));
    let expected = world.cluster.state();
    world.watch_all();
    reconcile(&mut world);
    assert_eq!(world.cluster.state(), world.git.objects(first));
    world.record_status();
    world.start();
    assert_settles_at(&mut world, &expected);
    assert_eq!(world.git.tip(), first + 1);
}

#[test]
fn an_applier_that_is_deleted_or_changed_removes_no_document() {
    for (state, cause) in [
        (ApplierState::Gone, "is deleted"),
        (ApplierState::Elsewhere, "does not apply this folder"),
        (ApplierState::Unreadable, "no person is known"),
        (ApplierState::Applying, "does not apply the object any more"),
    ] {
        let mut world = world();
        let first = world.git.tip();
        world.applier.state = state;
        world.applier.inventory = Some(std::sync::Arc::default());
        world.cluster.delete("app");
        catch_up(&mut world);
        assert!(
            matches!(&world.withheld[..], [only] if only.contains(cause)),
            "{:?}",
            world.withheld
        );
        world.cluster.delete("other");
        world.record_status();
        world.start();
        catch_up(&mut world);
        assert_eq!(world.git.tip(), first, "{state:?}");
    }
}

#[test]
fn a_create_that_is_reverted_before_the_applier_adopts_it_is_a_leftover() {
    let mut world = world();
    world.git.push("app", Some(&data(&[("image", "2")])));
    world.cluster.edit("mistake", "key", Some("x".to_owned()));
    catch_up(&mut world);
    world.git.push("mistake", None);
    let reverted = world.git.tip();
    world.send(BranchMessage::PushNotice);
    world.end_cycle();
    world.list();
    world.settle();
    world.list();
    world.settle();
    assert_eq!(world.git.tip(), reverted);
    assert_eq!(
        world.shared_view().leftovers[0].object,
        "configmaps team-a/mistake"
    );
}

#[test]
fn a_snapshot_that_the_observer_does_not_answer_delays_edits_and_removes_nothing() {
    let mut world = world();
    world.cluster.delete("other");
    world.cluster.edit("app", "image", Some("2".to_owned()));
    world.list();
    world.pass(20_000);
    world.end_cycle();
    let git = world.git.objects(world.git.tip());
    assert_eq!((git["app"]["image"].as_str(), git.len()), ("2", 2));
    world.observe_now();
    world.list();
    catch_up(&mut world);
    assert_eq!(world.git.objects(world.git.tip()).len(), 1);
}

#[test]
fn a_field_that_a_patch_drops_stays_in_git() {
    let mut world = world();
    let first = world.git.tip();
    world.applier.may_drop_fields = true;
    world.cluster.apply("app", Some(&Data::new()), true);
    world.record_status();
    world.start();
    catch_up(&mut world);
    assert_eq!(world.git.tip(), first);
}

#[test]
fn an_applier_that_was_created_again_did_not_see_its_objects_deleted_by_a_user() {
    let mut world = world();
    let first = world.git.tip();
    (world.applier.is_new, world.applier.inventory) = (true, None);
    world.cluster.delete("app");
    catch_up(&mut world);
    assert_eq!((world.git.tip(), world.withheld.len()), (first, 1));
}

#[test]
fn beside_an_unreadable_applier_a_restart_undoes_no_push_and_own_objects_are_deleted() {
    let mut world = world();
    world.applier = crate::observation::Reading {
        state: ApplierState::Unreadable,
        ..Default::default()
    };
    world.status = crate::applier::RecordedState::default();
    world.start();
    world.cluster.edit("app", "image", Some("2".to_owned()));
    world.cluster.edit("own", "key", Some("x".to_owned()));
    catch_up(&mut world);
    world.cluster.delete("own");
    catch_up(&mut world);
    world.git.push("app", Some(&data(&[("image", "fixed")])));
    world.record_status();
    world.start();
    catch_up(&mut world);
    let git = world.git.objects(world.git.tip());
    assert_eq!((git["app"]["image"].as_str(), git.len()), ("fixed", 2));
}

#[derive(Debug, Clone)]
enum Move {
    Shared(Step),
    Fetch,
    Reconcile,
    Observe,
}

fn moves() -> impl Strategy<Value = Move> {
    let shared = step().prop_map(|step| match step {
        Step::Dispatch => Move::Observe,
        step => Move::Shared(step),
    });
    prop_oneof![20 => shared, 1 => Just(Move::Fetch), 2 => Just(Move::Reconcile), 1 => Just(Move::Observe)]
}

/// Returns whether the step is a removal that the applier may have made too, for all that the observer has reported.
fn is_ambiguous(world: &World, step: &Step) -> bool {
    let (name, key) = match *step {
        Step::Edit {
            object,
            key,
            removes: true,
        } => (EDITED[object], Some(format!("user{key}"))),
        Step::DeleteOwn => ("own", None),
        _ => return false,
    };
    let known = world.observed.iter().flat_map(|attempt| &attempt.commits);
    let oldest = known
        .chain(&world.status.observed)
        .map(git::index)
        .min()
        .unwrap_or(0);
    let lacks = |commit| {
        let data = world.git.objects(commit).remove(name);
        data.is_none_or(|data| key.as_ref().is_some_and(|key| !data.contains_key(key)))
    };
    world.cluster.is_applied(name, key.as_ref()) && (oldest..=world.git.tip()).any(lacks)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: ProptestConfig::default().cases / 2,
        rng_seed: RngSeed::Fixed(33),
        ..ProptestConfig::default()
    })]

    #[test]
    fn no_edit_is_lost_and_no_write_of_the_applier_is_committed(
        moves in prop::collection::vec(moves(), 0..140),
        takes_over in any::<bool>(),
        transforms in any::<bool>(),
    ) {
        let shared = data(&[("git0", "0"), ("user0", "0")]);
        let mut expected = Objects::from(["s0", "s1"].map(|name| (name.to_owned(), shared.clone())));
        let mut world = World::shared(&expected, takes_over, false);
        world.transforms = transforms;
        for (number, one) in moves.iter().enumerate() {
            match one {
                Move::Shared(step) if is_ambiguous(&world, step) => {}
                Move::Shared(step) => take(&mut world, &mut expected, step, format!("v{number}")),
                Move::Fetch => world.artifact = world.git.tip(),
                Move::Reconcile => world.reconcile(),
                Move::Observe => world.observe(),
            }
            // An edit that only a snapshot has shown is in no journal.
            if matches!(one, Move::Shared(Step::Restart { edits: true })) {
                catch_up(&mut world);
            }
        }
        world.settle();
        prop_assert_eq!(&world.git.objects(world.git.tip()), &expected, "Git");
        let mut live = world.cluster.state();
        live.values_mut().for_each(|data| data.retain(|key, _| key != "patched"));
        prop_assert_eq!(&live, &expected, "the cluster");
        for ours in (1..=world.git.tip()).filter(|commit| world.git.0[*commit].1) {
            let [before, after] = [ours - 1, ours].map(|commit| world.git.objects(commit));
            prop_assert!(after.values().all(|data| !data.contains_key("patched")), "commit {}", ours);
            prop_assert_eq!(pushed_part(before), pushed_part(after), "commit {} of ours undoes a push", ours);
        }
        let rest = world.git.tip();
        world.settle();
        prop_assert_eq!(world.git.tip(), rest);
        prop_assert_eq!(world.shared_view().base_commit, Some(git::id(rest)));
    }
}

#[test]
fn a_waiting_edit_keeps_the_base_that_it_was_made_on() {
    let mut world = world();
    reconcile(&mut world);
    let first = git::id(world.git.tip());
    world.refuses_pushes = true;
    world.cluster.edit("app", "image", Some("2".to_owned()));
    world.watch_all();
    world.git.push("other", Some(&data(&[("image", "3")])));
    world.artifact = world.git.tip();
    reconcile(&mut world);
    let folder = world.state.shared_folders().pop_first().unwrap().1;
    assert!(folder.applied.contains(&git::id(world.git.tip())));
    assert_eq!(folder.backlog_base, Some(first));
}
