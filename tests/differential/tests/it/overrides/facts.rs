//! The model: the fields of an environment's rendered objects, with list items named by `name`.

use std::collections::BTreeMap;

use serde_json::{Value, json};

pub(super) const WEB: &str = "web";
pub(super) const WORKER: &str = "worker";
pub(super) const IMAGE: &str = "example.com/till";
const CONTAINERS: &str = "/spec/template/spec/containers";

/// Each scalar by its path, such as `web/spec/template/spec/containers/app/image`.
pub(super) type Facts = BTreeMap<String, Value>;

pub(super) fn facts(objects: &[Value]) -> Facts {
    let mut facts = Facts::new();
    for object in objects {
        let name = object["metadata"]["name"].as_str().unwrap();
        gather(format!("{name}/spec"), &object["spec"], &mut facts);
    }
    facts
}

fn gather(path: String, value: &Value, facts: &mut Facts) {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            for (key, value) in fields {
                gather(format!("{path}/{key}"), value, facts);
            }
        }
        Value::Array(items) => {
            let is_env = path.ends_with("/env");
            for item in items {
                let mut path = format!("{path}/{}", item["name"].as_str().unwrap());
                // Of two variables with one name, the container gets the last.
                while !is_env && facts.contains_key(&format!("{path}/name")) {
                    path += " again";
                }
                gather(path, item, facts);
            }
        }
        Value::Null => {}
        _ => drop(facts.insert(path, value.clone())),
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Setting {
    Image,
    Memory,
    Variable(&'static str),
    Replicas,
}

/// A field that people change. Its values are made from numbers, and a higher number is a higher version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Field {
    pub(super) workload: &'static str,
    pub(super) container: String,
    pub(super) setting: Setting,
}

impl Field {
    pub(super) fn new(workload: &'static str, container: &str, setting: Setting) -> Self {
        Self {
            workload,
            container: container.to_owned(),
            setting,
        }
    }

    pub(super) fn value(&self, number: usize) -> Value {
        match self.setting {
            Setting::Image => format!("{IMAGE}:{}", tag(number)).into(),
            Setting::Memory => format!("{number}00Mi").into(),
            Setting::Variable(name) => format!("{}-{number}", name.to_lowercase()).into(),
            Setting::Replicas => number.into(),
        }
    }

    fn container_path(&self) -> String {
        format!("{}{CONTAINERS}/{}", self.workload, self.container)
    }

    pub(super) fn path(&self) -> String {
        let container = self.container_path();
        match self.setting {
            Setting::Image => format!("{container}/image"),
            Setting::Memory => format!("{container}/resources/limits/memory"),
            Setting::Variable(name) => format!("{container}/env/{name}/value"),
            Setting::Replicas => format!("{}/spec/replicas", self.workload),
        }
    }

    pub(super) fn get(&self, facts: &Facts) -> Option<Value> {
        facts.get(&self.path()).cloned()
    }

    /// Whether the object or container that has it is there.
    pub(super) fn has_owner(&self, facts: &Facts) -> bool {
        match self.setting {
            Setting::Replicas => self.get(facts).is_some(),
            _ => facts.contains_key(&format!("{}/name", self.container_path())),
        }
    }

    /// Sets it in the objects of an environment, or removes its variable. A new variable comes last.
    pub(super) fn set(&self, objects: &mut [Value], value: Option<Value>) -> Option<()> {
        let object = objects
            .iter_mut()
            .find(|it| it["metadata"]["name"] == self.workload)?;
        if self.setting == Setting::Replicas {
            object["spec"]["replicas"] = value?;
            return Some(());
        }
        let container = containers(object)
            .iter_mut()
            .find(|it| it["name"] == self.container)?;
        match self.setting {
            Setting::Image => container["image"] = value?,
            Setting::Memory => container["resources"]["limits"]["memory"] = value?,
            Setting::Variable(name) => {
                let variables = container["env"].as_array_mut()?;
                let position = variables.iter().rposition(|it| it["name"] == name);
                match (position, value) {
                    (Some(at), Some(value)) => variables[at]["value"] = value,
                    (Some(at), None) => drop(variables.remove(at)),
                    (None, value) => variables.push(json!({"name": name, "value": value?})),
                }
            }
            Setting::Replicas => {}
        }
        Some(())
    }
}

pub(super) fn tag(number: usize) -> String {
    format!("v1.{number}.0")
}

pub(super) fn containers(object: &mut Value) -> &mut Vec<Value> {
    object
        .pointer_mut(CONTAINERS)
        .unwrap()
        .as_array_mut()
        .unwrap()
}

/// Returns the paths at which two environments differ, with both values.
pub(super) fn differences(one: &Facts, other: &Facts) -> Vec<String> {
    let paths = one
        .keys()
        .chain(other.keys().filter(|it| !one.contains_key(*it)));
    let differing = paths.filter(|it| one.get(*it) != other.get(*it));
    let text = |facts: &Facts, path| {
        facts
            .get(path)
            .map_or("nothing".to_owned(), Value::to_string)
    };
    Vec::from_iter(differing.map(|it| format!("{it}: {} and {}", text(one, it), text(other, it))))
}
