//! A folder whose applier nobody controls: it fetches late, corrects drift and transforms what it applies.

use model::observation::ApplierState;

use super::*;
use crate::simulation::author;

fn start_simulation() -> Simulation {
    let objects = ["app", "other"].map(|name| (name.to_owned(), data(&[("image", "1")])));
    Simulation::shared(&objects.into(), true, false)
}

/// Applies what the applier has fetched, and lets the operator see all of it.
fn reconcile(sim: &mut Simulation) {
    sim.reconcile();
    while sim.operation.is_some() {
        sim.apply();
    }
    catch_up(sim);
}

fn catch_up(sim: &mut Simulation) {
    for _ in 0..3 {
        sim.watch_all();
        sim.observe_now();
        sim.end_cycle();
        sim.advance(6_000);
        sim.end_cycle();
    }
}

#[test]
fn an_edit_that_drift_correction_reverts_stays_in_git_and_returns() {
    let mut sim = start_simulation();
    let first = sim.git.tip();
    sim.cluster.edit("app", "image", Some("2".to_owned()));
    sim.cluster.edit("app", "added", Some("x".to_owned()));
    let expected = sim.cluster.state();
    sim.watch_all();
    reconcile(&mut sim);
    assert_eq!(sim.cluster.state(), sim.git.objects(first));
    sim.record_status();
    sim.start();
    assert_settles_at(&mut sim, &expected);
    assert_eq!(sim.git.tip(), first + 1);
}

#[test]
fn an_applier_that_is_deleted_or_changed_removes_no_document() {
    for (state, cause) in [
        (ApplierState::Gone, "is deleted"),
        (ApplierState::Elsewhere, "does not apply this folder"),
        (
            ApplierState::Unreadable,
            "only if spec.editors names its author",
        ),
        (ApplierState::Applying, "does not apply the object any more"),
    ] {
        let mut sim = start_simulation();
        let first = sim.git.tip();
        sim.applier.state = state;
        sim.applier.inventory = Some(std::sync::Arc::default());
        sim.cluster.delete("app");
        catch_up(&mut sim);
        assert!(
            matches!(&sim.withheld()[..], [only] if only.contains(cause)),
            "{:?}",
            sim.withheld()
        );
        sim.cluster.delete("other");
        sim.record_status();
        sim.start();
        catch_up(&mut sim);
        assert_eq!(sim.git.tip(), first, "{state:?}");
    }
}

#[test]
fn a_create_that_is_reverted_before_the_applier_adopts_it_is_a_leftover() {
    let mut sim = start_simulation();
    sim.git.push("app", Some(&data(&[("image", "2")])));
    sim.cluster.edit("mistake", "key", Some("x".to_owned()));
    catch_up(&mut sim);
    sim.git.push("mistake", None);
    let reverted = sim.git.tip();
    sim.send(BranchMessage::PushNotice);
    sim.end_cycle();
    sim.list();
    sim.settle();
    sim.list();
    sim.settle();
    assert_eq!(sim.git.tip(), reverted);
    assert_eq!(
        sim.shared_view().leftovers[0].object.to_string(),
        "configmaps team-a/mistake"
    );
}

#[test]
fn a_snapshot_that_the_observer_does_not_answer_delays_edits_and_removes_nothing() {
    let mut sim = start_simulation();
    sim.cluster.delete("other");
    sim.cluster.edit("app", "image", Some("2".to_owned()));
    sim.list();
    sim.advance(20_000);
    sim.end_cycle();
    let git = sim.git.objects(sim.git.tip());
    assert_eq!((git["app"]["image"].as_str(), git.len()), ("2", 2));
    sim.observe_now();
    sim.list();
    catch_up(&mut sim);
    assert_eq!(sim.git.objects(sim.git.tip()).len(), 1);
}

