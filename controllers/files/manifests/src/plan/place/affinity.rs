//! How strongly a new object belongs to an application.

use serde_json::Value;

/// The labels that name an application.
pub(in crate::plan) const APP_LABELS: [&str; 2] = ["app", "app.kubernetes.io/name"];

/// What connects an object with those of one application. The strongest evidence comes first, and compares as greater.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Affinity {
    is_referred_to: bool,
    has_same_label: bool,
    selects: bool,
    refers: bool,
}

impl std::ops::BitOr for Affinity {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self {
            is_referred_to: self.is_referred_to || other.is_referred_to,
            has_same_label: self.has_same_label || other.has_same_label,
            selects: self.selects || other.selects,
            refers: self.refers || other.refers,
        }
    }
}

impl Affinity {
    /// Compares a new object with the objects of one application.
    pub fn of(
        object: &Value,
        application: impl IntoIterator<Item = impl std::borrow::Borrow<Value>>,
    ) -> Self {
        let (name, labels) = (&object["metadata"]["name"], &object["metadata"]["labels"]);
        let mut affinity = Self::default();
        for other in application {
            let other = other.borrow();
            let metadata = &other["metadata"];
            affinity.is_referred_to |= metadata["name"] == *name || refers_to(other, name);
            // Many workloads have the label only on their Pods.
            let others_labels = [
                &metadata["labels"],
                &other["spec"]["template"]["metadata"]["labels"],
            ];
            affinity.has_same_label |= APP_LABELS.iter().any(|key| {
                labels[key].is_string()
                    && others_labels
                        .iter()
                        .any(|others| labels[key] == others[key])
            });
            affinity.selects |= selects(object, other);
            affinity.refers |= refers_to(object, &metadata["name"]);
        }
        affinity
    }
}

/// Whether an object runs Pods, or installs a chart that does.
pub(in crate::plan) fn is_workload(object: &Value) -> bool {
    let has_template = |key: &&str| object["spec"].get(key).is_some();
    ["template", "jobTemplate"].iter().any(has_template) || object["kind"] == "HelmRelease"
}

/// Whether a value has the name in a field such as `secretName` or `configMapRef.name`.
fn refers_to(value: &Value, name: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(|item| refers_to(item, name)),
        Value::Object(fields) => fields.iter().any(|(key, below)| {
            let is_reference =
                key.ends_with("Ref") || matches!(key.as_str(), "configMap" | "secret" | "service");
            (key.ends_with("Name") && below == name)
                || (is_reference && below["name"] == *name)
                || refers_to(below, name)
        }),
        _ => false,
    }
}

/// Whether an object's selector matches the Pods of a workload.
fn selects(object: &Value, workload: &Value) -> bool {
    let spec = &object["spec"];
    let selector = spec.get("podSelector").unwrap_or(&spec["selector"]);
    let wanted = selector.get("matchLabels").unwrap_or(selector).as_object();
    let labels = &workload["spec"]["template"]["metadata"]["labels"];
    wanted.is_some_and(|wanted| {
        !wanted.is_empty() && wanted.iter().all(|(key, text)| labels[key] == *text)
    })
}
