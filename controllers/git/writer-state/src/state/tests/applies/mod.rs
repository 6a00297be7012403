//! A folder shared with an applier: single scenarios, and all of its promises under random interleavings.

mod cluster;
mod git;
mod liveness;
mod unclaimed;
mod world;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use status_store::{ApplyPhase, ApplyReason, FollowedCommit};

use crate::applier::ApplierReport;
use crate::message::BranchMessage;
use cluster::{Data, Objects};
use world::World;

fn data(entries: &[(&str, &str)]) -> Data {
    let entries = entries.iter();
    entries
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

fn one(entries: &[(&str, &str)]) -> Objects {
    Objects::from([("app".to_owned(), data(entries))])
}

/// Returns a settled world with one object, after its first apply.
fn world(takes_over: bool) -> World {
    let mut world = World::new(&one(&[("image", "1")]), takes_over);
    assert_eq!(std::mem::take(&mut world.applies), [ApplyReason::CatchUp]);
    world
}

/// Pushes a commit and starts its apply.
fn start_apply(world: &mut World, entries: &[(&str, &str)]) {
    world.git.push("app", Some(&data(entries)));
    world.send(BranchMessage::PushNotice);
    world.end_cycle();
    world.dispatch();
    assert!(world.operation.is_some());
}

fn assert_settles_at(world: &mut World, expected: &Objects) {
    world.settle();
    assert_eq!(world.git.objects(world.git.tip()), *expected, "Git");
    assert_eq!(world.cluster.state(), *expected, "the cluster");
}

#[test]
fn an_edit_that_an_apply_overwrites_returns_through_one_repair() {
    let mut world = world(true);
    start_apply(&mut world, &[("image", "2")]);
    world.cluster.edit("app", "mine", Some("x".to_owned()));
    world.apply();
    world.cluster.edit("app", "later", Some("y".to_owned()));
    world.watch_all();
    world.apply();
    world.end_cycle();
    assert!(world.view().repair_pending);
    assert_settles_at(
        &mut world,
        &one(&[("image", "2"), ("mine", "x"), ("later", "y")]),
    );
    assert_eq!(
        world.applies,
        [ApplyReason::ForeignCommit, ApplyReason::Repair]
    );
}

#[test]
fn a_field_that_an_apply_cannot_remove_is_a_leftover_and_stays_out_of_git() {
    let mut world = world(false);
    world.cluster.edit("app", "mine", Some("x".to_owned()));
    world.settle();
    world.git.push("app", Some(&data(&[("image", "1")])));
    world.settle();
    world.record_status();
    world.start();
    world.settle();
    assert_eq!(world.git.objects(world.git.tip()), one(&[("image", "1")]));
    let [left] = &world.view().leftovers[..] else {
        unreachable!("not one leftover: {:?}", world.view());
    };
    assert_eq!(
        [&left.object, &left.field, &left.manager],
        ["configmaps team-a/app", ".data.mine", "kubectl"]
    );
    world.cluster.edit("app", "mine", Some("y".to_owned()));
    assert_settles_at(&mut world, &one(&[("image", "1"), ("mine", "y")]));
    assert_eq!(world.view().leftovers, []);
}

#[test]
fn somebody_elses_apply_of_an_old_commit_changes_nothing_in_git() {
    let mut world = world(true);
    world.git.push("new", Some(&Data::new()));
    world.cluster.edit("app", "mine", Some("x".to_owned()));
    world.settle();
    let (commits, expected) = (world.git.tip(), world.cluster.state());
    world.begin(0);
    world.apply();
    world.apply();
    world.watch_all();
    assert_eq!(world.view().phase, ApplyPhase::Classifying);
    world.report(ApplierReport::Discovered);
    assert_settles_at(&mut world, &expected);
    assert_eq!(world.git.tip(), commits);
}

#[test]
fn a_failed_apply_is_retried_after_a_backoff_that_a_push_ends() {
    let mut world = world(false);
    start_apply(&mut world, &[("image", "bad")]);
    let commit = git::id(world.git.tip());
    world.report(ApplierReport::Follow(commit.clone()));
    for backoff in [10_000, 20_000] {
        world.complete(Err("rejected".to_owned()));
        world.pass(backoff - 1);
        assert_eq!(world.view().phase, ApplyPhase::Idle);
        world.pass(1);
        world.dispatch();
    }
    world.complete(Err("rejected".to_owned()));
    assert_eq!(
        world.view().followed[&commit],
        FollowedCommit::Retrying("rejected".to_owned())
    );
    world.git.push("app", Some(&data(&[("image", "2")])));
    world.send(BranchMessage::PushNotice);
    world.end_cycle();
    world.end_cycle();
    assert!(matches!(world.view().phase, ApplyPhase::Preparing { .. }));
    assert_settles_at(&mut world, &one(&[("image", "2")]));
    let revision = format!("main@sha1:{}", git::id(world.git.tip()));
    assert_eq!(
        world.view().followed[&commit],
        FollowedCommit::Applied { revision }
    );
    assert_eq!(world.view().failure, None);
}

#[test]
fn a_hand_back_publishes_the_open_window_and_requests_nothing_more() {
    let mut world = world(false);
    world.cluster.edit("app", "mine", Some("x".to_owned()));
    world.watch_all();
    world.report(ApplierReport::Release);
    assert_eq!(world.view().phase, ApplyPhase::Flushing);
    world.end_cycle();
    let tip = Some(git::id(1));
    assert_eq!(world.view().phase, ApplyPhase::Released { tip });
    world.git.push("new", Some(&Data::new()));
    world.settle();
    assert_eq!((world.applies.len(), world.view().base_commit), (0, None));
}

/// One step of a random run. Users and pushers change different keys and objects, so the outcome is known.
#[derive(Debug, Clone)]
enum Step {
    Edit {
        object: usize,
        key: usize,
        removes: bool,
    },
    DeleteOwn,
    Push {
        object: usize,
        key: usize,
        removes: bool,
    },
    RemovePushed,
    Notice,
    Watch,
    EndCycle,
    Dispatch,
    Apply,
    FailApply,
    RecordStatus,
    Relist,
    Restart {
        edits: bool,
    },
    Pass(u64),
    /// Pushes of ours fail from now on, and have done so for minutes.
    Outage,
    EndOutage,
    ApplyTip,
}

const EDITED: [&str; 3] = ["s0", "s1", "own"];
const PUSHED: [&str; 3] = ["s0", "s1", "pushed"];

fn step() -> impl Strategy<Value = Step> {
    let change = || (0..3_usize, 0..2_usize, prop::bool::weighted(0.35));
    prop_oneof![
        8 => change().prop_map(|(object, key, removes)| Step::Edit { object, key, removes }),
        2 => Just(Step::DeleteOwn),
        5 => change().prop_map(|(object, key, removes)| Step::Push { object, key, removes }),
        1 => Just(Step::RemovePushed),
        4 => Just(Step::Notice),
        14 => Just(Step::Watch),
        10 => Just(Step::EndCycle),
        10 => Just(Step::Dispatch),
        18 => Just(Step::Apply),
        1 => Just(Step::FailApply),
        3 => Just(Step::RecordStatus),
        2 => Just(Step::Relist),
        2 => any::<bool>().prop_map(|edits| Step::Restart { edits }),
        5 => prop_oneof![Just(300), Just(6_000), Just(70_000)].prop_map(Step::Pass),
        3 => Just(Step::Outage),
        1 => Just(Step::EndOutage),
        4 => Just(Step::ApplyTip),
    ]
}

/// Changes a key as a user who sees the live object, and notes what must come of it.
fn edit(world: &mut World, expected: &mut Objects, name: &str, key: String, value: Option<String>) {
    let live = world.cluster.state().remove(name);
    let held = live.as_ref().and_then(|data| data.get(&key));
    let meant = expected.get(name);
    // Removing what an apply has brought back cannot be told from the next apply's removal.
    let is_reverted = meant.map_or(live.is_some(), |meant| {
        value.is_none() && meant.get(&key) != held
    });
    if held == value.as_ref() || is_reverted {
        return;
    }
    world.cluster.edit(name, &key, value.clone());
    let data = expected.entry(name.to_owned()).or_default();
    if live.is_none() {
        data.clear();
    }
    data.remove(&key);
    data.extend(value.map(|value| (key, value)));
}

fn take(world: &mut World, expected: &mut Objects, step: &Step, fresh: String) {
    match *step {
        Step::Edit {
            object,
            key,
            removes,
        } => {
            edit(
                world,
                expected,
                EDITED[object],
                format!("user{key}"),
                (!removes).then_some(fresh),
            );
        }
        Step::DeleteOwn if world.cluster.state().get("own") == expected.get("own") => {
            world.cluster.delete("own");
            expected.remove("own");
        }
        Step::DeleteOwn => {}
        Step::Push {
            object,
            key,
            removes,
        } => {
            let (name, key) = (PUSHED[object], format!("git{key}"));
            let mut pushed = world
                .git
                .objects(world.git.tip())
                .remove(name)
                .unwrap_or_default();
            for data in [&mut pushed, expected.entry(name.to_owned()).or_default()] {
                data.remove(&key);
                data.extend((!removes).then(|| (key.clone(), fresh.clone())));
            }
            world.git.push(name, Some(&pushed));
        }
        Step::RemovePushed => {
            world.git.push("pushed", None);
            expected.remove("pushed");
        }
        Step::Notice => world.send(BranchMessage::PushNotice),
        Step::Watch => world.watch(),
        Step::EndCycle => world.end_cycle(),
        Step::Dispatch => world.dispatch(),
        Step::Apply => world.apply(),
        Step::FailApply => world.complete(Err("rejected".to_owned())),
        Step::RecordStatus => world.record_status(),
        Step::Relist => {
            world.watch_all();
            world.list();
        }
        Step::Restart { edits } => {
            // An edit that is made and overwritten while no watch runs is never seen.
            world.watch_all();
            // Nor does the journal keep what a snapshot found.
            if edits && world.operation.is_none() && !world.has_outages {
                edit(world, expected, "s0", "user0".to_owned(), Some(fresh));
            }
            world.start();
        }
        Step::Outage if world.has_outages => liveness::refuse_pushes(world),
        Step::Outage | Step::EndOutage => world.refuses_pushes = false,
        Step::ApplyTip => liveness::apply_tip(world),
        Step::Pass(millis) => {
            // A watch is less than a minute late.
            if millis > 10_000 {
                world.watch_all();
            }
            world.pass(millis);
        }
    }
}

/// Returns the keys and objects that only pushers change.
fn pushed_part(mut objects: Objects) -> Objects {
    objects.remove("own");
    objects
        .values_mut()
        .for_each(|data| data.retain(|key, _| key.starts_with("git")));
    objects
}

proptest! {
    #![proptest_config(ProptestConfig {
        // Each case runs the planner some hundred times.
        cases: ProptestConfig::default().cases / 2,
        rng_seed: RngSeed::Fixed(24),
        ..ProptestConfig::default()
    })]

    #[test]
    fn no_edit_or_push_is_lost_and_the_folder_comes_to_rest(
        steps in prop::collection::vec(step(), 0..120),
        takes_over in any::<bool>(),
        has_outages in any::<bool>(),
    ) {
        let shared = data(&[("git0", "0"), ("user0", "0")]);
        let mut expected = Objects::from(["s0", "s1"].map(|name| (name.to_owned(), shared.clone())));
        let mut world = World::new(&expected, takes_over);
        world.has_outages = has_outages;
        for (number, step) in steps.iter().enumerate() {
            take(&mut world, &mut expected, step, format!("v{number}"));
            // Nobody removes in Git what another manager owns.
            prop_assert_eq!(world.view().leftovers, [], "after step {}", number);
        }
        world.refuses_pushes = false;
        world.settle();
        prop_assert_eq!(&world.git.objects(world.git.tip()), &expected, "Git");
        prop_assert_eq!(&world.cluster.state(), &expected, "the cluster");
        for ours in (1..=world.git.tip()).filter(|commit| world.git.0[*commit].1) {
            let [before, after] = [ours - 1, ours].map(|commit| pushed_part(world.git.objects(commit)));
            prop_assert_eq!(before, after, "commit {} of ours undoes a push", ours);
        }
        let rest = (world.git.tip(), world.applies.len());
        world.settle();
        prop_assert_eq!((world.git.tip(), world.applies.len()), rest);
        prop_assert_eq!(world.view().base_commit, Some(git::id(world.git.tip())));
    }
}
