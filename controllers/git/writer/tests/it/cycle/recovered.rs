//! Changes that were read from history, against commits since their checkpoint.

use model::{Delay, Recovered, Timing};

use super::*;

const X: &str = "apps/team-a/configmaps/x.yaml";

/// Writes an edit of some fields to a folder that people own, and any other change to a mirror.
fn write(fixture: &mut Fixture, mut change: Change, recovered: Option<Recovered>) -> usize {
    let mut apps = target("apps");
    if matches!(&change, Change::Upsert { object, .. } if object.changed_fields().is_some()) {
        Arc::make_mut(&mut apps)
            .coordination
            .get_or_insert_default();
    }
    if let Some(recovered) = recovered {
        *change.timing_mut() = Timing {
            base: recovered.since,
            delay: Delay::Recovered,
        };
    }

    let draft = draft(1, &apps, change);
    let outcome = fixture.run(request(&[&apps], vec![draft]));
    assert_eq!(outcome.cycle_error, None);
    let DraftResult::Classified(verdict) = &outcome.drafts[0].result else {
        panic!("{:?}", outcome.drafts);
    };
    verdict.details.omitted.len()
}

/// Returns whether a new process removes the document, after `meanwhile` has happened since the checkpoint.
fn is_removed(meanwhile: impl FnOnce(&mut Fixture)) -> bool {
    let mut fixture = Fixture::with_document();
    let since = fixture.server(|server| server.branches.get(&main()).cloned());
    meanwhile(&mut fixture);
    fixture.restart_empty();
    let reported = write(
        &mut fixture,
        remove("x"),
        Some(Recovered { since, at: None }),
    );
    let is_kept = fixture.server(|server| server.has_file(X));
    assert_eq!(reported, usize::from(is_kept));
    !is_kept
}

#[test]
fn our_own_commits_and_those_of_other_documents_do_not_keep_a_document() {
    assert!(is_removed(|_| {}));
    assert!(is_removed(|fixture| {
        write(fixture, upsert("x", "2"), None);
        fixture.server(|server| server.commit("apps/z.yaml", &document("z", "1", "")));
        write(fixture, upsert("x", "3"), None);
    }));
}

#[test]
fn a_document_that_somebody_else_changed_or_restored_is_kept() {
    assert!(!is_removed(|fixture| drop(fixture.server(|server| {
        server.commit(X, &document("x", "2", "# note"))
    }))));
    assert!(!is_removed(|fixture| {
        write(fixture, remove("x"), None);
        fixture.server(|server| server.commit(X, &document("x", "1", "# note")));
    }));
}

#[test]
fn a_document_is_kept_after_a_forced_push() {
    assert!(!is_removed(|fixture| {
        fixture.server(|server| {
            server.branches.clear();
            server.commit("README.md", "a new history");
        });
        write(fixture, upsert("x", "1"), None);
    }));
}

#[test]
fn a_refused_folder_at_or_after_the_checkpoint_keeps_only_a_changed_document() {
    for (checkpoint, value) in [(0, "1"), (2, "1"), (0, "2"), (2, "2")] {
        let mut fixture = Fixture::with_document();
        let since = fixture.server(|server| {
            let commits =
                ["a.txt", "apps/typo.yaml", "b.txt"].map(|path| server.commit(path, "a: ["));
            server.commit(X, &document("x", value, "# reworded"));
            server.remove("apps/typo.yaml");
            Some(commits[checkpoint].clone())
        });
        write(
            &mut fixture,
            remove("x"),
            Some(Recovered { since, at: None }),
        );
        assert_eq!(fixture.server(|server| server.has_file(X)), value == "2");
    }
}

/// Recovers an edit of the value from 1 to 2. Returns whether Git has it, and how many objects are reported.
fn recover_edit(meanwhile: impl FnOnce(&mut Fixture)) -> (bool, usize) {
    let mut fixture = Fixture::with_document();
    let since = fixture.server(|server| server.branches.get(&main()).cloned());
    meanwhile(&mut fixture);
    fixture.restart_empty();
    let mut change = upsert("x", "2");
    if let Change::Upsert { object, .. } = &mut change {
        *object = Arc::new(object.only(vec![model::FieldPath::of_keys(&["data", "value"])]));
    }
    let reported = write(&mut fixture, change, Some(Recovered { since, at: None }));
    (
        fixture.server(|server| server.file(X).contains("\"2\"")),
        reported,
    )
}

#[test]
fn git_wins_only_the_fields_that_somebody_else_changed() {
    let commit = |fixture: &mut Fixture, value, line| {
        fixture.server(|server| server.commit(X, &document("x", value, line)));
    };
    assert_eq!(recover_edit(|it| commit(it, "1", "other: key")), (true, 0));
    assert_eq!(recover_edit(|it| commit(it, "2", "")), (true, 0));
    let reverted = recover_edit(|it| {
        write(it, upsert("x", "2"), None);
        commit(it, "1", "");
    });
    let forced = recover_edit(|it| {
        it.server(|server| server.branches.clear());
        commit(it, "1", "# rewritten");
    });
    assert_eq!([reverted, forced], [(false, 1); 2]);
}
