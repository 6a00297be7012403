//! The scenarios with Argo CD, and those that only Argo CD has. They run in a network namespace.

use std::path::Path;
use std::sync::{LazyLock, OnceLock};
use std::time::Duration;

use anyhow::ensure;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use e2e::chart::overlay;
use e2e::env::{GIT_PASSWORD, GIT_USER};
use serde_json::{Value, json};
use testkit::appliers::ArgoCd;
use testkit::{Controllers, Person, wait};

use super::client::{Resource, SECRET, USER};
use super::folder::{Folder, Options};
use super::lifecycle::held_by;
use super::releases::Release;
use super::suite::Suite;
use super::tree::PATH;
use super::{Applier, Deploy, Kinds, Override, pull, tracking};

const NAMESPACE: &str = ArgoCd::NAMESPACE;
const API_VERSION: &str = "argoproj.io/v1alpha1";
const APPLICATION: Resource = Resource::new(API_VERSION, "Application", "applications");
const APPLICATION_SET: Resource = Resource::new(API_VERSION, "ApplicationSet", "applicationsets");
const KINDS: Kinds = Kinds {
    tool: "ArgoCD",
    claim: Resource::ours("ArgoCDClaim", "argocdclaims"),
    reference: "applicationRef",
    applier: APPLICATION,
    namespace: NAMESPACE,
};

static ARGO_CD: OnceLock<ArgoCd> = OnceLock::new();

static SUITE: LazyLock<Suite> = LazyLock::new(|| start(Controllers::Cluster));

pub(super) fn start(controllers: Controllers) -> Suite {
    ArgoCd::prepare_and_isolate().unwrap();
    Suite::start("argocd", controllers, |env| {
        let argocd = ARGO_CD.get_or_init(|| ArgoCd::start(&env.control_plane).unwrap());
        let url = format!("http://{}", env.git.address());
        let data =
            json!({"type": "git", "url": url, "username": GIT_USER, "password": GIT_PASSWORD});
        let credential = SECRET.object(NAMESPACE, "git", secret("repo-creds", data));
        env.admin.apply_all(&[credential]).unwrap();
        Box::new(argocd)
    })
}

super::common_tests!(ignore = "suite argocd");
super::tests! { ignore = "suite argocd";
    tracking::a_self_heal_with_kubectls_field_manager_causes_no_commit,
    tracking::a_self_heal_of_a_lists_order_causes_no_commit,
    tracking::an_order_restored_during_downtime_is_committed_or_reported,
    tracking::a_claim_repairs_a_rollback_with_kubectls_field_manager,
    tracking::an_object_with_a_copied_tracking_annotation_is_mirrored,
    tracking::applications_of_one_name_in_two_namespaces_keep_their_own_objects,
    tracking::a_new_target_keeps_the_commits_after_a_pinned_tag,
    tracking::a_child_that_is_deleted_without_cascade_keeps_its_document,
    pull::pull_takes_a_removal_but_does_not_revert_an_unapplied_commit,
    pull::pull_writes_the_values_file_of_an_application_that_git_lacks,
}

fn secret(purpose: &str, data: Value) -> Value {
    let labels = json!({"argocd.argoproj.io/secret-type": purpose});
    json!({"metadata": {"labels": labels}, "stringData": data})
}

/// Returns the spec of an Application that would undo every live edit if nobody held it.
pub(super) fn application(folder: &Folder) -> Value {
    let mut source = json!({"repoURL": folder.url, "targetRevision": "main", "path": PATH});
    if !folder.options.kustomize {
        source["directory"] = json!({"recurse": true});
    }
    json!({
        "project": "default",
        "source": source,
        "destination": {"server": "https://kubernetes.default.svc", "namespace": folder.name},
        "syncPolicy": {"automated": {"prune": true, "selfHeal": true}},
    })
}

