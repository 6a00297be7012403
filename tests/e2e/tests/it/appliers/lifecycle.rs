//! Taking hold of an applier and handing it back.

use anyhow::ensure;
use serde_json::{Value, json};
use testkit::ControlPlane;

use super::client::KUBE_PROVIDER;
use super::folder::{Folder, Options, own_provider};
use super::suite::Suite;

/// Returns the annotation that says who holds an applier.
pub(super) fn held_by(applier: &Value) -> Option<&str> {
    applier["metadata"]["annotations"]["configbutler.ai/held-by"].as_str()
}

/// Waits until the applier is no longer held, and returns whether it follows its own schedule.
fn wait_handed_back(folder: &Folder) -> bool {
    folder.wait("the applier to be handed back", || {
        let applier = folder.applier();
        ensure!(
            held_by(&applier).is_none(),
            "{}",
            folder.claim_history().pop().unwrap()
        );
        Ok(folder.suite.applier.is_automatic(&applier))
    })
}

fn delete_claim(folder: &Folder, path: &str) {
    folder.suite.client.delete(path).unwrap();
    folder.wait("the claim to be gone", || {
        ensure!(folder.suite.client.lacks(path));
        Ok(())
    });
}

pub(super) fn an_unreferenced_claim_is_ready_and_leaves_the_applier_alone(suite: &'static Suite) {
    let folder = Folder::applied(suite, Options::default());
    let before = folder.applier();
    folder.create_claim(&folder.name);
    folder.wait_condition(&folder.claim_path(), "Ready", "True", "NotReferenced");
    folder.stay_quiet();
    let after = folder.applier();
    assert_eq!(after["spec"], before["spec"]);
    assert!(!after["metadata"].to_string().contains("gitops-reverser"));
    assert_eq!(held_by(&after), None);
    assert_eq!(folder.claim()["metadata"]["finalizers"], Value::Null);
}

pub(super) fn naming_a_claim_holds_the_applier_and_converges_once(suite: &'static Suite) {
    let folder = Folder::applied(suite, Options::default());
    folder.wait("the applier's own apply to end", || {
        ensure!(folder.applier()["operation"].is_null());
        Ok(())
    });
    let applies = folder.applies();
    folder.hold();
    folder.settle();
    assert_eq!(folder.operations().len(), 1);
    assert_eq!(folder.applies(), applies + 1);
    assert_eq!(folder.our_commits(), [""; 0]);
    assert!(held_by(&folder.applier()).unwrap().contains(&folder.name));
    folder.wait_condition(&folder.target_path(), "ApplierClaimReady", "True", "");
    let status = &folder.claim()["status"];
    assert_eq!(status["operation"]["commit"], folder.tip());
    assert_eq!(status["source"]["branch"], "main");
}

pub(super) fn a_second_claim_waits_and_then_inherits_the_hold(suite: &'static Suite) {
    let folder = Folder::applied(suite, Options::default());
    // The applier has to build the folders of both targets.
    let everything = suite.applier.set_path(".");
    suite.client.patch(&folder.applier_path(), everything);
    folder.hold();
    let held_since = folder.applier_history().len();
    let second = suite.applier.kinds().claim.path(&folder.name, "heir");
    folder.create_claim("heir");
    let rules = json!([{"apiGroups": [""], "resources": ["services"]}]);
    folder.create_target("heir", "services", rules);
    folder.wait_condition(&second, "Configured", "False", "HeldByAnotherClaim");

    delete_claim(&folder, &folder.claim_path());
    folder.wait_condition(&second, "InControl", "True", "");
    folder.wait_condition(&second, "Ready", "True", "");
    assert!(held_by(&folder.applier()).unwrap().contains("heir"));
    for state in &folder.applier_history()[held_since..] {
        assert!(held_by(state).is_some(), "handed back in between: {state}");
    }

    delete_claim(&folder, &second);
    assert!(wait_handed_back(&folder), "the earlier switch was lost");
}

