//! The fields of a YAML file, to compare its versions by meaning.

use std::collections::BTreeMap;

use serde_json::Value;

/// Identifies a field within a file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Field {
    /// `metadata.name` of its document; empty if there is none.
    pub name: String,
    /// The kind and namespace of its document, then the keys that lead to it.
    path: Vec<String>,
}

/// Every scalar of a file. Not `Debug`, because values may be secret.
#[derive(Default)]
pub(super) struct Fields(BTreeMap<Field, Value>);

impl Fields {
    /// Reads a file; `None` if it is not YAML.
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        let mut fields = Self::default();
        for document in manifests::yaml::read(std::str::from_utf8(bytes).ok()?).ok()? {
            let mut value = document.value;
            // SOPS rewrites its metadata with every edit.
            if let Some(top) = value.as_object_mut() {
                top.remove("sops");
            }
            let text = |pointer| {
                let found = value.pointer(pointer).and_then(Value::as_str);
                found.unwrap_or_default().to_owned()
            };
            let mut field = Field {
                name: text("/metadata/name"),
                path: vec![text("/kind"), text("/metadata/namespace")],
            };
            fields.add(&mut field, &value);
        }
        Some(fields)
    }

    fn add(&mut self, field: &mut Field, value: &Value) {
        let mut descend = |key: String, value| {
            field.path.push(key);
            self.add(field, value);
            field.path.pop();
        };
        match value {
            Value::Null => {}
            Value::Object(map) => map
                .iter()
                .for_each(|(key, value)| descend(key.clone(), value)),
            Value::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    let name = item.get("name").and_then(Value::as_str);
                    descend(name.map_or_else(|| index.to_string(), str::to_owned), item);
                }
            }
            scalar => drop(self.0.insert(field.clone(), scalar.clone())),
        }
    }

    /// Returns whether both versions have the same value for a field, or both lack it.
    pub(super) fn agree(&self, other: &Self, field: &Field) -> bool {
        self.0.get(field) == other.0.get(field)
    }

    /// Returns the fields that were changed, added or removed between two versions.
    pub(super) fn differences<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a Field> {
        let added = other.0.keys().filter(|field| !self.0.contains_key(*field));
        let changed = self.0.keys().filter(|field| !self.agree(other, field));
        changed.chain(added)
    }
}
