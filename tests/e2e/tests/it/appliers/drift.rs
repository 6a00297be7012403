//! Without a claim, drift correction reverts a live edit until the applier has fetched its commit.

use anyhow::ensure;
use serde_json::json;

use super::client::{DEPLOYMENT, USER};
use super::folder::{Folder, Options};
use super::lifecycle::held_by;
use super::suite::Suite;
use super::tracking::shop;
use super::tree::PATH;

/// Only the revert closes the commit window.
pub(super) fn edits_reverted_before_their_commit_stay_in_git_and_return(suite: &'static Suite) {
    let folder = Folder::unclaimed(suite, Options::default().long_window());
    let edited = edit(&folder);
    folder.wait_open_window();
    folder.correct_drift(true);
    wait_reverted(&folder, &edited);
    wait_committed(&folder);
    assert_edits_return(&folder);
}

pub(super) fn edits_reverted_after_their_commit_stay_in_git_and_return(suite: &'static Suite) {
    let folder = Folder::unclaimed(suite, Options::default().window("2s"));
    let edited = edit(&folder);
    wait_committed(&folder);
    folder.correct_drift(true);
    wait_reverted(&folder, &edited);
    assert_edits_return(&folder);
}

pub(super) fn a_reorder_keeps_a_reverted_edit_of_an_item(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::default());
    let [app, proxy] = ["app", "proxy"].map(|name| json!({"name": name, "image": "shop:1"}));
    let newer = json!({"name": "app", "image": "shop:2"});
    folder.push_files(&[("apps/shop.yaml", shop(&folder, [&app, &proxy]))]);
    folder.apply(PATH, &[]);
    folder.observe();
    let path = DEPLOYMENT.path(&folder.name, "shop");
    let edit = |containers| {
        suite
            .client
            .patch(&path, json!({"spec": shop(&folder, containers)["spec"]}));
    };
    edit([&newer, &proxy]);
    folder.wait("the revert", || {
        ensure!(
            !suite.client.get(&path)?["spec"]
                .to_string()
                .contains("shop:2")
        );
        Ok(())
    });
    edit([&proxy, &app]);
    folder.wait("both edits in Git", || {
        ensure!(*folder.git().get("shop") == shop(&folder, [&proxy, &newer]));
        Ok(())
    });
}

/// Stops drift correction, changes a value of one object and adds a key to another. Undoing the second records no field
/// manager. Returns the resourceVersion from just before the change of the value.
fn edit(folder: &Folder) -> String {
    folder.correct_drift(false);
    folder.edit("db", "shape", "round");
    let version = folder.resource_version();
    folder.edit("web", "color", "red");
    version
}

fn wait_committed(folder: &Folder) {
    folder.wait_in_git("db", "shape", "round");
    folder.wait_in_git("web", "color", "red");
}

fn wait_reverted(folder: &Folder, since: &str) {
    folder.wait_event("web", since, |event| {
        event["object"]["data"]["color"] == "blue"
    });
    if folder.suite.applier.removes_added_fields() {
        folder.wait("the added key to be removed", || {
            ensure!(folder.live("db")?["data"]["shape"].is_null());
            Ok(())
        });
    }
}

fn assert_edits_return(folder: &Folder) {
    // A snapshot of the reverted objects must not undo the commit either.
    folder.resync();
    folder.wait_quiet();
    folder.converge();
    folder.assert_data("web", json!({"color": "red", "size": "small"}));
    folder.assert_data("db", json!({"shape": "round", "size": "small"}));
    assert_eq!(folder.our_commits(), [USER]);
    assert_eq!(folder.warnings().unwrap(), [""; 0]);
    folder.wait("InSync, without an unwritten change", || {
        let status = &folder.target()["status"];
        let mut conditions = status["conditions"].as_array().into_iter().flatten();
        ensure!(
            conditions.any(|it| it["type"] == "InSync" && it["status"] == "True"),
            "{status}"
        );
        ensure!(status["unwritten"].is_null(), "{status}");
        Ok(())
    });
    let applier = folder.applier();
    assert_eq!(held_by(&applier), None);
    assert!(folder.suite.applier.is_automatic(&applier));
}
