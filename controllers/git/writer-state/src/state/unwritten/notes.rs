//! The notes that unwritten edits leave in a folder that people own: field, reason, author and time.
//!
//! A note is an entry of the record from the start. The [comparison](crate::state::comparison) of its object then
//! keeps the fields that still differ.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Change, Delivery, DesiredObject, FieldPath, Now, RefusalCode, ResourceId};
use planning::status::Note;
use status_store::{Cause, Unwritten, UnwrittenKind};

use super::entries;
use crate::effect::{LiveReference, Occurrence};
use crate::message::UnwatchedEdit;
use crate::state::TargetState;
use crate::state::applies::{Replaced, fields_of};

/// For each field with a note, the state of its object at that time. It shows whether the field has changed again.
#[derive(Debug, Clone, Default)]
pub(in crate::state) struct NotedStates(BTreeMap<ResourceId, BTreeMap<String, Arc<DesiredObject>>>);

impl NotedStates {
    pub(in crate::state) fn of(&self, id: &ResourceId) -> BTreeMap<String, Arc<DesiredObject>> {
        self.0.get(id).cloned().unwrap_or_default()
    }

    /// Keeps the states for these notes. One that has none yet, as after a restart, gets the live state.
    pub(in crate::state) fn keep(
        &mut self,
        id: &ResourceId,
        notes: &[Note],
        live: Option<&Arc<DesiredObject>>,
    ) {
        let mut known = self.0.remove(id).unwrap_or_default();
        let Some(live) = live.filter(|_| !notes.is_empty()) else {
            return;
        };
        let mut states = BTreeMap::new();
        for note in notes {
            for name in &note.fields {
                let state = known.remove(name).unwrap_or_else(|| Arc::clone(live));
                states.entry(name.clone()).or_insert(state);
            }
            if note.fields.is_empty() {
                states.insert(String::new(), Arc::clone(live));
            }
        }
        self.0.insert(id.clone(), states);
    }
}

/// Returns whether an entry is a note, if people own its folder. The others are found by a comparison, a watch or a push.
pub(in crate::state) fn is_note(entry: &Unwritten) -> bool {
    use UnwrittenKind::{Deletion, Fields, Omitted, Refused};
    matches!(entry.kind, Refused | Omitted | Deletion | Fields)
        && entry.refusal.code != RefusalCode::PushRefused
}

impl TargetState {
    pub(in crate::state) fn notes_of(&self, id: &ResourceId) -> Vec<Note> {
        let notes = self.record.of_object(id).filter(|entry| is_note(entry));
        let note = |entry: &Unwritten| Note {
            code: entry.refusal.code,
            is_deletion: entry.is_deletion,
            fields: entry.fields.clone(),
        };
        notes.map(note).collect()
    }

    /// Takes a user's change, which replaces what earlier ones have left in its fields. Returns whether its note is news.
    pub(in crate::state) fn note_change(
        &mut self,
        change: &Delivery,
        note: Option<Unwritten>,
    ) -> bool {
        let id = change.object_id();
        let mut note = note;
        note.iter_mut().for_each(|it| it.refusal.fields.clear());
        let reason = note.as_ref().map(|note| (note.kind, note.refusal.code));
        let was_reported = note
            .as_ref()
            .is_some_and(|note| self.record.has(id, |known| known.refusal == note.refusal));
        self.end_notes(change, |known| {
            Some((known.kind, known.refusal.code)) != reason
        });
        self.compare(id);

        let Some(note) = note else {
            return false;
        };
        if let Change::Upsert { object, .. } = &change.change {
            let state = Arc::new(DesiredObject::clone(object));
            let states = self.noted_states.0.entry(id.clone()).or_default();
            states.extend(
                note.fields
                    .iter()
                    .map(|name| (name.clone(), Arc::clone(&state))),
            );
        }
        self.add_note(note);
        !was_reported
    }

    /// Adds a note. One object has one for each reason, with the fields of all such edits.
    pub(in crate::state) fn add_note(&mut self, mut note: Unwritten) {
        let Some(id) = note.refusal.object.clone() else {
            return;
        };
        let has_same_reason = |known: &Unwritten| {
            is_note(known)
                && (known.refusal.code, known.is_deletion) == (note.refusal.code, note.is_deletion)
        };
        for known in self.record.resolve(&id, has_same_reason) {
            note.since = known.since;
            if note.author == model::Author::Operator {
                note.author = known.author.clone();
            }
            note.fields.retain(|name| !known.fields.contains(name));
            note.fields = match known.fields.is_empty() {
                true => Vec::new(),
                false => entries::first_fields(known.fields.iter().cloned().chain(note.fields)),
            };
        }
        self.record.insert(note);
        self.compare(&id);
    }