/// Takes the hold away while an edit waits in the commit window.
fn hand_back_with_an_open_window(folder: &Folder, release: impl FnOnce()) {
    folder.edit("web", "color", "red");
    folder.wait_open_window();
    release();
    assert!(wait_handed_back(folder));
    folder.wait_in_git("web", "color", "red");
    folder.wait_applied();
    folder.stay_quiet();
    folder.assert_data("web", json!({"color": "red", "size": "small"}));
    assert_eq!(folder.values_in_git("web", "color"), ["blue", "red"]);
}

pub(super) fn deleting_the_claim_resumes_the_applier_and_loses_no_edit(suite: &'static Suite) {
    let folder = Folder::claimed(suite, Options::default().long_window());
    hand_back_with_an_open_window(&folder, || delete_claim(&folder, &folder.claim_path()));
}

pub(super) fn revoking_the_grant_resumes_the_applier_and_loses_no_edit(suite: &'static Suite) {
    let options = Options::default().claim("kubeProviderRef", own_provider("appliers"));
    let folder = Folder::applied(suite, options.long_window());
    let kubeconfig = suite.env().operator_kubeconfig().clone();
    folder.create_kube_provider("appliers", &kubeconfig);
    folder.hold();
    hand_back_with_an_open_window(&folder, || {
        let provider = KUBE_PROVIDER.path(&folder.name, "appliers");
        let patch = json!({"spec": {"allowedApplierClaims": []}});
        suite.client.patch(&provider, patch);
    });
    let claim = folder.claim_path();
    folder.wait_condition(&claim, "Configured", "False", "NamespaceNotAuthorized");
}

pub(super) fn an_applier_that_was_switched_off_stays_off_until_a_person_resumes_it(
    suite: &'static Suite,
) {
    let folder = Folder::applied(suite, Options::default());
    let off = suite.applier.switch(false);
    suite.client.patch(&folder.applier_path(), off);
    folder.push_unnoticed(|documents| documents["db"]["data"]["size"] = json!("large"));
    folder.create_claim(&folder.name);
    folder.mirror();
    let claim = folder.claim_path();
    folder.wait_condition(&claim, "Applied", "False", "ApplierStopped");
    folder.stay_quiet();
    assert_eq!(folder.live("db").unwrap()["data"]["size"], "small");

    let on = suite.applier.switch(true);
    suite.client.patch(&folder.applier_path(), on);
    folder.wait_condition(&claim, "InControl", "True", "");
    folder.wait_live("db", "size", "large");

    // A pause outlasts its claim.
    suite
        .client
        .patch(&claim, json!({"spec": {"paused": true}}));
    delete_claim(&folder, &claim);
    assert!(!wait_handed_back(&folder));
}

pub(super) fn a_claim_controls_an_applier_in_a_management_cluster(suite: &'static Suite) {
    let options = Options {
        workload: Some(ControlPlane::start().unwrap()),
        kustomize: true,
        ..Options::default()
    };
    let options = options
        .claim("kubeProviderRef", own_provider("management"))
        .target("kubeProviderRef", own_provider("workload"));
    let folder = Folder::applied(suite, options);
    let management = suite.env().operator_kubeconfig().clone();
    folder.create_kube_provider("management", &management);
    let workload = folder.options.workload.as_ref().unwrap();
    folder.create_kube_provider("workload", workload.admin());
    folder.hold();

    folder.push_unnoticed(|documents| documents["web"]["data"]["size"] = json!("large"));
    folder.edit("web", "color", "red");
    folder.wait_live("web", "size", "large");
    folder.settle();
    folder.assert_data("web", json!({"color": "red", "size": "large"}));
    assert_eq!(folder.our_commits().len(), 1);
    assert!(suite.client.lacks(&folder.config_map("web")));
    delete_claim(&folder, &folder.claim_path());
    assert!(wait_handed_back(&folder));
}
