//! Removes a base's labels and annotations in patches that have a `target`.
//!
//! Kustomize turns a null there into the string `null`, so an operation has to remove the key. That operation would fail
//! the build once the base drops the key too. So the strategic merge before it sets the key to an empty string.

use serde_json::Value;
use yaml::Step;

use super::delta::{Delta, Difference};
use crate::node::Node;

const FIELDS: [&str; 2] = ["labels", "annotations"];

/// Returns whether a strategic merge has a label or an annotation with an empty string.
pub(super) fn has_placeholder(merge: &Value) -> bool {
    let pairs = FIELDS
        .iter()
        .filter_map(|it| merge["metadata"][it].as_object());
    pairs.flatten().any(|(_, value)| value == "")
}

/// Puts an empty string in place of each null that would remove a label or an annotation of an object.
pub(super) fn use_placeholders(merge: &mut Value, object: &Node) {
    for field in FIELDS {
        let Some(pairs) = merge["metadata"].get_mut(field) else {
            continue;
        };
        if pairs.is_null() {
            let all = object
                .get("metadata")
                .and_then(|it| it.get(field)?.fields());
            let keys = all.into_iter().flatten().map(|(key, _)| key.clone());
            *pairs = keys.map(|key| (key, Value::Null)).collect();
        }
        let values = pairs.as_object_mut().into_iter().flatten();
        for (_, value) in values.filter(|(_, value)| value.is_null()) {
            *value = "".into();
        }
    }
}

/// Takes the removals of the placeholders in `merge` out of the differences that remain after it.
pub(super) fn take_removals<'n>(merge: &Value, rest: &mut Vec<Delta<'n>>) -> Vec<Delta<'n>> {
    let has_placeholder = |delta: &mut Delta<'_>| {
        let [Step::Key(top), Step::Key(field), key @ ..] = &delta.way[..] else {
            return false;
        };
        let in_merge = match key {
            [Step::Key(key)] => &merge[top][field][key],
            _ => &merge[top][field],
        };
        let is_pair = top == "metadata" && FIELDS.contains(&field.as_str());
        is_pair && matches!(delta.difference, Difference::Removed(_)) && !in_merge.is_null()
    };
    rest.extract_if(.., has_placeholder)
        .flat_map(by_key)
        .collect()
}

/// Splits the removal of all annotations, because kustomize tracks names in annotations of its own.
fn by_key(delta: Delta<'_>) -> Vec<Delta<'_>> {
    let (Difference::Removed(all), [_, Step::Key(field)]) = (&delta.difference, &delta.way[..])
    else {
        return vec![delta];
    };
    let Some(pairs) = all.fields().filter(|_| field == "annotations") else {
        return vec![delta];
    };
    let removal = |(key, node): (&String, _)| Delta {
        way: [&delta.way[..], &[Step::Key(key.clone())]].concat(),
        difference: Difference::Removed(node),
    };
    pairs.iter().map(removal).collect()
}
