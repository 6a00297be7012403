//! What becomes of a previous writer's journal.

use super::*;

#[test]
fn recovered_writes_wait_a_limited_time_for_their_target() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.kills += 1;
    sim.state = Simulation::new_state();
    sim.feed(Event::Recovered {
        deliveries: sim.unsettled.values().cloned().collect(),
        sent: Vec::new(),
        saves: Vec::new(),
    });
    sim.end_cycle(End::Works);
    sim.advance(3_000_000);
    assert_eq!(sim.unsettled.len(), 1, "its target may come back");
    assert_eq!(sim.state.view().pending[0].objects, 1);
    sim.advance(700_000);
    assert!(sim.unsettled.is_empty());
    assert_eq!(sim.dropped, [(DropReason::TargetMissing, 1)]);
    sim.send(config("a"));
    sim.advance(10_000);
    sim.end_cycle(End::Works);
    assert_eq!(sim.remote, []);
}

#[test]
fn changes_keep_their_windows_across_a_kill_with_unconfirmed_pushes() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(6_000);
    sim.end_cycle(End::LostUnanswered);
    for version in 2..=7 {
        if version == 5 {
            sim.kill(false);
        }
        sim.send(delivery("a", "x", version, "alice"));
        sim.advance(1_000);
        sim.send(delivery("a", "y", version, "alice"));
        sim.advance(6_000);
    }
    for _ in 0..4 {
        sim.end_cycle(End::Works);
        sim.advance(20_000);
    }
    let sizes = sim.remote.iter().map(|(_, _, objects)| objects.len());
    assert_eq!(sizes.collect::<Vec<_>>(), [1, 2, 2, 2, 2, 2, 2]);
}

#[test]
fn recovered_writes_are_not_written_to_a_changed_folder() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    for kept in sim.unsettled.values_mut() {
        kept.folder = Some(FolderPath::new("elsewhere").unwrap());
    }
    sim.kill(false);
    assert!(sim.unsettled.is_empty());
    assert_eq!(sim.dropped, [(DropReason::FolderChanged, 1)]);
    sim.advance(20_000);
    sim.end_cycle(End::Works);
    assert_eq!(sim.remote, []);
}

#[test]
fn a_change_redelivered_after_a_restart_is_not_written_twice() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(delivery("a", "x", 2, "bob"));
    sim.kill(false);
    for version in [1, 2] {
        sim.send(delivery("a", "x", version, "somebody"));
    }
    for _ in 0..4 {
        sim.advance(20_000);
        sim.end_cycle(End::Works);
    }
    assert!(sim.unsettled.is_empty());
    assert_eq!(sim.remote.len(), 2, "alice's and bob's: {:?}", sim.remote);
}

#[test]
fn nothing_is_planned_until_every_unconfirmed_push_is_resolved() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(delivery("a", "x", 2, "bob"));
    sim.advance(6_000);
    sim.kill(true);
    let request = sim.running.clone().unwrap();
    assert_eq!(request.doubtful.len(), 1);
    assert!(request.drafts.is_empty() && request.targets.is_empty());
    sim.send(delivery("a", "x", 3, "carol"));
    let folders = sim.unsettled.values().map(|kept| kept.folder.as_ref());
    assert!(
        folders.into_iter().all(|folder| folder.is_some()),
        "each is written down with its folder"
    );
    assert_eq!(
        sim.state.view().pending.len(),
        2,
        "what is in doubt, and carol's"
    );
    sim.end_cycle(End::Unreachable);
    sim.advance(60_000);
    assert_eq!(
        sim.running.clone().unwrap().doubtful.len(),
        1,
        "asked again"
    );
    for _ in 0..4 {
        sim.end_cycle(End::Works);
        sim.advance(20_000);
    }
    assert_eq!(sim.remote.len(), 3, "{:?}", sim.remote);
    assert!(sim.unsettled.is_empty());
}