    /// Takes fields out of an object's matching notes, and ends a note with its last field.
    pub(super) fn end_noted_fields(
        &mut self,
        id: &ResourceId,
        names: &[String],
        matches: impl Fn(&Unwritten) -> bool,
    ) {
        let names_one = |note: &Unwritten| note.fields.iter().any(|name| names.contains(name));
        for note in self.record.resolve(id, |it| matches(it) && names_one(it)) {
            let mut note = Arc::unwrap_or_clone(note);
            note.fields.retain(|name| !names.contains(name));
            if !note.fields.is_empty() {
                self.record.insert(note);
            }
        }
    }

    fn end_notes(&mut self, change: &Delivery, matches: impl Fn(&Unwritten) -> bool) {
        let is_whole = fields_of(&change.change) == [FieldPath::default()];
        let replaced = Replaced::by(&change.change);

        let id = change.object_id();
        // A change is planned after its commit window, so a later one may have left its note already.
        let states = self.noted_states.of(id);
        let version = |text: &str| text.parse::<u128>().ok();
        let is_later = |name: &String| {
            let noted = states
                .get(name)
                .and_then(|state| version(state.resource_version()));
            noted
                .zip(version(change.change.resource_version()))
                .is_some_and(|(noted, own)| noted > own)
        };

        for note in self.record.resolve(id, |it| is_note(it) && matches(it)) {
            let mut fields = note.fields.clone();
            fields.retain(|name| is_later(name) || !replaced.ends(name, FieldPath::overlaps_text));
            let is_left = !fields.is_empty() || note.fields.is_empty();
            if is_left && !is_whole && !note.is_deletion {
                self.record.insert(Unwritten {
                    fields,
                    ..Unwritten::clone(&note)
                });
            }
        }
    }

    /// Takes what a snapshot's plan says about an object. An edit that was seen is better known, and keeps its note.
    pub(super) fn note_found(&mut self, mut found: Unwritten) -> bool {
        let Some(id) = found.refusal.object.clone() else {
            return false;
        };
        let code = found.refusal.code;
        let is_doubt = matches!(
            code,
            RefusalCode::GitMayBeAhead | RefusalCode::MissingField | RefusalCode::UnknownEditor
        );
        let is_news = !self.record.has(&id, |known| known.refusal.code == code);

        // The planner has been asked again, and may have another reason now.
        let is_replaced = |known: &Unwritten| {
            let is_retried =
                super::is_planned(known) && super::super::snapshots::is_retried(&known.refusal);
            is_note(known) && (known.refusal.code == code || (is_retried && !is_doubt))
        };
        let replaced = self.record.resolve(&id, is_replaced);
        for known in &replaced {
            self.add_note(Unwritten {
                refusal: found.refusal.clone(),
                kind: found.kind,
                ..Unwritten::clone(known)
            });
        }
        if !replaced.is_empty() {
            return is_news;
        }

        let notes = self.notes_of(&id);
        let is_noted = |name: &String| {
            notes
                .iter()
                .any(|note| note.fields.is_empty() || note.fields.contains(name))
        };
        found.fields.retain(|name| !is_noted(name));
        if notes.is_empty() || !(is_doubt || found.fields.is_empty()) {
            self.add_note(found);
            return is_news;
        }
        false
    }

    /// Lists an edit that was reverted before it reached Git. No comparison shows that any more.
    pub(in crate::state) fn note_reverted(
        &mut self,
        now: Now,
        note: Unwritten,
        live: Option<&DesiredObject>,
    ) {
        use RefusalCode::{
            GitMayBeAhead, HistoryUnavailable, MissingField, NotApplied, Paused, RemovalWithheld,
            UnknownEditor,
        };
        let was_an_edit = match note.refusal.code {
            // These were meant to be temporary, are in Git, or are not known to be a person's.
            Paused | NotApplied | UnknownEditor | HistoryUnavailable | MissingField => false,
            RemovalWithheld | GitMayBeAhead => note.author.is_person(),
            // One that waits is still written.
            _ => !note.refusal.waits,
        };
        if was_an_edit {
            let live = live.map(|live| (Arc::clone(live.served()), live.uid().cloned()));
            self.add_loss(
                entries::reverted(now, note),
                live.map(|(served, uid)| LiveReference { served, uid }),
            );
        }
    }

    /// Lists an edit of a deployed object that no watch captures.
    pub(in crate::state) fn note_unwatched(&mut self, now: Now, edit: UnwatchedEdit) {
        let cause = Cause::for_editor(RefusalCode::NotWatched.as_str(), None);
        let refusal = entries::refusal(
            RefusalCode::NotWatched,
            Some(&edit.id),
            &cause.message,
            &cause.remedy,
        );
        let entry = Unwritten {
            fields: edit.fields,
            ..entries::found(now, UnwrittenKind::Fields, refusal)
        };
        self.add_loss(entry, Some(edit.live));
    }

    pub(in crate::state) fn add_loss(&mut self, entry: Unwritten, live: Option<LiveReference>) {
        self.lost.news.push(Occurrence::Lost {
            target: self.config.key.clone(),
            refusal: entry.refusal.clone(),
            live: live.filter(|_| self.config.capture.edits_only),
        });
        self.lost.add(entry);
    }
}
