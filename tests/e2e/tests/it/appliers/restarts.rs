//! The operator stops, is killed, or never comes back.

use anyhow::ensure;
use serde_json::json;

use super::folder::{Folder, Options};
use super::lifecycle::held_by;
use super::suite::Suite;

pub(super) fn a_push_and_an_edit_during_downtime_both_survive(suite: &'static Suite) {
    let folder = Folder::claimed(suite, Options::alone());
    for how in ["stopped", "killed"] {
        folder.settle();
        match how {
            "stopped" => suite.env().stop_operator().unwrap(),
            _ => suite.env().kill_operator(),
        }
        folder.push_unnoticed(|documents| {
            documents["web"]["data"]["size"] = json!(how);
            documents["db"]["data"]["size"] = json!(how);
        });
        folder.edit("web", "color", how);
        suite.start_operator(true).unwrap();
        folder.wait_equal();
        folder.assert_data("web", json!({"color": how, "size": how}));
        folder.assert_data("db", json!({"size": how}));
    }
    folder.settle();
    let sizes = folder.values_in_git("web", "size");
    assert_eq!(sizes, ["small", "stopped", "killed"]);
    assert_eq!(folder.our_commits().len(), 2);

    // Only the watch history shows that a user removed a field.
    suite.env().kill_operator();
    suite
        .client
        .patch(&folder.config_map("web"), json!({"data": {"size": null}}));
    suite.start_operator(true).unwrap();
    folder.wait_equal();
    folder.assert_data("web", json!({"color": "killed"}));
}

pub(super) fn an_object_deleted_during_downtime_is_not_applied_again(suite: &'static Suite) {
    let folder = Folder::claimed(suite, Options::alone());
    folder.settle();
    suite.env().kill_operator();
    suite.client.delete(&folder.config_map("db")).unwrap();
    folder.push_unnoticed(|documents| documents["web"]["data"]["size"] = json!("large"));
    suite.start_operator(true).unwrap();
    folder.wait_live("web", "size", "large");
    folder.settle();
    assert!(suite.client.lacks(&folder.config_map("db")));
    assert_eq!(folder.values_in_git("db", "size"), ["small", ""]);
}

/// The steps are the operator's writes to the claim's operation, the source and the applier. Each round lets one more
/// of them pass and kills the operator at the next, until an apply ends before that.
pub(super) fn cluster_and_git_converge_after_a_kill_at_each_apply_step(suite: &'static Suite) {
    let folder = Folder::claimed(suite, Options::alone());
    for passed in 0.. {
        let (name, operator) = (folder.name.clone(), suite.operator_user.clone());
        let mut seen = 0;
        let step = suite.admission.pause(move |request| {
            let operation = |state: &str| &request[state]["status"]["operation"];
            let is_step = request["name"] == name
                && request["userInfo"]["username"] == operator
                && (request["namespace"] != name || operation("object") != operation("oldObject"));
            seen += usize::from(is_step);
            is_step && seen > passed
        });
        let size = passed.to_string();
        let commit = folder.push_value("db", "size", &size);
        let is_reached = folder.wait(format!("step {passed} or the end of the apply"), || {
            let operation = &folder.claim()["status"]["operation"];
            let has_ended = operation["commit"] == commit && operation["phase"] == "Succeeded";
            ensure!(has_ended || step.is_reached(), "{operation}");
            Ok(!has_ended)
        });
        suite.env().kill_operator();
        drop(step);
        suite.start_operator(true).unwrap();
        folder.wait_live("db", "size", &size);
        folder.settle();
        assert_eq!(folder.tip(), commit, "killed after {passed} steps");
        if !is_reached {
            assert!(passed >= 3, "an apply has only {passed} steps");
            break;
        }
    }
    assert_eq!(folder.our_commits(), [""; 0]);
}

pub(super) fn an_applier_can_be_resumed_by_hand_when_the_operator_is_gone(suite: &'static Suite) {
    let folder = Folder::claimed(suite, Options::alone());
    suite.env().stop_operator().unwrap();
    let (applier, claim) = (folder.applier(), folder.claim_path());
    let note = held_by(&applier).unwrap();
    assert!(note.contains(suite.applier.kinds().claim.kind), "{note}");
    assert!(note.contains("resume"), "{note}");

    suite.client.delete(&claim).unwrap();
    let no_finalizers = json!({"metadata": {"finalizers": null}});
    suite.client.patch(&claim, no_finalizers);
    let on = suite.applier.switch(true);
    suite.client.patch(&folder.applier_path(), on);
    folder.push_unnoticed(|documents| documents["db"]["data"]["size"] = json!("large"));
    suite.applier.refresh(&folder);
    folder.wait_live("db", "size", "large");
}
