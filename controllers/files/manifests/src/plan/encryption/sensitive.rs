//! Computes the desired content of a sensitive object's document from the parts that are readable.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use model::{Edit, LAST_APPLIED_ANNOTATIONS};
use serde_json::{Map, Value};

use crate::plan::defaults::Defaults;
use crate::plan::wanted::{keep, wanted, wanted_whole};
use kustomize::fidelity::divergences;
use yaml::{self, NodePath, Step};

/// The location of a token that the live object lacks. It has no value, so none can leak.
pub(in crate::plan) struct Token {
    pub(in crate::plan) field: NodePath,
    pub(in crate::plan) has_live_value: bool,
}

/// Returns the value that a document should have whose plaintext is known.
pub(in crate::plan) fn wanted_open(held: &Value, object: &Edit, defaults: &Defaults) -> Value {
    let mut value = wanted(held, object, defaults);
    keep_string_data(held, &mut value);
    value
}

/// Returns the desired value of a document that no available key decrypts: the object's content, with the document's
/// version, metadata and form. It contains no ciphertext.
pub(in crate::plan) fn wanted_closed(held: &Value, object: &Edit, defaults: &Defaults) -> Value {
    let readable = clear_part(held).unwrap_or_default();
    let mut clear = wanted_whole(&readable, object, defaults);
    if object.changed_fields().is_some() && readable["metadata"] == held["metadata"] {
        // Labels that the applier adds stay out, although the data is written whole.
        clear["metadata"] = wanted(&readable, object, defaults)["metadata"].take();
    }
    let mut value = object.value();
    keep_content(&mut value, &readable, object);
    value.retain(|key, _| held.get(key).is_some() || clear.get(key).is_some());
    for key in ["apiVersion", "metadata"] {
        value.insert(key.to_owned(), clear[key].take());
    }
    // A value under `data` that one under `stringData` overrides cannot be read, and so cannot be kept.
    let mut form = held.clone();
    if let Some(Value::Object(data)) = form.get_mut("data") {
        data.clear();
    }
    let mut value = Value::Object(value);
    keep_string_data(&form, &mut value);
    value
}

/// Gives `value` the document's kept fields, apart from metadata, which is not encrypted.
pub(in crate::plan) fn keep_content(
    value: &mut Map<String, Value>,
    document: &Value,
    object: &Edit,
) {
    let mut whole = Value::Object(std::mem::take(value));
    let metadata = whole["metadata"].clone();
    keep(document, &mut whole, object);
    whole["metadata"] = metadata;
    if let Value::Object(kept) = whole {
        *value = kept;
    }
}

/// Whether a field that the document must keep is encrypted.
pub(in crate::plan) fn keeps_ciphertext(held: &Value, object: &Edit) -> bool {
    let kept = |document: &Value| {
        let mut value = Value::Object(object.value());
        keep(document, &mut value, object);
        value
    };
    object.has_kept_fields() && kept(held) != kept(&clear_part(held).unwrap_or_default())
}

/// Copies the metadata of a plaintext document to its encrypted replacement, except the namespace, which depends on the
/// new path, and the annotations that would contain the secret in plaintext.
pub(in crate::plan) fn inherit_metadata(
    value: &mut Map<String, Value>,
    plain: &Value,
    object: &Edit,
    defaults: &Defaults,
) {
    let Value::Object(mut kept) = wanted(plain, object, defaults)["metadata"].take() else {
        return;
    };
    kept.remove("namespace");
    if let Some(Value::Object(annotations)) = kept.get_mut("annotations") {
        annotations.retain(|key, _| {
            !LAST_APPLIED_ANNOTATIONS.contains(&key.as_str())
                && !object.revealing_annotations().contains(key)
        });
        if annotations.is_empty() {
            kept.remove("annotations");
        }
    }
    if let Some(Value::Object(metadata)) = value.get_mut("metadata") {
        metadata.extend(kept);
    }
}

/// Returns the tokens that writing the wanted value would lose. One in the namespace does not count: a build overwrote
/// it, or this would not be the object's document.
pub(in crate::plan) fn lost_tokens<'a>(
    held: &'a Value,
    wanted: &'a Value,
) -> impl Iterator<Item = Token> {
    let namespace = NodePath::of_keys(&["metadata", "namespace"]);
    divergences(held, wanted)
        .into_iter()
        .filter(move |one| one.field != namespace)
        .map(|one| Token {
            field: one.field,
            has_live_value: one.live.is_some(),
        })
}

