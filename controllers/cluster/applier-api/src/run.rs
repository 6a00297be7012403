//! The runs of appliers, as `spec.keepLive` needs them: which commits a run applies, and how it has ended. Pure.

use deployed::spec::argocd::Application;
use deployed::spec::first;
use deployed::spec::flux_helm::HelmRelease;
use model::observation::Inventory;
use model::{ApplierOwner, CommitId, FolderPath, Millis, Namespace, RepoPath, ResourceId, TypeId};
use serde_json::Value;

use crate::client::{APPLICATION, HELM_RELEASE, KUSTOMIZATION, Reference, Resource, items, text};
use crate::operation::commit_of;
use crate::{argocd, describe, flux};

/// The current or last run of an applier.
#[derive(Debug, Clone)]
pub struct Run {
    pub owner: ApplierOwner,
    /// The commits that it applies; empty if it does not say.
    pub revisions: Vec<CommitId>,
    /// The files from which an Application reads Helm values by itself.
    pub values_files: Vec<RepoPath>,
    /// The folders of an Application's sources, where a chart has its own values.
    pub folders: Vec<FolderPath>,
}

/// An applier that was read.
#[derive(Debug, Clone)]
pub struct Status {
    pub applier: Reference,
    pub run: Run,
    /// Whether no run is under way or requested.
    pub is_idle: bool,
    /// Whether Argo CD finds the cluster equal to Git.
    pub is_synced: bool,
    /// Whether Flux reports that its last run has succeeded.
    pub is_ready: bool,
    /// Whether Flux has rolled a failed upgrade of a HelmRelease back, and has not tried again since.
    pub is_rolled_back: bool,
    /// Which objects its last run could not write.
    pub failure: Option<Failure>,
    /// Set for a HelmRelease whose runs write nothing unless they upgrade it: when the last upgrade began.
    pub upgraded_at: Option<Millis>,
    pub objects: Objects,
}

/// What an applier says about the objects that it could not write.
#[derive(Debug, Clone)]
pub enum Failure {
    Objects(Inventory),
    /// Flux and Helm name them only in their text.
    Kustomization(String),
    Helm(String),
}

/// The objects that an applier writes.
#[derive(Debug, Clone)]
pub enum Objects {
    Inventory(Inventory),
    /// Older versions of Flux record only the namespace of a release.
    Namespace(String),
}

impl Run {
    /// Returns whether objects of this type start runs.
    pub fn is_applier(type_id: &TypeId) -> bool {
        resource_of(type_id).is_some()
    }

    /// Returns the run that an update starts, also by a manual sync.
    pub fn started_by(type_id: &TypeId, old: &Value, new: &Value) -> Option<Self> {
        let resource = resource_of(type_id)?;
        let has_run = |applier: &Value| match resource {
            APPLICATION => !applier["operation"].is_null(),
            _ => progress(applier).is_some(),
        };
        let is_dry_run = new["operation"]["sync"]["dryRun"] == true;
        (has_run(new) && !has_run(old) && !is_dry_run).then(|| Self::of(resource, new))
    }

    /// Returns whether a commit reaches this applier only through the applier of its own document, so that the
    /// revisions of a run say nothing about it.
    pub fn gets_through_parent(&self, values_file: Option<&RepoPath>) -> bool {
        let reads = |file: &RepoPath| {
            let is_template = |chart: &FolderPath| {
                chart
                    .strip(file)
                    .is_some_and(|it| it.starts_with("templates/"))
            };
            self.values_files.contains(file)
                || self.folders.contains(&file.parent())
                || self.folders.iter().any(is_template)
        };
        match self.owner {
            ApplierOwner::HelmRelease { .. } => true,
            ApplierOwner::ArgoCd { .. } => values_file.is_some_and(|file| !reads(file)),
            // Only an edit of its own settings has such a file.
            ApplierOwner::Flux { .. } => values_file.is_some(),
            ApplierOwner::Manager { .. } => false,
        }
    }

