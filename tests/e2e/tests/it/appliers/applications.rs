//! Several applications in one namespace, and one that is removed in Git.

use anyhow::ensure;
use serde_json::{Value, json};

use super::Override;
use super::client::{CONFIG_MAP, GIT_TARGET};
use super::folder::{Folder, Options, mirrored_types};
use super::suite::Suite;
use super::transformations::kustomization;
use super::tree::PATH;

fn edits_only() -> Options {
    Options::default().target("capture", json!("Edits"))
}

pub(super) fn each_change_in_a_namespace_goes_to_one_target(suite: &'static Suite) {
    let folder = Folder::committed(suite, edits_only());
    let (name, label) = (&folder.name, json!({"app": "till"}));
    let till = format!("{name}-till");
    let till_path = GIT_TARGET.path(name, &till);

    let mut document = folder.small("till");
    document["metadata"]["labels"] = label.clone();
    folder.push_files(&[("till/till.yaml", document)]);
    folder.add_applier(&till, "till", &[]);
    folder.apply(PATH, &[]);
    folder.wait_live("till", "size", "small");
    folder.observe();
    folder.create_target_with(&till, "till", mirrored_types(), Value::Null);
    folder.wait_condition(&till_path, "Ready", "True", "");

    folder.edit("web", "shape", "round");
    folder.wait_in_git("web", "shape", "round");
    let changes = format!("/apis/views.configbutler.ai/v1alpha1/namespaces/{name}/gitchanges");
    folder.wait("one result for the edit", || {
        let changes = suite.client.get(&changes)?;
        let all = changes["items"].as_array().into_iter().flatten();
        let of_edit = all.filter(|it| it["spec"]["object"]["name"] == "web");
        let states = Vec::from_iter(of_edit.map(|it| &it["status"]["state"]));
        ensure!(states == ["Pushed"], "{states:?}");
        Ok(())
    });
    suite.client.create(
        CONFIG_MAP,
        name,
        "notes",
        json!({"data": {"size": "small"}}),
    );
    folder.wait_warning("AmbiguousTarget", &["notes", &till]);
    folder.wait_condition(&till_path, "InSync", "True", "");

    suite.client.patch(
        &folder.config_map("notes"),
        json!({"metadata": {"labels": label}}),
    );
    folder.wait("the new document", || {
        folder.repository.file("main", "till/notes.yaml")
    });
    folder.wait("the report to end before anything is deployed", || {
        let status = folder.target()["status"].to_string();
        ensure!(!status.contains("AmbiguousTarget"), "{status}");
        Ok(())
    });
    folder.fetch_and_apply();
    folder.wait_condition(&folder.target_path(), "InSync", "True", "");
    assert!(folder.git().get("notes").is_null());
}

pub(super) fn a_folder_that_a_commit_removes_does_not_return(suite: &'static Suite) {
    let folder = Folder::committed(suite, edits_only());
    folder.push_files(&[("other/other.yaml", folder.small("other"))]);
    folder.apply(PATH, &[]);
    folder.observe();
    folder.wait("the record of the folder", || {
        ensure!(folder.target()["status"]["sharing"]["folderFound"] == true);
        Ok(())
    });

    let removal = folder.push(serde_json::Map::clear);
    suite.client.create(
        CONFIG_MAP,
        &folder.name,
        "notes",
        json!({"data": {"size": "small"}}),
    );
    folder.wait_warning("FolderRemoved", &["notes"]);
    folder.wait_condition(&folder.target_path(), "InSync", "False", "");
    assert_eq!(folder.tip(), removal);
}

pub(super) fn an_edit_does_not_reach_another_instance_of_the_folder(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::kustomized());
    let other = format!("{}-prod", folder.name);
    let build = kustomization(&["web.yaml", "db.yaml"]);
    folder.push_files(&[("apps/kustomization.yaml", build)]);
    folder.add_applier(&other, PATH, &[Override::NamePrefix("prod-")]);
    folder.apply(PATH, &[Override::NamePrefix("test-")]);
    folder.wait_live("prod-web", "size", "small");
    folder.observe();

    folder.wait_warning("SharedByClusters", &[&folder.name]);
    // A revert would make this a lost edit, which `InSync` does not count.
    folder.correct_drift(false);
    folder.edit("test-web", "size", "large");
    folder.wait_warning("AppliedElsewhere", &["test-web"]);
    folder.wait_condition(&folder.target_path(), "InSync", "False", "");

    // Git has nothing to compare it with, so only the first value ends the report.
    folder.edit("test-web", "size", "small");
    folder.wait_condition(&folder.target_path(), "InSync", "True", "");
    folder.assert_no_commits();
}
