//! The mark "processed up to here".

use super::refused_folder::removal;
use super::*;

impl Simulation {
    fn deliver_up_to(&mut self, to: &str, version: u64) {
        self.send(BranchMessage::DeliveredUpTo {
            target: target(to),
            collection: collection(),
            version,
        });
    }

    fn processed(&self, of: &str) -> (Option<u64>, Option<CommitId>) {
        let processed = &self.state.view().processed[&target(of)];
        let version = processed.versions.get(&collection()).copied();
        (version, processed.commit.clone())
    }
}

#[test]
fn the_mark_stays_behind_an_open_window_and_a_failing_push() {
    let mut sim = Simulation::settled();
    sim.deliver_up_to("a", 3);
    assert_eq!(sim.processed("a").0, None, "the folder is not checked yet");
    sim.send(BranchMessage::Refresh);
    sim.end_with_scan('1', status_store::FolderState::Accepted);
    sim.drain();
    let before = (Some(3), sim.state.known_tip());
    assert_eq!(sim.processed("a"), before);

    sim.send(delivery("a", "edited", 7, "alice"));
    sim.deliver_up_to("a", 7);
    assert_eq!(sim.processed("a"), before);
    sim.advance(5_000);
    sim.end_cycle(End::Unreachable);
    assert_eq!(sim.processed("a"), before);

    sim.drain();
    assert_ne!(sim.tip(), before.1);
    assert_eq!(sim.processed("a"), (Some(7), sim.tip()));
}

#[test]
fn the_mark_stays_behind_a_deletion_that_waits_for_a_refused_folder() {
    let mut sim = Simulation::settled();
    sim.send(removal("x", "alice"));
    sim.deliver_up_to("a", 9);
    sim.refuse_all();
    assert_eq!(sim.processed("a").0, None);

    sim.fix_folder();
    sim.snapshot(None, &[]);
    sim.drain();
    assert_eq!(sim.processed("a").0, Some(9));
}