impl Applier for &'static ArgoCd {
    fn kinds(&self) -> &'static Kinds {
        &KINDS
    }

    fn logs(&self) -> &Path {
        ArgoCd::logs(self)
    }

    fn create(&self, folder: &Folder) {
        let (client, name) = (&folder.suite.client, &folder.name);
        let mut spec = application(folder);
        if let Some(workload) = &folder.options.workload {
            let user = workload.person(&Person::named("argocd").group("system:masters"));
            let kubeconfig: Value = serde_json::from_str(&user.unwrap().text().unwrap()).unwrap();
            let config = json!({
                "bearerToken": kubeconfig["users"][0]["user"]["token"],
                "tlsClientConfig": {"caData": BASE64_STANDARD.encode(workload.serving_authority())},
            });
            let data =
                json!({"name": name, "server": workload.url(), "config": config.to_string()});
            client.create(SECRET, NAMESPACE, name, secret("cluster", data));
            spec["destination"]["server"] = json!(workload.url());
        }
        client.create(APPLICATION, NAMESPACE, name, json!({"spec": spec}));
    }

    fn create_correcting(&self, folder: &Folder, name: &str, path: &str, overrides: &[Override]) {
        let mut spec = application(folder);
        spec["source"]["path"] = json!(path);
        for one in overrides {
            let kustomize = match one {
                Override::NamePrefix(prefix) => json!({"namePrefix": prefix}),
                Override::Namespace(namespace) => json!({"namespace": namespace}),
                Override::Component(path) => json!({"components": [path]}),
                Override::Image { name, tag } => json!({"images": [format!("{name}:{tag}")]}),
                Override::Patches(patches) => json!({"patches": patches}),
                Override::Label { key, value } => {
                    json!({"commonLabels": {*key: value}, "labelWithoutSelector": true})
                }
            };
            spec = overlay(spec, &json!({"source": {"kustomize": kustomize}}));
        }
        // With this finalizer, deleting the Application deletes its objects.
        let metadata = json!({"finalizers": ["resources-finalizer.argocd.argoproj.io"]});
        let fields = json!({"metadata": metadata, "spec": spec});
        folder
            .suite
            .client
            .create(APPLICATION, NAMESPACE, name, fields);
    }

    fn removes_added_fields(&self) -> bool {
        false
    }

    fn set_path(&self, path: &str) -> Value {
        json!({"spec": {"source": {"path": path}}})
    }

    fn refresh(&self, folder: &Folder) {
        let patch = json!({"metadata": {"annotations": {"argocd.argoproj.io/refresh": "normal"}}});
        folder.suite.client.patch(&folder.applier_path(), patch);
    }

    fn switch(&self, automatic: bool) -> Value {
        json!({"spec": {"syncPolicy": {"automated": {"enabled": automatic}}}})
    }

    fn deploy(&self, folder: &Folder, what: Deploy) {
        let (client, path) = (&folder.suite.client, folder.applier_path());
        client.patch(&path, self.switch(matches!(what, Deploy::Branch)));
        let mut sync = match what {
            Deploy::Commit(commit) => json!({"revision": commit}),
            Deploy::Only(name) => {
                json!({"revision": folder.tip(), "resources": [{"kind": "ConfigMap", "name": name}]})
            }
            Deploy::Branch => json!({"revision": folder.tip(), "prune": true}),
        };
        folder.wait("the request for a sync", || {
            let application = folder.applier();
            // Argo CD's own API also turns a request down while another sync runs.
            if self.is_requested(&application) {
                return Ok(());
            }
            sync["syncOptions"] = application["spec"]["syncPolicy"]["syncOptions"].clone();
            let patch = json!({
                "metadata": {"resourceVersion": application["metadata"]["resourceVersion"]},
                "operation": {"initiatedBy": {"username": USER}, "sync": sync},
                "status": {"operationState": null},
            });
            client.try_patch(&path, patch)
        });
    }

    fn is_automatic(&self, applier: &Value) -> bool {
        let automated = &applier["spec"]["syncPolicy"]["automated"];
        automated.is_object() && automated["enabled"] != false
    }

    fn is_requested(&self, applier: &Value) -> bool {
        applier["operation"].is_object()
    }

    fn applied<'a>(&self, applier: &'a Value) -> Option<&'a str> {
        let (status, state) = (&applier["status"], &applier["status"]["operationState"]);
        // Automated sync starts no operation for a commit that the cluster already matches.
        if self.is_automatic(applier) && status["sync"]["status"] != "Synced" {
            return None;
        }
        let revision = match self.is_automatic(applier) {
            true => &status["sync"]["revision"],
            false => &state["syncResult"]["revision"],
        };
        revision.as_str().filter(|_| state["phase"] == "Succeeded")
    }

    fn owns(&self, object: &Value) -> bool {
        object["metadata"]["annotations"]["argocd.argoproj.io/tracking-id"].is_string()
    }

    fn allow_replacement(&self, _: &Folder, document: &mut Value) {
        let options = json!({"argocd.argoproj.io/sync-options": "Force=true,Replace=true"});
        document["metadata"]["annotations"] = options;
    }

    fn release(&self, folder: &Folder, release: &Release) -> Value {
        let mut spec = application(folder);
        spec["source"] = match release.repository {
            Some(url) => json!({"repoURL": url, "targetRevision": "1.0.0", "chart": release.chart}),
            None => json!({"repoURL": folder.url, "targetRevision": "main", "path": release.chart}),
        };
        spec["source"]["helm"] =
            json!({"releaseName": release.name, "valuesObject": release.values});
        spec["syncPolicy"]["automated"]["selfHeal"] = json!(release.corrects_drift);
        spec["syncPolicy"]["syncOptions"] = json!(["Validate=false"]);
        let metadata = json!({"finalizers": ["resources-finalizer.argocd.argoproj.io"]});
        let name = format!("{}-{}", folder.name, release.name);
        APPLICATION.object(
            NAMESPACE,
            &name,
            json!({"metadata": metadata, "spec": spec}),
        )
    }
}

