//! Behaviour while a folder is refused, and after it is fixed.

use super::*;
use crate::cycle::Replay;
use crate::state::schedule::RECHECK_INTERVAL;

pub(super) fn removal(name: &str, by: &str) -> BranchMessage {
    removal_at(name, 9, by)
}

pub(super) fn removal_at(name: &str, version: u64, by: &str) -> BranchMessage {
    let mut message = delivery("a", name, 1, by);
    if let BranchMessage::Deliver(accepted) = &mut message {
        let object = object(name, 1);
        accepted.delivery.change = Change::Remove {
            id: object.id().clone(),
            served: Arc::clone(object.served()),
            resource_version: version.to_string(),
            timing: model::Timing::default(),
        };
    }
    message
}

pub(super) fn issues() -> Vec<model::Refusal> {
    vec![model::Refusal {
        code: model::RefusalCode::UnsupportedContent,
        scope: model::RefusalScope::Folder,
        issue: None,
        object: None,
        at: None,
        actor: model::Actor::Author,
        message: "not YAML".to_owned(),
        remedy: "fix it".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }]
}

impl Simulation {
    /// Ends the running cycle with a scan of the folder at this commit. Every draft and pending write is refused.
    pub(super) fn end_with_scan(&mut self, commit: char, state: FolderState) {
        let request = self.running.take().unwrap();
        let commit = Some(CommitId::new(commit.to_string().repeat(40)).unwrap());
        let drafts = request.drafts.iter().map(|draft| DraftOutcome {
            id: draft.id,
            result: DraftResult::FolderRefused(issues()),
        });
        let replayed = request.pending.iter().map(|write| Replay {
            of_fields: Default::default(),
            id: write.id,
            write: None,
            refusals: issues(),
        });
        self.feed(Event::CycleDone(Box::new(CycleOutcome {
            base: Some(ProvedBase {
                commit: commit.clone(),
                by: ProvedBy::Fetch,
                parent: None,
            }),
            folders: vec![FolderScan {
                unmarked: Vec::new(),
                target: target("a"),
                commit,
                state,
                layout: None,
                stale_recipients: None,
                exists: true,
                obstacle: None,
                broken: Vec::new(),
                overrides: Vec::new(),
                removed: Vec::new(),
            }],
            drafts: drafts.collect(),
            replayed: replayed.collect(),
            ..CycleOutcome::default()
        })));
    }

    /// Refuses all waiting writes.
    pub(super) fn refuse_all(&mut self) {
        self.advance(5_000);
        while self.running.is_some() {
            self.end_with_scan('1', FolderState::Refused(issues()));
        }
    }

    /// Fixes the folder, and returns the objects and authors of the drafts that follow.
    pub(super) fn fix_folder(&mut self) -> Vec<(String, Author)> {
        self.advance(RECHECK_INTERVAL);
        assert!(self.running.as_ref().unwrap().ls_remote);
        self.end_with_scan('2', FolderState::Accepted);
        let mut found = Vec::new();
        for draft in self.running.iter().flat_map(|request| &request.drafts) {
            if let DraftKind::Window { author, entries } = &draft.kind {
                let names = entries
                    .iter()
                    .map(|entry| entry.object_id().name.to_string());
                found.extend(names.map(|name| (name, author.clone())));
            }
        }
        found
    }
}

#[test]
fn changes_of_a_refused_folder_survive_a_restart_and_land_with_their_authors() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "edited", 1, "alice"));
    sim.send(removal("x", "alice"));
    sim.send(removal("y", "bob"));
    sim.refuse_all();
    assert_eq!(sim.unsettled.len(), 3);
    assert_eq!(sim.state.view().targets[&target("a")].pending_objects, 3);
    sim.kill(false);
    sim.refuse_all();
    let expected = [("edited", "alice"), ("x", "alice"), ("y", "bob")]
        .map(|(name, by)| (name.to_owned(), author(by)));
    assert_eq!(sim.fix_folder(), expected);
    sim.end_cycle(End::Works);
    assert!(sim.unsettled.is_empty());
}

