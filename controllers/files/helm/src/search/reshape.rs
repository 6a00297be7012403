//! Carries a change of a rendered map or list over to a value, which may hold only a part of it, or in another form.

use serde_json::{Map, Value, json};

use super::path::{children, is_empty, items, join, set};
use super::text::{carry, setting, text_of, typed_like};

/// Returns what `held` may become when what it renders goes from `old` to `new`, likeliest first.
pub(super) fn forms(held: &Value, old: &Value, new: &Value) -> Vec<Value> {
    let sample = if new.is_null() { old } else { new };
    let is_scalar = |value| text_of(value).is_some();
    let mut forms = Vec::new();
    if held.is_null()
        || std::mem::discriminant(held) == std::mem::discriminant(sample)
        || (is_scalar(held) && is_scalar(sample) && held.is_boolean() == sample.is_boolean())
    {
        forms.extend(patch(held, old, new));
    }

    if sample.is_array() && (held.is_object() || is_empty(held)) {
        for is_short in [true, false] {
            if let (Some(old), Some(new)) = (by_name(old, is_short), by_name(new, is_short))
                && children(&old)
                    .iter()
                    .all(|(name, item)| new[name] == **item || held.get(name).is_some())
            {
                forms.extend(patch(held, &old, &new));
            }
        }
    }

    if sample.is_array()
        && (held.is_array() || held.is_null())
        && let (Some(old), Some(new)) = (names(old), names(new))
    {
        forms.extend(patch(held, &old, &new));
    }

    // Charts often declare an empty value with the wrong type, or take YAML as a text.
    if !is_scalar(sample) && is_empty(held) {
        forms.extend(patch(&Value::Null, old, new));
    }
    if !is_scalar(sample) && held == "" {
        forms.extend(
            patch(&Value::Null, old, new)
                .and_then(|form| Some(yaml::canonical(form.as_object()?).into())),
        );
    }

    if held["enabled"] == true && new.is_null() {
        let mut disabled = held.clone();
        disabled["enabled"] = false.into();
        forms.insert(0, disabled);
    }
    if held["enabled"] == false && old.is_null() {
        for form in forms.iter_mut().filter(|form| form.is_object()) {
            form["enabled"] = true.into();
        }
    }
    forms
}

/// Makes the same change in `held`. Fails if that lacks an item to change.
fn patch(held: &Value, old: &Value, new: &Value) -> Option<Value> {
    if old.is_array() || new.is_array() {
        return patch_list(items(held), items(old), items(new)).map(Value::Array);
    }
    let keeps_other_keys = new.is_null() && old.is_object() && held.is_object() && held != old;
    if !new.is_object() && !keeps_other_keys {
        return Some(match (text_of(held), text_of(old), text_of(new)) {
            (Some(text), Some(old), Some(changed)) if !text.is_empty() => {
                carry(&text, &old, &changed)
                    .map_or_else(|| new.clone(), |carried| typed_like(held, &carried))
            }
            _ => new.clone(),
        });
    }
    let mut map = held.as_object().cloned().unwrap_or_default();
    let keys = [old, new]
        .into_iter()
        .filter_map(Value::as_object)
        .flat_map(Map::keys);
    for key in keys.filter(|key| old[key] != new[key]) {
        if new[key].is_null() {
            map.remove(key);
        } else {
            map.insert(key.clone(), patch(&held[key], &old[key], &new[key])?);
        }
    }
    Some(map.into())
}

fn patch_list(held: &[Value], old: &[Value], new: &[Value]) -> Option<Vec<Value>> {
    if held == old {
        return Some(new.to_vec());
    }
    let find = |list: &[Value], item: &Value| {
        list.iter().position(|other| {
            other == item || (item["name"].is_string() && other["name"] == item["name"])
        })
    };
    let mut list = held.to_vec();
    let sources = yaml::counterparts(old, new);
    for (_, item) in old
        .iter()
        .enumerate()
        .filter(|(at, _)| !sources.contains(&Some(*at)))
    {
        list.remove(find(&list, item)?);
    }
    for (index, (item, source)) in new.iter().zip(sources).enumerate() {
        match source.map(|at| &old[at]) {
            Some(was) if was == item => {}
            Some(was) => {
                let at = find(&list, was)?;
                list[at] = patch(&list[at], was, item)?;
            }
            None => {
                let next = new[index + 1..].iter().find_map(|later| find(&list, later));
                list.insert(next.unwrap_or(list.len()), item.clone());
            }
        }
    }
    Some(list)
}

/// Returns named items or options as a map. The short form has `name: value` for `name: {value: value}`.
fn by_name(list: &Value, is_short: bool) -> Option<Value> {
    let entry = |item: &Value| {
        if let Some(text) = item.as_str() {
            let (name, value) = setting(text).unwrap_or((text, ""));
            return Some((name.to_owned(), json!(value)));
        }
        let mut rest = item.as_object()?.clone();
        let name = text_of(&rest.remove("name")?)?;
        let short = rest
            .get("value")
            .or(rest.get("valueFrom"))
            .filter(|_| is_short)
            .cloned();
        Some((name, short.unwrap_or(rest.into())))
    };
    items(list).iter().map(entry).collect()
}

/// Returns the rules of an Ingress without their backends, which charts fill in.
pub(super) fn as_hosts(rules: &Value) -> Value {
    let path = |entry: &Value| json!({"path": entry["path"], "pathType": entry["pathType"]});
    let paths = |rule: &Value| Value::from_iter(items(&rule["http"]["paths"]).iter().map(path));
    items(rules)
        .iter()
        .map(|rule| json!({"host": rule["host"], "paths": paths(rule)}))
        .collect()
}

/// Returns the names of items that have nothing else, such as pull secrets.
fn names(list: &Value) -> Option<Value> {
    items(list)
        .iter()
        .map(|item| {
            item.as_object()
                .filter(|map| map.len() == 1)?
                .get("name")
                .cloned()
        })
        .collect()
}

/// Reads a configuration file: YAML, JSON, or settings in optional `[sections]`.
pub(super) fn parsed(text: &Value) -> Option<Value> {
    let text = text.as_str().filter(|text| text.contains(['\n', '{']))?;
    if let Ok([map @ Value::Object(_)]) = yaml::values(text).as_deref() {
        return Some(map.clone());
    }
    let (mut map, mut section) = (json!({}), Vec::new());
    for line in text.lines().map(str::trim) {
        if let Some(name) = line
            .strip_prefix('[')
            .and_then(|rest| rest.strip_suffix(']'))
        {
            section = vec![name.to_owned()];
        } else if let Some((name, value)) = setting(line) {
            set(&mut map, &join(&section, name), Some(&value.into()));
        }
    }
    Some(map)
}
