//! The fields of an edit, each with its value before and after.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::fields::{FieldPath, Ownership, diff, put, remove_field};
use crate::object::{DesiredObject, LiveObject};

/// A longer string is recorded as its digest. Names, which identify list items, are shorter.
const MAX_STRING_BYTES: usize = 256;

/// One field of an edit. Its values serve only comparisons, and never reach an object.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct EditedField {
    pub path: FieldPath,
    old: Option<Value>,
    new: Option<Value>,
}

impl EditedField {
    pub fn new(path: FieldPath, old: Option<&Value>, new: Option<&Value>) -> Self {
        Self {
            path,
            old: old.map(abridged),
            new: new.map(abridged),
        }
    }

    /// Returns the fields in which the sanitized states differ, with the values that the live states have.
    pub fn between(live: [&LiveObject; 2], sanitized: [&DesiredObject; 2]) -> Vec<Self> {
        let [old_owners, new_owners] = live.map(|state| Ownership::of(&state.value));
        let [before, after] = sanitized.map(DesiredObject::value_with_withheld);
        let paths = diff(&before, &after, &[&new_owners, &old_owners]).all();

        let [old, new] = live.map(|state| Value::Object(state.value.clone()));
        let with_values = |path: FieldPath| {
            let (old, new) = (path.get(&old), path.get(&new));
            Self::new(path, old, new)
        };
        paths.into_iter().map(with_values).collect()
    }

    /// Returns whether an object has the value that the edit has set.
    pub fn is_live_in(&self, object: &Value) -> bool {
        self.path.get(object).map(abridged) == self.new
    }

    /// Returns whether an object has the value that the edit has replaced.
    pub fn is_reverted_in(&self, object: &Value) -> bool {
        self.path.get(object).map(abridged) == self.old
    }

    /// Returns whether an edit of the same field began with another value than this one has set.
    pub fn is_interrupted_before(&self, later: &Self) -> bool {
        self.path == later.path && self.new != later.old
    }

    /// Returns whether its old and its new value are the same.
    pub fn is_undone(&self) -> bool {
        self.old == self.new
    }

    /// Appends the fields of a later edit. One that `fields` has already only gets its new value.
    pub fn join(fields: &mut Vec<Self>, later: impl IntoIterator<Item = Self>) {
        for field in later {
            let last = fields.iter_mut().rfind(|it| it.path.overlaps(&field.path));
            match last.filter(|last| last.path == field.path) {
                Some(last) => last.new = field.new,
                None => fields.push(field),
            }
        }
    }

    pub(super) fn undo(&self, state: &mut Value) {
        self.set(state, self.old.clone());
    }

    pub(super) fn redo(&self, state: &mut Value) {
        self.set(state, self.new.clone());
    }

    fn set(&self, state: &mut Value, value: Option<Value>) {
        match value {
            Some(value) => put(state, &self.path, value),
            None => remove_field(state, &self.path),
        }
    }
}

impl fmt::Debug for EditedField {
    /// Shows the keys only, because values and the names of items may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EditedField({})", self.path.clone().without_items())
    }
}

/// Replaces long strings by their digests, so that the edits of a large file take little room.
pub(super) fn abridged(value: &Value) -> Value {
    match value {
        Value::String(text) if text.len() > MAX_STRING_BYTES => {
            format!("sha256:{}", STANDARD.encode(Sha256::digest(text))).into()
        }
        Value::Array(items) => items.iter().map(abridged).collect(),
        Value::Object(fields) => fields
            .iter()
            .map(|(key, field)| (key.clone(), abridged(field)))
            .collect(),
        other => other.clone(),
    }
}