#[test]
fn differences_that_may_be_unlisted_entries_are_held_back_and_listed() {
    let mut sim = start_simulation();
    let first = sim.git.tip();
    sim.cluster.edit("app", "image", Some("2".to_owned()));
    sim.record_status();
    let group = sim.status.unlisted.entry("configmaps team-a".to_owned());
    let counts = group.or_default();
    (counts.leftovers, counts.refused_fields) = (1, 1);
    sim.cluster.edit("mistake", "key", Some("x".to_owned()));
    sim.start();
    catch_up(&mut sim);
    let view = sim.shared_view();
    assert_eq!(
        (
            sim.git.tip(),
            view.refused_fields.len(),
            view.unlisted.len()
        ),
        (first, 1, 0)
    );
}

#[test]
fn a_missing_field_stays_in_git_while_the_applied_commit_is_unknown() {
    let mut sim = start_simulation();
    let first = sim.git.tip();
    sim.applier.lacks_commit = true;
    sim.cluster.apply("app", Some(&Data::new()), true);
    sim.record_status();
    sim.start();
    catch_up(&mut sim);
    assert_eq!(sim.git.tip(), first);
}

#[test]
fn removals_are_not_attributed_to_a_user_after_the_applier_is_recreated() {
    let mut sim = start_simulation();
    let first = sim.git.tip();
    (sim.applier.is_new, sim.applier.inventory) = (true, None);
    sim.cluster.delete("app");
    catch_up(&mut sim);
    assert_eq!((sim.git.tip(), sim.withheld().len()), (first, 1));
}

#[test]
fn with_an_unreadable_applier_a_restart_undoes_no_push_and_own_objects_are_deleted() {
    let mut sim = start_simulation();
    sim.applier = model::observation::Reading {
        state: ApplierState::Unreadable,
        ..Default::default()
    };
    sim.status = writer::applier::RecordedState::default();
    sim.start();
    sim.cluster.edit("app", "image", Some("2".to_owned()));
    sim.cluster.edit("own", "key", Some("x".to_owned()));
    catch_up(&mut sim);
    sim.cluster.delete("own");
    catch_up(&mut sim);
    sim.git.push("app", Some(&data(&[("image", "fixed")])));
    sim.record_status();
    sim.start();
    catch_up(&mut sim);
    let git = sim.git.objects(sim.git.tip());
    assert_eq!((git["app"]["image"].as_str(), git.len()), ("fixed", 2));
}

#[test]
fn a_resync_on_request_does_not_carry_out_a_withheld_deletion() {
    let mut sim = start_simulation();
    let first = sim.git.tip();
    sim.applier.is_new = true;
    sim.cluster.delete("app");
    catch_up(&mut sim);
    sim.applier.is_new = false;
    let (target, _) = sim.process.state.view().targets.pop_first().unwrap();
    sim.send(BranchMessage::Record(
        target,
        writer::message::RecordRequest::Acknowledge,
    ));
    sim.list();
    catch_up(&mut sim);
    assert_eq!(
        (sim.git.tip(), sim.target_view().unwritten.total()),
        (first, 1)
    );
}

#[test]
fn an_editor_removes_what_a_running_apply_has_added() {
    let mut sim = start_simulation();
    sim.git
        .push("app", Some(&data(&[("image", "1"), ("broken", "x")])));
    sim.begin(sim.git.tip());
    sim.apply();
    catch_up(&mut sim);
    sim.author = author("alice");
    sim.cluster.edit("app", "broken", None);
    catch_up(&mut sim);
    assert_eq!(
        sim.git.objects(sim.git.tip())["app"],
        data(&[("image", "1")])
    );
}

#[test]
fn a_removal_that_waits_over_a_restart_holds_back_only_its_object() {
    let mut sim = start_simulation();
    sim.reconcile();
    sim.cluster.edit("app", "image", None);
    sim.watch_all();
    sim.start();
    sim.cluster.edit("other", "image", Some("2".to_owned()));
    catch_up(&mut sim);
    catch_up(&mut sim);
    let git = sim.git.objects(sim.git.tip());
    assert_eq!([&git["app"]["image"], &git["other"]["image"]], ["1", "2"]);
}

