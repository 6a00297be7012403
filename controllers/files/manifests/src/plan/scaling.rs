//! Decides who set a replica count for which the API server recorded no field manager.
//!
//! That happens to every scale of a workload that was applied server-side without `replicas`. The count is an
//! autoscaler's until it is shown to be a person's: by the author of the change, or because no autoscaler targets it.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Author, DesiredObject, Edit, FieldPath, Namespace, ResourceId, ServedType, TypeId};
use serde_json::Value;

use super::builds::generations::ListLive;
use super::desired_changes::{DesiredChange, named};
use super::{Decision, Intent, Outcome, Policy, Scaled, refuse};

fn replicas() -> FieldPath {
    FieldPath::of_keys(&["spec", "replicas"])
}

/// Has the replica counts written that a known person changed. Where the changed fields are unknown, the person may have
/// edited something else.
pub fn accept_scaling_by(author: &Author, intents: &mut [Intent]) {
    if !matches!(author, Author::Actor(user) if !user.username.starts_with("system:")) {
        return;
    }
    for object in intents.iter_mut().flat_map(Intent::objects_mut) {
        if object.has_unmanaged_replicas() && is_scaled(object) {
            *object = Arc::new(object.map_object(|live| live.scaled_by_hand()));
        }
    }
}

fn is_scaled(object: &Edit) -> bool {
    object
        .changed_fields()
        .is_some_and(|fields| fields.contains(&replicas()))
}

/// Asks the cluster about the replica counts that a plan left alone. If some have no autoscaler, returns the intents to
/// plan again with. A count stays unwritten if the autoscalers cannot be listed.
pub fn with_manual_scaling(
    intents: &[Intent],
    outcome: &Outcome,
    list: &mut ListLive<'_>,
) -> Option<Vec<Intent>> {
    let differing: BTreeSet<&ResourceId> = outcome.scaled.iter().map(|one| &one.id).collect();
    let left_out = outcome
        .decisions
        .iter()
        .filter(|one| matches!(one.decision, Decision::LeftOut { .. }));
    let left_out: BTreeSet<&ResourceId> = left_out.map(|one| &one.id).collect();
    if differing.is_empty() && left_out.is_empty() {
        return None;
    }
    let served = autoscaler_type();
    let mut autoscalers = BTreeMap::new();
    let mut intents = intents.to_vec();
    let mut has_changed = false;
    for object in intents.iter_mut().flat_map(Intent::objects_mut) {
        let id = object.id();
        let matters = match object.changed_fields() {
            None => differing.contains(id),
            Some(_) => is_scaled(object) && (differing.contains(id) || left_out.contains(id)),
        };
        if !matters || !object.has_unmanaged_replicas() {
            continue;
        }
        let listed =
            autoscalers
                .entry(id.namespace.clone())
                .or_insert_with(|| match &id.namespace {
                    Some(namespace) => list(&served, Some(namespace), None),
                    None => Ok(Vec::new()),
                });
        if listed
            .as_ref()
            .is_ok_and(|all| !all.iter().any(|one| scales(one, object)))
        {
            *object = Arc::new(object.map_object(|live| live.scaled_by_hand()));
            has_changed = true;
        }
    }
    has_changed.then_some(intents)
}

/// Reports the replica counts that a plan left alone only because the autoscalers of their namespace are unknown.
pub fn report_unknown_scaling(
    intents: &[Intent],
    policy: &Policy,
    outcome: &mut Outcome,
    is_unknown: impl Fn(&Namespace) -> bool,
) {
    let changes = LazyCell::new(|| named(intents));
    for Scaled { id, path, .. } in &outcome.scaled {
        if id.namespace.as_ref().is_some_and(&is_unknown)
            && let Some(DesiredChange::Upsert(object)) = changes.get(id)
            && object.has_unmanaged_replicas()
            && (object.changed_fields().is_none() || is_scaled(object))
        {
            let refusal = refuse::autoscalers_unknown(id, path);
            outcome
                .differences
                .of(object, policy)
                .omit(replicas(), refusal);
        }
    }
}

/// Returns the type of the autoscalers that are asked about.
pub fn autoscaler_type() -> ServedType {
    ServedType {
        type_id: TypeId::new("autoscaling", "horizontalpodautoscalers"),
        version: "v2".to_owned(),
        kind: "HorizontalPodAutoscaler".to_owned(),
        namespaced: true,
        sensitive: false,
    }
}

/// Whether an autoscaler targets a workload.
pub fn scales(autoscaler: &DesiredObject, workload: &DesiredObject) -> bool {
    let autoscaler = Value::Object(autoscaler.value());
    let target = &autoscaler["spec"]["scaleTargetRef"];
    target["kind"] == *workload.served().kind && target["name"] == workload.id().name.as_str()
}
