//! `prune.mode: Created` across cycles.

use std::sync::Arc;

use manifests::PruneMode;
use model::time::DAY;
use writer::TargetConfig;
use writer::cycle::Inspection;

use super::support::*;

#[test]
fn a_mark_outlasts_a_lost_race_and_tells_which_deletions_count() {
    let (mut fixture, inspection) = (Fixture::with_document(), Arc::<Inspection>::default());
    fixture.git_context = fixture.git_context.inspected_by(Arc::clone(&inspection));
    let apps = Arc::new(TargetConfig {
        prune: PruneMode::Created,
        ..TargetConfig::clone(&target("apps"))
    });
    let id = |name| {
        draft(0, &apps, remove(name)).entries()[0]
            .object_id()
            .clone()
    };

    let creation = draft(1, &apps, upsert("new", "1"));
    let now = creation.closed_at.wall;
    fixture.server(|server| server.next = Push::Loses("peer.txt", "hello\n"));
    let mut first = request(&[&apps], vec![creation]);
    first.unobserved = [(apps.key.clone(), vec![id("new"), id("x")])].into();
    let outcome = fixture.run(first);
    assert_eq!(outcome.lost_races, 1);
    assert_eq!(outcome.folders[0].unmarked, [id("x")]);

    let keeps = |name, at| inspection.keeps_document(&apps, "ConfigMap", &id(name), at);
    assert!(!keeps("new", now) && keeps("new", now + 8 * DAY) && keeps("x", now));

    let deletions = with_change(&draft(2, &apps, remove("new")), remove("x"));
    let outcome = fixture.run(request(&[&apps], vec![deletions]));
    let tip = outcome.published.unwrap().tip;
    let files = fixture.server(|server| server.store.snapshot(&tip, &apps.folder).unwrap().files);
    let paths = Vec::from_iter(files.paths().iter().map(ToString::to_string));
    assert_eq!(paths, ["apps/team-a/configmaps/x.yaml", "peer.txt"]);
}
