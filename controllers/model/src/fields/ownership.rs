//! Which fields of an object belong to the applier and which to others, from `metadata.managedFields`.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{FieldPath, Step};
use crate::applier::ApplierKind;

/// The field managers of one object. Not `Debug`, because the keys of list items are values.
#[derive(Default, Serialize, Deserialize)]
pub struct Ownership(Vec<Manager>);

#[derive(Serialize, Deserialize)]
struct Manager {
    name: String,
    is_applier: bool,
    time: String,
    fields: Value,
}

impl Ownership {
    /// Reads the managers of a live object, except those of its status.
    pub fn of(object: &Map<String, Value>, applier: ApplierKind) -> Self {
        let entries = object
            .get("metadata")
            .and_then(|metadata| metadata.get("managedFields"));
        let entries = entries.and_then(Value::as_array).into_iter().flatten();
        let managers = entries
            .filter(|entry| entry["subresource"] != "status")
            .map(|entry| {
                let text = |key: &str| entry[key].as_str().unwrap_or_default().to_owned();
                Manager {
                    is_applier: applier.applies_as(&text("manager")),
                    name: text("manager"),
                    time: text("time"),
                    fields: entry["fieldsV1"].clone(),
                }
            });
        Self(managers.collect())
    }

    pub(super) fn field_sets(&self) -> impl Iterator<Item = &Value> {
        self.0.iter().map(|manager| &manager.fields)
    }

    /// Returns when the applier last changed the object. The timestamps are in UTC, so they sort as text.
    pub(super) fn applied_at(&self) -> Option<&str> {
        let appliers = self.0.iter().filter(|manager| manager.is_applier);
        appliers.map(|manager| manager.time.as_str()).max()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether the applier has written the object.
    pub fn has_applier(&self) -> bool {
        self.applied_at().is_some()
    }

    /// Returns whether the applier owns the field or a part of it.
    pub fn applier_owns(&self, field: &FieldPath) -> bool {
        self.owners(field).iter().any(|manager| manager.is_applier)
    }

    /// Returns a manager of the field, if it has one and the applier is not among them.
    pub fn other_owner(&self, field: &FieldPath) -> Option<&str> {
        let owners = self.owners(field);
        let is_others = owners.iter().all(|manager| !manager.is_applier);
        owners
            .first()
            .copied()
            .filter(|_| is_others)
            .map(|manager| manager.name.as_str())
    }

    /// Returns the managers that list the field. If none does, those that own an atomic value around it. Such a value
    /// is recorded like an empty map, so it cannot count while somebody lists the field itself.
    fn owners(&self, field: &FieldPath) -> Vec<&Manager> {
        let (mut exact, mut around) = (Vec::new(), Vec::new());
        for manager in &self.0 {
            let mut set = &manager.fields;
            let mut depth = 0;
            while let Some(below) = field.0.get(depth).and_then(|step| child(set, step)) {
                (set, depth) = (below, depth + 1);
            }
            if depth == field.0.len() {
                exact.push(manager);
            } else if depth > 0 && set.as_object().is_some_and(Map::is_empty) {
                around.push(manager);
            }
        }
        if exact.is_empty() { around } else { exact }
    }
}

/// Returns the part of a field set below one step.
pub(super) fn child<'a>(set: &'a Value, step: &Step) -> Option<&'a Value> {
    match step {
        Step::Key(key) => set.get(format!("f:{key}")),
        Step::Item(key) => set.as_object()?.iter().find_map(|(member, below)| {
            let item = serde_json::from_str(member.strip_prefix("k:")?).ok()?;
            key.matches(&item).then_some(below)
        }),
    }
}
