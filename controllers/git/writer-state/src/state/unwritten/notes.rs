//! The notes that unwritten edits leave in a folder that people own: field, reason, author and time.
//!
//! A note is an entry of the record from the start. It loses a field when the [ledger](super::fates) says that a later
//! write has changed that, or when the [comparison](crate::state::comparison) finds that it agrees with Git.

use std::ops::RangeInclusive;
use std::sync::Arc;

use model::{Change, Delivery, FieldName, Now, RefusalCode, ResourceId};
use planning::status::Note;
use status_store::ledger::{Ledger, NotedField};
use status_store::{Cause, Unwritten, UnwrittenKind};

use super::entries;
use crate::effect::{LiveReference, Occurrence};
use crate::message::UnwatchedEdit;
use crate::state::TargetState;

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

    /// Adds the note that a change has left. It stands for the edits with these resourceVersions, which the ledger has.
    /// Returns whether it is news.
    pub(in crate::state) fn add_note_of(
        &mut self,
        ledger: &mut Ledger,
        (change, versions): (&Delivery, &RangeInclusive<u64>),
        mut note: Unwritten,
    ) -> bool {
        let id = change.object_id();
        note.refusal.fields.clear();
        let was_reported = self.record.has(id, |known| known.refusal == note.refusal);
        if let Change::Upsert { object, .. } = &change.change {
            self.comparisons.note_edit(object);
        }
        ledger.note_unwritten((&self.config.key, id), versions, &note);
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

    /// Takes fields out of an object's matching notes, and ends a note with its last field. The empty name ends one
    /// about the whole object.
    pub(super) fn end_noted_fields(
        &mut self,
        id: &ResourceId,
        ends: impl Fn(&FieldName) -> bool,
        matches: impl Fn(&Unwritten) -> bool,
    ) {
        let loses_one = |note: &Unwritten| NotedField::all_of(note).any(|it| ends(it.name));
        for note in self
            .record
            .resolve(id, |it| is_note(it) && matches(it) && loses_one(it))
        {
            let mut note = Arc::unwrap_or_clone(note);
            note.fields.retain(|name| !ends(name));
            if !note.fields.is_empty() && !note.is_deletion {
                self.record.insert(note);
            }
        }
    }

    /// Takes what a snapshot's plan says about an object. An edit that was seen is better known, and keeps its note.
    pub(super) fn note_found(&mut self, ledger: &Ledger, mut found: Unwritten) -> bool {
        let Some(id) = found.refusal.object.clone() else {
            return false;
        };
        if found.refusal.code.is_information() {
            self.compare(&id);
            return false;
        }
        // The mark of a field stays when its value is put back, so every snapshot refuses it again.
        if super::can_be_undone(found.refusal.code) && !found.fields.is_empty() {
            let place = (&self.config.key, &id);
            found.fields.retain(|name| !ledger.is_restored(place, name));
            if found.fields.is_empty() {
                return false;
            }
        }
        let code = found.refusal.code;
        let is_doubt = matches!(
            code,
            RefusalCode::GitMayBeAhead | RefusalCode::MissingField | RefusalCode::UnknownEditor
        );
        let is_news = !self.record.has(&id, |known| known.refusal.code == code);

        // The planner has been asked again, and may have another reason now. It gives one for the whole object, so a
        // reason that is known says nothing about the fields of the other notes.
        let is_replaced = |known: &Unwritten| {
            let is_retried =
                super::is_planned(known) && super::super::snapshots::is_retried(&known.refusal);
            is_note(known) && (known.refusal.code == code || (is_retried && is_news && !is_doubt))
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
        let is_noted = |name: &FieldName| {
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
        self.add_loss(entry, None, Some(edit.live));
    }

    pub(in crate::state) fn add_loss(
        &mut self,
        entry: Unwritten,
        cause: Option<Cause>,
        live: Option<LiveReference>,
    ) {
        self.lost.news.push(Occurrence::Lost {
            target: self.config.key.clone(),
            refusal: entry.refusal.clone(),
            cause,
            live: live.filter(|_| self.config.capture.edits_only),
        });
        self.lost.add(entry);
    }
}
