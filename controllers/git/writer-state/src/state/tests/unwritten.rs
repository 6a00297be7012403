//! When the entries of the record begin and end.

use manifests::plan::{OpaqueDigests, OpaqueValues};
use model::RefusalCode;
use status_store::{MAX_EXPLAINED, Unwritten};

use super::outcomes::{refusal, suspension};
use super::refused_folder::removal;
use super::*;

fn id(name: &str) -> ResourceId {
    object(name, 1).id().clone()
}

fn listed() -> Simulation {
    let mut sim = Simulation::settled();
    sim.snapshot(None, &[]);
    sim.drain();
    sim
}

impl Simulation {
    /// Plans the waiting draft without a commit.
    fn plan(&mut self, change: impl FnOnce(&mut DraftPlan)) {
        self.advance(5_000);
        let request = CycleRequest {
            publish: false,
            ..self.running.take().unwrap()
        };
        let mut outcome = self.outcome(&request, End::Works);
        if let DraftResult::Classified(verdict) = &mut outcome.drafts[0].result {
            verdict.write = None;
            change(verdict);
        }
        self.feed(Event::CycleDone(Box::new(outcome)));
    }

    fn omit(&mut self, names: impl IntoIterator<Item = impl AsRef<str>>) {
        let ids = names.into_iter().map(|name| id(name.as_ref()));
        let omitted = ids.map(|id| (id.clone(), refusal(RefusalCode::UnknownType, &id)));
        self.plan(|verdict| verdict.details.omitted.extend(omitted));
    }

    /// Takes somebody's commit that changes and removes documents.
    fn fetch(&mut self, changed: &[&str], removed: &[&str]) {
        self.scanned(changed, removed, &[]);
    }

    fn scanned(&mut self, changed: &[&str], removed: &[&str], unmarked: &[&str]) {
        self.send(BranchMessage::Refresh);
        self.running.take().unwrap();
        let objects = changed.iter().chain(removed).map(|name| id(name));
        self.feed(Event::CycleDone(Box::new(CycleOutcome {
            changed_by_others: [(target("a"), objects.collect())].into(),
            folders: vec![FolderScan {
                unmarked: unmarked.iter().map(|name| id(name)).collect(),
                target: target("a"),
                commit: None,
                state: FolderState::Accepted,
                layout: None,
                stale_recipients: None,
                exists: true,
                obstacle: None,
                broken: Vec::new(),
                overrides: Vec::new(),
                removed: removed.iter().map(|name| id(name)).collect(),
            }],
            ..CycleOutcome::default()
        })));
    }

    fn entries(&self) -> Vec<Unwritten> {
        self.target_view()
            .unwritten
            .entries
            .iter()
            .map(|it| Unwritten::clone(it))
            .collect()
    }

    fn reasons(&self) -> Vec<&'static str> {
        self.entries()
            .iter()
            .map(|it| it.refusal.code.as_str())
            .collect()
    }
}

#[test]
fn an_omitted_edit_is_recorded_with_its_author_until_it_is_written() {
    let mut sim = listed();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.omit(["x"]);
    assert_eq!(
        (&sim.entries()[0].author, sim.reports.shown(1)),
        (&author("alice"), "UnknownType")
    );
    sim.send(delivery("a", "x", 2, "bob"));
    sim.drain();
    assert_eq!((sim.entries(), sim.reports.shown(2)), (vec![], "Pushed"));
}

#[test]
fn an_omitted_object_causes_no_snapshot_that_would_revert_a_commit() {
    for (changed, is_rechecked) in [(&[][..], true), (&["x"], false), (&["other"], false)] {
        let mut sim = listed();
        sim.send(delivery("a", "x", 1, "alice"));
        sim.omit(["x"]);
        sim.fetch(changed, &[]);
        assert_eq!(!sim.target_view().resync_needed.is_empty(), is_rechecked);
        if changed == ["other"] {
            sim.send(delivery("a", "other", 2, "pipeline"));
            sim.plan(|_| {});
            assert_eq!(sim.target_view().resync_needed, [collection()]);
        }
    }
}

#[test]
fn a_pushed_change_is_uncompared_until_its_object_is_planned() {
    let mut sim = listed();
    sim.fetch(&["x", "y"], &[]);
    sim.send(delivery("a", "x", 1, "pipeline"));
    sim.plan(|_| {});
    assert_eq!(sim.target_view().uncompared.unwrap().first, Some(id("y")));
    sim.snapshot(None, &[]);
    sim.drain();
    assert_eq!(sim.target_view().uncompared, None);
}

#[test]
fn an_opaque_value_is_recorded_while_it_differs_from_the_applied_one() {
    let mut sim = listed();
    let cases = [
        (1, 1, 1, 0, "Unchanged"),
        (1, 1, 2, 1, "UnknownType"),
        (1, 2, 2, 1, "Unchanged"),
        (1, 2, 1, 0, "Unchanged"),
        (2, 2, 3, 0, "Unchanged"),
        (2, 3, 4, 0, "Unchanged"),
    ];
    for (version, (git, apply, live, entries, outcome)) in (1..).zip(cases) {
        sim.send(delivery("a", "x", version, "alice"));
        let values = OpaqueValues {
            refusal: refusal(RefusalCode::UnknownType, &id("x")),
            digests: [(".data.host".to_owned(), OpaqueDigests { git, apply, live })].into(),
        };
        sim.plan(|verdict| verdict.details.opaque = [(id("x"), values)].into());
        assert_eq!(
            (sim.entries().len(), sim.reports.shown(version)),
            (entries, outcome),
            "{version}"
        );
    }
}

