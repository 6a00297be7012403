//! Keyed lists whose order means nothing to Kubernetes.
//!
//! A strategic merge moves the items that it names to the front, so only indexed operations could keep their order.

use model::FieldPath;
use model::fields::diff_by_name;
use serde_json::Value;
use yaml::Step;

use crate::merge::merge_keys;

const UNORDERED: [&str; 7] = [
    "hostAliases",
    "imagePullSecrets",
    "ports",
    "topologySpreadConstraints",
    "volumeDevices",
    "volumeMounts",
    "volumes",
];

/// Gives such lists of an object the order that they have in its render. New items come last. Variables get that order
/// too, unless a `$(NAME)` depends on theirs.
pub fn keep_order(rendered: &Value, wanted: &mut Value) {
    if let Some(type_) = rendered["apiVersion"]
        .as_str()
        .zip(rendered["kind"].as_str())
    {
        sort_below(type_, &[], rendered, wanted);
    }
}

/// Whether a render is the wanted object. A merge moves the variables that it names to the front.
pub fn is_wanted(rendered: &Value, wanted: &Value) -> bool {
    let has_same_items = |list: &FieldPath| {
        let [one, other] = [rendered, wanted].map(|it| list.get(it).and_then(Value::as_array));
        one.zip(other).is_some_and(|(one, other)| {
            one.len() == other.len()
                && one
                    .iter()
                    .all(|item| other.iter().any(|it| yaml::same(it, item)))
        })
    };
    let mut fields = diff_by_name(rendered, wanted).into_iter();
    fields.all(|field| field.key() == Some("env") && has_same_items(&field))
}

fn sort_below(
    type_ @ (api_version, kind): (&str, &str),
    path: &[Step],
    rendered: &Value,
    wanted: &mut Value,
) {
    match (rendered, wanted) {
        (Value::Object(_), Value::Object(fields)) => {
            for (key, value) in fields {
                sort_below(
                    type_,
                    &[path, &[Step::Key(key.clone())]].concat(),
                    &rendered[key],
                    value,
                );
            }
        }
        (Value::Array(rendered), Value::Array(items)) => {
            let item_path = [path, &[Step::Item(0)]].concat();
            let Some(keys) =
                merge_keys(api_version, kind, &item_path).and_then(|mut lists| lists.pop())
            else {
                return;
            };
            let position = |item: &Value| {
                rendered
                    .iter()
                    .position(|old| keys.iter().all(|key| old[key] == item[key]))
            };

            if matches!(path, [.., Step::Key(key)] if key == "env")
                && let Some(ordered) = crate::env::ordered_like(rendered, items)
            {
                *items = ordered;
            }
            if matches!(path, [.., Step::Key(key)] if UNORDERED.contains(&key.as_str())) {
                // An item whose key changes keeps its place.
                let mut ranked = Vec::from_iter(
                    yaml::counterparts(rendered, items)
                        .into_iter()
                        .zip(items.drain(..)),
                );
                ranked.sort_by_cached_key(|(similar, item)| {
                    position(item).or(*similar).unwrap_or(usize::MAX)
                });
                items.extend(ranked.into_iter().map(|(_, item)| item));
            }
            for item in items {
                if let Some(at) = position(item) {
                    sort_below(type_, &item_path, &rendered[at], item);
                }
            }
        }
        _ => {}
    }
}