#[test]
fn an_edit_that_its_applied_commit_does_not_bring_back_is_reported() {
    let mut sim = start_simulation();
    sim.cluster.edit("app", "image", Some("2".to_owned()));
    sim.watch_all();
    reconcile(&mut sim);
    assert_eq!(sim.target_view().unwritten.total(), 0);
    sim.applier.applied = Some(sim.git.id(sim.git.tip()));
    catch_up(&mut sim);
    let record = sim.target_view().unwritten;
    assert_eq!(
        record.entries[0].refusal.code,
        model::RefusalCode::NotApplied
    );
    assert_eq!(record.entries[0].fields, [".data.image"]);
    sim.settle();
    assert_eq!(sim.target_view().unwritten.total(), 0);
}

#[test]
fn without_an_applier_the_base_moves_once_the_objects_show_a_push() {
    let mut sim = start_simulation();
    let first = sim.shared_view().base_commit;
    (sim.sharing.has_no_applier, sim.applier.state) = (true, ApplierState::Unreadable);
    sim.git.push("app", Some(&data(&[("image", "2")])));
    for (key, is_applied) in [("unrelated", false), ("image", true)] {
        sim.record_status();
        sim.start();
        catch_up(&mut sim);
        sim.cluster.edit("app", key, Some("2".to_owned()));
        catch_up(&mut sim);
        assert_eq!(sim.target_view().uncompared.is_none(), is_applied);
        assert_eq!(sim.shared_view().base_commit != first, is_applied);
    }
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

/// Returns whether the step is a removal that the observer's reports could also attribute to the applier.
fn is_ambiguous(sim: &Simulation, step: &Step) -> bool {
    let (name, key) = match *step {
        Step::Edit {
            object,
            key,
            removes: true,
        } => (EDITED[object], Some(format!("user{key}"))),
        Step::DeleteOwn => ("own", None),
        _ => return false,
    };
    let known = sim.observed.iter().flat_map(|attempt| &attempt.commits);
    let oldest = known
        .chain(&sim.status.observed)
        .chain(
            sim.observed_at_start
                .iter()
                .filter(|_| sim.observed.is_none()),
        )
        .map(|commit| sim.git.index(commit))
        .min()
        .unwrap_or(0);
    let lacks = |commit| {
        let data = sim.git.objects(commit).remove(name);
        data.is_none_or(|data| key.as_ref().is_some_and(|key| !data.contains_key(key)))
    };
    sim.cluster.is_applied(name, key.as_ref()) && (oldest..=sim.git.tip()).any(lacks)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: ProptestConfig::default().cases / 4,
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
        let mut sim = Simulation::shared(&expected, takes_over, false);
        sim.transforms = transforms;
        for (number, one) in moves.iter().enumerate() {
            match one {
                Move::Shared(step) if is_ambiguous(&sim, step) => {}
                Move::Shared(step) => take(&mut sim, &mut expected, step, format!("v{number}")),
                Move::Fetch => sim.artifact = sim.git.tip(),
                Move::Reconcile => sim.reconcile(),
                Move::Observe => sim.observe(),
            }
            // An edit that only a snapshot has shown is in no journal.
            if matches!(one, Move::Shared(Step::Restart { edits: true })) {
                catch_up(&mut sim);
            }
        }
        sim.settle();
        prop_assert_eq!(&sim.git.objects(sim.git.tip()), &expected, "Git");
        let mut live = sim.cluster.state();
        live.values_mut().for_each(|data| data.retain(|key, _| key != "patched"));
        prop_assert_eq!(&live, &expected, "the cluster");
        for ours in (1..=sim.git.tip()).filter(|commit| sim.git.commits[*commit].is_ours) {
            let [before, after] = [ours - 1, ours].map(|commit| sim.git.objects(commit));
            prop_assert!(after.values().all(|data| !data.contains_key("patched")), "commit {}", ours);
            prop_assert_eq!(pushed_part(before), pushed_part(after), "commit {} of ours undoes a push", ours);
        }
        let rest = sim.git.tip();
        sim.settle();
        prop_assert_eq!(sim.git.tip(), rest);
        prop_assert_eq!(sim.shared_view().base_commit, Some(sim.git.id(rest)));
    }
}