    pub(crate) fn of(resource: Resource, applier: &Value) -> Self {
        let Reference {
            namespace, name, ..
        } = Reference::of(resource, applier);
        let of_flux = |owner, revisions| Self {
            owner,
            revisions,
            values_files: Vec::new(),
            folders: Vec::new(),
        };
        match resource {
            APPLICATION => Self::of_application(applier),
            HELM_RELEASE => of_flux(ApplierOwner::HelmRelease { namespace, name }, Vec::new()),
            _ => of_flux(
                ApplierOwner::Flux { namespace, name },
                Vec::from_iter(revision_of_kustomization(applier)),
            ),
        }
    }

    /// A comparison counts only if it leaves nothing to sync, because an earlier sync may still be writing.
    fn of_application(object: &Value) -> Self {
        let (application, status) = (Application::read(object), &object["status"]);
        let sync = if !object["operation"].is_null() {
            &object["operation"]["sync"]
        } else if status["sync"]["status"] == "Synced" && !argocd::is_busy(object) {
            &status["sync"]
        } else {
            &status["operationState"]["syncResult"]
        };

        let folders = application
            .sources()
            .filter_map(|(_, source)| FolderPath::root().resolve(source.path.as_deref()?));
        let revisions = items(&sync["revisions"]).chain([&sync["revision"]]);
        Self {
            owner: application.owner(),
            revisions: revisions.filter_map(text).filter_map(commit_of).collect(),
            values_files: application.values_files().map(|it| it.path).collect(),
            folders: folders.collect(),
        }
    }
}

impl Status {
    pub fn of(applier: &Reference, object: &Value) -> Self {
        let status = &object["status"];
        let is_application = applier.resource == APPLICATION;
        let is_flux_idle = || {
            progress(object).is_none()
                && flux::is_handled(object)
                && status["observedGeneration"] == object["metadata"]["generation"]
        };
        let has_failed = flux::ready(object).is_some_and(|ready| ready["status"] == "False");

        Self {
            applier: applier.clone(),
            run: Run::of(applier.resource, object),
            is_idle: match is_application {
                true => !argocd::is_busy(object),
                // A generation that fails is not always recorded as observed.
                false => is_flux_idle() || (has_failed && progress(object).is_none()),
            },
            is_synced: is_application && status["sync"]["status"] == "Synced",
            is_ready: flux::ready(object).is_some_and(|ready| ready["status"] == "True"),
            is_rolled_back: has_failed && items(&status["conditions"]).any(is_rollback),
            failure: failure(applier.resource, object),
            upgraded_at: upgraded_at(object).filter(|_| applier.resource == HELM_RELEASE),
            objects: Objects::of(applier.resource, object),
        }
    }

    /// Returns whether a write of this object has failed. A workload that does not become ready is no such failure.
    pub fn has_failed_on(&self, id: &ResourceId, kind: &str) -> bool {
        let (namespace, name) = (
            id.namespace.as_ref().map_or("", Namespace::as_str),
            &id.name,
        );
        match &self.failure {
            None => false,
            Some(Failure::Objects(objects)) => objects.contains(id, kind),
            Some(Failure::Kustomization(text)) => {
                // One kind may be the end of another, as with Service and VirtualService.
                let object = format!("{kind}/{namespace}/{name} ");
                let mut starts = text.match_indices(&object).map(|(start, _)| start);
                starts.any(|start| !text[..start].ends_with(char::is_alphanumeric))
            }
            Some(Failure::Helm(text)) => {
                let is_patch = text.contains(&format!("\"{name}\" with kind {kind}:"));
                // A server-side apply prints `NAMESPACE/NAME VERSION, Kind=KIND`.
                let object = format!("{namespace}/{name} ");
                let mut applies = text.split(&object).skip(1);
                let has_kind =
                    |rest: &str| rest.split([' ', ':']).nth(1) == Some(&format!("Kind={kind}"));
                is_patch || applies.any(has_kind)
            }
        }
    }

    /// Returns whether it writes an object. Anybody can label an object, so its mark alone never suffices.
    pub fn applies(&self, id: &ResourceId, kind: &str) -> bool {
        match &self.objects {
            Objects::Inventory(inventory) => inventory.contains(id, kind),
            Objects::Namespace(namespace) => id
                .namespace
                .as_ref()
                .is_some_and(|own| own.as_str() == namespace),
        }
    }
}

