//! Discards differences that come only from API server defaulting and normalization.
//!
//! The document and the live value are traversed together with their type's defaults. Defaults that the document omits
//! are removed from the value; fields that the server drops, and the document's notation for equivalent values, are
//! copied into it. New parts of the object lose their defaults too, so an added container shows only what its author
//! wrote.

use std::sync::Arc;

use model::{DesiredObject, ServedType};
use serde_json::{Map, Value};

use super::Policy;
use super::defaults::{Defaults, Shape, Slot, Spelling};
use super::dependent::{Filled, Whole, by_document};
use super::equivalent::{is_rounded, means, spelt_alike};
use crate::folder::AcceptedFolder;
use kustomize::change::Normalizer;
use kustomize::env;

/// Maps that the server drops when they are empty, where nothing is known of the type. Other empty mappings may
/// be a choice: `emptyDir: {}` is one.
const DROPPED_WHEN_EMPTY: [&str; 10] = [
    "annotations",
    "binaryData",
    "data",
    "labels",
    "limits",
    "matchLabels",
    "nodeSelector",
    "requests",
    "spec",
    "stringData",
];

/// Defaults that say which kind of thing something is. Where the thing is new, or was of another kind, they are
/// written, because a reader could not know.
const CHOICES: [&str; 1] = ["emptyDir"];

/// What of the metadata of a custom kind, and of objects inside it, the server treats as it does in every kind.
const TYPED_METADATA: [&str; 4] = ["annotations", "finalizers", "labels", "ownerReferences"];

/// A position in the traversal, with its known defaults.
#[derive(Clone, Copy)]
pub(super) struct Cursor<'a> {
    whole: Whole,
    slot: Option<&'a Slot>,
    shape: Option<&'a Shape>,
    /// Whether the server stores what it is given, as of a custom kind outside of its metadata: it makes no null and
    /// drops nothing for being empty.
    is_verbatim: bool,
    /// Whether this is an entry of a map whose keys are free.
    is_entry: bool,
    is_metadata: bool,
}

impl<'a> Cursor<'a> {
    pub(super) fn root(served: &ServedType, defaults: &'a Defaults, whole: Whole) -> Self {
        Self {
            whole,
            slot: None,
            is_metadata: false,
            is_entry: false,
            shape: defaults.of(served),
            is_verbatim: Defaults::is_custom(&served.type_id),
        }
    }

    fn at(self, slot: Option<&'a Slot>) -> Self {
        Self {
            slot,
            shape: slot.and_then(|slot| slot.below.as_deref()),
            is_entry: false,
            is_metadata: false,
            ..self
        }
    }

    pub(super) fn field(self, key: &str) -> Self {
        Self {
            is_verbatim: self.is_verbatim && !(self.is_metadata && TYPED_METADATA.contains(&key)),
            is_metadata: key == "metadata",
            is_entry: self
                .shape
                .is_some_and(|shape| !shape.fields.contains_key(key)),
            ..self.at(self.shape.and_then(|shape| shape.field(key)))
        }
    }

    pub(super) fn item(self) -> Self {
        self.at(self.shape.and_then(|shape| shape.items.as_ref()))
    }

    /// Returns what fills a field that depends on others.
    fn depends(
        self,
        key: &str,
        held: Option<&Map<String, Value>>,
        live: &Map<String, Value>,
    ) -> Option<Filled> {
        let shape = &self.shape?.name;
        held.and_then(|held| by_document(shape, key, held, live))
            .or_else(|| self.whole.fills(shape, key, live))
    }

    /// Whether the server puts exactly this where nothing is given.
    fn is_filled(self, key: &str, live: &Value, depends: Option<&Filled>) -> bool {
        let field = self.field(key);
        // The server makes up no key of a map, whatever default its entries have.
        let slot = field.slot.filter(|_| !field.is_entry);
        let default = match depends {
            Some(Filled::Anything) => return true,
            Some(Filled::Nothing) => None,
            Some(Filled::Value(value)) => Some(value),
            _ => slot.and_then(|slot| slot.default.as_ref()),
        };
        (live.is_null() && !self.is_verbatim)
            || default.is_some_and(|default| yaml::same(default, live))
    }