#[test]
fn a_waiting_edit_keeps_the_base_that_it_was_made_on() {
    let mut sim = start_simulation();
    reconcile(&mut sim);
    let first = sim.git.id(sim.git.tip());
    sim.fail_pushes(true);
    sim.cluster.edit("app", "image", Some("2".to_owned()));
    sim.watch_all();
    sim.git.push("other", Some(&data(&[("image", "3")])));
    sim.artifact = sim.git.tip();
    reconcile(&mut sim);
    sim.advance(300_000);
    let folder = sim
        .process
        .running
        .take()
        .unwrap()
        .shared
        .pop_first()
        .unwrap()
        .1;
    assert!(folder.applied.contains(&sim.git.id(sim.git.tip())));
    assert_eq!(folder.backlog_base, Some(first));
}

fn list_another_collection(sim: &mut Simulation) {
    let mut message = sim.snapshot();
    if let BranchMessage::Snapshot(snapshot) = &mut message {
        snapshot.collection.scope = model::Scope::Cluster;
        snapshot.objects.clear();
    }
    sim.send(message);
    catch_up(sim);
}

#[test]
fn a_late_first_snapshot_does_not_restore_a_removed_document() {
    let mut sim = start_simulation();
    sim.cluster.edit("mistake", "key", Some("x".to_owned()));
    catch_up(&mut sim);
    sim.record_status();
    sim.git.push("mistake", None);
    let removed = sim.git.tip();
    sim.start_without_watch();
    sim.settle();
    assert_eq!(
        sim.shared_view().base_commit,
        sim.status.base_commit,
        "no type is known yet"
    );
    list_another_collection(&mut sim);
    assert_eq!(sim.shared_view().base_commit, Some(sim.git.id(removed)));
    assert_eq!(sim.shared_view().leftovers, []);
    for _ in 0..2 {
        sim.list();
        sim.settle();
    }
    assert_eq!(
        (sim.git.tip(), sim.shared_view().leftovers.len()),
        (removed, 1)
    );
}

#[test]
fn a_write_that_may_be_a_sync_is_reported_while_git_differs() {
    for (name, reports) in [
        ("alice", 1),
        ("system:admin", 1),
        ("system:serviceaccount:ci:deploy", 1),
        (
            "system:serviceaccount:argocd:argocd-application-controller",
            0,
        ),
    ] {
        for is_pushed in [false, true] {
            let mut sim = start_simulation();
            sim.cluster.edit("app", "image", Some("2".to_owned()));
            let expected = sim.cluster.state();
            sim.watch_all();
            if is_pushed {
                catch_up(&mut sim);
            }
            (sim.author, sim.cluster.is_migrating) = (author(name), true);
            sim.applier.attempt.started_at = Some("again".to_owned());
            reconcile(&mut sim);
            assert_eq!(
                sim.target_view().unwritten.total(),
                reports,
                "{name} {is_pushed}"
            );
            assert_settles_at(&mut sim, &expected);
            assert_eq!(sim.target_view().unwritten.total(), 0);
        }
    }
}

#[test]
fn a_self_heal_that_is_seen_during_the_next_sync_is_not_committed() {
    let mut sim = start_simulation();
    sim.cluster.edit("app", "image", Some("2".to_owned()));
    catch_up(&mut sim);
    let tip = sim.git.tip();
    (sim.author, sim.cluster.is_migrating) = (author("argo"), true);
    sim.cluster
        .apply("app", Some(&data(&[("image", "1")])), false);
    sim.begin(tip);
    catch_up(&mut sim);
    assert_eq!(sim.git.tip(), tip);
}

