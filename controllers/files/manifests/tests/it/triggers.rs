//! Fields that people set for a moment, under `capture: Edits`.

use std::sync::Arc;

use crate::owned_folders::{edit, edits_only, event};
use crate::support::TestRepo;

const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v1\nkind: HelmRelease";
const CRON_JOB: &str = "apiVersion: batch/v1\nkind: CronJob";
const DEPLOYMENT: &str = "apiVersion: apps/v1\nkind: Deployment";

fn object(type_: &str, metadata: &str, spec: &str) -> String {
    format!("{type_}\nmetadata: {{name: a, namespace: demo{metadata}}}\nspec: {{{spec}}}\n")
}

/// Returns the document after an edit, which must not be reported.
fn after_edit(repo: TestRepo, before: &str, after: &str) -> String {
    let mut repo = repo.with("apps/a.yaml", before);
    let outcome = repo.apply(&event(edit(&repo, before, after)));
    assert_eq!(outcome.refusals().next(), None);
    assert!(outcome.differences.omitted.is_empty());
    repo.text("apps/a.yaml").to_owned()
}

#[test]
fn flux_suspend_adds_nothing_but_resume_and_a_cron_job_are_written() {
    for (type_, before, after, written) in [
        (RELEASE, "x: 1", "x: 1, suspend: true", "x: 1"),
        (RELEASE, "x: 1", "x: 2, suspend: false", "x: 2"),
        (RELEASE, "x: 1, suspend: true", "x: 1", "x: 1"),
        (RELEASE, "suspend: true", "suspend: false", "suspend: false"),
        (
            CRON_JOB,
            "x: 1",
            "x: 1, suspend: true",
            "x: 1, suspend: true",
        ),
    ] {
        let [before, after, written] = [before, after, written].map(|it| object(type_, "", it));
        assert_eq!(after_edit(edits_only(), &before, &after), written);
    }
}

#[test]
fn an_object_that_is_created_suspended_is_committed_so() {
    let mut repo = edits_only();
    let live = repo.live(&object(RELEASE, "", "x: 1, suspend: true"));
    let capture = &repo.policy.capture;
    let created = capture.sanitize(&live, model::capture::FolderKind::Owned);

    let outcome = repo.apply(&event(created.unwrap()));
    assert!(
        repo.text(outcome.edits[0].path.as_str())
            .contains("suspend: true")
    );
}

#[test]
fn a_trigger_is_added_only_if_everything_is_captured() {
    let before = object(DEPLOYMENT, "", "template: {metadata: {name: x}}");
    let synced = before.replace("demo", "demo, annotations: {force-sync: now}");
    let restarted = before.replace("x}", "x, annotations: {cattle.io/timestamp: now}}");

    for after in [synced, restarted] {
        assert_eq!(after_edit(edits_only(), &before, &after), before);

        let mut everything = edits_only();
        Arc::make_mut(&mut everything.policy.capture).edits_only = false;
        assert!(after_edit(everything, &before, &after).contains("now"));
    }
}