    /// Whether the server takes the value for one that is not given.
    fn drops(self, held: &Value) -> bool {
        let dropped = self.slot.is_some_and(|slot| slot.dropped);
        match held {
            Value::Null => true,
            Value::Bool(held) => dropped && !held,
            Value::Number(held) => dropped && held.as_f64() == Some(0.0),
            Value::String(held) => {
                (dropped || self.spelling() == Spelling::Bytes && !self.is_entry) && held.is_empty()
            }
            Value::Array(items) => dropped && items.is_empty(),
            Value::Object(map) => dropped && map.is_empty(),
        }
    }

    fn spelling(self) -> Spelling {
        self.slot.map(|slot| slot.spelling).unwrap_or_default()
    }
}

/// Makes the value as similar to the document as possible without changing its meaning.
pub(super) fn settle(document: &Value, value: &mut Value, place: Cursor<'_>) {
    match (document, &mut *value) {
        (Value::Object(held), Value::Object(map)) => {
            take_out(Some(held), map, place);
            keep_env_order(held, map, place);
            for (key, held) in held {
                let place = place.field(key);
                match map.get_mut(key) {
                    Some(value) => settle(held, value, place),
                    None if means_nothing(key, held, place) => {
                        map.insert(key.clone(), held.clone());
                    }
                    None => {}
                }
            }
            for (key, value) in map.iter_mut() {
                if !held.contains_key(key) {
                    strip(value, place.field(key));
                }
            }
        }
        (Value::Array(held), Value::Array(items)) => settle_items(held, items, place.item()),
        (held, live) => {
            let spelling = place.spelling();
            let is_resource = place.is_entry && spelling == Spelling::Quantity;
            if means(held, live, spelling) || (is_resource && is_rounded(held, live)) {
                *value = held.clone();
            } else {
                strip(value, place);
            }
        }
    }
}

/// Gives a container's variables the document's order, where that means the same.
fn keep_env_order(held: &Map<String, Value>, live: &mut Map<String, Value>, place: Cursor<'_>) {
    if place
        .shape
        .is_some_and(|shape| &*shape.name == "core.v1.Container")
        && let (Some(Value::Array(held)), Some(Value::Array(live))) =
            (held.get("env"), live.get_mut("env"))
        && let Some(ordered) = env::ordered_like(held, live)
    {
        *live = ordered;
    }
}

/// Returns [`settle`] for the renders of an object.
pub(super) fn normalizer(
    folder: AcceptedFolder<'_>,
    object: &DesiredObject,
    policy: &Policy,
) -> Normalizer {
    let (served, defaults) = (Arc::clone(object.served()), policy.defaults.clone());
    let ignores_order = super::wanted::ignores_order(folder, object, policy);
    Normalizer::new(move |rendered, wanted| {
        let whole = Whole::of(&served.type_id, wanted);
        settle(rendered, wanted, Cursor::root(&served, &defaults, whole));
        if ignores_order {
            kustomize::order::keep_order(rendered, wanted);
        }
    })
}

fn settle_items(held: &[Value], items: &mut [Value], place: Cursor<'_>) {
    let counterparts = counterparts(held, items, place);
    for (item, counterpart) in items.iter_mut().zip(counterparts) {
        match counterpart {
            Some(old) => settle(&held[old], item, place),
            None => strip(item, place),
        }
    }
}

/// Returns, for each item of a live list, the position of the document's item that it came from. The items are
/// compared without defaults and in one spelling, because neither tells who wrote them.
pub(super) fn counterparts(
    held: &[Value],
    items: &[Value],
    place: Cursor<'_>,
) -> Vec<Option<usize>> {
    let plain = |items: &[Value]| -> Vec<Value> {
        let items = items.iter().cloned();
        items
            .map(|mut item| {
                make_plain(&mut item, place);
                item
            })
            .collect()
    };
    let similar = |i: usize, j: usize| {
        let mut item = items[j].clone();
        settle(&held[i], &mut item, place);
        yaml::is_similar(&held[i], &item)
    };
    yaml::pairs(&plain(held), &plain(items), &similar)
}

/// Normalizes a value for comparison: no defaults, no empty values, canonical notation.
fn make_plain(value: &mut Value, place: Cursor<'_>) {
    match value {
        Value::Object(map) => {
            take_out(None, map, place);
            map.retain(|key, value| !means_nothing(key, value, place.field(key)));
            for (key, value) in map {
                make_plain(value, place.field(key));
            }
        }
        Value::Array(items) => {
            for item in items {
                make_plain(item, place.item());
            }
        }
        _ => {
            if let Some(spelt) = spelt_alike(value, place.spelling()) {
                *value = spelt;
            }
        }
    }
}

