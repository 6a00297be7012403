//! A folder shared with an applier: scenarios, and invariants under random interleavings.

mod liveness;
mod unclaimed;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use status_store::{ApplyPhase, ApplyReason, FollowedCommit};
use testkit::tools::expected_failures::ExpectedFailures;
use writer::BranchMessage;
use writer::applier::ApplierReport;

use crate::objects::{Data, Objects, data};
use crate::simulation::Simulation;

fn one(entries: &[(&str, &str)]) -> Objects {
    Objects::from([("app".to_owned(), data(entries))])
}

/// Returns an idle simulation with one object, after its first apply.
fn start_simulation(takes_over: bool) -> Simulation {
    let mut sim = Simulation::new(&one(&[("image", "1")]), takes_over);
    assert_eq!(std::mem::take(&mut sim.applies), [ApplyReason::CatchUp]);
    sim
}

/// Pushes a commit and starts its apply.
fn start_apply(sim: &mut Simulation, entries: &[(&str, &str)]) {
    sim.git.push("app", Some(&data(entries)));
    sim.send(BranchMessage::PushNotice);
    sim.end_cycle();
    sim.dispatch();
    assert!(sim.operation.is_some());
}

fn assert_settles_at(sim: &mut Simulation, expected: &Objects) {
    sim.settle();
    assert_eq!(sim.git.objects(sim.git.tip()), *expected, "Git");
    assert_eq!(sim.cluster.state(), *expected, "the cluster");
}

#[test]
fn an_edit_that_an_apply_overwrites_returns_through_one_repair() {
    let mut sim = start_simulation(true);
    start_apply(&mut sim, &[("image", "2")]);
    sim.cluster.edit("app", "mine", Some("x".to_owned()));
    sim.apply();
    sim.cluster.edit("app", "later", Some("y".to_owned()));
    sim.watch_all();
    sim.apply();
    sim.end_cycle();
    assert!(sim.view().repair_pending);
    assert_settles_at(
        &mut sim,
        &one(&[("image", "2"), ("mine", "x"), ("later", "y")]),
    );
    assert_eq!(
        sim.applies,
        [ApplyReason::ForeignCommit, ApplyReason::Repair]
    );
}

#[test]
fn a_later_edit_does_not_undo_a_replayed_one_that_an_apply_has_reverted() {
    let mut sim = start_simulation(false);
    start_apply(&mut sim, &[("image", "1"), ("pushed", "x")]);
    sim.cluster.edit("app", "image", None);
    sim.watch_all();
    sim.apply();
    sim.start();
    // The snapshot overtakes the removal, so it does not end that commit window.
    sim.advance(11_000);
    sim.cluster.edit("app", "mine", Some("y".to_owned()));
    assert_settles_at(&mut sim, &one(&[("pushed", "x"), ("mine", "y")]));
}

#[test]
fn leftovers_that_the_status_only_counts_stay_out_of_git_over_restarts() {
    let mut sim = start_simulation(false);
    let before = sim.git.objects(sim.git.tip());
    for key in 0..70 {
        sim.cluster
            .edit("app", &format!("k{key}"), Some("x".to_owned()));
    }
    sim.settle();
    sim.git.push("app", Some(&before["app"]));
    let reverted = sim.git.tip();
    sim.send(BranchMessage::PushNotice);
    sim.end_cycle();
    for _ in 0..3 {
        for _ in 0..2 {
            sim.list();
            sim.settle();
        }
        assert_eq!(sim.git.tip(), reverted);
        let counts = sim.shared_view().unlisted.into_values();
        assert_eq!(Vec::from_iter(counts.map(|count| count.leftovers)), [6]);
        sim.record_status();
        sim.start();
    }
}

#[test]
fn a_field_that_an_apply_cannot_remove_is_a_leftover_and_stays_out_of_git() {
    let mut sim = start_simulation(false);
    sim.cluster.edit("app", "mine", Some("x".to_owned()));
    sim.settle();
    sim.git.push("app", Some(&data(&[("image", "1")])));
    sim.settle();
    sim.record_status();
    sim.start();
    sim.settle();
    assert_eq!(sim.git.objects(sim.git.tip()), one(&[("image", "1")]));
    let [left] = &sim.view().leftovers[..] else {
        unreachable!("not one leftover: {:?}", sim.view());
    };
    assert_eq!(
        (
            left.object.name.as_str(),
            left.field.as_str(),
            &left.kept_by
        ),
        (
            "app",
            ".data.mine",
            &model::applier::KeptBy::Manager("kubectl".to_owned())
        )
    );
    sim.cluster.edit("app", "mine", Some("y".to_owned()));
    assert_settles_at(&mut sim, &one(&[("image", "1"), ("mine", "y")]));
    assert_eq!(sim.view().leftovers, []);
}

