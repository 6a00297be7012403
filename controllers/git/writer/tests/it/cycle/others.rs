//! The Git job with concurrent writers: peers on the branch, and a successor process.

use writer::cycle::Fence;

use super::*;

const X: &str = "apps/team-a/configmaps/x.yaml";

fn labelled(value: &str) -> Change {
    let object = serde_json::json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "x", "namespace": "team-a", "labels": {"a": "b"}},
        "data": {"value": value},
    });
    let live = LiveObject {
        served: served(),
        value: object.as_object().unwrap().clone(),
    };
    Change::Upsert {
        object: Arc::new(sanitize(&live).unwrap().into()),
        operation: Operation::Update,
    }
}

/// Writes a change on the base that is known, and returns the commits that it overwrote.
fn overwritten_by(fixture: &mut Fixture, change: Change) -> Vec<CommitId> {
    overwritten_by_draft(fixture, draft(1, &target("apps"), change))
}

fn overwritten_by_draft(fixture: &mut Fixture, draft: Arc<Draft>) -> Vec<CommitId> {
    let apps = target("apps");
    let outcome = fixture.run(CycleRequest {
        trusted: true,
        ..request(&[&apps], vec![draft])
    });
    assert_eq!(outcome.cycle_error, None);
    let DraftResult::Classified(verdict) = &outcome.drafts[0].result else {
        panic!("{:?}", outcome.drafts);
    };
    let overwritten = verdict.write.iter().flat_map(|write| &write.overwritten);
    overwritten.map(|one| one.commit.clone()).collect()
}

fn in_sync() -> Fixture {
    let mut fixture = Fixture::with_document();
    assert_eq!(overwritten_by(&mut fixture, upsert("x", "1")), []);
    fixture
}

#[test]
fn a_write_that_undoes_an_unapplied_commit_names_that_commit_once() {
    let mut fixture = in_sync();
    let theirs = fixture.server(|server| {
        server.commit("README.md", "before");
        let theirs = server.commit(X, &document("x", "2", "# note"));
        server.commit(X, &document("x", "2", "# reworded"));
        theirs
    });
    // The first plan is made on the old tip; the second race must not lose what the first found.
    fixture.server(|server| server.next = Push::Loses("README.md", "after"));
    assert_eq!(overwritten_by(&mut fixture, labelled("1")), [theirs]);
    assert_eq!(overwritten_by(&mut fixture, labelled("3")), []);
}

#[test]
fn a_draft_that_is_planned_twice_still_names_the_overwritten_commit() {
    let (mut fixture, apps) = (in_sync(), target("apps"));
    let theirs = fixture.server(|server| server.commit(X, &document("x", "2", "# note")));
    overwritten_by(&mut fixture, upsert("y", "1"));
    fixture.server(|server| server.commit("README.md", "later"));
    let both = with_change(&draft(1, &apps, upsert("x", "3")), upsert("y", "1"));
    assert_eq!(overwritten_by_draft(&mut fixture, both), [theirs]);
}

#[test]
fn an_edit_of_one_field_does_not_hide_the_overwrite_of_another() {
    let mut fixture = in_sync();
    let theirs = fixture.server(|server| server.commit(X, &document("x", "2", "# note")));
    let mut label = labelled("1");
    if let Change::Upsert { object, .. } = &mut label {
        *object = Arc::new(object.only(vec![model::FieldPath::of_keys(&["metadata", "labels"])]));
    }
    assert_eq!(overwritten_by(&mut fixture, label), []);
    assert_eq!(overwritten_by(&mut fixture, labelled("3")), [theirs]);
}

#[test]
fn a_commit_that_was_applied_or_that_survives_is_not_overwritten() {
    let mut fixture = in_sync();
    fixture.server(|server| server.commit(X, &document("x", "2", "# note")));
    assert_eq!(overwritten_by(&mut fixture, upsert("x", "2")), []);
    assert_eq!(overwritten_by(&mut fixture, upsert("x", "3")), []);
    fixture.server(|server| server.commit(X, &document("x", "3", "# only a comment")));
    assert_eq!(overwritten_by(&mut fixture, upsert("x", "4")), []);
    fixture.server(|server| server.commit(X, &document("x", "5", "# applied with a label")));
    assert_eq!(overwritten_by(&mut fixture, labelled("5")), []);
}

#[test]
fn a_commit_that_an_applier_has_applied_is_not_overwritten() {
    let mut fixture = in_sync();
    let theirs = fixture.server(|server| server.commit(X, &document("x", "2", "# note")));
    let apps = target("apps");
    let folder = writer::applier::SharedFolder {
        applied: vec![theirs],
        ..Default::default()
    };
    let outcome = fixture.run(CycleRequest {
        shared: [(apps.key.clone(), folder)].into(),
        ..request(&[&apps], vec![draft(1, &apps, upsert("x", "3"))])
    });
    let DraftResult::Classified(verdict) = &outcome.drafts[0].result else {
        panic!("{:?}", outcome.drafts);
    };
    assert_eq!(verdict.write.as_ref().unwrap().overwritten, []);
}

/// Starts a process with an empty store, and returns what it publishes.
fn new_pod(mut fixture: Fixture) -> (Fixture, Arc<writer::cycle::Inspection>) {
    let inspection = Arc::default();
    fixture.restart_empty();
    fixture.git_context = fixture.git_context.inspected_by(Arc::clone(&inspection));
    (fixture, inspection)
}

