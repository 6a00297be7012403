//! The scenarios with Flux, and those that only Flux has.

use std::path::Path;
use std::sync::LazyLock;

use anyhow::ensure;
use e2e::chart::overlay;
use e2e::env::{GIT_PASSWORD, GIT_USER};
use serde_json::{Value, json};
use testkit::appliers::Flux;
use testkit::{Controllers, Forwarder};

use super::client::{Resource, SECRET, USER};
use super::folder::{Folder, Options};
use super::lifecycle::held_by;
use super::releases::Release;
use super::suite::Suite;
use super::tree::PATH;
use super::{Applier, Deploy, Kinds, Override, flux_builds, pull, secrets, transformations};

const NAMESPACE: &str = Flux::NAMESPACE;
const REQUESTED_AT: &str = "reconcile.fluxcd.io/requestedAt";
const GIT_REPOSITORY: Resource = Resource::new(
    "source.toolkit.fluxcd.io/v1",
    "GitRepository",
    "gitrepositories",
);
const KUSTOMIZATION: Resource = Resource::new(
    "kustomize.toolkit.fluxcd.io/v1",
    "Kustomization",
    "kustomizations",
);
const HELM_REPOSITORY: Resource = Resource::new(
    GIT_REPOSITORY.api_version,
    "HelmRepository",
    "helmrepositories",
);
const HELM_RELEASE: Resource =
    Resource::new("helm.toolkit.fluxcd.io/v2", "HelmRelease", "helmreleases");
const KINDS: Kinds = Kinds {
    tool: "Flux",
    claim: Resource::ours("FluxClaim", "fluxclaims"),
    reference: "kustomizationRef",
    applier: KUSTOMIZATION,
    namespace: NAMESPACE,
};

pub(super) static SUITE: LazyLock<Suite> = LazyLock::new(|| start(Controllers::Cluster));

pub(super) fn start(controllers: Controllers) -> Suite {
    Suite::start("flux", controllers, |env| {
        Box::new(Flux::start(&env.control_plane).unwrap())
    })
}

super::common_tests!(ignore = "suite flux");
super::tests! { ignore = "suite flux";
    secrets::edits_of_a_secret_on_both_sides_survive_and_leak_nowhere,
    secrets::a_reverted_edit_that_a_write_without_the_key_undoes_is_reported,
    flux_builds::previews_and_reviews_account_for_the_appliers_patches,
    flux_builds::a_folder_builds_without_its_last_document,
    pull::pull_writes_the_same_bytes_into_an_overlay_as_the_operator,
    pull::pull_takes_a_removal_but_does_not_revert_an_unapplied_commit,
    pull::the_root_stands_for_the_builds_that_flux_applies,
    pull::pull_neither_writes_nor_prints_substituted_values,
    triggers::a_changed_spec_or_variable_is_applied,
    triggers::a_dependency_is_awaited_and_the_interval_applies_again,
    transformations::substituted_values_and_chart_output_stay_out_of_git,
}

/// Creates the GitRepository. With an interval of an hour, only requests move it.
fn create_source(folder: &Folder) {
    let (client, name) = (&folder.suite.client, &folder.name);
    let mut secret = json!({"username": GIT_USER, "password": GIT_PASSWORD});
    if let Some(workload) = &folder.options.workload {
        secret["value"] = json!(workload.admin().text().unwrap());
    }
    client.create(SECRET, NAMESPACE, name, json!({"stringData": secret}));
    let spec = json!({"url": folder.url, "ref": {"branch": "main"}, "secretRef": {"name": name}, "interval": "1h"});
    client.create(GIT_REPOSITORY, NAMESPACE, name, json!({"spec": spec}));
    // A Kustomization that finds no artifact waits half a minute.
    let source = GIT_REPOSITORY.path(NAMESPACE, name);
    folder.wait_condition(&source, "Ready", "True", "");
}