#[test]
fn somebody_elses_apply_of_an_old_commit_changes_nothing_in_git() {
    let mut sim = start_simulation(true);
    sim.git.push("new", Some(&Data::new()));
    sim.cluster.edit("app", "mine", Some("x".to_owned()));
    sim.settle();
    let (commits, expected) = (sim.git.tip(), sim.cluster.state());
    sim.begin(0);
    sim.apply();
    sim.apply();
    sim.watch_all();
    assert_eq!(sim.view().phase, ApplyPhase::Classifying);
    sim.report(ApplierReport::Discovered);
    assert_settles_at(&mut sim, &expected);
    assert_eq!(sim.git.tip(), commits);
}

#[test]
fn a_failed_apply_is_retried_after_a_backoff_that_a_push_ends() {
    let mut sim = start_simulation(false);
    start_apply(&mut sim, &[("image", "bad")]);
    let commit = sim.git.id(sim.git.tip());
    sim.report(ApplierReport::Follow(commit.clone()));
    for backoff in [10_000, 20_000] {
        sim.complete(Err("rejected".to_owned()));
        sim.advance(backoff - 1);
        assert_eq!(sim.view().phase, ApplyPhase::Idle);
        sim.advance(1);
        sim.dispatch();
    }
    sim.complete(Err("rejected".to_owned()));
    assert_eq!(
        sim.view().followed[&commit],
        FollowedCommit::Retrying("rejected".to_owned())
    );
    sim.git.push("app", Some(&data(&[("image", "2")])));
    sim.send(BranchMessage::PushNotice);
    sim.end_cycle();
    sim.end_cycle();
    assert!(matches!(sim.view().phase, ApplyPhase::Preparing { .. }));
    assert_settles_at(&mut sim, &one(&[("image", "2")]));
    let revision = format!("main@sha1:{}", sim.git.id(sim.git.tip()));
    assert_eq!(
        sim.view().followed[&commit],
        FollowedCommit::Applied { revision }
    );
    assert_eq!(sim.view().failure, None);
}

