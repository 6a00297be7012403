//! The log, through its recorders.

mod edits;
mod queries;

use model::{CommitId, Namespace, ObjectName, Operation, ResourceId, ServedType, TypeId};

use super::*;
use crate::Cause;
use crate::ledger::ChangeState::{self, NotWritten, Pending, Pushed, Unchanged};
use crate::ledger::{ChangeSubject, InGit, ProposalState, ProposedCommit};

fn key(name: &str) -> TargetKey {
    TargetKey {
        namespace: Namespace::new("shop").unwrap(),
        name: ObjectName::new(name).unwrap(),
    }
}

fn commit(id: u64) -> CommitId {
    CommitId::new(format!("{id:040}")).unwrap()
}

fn change(target: &str, version: u64) -> Entry {
    let type_id = TypeId::new("", "configmaps");
    let object = ResourceId {
        type_id: type_id.clone(),
        namespace: None,
        name: key("web").name,
    };
    let id = EditId {
        target: key(target),
        subject: ChangeSubject::Object(object, Operation::Update),
        resource_version: version,
    };
    let served = ServedType {
        type_id,
        version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        namespaced: true,
        sensitive: false,
    };
    Entry::new(id, Arc::new(served), 0)
}

fn refused(reason: &str) -> ChangeState {
    NotWritten {
        cause: Arc::new(Cause::for_editor(reason, None)),
        commit: None,
    }
}

/// A ledger and its recorder, as a branch writer has them.
struct Writer {
    ledger: Ledger,
    recorder: ChangeRecorder,
}

impl Writer {
    fn new(log: &ChangeLog, number: u64, proposed_on: Option<GitBranchKey>) -> Self {
        let mut writer = Self {
            ledger: Ledger::default(),
            recorder: log.recorder(number, proposed_on),
        };
        writer.ledger.add_target(&key("a"));
        writer.step(|_| ());
        writer
    }

    fn step(&mut self, change: impl FnOnce(&mut Ledger)) -> Vec<Update> {
        change(&mut self.ledger);
        self.recorder.exchange(&mut self.ledger)
    }

    /// Gives every field of a change this state.
    fn record(&mut self, mut entry: Entry, state: &ChangeState) {
        for field in &mut entry.fields {
            field.git = match state.clone() {
                Pending => InGit::Pending(None),
                Pushed(id) => InGit::Committed(self.ledger.commit(id)),
                Unchanged => InGit::Unchanged,
                NotWritten { cause, .. } => InGit::Refused(cause),
            };
        }
        self.step(|ledger| ledger.record(entry));
    }
}

/// Returns a log with the target `a`, and the writer of a branch with pull requests.
fn start() -> (ChangeLog, Writer) {
    let log = ChangeLog::default();
    log.add_target(&key("a"));
    let TargetKey { namespace, name } = key("main");
    let writer = Writer::new(&log, 1, Some(GitBranchKey { namespace, name }));
    (log, writer)
}

fn rows(log: &ChangeLog, target: &str) -> Vec<Arc<Entry>> {
    log.reader().now().remove(&key(target)).unwrap_or_default()
}

fn ids(log: &ChangeLog, target: &str) -> Vec<u64> {
    let rows = rows(log, target);
    rows.iter().map(|row| row.id.resource_version).collect()
}

#[test]
fn late_reports_do_not_displace_the_newest_rows() {
    let (log, mut writer) = start();
    for state in [Pending, Pending, Unchanged] {
        for id in (0..300).rev() {
            writer.record(change("a", id), &state);
        }
        assert_eq!(ids(&log, "a"), Vec::from_iter(100..300));
    }
}

#[test]
fn ignored_changes_evict_nothing() {
    let (log, mut writer) = start();
    writer.record(change("a", 0), &Unchanged);
    for id in 1..300 {
        writer.record(change("a", id), &Pending);
    }
    for id in 1..300 {
        writer.step(|ledger| ledger.ignore(change("a", id)));
    }
    assert_eq!(ids(&log, "a"), [0]);
}