fn kustomization(folder: &Folder, path: &str) -> Value {
    let source = json!({"kind": "GitRepository", "name": folder.name});
    json!({"spec": {"sourceRef": source, "path": path, "prune": true, "interval": "1h"}})
}

impl Applier for Flux {
    fn kinds(&self) -> &'static Kinds {
        &KINDS
    }

    fn logs(&self) -> &Path {
        self.logs()
    }

    fn create(&self, folder: &Folder) {
        create_source(folder);
        let mut fields = kustomization(folder, PATH);
        if folder.options.workload.is_some() {
            fields["spec"]["kubeConfig"] = json!({"secretRef": {"name": folder.name}});
        }
        let client = &folder.suite.client;
        client.create(KUSTOMIZATION, NAMESPACE, &folder.name, fields);
    }

    fn create_correcting(&self, folder: &Folder, name: &str, path: &str, overrides: &[Override]) {
        let client = &folder.suite.client;
        if client.lacks(&GIT_REPOSITORY.path(NAMESPACE, &folder.name)) {
            create_source(folder);
        }
        let mut fields = kustomization(folder, path);
        fields["spec"]["interval"] = json!("3s");
        for one in overrides {
            let spec = match one {
                Override::NamePrefix(prefix) => json!({"namePrefix": prefix}),
                Override::Namespace(namespace) => json!({"targetNamespace": namespace}),
                Override::Component(path) => json!({"components": [path]}),
                Override::Image { name, tag } => json!({"images": [{"name": name, "newTag": tag}]}),
                Override::Patches(patches) => json!({"patches": patches}),
                Override::Label { key, value } => {
                    json!({"commonMetadata": {"labels": {*key: value}}})
                }
            };
            fields = overlay(fields, &json!({"spec": spec}));
        }
        client.create(KUSTOMIZATION, NAMESPACE, name, fields);
    }

    fn removes_added_fields(&self) -> bool {
        true
    }

    fn set_path(&self, path: &str) -> Value {
        json!({"spec": {"path": path}})
    }

    fn refresh(&self, folder: &Folder) {
        let source = GIT_REPOSITORY.path(NAMESPACE, &folder.name);
        folder.suite.client.request(&source, REQUESTED_AT);
    }

    fn switch(&self, automatic: bool) -> Value {
        json!({"spec": {"suspend": !automatic}})
    }

    fn deploy(&self, folder: &Folder, what: Deploy) {
        let (commit, automatic) = match what {
            Deploy::Commit(commit) => (Some(commit), true),
            Deploy::Only(_) => (None, false),
            Deploy::Branch => (None, true),
        };
        let (client, source) = (
            &folder.suite.client,
            GIT_REPOSITORY.path(NAMESPACE, &folder.name),
        );
        client.patch(&source, json!({"spec": {"ref": {"commit": commit}}}));
        client.patch(&folder.applier_path(), self.switch(automatic));
    }

    fn is_automatic(&self, applier: &Value) -> bool {
        applier["spec"]["suspend"] != true
    }

    fn is_requested(&self, applier: &Value) -> bool {
        self.is_automatic(applier)
    }

    fn applied<'a>(&self, applier: &'a Value) -> Option<&'a str> {
        let revision = applier["status"]["lastAppliedRevision"].as_str()?;
        revision.strip_prefix("main@sha1:")
    }

    fn owns(&self, object: &Value) -> bool {
        object["metadata"]["labels"]["kustomize.toolkit.fluxcd.io/name"].is_string()
    }

    fn allow_replacement(&self, folder: &Folder, _: &mut Value) {
        let force = json!({"spec": {"force": true}});
        folder.suite.client.patch(&folder.applier_path(), force);
    }

    fn release(&self, folder: &Folder, release: &Release) -> Value {
        let source =
            json!({"kind": GIT_REPOSITORY.kind, "name": folder.name, "namespace": NAMESPACE});
        let mut chart = json!({"chart": release.chart, "sourceRef": source});
        if let Some(url) = release.repository {
            let fields = json!({"spec": {"url": url, "interval": "1h"}});
            folder
                .suite
                .client
                .create(HELM_REPOSITORY, NAMESPACE, &folder.name, fields);
            chart = overlay(
                chart,
                &json!({"version": "1.0.0", "sourceRef": {"kind": HELM_REPOSITORY.kind}}),
            );
        }
        // Without a kubelet nothing becomes ready.
        let action = json!({"disableWait": true, "disableOpenAPIValidation": true});
        let mode = if release.corrects_drift {
            "enabled"
        } else {
            "disabled"
        };
        let spec = json!({
            "interval": "10s", "driftDetection": {"mode": mode}, "install": action, "upgrade": action,
            "chart": {"spec": chart}, "values": release.values,
        });
        HELM_RELEASE.object(&folder.name, release.name, json!({"spec": spec}))
    }

    fn artifact_route(&self) -> Option<&Forwarder> {
        Some(&self.artifact_route)
    }
}

