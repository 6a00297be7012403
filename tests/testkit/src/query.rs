//! Translates a plain `kubectl get` into one HTTP request, and the response into kubectl's JSON output.

use serde_json::{Value, json};
use url::form_urlencoded::byte_serialize;

/// A read of one object or one list.
#[derive(Debug)]
pub(crate) struct Query<'a> {
    pub(crate) resource: &'a str,
    name: Option<&'a str>,
    /// Absent for all namespaces.
    namespace: Option<&'a str>,
    field_selector: Option<&'a str>,
}

/// A resource in its preferred version.
#[derive(Clone, Debug)]
pub(crate) struct Resource {
    api_version: String,
    kind: String,
    plural: String,
    is_namespaced: bool,
}

impl<'a> Query<'a> {
    /// Reads `get TYPE[/NAME] [NAME] [-n NAMESPACE | -A] [--field-selector=...]`, and returns nothing for anything else.
    pub(crate) fn parse(arguments: &[&'a str]) -> Option<Self> {
        let (mut namespace, mut is_all, mut field_selector) = ("default", false, None);
        let (mut words, mut arguments) = (Vec::new(), arguments.iter().copied());
        while let Some(argument) = arguments.next() {
            match argument {
                "-n" => namespace = arguments.next()?,
                "-A" => is_all = true,
                flag if flag.starts_with('-') => {
                    field_selector = Some(flag.strip_prefix("--field-selector=")?);
                }
                word if word.contains([',', '%', '?', '#', ' ']) => return None,
                word => words.extend(word.split('/')),
            }
        }
        let (resource, name) = match words[..] {
            ["get", resource] => (resource, None),
            ["get", resource, name] => (resource, Some(name)),
            _ => return None,
        };
        Some(Self {
            resource,
            name,
            namespace: (!is_all).then_some(namespace),
            field_selector,
        })
    }

    pub(crate) fn path(&self, resource: &Resource) -> String {
        let root = if resource.api_version.contains('/') {
            "/apis"
        } else {
            "/api"
        };
        let mut segments = vec![root, &resource.api_version];
        if let Some(namespace) = self.namespace.filter(|_| resource.is_namespaced) {
            segments.extend(["namespaces", namespace]);
        }
        segments.push(&resource.plural);
        segments.extend(self.name);
        let mut path = segments.join("/");
        if let Some(selector) = self.field_selector {
            path.push_str("?fieldSelector=");
            path.extend(byte_serialize(selector.as_bytes()));
        }
        path
    }

    /// Gives list items their type and hides `managedFields`, as kubectl does.
    pub(crate) fn output(&self, resource: &Resource, response: Value) -> Value {
        let printed = |mut object: Value| {
            object["apiVersion"] = json!(resource.api_version);
            object["kind"] = json!(resource.kind);
            if let Some(metadata) = object["metadata"].as_object_mut() {
                metadata.remove("managedFields");
            }
            object
        };
        if self.name.is_some() {
            return printed(response);
        }
        let mut list =
            json!({"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": ""}});
        list["items"] = items(&response["items"]).cloned().map(printed).collect();
        list
    }
}

impl Resource {
    /// Finds a plural, singular or short name in an aggregated discovery document, which is in order of preference.
    pub(crate) fn find(groups: &Value, name: &str) -> Option<Self> {
        let is_named = |resource: &&Value| {
            let names = [&resource["resource"], &resource["singularResource"]];
            items(&resource["shortNames"])
                .chain(names)
                .any(|it| it == name)
        };
        items(&groups["items"]).find_map(|group| {
            let preferred = &group["versions"][0];
            let resource = items(&preferred["resources"]).find(is_named)?;
            let version = preferred["version"].as_str()?;
            Some(Self {
                api_version: match group["metadata"]["name"].as_str() {
                    Some(group) => format!("{group}/{version}"),
                    None => version.to_owned(),
                },
                kind: resource["responseKind"]["kind"].as_str()?.to_owned(),
                plural: resource["resource"].as_str()?.to_owned(),
                is_namespaced: resource["scope"] == "Namespaced",
            })
        })
    }
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}
