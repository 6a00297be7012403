//! The fields in which two states of an object differ.

use std::collections::BTreeSet;

use serde_json::Value;

use super::ownership::{Ownership, child};
use super::{FieldPath, ItemKey, Step};
use crate::TypeId;

/// The built-in lists whose key is `name`, and in which the API server accepts a name twice.
const MAY_REPEAT_NAMES: [&str; 2] = ["env", "imagePullSecrets"];
const CONTAINER_LISTS: [&str; 2] = ["containers", "initContainers"];

/// The result of [`diff`].
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Difference {
    /// Fields that were added, changed or removed. An added or removed list item is one field.
    pub fields: Vec<FieldPath>,
    /// Keyed lists whose common items changed their order.
    pub reordered: Vec<FieldPath>,
}

impl Difference {
    /// Returns both kinds of paths.
    pub fn all(self) -> Vec<FieldPath> {
        [self.fields, self.reordered].concat()
    }
}

/// Compares two states. The managed fields of `owners` say which lists have keys.
pub fn diff(old: &Value, new: &Value, owners: &[&Ownership]) -> Difference {
    let sets: Vec<&Value> = owners
        .iter()
        .flat_map(|owners| owners.field_sets())
        .collect();
    let mut walk = Walk::default();
    walk.compare(Some(old), Some(new), &sets);
    walk.found
}

/// Compares two states without managed fields, for display. List items are told apart by their `name`.
pub fn diff_by_name(old: &Value, new: &Value) -> Vec<FieldPath> {
    let mut walk = Walk {
        is_by_name: true,
        ..Walk::default()
    };
    walk.compare(Some(old), Some(new), &[]);
    walk.found.all()
}

/// Replaces each changed list of containers in a custom kind by the fields that differ in it. The API server often
/// takes such a list for one value, but a fix of a limit and a release of the image have nothing to do with each other.
pub(crate) fn within_containers(
    fields: Vec<FieldPath>,
    type_id: &TypeId,
    [old, new]: [&Value; 2],
) -> Vec<FieldPath> {
    let has_keyed_containers = ["", "apps", "batch"].contains(&&*type_id.group);
    let parts = |field: FieldPath| {
        let is_list = matches!(field.0.last(), Some(Step::Key(key)) if CONTAINER_LISTS.contains(&key.as_str()));
        let lists = field.get(old).zip(field.get(new));
        let Some((old, new)) = lists.filter(|_| is_list && !has_keyed_containers) else {
            return vec![field];
        };
        let mut walk = Walk {
            is_by_name: true,
            path: field.0.clone(),
            ..Walk::default()
        };
        walk.compare(Some(old), Some(new), &[]);
        // Only the whole list says where each item is.
        match walk.found.reordered.is_empty() {
            true => walk.found.fields,
            false => vec![field],
        }
    };
    fields.into_iter().flat_map(parts).collect()
}

#[derive(Default)]
struct Walk {
    is_by_name: bool,
    path: Vec<Step>,
    found: Difference,
}

impl Walk {
    fn compare(&mut self, old: Option<&Value>, new: Option<&Value>, sets: &[&Value]) {
        if old == new {
            return;
        }
        let before = self.found.fields.len() + self.found.reordered.len();
        let mut present = old.iter().chain(&new);
        if present.clone().all(|value| value.is_object()) {
            self.compare_maps(old, new, sets);
        } else if present.all(|value| value.is_array()) {
            self.compare_lists(old, new, sets);
        }
        // A scalar, a list without keys, or an empty map or list that came or went.
        if self.found.fields.len() + self.found.reordered.len() == before {
            self.found.fields.push(FieldPath(self.path.clone()));
        }
    }

    fn compare_maps(&mut self, old: Option<&Value>, new: Option<&Value>, sets: &[&Value]) {
        let maps = old.iter().chain(&new).filter_map(|value| value.as_object());
        let keys: BTreeSet<&String> = maps.flat_map(|map| map.keys()).collect();
        for key in keys {
            let [old, new] = [old, new].map(|value| value.and_then(|value| value.get(key)));
            if old != new {
                self.descend(Step::Key(key.clone()), old, new, sets);
            }
        }
    }

    fn compare_lists(&mut self, old: Option<&Value>, new: Option<&Value>, sets: &[&Value]) {
        let names = match self.is_by_name {
            true => vec!["name".to_owned()],
            false => key_names(sets),
        };
        let [old, new] = [old, new].map(|list| {
            list.and_then(Value::as_array)
                .map_or(&[][..], Vec::as_slice)
        });
        let (Some(old_keys), Some(new_keys)) = (keys_of(old, &names), keys_of(new, &names)) else {
            return;
        };
        let has_repeats = old_keys.iter().chain(&new_keys).any(|key| key.repeats > 0);
        if has_repeats && !self.is_keyed_list() {
            return;
        }
        let mut kept = Vec::new();
        for (key, item) in new_keys.into_iter().zip(new) {
            match key.position(old) {
                Some(at) => {
                    kept.push(at);
                    self.descend(Step::Item(key), old.get(at), Some(item), sets);
                }
                None => self.item(key),
            }
        }
        for (at, key) in old_keys.into_iter().enumerate() {
            if !kept.contains(&at) {
                self.item(key);
            }
        }
        if !kept.is_sorted() {
            self.found.reordered.push(FieldPath(self.path.clone()));
        }
    }

    /// Without managed fields, a repeated name usually shows that a list has another key, as with `volumeMounts`.
    fn is_keyed_list(&self) -> bool {
        !self.is_by_name
            || matches!(self.path.last(), Some(Step::Key(list)) if MAY_REPEAT_NAMES.contains(&list.as_str()))
    }

    fn item(&mut self, key: ItemKey) {
        let mut path = self.path.clone();
        path.push(Step::Item(key));
        self.found.fields.push(FieldPath(path));
    }

    fn descend(&mut self, step: Step, old: Option<&Value>, new: Option<&Value>, sets: &[&Value]) {
        if old == new {
            return;
        }
        let below: Vec<&Value> = sets.iter().filter_map(|set| child(set, &step)).collect();
        self.path.push(step);
        self.compare(old, new, &below);
        self.path.pop();
    }
}

/// Returns the key fields of a list, from any item that a manager owns.
pub(super) fn key_names(sets: &[&Value]) -> Vec<String> {
    let mut members = sets
        .iter()
        .filter_map(|set| set.as_object())
        .flat_map(|set| set.keys());
    let key =
        members.find_map(|member| serde_json::from_str::<Value>(member.strip_prefix("k:")?).ok());
    let key = key.as_ref().and_then(Value::as_object);
    key.into_iter()
        .flat_map(|key| key.keys().cloned())
        .collect()
}

/// Returns the key of each item, or `None` if one has none.
pub(super) fn keys_of(items: &[Value], names: &[String]) -> Option<Vec<ItemKey>> {
    ItemKey::of_each(items, names).into_iter().collect()
}
