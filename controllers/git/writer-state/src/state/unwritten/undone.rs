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
    /// Returns the fields that an object of another applier has a note for.
    pub(super) fn noted_elsewhere(&self, id: &ResourceId) -> Vec<String> {
        let notes = self
            .record
            .of_object(id)
            .filter(|entry| is_applied_elsewhere(entry));
        notes.flat_map(|note| note.fields.clone()).collect()
    }

    /// Takes an edit that has just left its note, and what was noted before. Returns whether it has undone all of that.
    pub(super) fn end_undone(&mut self, change: &Delivery, noted: &[String]) -> bool {
        let Change::Upsert { object: edit, .. } = &change.change else {
            return false;
        };
        let (id, live) = (edit.id(), edit.value_with_withheld());
        let first = self.first_values.entry(id.clone()).or_default();

        let name_of = |old: &OldValue| {
            let mut name = old.field.to_string();
            if edit.other_applier().is_some() {
                manifests::text_check::mask_unchecked(&mut name);
            }
            name
        };
        let mut undone = Vec::new();
        for old in edit.old_values() {
            let new = old.field.get(&live);
            match first.iter().position(|known| known.field == old.field) {
                Some(at) if first[at].value() == new => undone.push(name_of(&first.remove(at))),
                Some(_) => {}
                // Its first value was lost with a restart.
                None if noted.contains(&name_of(old)) => {}
                // One commit window has both the edit and its undo.
                None if new.is_some() && old.value() == new => undone.push(name_of(old)),
                None => first.push(old.clone()),
            }
        }
        // A masked name may stand for several fields.
        undone.retain(|name| first.iter().all(|other| name_of(other) != *name));

        self.end_noted_fields(id, &undone, is_applied_elsewhere);
        !self.record.has(id, is_applied_elsewhere)
    }
}
