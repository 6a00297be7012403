//! Ends the note of a value that does not come from Git, when an editor puts the first value back.
//!
//! That is a value that the applier supplies, or any of an object that another applier deploys. Git has nothing to
//! compare it with, and the editor stays its field's manager.

use std::collections::BTreeMap;

use model::edit::{Old, OldValue};
use model::{Change, Delivery, RefusalCode, ResourceId};
use status_store::Unwritten;

use crate::state::TargetState;

/// What the noted fields of each such object were before their first edits.
pub(in crate::state) type FirstValues = BTreeMap<ResourceId, Vec<OldValue>>;

pub(in crate::state) fn is_applied_elsewhere(entry: &Unwritten) -> bool {
    entry.refusal.code == RefusalCode::AppliedElsewhere && super::is_note(entry)
}

pub(super) fn is_not_from_git(entry: &Unwritten) -> bool {
    use RefusalCode::{AppliedElsewhere, SuppliedByApplier};
    matches!(entry.refusal.code, AppliedElsewhere | SuppliedByApplier) && super::is_note(entry)
}

pub(super) fn is_unwritten_edit(entry: &Unwritten) -> bool {
    super::is_note(entry) && !entry.refusal.waits
}

impl TargetState {
    /// Returns the fields of an object that have an editor's value, for whatever reason.
    pub(super) fn unwritten_fields(&self, id: &ResourceId) -> Vec<String> {
        let notes = self
            .record
            .of_object(id)
            .filter(|entry| is_unwritten_edit(entry));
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
                // A removal must not pass for the return to a value that is unknown.
                Some(at) if first[at].old == Old::NotFromGit => {}
                Some(at) if first[at].value() == new => undone.push(name_of(&first.remove(at))),
                Some(_) => {}
                // Its first value was lost with a restart, or replaced during a pause.
                None if noted.contains(&name_of(old)) => {}
                // A part of it, or what surrounds it, was edited before. So its old value is an editor's too.
                None if was_edited(first, noted, old) => first.push(OldValue {
                    field: old.field.clone(),
                    old: Old::NotFromGit,
                }),
                // One commit window has both the edit and its undo.
                None if new.is_some() && old.value() == new => undone.push(name_of(old)),
                None => first.push(old.clone()),
            }
        }
        // A masked name may stand for several fields.
        undone.retain(|name| first.iter().all(|other| name_of(other) != *name));

        self.end_noted_fields(id, &undone, is_not_from_git);
        !self.record.has(id, is_not_from_git)
    }
}

fn was_edited(first: &[OldValue], noted: &[String], old: &OldValue) -> bool {
    first.iter().any(|known| known.field.overlaps(&old.field))
        || noted.iter().any(|name| old.field.overlaps_text(name))
}
