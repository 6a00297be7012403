//! Fields of an object: paths, differences between two states, and who owns them.
//!
//! A path addresses list items by the keys that managed fields give them. A list without such keys is one value.
//! `item_key` tells apart the items that repeat a key.

mod diff;
mod injected;
mod item_key;
mod managers;
mod masked;
mod merge;
mod name;
mod order;
mod ownership;
mod parse;
mod place;

#[cfg(test)]
mod tests;
mod writer;

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::resource::ServedType;
use crate::sanitize::copies::SensitiveValues;
use crate::wildcard::matches;

pub(crate) use diff::within_containers;
pub use diff::{Difference, diff, diff_by_name};
pub(crate) use item_key::DEFAULT_PROTOCOL;
use item_key::ItemKey;
pub(crate) use managers::copy_managers;
pub use masked::{MaskedValue, masked_values};
pub use merge::{copies_other_fields, copy_fields, may_replace, put, remove_field};
pub use name::FieldName;
pub(crate) use order::Reorder;
pub use ownership::Ownership;
pub(crate) use ownership::{APPLIERS, HELM};
pub use parse::InvalidPath;
pub use place::Place;

pub use writer::{classify_change, classify_removal, classify_write};

/// Shorter secrets occur in other text by chance.
pub const MIN_SECRET_LENGTH: usize = 8;

/// The path of a field from the root of its object. The empty path is the whole object.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FieldPath(Vec<Step>);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Step {
    Key(String),
    Item(ItemKey),
}

/// Returns whether a key of a document may have a `${…}` or a `<…>` that an applier replaces.
fn has_token(key: &str) -> bool {
    key.contains(['$', '<'])
}

/// Returns whether one of the items has a token in a key field.
fn has_token_key<'a>(items: &[Value], names: impl IntoIterator<Item = &'a String>) -> bool {
    names
        .into_iter()
        .flat_map(|name| items.iter().filter_map(move |it| it[name].as_str()))
        .any(has_token)
}

impl Step {
    fn get<'a>(&self, value: &'a Value) -> Option<&'a Value> {
        match self {
            Self::Key(key) => value.get(key),
            Self::Item(key) => value.get(key.position(value.as_array()?)?),
        }
    }
}

fn get<'a>(value: &'a Value, steps: &[Step]) -> Option<&'a Value> {
    steps.iter().try_fold(value, |value, step| step.get(value))
}

