//! Which differences between two states of an object are valid only together.

use model::FieldPath;
use model::fields::{diff_by_name, may_replace};
use serde_json::Value;

/// Maps whose entries are valid without each other.
pub(super) const INDEPENDENT: [&str; 4] = ["metadata", "labels", "annotations", "data"];

/// Returns the differences, joining those that are invalid alone: the parts of a new probe, or `valueFrom` and the
/// `value` that it replaces.
pub fn units(old: &Value, new: &Value) -> Vec<FieldPath> {
    let comes_or_goes = |field: &FieldPath| {
        let is_map = matches!(
            (field.get(old), field.get(new)),
            (None, Some(Value::Object(_))) | (Some(Value::Object(_)), None)
        );
        is_map && !field.key().is_some_and(|key| INDEPENDENT.contains(&key))
    };
    let widen = |field: &FieldPath| {
        ancestors(field)
            .filter(comes_or_goes)
            .last()
            .unwrap_or_else(|| field.clone())
    };
    let mut fields: Vec<_> = diff_by_name(old, new)
        .iter()
        .filter(|field| !yaml::same(at(old, field), at(new, field)))
        .map(widen)
        .collect();

    // The fields of a spec or a container are too many to stand and fall together.
    let is_small = |parent: &FieldPath| {
        parent.parent().is_some()
            && parent.key() != Some("spec")
            && at(old, parent).get("image").is_none()
    };
    let is_replaced = |removed: &&FieldPath| {
        fields
            .iter()
            .any(|added| added != *removed && may_replace(old, new, added, removed))
    };
    let parents: Vec<_> = fields
        .iter()
        .filter(is_replaced)
        .filter_map(FieldPath::parent)
        .filter(is_small)
        .collect();

    // A request must not pass its limit.
    let resources_with = |key| {
        Vec::from_iter(
            fields
                .iter()
                .flat_map(ancestors)
                .filter(|ancestor| ancestor.key() == Some(key))
                .filter_map(|ancestor| ancestor.parent()),
        )
    };
    let (mut resources, limited) = (resources_with("requests"), resources_with("limits"));
    resources.retain(|parent| limited.contains(parent));

    fields.extend(parents.into_iter().chain(resources));
    fields.sort();
    fields.dedup_by(|inner, outer| inner.starts_with(outer));
    fields
}

/// Returns the volumes, ports and variables that a workload names and lacks.
pub fn dangling_references(object: &Value) -> Vec<String> {
    let spec = object
        .pointer("/spec/jobTemplate/spec")
        .unwrap_or(&object["spec"]);
    let pod = spec.pointer("/template/spec").unwrap_or(spec);
    let claims = items(&spec["volumeClaimTemplates"])
        .iter()
        .map(|claim| &claim["metadata"]);
    let names: Vec<_> = claims
        .chain(items(&pod["volumes"]))
        .map(|volume| &volume["name"])
        .collect();
    let containers = items(&pod["containers"])
        .iter()
        .chain(items(&pod["initContainers"]));

    let absent = |container: &Value| {
        let text = container.to_string();
        let lacks = |list: &str, name: &str| {
            items(&container[list])
                .iter()
                .all(|item| item["name"] != name)
        };
        let mounts = items(&container["volumeMounts"])
            .iter()
            .filter(|mount| !names.contains(&&mount["name"]));
        let probes =
            ["livenessProbe", "readinessProbe", "startupProbe"].map(|probe| &container[probe]);
        let ports = probes
            .iter()
            .flat_map(|probe| ["httpGet", "tcpSocket"].map(|key| probe[key]["port"].as_str()))
            .flatten();
        let variables = text
            .split("$(")
            .skip(1)
            .filter_map(|rest| Some(rest.split_once(')')?.0));
        let absent = mounts
            .filter_map(|mount| mount["name"].as_str())
            .chain(ports.filter(|port| lacks("ports", port)))
            .chain(variables.filter(|variable| lacks("env", variable)));
        Vec::from_iter(absent.map(str::to_owned))
    };
    containers.flat_map(absent).collect()
}

fn at<'a>(object: &'a Value, field: &FieldPath) -> &'a Value {
    field.get(object).unwrap_or(&Value::Null)
}

fn ancestors(field: &FieldPath) -> impl Iterator<Item = FieldPath> {
    std::iter::successors(Some(field.clone()), FieldPath::parent)
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}