impl Objects {
    fn of(resource: Resource, applier: &Value) -> Self {
        if resource == APPLICATION {
            let compared = Vec::from_iter(items(&applier["status"]["resources"]).cloned());
            return Self::Inventory(describe::argocd_inventory(&compared, &Value::Null));
        }
        match describe::flux_inventory(applier) {
            None if resource == HELM_RELEASE => {
                let HelmRelease { metadata, spec, .. } = HelmRelease::read(applier);
                let namespace = first(&[&spec.target_namespace]).unwrap_or(&metadata.namespace);
                Self::Namespace(namespace.to_owned())
            }
            inventory => Self::Inventory(inventory.unwrap_or_default()),
        }
    }
}

fn resource_of(type_id: &TypeId) -> Option<Resource> {
    [KUSTOMIZATION, HELM_RELEASE, APPLICATION]
        .into_iter()
        .find(|resource| resource.is(type_id))
}

/// Returns the condition that Flux has while it runs.
fn progress(applier: &Value) -> Option<&Value> {
    items(&applier["status"]["conditions"]).find(|condition| {
        condition["type"] == "Reconciling" && condition["reason"] == "Progressing"
    })
}

fn is_rollback(condition: &Value) -> bool {
    condition["type"] == "Remediated" && condition["reason"] == "RollbackSucceeded"
}

/// At the start of a run, only the message has the revision.
fn revision_of_kustomization(kustomization: &Value) -> Option<CommitId> {
    match progress(kustomization) {
        Some(progress) => text(&progress["message"])?.split(' ').find_map(commit_of),
        None => flux::last_attempted(kustomization),
    }
}

/// Neither a source that cannot be read nor a failed health check counts.
fn failure(resource: Resource, applier: &Value) -> Option<Failure> {
    let status = &applier["status"];
    if resource == APPLICATION {
        let results = items(&status["operationState"]["syncResult"]["resources"]);
        let failed = results.filter(|result| result["status"] == "SyncFailed");
        return Some(Failure::Objects(
            failed.map(describe::argocd_entry).collect(),
        ));
    }
    let is_failure = |condition: &&Value| {
        condition["status"] == "False"
            && ["ReconciliationFailed", "UpgradeFailed"]
                .iter()
                .any(|reason| condition["reason"] == *reason)
    };
    let failed = items(&status["conditions"]).find(is_failure);
    let message = text(&failed.filter(|_| progress(applier).is_none())?["message"])?.to_owned();
    Some(match resource {
        HELM_RELEASE => Failure::Helm(message),
        _ => Failure::Kustomization(message),
    })
}

fn upgraded_at(release: &Value) -> Option<Millis> {
    let corrects_drift = release["spec"]["driftDetection"]["mode"] == "enabled";
    let deployed = text(&release["status"]["history"][0]["lastDeployed"])?;
    model::time::parse_timestamp(deployed)
        .filter(|_| !corrects_drift && !flux::is_suspended(release))
}

#[cfg(test)]
mod tests {
    use model::ObjectName;
    use serde_json::json;

    use super::*;

    const COMMIT: &str = "4f2c4f2c4f2c4f2c4f2c4f2c4f2c4f2c4f2c4f2c";
    const LATER: &str = "9a1b9a1b9a1b9a1b9a1b9a1b9a1b9a1b9a1b9a1b";

    fn settings(namespace: &str) -> ResourceId {
        ResourceId {
            type_id: TypeId::new("", "configmaps"),
            namespace: Namespace::new(namespace).ok(),
            name: ObjectName::new("settings").unwrap(),
        }
    }

    fn flux(reason: Option<&str>) -> Value {
        let message =
            format!("Fetching manifests for revision main@sha1:{COMMIT} with a timeout of 1m");
        let conditions = reason
            .map(|reason| json!({"type": "Reconciling", "reason": reason, "message": message}));
        json!({
            "metadata": {"namespace": "shop", "name": "web"},
            "status": {"conditions": Vec::from_iter(conditions)},
        })
    }

    fn status_of(resource: Resource, object: &Value) -> Status {
        Status::of(&Reference::of(resource, object), object)
    }

