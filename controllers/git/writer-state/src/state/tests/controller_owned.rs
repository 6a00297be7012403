//! Documents whose objects a controller owns.

use model::Adoption;

use super::*;

fn id(name: &str) -> ResourceId {
    object(name, 1).id().clone()
}

fn report(sim: &mut Simulation, adoption: Adoption) {
    sim.send(BranchMessage::Adoption {
        target: target("a"),
        collection: collection(),
        adoption,
    });
}

/// Ends the cycle with a scan of a folder that has these documents. Returns the names in the view.
fn scan(sim: &mut Simulation, documents: &[&str]) -> Vec<String> {
    let request = sim.running.take().unwrap();
    let mut outcome = sim.outcome(&request, End::Works);
    let mut removed = request.unobserved[&target("a")].clone();
    removed.retain(|id| !documents.contains(&id.name.as_str()));
    outcome.folders.push(FolderScan {
        unmarked: Vec::new(),
        target: target("a"),
        commit: None,
        state: FolderState::Accepted,
        layout: None,
        stale_recipients: None,
        exists: true,
        obstacle: None,
        broken: Vec::new(),
        overrides: Vec::new(),
        removed,
    });
    sim.feed(Event::CycleDone(Box::new(outcome)));
    let view = sim.state.view();
    let owned = view.targets[&target("a")]
        .unwritten
        .entries
        .iter()
        .filter_map(|it| it.refusal.object.as_ref());
    owned.map(|id| id.name.to_string()).collect()
}

#[test]
fn an_owned_object_is_reported_while_it_has_a_document() {
    let mut sim = Simulation::settled();
    report(&mut sim, Adoption::Listed(["x", "y", "z"].map(id).into()));
    assert_eq!(scan(&mut sim, &["x", "y"]), ["x", "y"]);
    report(&mut sim, Adoption::Released(id("x")));
    sim.send(BranchMessage::Refresh);
    assert_eq!(scan(&mut sim, &["x", "y"]), ["y"]);
    sim.send(BranchMessage::Refresh);
    assert_eq!(scan(&mut sim, &["x"]), [""; 0]);
}

#[test]
fn an_object_that_is_adopted_before_its_first_commit_is_reported_after_the_push() {
    let mut sim = Simulation::settled();
    sim.send(delivery("a", "x", 1, "alice"));
    report(&mut sim, Adoption::Adopted(id("x")));
    assert_eq!(scan(&mut sim, &[]), [""; 0]);
    sim.advance(5_000);
    assert_eq!(scan(&mut sim, &["x"]), ["x"]);
}

#[test]
fn a_malformed_object_is_reported_until_the_watch_can_read_it() {
    let mut sim = Simulation::settled();
    for objects in [
        vec![(id("x"), "it is nested too deeply".to_owned())],
        vec![],
    ] {
        report(&mut sim, Adoption::Malformed(objects.clone()));
        assert_eq!(sim.target_view().unwritten.total(), objects.len());
    }
}
