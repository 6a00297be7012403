//! Recognizing Argo CD's writes by their field manager and tracking annotation.

use anyhow::ensure;
use serde_json::{Value, json};

use super::client::{CONFIG_MAP, DEPLOYMENT, USER};
use super::folder::{Folder, Options};
use super::suite::Suite;
use super::suite_argocd::application;
use super::transformations::deployment;
use super::tree::PATH;

const TRACKING_ID: &str = "argocd.argoproj.io/tracking-id";
const CONTAINERS: &str = "/spec/template/spec/containers";
const SERVER_SIDE: [&str; 1] = ["ServerSideApply=true"];

pub(super) fn a_self_heal_with_kubectls_field_manager_causes_no_commit(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::default());
    apply_server_side(&folder);
    folder.observe();
    let version = apply_with_kubectl(&folder);
    folder.wait_in_git("web", "color", "red");
    wait_reverted_as_kubectl(&folder, &version);
    folder.wait_quiet();
    folder.converge();
    assert_edit_survived(&folder);
}

pub(super) fn a_self_heal_of_a_lists_order_causes_no_commit(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::default());
    let [mut app, proxy] = ["app", "proxy"].map(|name| json!({"name": name, "image": "shop:1"}));
    folder.push_files(&[("apps/shop.yaml", shop(&folder, [&app, &proxy]))]);
    folder.apply(PATH, &[]);
    folder.observe();

    // The self-heal keeps this field, so its list differs from the synced commit's.
    app["workingDir"] = json!("/srv");
    let (path, edited) = (
        DEPLOYMENT.path(&folder.name, "shop"),
        shop(&folder, [&proxy, &app]),
    );
    suite.client.patch(&path, json!({"spec": edited["spec"]}));
    folder.wait("the self-heal and the commit", || {
        ensure!(suite.client.get(&path)?.pointer(CONTAINERS).unwrap()[0]["name"] == "app");
        ensure!(!folder.our_commits().is_empty());
        Ok(())
    });
    folder.wait_quiet();
    assert_eq!(*folder.git().get("shop"), edited);
    assert_eq!(folder.our_commits(), [USER]);
    // This Argo CD has no service account, so it could be a user.
    folder.wait_warning("RemovalWithheld", &["Argo CD"]);
}

pub(super) fn an_order_restored_during_downtime_is_committed_or_reported(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::alone());
    let [app, proxy] = ["app", "proxy"].map(|name| json!({"name": name, "image": "shop:1"}));
    let [synced, swapped] = [[&app, &proxy], [&proxy, &app]].map(|it| shop(&folder, it));
    folder.push_files(&[("apps/shop.yaml", synced.clone())]);
    folder.apply(PATH, &[]);
    // A sync in the last minute could explain a restored order.
    suite.client.patch(
        &folder.applier_path(),
        json!({"spec": {"syncPolicy": null}, "status": {"operationState": {"finishedAt": "2020-01-01T00:00:00Z"}}}), );
    folder.observe();
    let (path, first) = (DEPLOYMENT.path(&folder.name, "shop"), folder.tip());
    for (wanted, is_reverted) in [(&swapped, false), (&synced, false), (&swapped, true)] {
        folder.wait_quiet();
        assert_eq!(folder.warnings().unwrap(), [""; 0]);
        suite.env().stop_operator().unwrap();
        suite.client.patch(&path, json!({"spec": wanted["spec"]}));
        if is_reverted {
            let sync = json!({"operation": {"sync": {"revision": first}}, "status": {"operationState": null}});
            suite.client.patch(&folder.applier_path(), sync);
            folder.wait("the revert", || {
                ensure!(suite.client.get(&path)?.pointer(CONTAINERS).unwrap()[0]["name"] == "app");
                Ok(())
            });
        }
        suite.start_operator(false).unwrap();
        folder.wait("the order in Git", || {
            ensure!(folder.git().get("shop") == wanted);
            let is_reported = folder.warnings()?.concat().contains("RemovalWithheld");
            ensure!(is_reported == is_reverted);
            Ok(())
        });
    }
    suite.start_operator(true).unwrap();
}

pub(super) fn shop(folder: &Folder, containers: [&Value; 2]) -> Value {
    let mut shop = deployment(folder, "shop", "shop:1", &[]);
    *shop.pointer_mut(CONTAINERS).unwrap() = json!(containers);
    shop
}

pub(super) fn a_claim_repairs_a_rollback_with_kubectls_field_manager(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::default());
    apply_server_side(&folder);
    folder.hold();
    let first = folder.tip();
    let version = apply_with_kubectl(&folder);
    folder.wait_in_git("web", "color", "red");
    let sync = json!({"revision": first, "syncOptions": SERVER_SIDE});
    let theirs = json!({"initiatedBy": {"username": "ben"}, "sync": sync});
    let patch = json!({"operation": theirs, "status": {"operationState": null}});
    suite.client.patch(&folder.applier_path(), patch);
    wait_reverted_as_kubectl(&folder, &version);
    folder.wait_live("web", "color", "red");
    folder.settle();
    assert_edit_survived(&folder);
}

pub(super) fn an_object_with_a_copied_tracking_annotation_is_mirrored(suite: &'static Suite) {
    let folder = Folder::unclaimed(suite, Options::default());
    let own = folder.live("web").unwrap()["metadata"]["annotations"][TRACKING_ID].take();
    let other = json!("staging:/ConfigMap:staging/limits");
    for (name, id) in [("copy", own), ("limits", other)] {
        let fields =
            json!({"metadata": {"annotations": {TRACKING_ID: id}}, "data": {"size": "small"}});
        suite.client.create(CONFIG_MAP, &folder.name, name, fields);
        folder.wait_in_git(name, "size", "small");
        assert_eq!(*folder.git().get(name), folder.small(name));
    }
    folder.converge();
    assert_eq!(folder.our_commits(), [USER, USER]);
    assert_eq!(folder.warnings().unwrap(), [""; 0]);
}

