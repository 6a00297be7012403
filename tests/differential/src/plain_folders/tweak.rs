//! Typical live changes: `kubectl set image`, `scale`, `label`, `annotate`, `edit` and `patch`.

use serde_json::{Map, Value, json};

use super::objects::{base64, container, image, number, port, rule, sentence, text, word};
use crate::change::Change;
use crate::rng::Rng;

/// A change of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tweak {
    Image,
    Replicas,
    Label,
    Unlabel,
    Annotate,
    Unannotate,
    DataValue,
    DataAdd,
    DataRemove,
    Variable,
    VariableAdd,
    VariableRemove,
    /// Adds an item to the kind's main list: a container, port, rule or pull secret.
    ItemAdd,
    /// Takes such an item out.
    ItemRemove,
    /// Changes a field of such an item.
    ItemField,
    /// Puts such items into another order.
    ItemOrder,
    /// Changes a kind-specific scalar.
    Scalar,
    /// Adds a field to `spec`.
    Field,
    /// Changes anything in a custom object.
    Anything,
}

impl Tweak {
    /// Every change.
    pub const ALL: [Self; 19] = [
        Self::Image,
        Self::Replicas,
        Self::Label,
        Self::Unlabel,
        Self::Annotate,
        Self::Unannotate,
        Self::DataValue,
        Self::DataAdd,
        Self::DataRemove,
        Self::Variable,
        Self::VariableAdd,
        Self::VariableRemove,
        Self::ItemAdd,
        Self::ItemRemove,
        Self::ItemField,
        Self::ItemOrder,
        Self::Scalar,
        Self::Field,
        Self::Anything,
    ];

    /// Returns `None` if the change does not apply to the object or has no effect.
    pub fn apply(self, value: &Value, rng: &mut Rng) -> Option<Value> {
        let mut changed = value.clone();
        self.change(&mut changed, rng)?;
        (changed != *value).then_some(changed)
    }

    fn change(self, value: &mut Value, rng: &mut Rng) -> Option<()> {
        match self {
            Self::Image => {
                let container = pick(containers(value)?, rng)?;
                *container.get_mut("image")? = image(rng).into();
            }
            Self::Replicas => {
                *value.pointer_mut("/spec/replicas")? = (50 + rng.below(40)).into();
            }
            Self::Label => set_metadata(value, "labels", word(rng), rng)?,
            Self::Annotate => set_metadata(value, "annotations", sentence(rng), rng)?,
            Self::Unlabel => unset_metadata(value, "labels", rng)?,
            Self::Unannotate => unset_metadata(value, "annotations", rng)?,
            Self::DataValue => {
                let secret = is_secret(value);
                let data = value.get_mut("data")?.as_object_mut()?;
                let key = some_key(data, rng)?;
                data[&key] = if secret {
                    base64(rng).into()
                } else {
                    text(rng)
                };
            }
            Self::DataAdd => {
                let secret = is_secret(value);
                let new = if secret {
                    base64(rng).into()
                } else {
                    text(rng)
                };
                let data = value.get_mut("data")?.as_object_mut()?;
                data.insert(format!("added-{}", rng.below(1000)), new);
            }
            Self::DataRemove => {
                let data = value.get_mut("data")?.as_object_mut()?;
                let key = (data.len() > 1).then(|| some_key(data, rng))??;
                data.remove(&key);
            }
            Self::Variable => {
                let variable = pick(variables(value, rng)?, rng)?;
                *variable.get_mut("value")? = text(rng);
            }
            Self::VariableAdd => {
                let new = json!({"name": format!("ADDED_{}", rng.below(1000)), "value": text(rng)});
                insert(variables(value, rng)?, new, rng);
            }
            Self::VariableRemove => {
                let variables = variables(value, rng)?;
                (variables.len() > 1).then(|| variables.remove(rng.below(variables.len())))?;
            }
            Self::ItemAdd => {
                let kind = value["kind"].as_str().unwrap_or_default().to_owned();
                let new = new_item(&kind, rng);
                insert(items(value)?, new, rng);
            }
            Self::ItemRemove => {
                let items = items(value)?;
                (items.len() > 1).then(|| items.remove(rng.below(items.len())))?;
            }
            Self::ItemField => change_item(pick(items(value)?, rng)?, rng)?,
            Self::ItemOrder => {
                let items = items(value)?;
                (items.len() > 1).then(|| items.rotate_left(1))?;
            }
            Self::Scalar => change_scalar(value, rng)?,
            Self::Field => {
                let spec = value.get_mut("spec")?.as_object_mut()?;
                spec.insert(format!("added{}", rng.below(1000)), sentence(rng).into());
            }
            Self::Anything => return change_anything(value, rng),
        }
        Some(())
    }
}

/// Changes an object in one to three ways.
pub fn tweaked(value: &Value, rng: &mut Rng) -> Option<Value> {
    let mut changed = value.clone();
    let mut left = 1 + rng.below(3);
    for _ in 0..60 {
        if let Some(next) = rng.one(&Tweak::ALL).apply(&changed, rng) {
            changed = next;
            left -= 1;
        }
        if left == 0 {
            return (changed != *value).then_some(changed);
        }
    }
    None
}

fn is_secret(value: &Value) -> bool {
    value["kind"]
        .as_str()
        .is_some_and(|kind| kind.ends_with("Secret"))
}

fn pick<'v>(items: &'v mut [Value], rng: &mut Rng) -> Option<&'v mut Value> {
    let at = rng.below(items.len());
    items.get_mut(at)
}

