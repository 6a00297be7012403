//! Removes server-managed metadata from objects of every kind.

use serde_json::{Map, Value};

use crate::object::{LAST_APPLIED_ANNOTATIONS, WithheldField};

/// Metadata that only the server writes. A document that holds one of these keeps it untouched.
pub const SERVER_OWNED_METADATA: &[&str] = &[
    "uid",
    "resourceVersion",
    "generation",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "selfLink",
    "managedFields",
    "ownerReferences",
    "generateName",
];

/// Prefixes of controller bookkeeping labels.
const LABEL_PREFIXES: &[&str] = &["kro.run/", "applyset.kubernetes.io/"];
/// Keys of controller bookkeeping labels.
const LABEL_KEYS: &[&str] = &[
    // Flux's other labels, such as `prune: disabled`, are set by people.
    "kustomize.toolkit.fluxcd.io/name",
    "kustomize.toolkit.fluxcd.io/namespace",
    "kustomize.toolkit.fluxcd.io/checksum",
    "argocd.argoproj.io/instance",
    "helm.toolkit.fluxcd.io/name",
    "helm.toolkit.fluxcd.io/namespace",
    "kubernetes.io/metadata.name",
];
/// Prefixes of controller bookkeeping annotations. `meta.helm.sh/` is kept: without it, Helm refuses to upgrade a
/// release that was restored from Git.
const ANNOTATION_PREFIXES: &[&str] = &[
    "kubectl.kubernetes.io/",
    "control-plane.alpha.kubernetes.io/",
    "deployment.kubernetes.io/",
    "applyset.kubernetes.io/",
    "pv.kubernetes.io/",
];
/// Keys of controller bookkeeping annotations. Flux annotations that users set (`prune`, `ssa`, `reconcile`, `force`,
/// `substitute`) are kept.
const ANNOTATION_KEYS: &[&str] = &[
    "kustomize.toolkit.fluxcd.io/name",
    "kustomize.toolkit.fluxcd.io/namespace",
    "kustomize.toolkit.fluxcd.io/checksum",
    "reconcile.fluxcd.io/requestedAt",
    // Kustomize's `buildMetadata`.
    "config.kubernetes.io/origin",
    "alpha.config.kubernetes.io/transformations",
    crate::applier::HELD_BY_ANNOTATION,
    super::OMITTED_ANNOTATION,
    "argocd.argoproj.io/refresh",
    "argocd.argoproj.io/tracking-id",
    "argocd.argoproj.io/installation-id",
    // The status of an autoscaler in `autoscaling/v1`. `metrics` and `behavior` beside them are its spec.
    "autoscaling.alpha.kubernetes.io/conditions",
    "autoscaling.alpha.kubernetes.io/current-metrics",
    "kcp.io/cluster",
    "cloud.google.com/neg-status",
    "batch.kubernetes.io/job-tracking",
    "deprecated.daemonset.template.generation",
    "volume.kubernetes.io/selected-node",
    "volume.kubernetes.io/storage-provisioner",
    "volume.beta.kubernetes.io/storage-provisioner",
];

/// Returns whether a label is a controller's bookkeeping, so it never reaches Git.
pub fn is_bookkeeping_label(key: &str) -> bool {
    LABEL_KEYS.contains(&key) || LABEL_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
}

/// Returns whether an annotation is a controller's bookkeeping, so it never reaches Git.
pub fn is_bookkeeping_annotation(key: &str) -> bool {
    ANNOTATION_KEYS.contains(&key)
        || LAST_APPLIED_ANNOTATIONS.contains(&key)
        || ANNOTATION_PREFIXES
            .iter()
            .any(|prefix| key.starts_with(prefix))
}

/// Removes server-owned fields and bookkeeping. Finalizers are withheld: users may set them, so they are still compared
/// if a document contains them.
pub(super) fn clean(value: &mut Map<String, Value>, withheld: &mut Vec<WithheldField>) {
    let Some(metadata) = value.get_mut("metadata").and_then(Value::as_object_mut) else {
        return;
    };
    for key in SERVER_OWNED_METADATA {
        metadata.remove(*key);
    }
    if let Some(finalizers) = metadata.remove("finalizers") {
        withheld.push(WithheldField {
            path: vec!["metadata".to_owned(), "finalizers".to_owned()],
            value: finalizers,
        });
    }
    strip(metadata, "labels", |key, _| is_bookkeeping_label(key));
    strip(metadata, "annotations", |key, _| {
        is_bookkeeping_annotation(key)
    });
    for (key, below) in value {
        if key != "metadata" {
            clean_templates(below);
        }
    }
}

/// Removes the null `creationTimestamp` that older clients and servers write into templates.
fn clean_templates(value: &mut Value) {
    match value {
        Value::Object(map) => {
            let emptied = match map.get_mut("metadata") {
                Some(Value::Object(metadata))
                    if metadata.get("creationTimestamp") == Some(&Value::Null) =>
                {
                    metadata.remove("creationTimestamp");
                    metadata.is_empty()
                }
                _ => false,
            };
            if emptied {
                map.remove("metadata");
            }
            map.values_mut().for_each(clean_templates);
        }
        Value::Array(items) => items.iter_mut().for_each(clean_templates),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Removes the matching entries, and the map itself once it is empty.
pub(super) fn strip(
    metadata: &mut Map<String, Value>,
    map: &str,
    mut matches: impl FnMut(&str, &Value) -> bool,
) {
    let empty = match metadata.get_mut(map) {
        None => false,
        Some(Value::Object(entries)) => {
            entries.retain(|key, value| !matches(key, value));
            entries.is_empty()
        }
        Some(_) => true,
    };
    if empty {
        metadata.remove(map);
    }
}