impl FieldPath {
    /// Returns its keys, without the list items between them.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|step| match step {
            Step::Key(key) => Some(key.as_str()),
            Step::Item(_) => None,
        })
    }

    /// Returns whether it leads through a list item of this name, or ends above every list.
    pub(crate) fn may_have_item(&self, name: &str) -> bool {
        let named = serde_json::json!({"name": name});
        self.keys().count() == self.0.len()
            || self
                .0
                .iter()
                .any(|step| matches!(step, Step::Item(key) if key.matches(&named)))
    }

    /// Creates the path of a field that is below maps only.
    pub fn of_keys(keys: &[&str]) -> Self {
        Self(
            keys.iter()
                .map(|key| Step::Key((*key).to_owned()))
                .collect(),
        )
    }

    /// Returns the fields whose keys and item names match the patterns.
    pub(crate) fn find(object: &Map<String, Value>, patterns: &[&str]) -> Vec<Self> {
        let Some((key, value)) = patterns.first().and_then(|it| object.get_key_value(*it)) else {
            return Vec::new();
        };
        let mut found = vec![(vec![Step::Key(key.clone())], value)];
        for pattern in &patterns[1..] {
            for (path, value) in std::mem::take(&mut found) {
                let keys = value
                    .as_object()
                    .into_iter()
                    .flatten()
                    .filter(|(key, _)| matches(pattern, key));
                let keys = keys.map(|(key, below)| (Step::Key(key.clone()), below));
                let items = value.as_array().map_or(&[][..], Vec::as_slice);
                let item_keys = ItemKey::of_each(items, &["name".to_owned()]);
                let items = items.iter().zip(item_keys).filter_map(|(item, key)| {
                    item["name"]
                        .as_str()
                        .filter(|name| matches(pattern, name))?;
                    Some((Step::Item(key?), item))
                });
                found.extend(
                    keys.chain(items)
                        .map(|(step, below)| ([&path[..], &[step]].concat(), below)),
                );
            }
        }
        found.into_iter().map(|(path, _)| Self(path)).collect()
    }

    /// Returns the keys and list indexes that lead to the field. An absent item has an empty index.
    pub(crate) fn segments(&self, object: &Value) -> Vec<String> {
        let segment = |(depth, step): (usize, &Step)| match step {
            Step::Key(key) => Some(key.clone()),
            Step::Item(key) => Some(
                key.position(get(object, &self.0[..depth])?.as_array()?)?
                    .to_string(),
            ),
        };
        self.0
            .iter()
            .enumerate()
            .map(segment)
            .map(Option::unwrap_or_default)
            .collect()
    }

    /// Returns whether this is the other field or a part of it.
    pub fn starts_with(&self, other: &Self) -> bool {
        self.0.starts_with(&other.0)
    }

    /// Returns the path of the map or list that holds the field.
    pub fn parent(&self) -> Option<Self> {
        self.0.split_last().map(|(_, rest)| Self(rest.to_vec()))
    }

    /// Returns the innermost list item that holds the field.
    pub fn item_above(&self) -> Option<Self> {
        std::iter::successors(self.parent(), Self::parent).find(Self::is_item)
    }

    /// Returns the next item with the same key, if this is a list item. Removing this one removes that one too.
    pub fn next_occurrence(&self) -> Option<Self> {
        let mut next = self.clone();
        let Step::Item(key) = next.0.last_mut()? else {
            return None;
        };
        key.repeats += 1;
        Some(next)
    }

    /// Returns the path for a copy of the object in which `convert` has replaced every value.
    pub(crate) fn with_converted_items(&self, convert: impl Fn(&Value) -> Value) -> Self {
        let mut path = self.clone();
        for step in &mut path.0 {
            let Step::Item(key) = step else { continue };
            for text in key.fields.iter_mut().filter_map(|(_, text)| text.as_mut()) {
                if let Ok(value) = serde_json::from_str(text) {
                    *text = convert(&value).to_string();
                }
            }
        }
        path
    }

    /// Returns the field's key, unless it is a list item.
    pub fn key(&self) -> Option<&str> {
        match self.0.last()? {
            Step::Key(key) => Some(key),
            Step::Item(_) => None,
        }
    }

    pub(crate) fn is_item(&self) -> bool {
        matches!(self.0.last(), Some(Step::Item(_)))
    }

    /// Returns the field's value.
    pub fn get<'a>(&self, object: &'a Value) -> Option<&'a Value> {
        get(object, &self.0)
    }

    /// Returns whether one of the two paths contains the other.
    pub fn overlaps(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).all(|(a, b)| a == b)
    }

    /// Cuts the path before a key that may be the substituted form of one in `document`, and so may be secret.
    pub fn cut_substituted_key(&mut self, document: &Value) {
        let Some(at) = (0..self.0.len()).find(|at| get(document, &self.0[..=*at]).is_none()) else {
            return;
        };
        let is_substituted = match (get(document, &self.0[..at]), &self.0[at]) {
            (Some(Value::Object(map)), Step::Key(_)) => map.keys().any(|it| has_token(it)),
            (Some(Value::Array(items)), Step::Item(key)) => has_token_key(items, key.names()),
            _ => false,
        };
        if is_substituted {
            self.0.truncate(at);
        }
    }

    /// Returns the key, or the names of the item, before which [`cut_substituted_key`](Self::cut_substituted_key) cuts.
    pub fn substituted_names(&self, document: &Value) -> Vec<String> {
        let mut cut = self.clone();
        cut.cut_substituted_key(document);
        match self.0.get(cut.0.len()) {
            Some(Step::Key(key)) => vec![key.clone()],
            Some(Step::Item(key)) => key
                .fields
                .iter()
                .filter_map(|(_, name)| serde_json::from_str(name.as_ref()?).ok())
                .collect(),
            None => Vec::new(),
        }
    }

    /// Cuts the path before its first list item, so that it contains no value of the object.
    #[must_use]
    pub fn without_items(mut self) -> Self {
        let keys = self
            .0
            .iter()
            .take_while(|step| matches!(step, Step::Key(_)));
        self.0.truncate(keys.count());
        self
    }
}

/// Cuts each path before its first list item, and before a key that repeats a value of this state of a sensitive object.
pub fn cut_secrets(fields: &mut [FieldPath], served: &ServedType, state: &Value) {
    let values = state.as_object().map(|it| SensitiveValues::of(served, it));
    let is_public = |step: &&Step| match step {
        Step::Key(key) => values.as_ref().is_none_or(|it| !it.are_in(key)),
        Step::Item(_) => false,
    };
    for FieldPath(steps) in fields {
        steps.truncate(steps.iter().take_while(is_public).count());
    }
}

impl fmt::Display for FieldPath {
    /// Prints `.spec.containers[name="web"].image`, with a key that contains a dot as `["a.b"]`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for step in &self.0 {
            match step {
                Step::Key(key) if key.contains(['.', '[']) => write!(f, "[{key:?}]")?,
                Step::Key(key) => write!(f, ".{key}")?,
                Step::Item(key) => write!(f, "[{key}]")?,
            }
        }
        Ok(())
    }
}