fn insert(items: &mut Vec<Value>, new: Value, rng: &mut Rng) {
    let at = rng.below(items.len() + 1);
    items.insert(at, new);
}

fn some_key(map: &Map<String, Value>, rng: &mut Rng) -> Option<String> {
    let keys: Vec<&String> = map.keys().collect();
    rng.pick(&keys).map(|key| (*key).clone())
}

fn containers(value: &mut Value) -> Option<&mut Vec<Value>> {
    let at = match value["kind"].as_str()? {
        "Deployment" | "StatefulSet" | "DaemonSet" | "ReplicationController" | "Rollout" => {
            "/spec/template/spec/containers"
        }
        "CronJob" => "/spec/jobTemplate/spec/template/spec/containers",
        _ => return None,
    };
    value.pointer_mut(at)?.as_array_mut()
}

fn variables<'v>(value: &'v mut Value, rng: &mut Rng) -> Option<&'v mut Vec<Value>> {
    pick(containers(value)?, rng)?
        .get_mut("env")?
        .as_array_mut()
}

/// Returns the list that matters most for the kind.
fn items(value: &mut Value) -> Option<&mut Vec<Value>> {
    let at = match value["kind"].as_str()? {
        "Service" => "/spec/ports",
        "ServiceAccount" => "/imagePullSecrets",
        "Ingress" => "/spec/rules",
        "ClusterRole" => "/rules",
        "Widget" | "Zone" => "/spec/parts",
        _ => return containers(value),
    };
    value.pointer_mut(at)?.as_array_mut()
}

fn new_item(kind: &str, rng: &mut Rng) -> Value {
    let name = word(rng);
    match kind {
        "Service" => port(&name, rng),
        "ServiceAccount" => json!({"name": name}),
        "Ingress" => rule(rng),
        "ClusterRole" => json!({"apiGroups": [""], "resources": [name], "verbs": ["get"]}),
        "Widget" | "Zone" => json!({"name": name, "weight": number(rng)}),
        _ => container(&name, rng),
    }
}

fn change_item(item: &mut Value, rng: &mut Rng) -> Option<()> {
    let map = item.as_object_mut()?;
    let (key, new) = if map.contains_key("targetPort") {
        ("targetPort", json!(30_001 + rng.below(30_000)))
    } else if map.contains_key("host") {
        ("host", json!(format!("{}.example.org", word(rng))))
    } else if map.contains_key("verbs") {
        ("verbs", json!(["get", word(rng)]))
    } else if map.contains_key("weight") {
        ("weight", json!(number(rng)))
    } else if map.contains_key("args") {
        ("args", json!([word(rng), word(rng)]))
    } else {
        ("name", json!(word(rng)))
    };
    map.insert(key.to_owned(), new);
    Some(())
}

fn change_scalar(value: &mut Value, rng: &mut Rng) -> Option<()> {
    let (at, new) = match value["kind"].as_str()? {
        "CronJob" => (
            "/spec/schedule",
            json!(format!("{} 3 * * *", rng.below(60))),
        ),
        "Ingress" => ("/spec/ingressClassName", json!(word(rng))),
        "Service" => ("/spec/selector/app", json!(word(rng))),
        "ServiceAccount" => ("/automountServiceAccountToken", json!(rng.once_in(2))),
        "Deployment" => ("/spec/template/spec/serviceAccountName", json!(word(rng))),
        "Widget" | "Zone" => match rng.below(3) {
            0 => ("/spec/title", text(rng)),
            1 => ("/spec/deep/er/mode", json!(number(rng))),
            _ => ("/spec/enabled", json!(rng.once_in(2))),
        },
        _ => return None,
    };
    *value.pointer_mut(at)? = new;
    Some(())
}

/// Changes any part of a custom object's spec. Results with nulls or empty collections are discarded.
fn change_anything(value: &mut Value, rng: &mut Rng) -> Option<()> {
    if !matches!(value["kind"].as_str()?, "Widget" | "Zone") {
        return None;
    }
    let changed = rng.one(&Change::ALL).apply(value.get("spec")?, rng)?;
    let means_something = changed.as_object().is_some_and(|spec| !spec.is_empty());
    if !means_something || holds_nothing(&changed) {
        return None;
    }
    value["spec"] = changed;
    Some(())
}

fn holds_nothing(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(items) => items.is_empty() || items.iter().any(holds_nothing),
        Value::Object(map) => map.is_empty() || map.values().any(holds_nothing),
        _ => false,
    }
}

fn set_metadata(value: &mut Value, map: &str, new: String, rng: &mut Rng) -> Option<()> {
    let metadata = value.get_mut("metadata")?.as_object_mut()?;
    let held = metadata.entry(map).or_insert_with(|| json!({}));
    let held = held.as_object_mut()?;
    let key = match some_key(held, rng) {
        Some(key) if rng.once_in(2) => key,
        _ => format!("example.com/added-{}", rng.below(1000)),
    };
    held.insert(key, new.into());
    Some(())
}

fn unset_metadata(value: &mut Value, map: &str, rng: &mut Rng) -> Option<()> {
    let metadata = value.get_mut("metadata")?.as_object_mut()?;
    let held = metadata.get_mut(map)?.as_object_mut()?;
    let key = some_key(held, rng)?;
    held.remove(&key);
    if held.is_empty() {
        metadata.remove(map);
    }
    Some(())
}
