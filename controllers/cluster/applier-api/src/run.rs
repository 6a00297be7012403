//! Recognizes the write with which an applier starts a run. Each gives up if that write is denied. Pure.

use deployed::spec::argocd::Application;
use deployed::spec::first;
use deployed::spec::flux_helm::HelmRelease;
use model::observation::Inventory;
use model::{ApplierOwner, CommitId, ResourceId, TypeId};
use serde_json::Value;

use crate::client::{APPLICATION, HELM_RELEASE, KUSTOMIZATION, Reference, items, text};
use crate::operation::commit_of;
use crate::{describe, flux};

/// How a denial begins. Argo CD copies it into a condition, which is no failure of the Application.
pub const DENIAL: &str = "GitOps Reverser holds this run";

/// A run that is about to start.
#[derive(Debug, Clone)]
pub struct Run {
    pub applier: Reference,
    pub owner: ApplierOwner,
    pub objects: Objects,
    /// The commits that it would apply; empty if it does not say.
    pub revisions: Vec<CommitId>,
    /// The Kustomizations that it has just been waiting for.
    pub dependencies: Vec<Reference>,
}

/// The objects that a run may revert.
#[derive(Debug, Clone)]
pub enum Objects {
    Inventory(Inventory),
    /// Older versions of Flux record only the namespace of a release.
    Namespace(String),
}

impl Run {
    /// Returns whether objects of this type start runs.
    pub fn is_applier(type_id: &TypeId) -> bool {
        [KUSTOMIZATION, HELM_RELEASE, APPLICATION]
            .iter()
            .any(|resource| resource.is(type_id))
    }

    /// Returns the run that an update starts. A manual sync is none, nor is a write that changes more.
    pub fn started_by(type_id: &TypeId, old: &Value, new: &Value) -> Option<Self> {
        let run = if KUSTOMIZATION.is(type_id) {
            Self::of_kustomization(old, new)
        } else if HELM_RELEASE.is(type_id) {
            Self::of_release(old, new)
        } else if APPLICATION.is(type_id) {
            Self::of_application(old, new)
        } else {
            None
        }?;

        let changes_more = old["metadata"]["finalizers"] != new["metadata"]["finalizers"]
            || without_defaults(&old["spec"]) != without_defaults(&new["spec"]);
        (!changes_more && !describe::is_terminating(new)).then_some(run)
    }

    /// Returns whether it applies an object. Anybody can label an object, so its `mark` alone never suffices.
    pub fn applies(&self, id: &ResourceId, kind: &str, mark: Option<&ApplierOwner>) -> bool {
        match &self.objects {
            Objects::Inventory(inventory) => inventory.contains(id, kind),
            Objects::Namespace(namespace) => {
                id.namespace
                    .as_ref()
                    .is_some_and(|own| own.as_str() == namespace)
                    && mark.is_none_or(|mark| *mark == self.owner)
            }
        }
    }

    fn of_kustomization(old: &Value, new: &Value) -> Option<Self> {
        let progress = added_progress(old, new)?;
        let applier = Reference::of(KUSTOMIZATION, new);
        // Only the message has the revision. Without it, the run waits until the fetch is confirmed.
        let words = text(&progress["message"]).unwrap_or_default().split(' ');

        let has_waited =
            flux::ready(old).is_some_and(|ready| ready["reason"] == "DependencyNotReady");
        let dependencies = items(&new["spec"]["dependsOn"]).filter(|_| has_waited);
        let dependency = |named: &Value| Reference {
            resource: KUSTOMIZATION,
            namespace: text(&named["namespace"])
                .unwrap_or(&applier.namespace)
                .to_owned(),
            name: text(&named["name"]).unwrap_or_default().to_owned(),
        };
        Some(Self {
            owner: ApplierOwner::Flux {
                namespace: applier.namespace.clone(),
                name: applier.name.clone(),
            },
            objects: Objects::Inventory(describe::flux_inventory(new).unwrap_or_default()),
            revisions: words.filter_map(commit_of).collect(),
            dependencies: dependencies.map(dependency).collect(),
            applier,
        })
    }

    fn of_release(old: &Value, new: &Value) -> Option<Self> {
        let is_local = new["spec"]["kubeConfig"].is_null();
        added_progress(old, new).filter(|_| is_local)?;

        let HelmRelease { metadata, spec, .. } = HelmRelease::read(new);
        let namespace = first(&[&spec.target_namespace]).unwrap_or(&metadata.namespace);
        Some(Self {
            applier: Reference::of(HELM_RELEASE, new),
            objects: describe::flux_inventory(new).map_or_else(
                || Objects::Namespace(namespace.to_owned()),
                Objects::Inventory,
            ),
            owner: ApplierOwner::HelmRelease {
                namespace: metadata.namespace,
                name: metadata.name,
            },
            revisions: Vec::new(),
            dependencies: Vec::new(),
        })
    }

