//! Puts the names of an object on one line each, because a merge with a move names it three times.

use serde_json::Value;

/// Returns a patch with its `metadata` on one line, if that only names the object.
pub(super) fn metadata(patch: &str, metadata: &Value) -> String {
    let mut keys = metadata.as_object().into_iter().flatten();
    if !keys.all(|(key, _)| key == "name" || key == "namespace") {
        return patch.to_owned();
    }
    let mut lines = Vec::from_iter(patch.split_inclusive('\n').map(str::to_owned));
    if let Some(at) = lines.iter().position(|it| it == "metadata:\n") {
        fold(&mut lines, at, metadata);
    }
    lines.concat()
}

/// Returns a kustomization with each new occurrence of a target on one line. New entries follow the earlier ones.
pub(super) fn new_targets(before: &str, after: String, target: &Value) -> String {
    let count = |text: &str| {
        let entries = super::marker::documents(text)[0]["patches"].take();
        let entries = entries.as_array().into_iter().flatten();
        entries.filter(|it| it["target"] == *target).count()
    };
    let mut new = count(&after).saturating_sub(count(before));
    let mut lines = Vec::from_iter(after.split_inclusive('\n').map(str::to_owned));
    for at in (0..lines.len()).rev() {
        if new > 0 && lines[at].trim() == "target:" && fold(&mut lines, at, target) {
            new -= 1;
        }
    }
    lines.concat()
}

/// Joins the lines of a key if they have this value, which is a mapping of scalars. Returns whether it did.
fn fold(lines: &mut Vec<String>, at: usize, value: &Value) -> bool {
    let count = value.as_object().map_or(0, serde_json::Map::len);
    let Some(pairs) = lines.get(at + 1..=at + count) else {
        return false;
    };
    let flow = format!(
        "{{{}}}",
        Vec::from_iter(pairs.iter().map(|it| it.trim())).join(", ")
    );
    if yaml::values(&flow).ok().as_deref() != Some(std::slice::from_ref(value)) {
        return false;
    }
    let key = lines[at].trim_end();
    let line = format!("{key} {flow}{}", &lines[at][key.len()..]);
    lines.splice(at..=at + count, [line]);
    true
}
