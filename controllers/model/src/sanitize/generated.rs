//! Distinguishes generated objects from hand-written ones, for types that have both.

use serde_json::{Map, Value};

use super::managers::{Step, is_control_plane, owners};
use super::metadata::{is_bookkeeping_annotation, is_bookkeeping_label};
use crate::object::{LeftOut, LiveObject};
use crate::resource::{ResourceId, TypeId};

/// Returns whether [`left_out_by_wildcard`] can leave out objects of this type.
pub fn has_generated_objects(type_id: &TypeId) -> bool {
    type_id.group.is_empty()
        && matches!(
            &*type_id.resource,
            "serviceaccounts" | "persistentvolumeclaims"
        )
}

/// Returns why `resources: ["*"]` leaves out an object that a rule naming its type would mirror.
pub fn left_out_by_wildcard(live: &LiveObject) -> Option<LeftOut> {
    let metadata = live.value.get("metadata")?.as_object()?;
    let type_id = &live.served.type_id;
    let what = match (&*type_id.group, &*type_id.resource) {
        ("", "serviceaccounts") if is_untouched_default_account(live, metadata) => {
            "default ServiceAccount of a namespace"
        }
        ("", "persistentvolumeclaims") if is_stateful_set_claim(metadata) => {
            "claim of a StatefulSet"
        }
        _ => return None,
    };
    Some(LeftOut::ClusterGenerated {
        what: what.to_owned(),
        protects_document: true,
    })
}

/// `secrets` does not count as an edit: token controllers fill it in.
fn is_untouched_default_account(live: &LiveObject, metadata: &Map<String, Value>) -> bool {
    let only_bookkeeping = |map: &str, is_bookkeeping: fn(&str) -> bool| {
        let entries = metadata.get(map).and_then(Value::as_object);
        entries.is_none_or(|entries| entries.keys().all(|key| is_bookkeeping(key)))
    };
    metadata.get("name").is_some_and(|name| name == "default")
        && !live.value.contains_key("imagePullSecrets")
        && !live.value.contains_key("automountServiceAccountToken")
        && only_bookkeeping("labels", is_bookkeeping_label)
        && only_bookkeeping("annotations", is_bookkeeping_annotation)
}

/// Such a claim has no owner reference by default. Access modes are required and immutable, so their manager
/// created the claim.
fn is_stateful_set_claim(metadata: &Map<String, Value>) -> bool {
    let creators = owners(metadata, &[Step::Field("spec"), Step::Field("accessModes")]);
    !creators.is_empty() && creators.into_iter().all(is_control_plane)
}

/// The manager of the addresses decides. Without one, the marks of the endpoints controller do; before
/// Kubernetes 1.33 it leaves none on the empty Endpoints of a Service without Pods.
pub(super) fn is_generated_endpoints(live: &LiveObject, metadata: &Map<String, Value>) -> bool {
    let writers = owners(metadata, &[Step::Field("subsets")]);
    if !writers.is_empty() {
        return writers.into_iter().all(is_control_plane);
    }
    let is_empty = !live.value.contains_key("subsets");
    entry(metadata, "labels", "endpoints.kubernetes.io/managed-by") == Some("endpoint-controller")
        || entry(
            metadata,
            "annotations",
            "endpoints.kubernetes.io/last-change-trigger-time",
        )
        .is_some()
        || (is_empty && owners(metadata, &[]).into_iter().all(is_control_plane))
}

/// The API server's own slice, `default/kubernetes`, has no `managed-by` label.
pub(super) fn is_generated_slice(id: &ResourceId, metadata: &Map<String, Value>) -> bool {
    let in_default = id
        .namespace
        .as_ref()
        .is_some_and(|namespace| namespace.as_str() == "default");
    (in_default && id.name.as_str() == "kubernetes")
        || matches!(
            entry(metadata, "labels", "endpointslice.kubernetes.io/managed-by"),
            Some("endpointslice-controller.k8s.io" | "endpointslicemirroring-controller.k8s.io")
        )
}

fn entry<'a>(metadata: &'a Map<String, Value>, map: &str, key: &str) -> Option<&'a str> {
    metadata.get(map)?.get(key)?.as_str()
}
