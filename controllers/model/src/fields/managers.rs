//! Copies the managers of one field, in `metadata.managedFields`, from one state of an object to another.

use serde_json::{Value, json};

use super::ownership::member;
use super::{FieldPath, Step};

const ENTRIES: &str = "/metadata/managedFields";
const SET: &str = "fieldsV1";

/// Gives a field the managers that it has in `source`, and no others.
pub(crate) fn copy_managers(target: &mut Value, source: &Value, field: &FieldPath) {
    let Some(entries) = target.pointer_mut(ENTRIES).and_then(Value::as_array_mut) else {
        return;
    };
    for set in entries.iter_mut().filter_map(|entry| entry.get_mut(SET)) {
        remove(set, &field.0);
    }

    let owners = source.pointer(ENTRIES).and_then(Value::as_array);
    for owner in owners.into_iter().flatten() {
        let Some((members, managed)) = find(&owner[SET], &field.0) else {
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
