//! The writes of a target that was deleted or lost its grant.

use super::*;

impl Simulation {
    fn evict(&mut self, name: &str) {
        self.send(BranchMessage::WithdrawTarget(target(name)));
        self.send(BranchMessage::EvictTarget(target(name)));
    }

    /// Ends the cycle as a host does that refuses every push.
    pub(super) fn refuse_push(&mut self) {
        let mut request = self.running.take().unwrap();
        request.publish = false;
        let mut outcome = self.outcome(&request, End::Works);
        outcome.dropped = request.evicted.into_iter().collect();
        outcome.cycle_error = outcome.dropped.is_empty().then(|| CycleError {
            kind: PublicationErrorKind::PushRefused,
            ..cycle_error(None)
        });
        self.feed(Event::CycleDone(Box::new(outcome)));
    }
}

#[test]
fn a_refused_write_is_dropped_without_waiting_for_the_backoff() {
    for is_evicted_during_the_push in [false, true] {
        let mut sim = Simulation::settled();
        sim.send(delivery("a", "x", 1, "alice"));
        sim.advance(5_000);
        if is_evicted_during_the_push {
            sim.evict("a");
            sim.refuse_push();
        } else {
            sim.refuse_push();
            sim.evict("a");
        }
        sim.refuse_push();
        assert_eq!(sim.dropped, [(DropReason::PushRefused, 1)]);
        assert!(sim.unsettled.is_empty() && sim.announced.is_empty());
        let view = sim.state.view();
        assert_eq!(view.publication, Publication::Healthy);
        assert_eq!(view.pending, []);
    }
}

#[test]
fn a_write_that_waits_for_the_host_still_lands() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.evict("a");
    sim.end_cycle(End::Unreachable);
    sim.advance(20_000);
    sim.end_cycle(End::Works);
    assert_eq!((sim.remote.len(), sim.dropped.len()), (1, 0));
}

#[test]
fn a_successor_in_the_same_folder_keeps_its_writes_and_lists_again() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.evict("a");
    sim.send(config("a"));
    let snapshot = Snapshot {
        target: target("a"),
        collection: collection(),
        served: Arc::clone(object("x", 1).served()),
        objects: vec![object("x", 1)],
        protected: Vec::new(),
        resource_version: "1".to_owned(),
        gap: None,
        has_complete_history: false,
    };
    sim.send(BranchMessage::Snapshot(Box::new(snapshot)));
    sim.refuse_push();
    sim.refuse_push();
    assert_eq!(sim.dropped, [(DropReason::PushRefused, 1)]);
    let view = sim.state.view();
    assert_eq!(view.pending.len(), 1);
    assert_eq!(view.targets[&target("a")].resync_needed, [collection()]);
}