    fn of_application(old: &Value, new: &Value) -> Option<Self> {
        let operation = &new["operation"];
        if !old["operation"].is_null() || operation["initiatedBy"]["automated"] != true {
            return None;
        }

        let sync = &operation["sync"];
        let revisions = items(&sync["revisions"]).chain([&sync["revision"]]);
        let compared = new["status"]["resources"].as_array()?;
        Some(Self {
            applier: Reference::of(APPLICATION, new),
            owner: Application::read(new).owner(),
            objects: Objects::Inventory(describe::argocd_inventory(compared, &Value::Null)),
            revisions: revisions.filter_map(text).filter_map(commit_of).collect(),
            dependencies: Vec::new(),
        })
    }
}

/// Returns whether a condition of an Application reports our denial.
pub(crate) fn is_denial(condition: &Value) -> bool {
    text(&condition["message"]).is_some_and(|message| message.contains(DENIAL))
}

/// Returns the condition that starts a run of Flux. While the old object has it, the writes record an apply.
fn added_progress<'a>(old: &Value, new: &'a Value) -> Option<&'a Value> {
    fn progress(object: &Value) -> Option<&Value> {
        items(&object["status"]["conditions"]).find(|condition| {
            condition["type"] == "Reconciling" && condition["reason"] == "Progressing"
        })
    }
    progress(new).filter(|_| progress(old).is_none())
}

/// Argo CD writes the whole Application through its Go types, which drop and add empty values.
fn without_defaults(value: &Value) -> Value {
    let reduced: Value = match value {
        Value::Array(items) => items.iter().map(without_defaults).collect(),
        Value::Object(fields) => {
            let reduced = fields
                .iter()
                .map(|(key, field)| (key.clone(), without_defaults(field)));
            reduced.filter(|(_, field)| !field.is_null()).collect()
        }
        scalar => scalar.clone(),
    };
    let is_empty = match &reduced {
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        scalar => *scalar == false || *scalar == 0 || *scalar == "",
    };
    if is_empty { Value::Null } else { reduced }
}

#[cfg(test)]
mod tests {
    use model::{ApplierKind, Namespace, ObjectName};
    use serde_json::json;

    use super::*;

    const COMMIT: &str = "4f2c4f2c4f2c4f2c4f2c4f2c4f2c4f2c4f2c4f2c";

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

    fn application() -> Value {
        json!({
            "metadata": {"namespace": "argocd", "name": "web"},
            "spec": {"syncPolicy": {"automated": {"prune": false, "selfHeal": true}}},
            "status": {"resources": [{"kind": "ConfigMap", "namespace": "shop", "name": "settings"}]},
        })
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
    fn a_release_without_an_inventory_applies_only_its_own_objects_in_its_namespace() {
        let type_id = TypeId::new("helm.toolkit.fluxcd.io", "helmreleases");
        let run = Run::started_by(&type_id, &flux(None), &flux(Some("Progressing"))).unwrap();
        let neighbour = ApplierOwner::HelmRelease {
            namespace: "shop".to_owned(),
            name: "cache".to_owned(),
        };

        assert!(run.applies(&settings("shop"), "ConfigMap", Some(&run.owner)));
        assert!(!run.applies(&settings("shop"), "ConfigMap", Some(&neighbour)));
        assert!(!run.applies(&settings("tenant"), "ConfigMap", Some(&run.owner)));
    }

    #[test]
    fn only_an_automated_sync_that_changes_nothing_else_is_a_run() {
        let started = |change: fn(&mut Value)| {
            let mut new = application();
            new["operation"] =
                json!({"initiatedBy": {"automated": true}, "sync": {"revision": COMMIT}});
            change(&mut new);
            Run::started_by(
                &TypeId::new("argoproj.io", "applications"),
                &application(),
                &new,
            )
        };

        let run = started(|new| new["spec"]["syncPolicy"]["automated"] = json!({"selfHeal": true}))
            .unwrap();
        assert!(run.applies(&settings("shop"), "ConfigMap", None));
        assert!(!run.applies(&settings("tenant"), "ConfigMap", Some(&run.owner)));

        assert!(
            started(|new| new["operation"]["initiatedBy"] = json!({"username": "ada"})).is_none()
        );
        assert!(started(|new| new["spec"]["project"] = "other".into()).is_none());
        assert!(started(|new| new["metadata"]["finalizers"] = json!(["a"])).is_none());
        assert!(started(|new| new["metadata"]["deletionTimestamp"] = "now".into()).is_none());
    }

    #[test]
    fn a_denied_sync_is_no_failure() {
        let mut denied = application();
        let message =
            format!("admission webhook denied the request: {DENIAL} until the commit is fetched");
        denied["status"]["conditions"] = json!([{"type": "SyncError", "message": message}]);
        assert_eq!(describe::is_failing(ApplierKind::ArgoCd, &denied), None);
    }
}
