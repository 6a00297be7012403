//! Keeps the notes of each object in line with what the ledger says has become of their fields.

use std::ops::RangeInclusive;
use std::sync::Arc;

use model::{Change, Delivery, DesiredObject, FieldPath, Now, RefusalCode, ResourceId, ServedType};
use status_store::ledger::{Fate, Ledger, NotedField, Write};
use status_store::{Cause, Unwritten};

use super::{entries, is_note};
use crate::effect::LiveReference;
use crate::state::TargetState;
use crate::state::applies::fields_of;

/// Returns whether only the ledger can tell that such an edit is undone. Git may have nothing to compare the value with,
/// and the editor stays its field's manager.
pub(super) fn can_be_undone(code: RefusalCode) -> bool {
    use RefusalCode::{AppliedElsewhere, Autoscaled, Paused, SuppliedByApplier};
    matches!(
        code,
        AppliedElsewhere | Autoscaled | Paused | SuppliedByApplier
    )
}

/// Returns whether the revert of a note's fields loses an edit.
fn was_an_edit(note: &Unwritten) -> bool {
    use RefusalCode::{
        GitMayBeAhead, HistoryUnavailable, MissingField, NotApplied, Paused, RemovalWithheld,
        UnknownEditor,
    };
    match note.refusal.code {
        // These were meant to be temporary, are in Git, or are not known to be a person's.
        Paused | NotApplied | UnknownEditor | HistoryUnavailable | MissingField => false,
        RemovalWithheld | GitMayBeAhead => note.author.is_person(),
        // Nothing shows who has removed a new object.
        _ if note.fields.is_empty() && !note.is_deletion => false,
        // One that waits is still written.
        _ => !note.refusal.waits,
    }
}

impl TargetState {
    fn own_notes(&self, id: &ResourceId) -> Vec<Unwritten> {
        let notes = self.record.of_object(id).filter(|entry| is_note(entry));
        notes.cloned().collect()
    }

    /// Lets the ledger follow the notes of an object that it has no edits for. Called before it gets a write.
    pub(in crate::state) fn follow_notes(
        &self,
        ledger: &mut Ledger,
        id: &ResourceId,
        served: &Arc<ServedType>,
        state: Option<&DesiredObject>,
    ) {
        for note in self.record.of_object(id).filter(|entry| is_note(entry)) {
            ledger.follow_note((&self.config.key, id), served, state, note);
        }
    }

    /// Ends the notes of the fields that a change puts back as they were before their first unwritten edits, and returns
    /// those. `is_undoable` says which of its fields have a reason that allows this.
    pub(in crate::state) fn end_restored(
        &mut self,
        ledger: &mut Ledger,
        (change, versions): (&Delivery, &RangeInclusive<u64>),
        is_undoable: impl Fn(&FieldPath) -> bool,
    ) -> Vec<FieldPath> {
        let mut restored = fields_of(&change.change);
        restored.retain(|path| path.parent().is_some() && is_undoable(path));
        let (Change::Upsert { object, .. }, false) = (&change.change, restored.is_empty()) else {
            return Vec::new();
        };

        let (place, live) = ((&change.target, object.id()), object.value_with_withheld());
        restored.retain(|path| ledger.restores(place, versions, path, path.get(&live)));
        for path in &restored {
            ledger.note_restored(place, *versions.end(), path);
        }
        // A masked name may stand for several fields.
        self.end_noted_fields(
            object.id(),
            |name| {
                restored.iter().any(|path| name.names(path)) && !ledger.has_live_note(place, name)
            },
            |note| can_be_undone(note.refusal.code),
        );
        restored
    }

    /// Ends the fields of an object's notes that have changed again, and lists those that the applier has reverted as lost.
    ///
    /// It must wait for the plans of the object's changes, or the status would be green between two refused edits.
    pub(in crate::state) fn take_fates(&mut self, now: Now, ledger: &mut Ledger, id: &ResourceId) {
        let key = self.config.key.clone();
        let (place, before) = ((&key, id), self.own_notes(id));
        if !before.is_empty() {
            self.show_state(ledger, id);
        }

        let codes = Vec::from_iter(before.iter().map(|note| note.refusal.code));
        let mut losses = Vec::new();
        for note in &before {
            let (mut ended, mut taken, mut cause) = (Vec::new(), Vec::new(), None);
            for field in NotedField::all_of(note) {
                let is_restored =
                    can_be_undone(note.refusal.code) && ledger.is_restored(place, field.name);
                match ledger.fate(place, field, &codes) {
                    Fate::Stays if !is_restored || ledger.has_live_note(place, field.name) => {
                        continue;
                    }
                    Fate::Stays | Fate::Ends => {}
                    Fate::Taken(of_field) => {
                        taken.push(field.name.clone());
                        cause = cause.or(of_field);
                    }
                }
                ended.push(field.name);
            }

            if !ended.is_empty() {
                self.end_noted_fields(id, |name| ended.contains(&name), |other| other == note);
                self.compare(id);
            }
            if !taken.is_empty() && was_an_edit(note) {
                taken.retain(|name| !name.is_empty());
                let lost = Unwritten {
                    fields: taken,
                    ..note.clone()
                };
                self.add_reverted(now, lost.clone(), cause.as_deref());
                losses.push(lost);
            }
        }
        ledger.keep_notes(place, &self.own_notes(id), &losses);
    }

    /// The ledger may have got its entries from an earlier process after the state had arrived.
    fn show_state(&self, ledger: &mut Ledger, id: &ResourceId) {
        let Some(state) = self.settled_state(id) else {
            return;
        };
        self.follow_notes(ledger, id, state.served(), Some(state));
        if let Ok(resource_version) = state.resource_version().parse() {
            ledger.note_write(Write {
                target: &self.config.key,
                object: id,
                resource_version,
                state: Some(state),
                edit: None,
                is_by_person: false,
            });
        }
    }

    fn add_reverted(&mut self, now: Now, note: Unwritten, cause: Option<&Cause>) {
        let object = note.refusal.object.as_ref();
        let live = object.and_then(|id| self.live_object(id));
        let live = live.map(|live| LiveReference {
            served: Arc::clone(live.served()),
            uid: live.uid().cloned(),
        });
        let cause = cause.filter(|cause| cause.is(note.refusal.code)).cloned();
        self.add_loss(entries::reverted(now, note), cause, live);
    }
}
