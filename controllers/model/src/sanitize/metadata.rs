//! Removes server-managed metadata from objects of every kind.

use serde_json::{Map, Value};

use crate::capture::controllers::is_listed;
use crate::object::{LAST_APPLIED_ANNOTATIONS, WithheldField};

/// Metadata that only the server writes. A document that holds one of these keeps it untouched.
pub const SERVER_OWNED_METADATA: &[&str] = &[
    "uid",
    "resourceVersion",
    "generation",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "selfLink",
    "managedFields",
    "ownerReferences",
    "generateName",
];

/// Returns whether a label is a controller's bookkeeping, so it never reaches Git.
pub fn is_bookkeeping_label(key: &str) -> bool {
    is_listed(|it| it.labels, key)
}

/// Returns whether an annotation is a controller's bookkeeping, so it never reaches Git.
pub fn is_bookkeeping_annotation(key: &str) -> bool {
    LAST_APPLIED_ANNOTATIONS.contains(&key) || is_listed(|it| it.annotations, key)
}

/// Removes server-owned fields and bookkeeping. Finalizers are withheld: users may set them, so they are still compared
/// if a document contains them.
pub(super) fn clean(value: &mut Map<String, Value>, withheld: &mut Vec<WithheldField>) {
    let Some(metadata) = value.get_mut("metadata").and_then(Value::as_object_mut) else {
        return;
    };
    for key in SERVER_OWNED_METADATA {
        metadata.remove(*key);
    }
    if let Some(finalizers) = metadata.remove("finalizers") {
        withheld.push(WithheldField {
            path: vec!["metadata".to_owned(), "finalizers".to_owned()],
            value: finalizers,
        });
    }
    strip(metadata, "labels", |key, _| is_bookkeeping_label(key));
    strip(metadata, "annotations", |key, _| {
        is_bookkeeping_annotation(key)
    });
    for (key, below) in value {
        if key != "metadata" {
            clean_templates(below);
        }
    }
}

/// Removes the null `creationTimestamp` that older clients and servers write into templates.
fn clean_templates(value: &mut Value) {
    match value {
        Value::Object(map) => {
            let emptied = match map.get_mut("metadata") {
                Some(Value::Object(metadata))
                    if metadata.get("creationTimestamp") == Some(&Value::Null) =>
                {
                    metadata.remove("creationTimestamp");
                    metadata.is_empty()
                }
                _ => false,
            };
            if emptied {
                map.remove("metadata");
            }
            map.values_mut().for_each(clean_templates);
        }
        Value::Array(items) => items.iter_mut().for_each(clean_templates),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Removes the matching entries, and the map itself once it is empty.
pub(super) fn strip(
    metadata: &mut Map<String, Value>,
    map: &str,
    mut matches: impl FnMut(&str, &Value) -> bool,
) {
    let empty = match metadata.get_mut(map) {
        None => false,
        Some(Value::Object(entries)) => {
            entries.retain(|key, value| !matches(key, value));
            entries.is_empty()
        }
        Some(_) => true,
    };
    if empty {
        metadata.remove(map);
    }
}
