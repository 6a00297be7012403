//! Saves: which window they take, when it closes, and what they report.

use model::Uid;

use super::*;
use crate::save::{AcceptedSave, Save, SaveResult, SaveStatus, SaveWindow};

pub(super) fn save(uid: &str, by: &str) -> Save {
    Save {
        uid: Uid::new(uid).unwrap(),
        target: target("a"),
        author: author(by),
        message: Some(format!("save {uid}")),
        window: SaveWindow {
            next: false,
            attach_timeout: 5_000,
            idle_timeout: None,
            max_duration: 2_000,
        },
        commit_empty: false,
        retries_failed_release: false,
        resume_only: false,
    }
}

fn empty_save(uid: &str, by: &str) -> Save {
    Save {
        commit_empty: true,
        ..save(uid, by)
    }
}

impl Simulation {
    pub(super) fn save(&mut self, save: Save) {
        self.accepted = self.accepted.next();
        let accepted = AcceptedSave {
            number: self.accepted,
            arrived: self.now.wall,
            save: Arc::new(save),
        };
        self.saves.insert(accepted.number, accepted.clone());
        self.send(BranchMessage::Save(accepted));
    }

    fn status(&self, uid: &str) -> SaveStatus {
        self.state.save_statuses()[&Uid::new(uid).unwrap()].clone()
    }

    /// Returns the result, and the position of its commit on the remote.
    pub(super) fn result(&self, uid: &str) -> (SaveResult, Option<usize>) {
        let SaveStatus::Finished(outcome) = self.status(uid) else {
            panic!("{uid} is {:?}", self.status(uid));
        };
        let position = |commit| self.remote.iter().position(|one| one.0 == commit).unwrap();
        (outcome.result, outcome.commit.map(position))
    }

    fn failure(&self, uid: &str) -> String {
        match self.result(uid) {
            (SaveResult::Failed(cause), None) => cause,
            other => panic!("{uid} is {other:?}"),
        }
    }

    /// Runs every cycle that comes due within a minute.
    pub(super) fn drain(&mut self) {
        for _ in 0..60 {
            while self.running.is_some() {
                self.end_cycle(End::Works);
            }
            self.advance(1_000);
        }
    }

    pub(super) fn objects_per_commit(&self) -> Vec<usize> {
        self.remote.iter().map(|commit| commit.2.len()).collect()
    }
}

#[test]
fn a_save_replaces_the_timers_and_a_push_notice_does_not_close_its_window() {
    let mut sim = Simulation::settled();
    let mut rolling = save("s", "alice");
    rolling.window.idle_timeout = Some(8_000);
    rolling.window.max_duration = 20_000;
    sim.save(rolling);
    sim.advance(4_000);
    assert_eq!(sim.status("s"), SaveStatus::WaitingForWindow);
    for name in ["x", "y", "z"] {
        sim.send(delivery("a", name, 1, "alice"));
        sim.send(BranchMessage::PushNotice);
        sim.end_cycle(End::Works);
        sim.advance(6_666);
        assert_eq!(sim.status("s"), SaveStatus::CollectingWindow);
    }
    sim.advance(2);
    assert_eq!(sim.status("s"), SaveStatus::WaitingForPush { cause: None });
    sim.end_cycle(End::Unreachable);
    let cause = Some("no answer".to_owned());
    assert_eq!(sim.status("s"), SaveStatus::WaitingForPush { cause });
    sim.drain();
    assert_eq!(sim.result("s"), (SaveResult::Committed, Some(0)));
    assert_eq!(sim.objects_per_commit(), [3]);
    assert_eq!(sim.saves.len(), 1, "kept until the outcome is reported");
    sim.send(BranchMessage::ForgetSave(Uid::new("s").unwrap()));
    assert!(sim.saves.is_empty() && sim.state.save_statuses().is_empty());
}

