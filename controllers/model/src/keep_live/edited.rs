//! The fields of an edit, each with its value before and after.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::digest::{DigestKey, abridged, comparable, comparable_path};
use crate::fields::{FieldPath, Ownership, diff, put, remove_field};
use crate::object::{DesiredObject, LiveObject};

/// One field of an edit. Its values serve only comparisons, and never reach an object.
#[derive(Clone, Serialize, Deserialize)]
pub struct EditedField {
    pub path: FieldPath,
    old: Option<Value>,
    new: Option<Value>,
    /// Set if the values are keyed digests, as they are in and from the store.
    #[serde(skip)]
    pub(super) key: Option<DigestKey>,
}

impl EditedField {
    pub fn new(path: FieldPath, old: Option<&Value>, new: Option<&Value>) -> Self {
        Self {
            path,
            old: old.map(abridged),
            new: new.map(abridged),
            key: None,
        }
    }

    /// Replaces its values by keyed digests, unless they already are. The keys of list items stay in its path.
    pub fn conceal(&mut self, key: &DigestKey) {
        if !self.is_concealed() {
            for value in self.old.iter_mut().chain(&mut self.new) {
                *value = key.conceal(value);
            }
            self.assume_concealed(key);
        }
    }

    /// Gives a field that was stored after [`conceal`](Self::conceal) its key again.
    pub fn assume_concealed(&mut self, key: &DigestKey) {
        self.key = Some(key.clone());
    }

    pub fn is_concealed(&self) -> bool {
        self.key.is_some()
    }

    /// Returns the fields in which the sanitized states differ, with the values that the live states have.
    pub fn between(live: [&LiveObject; 2], sanitized: [&DesiredObject; 2]) -> Vec<Self> {
        let [old_owners, new_owners] = live.map(|state| Ownership::of(&state.value));
        let [before, after] = sanitized.map(DesiredObject::value_with_withheld);
        let paths = diff(&before, &after, &[&new_owners, &old_owners]).all();
        let type_id = &sanitized[1].id().type_id;
        let paths = crate::fields::within_containers(paths, type_id, [&before, &after]);

        let [old, new] = live.map(|state| Value::Object(state.value.clone()));
        let with_values = |path: FieldPath| {
            let (old, new) = (path.get(&old), path.get(&new));
            Self::new(path, old, new)
        };
        paths.into_iter().map(with_values).collect()
    }

    /// Returns whether an object has the value that the edit has set.
    pub fn is_live_in(&self, object: &Value) -> bool {
        self.value_in(object) == self.new
    }

    /// Returns whether an object has the value that the edit has replaced.
    pub fn is_reverted_in(&self, object: &Value) -> bool {
        self.value_in(object) == self.old
    }

    /// Returns whether an edit of the same field began with another value than this one has set.
    pub fn is_interrupted_before(&self, later: &Self) -> bool {
        self.path == later.path && self.in_form_of(later).new != later.in_form_of(self).old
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
                Some(last) => {
                    *last = last.in_form_of(&field);
                    last.new = field.in_form_of(last).new;
                }
                None => fields.push(field),
            }
        }
    }

    /// Returns a copy whose values can be compared with those of another field.
    pub(super) fn in_form_of(&self, other: &Self) -> Self {
        let mut field = self.clone();
        if let Some(key) = &other.key {
            field.conceal(key);
        }
        field
    }

    fn value_in(&self, object: &Value) -> Option<Value> {
        let value = self.path.get(object)?;
        Some(comparable(value, self.key.as_ref()))
    }

    /// `state` has its values in the same form as this field.
    pub(super) fn undo(&self, state: &mut Value) {
        self.set(state, self.old.clone());
    }

    pub(super) fn redo(&self, state: &mut Value) {
        self.set(state, self.new.clone());
    }

    fn set(&self, state: &mut Value, value: Option<Value>) {
        let path = comparable_path(&self.path, self.key.as_ref());
        match value {
            Some(value) => put(state, &path, value),
            None => remove_field(state, &path),
        }
    }
}

impl PartialEq for EditedField {
    /// A field differs from its concealed form.
    fn eq(&self, other: &Self) -> bool {
        (&self.path, &self.old, &self.new) == (&other.path, &other.old, &other.new)
    }
}

impl fmt::Debug for EditedField {
    /// Shows the keys only, because values and the names of items may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EditedField({})", self.path.clone().without_items())
    }
}
