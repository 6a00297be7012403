//! The position of an object in a file: a YAML document, or an item of a `List` document.

use std::borrow::Cow;

use serde_json::Value;

use crate::{NodePath, Step};

/// The field of a `List` that holds its objects.
pub const ITEMS: &str = "items";

/// Where an object is in its file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// The YAML document (0-based).
    pub document: usize,
    /// The item, if that document is a `List`.
    pub item: Option<usize>,
}

impl Position {
    /// Returns the object among the documents of its file.
    pub fn get(self, documents: &[Value]) -> Option<Cow<'_, Value>> {
        let document = documents.get(self.document)?;
        match self.item {
            None => Some(Cow::Borrowed(document)),
            Some(item) => list_item(document, item),
        }
    }

    /// Replaces the object in its document. An item keeps leaving out the type that it inherits from the list.
    pub fn put(self, document: &mut Value, mut object: Value) {
        let Some(item) = self.item else {
            *document = object;
            return;
        };
        let Some(slot) = document
            .get_mut(ITEMS)
            .and_then(|items| items.get_mut(item))
        else {
            return;
        };
        if let (true, Some(fields)) = (inherits_type(slot), object.as_object_mut()) {
            fields.remove("apiVersion");
            fields.remove("kind");
        }
        *slot = object;
    }

    /// Returns the path from the root of the document to a field of the object.
    pub fn path_to(self, field: &[Step]) -> NodePath {
        let item = self
            .item
            .map(|item| [Step::Key(ITEMS.to_owned()), Step::Item(item)]);
        NodePath::of_steps(item.into_iter().flatten().chain(field.to_vec()).collect())
    }
}

/// Returns the items of a `List` document, or `None` for any other document.
pub fn list_items(document: &Value) -> Option<&[Value]> {
    document.get("apiVersion")?.as_str()?;
    document.get("kind")?.as_str()?.strip_suffix("List")?;
    match document.get(ITEMS)? {
        Value::Array(items) => Some(items),
        Value::Null => Some(&[]),
        _ => None,
    }
}

/// Returns an item of a list. In a typed list such as `ConfigMapList` it may inherit `apiVersion` and `kind`.
pub fn list_item(list: &Value, item: usize) -> Option<Cow<'_, Value>> {
    let item = list_items(list)?.get(item)?;
    let kind = list["kind"].as_str()?.strip_suffix("List")?;
    if kind.is_empty() || !inherits_type(item) {
        return Some(Cow::Borrowed(item));
    }
    let mut item = item.clone();
    item["apiVersion"] = list["apiVersion"].clone();
    item["kind"] = kind.into();
    Some(Cow::Owned(item))
}

fn inherits_type(item: &Value) -> bool {
    item.is_object() && item.get("apiVersion").is_none() && item.get("kind").is_none()
}
