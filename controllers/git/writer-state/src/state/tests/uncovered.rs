//! Edits of a target with `spec.appliers`: their commits, and those that arrive before the appliers are listed.

use model::applications::Applications;
use model::{ApplierOwner, Sharing};

use super::*;
use crate::applier::Coordination;

fn flux(name: &str) -> ApplierOwner {
    ApplierOwner::Flux {
        namespace: "flux-system".to_owned(),
        name: name.to_owned(),
    }
}

fn covering(applications: Applications) -> BranchMessage {
    let mut message = config("a");
    if let BranchMessage::ConfigureTarget(config) = &mut message {
        config.coordination = Some(Coordination {
            sharing: Sharing {
                applications: Some(Arc::new(applications)),
                ..Sharing::default()
            },
            ..Coordination::default()
        });
    }
    message
}

/// Returns alice's edit of an object that has the name of its applier.
fn edit_in(applier: &str, version: u64) -> BranchMessage {
    let mut message = delivery("a", applier, version, "alice");
    if let BranchMessage::Deliver(accepted) = &mut message
        && let Change::Upsert { object, .. } = &mut accepted.delivery.change
    {
        *object = Arc::new(object.map_object(|it| it.with_applier(Some(flux(applier)))));
    }
    message
}

#[test]
fn an_edit_that_proves_to_be_uncovered_is_refused_and_its_neighbours_are_pushed() {
    let mut sim = Simulation::new();
    sim.send(covering(Applications::default()));
    for message in [edit_in("web", 1), edit_in("moved", 2)] {
        sim.send(message);
    }
    sim.send(delivery("a", "of-no-application", 3, "alice"));
    sim.end_cycle(End::Unreachable);
    sim.advance(6_000);
    let shown = |sim: &Simulation| [1, 2, 3].map(|version| sim.reports.shown(version).to_owned());
    assert_eq!(shown(&sim), ["Pending"; 3]);

    sim.send(covering(Applications {
        are_known: true,
        uncovered: [flux("moved")].into(),
        ..Applications::default()
    }));
    sim.advance(6_000);
    sim.end_cycle(End::Works);
    assert_eq!(shown(&sim), ["Pushed", "AppliedElsewhere", "Ignored"]);
}

#[test]
fn until_the_appliers_are_listed_any_of_them_may_substitute_secrets() {
    for (are_known, may_name_secrets) in [(false, true), (true, false)] {
        let applications = Applications {
            are_known,
            ..Applications::default()
        };
        let BranchMessage::ConfigureTarget(config) = covering(applications) else {
            unreachable!("a configuration was asked for")
        };
        assert_eq!(config.may_name_secrets(), may_name_secrets);
    }
}

#[test]
fn each_application_gets_a_commit_unless_a_new_object_may_belong_to_both() {
    let sizes_of_commits = |messages: Vec<BranchMessage>| {
        let mut sim = Simulation::new();
        sim.send(covering(Applications {
            are_known: true,
            namespaces: [("team-a".to_owned(), vec![flux("web"), flux("mail")])].into(),
            reached_namespaces: ["team-a".to_owned()].into(),
            ..Applications::default()
        }));
        while sim.running.is_some() {
            sim.end_cycle(End::Works);
        }
        for message in messages {
            sim.send(message);
        }
        sim.advance(6_000);

        let mut drafts = Vec::new();
        while let Some(request) = sim.running.clone() {
            drafts.extend(request.drafts);
            sim.end_cycle(End::Works);
        }
        assert!(sim.unsettled.is_empty());
        Vec::from_iter(drafts.iter().map(|it| it.entries().len()))
    };

    let both = || vec![edit_in("web", 1), edit_in("mail", 2)];
    assert_eq!(sizes_of_commits(both()), [1, 1]);

    let mut with_new_object = both();
    with_new_object.push(delivery("a", "new", 3, "alice"));
    assert_eq!(sizes_of_commits(with_new_object), [3]);
}
