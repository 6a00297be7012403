//! When a commit window closes, and when its write is pushed.

use super::*;

#[test]
fn an_idle_window_closes_and_its_write_is_published() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(4_999);
    sim.send(delivery("a", "y", 1, "alice"));
    sim.advance(4_999);
    assert!(
        sim.running.is_none(),
        "the second change restarted the silence"
    );
    sim.advance(2);
    let request = sim.running.clone().unwrap();
    assert!(request.trusted && request.publish && !request.ls_remote);
    assert_eq!(request.drafts.len(), 1);
    sim.end_cycle(End::Works);
    assert_eq!(sim.announced.len(), 1);
    assert!(sim.unsettled.is_empty());
    assert_eq!(
        sim.state.view().last_push.unwrap().commit,
        sim.tip().unwrap()
    );
}

#[test]
fn continuous_activity_closes_a_window_at_its_maximum_duration() {
    let mut sim = Simulation::settled();
    for version in 0..20 {
        sim.send(delivery("a", "x", version, "alice"));
        sim.advance(4_000);
    }
    assert!(
        sim.running.is_some(),
        "80 seconds of changes every 4 seconds"
    );
}

#[test]
fn another_author_or_target_closes_the_window_first() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(delivery("a", "x", 2, "bob"));
    let request = sim.running.clone().unwrap();
    assert_eq!(request.drafts.len(), 1);
    sim.send(delivery("b", "x", 3, "bob"));
    sim.end_cycle(End::Works);
    assert_eq!(sim.running.clone().unwrap().drafts.len(), 1);
}

#[test]
fn pushes_are_rate_limited_and_pending_writes_are_reported() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.advance(5_000);
    sim.end_cycle(End::Works);
    sim.send(delivery("a", "x", 2, "alice"));
    sim.send(delivery("b", "x", 2, "alice"));
    let request = sim.running.clone().unwrap();
    assert!(!request.publish, "the cooldown runs");
    sim.end_cycle(End::Works);
    assert_eq!(sim.state.view().pending.len(), 1);
    sim.advance(5_000);
    assert!(sim.running.clone().unwrap().publish);
}

#[test]
fn a_push_notice_closes_the_window_and_polls_the_remote() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(BranchMessage::PushNotice);
    let request = sim.running.clone().unwrap();
    assert!(request.ls_remote);
    assert_eq!(request.drafts.len(), 1);
}

#[test]
fn a_snapshot_closes_the_open_window_first() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    sim.send(BranchMessage::Snapshot(Box::new(Snapshot {
        target: target("a"),
        collection: collection(),
        served: Arc::clone(object("x", 1).served()),
        objects: vec![object("x", 2)],
        protected: Vec::new(),
        resource_version: "2".to_owned(),
        gap: None,
        has_complete_history: false,
    })));
    let request = sim.running.clone().unwrap();
    let _first = request
        .drafts
        .iter()
        .find(|draft| matches!(draft.kind, DraftKind::Window { .. }))
        .unwrap();
    sim.end_cycle(End::Works);
    if sim.running.is_some() {
        sim.end_cycle(End::Works);
    }
    sim.advance(6_000);
    sim.end_cycle(End::Works);
    let view = sim.state.view();
    assert_eq!(
        view.targets[&target("a")].collections[&collection()],
        status_store::CollectionProgress::Published
    );
}
