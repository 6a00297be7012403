//! What holds a checkpoint back, and what a gap in the watch history reports.

use model::{Gap, Recovered};

use super::refused_folder::removal;
use super::*;

const GAP: Gap = Gap { from: 1, to: 2 };

impl World {
    fn target_view(&self) -> status_store::TargetView {
        self.state.view().targets[&target("a")].clone()
    }

    fn held_at(&self) -> Option<u64> {
        self.target_view()
            .unpublished_deletions
            .get(&collection())
            .copied()
    }

    /// Sends an empty snapshot, which finds the documents of these objects.
    fn snapshot(&mut self, gap: Option<Gap>, documents: &[&str]) {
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
    let mut world = World::settled();
    world.send(delivery("a", "edited", 1, "alice"));
    assert_eq!(world.held_at(), None);
    world.send(removal("x", "alice"));
    world.pass(5_000);
    world.end_cycle(End::Unreachable);
    assert_eq!(world.held_at(), Some(9));
    world.kill(false);
    assert_eq!(world.held_at(), Some(9));
    world.drain();
    assert_eq!(world.held_at(), None);
}

#[test]
fn a_deletion_that_missed_its_target_holds_the_checkpoint_until_the_next_snapshot() {
    let mut world = World::settled();
    world.send(BranchMessage::WithdrawTarget(target("a")));
    world.send(removal("x", "alice"));
    world.send(config("a"));
    assert_eq!(world.held_at(), Some(9));
    world.snapshot(None, &[]);
    assert_eq!(world.held_at(), None);
}

#[test]
fn a_recovered_deletion_does_not_replace_one_with_an_author() {
    let mut world = World::settled();
    world.send(removal("x", "alice"));
    world.refuse_all();
    let mut repeated = removal("x", "nobody");
    if let BranchMessage::Deliver(accepted) = &mut repeated {
        accepted.delivery.recovered = Some(Recovered { since: None });
    }
    world.send(repeated);
    assert_eq!(world.fix_folder(), [("x".to_owned(), author("alice"))]);
}

#[test]
fn a_gap_reports_the_documents_that_it_left_until_they_are_resolved() {
    let mut world = World::settled();
    world.snapshot(None, &["old"]);
    world.drain();
    world.snapshot(Some(GAP), &["old", "x", "y"]);
    assert_eq!(
        world.target_view().gaps[&collection()],
        GAP,
        "before it is planned"
    );
    world.drain();
    assert_eq!(
        (world.unobserved(), world.warnings()),
        (vec!["x".to_owned(), "y".to_owned()], 1)
    );

    world.retained.clear();
    world.send(delivery("a", "x", 30, "alice"));
    world.drain();
    assert_eq!(world.unobserved(), ["y"]);
    world.send(BranchMessage::AcknowledgeGaps(target("a")));
    world.snapshot(None, &["old", "y"]);
    world.drain();
    assert_eq!(
        (
            world.target_view().unobserved,
            world.target_view().gaps.len(),
            world.warnings()
        ),
        (None, 0, 1)
    );
}

#[test]
fn a_gap_outlasts_a_refused_folder() {
    let mut world = World::settled();
    world.snapshot(Some(GAP), &["x"]);
    world.refuse_all();
    world.fix_folder();
    world.snapshot(None, &["x"]);
    world.drain();
    assert_eq!(world.unobserved(), ["x"]);
}