#[test]
fn zero_timers_attach_to_an_open_window_and_close_it_at_once() {
    for (idle_timeout, max_duration) in [(None, 0), (Some(0), 2_000)] {
        let mut sim = Simulation::settled();
        sim.send(delivery("a", "x", 1, "alice"));
        let mut at_once = save("s", "alice");
        at_once.window = SaveWindow {
            next: false,
            attach_timeout: 0,
            idle_timeout,
            max_duration,
        };
        sim.save(at_once);
        sim.end_cycle(End::Works);
        assert_eq!(sim.result("s"), (SaveResult::Committed, Some(0)));
    }
}

#[test]
fn a_save_takes_neither_a_late_window_nor_that_of_another_author_or_target() {
    let mut sim = Simulation::settled();
    sim.save(save("late", "alice"));
    sim.send(delivery("b", "x", 1, "alice"));
    sim.advance(5_000);
    assert_eq!(sim.result("late"), (SaveResult::NoWindow, None));
    sim.send(delivery("a", "x", 1, "alice"));
    sim.save(empty_save("other", "bob"));
    sim.drain();
    assert_eq!(sim.result("other"), (SaveResult::WindowMismatch, None));
    sim.save(empty_save("empty", "bob"));
    sim.drain();
    assert_eq!(sim.result("empty"), (SaveResult::NoWindow, Some(2)));
    assert_eq!(sim.objects_per_commit(), [1, 1, 0]);
}

#[test]
fn a_second_save_is_refused_unless_it_asks_for_the_window_after_a_collecting_one() {
    let next = |uid| {
        let mut next = save(uid, "alice");
        next.window.next = true;
        next
    };
    let mut sim = Simulation::settled();
    sim.save(save("first", "alice"));
    sim.save(next("while-waiting"));
    sim.send(delivery("a", "x", 1, "alice"));
    sim.save(save("while-collecting", "alice"));
    sim.save(next("next"));
    sim.send(delivery("a", "y", 1, "alice"));
    // Sent again, it closes nothing.
    sim.save(next("next"));
    sim.send(delivery("a", "z", 1, "alice"));
    sim.drain();
    for refused in ["while-waiting", "while-collecting"] {
        assert_eq!(sim.result(refused), (SaveResult::SaveInProgress, None));
    }
    assert_eq!(sim.result("first"), (SaveResult::Committed, Some(0)));
    assert_eq!(sim.result("next"), (SaveResult::Committed, Some(1)));
    assert_eq!(sim.objects_per_commit(), [1, 2]);
}

#[test]
fn a_window_that_matches_an_unpushed_commit_is_present_only_once_that_is_pushed() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "bob"));
    sim.send(delivery("a", "x", 2, "alice"));
    sim.end_cycle(End::LostUnanswered);
    sim.save(save("s", "alice"));
    sim.advance(20_000);
    let request = sim.running.take().unwrap();
    let unchanged = DraftOutcome {
        id: request.saves[0].write,
        result: DraftResult::Classified(Box::new(DraftPlan {
            findings: crate::applier::Findings::default(),
            details: crate::cycle::Details::default(),
            write: None,
            refused: BTreeMap::new(),
            retained: BTreeSet::new(),
            tally: Tally::default(),
        })),
    };
    sim.feed(Event::CycleDone(Box::new(CycleOutcome {
        drafts: vec![unchanged],
        cycle_error: Some(cycle_error(None)),
        ..CycleOutcome::default()
    })));
    assert!(matches!(sim.status("s"), SaveStatus::WaitingForPush { .. }));
    sim.drain();
    assert_eq!(sim.result("s"), (SaveResult::AlreadyPresent, None));
}