/// Whether a build gives a field another value than is wanted, as far as that can be read. Metadata that is only
/// missing does not count: an object that was made in the cluster lacks it until the folder is applied.
pub(in crate::plan) fn is_overridden(built: &Value, wanted: &Value, field: &NodePath) -> bool {
    let [built, wanted] = [built, wanted].map(|value| {
        field
            .steps()
            .iter()
            .try_fold(value, |value, step| match step {
                Step::Key(key) => value.get(key),
                Step::Item(at) => value.get(at),
            })
    });
    let is_below = |top: &str| matches!(field.steps(), [Step::Key(key), ..] if key == top);
    match (built.and_then(clear_part), wanted) {
        (None, _) => false,
        (Some(_), None) => !is_below("metadata") && !is_below("sops"),
        (Some(built), Some(wanted)) => !yaml::same(&built, wanted),
    }
}

/// Whether a value is one that sops encrypted.
pub(in crate::plan) fn is_ciphertext(value: &Value) -> bool {
    value
        .as_str()
        .is_some_and(|text| text.starts_with("ENC[AES256_GCM,"))
}

/// Returns what is not encrypted of a value. A list is clear as a whole or not at all.
fn clear_part(value: &Value) -> Option<Value> {
    match value {
        _ if is_ciphertext(value) => None,
        Value::Array(items) => {
            let is_clear = |item| clear_part(item).as_ref() == Some(item);
            items.iter().all(is_clear).then(|| value.clone())
        }
        Value::Object(map) => {
            let clear: Map<String, Value> = map
                .iter()
                .filter_map(|(key, value)| Some((key.clone(), clear_part(value)?)))
                .collect();
            (map.is_empty() || !clear.is_empty()).then_some(Value::Object(clear))
        }
        _ => Some(value.clone()),
    }
}

/// Keeps under `stringData` what a person wrote there, where what the server holds under `data` is text. In a
/// document without `data` new texts go there too, since its rule may encrypt nothing else.
fn keep_string_data(before: &Value, after: &mut Value) {
    let Some(texts) = before.get("stringData").and_then(Value::as_object) else {
        return;
    };
    if after["stringData"]
        .as_object()
        .is_some_and(|live| !live.is_empty())
    {
        // In this type it is a field like any other.
        return;
    }
    let mut kept = Map::new();
    let live = after["data"].as_object().into_iter().flatten();
    for (key, live) in
        live.filter(|(key, _)| texts.contains_key(*key) || before.get("data").is_none())
    {
        let bytes = live
            .as_str()
            .and_then(|live| BASE64_STANDARD.decode(live).ok());
        if let Some(text) = bytes.and_then(|bytes| String::from_utf8(bytes).ok()) {
            kept.insert(key.clone(), Value::String(text));
        }
    }
    if kept.is_empty() {
        return;
    }
    if let Some(data) = after.get_mut("data").and_then(Value::as_object_mut) {
        // The document may hold the key in both places; then the text is what counts.
        let both = before.get("data");
        data.retain(|key, _| {
            !kept.contains_key(key) || both.is_some_and(|data| data.get(key).is_some())
        });
        for (key, value) in data.iter_mut() {
            if let (true, Some(held)) =
                (kept.contains_key(key), both.and_then(|data| data.get(key)))
            {
                *value = held.clone();
            }
        }
        if data.is_empty() && both.is_none() {
            drop(after.as_object_mut().and_then(|map| map.remove("data")));
        } else if data.is_empty() && both == Some(&Value::Null) {
            after["data"] = Value::Null;
        }
    }
    after["stringData"] = Value::Object(kept);
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn empty_data_beside_string_data_stays_as_it_is_written() {
        for data in [Value::Null, json!({})] {
            let held = json!({"data": data, "stringData": {"a": "x"}});
            let mut live = json!({"data": {"a": "eA=="}});
            keep_string_data(&held, &mut live);
            assert_eq!(live, held);
        }
    }
}
