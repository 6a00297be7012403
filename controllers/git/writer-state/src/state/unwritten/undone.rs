//! Ends the note of an object that another applier deploys, when an editor puts the first value back.
//!
//! Git has nothing to compare such an object with, and the editor stays its field's manager.

use std::collections::BTreeMap;

use model::edit::OldValue;
use model::{Change, Delivery, RefusalCode, ResourceId};
use status_store::Unwritten;

use crate::state::TargetState;

/// What the noted fields of each such object were before their first edits.
pub(in crate::state) type FirstValues = BTreeMap<ResourceId, Vec<OldValue>>;

pub(in crate::state) fn is_applied_elsewhere(entry: &Unwritten) -> bool {
    entry.refusal.code == RefusalCode::AppliedElsewhere && super::is_note(entry)
}

impl TargetState {
    /// Takes an edit that has just left its note. Returns whether it has undone all that is noted.
    pub(super) fn end_undone(&mut self, change: &Delivery) -> bool {
        let Change::Upsert { object: edit, .. } = &change.change else {
            return false;
        };
        let (id, live) = (edit.id(), edit.value_with_withheld());
        let first = self.first_values.entry(id.clone()).or_default();

        let mut undone = Vec::new();
        for old in edit.old_values() {
            match first.iter().position(|known| known.field == old.field) {
                Some(at) if first[at].value() == old.field.get(&live) => {
                    undone.push(first.remove(at).field.to_string());
                }
                Some(_) => {}
                None => first.push(old.clone()),
            }
        }

        for note in self.record.resolve(id, |entry| {
            is_applied_elsewhere(entry) && !undone.is_empty()
        }) {
            let mut note = Unwritten::clone(&note);
            let is_whole = note.fields.is_empty();
            note.fields.retain(|name| !undone.contains(name));
            if is_whole || !note.fields.is_empty() {
                self.record.insert(note);
            }
        }
        !self.record.has(id, is_applied_elsewhere)
    }
}
