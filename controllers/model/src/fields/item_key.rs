//! Identifies an item of a keyed list.
//!
//! Kubernetes accepts a list that repeats a key, such as a container that has a variable twice. So an item is known by
//! its key and by how many earlier items have the same one.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The protocol of a port is the only built-in key field with a default.
pub(crate) const DEFAULT_PROTOCOL: &str = "TCP";
/// Stores the occurrence like one more key field, which earlier releases ignore because no item has it.
const OCCURRENCE: &str = "#";

/// The names of the key fields, each with its value as JSON text. A document may omit one that has a default.
type KeyFields = Vec<(String, Option<String>)>;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "KeyFields", into = "KeyFields")]
pub(super) struct ItemKey {
    pub(super) fields: KeyFields,
    /// How many earlier items have the same key fields.
    pub(super) repeats: usize,
}

impl ItemKey {
    /// Returns the key of the first item that is like this one, or `None` if it has none of the key fields.
    pub(super) fn of(item: &Value, names: &[String]) -> Option<Self> {
        let has_key = names.iter().any(|name| item.get(name).is_some());
        let fields = names
            .iter()
            .map(|name| (name.clone(), key_text(item, name)));
        has_key.then(|| Self {
            fields: fields.collect(),
            repeats: 0,
        })
    }

    /// Returns the key of each item of a list.
    pub(super) fn of_each(items: &[Value], names: &[String]) -> Vec<Option<Self>> {
        let mut counts = BTreeMap::new();
        let counted = |item| {
            let first = Self::of(item, names)?;
            let count = counts.entry(first.fields.clone()).or_insert(0);
            let repeats = std::mem::replace(count, *count + 1);
            Some(Self { repeats, ..first })
        };
        items.iter().map(counted).collect()
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        self.fields.iter().map(|(name, _)| name)
    }

    /// Returns whether an item has the key fields, whichever occurrence it is.
    pub(super) fn matches(&self, item: &Value) -> bool {
        let mut compared = self
            .fields
            .iter()
            .filter_map(|(name, value)| Some(*value.as_ref()? == key_text(item, name)?));
        compared
            .next()
            .is_some_and(|same| same && compared.all(|same| same))
    }

    /// Returns the positions of all items with the key fields.
    pub(super) fn occurrences(&self, items: &[Value]) -> impl Iterator<Item = usize> {
        (0..items.len()).filter(move |position| self.matches(&items[*position]))
    }

    pub(super) fn position(&self, items: &[Value]) -> Option<usize> {
        self.occurrences(items).nth(self.repeats)
    }

    /// Adds an item that `items` lack, before the first one that follows it in `source`.
    ///
    /// Copies of it stand in for missing earlier occurrences, so that the fields of an edit can be set in any order.
    pub(super) fn insert(&self, items: &mut Vec<Value>, item: Value, source: &[Value]) {
        let names = Vec::from_iter(self.names().cloned());
        let after_own = self.position(source).map_or(source.len(), |own| own + 1);
        let mut following = Self::of_each(source, &names).into_iter().skip(after_own);
        let next = following.find_map(|key| key?.position(items));

        let earlier = Vec::from_iter(self.occurrences(items));
        let after_earlier = earlier.last().map_or(0, |last| last + 1);
        let position = next.unwrap_or(items.len()).max(after_earlier);
        let copies = std::iter::repeat_n(item, self.repeats + 1 - earlier.len());
        items.splice(position..position, copies);
    }

    /// Removes the item and its later occurrences, of which the next would otherwise take its place.
    pub(super) fn remove(&self, items: &mut Vec<Value>) {
        while let Some(position) = self.position(items) {
            items.remove(position);
        }
    }
}

fn key_text(item: &Value, name: &str) -> Option<String> {
    let default = || (name == "protocol").then(|| Value::from(DEFAULT_PROTOCOL).to_string());
    item.get(name).map(Value::to_string).or_else(default)
}

impl From<KeyFields> for ItemKey {
    fn from(mut fields: KeyFields) -> Self {
        let occurrence = fields.pop_if(|(name, _)| name == OCCURRENCE);
        let repeats = occurrence.and_then(|(_, count)| count?.parse().ok());
        Self {
            fields,
            repeats: repeats.unwrap_or(0),
        }
    }
}

impl From<ItemKey> for KeyFields {
    fn from(
        ItemKey {
            mut fields,
            repeats,
        }: ItemKey,
    ) -> Self {
        if repeats > 0 {
            fields.push((OCCURRENCE.to_owned(), Some(repeats.to_string())));
        }
        fields
    }
}

impl fmt::Display for ItemKey {
    /// Prints `name="ZONE"`, and `name="ZONE"#2` for the second item of that name.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fields = self.fields.iter();
        let fields = fields.filter_map(|(name, value)| Some(format!("{name}={}", value.as_ref()?)));
        f.write_str(&Vec::from_iter(fields).join(","))?;
        match self.repeats {
            0 => Ok(()),
            repeats => write!(f, "#{}", repeats + 1),
        }
    }
}
