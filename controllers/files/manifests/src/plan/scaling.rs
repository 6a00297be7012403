//! Decides who set a replica count for which the API server recorded no field manager.
//!
//! That happens to every scale of a workload that was applied server-side without `replicas`. The count is an
//! autoscaler's until it is shown to be a person's: by the author of the change, or because no autoscaler targets it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Author, DesiredObject, FieldPath, ResourceId, ServedType, TypeId};
use serde_json::Value;

use super::generations::ListLive;
use super::{Decision, Intent, Outcome};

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
        if object.has_unowned_replicas() && is_scaled(object) {
            *object = Arc::new(object.scaled_by_hand());
        }
    }
}

fn is_scaled(object: &DesiredObject) -> bool {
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
    let served = ServedType {
        type_id: TypeId::new("autoscaling", "horizontalpodautoscalers"),
        version: "v2".to_owned(),
        kind: "HorizontalPodAutoscaler".to_owned(),
        namespaced: true,
        sensitive: false,
    };
    let mut autoscalers = BTreeMap::new();
    let mut intents = intents.to_vec();
    let mut has_changed = false;
    for object in intents.iter_mut().flat_map(Intent::objects_mut) {
        let id = object.id();
        let matters = match object.changed_fields() {
            None => differing.contains(id),
            Some(_) => is_scaled(object) && (differing.contains(id) || left_out.contains(id)),
        };
        if !matters || !object.has_unowned_replicas() {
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
            .is_ok_and(|all| !all.iter().any(|one| targets(one, object)))
        {
            *object = Arc::new(object.scaled_by_hand());
            has_changed = true;
        }
    }
    has_changed.then_some(intents)
}

fn targets(autoscaler: &DesiredObject, workload: &DesiredObject) -> bool {
    let autoscaler = Value::Object(autoscaler.value());
    let target = &autoscaler["spec"]["scaleTargetRef"];
    target["kind"] == *workload.served().kind && target["name"] == workload.id().name.as_str()
}