#[test]
fn a_save_of_an_object_that_is_left_out_fails_with_the_reason() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.save(save("s", "alice"));
    sim.advance(20_000);
    let request = sim.running.take().unwrap();
    let mut outcome = sim.outcome(
        &CycleRequest {
            publish: false,
            ..request
        },
        End::Works,
    );
    if let DraftResult::Classified(verdict) = &mut outcome.drafts[0].result {
        verdict.write = None;
        let cause = status_store::Cause {
            message: "it may come from a chart".to_owned(),
            ..Default::default()
        };
        verdict
            .details
            .left_out
            .insert(object("x", 1).id().clone(), cause);
    }
    sim.feed(Event::CycleDone(Box::new(outcome)));
    let failure = "configmaps team-a/x was not written: it may come from a chart".to_owned();
    assert_eq!(sim.result("s"), (SaveResult::Failed(failure), None));
}

#[test]
fn a_save_fails_on_a_suspended_target_and_on_a_released_branch() {
    let mut sim = Simulation::settled();
    let BranchMessage::ConfigureTarget(mut suspended) = config("a") else {
        unreachable!("a configuration was asked for")
    };
    suspended.suspended = true;
    sim.send(BranchMessage::ConfigureTarget(suspended));
    sim.save(empty_save("suspended", "alice"));
    sim.drain();
    assert!(sim.failure("suspended").contains("suspended"));

    sim.send(config("a"));
    sim.send(delivery("a", "x", 1, "alice"));
    sim.save(save("retired", "alice"));
    sim.send(BranchMessage::Retire);
    while sim.stopped.is_none() {
        sim.end_cycle(End::Unreachable);
        sim.advance(10_000);
    }
    assert!(sim.failure("retired").contains("no answer"));
    assert!(sim.saves.is_empty(), "a failed save must not land later");
}

#[test]
fn a_save_waits_a_while_for_the_appliers_to_be_read() {
    let mut unread = refused_folder::issues();
    unread[0].code = model::RefusalCode::AppliersUnknown;
    unread[0].message = "the applier has not been read yet".to_owned();
    let mut sim = Simulation::settled();
    let BranchMessage::ConfigureTarget(mut moved) = config("a") else {
        unreachable!("a configuration was asked for")
    };
    moved.folder = FolderPath::new("elsewhere").unwrap();
    sim.send(BranchMessage::ConfigureTarget(moved));
    sim.end_with_scan('1', FolderState::Refused(unread));

    sim.save(save("too-early", "alice"));
    sim.advance(30_000);
    sim.save(save("in-time", "bob"));
    sim.advance(6_000);
    assert!(sim.failure("too-early").contains("has not been read"));
    assert_eq!(sim.status("in-time"), SaveStatus::WaitingForWindow);

    sim.end_with_scan('2', FolderState::Accepted);
    sim.drain();
    assert_eq!(sim.result("in-time"), (SaveResult::NoWindow, None));
}

/// Returns the settings of a folder whose applier has this setting without a model.
fn applied_with(unmodelled: Option<&str>) -> BranchMessage {
    let BranchMessage::ConfigureTarget(mut shared) = config("a") else {
        unreachable!("a configuration was asked for")
    };
    let owner = model::ApplierOwner::ArgoCd {
        instance: "web".to_owned(),
    };
    let mut coordination = crate::applier::Coordination::default();
    coordination.sharing.builds.push(model::ApplierBuild {
        unmodelled: unmodelled.map(str::to_owned),
        ..model::ApplierBuild::new(owner, shared.folder.clone())
    });
    shared.coordination = Some(coordination);
    BranchMessage::ConfigureTarget(shared)
}

#[test]
fn a_save_waits_for_an_unread_applier_that_no_scan_has_met() {
    let mut sim = Simulation::settled();
    sim.send(applied_with(Some(model::ApplierBuild::UNREAD)));
    sim.save(empty_save("s", "alice"));
    sim.advance(10_000);
    assert_eq!(sim.status("s"), SaveStatus::WaitingForWindow);

    sim.send(applied_with(None));
    sim.advance(1_000);
    assert_ne!(sim.status("s"), SaveStatus::WaitingForWindow);
}