/// Takes more than five minutes, after which an operation counts as unresolved.
#[test]
#[ignore = "suite argocd"]
fn a_stuck_foreign_sync_is_reported_and_never_replaced() {
    const POD: Resource = Resource::new("v1", "Pod", "pods");
    let folder = Folder::claimed(&SUITE, Options::default());
    let client = &SUITE.client;
    // There is no kubelet, so the hook runs until the test says that it has ended.
    let hook = json!({
        "metadata": {"annotations": {"argocd.argoproj.io/hook": "PreSync"}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "migrate", "image": "migrate"}]},
    });
    let hook = serde_yaml::to_string(&POD.object(&folder.name, "migrate", hook)).unwrap();
    {
        let clone = folder.colleague.lock().unwrap();
        clone.write(&format!("{PATH}/hook.yaml"), &hook).unwrap();
        clone.commit("Add a migration").unwrap();
        let push = ["push", "origin", "HEAD:refs/heads/migration"];
        clone.git(&push).unwrap();
    }
    let theirs = json!({"initiatedBy": {"username": "ben"}, "sync": {"revision": "migration"}});
    let patch = json!({"operation": theirs, "status": {"operationState": null}});
    client.patch(&folder.applier_path(), patch);
    let pod = POD.path(&folder.name, "migrate");
    folder.wait("the hook", || client.get(&pod));

    folder.push_value("db", "size", "large");
    folder.edit("web", "color", "red");
    folder.wait_in_git("web", "color", "red");
    wait::until("Unresolved", Duration::from_secs(420), || {
        std::thread::sleep(Duration::from_secs(2));
        (folder.claim()["status"]["operation"]["phase"] == "Unresolved").then_some(())
    })
    .unwrap();
    let claim = folder.claim_path();
    folder.wait_condition(&claim, "Ready", "False", "OperationUnresolved");
    let message = folder.claim()["status"]["operation"]["message"].to_string();
    assert!(message.contains("migrate"), "{message}");
    let running = &folder.applier()["operation"];
    assert_eq!(running["initiatedBy"]["username"], "ben");
    folder.edit("web", "size", "medium");
    folder.wait_in_git("web", "size", "medium");

    let ended = json!({"status": {"phase": "Succeeded"}});
    client.patch(&format!("{pod}/status"), ended);
    folder.settle();
    folder.assert_data("web", json!({"color": "red", "size": "medium"}));
    folder.assert_data("db", json!({"size": "large"}));
    assert_eq!(folder.our_commits(), [USER, USER]);
}

#[test]
#[ignore = "suite argocd"]
fn an_application_set_must_turn_automated_sync_off_itself() {
    let folder = Folder::committed(&SUITE, Options::default());
    let (client, name) = (&SUITE.client, &folder.name);
    let argocd = ARGO_CD.get().unwrap();
    let _controller = argocd.start_application_sets(&client.kubectl).unwrap();
    let spec = json!({
        "generators": [{"list": {"elements": [{"name": name}]}}],
        "template": {"metadata": {"name": "{{name}}"}, "spec": application(&folder)},
    });
    client.create(APPLICATION_SET, NAMESPACE, name, json!({"spec": spec}));
    folder.wait_applied();

    folder.create_claim(name);
    folder.mirror();
    let claim = folder.claim_path();
    folder.wait_condition(&claim, "Configured", "False", "OwnedByApplicationSet");
    folder.stay_quiet();
    for state in folder.applier_history() {
        assert!(SUITE.applier.is_automatic(&state), "{state}");
        assert!(!state["metadata"].to_string().contains("gitops-reverser"));
    }

    let off = json!({"spec": {"template": SUITE.applier.switch(false)}});
    client.patch(&APPLICATION_SET.path(NAMESPACE, name), off);
    folder.wait("the template to reach the Application", || {
        ensure!(!SUITE.applier.is_automatic(&folder.applier()));
        Ok(())
    });
    client.request(&claim, "reconcile.configbutler.ai/requestedAt");
    folder.wait_condition(&claim, "Ready", "True", "");
    folder.push_value("db", "size", "large");
    folder.settle();
    folder.assert_data("db", json!({"size": "large"}));
    assert_eq!(held_by(&folder.applier()), None);
}