    #[test]
    fn flux_starts_a_run_only_by_adding_its_progress() {
        let type_id = TypeId::new("kustomize.toolkit.fluxcd.io", "kustomizations");
        let started = |old, new| Run::started_by(&type_id, &flux(old), &flux(new));

        assert_eq!(
            started(None, Some("Progressing")).unwrap().revisions[0].as_str(),
            COMMIT
        );
        assert!(started(Some("ProgressingWithRetry"), Some("Progressing")).is_some());
        assert!(started(Some("Progressing"), Some("Progressing")).is_none());
        assert!(started(Some("Progressing"), Some("ProgressingWithRetry")).is_none());
        assert!(started(Some("Progressing"), None).is_none());
    }

    #[test]
    fn a_manual_sync_is_a_run_unless_it_is_a_dry_run() {
        let started = |sync: Value| {
            let operation = json!({"initiatedBy": {"username": "ada"}, "sync": sync});
            let type_id = TypeId::new("argoproj.io", "applications");
            Run::started_by(&type_id, &json!({}), &json!({"operation": operation}))
        };
        assert_eq!(
            started(json!({"revision": COMMIT}))
                .unwrap()
                .revisions
                .len(),
            1
        );
        assert!(
            started(json!({"revision": "HEAD"}))
                .unwrap()
                .revisions
                .is_empty()
        );
        assert!(started(json!({"revision": COMMIT, "dryRun": true})).is_none());
    }

    #[test]
    fn a_comparison_names_the_revision_only_once_nothing_is_left_to_sync() {
        for (compared, phase, expected) in [
            ("Synced", "Succeeded", LATER),
            ("Synced", "Running", COMMIT),
            ("OutOfSync", "Succeeded", COMMIT),
        ] {
            let application = json!({"status": {
                "sync": {"status": compared, "revision": LATER},
                "operationState": {"phase": phase, "syncResult": {"revision": COMMIT}},
            }});
            let run = status_of(APPLICATION, &application).run;
            assert_eq!(run.revisions[0].as_str(), expected, "{compared} {phase}");
        }
    }

    #[test]
    fn only_a_failed_write_of_the_object_itself_counts() {
        let (run, upgrade) = ("ReconciliationFailed", "UpgradeFailed");
        #[rustfmt::skip]
        let cases = [
            (KUSTOMIZATION, run, "ConfigMap/shop/settings dry-run failed", true),
            (KUSTOMIZATION, run, "ConfigMap/shop/settings-2 dry-run failed", false),
            (KUSTOMIZATION, run, "Service/shop/settings dry-run failed", false),
            (KUSTOMIZATION, run, "RemoteConfigMap/shop/settings dry-run failed", false),
            (KUSTOMIZATION, "HealthCheckFailed", "waiting for ConfigMap/shop/settings status", false),
            (HELM_RELEASE, upgrade, r#"cannot patch "settings" with kind ConfigMap: it is invalid"#, true),
            (HELM_RELEASE, upgrade, "apply failed for object shop/settings /v1, Kind=ConfigMap: it is invalid", true),
            (HELM_RELEASE, upgrade, "for release shop/settings with chart web: object shop/settings /v1, Kind=Service: no", false),
            (HELM_RELEASE, upgrade, "for release shop/settings with chart web: waiting for [ConfigMap/shop/settings status: 'InProgress']", false),
        ];
        for (resource, reason, message, expected) in cases {
            let ready =
                json!({"type": "Ready", "status": "False", "reason": reason, "message": message});
            let status = status_of(resource, &json!({"status": {"conditions": [ready]}}));
            assert_eq!(
                status.has_failed_on(&settings("shop"), "ConfigMap"),
                expected,
                "{message}"
            );
        }

        let result = |kind, status| json!({"kind": kind, "namespace": "shop", "name": "settings", "status": status});
        let resources = [
            result("ConfigMap", "Synced"),
            result("Service", "SyncFailed"),
        ];
        let application =
            json!({"status": {"operationState": {"syncResult": {"resources": resources}}}});
        let status = status_of(APPLICATION, &application);
        assert_eq!(
            ["ConfigMap", "Service"].map(|kind| status.has_failed_on(&settings("shop"), kind)),
            [false, true]
        );
    }

    #[test]
    fn a_release_without_an_inventory_applies_only_objects_in_its_namespace() {
        let status = status_of(HELM_RELEASE, &flux(None));
        assert!(status.applies(&settings("shop"), "ConfigMap"));
        assert!(!status.applies(&settings("tenant"), "ConfigMap"));
    }
}
