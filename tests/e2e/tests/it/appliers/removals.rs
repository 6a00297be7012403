//! Without a claim, a user's delete removes a document, and what an applier deletes on its way out does not.

use anyhow::ensure;
use serde_json::json;

use super::client::{self, CONFIG_MAP, USER};
use super::folder::{Folder, Options};
use super::suite::Suite;
use super::tree::PATH;

pub(super) fn a_deleted_object_loses_its_document_although_the_applier_restores_it(
    suite: &'static Suite,
) {
    let folder = Folder::unclaimed(suite, Options::default());
    let before = folder.resource_version();
    suite.client.delete(&folder.config_map("db")).unwrap();
    folder.wait("the document to be removed", || {
        ensure!(folder.git().get("db").is_null());
        Ok(())
    });
    folder.wait_event("db", &before, |event| event["type"] == "ADDED");
    folder.resync();
    folder.wait_quiet();
    folder.converge();
    assert!(suite.client.lacks(&folder.config_map("db")));
    assert_eq!(folder.our_commits(), [USER]);
}

pub(super) fn deleting_the_applier_removes_no_document(suite: &'static Suite) {
    let delete = |folder: &Folder| {
        suite.client.delete(&folder.applier_path()).unwrap();
        folder.wait_gone(&folder.applier_path());
    };
    assert_documents_stay(suite, delete, |folder| folder.apply(PATH, &[]));
}

pub(super) fn changing_the_path_of_the_applier_removes_no_document(suite: &'static Suite) {
    let set_path = |folder: &Folder, path| {
        let patch = suite.applier.set_path(path);
        suite.client.patch(&folder.applier_path(), patch);
    };
    let away = |folder: &Folder| set_path(folder, "other");
    assert_documents_stay(suite, away, |folder| set_path(folder, PATH));
}

/// Lets the applier delete everything twice: before a restart of the operator, and while it is down.
///
/// The applier owns a second namespace, but not the one that has the target.
fn assert_documents_stay(suite: &'static Suite, leave: impl Fn(&Folder), resume: impl Fn(&Folder)) {
    let folder = Folder::committed(suite, Options::alone().sweeping());
    let jobs = format!("{}-jobs", folder.name);
    let queue = CONFIG_MAP.object(&jobs, "queue", json!({"data": {"size": "small"}}));
    folder.push_files(&[
        ("apps/namespace.yaml", client::namespace(&jobs)),
        ("apps/queue.yaml", queue),
        ("other/notice.yaml", folder.small("notice")),
    ]);
    folder.apply(PATH, &[]);
    let rule = |namespace| json!({"apiGroups": [""], "resources": ["configmaps"], "sourceNamespace": namespace});
    folder.observe_with(json!([rule(&folder.name), rule(&jobs)]));
    let objects = [
        folder.config_map("web"),
        folder.config_map("db"),
        CONFIG_MAP.path(&jobs, "queue"),
        format!("/api/v1/namespaces/{jobs}"),
    ];
    let leave = || {
        leave(&folder);
        objects.iter().for_each(|path| folder.wait_gone(path));
    };
    let start_operator = || {
        folder.start_operator(true);
        folder.assert_no_commits();
        let applied_by = &folder.target()["status"]["appliedBy"];
        assert_eq!(applied_by, suite.applier.kinds().tool);
    };

    leave();
    folder.wait_warning("RemovalWithheld", &[]);
    folder.assert_no_commits();
    suite.env().kill_operator();
    start_operator();

    resume(&folder);
    for path in &objects {
        folder.wait(format!("{path} to return"), || suite.client.get(path));
    }
    folder.assert_no_commits();
    // A killed operator leaves its APIService unavailable, which holds up the deletion of namespaces.
    suite.env().stop_operator().unwrap();
    leave();
    start_operator();
}
