//! Live edits that race with an apply, which is paused at the admission webhook or whose events are delayed.

use std::time::Duration;

use anyhow::ensure;
use e2e::env::OPERATOR_NAMESPACE;
use serde_json::json;
use testkit::watch_proxy::WatchProxy;

use super::client::USER;
use super::folder::{Folder, Options, own_provider};
use super::suite::Suite;

pub(super) fn an_overwritten_edit_returns_through_one_repair(suite: &'static Suite) {
    let folder = Folder::claimed(suite, Options::default());
    let apply = folder.pause_an_apply();
    folder.edit("web", "color", "red");
    folder.wait_in_git("web", "color", "red");
    drop(apply);
    folder.wait_operations("Repair", 1);
    folder.settle();
    assert_eq!(folder.values_in_git("web", "color"), ["blue", "red"]);
    assert_eq!(folder.our_commits(), [USER]);
    assert_eq!(folder.reasons(), ["ForeignCommit", "Repair"]);
    let mut history = folder.claim_history().into_iter();
    assert!(history.any(|claim| claim["status"]["repairPending"] == true));
}

pub(super) fn an_edit_before_the_repair_keeps_both_edits(suite: &'static Suite) {
    let folder = Folder::claimed(suite, Options::default());
    let apply = folder.pause_an_apply();
    folder.edit("web", "color", "red");
    folder.wait_in_git("web", "color", "red");
    // No repair can be requested until the end of this apply is recorded.
    let name = folder.name.clone();
    let completion = suite.admission.pause(move |request| {
        let phase = &request["object"]["status"]["operation"]["phase"];
        request["namespace"] == name && (phase == "Settling" || phase == "Succeeded")
    });
    drop(apply);
    folder.wait_live("web", "color", "blue");
    folder.edit("web", "size", "large");
    folder.wait_in_git("web", "size", "large");
    drop(completion);
    folder.settle();
    folder.assert_data("web", json!({"color": "red", "size": "large"}));
    assert_eq!(folder.values_in_git("web", "color"), ["blue", "red"]);
}

fn undo_during_an_apply(folder: &Folder) {
    let apply = folder.pause_an_apply();
    // One is undone after its commit, the other within its commit window.
    folder.edit("web", "color", "red");
    folder.wait_in_git("web", "color", "red");
    folder.edit("web", "color", "blue");
    folder.edit("db", "size", "large");
    folder.edit("db", "size", "small");
    drop(apply);
    folder.settle();
    folder.assert_data("web", json!({"color": "blue", "size": "small"}));
    folder.assert_data("db", json!({"size": "small"}));
}

pub(super) fn an_edit_undone_during_an_apply_stays_undone(suite: &'static Suite) {
    undo_during_an_apply(&Folder::claimed(suite, Options::default()));
}

pub(super) fn an_undone_edit_stays_undone_without_attribution(suite: &'static Suite) {
    let folder = Folder::applied(suite, Options::alone());
    suite.start_operator(false).unwrap();
    folder.hold();
    undo_during_an_apply(&folder);
}

/// Returns a shared folder whose target watches through a proxy.
fn watched_through_a_proxy(suite: &'static Suite) -> (Folder, WatchProxy) {
    let options = Options::default().target("kubeProviderRef", own_provider("proxied"));
    let folder = Folder::applied(suite, options);
    let proxy = {
        let env = suite.env();
        let (cluster, account) = (&env.control_plane, &env.chart.service_account);
        let lifetime = Some(Duration::from_secs(7200));
        let token = cluster.service_account_token(OPERATOR_NAMESPACE, account, lifetime);
        WatchProxy::start(cluster, &token.unwrap()).unwrap()
    };
    folder.create_kube_provider("proxied", proxy.kubeconfig());
    folder.hold();
    folder.settle();
    (folder, proxy)
}

pub(super) fn an_edit_whose_event_arrives_after_the_apply_survives(suite: &'static Suite) {
    let (folder, proxy) = watched_through_a_proxy(suite);
    proxy.delay();
    folder.edit("web", "color", "red");
    folder.push_value("db", "size", "large");
    folder.wait_operations("ForeignCommit", 1);
    folder.assert_data("web", json!({"color": "blue", "size": "small"}));
    proxy.deliver();
    folder.wait_live("web", "color", "red");
    folder.settle();
    folder.assert_data("db", json!({"size": "large"}));
    assert_eq!(folder.values_in_git("web", "color"), ["blue", "red"]);
}

pub(super) fn a_document_restored_before_its_prune_event_survives(suite: &'static Suite) {
    let (folder, proxy) = watched_through_a_proxy(suite);
    let db = folder.git().get("db").clone();
    proxy.delay();
    folder.push(|documents| drop(documents.remove("db")));
    folder.wait_operations("ForeignCommit", 1);
    folder.wait("the prune", || {
        ensure!(suite.client.lacks(&folder.config_map("db")));
        Ok(())
    });
    let commit = folder.push(|documents| drop(documents.insert("db".to_owned(), db.clone())));
    proxy.deliver();
    folder.settle();
    folder.assert_data("db", json!({"size": "small"}));
    assert_eq!(folder.tip(), commit);
}

pub(super) fn an_object_deleted_during_an_apply_stays_deleted(suite: &'static Suite) {
    let folder = Folder::claimed(suite, Options::default());
    let apply = folder.pause_an_apply();
    suite.client.delete(&folder.config_map("db")).unwrap();
    drop(apply);
    folder.wait_operations("Repair", 1);
    folder.settle();
    assert!(suite.client.lacks(&folder.config_map("db")));
    assert_eq!(folder.values_in_git("db", "size"), ["small", ""]);
    assert_eq!(folder.our_commits(), [USER]);
}
