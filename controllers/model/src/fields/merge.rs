//! Copies single fields from one state of an object to another.

use serde_json::{Map, Value};

use super::{FieldPath, Step, get};

/// Maps whose entries do not depend on each other.
const INDEPENDENT_ENTRIES: [&str; 4] = ["labels", "annotations", "data", "binaryData"];

/// Gives each of the fields in `target` the value that it has in `source`, or removes it if it has none there.
///
/// Where `target` lacks a parent of the field, the whole parent is copied, because one field of a container or a probe
/// is not valid alone.
pub fn copy_fields(target: &mut Value, source: &Value, fields: &[FieldPath]) {
    for field in fields {
        match field.0.split_first() {
            Some((step, rest)) => copy(target, Some(source), step, rest),
            None => target.clone_from(source),
        }
    }
}

/// Returns whether copying one of the `fields` would bring a parent along that has values beyond them.
pub fn copies_other_fields(
    target: &Value,
    source: &Value,
    field: &FieldPath,
    fields: &[FieldPath],
) -> bool {
    let steps = &field.0;
    let is_copied = |depth: &usize| {
        !get(target, &steps[..*depth]).is_some_and(Value::is_object)
            && is_copied_whole(&steps[depth - 1], &steps[*depth])
    };
    let Some(depth) = (1..steps.len())
        .find(is_copied)
        .filter(|_| field.get(source).is_some())
    else {
        return false;
    };
    let mut others = source.clone();
    copy_fields(&mut others, &Value::Object(Map::new()), fields);
    get(&others, &steps[..depth]).is_some_and(|parent| !is_empty(parent))
}

/// Returns whether a changed field contains one that `new` lacks, or may be invalid beside it: a new neighbour, as
/// `valueFrom` in place of `value`, or the `type` that chooses between them.
pub fn may_replace(old: &Value, new: &Value, changed: &FieldPath, removed: &FieldPath) -> bool {
    let Some(at) = (0..removed.0.len()).find(|at| get(new, &removed.0[..=*at]).is_none()) else {
        return false;
    };
    let parent = &removed.0[..at];
    let Some([neighbour, ..]) = changed.0.strip_prefix(parent) else {
        return removed.starts_with(changed);
    };
    parent.last().is_some_and(|it| {
        is_copied_whole(it, neighbour) && !matches!(it, Step::Key(key) if key == "metadata")
    }) && (get(old, &changed.0[..=at]).is_none()
        || matches!(neighbour, Step::Key(key) if key == "type"))
}

/// Returns whether a missing parent is copied whole, as opposed to starting empty.
fn is_copied_whole(parent: &Step, next: &Step) -> bool {
    match (parent, next) {
        (_, Step::Item(_)) => false,
        (Step::Key(key), Step::Key(_)) => !INDEPENDENT_ENTRIES.contains(&key.as_str()),
        (Step::Item(_), Step::Key(_)) => true,
    }
}

/// Sets one field, and creates the maps and lists above it.
pub fn put(target: &mut Value, field: &FieldPath, value: Value) {
    let Some((last, parents)) = field.0.split_last() else {
        return;
    };
    let mut parent = target;
    for (step, next) in parents.iter().zip(&field.0[1..]) {
        if step.get(parent).is_none() {
            let empty = match next {
                Step::Key(_) => Value::Object(Map::new()),
                Step::Item(_) => Value::Array(Vec::new()),
            };
            set(parent, step, empty, None);
        }
        let Some(below) = get_mut(parent, step) else {
            return;
        };
        parent = below;
    }
    set(parent, last, value, None);
}

/// Removes one field, and keeps its parents even if they become empty.
pub fn remove_field(target: &mut Value, field: &FieldPath) {
    if let Some((last, parents)) = field.0.split_last()
        && let Some(parent) = parents.iter().try_fold(target, get_mut)
    {
        remove(parent, last);
    }
}

fn copy(parent: &mut Value, source_parent: Option<&Value>, step: &Step, rest: &[Step]) {
    let source = source_parent.and_then(|source| step.get(source));
    let Some((next, below)) = rest.split_first() else {
        return match source {
            Some(value) => set(parent, step, value.clone(), source_parent),
            None => remove(parent, step),
        };
    };
    let can_descend = step.get(parent).is_some_and(|value| match next {
        Step::Key(_) => value.is_object(),
        Step::Item(_) => value.is_array(),
    });
    if !can_descend {
        let Some(source) = source.filter(|source| get(source, rest).is_some()) else {
            return;
        };
        let start = match next {
            _ if is_copied_whole(step, next) => source.clone(),
            Step::Item(_) => Value::Array(Vec::new()),
            Step::Key(_) => Value::Object(Map::new()),
        };
        set(parent, step, start, source_parent);
    }
    let Some(value) = get_mut(parent, step) else {
        return;
    };
    let was_empty = is_empty(value);
    copy(value, source, next, below);
    if source.is_none() && !was_empty && is_empty(value) {
        remove(parent, step);
    }
}

pub(super) fn is_empty(value: &Value) -> bool {
    value.as_object().is_some_and(Map::is_empty) || value.as_array().is_some_and(Vec::is_empty)
}

pub(super) fn get_mut<'a>(parent: &'a mut Value, step: &Step) -> Option<&'a mut Value> {
    match step {
        Step::Key(key) => parent.get_mut(key),
        Step::Item(key) => {
            let position = key.position(parent.as_array()?)?;
            parent.get_mut(position)
        }
    }
}

fn set(parent: &mut Value, step: &Step, value: Value, source_parent: Option<&Value>) {
    match (parent, step) {
        (Value::Object(map), Step::Key(key)) => drop(map.insert(key.clone(), value)),
        (Value::Array(items), Step::Item(key)) => {
            if let Some(at) = key.position(items) {
                items[at] = value;
                return;
            }
            let source = source_parent
                .and_then(Value::as_array)
                .map_or(&[][..], Vec::as_slice);
            key.insert(items, value, source);
        }
        _ => {}
    }
}

fn remove(parent: &mut Value, step: &Step) {
    match (parent, step) {
        (Value::Object(map), Step::Key(key)) => drop(map.remove(key)),
        (Value::Array(items), Step::Item(key)) => key.remove(items),
        _ => {}
    }
}
