//! Paths into values. A step is a key, or an index written as `[0]`.

use serde_json::{Map, Value};

pub(super) type Path = Vec<String>;

/// Prints a path as `--set` takes it.
pub fn dotted(keys: &[String]) -> String {
    let mut text = String::new();
    for key in keys {
        if !text.is_empty() && index(key).is_none() {
            text.push('.');
        }
        text.push_str(&key.replace('.', "\\."));
    }
    text
}

fn index(step: &str) -> Option<usize> {
    step.strip_prefix('[')?.strip_suffix(']')?.parse().ok()
}

pub(super) fn join(path: &[String], step: &str) -> Path {
    [path, &[step.to_owned()]].concat()
}

/// Cuts a path before its first index, because a layer replaces a list whole.
pub(super) fn keys(path: &[String]) -> &[String] {
    &path[..path.iter().take_while(|step| index(step).is_none()).count()]
}

pub(crate) fn get<'a>(root: &'a Value, path: &[String]) -> Option<&'a Value> {
    path.iter().try_fold(root, |at, step| match at {
        Value::Array(items) => items.get(index(step)?),
        _ => at.get(step),
    })
}

/// Sets a value and creates the maps above it, or removes a key.
pub(super) fn set(root: &mut Value, path: &[String], value: Option<&Value>) {
    let Some((step, rest)) = path.split_first() else {
        *root = value.cloned().unwrap_or_default();
        return;
    };
    if value.is_none() && get(root, path).is_none() {
        return;
    }
    if let Some(item) = index(step).and_then(|at| root.get_mut(at)) {
        return set(item, rest, value);
    }
    if !root.is_object() {
        *root = Value::Object(Map::new());
    }
    match root {
        Value::Object(map) if rest.is_empty() && value.is_none() => drop(map.remove(step)),
        _ => set(&mut root[step], rest, value),
    }
}

/// Returns the entries of a map or the items of a list, each with its step.
pub(super) fn children(value: &Value) -> Vec<(String, &Value)> {
    match value {
        Value::Object(map) => map
            .iter()
            .map(|(key, child)| (key.clone(), child))
            .collect(),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .map(|(at, item)| (format!("[{at}]"), item))
            .collect(),
        _ => Vec::new(),
    }
}

/// Returns the innermost places where two values differ, with the old and the new value. Null stands for none.
pub(super) fn differences<'a>(
    at: &[String],
    old: &'a Value,
    new: &'a Value,
) -> Vec<(Path, &'a Value, &'a Value)> {
    let mut steps: Path = match (old, new) {
        _ if old == new => return Vec::new(),
        (Value::Object(old), Value::Object(new)) => old.keys().chain(new.keys()).cloned().collect(),
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            (0..old.len()).map(|at| format!("[{at}]")).collect()
        }
        _ => return vec![(at.to_vec(), old, new)],
    };
    steps.sort();
    steps.dedup();
    let below = |step: &String| {
        let [old, new] =
            [old, new].map(|value| get(value, std::slice::from_ref(step)).unwrap_or(&Value::Null));
        differences(&join(at, step), old, new)
    };
    steps.iter().flat_map(below).collect()
}

pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Object(map) => map.is_empty(),
        Value::Array(items) => items.is_empty(),
        _ => value.is_null() || value == "",
    }
}
