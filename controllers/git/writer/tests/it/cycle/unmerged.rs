//! Edits on a branch that lacks changes of its parent, while the host's API gives no answer.

use model::{BranchName, RefusalCode};
use status_store::BranchRecord;
use writer::{Proposal, PullRequestOrder};

use super::*;

const X: &str = "apps/team-a/configmaps/x.yaml";
const Z: &str = "apps/team-a/configmaps/z.yaml";

fn parent() -> BranchName {
    BranchName::new("parent").unwrap()
}

/// Returns a branch that proposes a change of `x`.
fn proposing() -> Fixture {
    let mut fixture = Fixture::new(Some("parent"));
    let proposal = Proposal::new(PullRequestOrder {
        host: None,
        title: None,
        reviewers: Vec::new(),
        is_draft: false,
        recorded_number: None,
        recorded_branch: BranchRecord::default(),
    });
    fixture.git_context = fixture.git_context.proposed_by(Some(Arc::new(proposal)));
    fixture.server(|server| {
        server.commit(X, &document("x", "1", "# note"));
        let fork = server.commit(Z, &document("z", "1", "# note"));
        server.branches.insert(parent(), fork);
        server.commit(X, &document("x", "ours", "# note"));
    });
    fixture
}

fn commit_on_parent(fixture: &Fixture, path: &str, content: &str) {
    fixture.server(|server| {
        let before = server.branches[&parent()].clone();
        let tip = server.branches.insert(main(), before).unwrap();
        let commit = server.commit(path, content);
        server.branches.extend([(parent(), commit), (main(), tip)]);
    });
}

/// Returns the names of the objects that were refused as not merged.
fn unmerged(outcome: &writer::cycle::CycleOutcome) -> Vec<&str> {
    let refused = outcome.drafts.iter().flat_map(|draft| match &draft.result {
        DraftResult::Classified(verdict) => &verdict.refused,
        other => panic!("{other:?}"),
    });
    refused
        .filter(|(_, refusal)| refusal.code == RefusalCode::ParentNotMerged)
        .map(|(id, _)| id.name.as_str())
        .collect()
}

#[test]
fn only_the_objects_that_the_parent_changed_are_refused() {
    let mut fixture = proposing();
    commit_on_parent(&fixture, X, &document("x", "theirs", "# note"));
    commit_on_parent(
        &fixture,
        "apps/added.yaml",
        &document("added", "1", "# note"),
    );
    let apps = target("apps");
    let changes = [
        upsert("x", "1"),
        upsert("added", "2"),
        remove("added"),
        upsert("z", "later"),
    ];
    let drafts = (1..)
        .zip(changes)
        .map(|(id, change)| draft(id, &apps, change));
    let outcome = fixture.run(request(&[&apps], drafts.collect()));
    assert_eq!(unmerged(&outcome), ["x", "added", "added"]);
    assert!(fixture.server(|server| server.file(X)).contains("ours"));
    assert!(fixture.server(|server| server.file(Z)).contains("later"));
}

#[test]
fn a_revert_on_the_parent_is_not_taken_for_our_squash() {
    let mut fixture = proposing();
    let apps = target("apps");
    commit_on_parent(&fixture, Z, &document("z", "new", "# note"));
    fixture.run(request(&[&apps], vec![draft(1, &apps, upsert("x", "2"))]));
    assert!(fixture.server(|server| server.file(Z)).contains("new"));

    commit_on_parent(&fixture, Z, &document("z", "1", "# note"));
    commit_on_parent(&fixture, X, &document("x", "theirs", "# note"));
    let outcome = fixture.run(request(&[&apps], vec![draft(2, &apps, upsert("z", "new"))]));
    assert_eq!(unmerged(&outcome), ["z"]);
}