#[test]
fn after_a_kill_a_save_is_on_the_remote_once_with_its_window() {
    for (has_window, is_closed, has_landed) in [
        (true, false, false),
        (true, true, false),
        (true, true, true),
        (false, false, false),
        (false, true, false),
        (false, true, true),
    ] {
        let mut sim = Simulation::settled();
        let edit = |sim: &mut Simulation, name| {
            if has_window {
                sim.send(delivery("a", name, 1, "alice"));
            }
        };
        edit(&mut sim, "before");
        sim.save(empty_save("s", "alice"));
        edit(&mut sim, "after");
        sim.advance(if is_closed { 5_000 } else { 1_000 });
        sim.kill(has_landed);
        sim.save(Save {
            resume_only: true,
            ..empty_save("s", "alice")
        });
        sim.drain();
        let (result, objects) = match has_window {
            true => (SaveResult::Committed, 2),
            false => (SaveResult::NoWindow, 0),
        };
        let case = format!("window {has_window}, closed {is_closed}, landed {has_landed}");
        assert_eq!(sim.result("s"), (result, Some(0)), "{case}");
        assert_eq!(sim.objects_per_commit(), [objects], "{case}");
    }
}

#[test]
fn a_resumed_save_missing_from_the_journal_fails_instead_of_committing_again() {
    let mut sim = Simulation::settled();
    sim.save(Save {
        resume_only: true,
        ..empty_save("s", "alice")
    });
    sim.drain();
    assert!(sim.failure("s").contains("check the Git log"));
    assert!(sim.remote.is_empty());
}

#[test]
fn a_save_without_a_window_waits_for_the_commit_that_has_its_edits() {
    for (other, result) in [
        (None, SaveResult::NoWindow),
        (Some("bob"), SaveResult::WindowMismatch),
    ] {
        let mut sim = Simulation::settled();
        sim.send(delivery("a", "x", 1, "alice"));
        sim.advance(5_000);
        sim.end_cycle(End::Unreachable);
        if let Some(other) = other {
            sim.send(delivery("a", "y", 1, other));
        }
        sim.save(save("s", "alice"));
        sim.advance(5_000);
        let cause = Some("no answer".to_owned());
        assert_eq!(sim.status("s"), SaveStatus::WaitingForPush { cause });
        sim.drain();
        assert_eq!(sim.result("s"), (result, None));
        assert_eq!(sim.objects_per_commit()[0], 1);
    }
}

#[test]
fn a_save_fails_when_its_refused_commit_is_dropped() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.save(save("s", "alice"));
    sim.advance(2_000);
    sim.refuse_push();
    sim.send(BranchMessage::WithdrawTarget(target("a")));
    sim.send(BranchMessage::EvictTarget(target("a")));
    sim.refuse_push();
    assert!(sim.failure("s").contains("dropped"));
}

#[test]
fn with_capture_edits_only_a_change_of_one_of_its_objects_cuts_a_save_short() {
    for (colleagues, result, objects) in [
        ("y", SaveResult::Committed, &[2, 1][..]),
        ("x", SaveResult::CutShort, &[1, 1, 1]),
    ] {
        let mut sim = Simulation::settled();
        let BranchMessage::ConfigureTarget(mut edits) = config("a") else {
            unreachable!();
        };
        Arc::make_mut(&mut edits.capture).edits_only = true;
        sim.send(BranchMessage::ConfigureTarget(edits));

        sim.send(delivery("a", "x", 1, "alice"));
        sim.save(save("s", "alice"));
        sim.send(delivery("a", colleagues, 2, "bob"));
        sim.send(BranchMessage::PushNotice);
        sim.send(delivery("a", "z", 3, "alice"));
        sim.drain();
        assert_eq!(sim.result("s"), (result, Some(0)));
        assert_eq!(sim.objects_per_commit(), objects);
    }
}
