//! Checkpoint holds, and reports of gaps in the watch history.

use model::{Gap, Recovered};

use super::refused_folder::removal;
use super::*;

const GAP: Gap = Gap::new(1, 2);

impl Simulation {
    pub(super) fn target_view(&self) -> status_store::TargetView {
        self.state.view().targets[&target("a")].clone()
    }

    fn held_at(&self) -> Option<u64> {
        self.target_view()
            .unpublished_deletions
            .get(&collection())
            .copied()
    }

    /// Sends an empty snapshot, which finds the documents of these objects.
    pub(super) fn snapshot(&mut self, gap: Option<Gap>, documents: &[&str]) {
        self.retained = documents
            .iter()
            .map(|name| object(name, 1).id().clone())
            .collect();
        self.send(BranchMessage::Snapshot(Box::new(Snapshot {
            target: target("a"),
            collection: collection(),
            served: Arc::clone(object("x", 1).served()),
            objects: Vec::new(),
            protected: Vec::new(),
            resource_version: "20".to_owned(),
            gap,
            has_complete_history: false,
        })));
    }

    fn unobserved(&self) -> Vec<String> {
        let objects = self
            .target_view()
            .unobserved
            .into_iter()
            .flat_map(|it| it.objects);
        objects.map(|id| id.name.to_string()).collect()
    }

    fn warnings(&self) -> usize {
        let effects = self.record.iter().flat_map(|(_, _, effects)| effects);
        effects.filter(|effect| matches!(effect, Effect::Announce(it) if matches!(**it, Occurrence::Unobserved { .. }))).count()
    }
}

#[test]
fn a_deletion_holds_the_checkpoint_until_it_is_pushed() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "edited", 1, "alice"));
    assert_eq!(sim.held_at(), None);
    sim.send(removal("x", "alice"));
    sim.advance(5_000);
    sim.end_cycle(End::Unreachable);
    assert_eq!(sim.held_at(), Some(9));
    sim.kill(false);
    assert_eq!(sim.held_at(), Some(9));
    sim.drain();
    assert_eq!(sim.held_at(), None);
}

#[test]
fn a_deletion_that_missed_its_target_holds_the_checkpoint_until_the_next_snapshot() {
    let mut sim = Simulation::settled();
    sim.send(BranchMessage::WithdrawTarget(target("a")));
    sim.send(removal("x", "alice"));
    sim.send(config("a"));
    assert_eq!(sim.held_at(), Some(9));
    sim.snapshot(None, &[]);
    assert_eq!(sim.held_at(), None);
}

#[test]
fn a_recovered_deletion_does_not_replace_one_with_an_author() {
    let mut sim = Simulation::settled();
    sim.send(removal("x", "alice"));
    sim.refuse_all();
    let mut repeated = removal("x", "nobody");
    if let BranchMessage::Deliver(accepted) = &mut repeated {
        accepted.delivery.recovered = Some(Recovered {
            since: None,
            at: None,
        });
    }
    sim.send(repeated);
    assert_eq!(sim.fix_folder(), [("x".to_owned(), author("alice"))]);
}

#[test]
fn a_gap_reports_the_documents_that_it_left_until_they_are_resolved() {
    let mut sim = Simulation::settled();
    sim.snapshot(None, &["old"]);
    sim.drain();
    sim.snapshot(Some(GAP), &["old", "x", "y"]);
    assert_eq!(
        sim.target_view().gaps[&collection()],
        GAP,
        "before it is planned"
    );
    sim.drain();
    assert_eq!(
        (sim.unobserved(), sim.warnings()),
        (vec!["x".to_owned(), "y".to_owned()], 1)
    );

    sim.retained.clear();
    sim.send(delivery("a", "x", 30, "alice"));
    sim.drain();
    assert_eq!(sim.unobserved(), ["y"]);
    sim.send(BranchMessage::Record(
        target("a"),
        RecordRequest::Acknowledge,
    ));
    sim.snapshot(None, &["old", "y"]);
    sim.drain();
    assert_eq!(
        (
            sim.target_view().unobserved,
            sim.target_view().gaps.len(),
            sim.warnings()
        ),
        (None, 0, 1)
    );
}

#[test]
fn a_gap_outlasts_a_refused_folder() {
    let mut sim = Simulation::settled();
    sim.snapshot(Some(GAP), &["x"]);
    sim.refuse_all();
    sim.fix_folder();
    sim.snapshot(None, &["x"]);
    sim.drain();
    assert_eq!(sim.unobserved(), ["x"]);
}

#[test]
fn a_gap_in_the_edits_reports_no_document() {
    let mut sim = Simulation::settled();
    sim.snapshot(
        Some(Gap {
            only_edits: true,
            ..GAP
        }),
        &["x"],
    );
    sim.drain();
    assert_eq!(
        (sim.unobserved().len(), sim.target_view().gaps.len()),
        (0, 0)
    );
}
