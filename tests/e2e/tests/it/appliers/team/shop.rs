//! The application that a team works on. No two of its objects have the same name.

use serde_json::{Value, json};

use super::secret;
use crate::appliers::client::{CONFIG_MAP, DEPLOYMENT, Resource, SECRET};
use crate::appliers::releases::{Release, values_pointer};

const SERVICE: Resource = Resource::new("v1", "Service", "services");
const STATEFUL_SET: Resource = Resource::new("apps/v1", "StatefulSet", "statefulsets");

/// The ConfigMaps that nobody deletes.
pub(super) const SETTINGS: [&str; 3] = ["web", "db", "flags"];
/// The ConfigMap that a chart renders, where there is an applier. Its values have the same `data`.
pub(crate) const PANEL: &str = "panel";
/// The start of the names of the ConfigMaps that come and go.
pub(super) const NOTE: &str = "note-";
pub(super) const IMAGE: &str = "spec.template.spec.containers.main.image";
/// The only item of `args` that changes. The list has no merge key, so it is one value.
pub(super) const ARGUMENT: &str = "spec.template.spec.containers.main.args.0";
/// The lines of a text, far enough apart to be merged.
pub(super) const LINES: [&str; 3] = ["data.text#a", "data.text#d", "data.text#g"];

pub(super) fn resource(name: &str) -> Resource {
    match name {
        "server" => DEPLOYMENT,
        "store" => STATEFUL_SET,
        "front" => SERVICE,
        secret::NAME => SECRET,
        _ => CONFIG_MAP,
    }
}

pub(crate) fn rules() -> Value {
    json!([
        {"apiGroups": [""], "resources": ["configmaps", "services", "persistentvolumeclaims"]},
        {"apiGroups": ["apps"], "resources": ["deployments", "statefulsets"]},
    ])
}

pub(crate) fn documents(namespace: &str) -> Vec<Value> {
    let workload = |name| {
        json!({"spec": {
            "replicas": 1,
            "selector": {"matchLabels": {"app": name}},
            "template": {
                "metadata": {"labels": {"app": name}},
                "spec": {"containers": [{"name": "main", "image": "first", "args": ["serve", "--verbose"]}]},
            },
        }})
    };
    let mut store = workload("store");
    // Without a kubelet no Pod becomes ready.
    store["spec"]["podManagementPolicy"] = json!("Parallel");
    store["spec"]["volumeClaimTemplates"] = json!([{
        "metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
    }]);
    let front = json!({"spec": {"clusterIP": "None", "selector": {"app": "server"}, "ports": [{"name": "http", "port": 80}]}});
    let text: String = ('a'..='g').flat_map(|key| [key, '=', key, '\n']).collect();
    let settings = json!({"data": {"color": "blue", "size": "small", "opt0": "zero", "opt1": "one", "text": text}});
    let notes = ["note-a", "note-b"].map(|name| (name, json!({"data": {"color": "white"}})));
    [
        ("server", workload("server")),
        ("store", store),
        ("front", front),
    ]
    .into_iter()
    .chain(SETTINGS.map(|name| (name, settings.clone())))
    .chain(notes)
    .map(|(name, fields)| resource(name).object(namespace, name, fields))
    .collect()
}

pub(in crate::appliers) fn release() -> Release<'static> {
    Release {
        name: PANEL,
        chart: e2e::releases::PANEL,
        values: json!({"data": {"color": "blue", "size": "small"}}),
        ..Release::default()
    }
}

/// Returns the object that people edit to change a document: for that of the release, the chart's output.
pub(super) fn rendered(document: Value) -> Value {
    match values_pointer(&document).and_then(|pointer| document.pointer(pointer)) {
        Some(values) => CONFIG_MAP.object("", PANEL, values.clone()),
        None => document,
    }
}

/// Returns the part of a document that has the fields of that object.
pub(super) fn source(document: &mut Value) -> &mut Value {
    let pointer = values_pointer(document).unwrap_or_default();
    document.pointer_mut(pointer).unwrap()
}

/// Returns a document as people write it, with a comment that must survive.
pub(super) fn file(document: &Value) -> String {
    format!(
        "# Ask the shop team.\n{}",
        serde_yaml::to_string(document).unwrap()
    )
}

/// Sets or removes a field, given in the form of [`Key::field`](testkit::oracle::record::Key::field).
pub(super) fn set(object: &mut Value, field: &str, value: Option<&str>) {
    let (step, rest) = field.split_once('.').unwrap_or((field, ""));
    if let Some(items) = object.as_array_mut() {
        match step.parse::<usize>() {
            Ok(index) => items[index] = json!(value.unwrap()),
            Err(_) => {
                let item = items.iter_mut().find(|item| item["name"] == step);
                set(item.unwrap(), rest, value);
            }
        }
    } else if !rest.is_empty() {
        set(&mut object[step], rest, value);
    } else if let Some((key, name)) = step.split_once('#') {
        let replace = |line: &str| match line.starts_with(name) {
            true => format!("{name}={}\n", value.unwrap()),
            false => format!("{line}\n"),
        };
        let lines = object[key].as_str().unwrap().lines();
        object[key] = json!(lines.map(replace).collect::<String>());
    } else if let Some(value) = value {
        object[step] = value.parse::<u64>().map_or(json!(value), Value::from);
    } else {
        object.as_object_mut().unwrap().remove(step);
    }
}
