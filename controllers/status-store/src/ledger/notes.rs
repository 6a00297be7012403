//! Answers what has become of the fields that a target reports as unwritten.
//!
//! The target's record has each note with its reason, because that must outlast an evicted entry. A field here only
//! says that it is behind a note. A note that no entry explains, as from a snapshot or an earlier process, gets a
//! placeholder with unknown values. That has the resourceVersion 0, and is never published.

use std::ops::RangeInclusive;
use std::sync::Arc;

use model::{
    DesiredObject, FieldName, FieldPath, Operation, RefusalCode, ResourceId, ServedType, TargetKey,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{
    ChangeSubject, Digests, EditId, Entry, FieldEdit, Held, InGit, Kept, Ledger, Live, Tracking,
};
use crate::{Cause, Unwritten};

/// What its target's status says about a field. A stored format.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub enum Reported {
    /// It has a note. `origin` is the value from before the first unwritten edit.
    Noted { code: RefusalCode, origin: Held },
    /// It has put that value back, so there is nothing to report.
    Restores,
    /// The applier has taken it out of the cluster, and Git does not get it.
    Lost,
}

/// What has become of a field of a note.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fate {
    /// The cluster has the edited value, or nothing shows otherwise.
    Stays,
    /// A person has undone or replaced it.
    Ends,
    /// The applier has. With the cause of its edit, if that is known.
    Taken(Option<Arc<Cause>>),
}

/// An object of a target.
pub type Place<'a> = (&'a TargetKey, &'a ResourceId);

/// One field of a note. The empty name is the whole object.
#[derive(Clone, Copy)]
pub struct NotedField<'a> {
    pub note: &'a Unwritten,
    pub name: &'a FieldName,
}

impl<'a> NotedField<'a> {
    pub fn all_of(note: &'a Unwritten) -> impl Iterator<Item = Self> + Clone {
        static WHOLE: FieldName = FieldName::WHOLE;
        let names = match note.fields.is_empty() || note.is_deletion {
            true => std::slice::from_ref(&WHOLE),
            false => &note.fields,
        };
        names.iter().map(move |name| Self { note, name })
    }

    fn names(self, entry: &Entry, field: &FieldEdit) -> bool {
        let is_deletion = entry.id.operation() == Some(Operation::Delete);
        is_deletion == self.note.is_deletion && field.has_name(self.name)
    }
}

impl FieldEdit {
    fn has_name(&self, name: &FieldName) -> bool {
        let may_be_it = |path| !name.is_empty() && !self.name.is_empty() && name.may_name(path);
        self.tracking != Tracking::Ignored
            && (self.name == *name || self.path().is_some_and(may_be_it))
    }

    pub(super) fn noted_as(&self) -> Option<RefusalCode> {
        match &self.reported {
            Some(Reported::Noted { code, .. }) => Some(*code),
            _ => None,
        }
    }

    /// Returns the value from before the first unwritten edit, if it has a note and shares something with `other`.
    fn origin_for(&self, other: &FieldPath) -> Option<Held> {
        let origin = match &self.reported {
            Some(Reported::Noted { origin, .. }) => origin,
            // Its plan may still refuse it.
            None if self.git.is_pending() => &Held::UNKNOWN,
            _ => return None,
        };
        // If a part of it or what surrounds it was edited, then each of its values may be an editor's.
        match self.path() {
            Some(path) if path == other => Some(origin.clone()),
            None if self.name.names(other) => Some(origin.clone()),
            Some(path) => path.overlaps(other).then_some(Held::UNKNOWN),
            None => self.name.overlaps(other).then_some(Held::UNKNOWN),
        }
    }

    fn is_taken(&self) -> bool {
        matches!(self.live, Live::Reverted | Live::Overwritten)
    }

    /// Returns whether it was reverted before it reached Git.
    pub fn is_lost(&self) -> bool {
        self.reported == Some(Reported::Lost)
    }
}

impl Entry {
    /// Returns whether one of its fields is the lost one that a target lists.
    pub fn has_loss(&self, listed: &Unwritten) -> bool {
        // A status does not have the names of a sensitive object's fields.
        let names_none = listed.fields.is_empty() && !listed.is_deletion;
        let is_listed =
            |field| names_none || NotedField::all_of(listed).any(|it| it.names(self, field));
        self.id.object() == listed.refusal.object.as_ref()
            && (self.fields.iter()).any(|field| field.is_lost() && is_listed(field))
    }