#[test]
fn a_new_pod_names_an_overwritten_commit_unless_it_was_seen_in_the_cluster() {
    let apps = target("apps");
    let collection = draft(1, &apps, remove("x")).collections().remove(0);
    for (state, live, is_named) in [
        ("unfetched", "1", true),
        ("unfetched", "3", true),
        ("fetched", "1", true),
        ("applied", "1", false),
        ("applied beside an unapplied one", "3", false),
    ] {
        let (mut fixture, old) = new_pod(Fixture::with_document());
        overwritten_by(&mut fixture, upsert("x", "1"));
        if state.contains("beside") {
            fixture.server(|server| server.commit("apps/z.yaml", &document("z", "1", "")));
        }
        let theirs = fixture.server(|server| server.commit(X, &document("x", "2", "")));
        if state != "unfetched" {
            fixture.run(request(&[&apps], Vec::new()));
        }
        if state.starts_with("applied") {
            overwritten_by(&mut fixture, upsert("x", "2"));
        }
        let known = old.base().unwrap().commit.clone().unwrap();
        let matched = old.baselines.matched(&apps.key, &collection);
        let (mut fixture, new) = new_pod(fixture);
        new.baselines.resume(
            &apps.key,
            &collection,
            matched.as_ref().unwrap_or(&known),
            &known,
        );
        let named = overwritten_by(&mut fixture, upsert("x", live));
        assert_eq!(
            named,
            Vec::from_iter(is_named.then_some(theirs)),
            "{state} {live}"
        );
    }
}

#[test]
fn only_objects_that_others_made_render_differently_are_reported() {
    let (mut fixture, apps) = (in_sync(), target("apps"));
    overwritten_by(&mut fixture, upsert("x", "2"));
    let base = |value| format!("resources: [b.yaml]\ncommonAnnotations: {{a: {value}}}\n");
    for (path, text, expected) in [
        ("base/b.yaml", document("b", "1", ""), None),
        (X, document("x", "2", "# reworded"), Some("")),
        ("apps/z.yaml", document("w", "1", ""), Some("w")),
        ("apps/z.yaml", "a: [".to_owned(), Some("")),
        (X, document("x", "3", ""), Some("")),
        ("apps/z.yaml", document("z", "1", ""), Some("wxz")),
        ("base/kustomization.yaml", base("one"), None),
        (
            "apps/sub/kustomization.yaml",
            "resources: [../../base]\n".to_owned(),
            Some("b"),
        ),
        ("base/kustomization.yaml", base("two"), Some("b")),
    ] {
        fixture.server(|server| server.commit(path, &text));
        let changed = fixture.run(request(&[&apps], Vec::new())).changed_by_others;
        let names = changed
            .get(&apps.key)
            .map(|ids| String::from_iter(ids.iter().map(|id| id.name.as_str())));
        assert_eq!(names.as_deref(), expected, "{path}: {text}");
    }
}

#[test]
fn a_backlog_that_loses_every_race_is_pushed_in_small_batches_and_in_order() {
    let mut fixture = Fixture::with_document();
    // Each commit brings six objects, so at most three commits win.
    fixture.server(|server| server.outruns = 20);
    let apps = target("apps");
    let drafts = (1..=40).map(|id| draft(id, &apps, upsert("x", &format!("v{id}"))));
    let outcome = fixture.run(request(&[&apps], drafts.collect()));
    assert_eq!(outcome.cycle_error, None);
    let published = outcome.published.unwrap();
    assert_eq!(published.through, WriteId(40));
    let history = fixture.server(|server| server.store.history_between(&published.tip, None, 1000));
    let ours = outcome
        .drafts
        .iter()
        .rev()
        .map(|draft| match &draft.result {
            DraftResult::Classified(verdict) => verdict.write.clone().unwrap().commit,
            other => panic!("{other:?}"),
        });
    let ours: Vec<CommitId> = ours.collect();
    let mut commits = history.unwrap().commits;
    commits.retain(|commit| ours.contains(commit));
    assert_eq!(commits, ours);
    assert!(fixture.server(|server| server.file(X)).contains("v40"));
}

#[test]
fn nothing_is_sent_while_the_fence_is_closed() {
    struct Closed;
    impl Fence for Closed {
        fn allows_push(&self) -> bool {
            false
        }
    }
    let mut fixture = Fixture::with_document();
    fixture.git_context.use_fence(Arc::new(Closed));
    let apps = target("apps");
    let outcome = fixture.run(request(&[&apps], vec![draft(1, &apps, upsert("x", "2"))]));
    assert_eq!(
        outcome.cycle_error.unwrap().kind,
        PublicationErrorKind::NotLeader
    );
    assert_eq!(fixture.server(|server| server.pushes), 0);
}

#[test]
fn after_a_start_on_a_refused_folder_its_repair_is_compared_with_the_recorded_base() {
    let (mut fixture, mut apps) = (Fixture::with_document(), target("apps"));
    let shared = Arc::make_mut(&mut apps)
        .coordination
        .get_or_insert_default();
    shared.recorded.base_commit =
        Some(fixture.server(|server| server.commit(X, &document("x", "2", ""))));
    fixture.server(|server| server.commit(X, "a: ["));
    fixture.run(request(&[&apps], Vec::new()));
    fixture.server(|server| server.commit(X, &document("x", "3", "")));
    let outcome = fixture.run(request(&[&apps], Vec::new()));
    assert_eq!(outcome.changed_by_others[&apps.key].len(), 1);
}
