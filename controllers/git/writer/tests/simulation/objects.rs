//! Objects as flat maps, and their documents.
//!
//! [`WEB`] is a Deployment with the keys `image`, `args` (a list, separated by spaces) and `env.NAME`, where
//! `env.NAME2` is a second item of that name. Every other object
//! is a ConfigMap, whose keys are those of its `data`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{ServedType, TypeId};
use serde_json::{Map, Value, json};

pub(crate) type Data = BTreeMap<String, String>;
pub(crate) type Objects = BTreeMap<String, Data>;

pub(crate) const NAMESPACE: &str = "team-a";
pub(crate) const APP: &str = "app";
pub(crate) const WEB: &str = "web";

pub(crate) fn data(entries: &[(&str, &str)]) -> Data {
    let entries = entries.iter();
    entries
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

pub(crate) fn served(name: &str) -> Arc<ServedType> {
    let (type_id, kind) = match name {
        WEB => (TypeId::new("apps", "deployments"), "Deployment"),
        _ => (TypeId::new("", "configmaps"), "ConfigMap"),
    };
    Arc::new(ServedType {
        type_id,
        version: "v1".to_owned(),
        kind: kind.to_owned(),
        namespaced: true,
        sensitive: false,
    })
}

pub(crate) fn document(name: &str, data: &Data) -> Value {
    let metadata = json!({"name": name, "namespace": NAMESPACE});
    if name != WEB {
        let mut document = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
        if !data.is_empty() {
            document["data"] = json!(data);
        }
        return document;
    }

    let (mut container, mut variables) = (json!({"name": "main"}), Vec::new());
    for (key, value) in data {
        match key.strip_prefix("env.") {
            Some(name) => {
                variables.push(json!({"name": name.trim_end_matches('2'), "value": value}));
            }
            None if key == "args" => container[key] = value.split(' ').collect(),
            None => container[key] = json!(value),
        }
    }
    if !variables.is_empty() {
        container["env"] = variables.into();
    }
    let spec = json!({"template": {"spec": {"containers": [container]}}});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec})
}

/// The inverse of [`document`].
pub(crate) fn data_of(document: &Value) -> Data {
    let Some(container) = document.pointer("/spec/template/spec/containers/0") else {
        return texts(&document["data"]).collect();
    };

    let variables = container["env"].as_array().into_iter().flatten();
    let mut names = BTreeSet::new();
    let variables = variables.map(|item| {
        let name = text(&item["name"]);
        let end = if names.insert(name.clone()) { "" } else { "2" };
        (format!("env.{name}{end}"), text(&item["value"]))
    });
    let others = texts(container).filter(|(key, _)| key != "name" && key != "env");
    others.chain(variables).collect()
}

/// Returns the entries of a map, each value as a text.
pub(crate) fn texts(map: &Value) -> impl Iterator<Item = (String, String)> {
    let entries = map.as_object().into_iter().flatten();
    entries
        .filter(|(_, value)| !value.is_null())
        .map(|(key, value)| (key.clone(), text(value)))
}

/// Returns the `fieldsV1` of a manager that owns these keys.
pub(crate) fn field_set(name: &str, keys: &[String]) -> Value {
    let mut set = Value::Object(Map::new());
    for key in keys {
        if name != WEB {
            set["f:data"][format!("f:{key}")] = json!({});
            continue;
        }

        let container =
            &mut set["f:spec"]["f:template"]["f:spec"]["f:containers"][r#"k:{"name":"main"}"#];
        match key.strip_prefix("env.") {
            Some(name) => {
                let name = name.trim_end_matches('2');
                container["f:env"][format!(r#"k:{{"name":"{name}"}}"#)] =
                    json!({".": {}, "f:name": {}, "f:value": {}});
            }
            None => container[format!("f:{key}")] = json!({}),
        }
    }
    set
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => Vec::from_iter(items.iter().map(text)).join(" "),
        other => other.to_string(),
    }
}