#[test]
fn only_the_largest_targets_lose_rows_to_the_budget() {
    let (log, mut writer) = start();
    writer.record(change("a", 0), &Unchanged);
    for id in 1..8000 {
        writer.record(change(&format!("busy-{}", id / 200), id), &Pending);
    }
    let count = log.reader().now().values().flatten().count();
    assert!((3000..4096).contains(&count), "{count}");
    assert_eq!(ids(&log, "a"), [0]);
}

#[test]
fn the_last_reports_of_a_deleted_target_leave_no_row() {
    let (log, mut writer) = start();
    writer.record(change("a", 1), &Unchanged);
    writer.record(change("a", 2), &Pending);
    log.remove_target(&key("a"));
    writer.record(change("a", 2), &Pushed(commit(1)));
    assert!(log.reader().now().is_empty());
}

#[test]
fn a_change_of_a_stopped_writer_is_not_written_until_the_next_recovers_it() {
    let (log, mut writer) = start();
    writer.record(change("a", 7), &Pending);
    drop(writer);
    assert!(matches!(rows(&log, "a")[0].state(), NotWritten { .. }));
    let mut next = Writer::new(&log, 2, None);
    next.record(change("a", 7), &Pending);
    assert_eq!(
        Vec::from_iter(rows(&log, "a").iter().map(|row| row.state())),
        [Pending]
    );
}

#[test]
fn a_new_document_completes_the_changes_of_its_object_that_had_no_place() {
    let (log, mut writer) = start();
    let web = change("a", 0).id.object().unwrap().clone();
    let other = ResourceId {
        name: key("other").name,
        ..web.clone()
    };
    let history = [
        (&web, Operation::Create, "AmbiguousLayout"),
        (&web, Operation::Delete, "NoDocument"),
        (&web, Operation::Create, "AmbiguousLayout"),
        (&web, Operation::Update, "PasswordWithheld"),
        (&web, Operation::Update, "AmbiguousLayout"),
        (&other, Operation::Create, "AmbiguousLayout"),
    ];
    for (id, (object, operation, reason)) in (0..).zip(history) {
        let mut entry = change("a", id);
        entry.id.subject = ChangeSubject::Object(object.clone(), operation);
        writer.record(entry, &refused(reason));
    }

    writer.step(|ledger| ledger.note_new_document(&key("a"), &web, &commit(7)));

    let mut pushed = rows(&log, "a");
    assert_eq!(pushed.len(), 6);
    pushed.retain(|row| row.state() == Pushed(commit(7)));
    assert_eq!(
        Vec::from_iter(pushed.iter().map(|row| row.id.resource_version)),
        [2, 4]
    );
}

#[test]
fn two_commits_follow_their_pull_requests() {
    use ProposalEvent::{BranchGone, Ended, Open, Reverted};
    use ProposalState::{Merged, Withdrawn};
    let open = |url: &str| Open(url.into());
    let first_only = |state| Ended {
        url: "x".into(),
        state,
        later: Some([commit(2)].into()),
    };
    let unreadable = || Ended {
        url: "x".into(),
        state: Merged,
        later: None,
    };
    for (events, expected) in [
        (vec![open("x"), first_only(Merged)], "Merged x, Proposed -"),
        (vec![first_only(Merged), open("y")], "Merged x, Proposed y"),
        (
            vec![first_only(Withdrawn), open("x")],
            "Proposed x, Proposed x",
        ),
        (
            vec![first_only(Withdrawn), Reverted, open("y")],
            "Withdrawn x, Proposed y",
        ),
        (
            vec![first_only(Withdrawn), BranchGone(Merged), open("y")],
            "Withdrawn x, Merged -",
        ),
        (vec![unreadable()], "Proposed -, Proposed -"),
        (vec![open("x"), unreadable()], "Merged x, Merged x"),
    ] {
        let (log, mut writer) = start();
        for id in [1, 2] {
            writer.record(change("a", id), &Pushed(commit(id)));
        }
        for event in &events {
            writer.recorder.follow(&mut writer.ledger, event);
        }
        let found = rows(&log, "a").into_iter().map(|row| {
            let ProposedCommit { state, url, .. } =
                row.commit().unwrap().proposal.as_ref().unwrap();
            format!("{state:?} {}", url.as_deref().unwrap_or("-"))
        });
        assert_eq!(Vec::from_iter(found).join(", "), expected, "{events:?}");
    }
}