    /// Takes over what another state of the same change knows about the status.
    pub(super) fn reported_as(mut self, other: &Self) -> Self {
        for field in self.fields.iter_mut().filter(|it| it.reported.is_none()) {
            let same = other.fields.iter().find(|it| it.is_same_as(field));
            field.reported = same.and_then(|it| it.reported.clone());
        }
        self
    }
}

impl Ledger {
    fn fields_of<'a>(
        &'a self,
        (target, object): Place<'a>,
    ) -> impl Iterator<Item = (&'a Entry, &'a FieldEdit)> {
        let entries = self.of_object(target, object);
        entries.flat_map(|entry| entry.fields.iter().map(move |field| (&**entry, field)))
    }

    /// Lets `report` say what the status says about each field of an object, oldest first.
    fn report(
        &mut self,
        (target, object): Place<'_>,
        mut report: impl FnMut(&Self, &Entry, &FieldEdit) -> Option<Reported>,
    ) {
        for entry in Vec::from_iter(self.of_object(target, object).cloned()) {
            let reports = Vec::from_iter(entry.fields.iter().map(|it| report(self, &entry, it)));
            if entry.fields.iter().map(|it| &it.reported).eq(&reports) {
                continue;
            }
            let mut entry = Arc::unwrap_or_clone(entry);
            for (field, reported) in entry.fields.iter_mut().zip(reports) {
                field.reported = reported;
            }
            if entry.is_placeholder {
                entry.fields.retain(|field| field.noted_as().is_some());
            }
            match entry.fields.is_empty() {
                true => self.entries.remove(&entry.id),
                false => self.put(entry, &[]),
            }
        }
    }

    /// Returns the origin that a field inherits from its unwritten edits before a resourceVersion.
    fn origin_before(&self, place: Place<'_>, version: u64, path: &FieldPath) -> Option<Held> {
        let earlier = self.fields_of(place);
        let earlier = earlier.take_while(|(entry, _)| entry.id.resource_version < version);
        earlier.filter_map(|(_, it)| it.origin_for(path)).last()
    }

    /// Takes the note that the edits with these resourceVersions have left.
    pub fn note_unwritten(
        &mut self,
        place: Place<'_>,
        versions: &RangeInclusive<u64>,
        note: &Unwritten,
    ) {
        self.report(place, |ledger, entry, field| {
            let version = entry.id.resource_version;
            let is_noted = versions.contains(&version)
                && NotedField::all_of(note).any(|it| it.names(entry, field));
            let inherited = || ledger.origin_before(place, version, field.path()?);
            let origin = match &field.reported {
                Some(Reported::Noted { origin, .. }) if is_noted => origin.clone(),
                None if is_noted => {
                    inherited().unwrap_or_else(|| field.old.concealed(ledger.digests(place.1)))
                }
                other => return other.clone(),
            };
            let code = note.refusal.code;
            Some(Reported::Noted { code, origin })
        });
    }

    /// Returns whether the edits with these resourceVersions leave a field as it was before its first unwritten edit.
    /// `value` is what they leave.
    pub fn restores(
        &self,
        place: Place<'_>,
        versions: &RangeInclusive<u64>,
        path: &FieldPath,
        value: Option<&Value>,
    ) -> bool {
        let own = self.fields_of(place).filter(|(entry, field)| {
            versions.contains(&entry.id.resource_version) && field.name.overlaps(path)
        });
        let own = Vec::from_iter(own.map(|(_, field)| field));
        let is_repeat = |last: &&FieldEdit| last.reported == Some(Reported::Restores);
        let first_old = || {
            let first = own.first().filter(|first| first.path() == Some(path))?;
            Some(first.old.clone())
        };
        let origin = self.origin_before(place, *versions.start(), path);
        let is_value = |origin: Held| origin.is(value, self.digests(place.1)) == Some(true);
        own.last().is_some_and(is_repeat) || origin.or_else(first_old).is_some_and(is_value)
    }

    /// Takes a field of which [`restores`](Self::restores) has said so, and the resourceVersion that it was left with.
    pub fn note_restored(&mut self, place: Place<'_>, version: u64, path: &FieldPath) {
        let is_it = |field: &FieldEdit| field.path() == Some(path);
        let edits = self.fields_of(place).filter(|(_, field)| is_it(field));
        let versions = edits.map(|(entry, _)| entry.id.resource_version);
        let last = versions.filter(|own| *own <= version).last();
        self.report(place, |_, entry, field| {
            match is_it(field) && Some(entry.id.resource_version) == last {
                true => Some(Reported::Restores),
                false => field.reported.clone(),
            }
        });
    }

    /// Returns the edits of a field, oldest first.
    pub fn edits_of<'a>(
        &'a self,
        place: Place<'a>,
        name: &'a FieldName,
    ) -> impl Iterator<Item = &'a FieldEdit> {
        let edits = self.fields_of(place).map(|(_, field)| field);
        edits.filter(|field| field.has_name(name))
    }

    /// Returns whether the last edit of a field has put its first value back, and the cluster still has that.
    pub fn is_restored(&self, place: Place<'_>, name: &FieldName) -> bool {
        self.edits_of(place, name).last().is_some_and(|field| {
            field.reported == Some(Reported::Restores) && field.live == Live::Edited
        })
    }

    /// Returns whether the cluster is known to have an unwritten value in a field that may have this name.
    pub fn has_live_note(&self, place: Place<'_>, name: &FieldName) -> bool {
        let named = self.fields_of(place).filter(|(_, it)| it.has_name(name));
        let mut later = Vec::<&FieldEdit>::new();
        Vec::from_iter(named)
            .into_iter()
            .rev()
            .any(|(entry, field)| {
                let is_last = !later.iter().any(|other| other.is_same_as(field));
                later.push(field);
                is_last
                    && !entry.is_placeholder
                    && field.noted_as().is_some()
                    && field.live == Live::Edited
            })
    }

    /// Makes sure that some field is behind each one of a note: its last refused edit, or else a placeholder.
    /// That takes its value from `state`, if the caller has one.
    pub fn follow_note(
        &mut self,
        place: Place<'_>,
        served: &Arc<ServedType>,
        state: Option<&DesiredObject>,
        note: &Unwritten,
    ) {
        let reported = Some(Reported::Noted {
            code: note.refusal.code,
            origin: Held::UNKNOWN,
        });
        for noted in NotedField::all_of(note) {
            let named = self.fields_of(place).filter(|it| noted.names(it.0, it.1));
            let named = Vec::from_iter(named);
            // No write shows what a note about a whole object is about.
            let is_whole = noted.name.is_empty() && !note.is_deletion;
            if is_whole || named.iter().any(|(_, field)| field.noted_as().is_some()) {
                continue;
            }

            let refused = named.last().filter(|(_, field)| {
                field.git.is_refused() && field.live == Live::Edited && field.reported.is_none()
            });
            let Some(id) = refused.map(|(entry, _)| entry.id.clone()) else {
                let mut field = FieldEdit::new(noted.name.clone());
                field.git = InGit::Refused(Arc::new(Cause::from(&note.refusal)));
                field.reported.clone_from(&reported);
                if let Some((path, state)) = noted.name.path().zip(state) {
                    let value = path.get(&state.value_with_withheld()).cloned();
                    let held = Held::of(value.map_or(Kept::Absent, Kept::Value));
                    field.new = held.concealed(self.digests(place.1));
                }
                self.add_placeholder(place, served, note, field);
                continue;
            };
            self.report(place, |_, entry, field| {
                match entry.id == id && noted.names(entry, field) {
                    true => reported.clone(),
                    false => field.reported.clone(),
                }
            });
        }
    }

    fn add_placeholder(
        &mut self,
        (target, object): Place<'_>,
        served: &Arc<ServedType>,
        note: &Unwritten,
        field: FieldEdit,
    ) {
        let operation = match note.is_deletion {
            true => Operation::Delete,
            false => Operation::Update,
        };
        let id = EditId {
            target: target.clone(),
            subject: ChangeSubject::Object(object.clone(), operation),
            resource_version: 0,
        };
        let mut entry = match self.entries.get(&id) {
            Some(known) => Entry::clone(known),
            None => Entry {
                fields: Vec::new(),
                is_placeholder: true,
                ..Entry::new(id, Arc::clone(served), note.since)
            },
        };
        entry.fields.push(field);
        self.put(entry, &[]);
    }

    /// `codes` are those of all notes of the object.
    pub fn fate(&self, place: Place<'_>, noted: NotedField<'_>, codes: &[RefusalCode]) -> Fate {
        let named = self.fields_of(place).filter(|it| noted.names(it.0, it.1));
        let mut named = Vec::from_iter(named.filter(|(_, field)| field.noted_as().is_some()));
        if named.iter().any(|(entry, _)| !entry.is_placeholder) {
            named.retain(|(entry, _)| !entry.is_placeholder);
        }
        let behind = named
            .into_iter()
            .filter_map(|(_, field)| Some((field.noted_as()?, field)));
        let (mut own, others): (Vec<_>, Vec<_>) =
            behind.partition(|(code, _)| *code == noted.note.refusal.code);
        if own.is_empty() {
            // Either its edit has another note by now, or a snapshot has given this one another reason.
            if others.iter().any(|(code, _)| codes.contains(code)) {
                return Fate::Ends;
            }
            own = others;
        }

        let mut fields = own.iter().map(|(_, field)| field);
        if own.is_empty() || fields.clone().any(|field| field.live == Live::Edited) {
            return Fate::Stays;
        }
        match fields.rfind(|field| field.is_taken()) {
            Some(field) => Fate::Taken(field.git.cause().cloned()),
            None => Fate::Ends,
        }
    }

    /// Returns whether an edit after this resourceVersion has left a note of a field.
    pub fn is_noted_after(&self, place: Place<'_>, version: u64, name: &FieldName) -> bool {
        self.fields_of(place).any(|(entry, field)| {
            entry.id.resource_version > version
                && field.noted_as().is_some()
                && field.has_name(name)
        })
    }

    /// Takes the writer of a change that had to wait for that, and so was first noted with a guess.
    pub fn correct_writer(
        &mut self,
        (target, object): Place<'_>,
        version: u64,
        is_by_person: bool,
    ) {
        let reached = self
            .of_object(target, object)
            .filter(|it| it.last_write == version);
        for before in Vec::from_iter(reached.cloned()) {
            let mut entry = Entry::clone(&before);
            let is_open =
                |it: &&mut FieldEdit| it.noted_as().is_some() && it.tracking == Tracking::Followed;
            for field in entry.fields.iter_mut().filter(is_open) {
                field.live = field.live.as_written_by(is_by_person);
            }
            if entry != *before {
                self.put(entry, &[]);
            }
        }
    }

    /// Takes a state of an object. A restored field that its applier manages again has lost its mark, and needs no excuse.
    pub(super) fn end_restores(&mut self, place: Place<'_>, state: &DesiredObject) {
        let is_restoring = |field: &FieldEdit| field.reported == Some(Reported::Restores);
        if self.fields_of(place).any(|(_, field)| is_restoring(field)) {
            let owners = state.ownership();
            let version = state.resource_version().parse().unwrap_or(0);
            self.report(place, |_, entry, field| {
                let is_applied =
                    entry.id.resource_version < version && owners.applier_lists_named(&field.name);
                field
                    .reported
                    .clone()
                    .filter(|_| !(is_restoring(field) && is_applied))
            });
        }
    }

    /// Takes noted fields that agree with Git. If the cluster still has a refused value, somebody has got it there by hand.
    pub fn note_agreeing(
        &mut self,
        target: &TargetKey,
        state: &DesiredObject,
        names: &[FieldName],
    ) {
        let (object, key) = (state.id(), self.key.clone());
        let digests = Digests {
            key: key.as_ref(),
            object,
        };
        let live = std::cell::LazyCell::new(|| state.value_with_withheld());
        let is_in_git = |field: &FieldEdit| {
            // A revert that could not be compared agrees with Git too.
            let has_value = |path: &FieldPath| field.new.is(path.get(&live), digests) == Some(true);
            let is_open =
                field.live == Live::Edited && field.noted_as().is_some() && field.git.is_refused();
            is_open
                && names.iter().any(|name| field.has_name(name))
                && field.path().is_some_and(has_value)
        };
        let has_one = |entry: &&Arc<Entry>| entry.fields.iter().any(is_in_git);
        for entry in Vec::from_iter(self.of_object(target, object).filter(has_one).cloned()) {
            let mut entry = Arc::unwrap_or_clone(entry);
            for field in entry.fields.iter_mut().filter(|it| is_in_git(it)) {
                field.git = InGit::Unchanged;
            }
            self.put(entry, &[]);
        }
    }

    /// Takes a target whose notes are gone.
    pub fn drop_placeholders(&mut self, target: &TargetKey) {
        self.entries
            .retain(|entry| !entry.is_placeholder || entry.id.target != *target);
    }

    /// Takes the notes that an object has left, and the losses that have just ended others.
    pub fn keep_notes(&mut self, place: Place<'_>, notes: &[Unwritten], losses: &[Unwritten]) {
        self.report(place, |_, entry, field| {
            let is_in = |all: &[Unwritten]| {
                let mut fields = all.iter().flat_map(NotedField::all_of);
                fields.any(|noted| noted.names(entry, field))
            };
            match field.reported {
                Some(Reported::Noted { .. }) if field.is_taken() && is_in(losses) => {
                    Some(Reported::Lost)
                }
                Some(Reported::Noted { .. }) if !is_in(notes) => None,
                _ => field.reported.clone(),
            }
        });
    }
}