#[test]
fn a_refused_deletion_outlasts_a_snapshot_and_ends_with_its_document() {
    let mut sim = listed();
    sim.send(removal("x", "alice"));
    sim.plan(|verdict| {
        verdict.refused = [(
            id("x"),
            refusal(RefusalCode::WriteBoundaryRefused, &id("x")),
        )]
        .into();
    });
    sim.snapshot(None, &["x"]);
    sim.drain();
    assert_eq!(sim.reasons(), ["WriteBoundaryRefused"]);
    sim.fetch(&[], &["x"]);
    assert_eq!(
        (sim.entries(), sim.target_view().uncompared),
        (vec![], None)
    );
}

#[test]
fn a_deletion_that_the_prune_mode_would_ignore_is_not_reported() {
    let mut sim = listed();
    sim.send(suspension(true));
    sim.send(removal("marked", "alice"));
    sim.send(removal("unmarked", "alice"));
    assert_eq!(sim.entries().len(), 2);

    sim.scanned(&[], &[], &["unmarked"]);
    let objects = sim.entries().into_iter().map(|it| it.refusal.object);
    assert_eq!(Vec::from_iter(objects), [Some(id("marked"))]);
}

#[test]
fn deletions_during_a_suspension_are_restored_after_a_restart() {
    let mut sim = listed();
    sim.send(suspension(true));
    sim.send(removal("gone", "alice"));
    sim.send(removal("back", "alice"));
    assert_eq!(sim.target_view().unwritten.to_store, 2);
    let entries = sim.entries();
    sim.kill(false);
    sim.snapshot(None, &["gone"]);
    sim.drain();
    let restore = BranchMessage::Record(
        target("a"),
        RecordRequest::Restore {
            lost: Vec::new(),
            entries,
            unnamed: 3,
        },
    );
    sim.send(restore.clone());
    assert_eq!(sim.reasons(), ["Suspended", "RecordTruncated"]);
    assert_eq!(sim.target_view().unwritten.to_store, 4);
    sim.send(BranchMessage::Record(
        target("a"),
        RecordRequest::Acknowledge,
    ));
    sim.send(restore);
    assert_eq!(sim.entries(), []);
}

#[test]
fn the_view_of_a_large_record_is_bounded_has_every_reason_and_is_not_rebuilt_by_other_edits() {
    let mut sim = listed();
    sim.snapshot(None, &[]);
    sim.omit((0..5_000).map(|it| format!("x{it}")));
    sim.send(delivery("a", "z", 1, "alice"));
    sim.plan(|verdict| {
        verdict.refused = [(
            id("z"),
            refusal(RefusalCode::WriteBoundaryRefused, &id("z")),
        )]
        .into();
    });
    let view = sim.target_view().unwritten;
    assert_eq!((view.total(), view.entries.len()), (5_001, MAX_EXPLAINED));
    assert!(sim.reasons().contains(&"WriteBoundaryRefused"));
    sim.send(delivery("a", "y", 2, "alice"));
    sim.drain();
    assert!(Arc::ptr_eq(&view, &sim.target_view().unwritten));
}

#[test]
fn a_document_that_an_outdated_journal_brings_back_is_recorded() {
    let mut sim = listed();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.kill(false);
    sim.drain();
    sim.snapshot(None, &["x", "never-applied"]);
    sim.drain();
    assert_eq!(sim.reasons(), ["HistoryUnavailable"]);
}

#[test]
fn a_period_ends_after_a_day() {
    let mut sim = listed();
    let gap = model::Gap::new(0, sim.now.wall);
    let entries = vec![crate::state::unwritten::entries::unobserved_period(
        sim.now, gap,
    )];
    sim.send(BranchMessage::Record(
        target("a"),
        RecordRequest::Restore {
            lost: Vec::new(),
            entries,
            unnamed: 0,
        },
    ));
    for expected in [1, 0] {
        sim.advance(50_000_000);
        sim.drain();
        assert_eq!(sim.state.view().targets[&target("a")].lost.len(), expected);
        assert_eq!(sim.entries().len(), 0);
    }
}

#[test]
fn a_written_edit_does_not_inherit_an_earlier_omission_of_its_object() {
    let mut sim = listed();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.omit(["x"]);
    sim.send(delivery("a", "x", 2, "bob"));
    sim.advance(5_000);
    let write = made(&sim.running.as_ref().unwrap().drafts[0], 0);
    sim.plan(|verdict| {
        verdict.write = Some(write);
        verdict.details.omitted = [(id("x"), refusal(RefusalCode::UnknownType, &id("x")))].into();
    });
    sim.drain();
    assert_eq!(
        (&sim.entries()[0].author, sim.reports.shown(2)),
        (&author("alice"), "Pushed")
    );
}

#[test]
fn an_edit_waits_for_its_chart_alone_and_keeps_its_author() {
    let mut sim = listed();
    let waits = |verdict: &mut DraftPlan| {
        let mut refusal = refusal(RefusalCode::HelmValues, &id("web"));
        refusal.waits = true;
        verdict.refused.insert(id("web"), refusal);
    };
    sim.send(delivery("a", "web", 1, "alice"));
    sim.send(delivery("a", "plain", 2, "alice"));
    sim.plan(waits);
    assert_eq!(sim.unsettled.len(), 1);
    sim.plan(waits);
    sim.advance(9_000);
    assert!(sim.running.is_none(), "the delay doubles");
    sim.advance(1_000);
    let draft = &sim.running.as_ref().unwrap().drafts[0];
    assert_eq!((draft.len(), draft.author()), (1, author("alice")));
    sim.drain();
    assert!(sim.unsettled.is_empty());
}
