//! The label that keeps the changes of an object out of a folder that people own.

use serde_json::{Map, Value};

use crate::{
    Actor, FieldName, FieldPath, Leftover, Refusal, RefusalCode, RefusalScope, ResourceId,
};

/// It is a label, because `kubectl rollout undo` restores annotations. Its value does not matter.
pub const LABEL: &str = "configbutler.ai/paused";
/// Flux removes the fields of managers whose names start with `kubectl`.
pub const FIELD_MANAGER: &str = "gitops-reverser-pause";

/// Returns whether a live object has the label.
pub fn has_label(object: &Map<String, Value>) -> bool {
    object
        .get("metadata")
        .is_some_and(|metadata| metadata["labels"][LABEL].is_string())
}

/// Returns the report about the values that an object got while it was paused.
pub fn refusal(id: &ResourceId) -> Refusal {
    let scope = id.namespace.as_ref().map(|name| format!(" -n {name}"));
    Refusal {
        code: RefusalCode::Paused,
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: None,
        actor: Actor::Author,
        message: "the object has values from a pause, which are not written".to_owned(),
        remedy: format!(
            "undo them or, to keep them, run kubectl reverser pull {}/{}{}",
            id.type_id,
            id.name,
            scope.unwrap_or_default()
        ),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

impl Leftover {
    /// Returns the mark of a field, in its display form, that was changed during a pause.
    pub fn from_pause(id: &ResourceId, field: impl Into<FieldName>) -> Self {
        Self {
            object: id.clone(),
            field: field.into(),
            kept_by: crate::applier::KeptBy::Pause,
        }
    }
}

const SEPARATORS: [char; 4] = ['\n', ' ', ',', ';'];

/// Returns whether an edit of a value may leave some of it as it is.
pub fn has_parts(value: &Value) -> bool {
    value.is_array() || value.as_str().is_some_and(|text| text.contains(SEPARATORS))
}

/// Returns the scalars of a value, each after its keys. A text counts as its lines, and a single line as its words.
pub fn parts(value: &Value) -> Vec<String> {
    match value {
        Value::Array(items) => items.iter().flat_map(parts).collect(),
        Value::Object(fields) if !fields.is_empty() => fields
            .iter()
            .flat_map(|(key, below)| {
                parts(below)
                    .into_iter()
                    .map(move |part| format!("{key}.{part}"))
            })
            .collect(),
        Value::String(text) if text.contains('\n') => text.lines().map(str::to_owned).collect(),
        Value::String(text) => text.split(SEPARATORS).map(str::to_owned).collect(),
        scalar => vec![scalar.to_string()],
    }
}

/// Keys whose values the API server validates together.
const COUPLED: [&[&str]; 4] = [
    &["volumes", "volumeMounts", "volumeDevices"],
    &["minReplicas", "maxReplicas"],
    &["minAvailable", "maxUnavailable", "maxSurge"],
    &["hostNetwork", "hostPort"],
];

/// Returns whether a field of a live object may be invalid without the value of a marked one, which Git lacks.
pub fn may_depend(field: &FieldPath, live: &Value, name: &FieldName) -> bool {
    let (path, mark) = (field.to_string(), name.as_str());
    let is_in = |keys: &[&str], text: &str| text.split(['.', '[']).any(|step| keys.contains(&step));
    let is_coupled = |keys: &&[&str]| {
        is_in(keys, mark)
            && (is_in(keys, &path) || field.get(live).is_some_and(|value| has_key(value, keys)))
    };
    let is_chosen = mark
        .strip_suffix("type")
        .filter(|parent| !is_in(&["data", "labels", "annotations"], parent))
        .is_some_and(|parent| {
            parent.len() > 1 && parent.ends_with('.') && path.starts_with(parent)
        });
    // A request may not exceed the limit of its resource and container.
    let is_bounded = [(".limits", ".requests"), (".requests", ".limits")]
        .iter()
        .any(|(own, other)| FieldName::from(mark.replace(own, other)).overlaps(field));

    !name.overlaps(field) && (is_chosen || is_bounded || COUPLED.iter().any(is_coupled))
}

fn has_key(value: &Value, keys: &[&str]) -> bool {
    match value {
        Value::Object(fields) => fields
            .iter()
            .any(|(key, below)| keys.contains(&key.as_str()) || has_key(below, keys)),
        Value::Array(items) => items.iter().any(|item| has_key(item, keys)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_depends_on_its_type_and_on_what_it_is_validated_with() {
        let live = serde_json::json!({"sidecar": {"volumeMounts": []}});
        for (field, mark, depends) in [
            (
                &["spec", "volumeMounts"][..],
                r#".spec.volumes[name="v"]"#,
                true,
            ),
            (&["sidecar"], ".spec.volumes", true),
            (&["spec", "externalTrafficPolicy"], ".spec.type", true),
            (
                &["resources", "requests", "cpu"],
                ".resources.limits.cpu",
                true,
            ),
            (
                &["resources", "limits", "cpu"],
                ".resources.limits.cpu",
                false,
            ),
            (
                &["resources", "requests", "cpu"],
                ".resources.limits.memory",
                false,
            ),
            (
                &["metadata", "labels", "team"],
                ".metadata.labels.type",
                false,
            ),
            (&["spec", "replicas"], ".spec.strategy.type", false),
            (&["spec", "image"], ".spec.command", false),
        ] {
            assert_eq!(
                may_depend(&FieldPath::of_keys(field), &live, &mark.into()),
                depends,
                "{mark}"
            );
        }
    }
}