#[test]
fn a_committed_delete_is_kept_when_a_newer_tip_refuses_the_folder() {
    let mut sim = Simulation::settled();
    sim.send(removal("x", "alice"));
    sim.advance(5_000);
    sim.end_cycle(End::LostUnanswered);
    sim.advance(11_000);
    sim.refuse_all();
    assert_eq!(sim.fix_folder(), [("x".to_owned(), author("alice"))]);
}

#[test]
fn a_refused_delete_is_cancelled_when_its_object_is_back_or_its_target_leaves() {
    let mut sim = Simulation::settled();
    for name in ["recreated", "listed", "gone"] {
        sim.send(removal(name, "alice"));
    }
    sim.refuse_all();
    sim.send(delivery("a", "recreated", 2, "bob"));
    sim.send(BranchMessage::Snapshot(Box::new(Snapshot {
        target: target("a"),
        collection: collection(),
        served: Arc::clone(object("listed", 2).served()),
        objects: vec![object("listed", 2)],
        protected: Vec::new(),
        resource_version: "10".to_owned(),
        gap: None,
        has_complete_history: false,
    })));
    sim.refuse_all();
    assert_eq!(sim.unsettled.len(), 2, "the creation and the last deletion");
    sim.send(BranchMessage::WithdrawTarget(target("a")));
    assert!(sim.unsettled.is_empty());
    assert_eq!(sim.dropped, [(DropReason::TargetGone, 2)]);
    assert_eq!(sim.announced_drops, 2);
}

#[test]
fn a_refused_edit_is_announced_as_dropped_once_if_its_target_leaves() {
    let mut sim = Simulation::settled();
    // Once the queue is full, edits are refused instead of deferred.
    for version in 1..=40 {
        sim.send(delivery("a", "x", version, "alice"));
        sim.refuse_all();
    }
    assert_eq!(sim.announced_drops, 0);
    let deferred = u64::try_from(sim.unsettled.len()).unwrap();

    sim.send(BranchMessage::DrainTarget(target("a")));
    sim.send(delivery("a", "x", 41, "alice"));
    sim.refuse_all();
    assert_eq!(sim.announced_drops, 1);

    sim.send(BranchMessage::WithdrawTarget(target("a")));
    assert_eq!(sim.announced_drops, 1 + deferred);
}

#[test]
fn rescanning_the_same_commit_does_not_clear_a_refusal_found_by_a_write() {
    let mut sim = Simulation::settled();
    sim.send(removal("x", "alice"));
    sim.advance(5_000);
    sim.end_with_scan('1', FolderState::Accepted);
    sim.advance(RECHECK_INTERVAL);
    sim.end_with_scan('1', FolderState::Accepted);
    let folder = sim.state.view().targets[&target("a")].folder.clone();
    assert_eq!(folder, FolderState::Refused(issues()));
    assert_eq!(sim.fix_folder().len(), 1);
}

#[test]
fn an_edit_that_is_refused_under_replaced_settings_is_planned_again_at_once() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "edited", 1, "alice"));
    sim.advance(5_000);
    let BranchMessage::ConfigureTarget(mut replaced) = config("a") else {
        unreachable!("a configuration was asked for")
    };
    replaced.prune = manifests::PruneMode::Never;
    sim.send(BranchMessage::ConfigureTarget(replaced));

    sim.end_with_scan('1', FolderState::Accepted);
    sim.end_with_scan('1', FolderState::Accepted);
    let drafts = &sim.running.as_ref().unwrap().drafts;
    let authors = Vec::from_iter(drafts.iter().map(|draft| draft.author()));
    assert_eq!(authors, [author("alice")]);
}

#[test]
fn edits_beyond_the_limit_are_refused_and_pause_no_other_target() {
    let mut sim = Simulation::settled();
    for version in 1..=100 {
        sim.send(delivery("a", "x", version, "alice"));
        sim.refuse_all();
    }
    assert!((25..32).contains(&sim.unsettled.len()));
    assert_eq!(
        [1, 100].map(|it| sim.reports.shown(it)),
        ["Pending", "UnsupportedContent"]
    );
    assert_eq!(
        (sim.state.intake(), sim.state.view().buffered_bytes),
        (IntakeState::Open, 0)
    );
}