#[test]
fn a_snapshot_from_before_an_apply_does_not_undo_the_applied_commit() {
    for (restarts, removes) in [(false, false), (true, false), (false, true), (true, true)] {
        let mut sim = start_simulation();
        sim.cluster.edit("app", "image", Some("2".to_owned()));
        catch_up(&mut sim);
        if restarts {
            sim.record_status();
            sim.start_without_watch();
        }
        sim.cluster.edit("unseen", "key", Some("x".to_owned()));
        let late = sim.snapshot();
        let pushed = data(&[("image", "pushed")]);
        for (name, data) in [
            ("app", Some(&pushed)),
            ("other", (!removes).then_some(&pushed)),
        ] {
            sim.git.push(name, data);
            sim.begin(sim.git.tip());
            while sim.operation.is_some() {
                sim.apply();
            }
            for _ in 0..3 {
                sim.observe_now();
                sim.advance(1_000);
                sim.end_cycle();
            }
        }
        let (expected, tip) = (sim.cluster.state(), sim.git.tip());
        sim.send(late);
        catch_up(&mut sim);
        assert_eq!(
            sim.git.objects(sim.git.tip()),
            expected,
            "{restarts} {removes}"
        );
        assert_settles_at(&mut sim, &expected);
        assert_eq!(sim.git.tip(), tip + 1);
        assert_eq!(sim.shared_view().leftovers, []);
        assert!(sim.target_view().resync_needed.is_empty());
    }
}

#[test]
fn a_first_snapshot_from_before_an_apply_finds_its_leftovers() {
    let mut sim = start_simulation();
    sim.cluster.edit("mistake", "key", Some("x".to_owned()));
    catch_up(&mut sim);
    sim.record_status();
    sim.git.push("mistake", None);
    sim.git.push("app", Some(&data(&[("image", "2")])));
    let tip = sim.git.tip();
    sim.start_without_watch();
    let late = sim.snapshot();
    sim.settle();
    list_another_collection(&mut sim);
    sim.send(late);
    catch_up(&mut sim);
    sim.record_status();
    sim.start();
    sim.settle();
    assert_eq!((sim.git.tip(), sim.shared_view().leftovers.len()), (tip, 1));
}

#[test]
fn an_editors_deletion_that_an_apply_could_explain_is_reported() {
    for (name, reports) in [
        ("alice", 1),
        ("system:serviceaccount:flux-system:kustomize-controller", 0),
    ] {
        let mut sim = start_simulation();
        sim.reconcile();
        sim.observe_now();
        // The next apply starts before the applier is read at rest.
        let added = data(&[("image", "1")]);
        sim.git.push("added", Some(&added));
        let tip = sim.git.tip();
        sim.begin(tip);
        sim.cluster.apply("added", Some(&added), true);
        catch_up(&mut sim);
        sim.author = author(name);
        sim.cluster.delete("added");
        catch_up(&mut sim);
        sim.settle();
        assert_eq!(
            (sim.git.tip(), sim.withheld().len()),
            (tip, reports),
            "{name}"
        );
        assert_eq!(sim.target_view().unwritten.total(), 0);
    }
}

#[test]
fn a_removal_from_the_watch_history_that_an_apply_could_explain_is_reported() {
    let mut sim = start_simulation();
    sim.record_status();
    let recovered = model::Recovered {
        since: Some(sim.git.id(sim.git.tip())),
        at: Some(0),
    };

    // No process runs, so the commit without the key may have been applied at any time.
    sim.git
        .push("app", Some(&data(&[("image", "1"), ("added", "x")])));
    let tip = sim.git.tip();
    sim.begin(tip);
    while sim.operation.is_some() {
        sim.apply();
    }
    sim.cluster.edit("app", "added", None);

    let event = sim.cluster.events.pop_back().unwrap();
    let removal = crate::watch::delivery(
        &event,
        &sim.capture,
        model::Author::Operator,
        Some(recovered),
    );
    sim.start_without_watch();
    sim.deliver(removal.unwrap());
    sim.list();
    catch_up(&mut sim);

    assert_eq!((sim.git.tip(), sim.withheld().len()), (tip, 1));
    assert_eq!(sim.target_view().unwritten.total(), 1);
}

/// Restarts, and reports the last apply before a watch runs, so without a fence.
fn restart_unfenced(sim: &mut Simulation) {
    sim.record_status();
    sim.start_without_watch();
    sim.applier.attempt.started_at = Some("earlier".to_owned());
    sim.observed = Some(sim.applier.attempt.clone());
    sim.observe_now();
    sim.list();
    catch_up(sim);
}

