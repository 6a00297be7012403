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
        object: Arc::new(sanitize(&live).unwrap()),
        operation: Operation::Update,
    }
}

/// Writes a change on the base that is known, and returns the commits that it overwrote.
fn overwritten_by(fixture: &mut Fixture, change: Change) -> Vec<CommitId> {
    let apps = target("apps");
    let outcome = fixture.run(CycleRequest {
        trusted: true,
        ..request(&[&apps], vec![draft(1, &apps, change)])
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