#[test]
fn a_hand_back_publishes_the_open_window_and_requests_nothing_more() {
    let mut sim = start_simulation(false);
    sim.cluster.edit("app", "mine", Some("x".to_owned()));
    sim.watch_all();
    sim.report(ApplierReport::Release);
    assert_eq!(sim.view().phase, ApplyPhase::Flushing);
    sim.end_cycle();
    let tip = Some(sim.git.id(1));
    assert_eq!(sim.view().phase, ApplyPhase::Released { tip });
    sim.git.push("new", Some(&Data::new()));
    sim.settle();
    assert_eq!((sim.applies.len(), sim.view().base_commit), (0, None));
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

/// Edits a key of the live object as a user, and records the expected result.
fn edit(
    sim: &mut Simulation,
    expected: &mut Objects,
    name: &str,
    key: String,
    value: Option<String>,
) {
    let live = sim.cluster.state().remove(name);
    let held = live.as_ref().and_then(|data| data.get(&key));
    let meant = expected.get(name);
    // Removing a value that an apply restored is indistinguishable from the next apply's removal.
    let is_reverted = meant.map_or(live.is_some(), |meant| {
        value.is_none() && meant.get(&key) != held
    });
    if held == value.as_ref() || is_reverted {
        return;
    }
    sim.cluster.edit(name, &key, value.clone());
    let data = expected.entry(name.to_owned()).or_default();
    if live.is_none() {
        data.clear();
    }
    data.remove(&key);
    data.extend(value.map(|value| (key, value)));
}

fn take(sim: &mut Simulation, expected: &mut Objects, step: &Step, fresh: String) {
    match *step {
        Step::Edit {
            object,
            key,
            removes,
        } => {
            edit(
                sim,
                expected,
                EDITED[object],
                format!("user{key}"),
                (!removes).then_some(fresh),
            );
        }
        Step::DeleteOwn if sim.cluster.state().get("own") == expected.get("own") => {
            sim.cluster.delete("own");
            expected.remove("own");
        }
        Step::DeleteOwn => {}
        Step::Push {
            object,
            key,
            removes,
        } => {
            let (name, key) = (PUSHED[object], format!("git{key}"));
            let mut pushed = sim
                .git
                .objects(sim.git.tip())
                .remove(name)
                .unwrap_or_default();
            for data in [&mut pushed, expected.entry(name.to_owned()).or_default()] {
                data.remove(&key);
                data.extend((!removes).then(|| (key.clone(), fresh.clone())));
            }
            sim.git.push(name, Some(&pushed));
        }
        Step::RemovePushed => {
            sim.git.push("pushed", None);
            expected.remove("pushed");
        }
        Step::Notice => sim.send(BranchMessage::PushNotice),
        Step::Watch => sim.watch(),
        Step::EndCycle => sim.end_cycle(),
        Step::Dispatch => sim.dispatch(),
        Step::Apply => sim.apply(),
        Step::FailApply => sim.complete(Err("rejected".to_owned())),
        Step::RecordStatus => sim.record_status(),
        Step::Relist => {
            sim.watch_all();
            sim.list();
        }
        Step::Restart { edits } => {
            // An edit that is made and overwritten while no watch runs is never seen.
            sim.watch_all();
            // Nor does the journal keep what a snapshot found.
            if edits && sim.operation.is_none() && !sim.has_outages {
                edit(sim, expected, "s0", "user0".to_owned(), Some(fresh));
            }
            sim.start();
        }
        Step::Outage if sim.has_outages => liveness::refuse_pushes(sim),
        Step::Outage | Step::EndOutage => sim.fail_pushes(false),
        Step::ApplyTip => liveness::apply_tip(sim),
        Step::Pass(millis) => {
            // A watch is less than a minute late.
            if millis > 10_000 {
                sim.watch_all();
            }
            sim.advance(millis);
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

/// Reduced from `PROPTEST_RNG_SEED=1` of the property below.
#[test]
fn a_removal_that_waits_for_its_apply_during_an_outage_is_no_leftover() {
    let (key, removes) = (0, false);
    #[rustfmt::skip]
    let steps = [
        Step::Push { object: 2, key, removes }, Step::Restart { edits: false }, Step::ApplyTip,
        Step::Edit { object: 0, key, removes }, Step::Relist, Step::RemovePushed, Step::Outage,
    ];
    let shared = data(&[("git0", "0"), ("user0", "0")]);
    let mut expected = Objects::from(["s0", "s1"].map(|name| (name.to_owned(), shared.clone())));
    let mut sim = Simulation::new(&expected, false);
    sim.has_outages = true;
    for (number, step) in steps.iter().enumerate() {
        take(&mut sim, &mut expected, step, format!("v{number}"));
    }

    let problem = sim.view().leftovers.first().map(|left| format!("{left:?}"));
    let list = ExpectedFailures::read().unwrap();
    list.check(
        "simulation applies::removal-is-an-early-leftover",
        problem.as_deref(),
    )
    .unwrap();
}

proptest! {
    #![proptest_config(ProptestConfig {
        // Each case runs some hundred Git cycles.
        cases: ProptestConfig::default().cases / 4,
        rng_seed: RngSeed::Fixed(24),
        ..ProptestConfig::default()
    })]

    #[test]
    fn no_edit_or_push_is_lost_and_the_folder_converges(
        steps in prop::collection::vec(step(), 0..120),
        takes_over in any::<bool>(),
        has_outages in any::<bool>(),
    ) {
        let shared = data(&[("git0", "0"), ("user0", "0")]);
        let mut expected = Objects::from(["s0", "s1"].map(|name| (name.to_owned(), shared.clone())));
        let mut sim = Simulation::new(&expected, takes_over);
        sim.has_outages = has_outages;
        for (number, step) in steps.iter().enumerate() {
            take(&mut sim, &mut expected, step, format!("v{number}"));
            // Nobody removes in Git what another manager owns.
            prop_assert_eq!(sim.view().leftovers, [], "after step {}", number);
        }
        sim.fail_pushes(false);
        sim.settle();
        prop_assert_eq!(&sim.git.objects(sim.git.tip()), &expected, "Git");
        prop_assert_eq!(&sim.cluster.state(), &expected, "the cluster");
        for ours in (1..=sim.git.tip()).filter(|commit| sim.git.commits[*commit].is_ours) {
            let [before, after] = [ours - 1, ours].map(|commit| pushed_part(sim.git.objects(commit)));
            prop_assert_eq!(before, after, "commit {} of ours undoes a push", ours);
        }
        let rest = (sim.git.tip(), sim.applies.len());
        sim.settle();
        prop_assert_eq!((sim.git.tip(), sim.applies.len()), rest);
        prop_assert_eq!(sim.view().base_commit, Some(sim.git.id(sim.git.tip())));
    }
}