#[test]
fn a_rollback_soon_after_a_start_removes_nothing_from_git() {
    let mut sim = start_simulation();
    let first = sim.git.tip();
    sim.git.push("new", Some(&data(&[("image", "1")])));
    sim.settle();
    restart_unfenced(&mut sim);
    sim.author = author("remote-applier");
    sim.begin(first);
    sim.cluster.delete("new");
    catch_up(&mut sim);
    assert_eq!(sim.git.tip(), first + 1);
}

#[test]
fn a_later_fence_ends_a_window_that_has_none() {
    let mut sim = start_simulation();
    reconcile(&mut sim);
    restart_unfenced(&mut sim);
    sim.git.push("new", Some(&data(&[("image", "1")])));
    sim.artifact = sim.git.tip();
    reconcile(&mut sim);
    sim.cluster.delete("new");
    catch_up(&mut sim);
    assert!(!sim.git.objects(sim.git.tip()).contains_key("new"));
}

#[test]
fn an_unseen_rollback_of_a_commit_since_the_base_is_reported() {
    let app = |image| data(&[("image", image)]);
    for is_listed_late in [false, true] {
        let objects = ["app", "other"].map(|name| (name.to_owned(), app("1")));
        let mut sim = Simulation::shared(&objects.into(), false, false);
        catch_up(&mut sim);
        sim.record_status();
        sim.git.push("app", Some(&app("2")));
        if is_listed_late {
            sim.git.push("other", None);
        }
        sim.artifact = sim.git.tip();
        reconcile(&mut sim);
        sim.cluster.edit("app", "image", Some("1".to_owned()));
        sim.start_without_watch();
        let first = sim.snapshot();
        sim.send(BranchMessage::PushNotice);
        catch_up(&mut sim);
        if is_listed_late {
            list_another_collection(&mut sim);
        }
        sim.send(first);
        catch_up(&mut sim);
        sim.list();
        catch_up(&mut sim);
        assert_eq!(sim.git.objects(sim.git.tip())["app"], app("2"));
        assert_eq!(reasons(&sim), ["GitMayBeAhead"], "{is_listed_late}");
    }
}

#[test]
fn after_a_suspension_a_reverted_field_is_a_leftover_and_a_rollback_is_reported() {
    let first = data(&[("image", "1")]);
    let mut sim = Simulation::shared(&[("app".to_owned(), first)].into(), false, false);
    sim.cluster.edit("app", "mistake", Some("x".to_owned()));
    catch_up(&mut sim);

    sim.suspend(true);
    sim.git.push("app", Some(&data(&[("image", "2")])));
    sim.settle();
    sim.cluster.edit("app", "image", Some("1".to_owned()));
    sim.cluster.events.clear();

    sim.suspend(false);
    sim.list();
    for _ in 0..3 {
        sim.observe_now();
        sim.end_cycle();
        if sim.needs_resync() {
            sim.list();
        }
        sim.advance(20_000);
    }
    assert_eq!(
        sim.git.objects(sim.git.tip())["app"],
        data(&[("image", "2")])
    );
    assert_eq!(reasons(&sim), ["GitMayBeAhead", "Leftover"]);
    assert_eq!(sim.shared_view().leftovers.len(), 1);
}

#[test]
fn an_edit_from_the_journal_may_replace_a_value_from_before_the_recorded_commit() {
    let mut sim = start_simulation();
    sim.cluster.edit("app", "image", Some("2".to_owned()));
    sim.watch_all();
    reconcile(&mut sim);
    assert_eq!(sim.cluster.state()["app"]["image"], "1");

    sim.fail_pushes(true);
    sim.cluster.edit("app", "image", Some("3".to_owned()));
    let expected = sim.cluster.state();
    sim.watch_all();
    sim.artifact = sim.git.tip();
    reconcile(&mut sim);

    sim.record_status();
    assert_eq!(sim.status.base_commit, Some(sim.git.id(sim.git.tip())));
    sim.fail_pushes(false);
    sim.start();
    assert_settles_at(&mut sim, &expected);
}

fn reasons(sim: &Simulation) -> Vec<&'static str> {
    let entries = &sim.target_view().unwritten.entries;
    let mut reasons = Vec::from_iter(entries.iter().map(|entry| entry.refusal.code.as_str()));
    reasons.sort_unstable();
    reasons
}
