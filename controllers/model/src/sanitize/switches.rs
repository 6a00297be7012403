//! Withholds what people set for a moment. No existing document gains such a field, and one that has it is still compared.

use serde_json::Value;

use super::metadata::strip;
use crate::object::{DesiredObject, LiveObject, WithheldField};

const FLUX_SWITCH: &str = "kustomize.toolkit.fluxcd.io/reconcile";

/// Annotations that ask a controller to do something once.
const TRIGGERS: &[&str] = &[
    // External Secrets
    "force-sync",
    "external-secrets.io/force-sync",
    // Flux
    "reconcile.fluxcd.io/forceAt",
    "reconcile.fluxcd.io/resetAt",
    // Rancher
    "cattle.io/timestamp",
    // CloudNativePG
    "cnpg.io/reloadedAt",
    // Strimzi
    "strimzi.io/manual-rolling-update",
    "strimzi.io/restart",
    "strimzi.io/restart-task",
];

/// Withholds the label or annotation with which people protect a hotfix from Flux. In Git, it would stop Flux for good.
pub(crate) fn withhold_flux_switch(live: &LiveObject, mut object: DesiredObject) -> DesiredObject {
    for map in ["labels", "annotations"] {
        let switch = metadata_text(live, map, FLUX_SWITCH);
        if switch.is_some_and(|text| text.eq_ignore_ascii_case("disabled")) {
            object = withhold_metadata(object, map, FLUX_SWITCH);
        }
    }
    object
}

/// Withholds the annotations that only trigger something, and what `flux suspend` sets.
pub(crate) fn withhold_triggers(live: &LiveObject, mut object: DesiredObject) -> DesiredObject {
    for key in TRIGGERS {
        if metadata_text(live, "annotations", key).is_some() {
            object = withhold_metadata(object, "annotations", key);
        }
    }
    if !live.served.type_id.group.ends_with(".toolkit.fluxcd.io") {
        return object;
    }

    let mut value = Value::Object(object.value());
    let spec = value.get_mut("spec").and_then(Value::as_object_mut);
    match spec.and_then(|spec| spec.remove("suspend")) {
        Some(suspend) => withhold(object, &["spec", "suspend"], suspend, &value),
        None => object,
    }
}

fn metadata_text<'a>(live: &'a LiveObject, map: &str, key: &str) -> Option<&'a str> {
    live.value.get("metadata")?[map][key].as_str()
}

fn withhold_metadata(object: DesiredObject, map: &str, key: &str) -> DesiredObject {
    let mut value = Value::Object(object.value());
    let Some(field) = value["metadata"][map].get(key).cloned() else {
        return object;
    };

    if let Some(metadata) = value["metadata"].as_object_mut() {
        strip(metadata, map, |other, _| other == key);
    }
    withhold(object, &["metadata", map, key], field, &value)
}

/// `rest` is the object's value without the field.
fn withhold(mut object: DesiredObject, path: &[&str], value: Value, rest: &Value) -> DesiredObject {
    let path = path.iter().map(|key| (*key).to_owned()).collect();
    object.withheld.push(WithheldField { path, value });
    object.with_value(rest)
}
