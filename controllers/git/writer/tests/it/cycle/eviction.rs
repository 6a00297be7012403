//! Refused pushes that contain writes of an evicted target.

use super::*;

/// Pushes one new document for each `FOLDER/NAME`; the target of `gone` is evicted. Returns the documents that land.
fn push(writes: &[&'static str], banned: &'static str) -> (Vec<&'static str>, CycleOutcome) {
    let mut fixture = Fixture::with_document();
    fixture.server(|server| server.banned = Some(banned));
    let parts = |write: &'static str| write.split_once('/').unwrap();
    let drafts: Vec<_> = (1..)
        .zip(writes.iter().copied().map(parts))
        .map(|(id, (folder, name))| draft(id, &target(folder), upsert(name, "1")))
        .collect();
    let is_evicted = |draft: &&Arc<Draft>| draft.target.folder.as_str() == "gone";
    let outcome = fixture.run(CycleRequest {
        evicted: drafts.iter().filter(is_evicted).map(|it| it.id).collect(),
        ..request(&[&target("apps")], drafts)
    });
    let landed = writes.iter().copied().filter(|write| {
        let (folder, name) = parts(write);
        let path = format!("{folder}/team-a/configmaps/{name}.yaml");
        fixture.server(|server| server.has_file(&path))
    });
    (landed.collect(), outcome)
}

#[test]
fn the_refused_write_and_its_successors_are_dropped_and_the_rest_lands() {
    let writes = ["gone/a", "apps/b", "gone/bad", "apps/c", "gone/d", "apps/e"];
    let (landed, outcome) = push(&writes, "gone/team-a/configmaps/bad.yaml");
    assert_eq!(landed, ["gone/a", "apps/b", "apps/c", "apps/e"]);
    assert_eq!(outcome.dropped, [WriteId(3), WriteId(5)]);
    assert_eq!(outcome.cycle_error, None);

    let (landed, outcome) = push(&["gone/bad"], "gone/team-a/configmaps/bad.yaml");
    assert_eq!((landed, outcome.dropped), (vec![], vec![WriteId(1)]));
    assert_eq!(outcome.cycle_error, None);
}

#[test]
fn nothing_is_dropped_for_the_refused_write_of_a_live_target() {
    let writes = ["gone/a", "apps/bad", "gone/b"];
    let (landed, outcome) = push(&writes, "apps/team-a/configmaps/bad.yaml");
    assert_eq!((landed, outcome.dropped), (vec!["gone/a"], vec![]));
    assert_eq!(outcome.refused.as_deref(), Some("not by you"));
    let kind = outcome.cycle_error.unwrap().kind;
    assert_eq!(kind, PublicationErrorKind::PushRefused);
}