/// The Application in the team's namespace applies the folder; the one in Argo CD's namespace does not.
pub(super) fn applications_of_one_name_in_two_namespaces_keep_their_own_objects(
    suite: &'static Suite,
) {
    let folder = Folder::committed(suite, Options::default());
    let (name, kinds) = (&folder.name, suite.applier.kinds());
    folder.push_files(&[("infra/neighbour.yaml", folder.small("neighbour"))]);
    folder.apply("infra", &[]);
    folder.create(kinds.applier, name, application(&folder));
    folder
        .correcting
        .lock()
        .unwrap()
        .push(folder.path(kinds.applier));
    folder.wait_live("web", "color", "blue");
    folder.observe();
    folder.wait_left_out(&["neighbour"]);
    folder.edit("neighbour", "size", "medium");
    folder.wait_warning(
        "AppliedElsewhere",
        &["/neighbour", &format!("Application {name}")],
    );
    folder.assert_no_commits();
    let appliers = folder.target()["status"]["sharing"]["appliers"].take();
    let namespaces = appliers
        .as_array()
        .unwrap()
        .iter()
        .map(|one| &one["namespace"]);
    assert_eq!(Vec::from_iter(namespaces), [name], "{appliers}");

    // A document for the other Application's object does not make it the folder's.
    folder.wait_live("neighbour", "size", "small");
    suite
        .client
        .patch(&folder.path(kinds.applier), suite.applier.switch(false));
    folder.push_files(&[(&format!("{PATH}/neighbour.yaml"), folder.small("neighbour"))]);
    folder.edit("neighbour", "size", "large");
    folder.edit("web", "color", "red");
    folder.wait_in_git("web", "color", "red");
    folder.wait_quiet();
    assert_eq!(*folder.git().get("neighbour"), folder.small("neighbour"));
}

fn apply_server_side(folder: &Folder) {
    let mut spec = application(folder);
    spec["syncPolicy"]["syncOptions"] = json!(SERVER_SIDE);
    let (client, kinds) = (&folder.suite.client, folder.suite.applier.kinds());
    client.create(
        kinds.applier,
        kinds.namespace,
        &folder.name,
        json!({"spec": spec}),
    );
    folder.wait_applied();
}

/// Sets `color: red` with a client-side `kubectl apply`, and returns the resourceVersion of that write.
fn apply_with_kubectl(folder: &Folder) -> String {
    let mut web = folder.git().get("web").clone();
    web["data"]["color"] = json!("red");
    let apply = [
        "apply",
        "-f",
        "-",
        "-o=jsonpath={.metadata.resourceVersion}",
    ];
    let kubectl = &folder.suite.client.kubectl;
    kubectl.run_with_input(&apply, &web.to_string()).unwrap()
}

/// Waits until Argo CD has set the color back in a write that looks like another `kubectl apply`.
fn wait_reverted_as_kubectl(folder: &Folder, since: &str) {
    folder.wait_event("web", since, |event| {
        let object = &event["object"];
        let managers = object["metadata"]["managedFields"].as_array().unwrap();
        let owns_color = |entry: &&Value| entry["fieldsV1"]["f:data"]["f:color"].is_object();
        let mut owners = managers.iter().filter(owns_color);
        object["data"]["color"] == "blue"
            && owners.all(|entry| entry["manager"] == "kubectl-client-side-apply")
    });
}

fn assert_edit_survived(folder: &Folder) {
    folder.assert_data("web", json!({"color": "red", "size": "small"}));
    assert_eq!(folder.our_commits(), [USER]);
}

pub(super) fn a_new_target_keeps_the_commits_after_a_pinned_tag(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::default());
    folder.repository.git(&["tag", "v1", "main"]).unwrap();
    let (mut spec, kinds) = (application(&folder), suite.applier.kinds());
    spec["source"]["targetRevision"] = json!("v1");
    suite.client.create(
        kinds.applier,
        kinds.namespace,
        &folder.name,
        json!({"spec": spec}),
    );
    folder.wait_applied();
    folder.push_unnoticed(|documents| documents["web"]["data"]["color"] = json!("red"));
    folder.observe();
    folder.assert_no_commits();
}

pub(super) fn a_child_that_is_deleted_without_cascade_keeps_its_document(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::default());
    let (mut spec, resource) = (application(&folder), suite.applier.kinds().applier);
    (spec["source"]["path"], spec["syncPolicy"]) = (json!("mail"), json!({}));
    let metadata = json!({"finalizers": ["resources-finalizer.argocd.argoproj.io"]});
    let child = resource.object(
        &folder.name,
        "mail",
        json!({"metadata": metadata, "spec": spec}),
    );
    folder.push_files(&[
        ("mail/mail.yaml", folder.small("mail")),
        (&format!("{PATH}/mail.yaml"), child),
    ]);
    folder.apply(PATH, &[]);
    folder.observe_with(json!([{"apiGroups": ["argoproj.io"], "resources": ["applications"]}]));
    folder.correct_drift(false);

    let path = resource.path(&folder.name, "mail");
    suite
        .client
        .patch(&path, json!({"metadata": {"finalizers": null}}));
    suite.client.delete(&path).unwrap();
    folder.wait_warning("RemovalWithheld", &["without cascade"]);
    folder.assert_no_commits();
}