/// Takes defaults out of something that the document does not have.
fn strip(value: &mut Value, place: Cursor<'_>) {
    match value {
        Value::Object(map) => {
            take_out(None, map, place);
            for (key, value) in map {
                strip(value, place.field(key));
            }
        }
        Value::Array(items) => {
            for item in items {
                strip(item, place.item());
            }
        }
        _ => {}
    }
}

/// Takes the fields out that the server filled in and the document does not hold. Without a document that
/// could hold them, everything is new.
fn take_out(held: Option<&Map<String, Value>>, map: &mut Map<String, Value>, place: Cursor<'_>) {
    let mut changed: Vec<(String, Option<Value>)> = Vec::new();
    for (key, live) in map.iter() {
        let own = held.and_then(|held| held.get(key));
        let is_new_choice =
            CHOICES.contains(&key.as_str()) && held.is_none_or(|held| loses_field(held, map));
        let depends = place.depends(key, held, map);
        let left = match (own, depends) {
            (own, Some(Filled::Kept)) => own.cloned(),
            (own, Some(Filled::Entries(entries))) => without_entries(live, own, &entries),
            (own, depends) if !is_new_choice && place.is_filled(key, live, depends.as_ref()) => {
                match own {
                    None => None,
                    // Empty values count as not given wherever the server does not keep them.
                    Some(own) if place.field(key).drops(own) => Some(own.clone()),
                    // Some lists come back as a null when they are empty: the rules of a Role.
                    Some(own) if live.is_null() && means_nothing(key, own, place.field(key)) => {
                        Some(own.clone())
                    }
                    Some(_) => continue,
                }
            }
            (own, _) => match without_additions(key, live, own, place) {
                Some(left) => left,
                None => continue,
            },
        };
        changed.push((key.clone(), left));
    }
    for (key, left) in changed {
        match left {
            Some(left) => map.insert(key, left),
            None => map.remove(&key),
        };
    }
}

fn loses_field(held: &Map<String, Value>, live: &Map<String, Value>) -> bool {
    held.iter()
        .any(|(key, own)| !own.is_null() && !live.contains_key(key))
}

/// Returns a map without the entries that the server filled in; `None` if no other is left and the document has no such
/// map.
fn without_entries(
    live: &Value,
    own: Option<&Value>,
    entries: &Map<String, Value>,
) -> Option<Value> {
    let Value::Object(live) = live else {
        return Some(live.clone());
    };
    let holds = |key: &str| own.is_some_and(|own| own.get(key).is_some());
    let is_filled = |key: &str, value: &Value| {
        let filled = entries.get(key);
        filled.is_some_and(|filled| yaml::same(filled, value))
    };
    let left: Map<String, Value> = live
        .iter()
        .filter(|(key, value)| holds(key) || !is_filled(key, value))
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect();
    (own.is_some() || !left.is_empty()).then_some(Value::Object(left))
}

/// Returns a list without the items that admission added, and the absence of the list when no other is left; `None` if
/// there are none.
fn without_additions(
    key: &str,
    live: &Value,
    own: Option<&Value>,
    place: Cursor<'_>,
) -> Option<Option<Value>> {
    let (Value::Array(items), Some(shape)) = (live, place.shape) else {
        return None;
    };
    let own_items = own.and_then(Value::as_array);
    let holds =
        |item: &Value| own_items.is_some_and(|own| own.iter().any(|own| yaml::same(own, item)));
    let is_added = |item: &Value| place.whole.adds(&shape.name, key, item) && !holds(item);
    if !items.iter().any(is_added) {
        return None;
    }
    let left: Vec<Value> = items
        .iter()
        .filter(|item| !is_added(item))
        .cloned()
        .collect();
    Some((own.is_some() || !left.is_empty()).then_some(Value::Array(left)))
}

/// Whether the server drops what the document holds, because it says nothing.
fn means_nothing(key: &str, held: &Value, place: Cursor<'_>) -> bool {
    let by_its_name = match held {
        Value::Array(items) => items.is_empty(),
        // Sanitising takes the metadata of a template away when nothing of a person is left in it.
        Value::Object(map) if place.is_metadata => {
            return map
                .iter()
                .all(|(key, held)| means_nothing(key, held, place.field(key)));
        }
        Value::Object(map) => map.is_empty() && DROPPED_WHEN_EMPTY.contains(&key),
        _ => false,
    };
    (by_its_name && !place.is_verbatim) || place.drops(held)
}
