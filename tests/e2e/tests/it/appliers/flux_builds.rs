//! Flux builds: patches in the Kustomization, and emptied folders.

use anyhow::ensure;
use serde_json::{Value, json};

use super::client::CONFIG_MAP;
use super::folder::{Folder, Options};
use super::suite::Suite;
use super::tree::PATH;

pub(super) fn previews_and_reviews_account_for_the_appliers_patches(suite: &'static Suite) {
    let folder = Folder::applied(suite, Options::default());
    let (client, name) = (&suite.client, &folder.name);
    let patch = json!([{"op": "replace", "path": "/data/color", "value": "patched"}]).to_string();
    let patches = json!([{"target": {"kind": "ConfigMap", "name": "web"}, "patch": patch}]);
    client.patch(
        &folder.applier_path(),
        json!({"spec": {"patches": patches}}),
    );
    folder.wait_live("web", "color", "patched");
    folder.create_claim(name);
    folder.mirror();
    folder.wait_condition(&folder.target_path(), "Ready", "True", "");

    let previews =
        format!("/apis/views.configbutler.ai/v1alpha1/namespaces/{name}/placementpreviews");
    let preview = folder.wait("a preview", || {
        client.get(&format!("{previews}/{name}.configmaps.{name}.web"))
    });
    assert_eq!(preview["status"]["action"], "None", "{preview}");

    let object = CONFIG_MAP.object(
        name,
        "web",
        json!({"data": {"color": "red", "size": "large"}}),
    );
    let review = json!({
        "apiVersion": "views.configbutler.ai/v1alpha1", "kind": "PlacementReview",
        "spec": {"gitTargetRef": {"name": name}, "object": object},
    });
    let create = ["create", "-n", name, "-f", "-", "-o", "json"];
    let output = client
        .kubectl
        .output_with_input(&create, &review.to_string())
        .unwrap();
    let review: Value = serde_json::from_slice(&output.stdout).unwrap();
    let (status, diff) = (
        &review["status"],
        review["status"]["diff"].as_str().unwrap(),
    );
    assert_eq!(status["action"], "Update", "{status}");
    assert_eq!(status["refusal"]["reason"], "SuppliedByApplier");
    assert_eq!(status["refusal"]["field"], "data.color");
    assert!(
        diff.contains("large") && !diff.contains("color: red"),
        "{diff}"
    );
}

pub(super) fn a_folder_builds_without_its_last_document(suite: &'static Suite) {
    for kustomize in [false, true] {
        let folder = Folder::claimed(suite, Options::default());
        // The namespace has the claim and the target, so it has to outlive its document.
        suite
            .client
            .patch(&folder.applier_path(), json!({"spec": {"prune": false}}));
        folder.push(|documents| {
            documents.remove("namespace");
            if kustomize {
                documents.insert(
                    "kustomization".to_owned(),
                    json!({"resources": ["web.yaml", "db.yaml"]}),
                );
            }
        });
        folder.wait_applied();
        for name in ["web", "db"] {
            suite.client.delete(&folder.config_map(name)).unwrap();
        }
        let last = if kustomize {
            "kustomization.yaml"
        } else {
            ".gitkeep"
        };
        folder.wait("the documents to go", || {
            let files = folder
                .repository
                .git(&["ls-tree", "-r", "--name-only", "main", PATH])?;
            ensure!(files.trim() == format!("{PATH}/{last}"), "{files}");
            Ok(())
        });
        // The operator's own commits are not applied at once; this one is.
        let clone = folder.colleague.lock().unwrap();
        clone
            .git(&["pull", "--quiet", "--ff-only", "origin", "main"])
            .unwrap();
        clone.write("NOTES.md", "The shop is empty.\n").unwrap();
        clone.commit("Add notes").unwrap();
        clone.push().unwrap();
        suite.notify(&folder.url);
        folder.wait_applied();
    }
}
