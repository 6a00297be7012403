//! Copies the managers of one field, in `metadata.managedFields`, from one state of an object to another.

use serde_json::{Value, json};

use super::ownership::member;
use super::{FieldPath, Step, get};

const ENTRIES: &str = "/metadata/managedFields";
const SET: &str = "fieldsV1";

/// Gives a field the managers that it has in `source`, and no others.
pub(crate) fn copy_managers(target: &mut Value, source: &Value, field: &FieldPath) {
    let steps = managed_steps(field, source);
    let Some(entries) = target.pointer_mut(ENTRIES).and_then(Value::as_array_mut) else {
        return;
    };
    for set in entries.iter_mut().filter_map(|entry| entry.get_mut(SET)) {
        remove(set, steps);
    }

    let owners = source.pointer(ENTRIES).and_then(Value::as_array);
    for owner in owners.into_iter().flatten() {
        let Some((members, managed)) = find(&owner[SET], steps) else {
            continue;
        };
        let known = entries.iter().position(|it| is_same_manager(it, owner));
        let position = known.unwrap_or_else(|| {
            let mut entry = owner.clone();
            entry[SET] = json!({});
            entries.push(entry);
            entries.len() - 1
        });
        insert(&mut entries[position][SET], &members, managed);
    }
    entries.retain(|entry| !is_empty(&entry[SET]));
}

/// Cuts a path after an item whose key is repeated. The API server records all items of that key as one value.
fn managed_steps<'a>(field: &'a FieldPath, object: &Value) -> &'a [Step] {
    let steps = &field.0[..];
    let is_repeated = |depth: &usize| match (&steps[*depth], get(object, &steps[..*depth])) {
        (Step::Item(key), Some(Value::Array(items))) => key.occurrences(items).count() > 1,
        _ => false,
    };
    let repeated = (0..steps.len()).find(is_repeated);
    repeated.map_or(steps, |depth| &steps[..=depth])
}

fn is_same_manager(one: &Value, other: &Value) -> bool {
    ["manager", "operation", "subresource", "apiVersion"]
        .iter()
        .all(|key| one[key] == other[key])
}

/// Returns the members that lead to a field, and the set below it.
fn find<'a>(mut set: &'a Value, steps: &[Step]) -> Option<(Vec<&'a str>, &'a Value)> {
    let mut members = Vec::new();
    for step in steps {
        let (name, below) = member(set, step)?;
        members.push(name.as_str());
        set = below;
    }
    Some((members, set))
}

fn insert(set: &mut Value, members: &[&str], managed: &Value) {
    let place = members.iter().try_fold(set, |set, name| {
        Some(set.as_object_mut()?.entry(*name).or_insert(json!({})))
    });
    if let Some(place) = place {
        place.clone_from(managed);
    }
}

/// Returns whether the set had the field. An emptied parent goes too, or it would be owned as a whole.
fn remove(set: &mut Value, steps: &[Step]) -> bool {
    let Some((step, rest)) = steps.split_first() else {
        return false;
    };
    let Some(name) = member(set, step).map(|(name, _)| name.clone()) else {
        return false;
    };
    let had_field = rest.is_empty() || remove(&mut set[&name], rest);
    let is_gone = rest.is_empty() || (had_field && is_empty(&set[&name]));
    if let Some(members) = set.as_object_mut().filter(|_| is_gone) {
        members.remove(&name);
    }
    had_field
}

fn is_empty(set: &Value) -> bool {
    set.as_object().is_some_and(serde_json::Map::is_empty)
}