#[test]
#[ignore = "suite flux"]
fn a_field_added_during_an_apply_is_restored_after_flux_removes_it() {
    let folder = Folder::claimed(&SUITE, Options::default());
    let apply = folder.pause_an_apply();
    folder.edit("web", "shape", "round");
    folder.wait_in_git("web", "shape", "round");
    drop(apply);
    folder.wait_operations("Repair", 1);
    folder.settle();
    assert_eq!(folder.values_in_git("web", "shape"), ["", "round"]);
    assert_eq!(folder.our_commits(), [USER]);
}

#[test]
#[ignore = "suite flux"]
fn a_kustomization_resumed_by_hand_on_a_stale_artifact_is_suspended_and_repaired() {
    let folder = Folder::claimed(&SUITE, Options::default());
    folder.edit("web", "color", "red");
    folder.wait_in_git("web", "color", "red");
    let resume = SUITE.applier.switch(true);
    SUITE
        .client
        .patch_as("flux", &folder.applier_path(), resume);
    folder.wait_operations("Repair", 1);
    folder.settle();
    assert_eq!(folder.values_in_git("web", "color"), ["blue", "red"]);
    assert_eq!(folder.reasons(), ["", "Repair"]);
}

#[test]
#[ignore = "suite flux"]
fn a_suspend_that_a_parent_declares_is_reported_and_never_changed() {
    let folder = Folder::committed(&SUITE, Options::default());
    let mut child = KUSTOMIZATION.object(NAMESPACE, &folder.name, kustomization(&folder, PATH));
    child["spec"]["suspend"] = json!(false);
    {
        let (clone, text) = (folder.colleague.lock().unwrap(), child.to_string());
        clone.write("cluster/shop.yaml", &text).unwrap();
        clone.commit("Add the Kustomization").unwrap();
        clone.push().unwrap();
    }
    create_source(&folder);
    let (client, parent) = (&SUITE.client, format!("{}-parent", folder.name));
    let fields = kustomization(&folder, "cluster");
    client.create(KUSTOMIZATION, NAMESPACE, &parent, fields);
    folder.wait_applied();

    folder.create_claim(&folder.name);
    folder.mirror();
    let (claim, reason) = (folder.claim_path(), "SuspendOwnedElsewhere");
    let found = folder.wait_condition(&claim, "Configured", "False", reason);
    assert!(
        found["message"]
            .to_string()
            .contains("kustomize-controller")
    );
    folder.wait_condition(&folder.target_path(), "ApplierClaimReady", "False", reason);

    let parent = KUSTOMIZATION.path(NAMESPACE, &parent);
    client.request(&parent, REQUESTED_AT);
    folder.wait("the parent to apply again", || {
        ensure!(client.get(&parent)?["status"]["lastHandledReconcileAt"].is_string());
        Ok(())
    });
    client.request(&claim, "reconcile.configbutler.ai/requestedAt");
    folder.stay_quiet();
    let child = folder.applier();
    assert_eq!(child["metadata"]["generation"], 1);
    assert_eq!(held_by(&child), None);
}
