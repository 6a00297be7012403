//! Decides what is left of each note: the fields and the reason that an unwritten edit has left in the record.
//!
//! A note ends here when its field agrees with Git. What later writes have done to it is the ledger's to say.
//! One with the code `NotApplied` is different: its edit is in Git, and the applier has reverted it anyway. So the applier
//! owning the field does not end that one.

use std::cmp::Ordering;

use model::fields::{Ownership, diff};
use model::{DesiredObject, FieldName, FieldPath, RefusalCode};

use super::sides::{Case, Fields, Sides};
use super::{CountEdit, NAMED_FIELDS, Note, NoteResult};
use crate::charts::emptied;
use crate::compare::evidence::Evidence;
use crate::doubts::Reason;

/// Weighs the notes of one object, and collects the fields that they explain.
pub(super) struct Notes<'a> {
    sides: &'a Sides<'a>,
    explained: Vec<FieldPath>,
    pub(super) agreeing: Vec<FieldName>,
    pub(super) needs_plan: bool,
}

impl<'a> Notes<'a> {
    pub(super) fn of(sides: &'a Sides<'a>) -> Self {
        Self {
            sides,
            explained: Vec::new(),
            agreeing: Vec::new(),
            needs_plan: false,
        }
    }

    pub(super) fn explain(&self, field: &FieldPath) -> bool {
        self.explained.contains(field)
    }

    /// `name` gives the name of a field for a note that names none yet.
    pub(super) fn weigh_all(&mut self, name: impl Fn(&FieldPath) -> FieldName) -> Vec<NoteResult> {
        let notes = &self.sides.subject.notes;
        let mut results = vec![None; notes.len()];
        // A note about the whole object gets what the others do not explain.
        let (whole, named): (Vec<_>, Vec<_>) =
            (0..notes.len()).partition(|at| notes[*at].fields.is_empty());
        for at in named.into_iter().chain(whole) {
            results[at] = self.weigh(&notes[at], &name);
        }
        results
    }

    fn weigh(&mut self, note: &Note, name: impl Fn(&FieldPath) -> FieldName) -> NoteResult {
        let sides = self.sides;
        match (&sides.case, sides.subject.live.as_deref()) {
            // The object is excluded, or agrees with the base of the pull request.
            (Case::Settled, _) => None,
            // The build has been repaired.
            (Case::Both(_), _) if note.code == RefusalCode::BuildFailed => None,
            // The minimum was raised to it, as advised. An autoscaler may take any other count back at any time.
            (Case::Both(fields), _)
                if note.code == RefusalCode::Autoscaled
                    && fields.count_to_minimum == Some(Ordering::Equal)
                    && sides.subject.count_edit == Some(CountEdit::Raised) =>
            {
                None
            }
            // Another target has taken it.
            (_, Some(live))
                if note.code == RefusalCode::AmbiguousTarget && live.other_applier().is_some() =>
            {
                None
            }
            // The deleted object is back.
            (_, Some(_)) if note.is_deletion => None,
            (case, None) => (note.is_deletion && keeps_deletion(case, note)).then(Vec::new),
            (Case::Both(fields), Some(live)) if note.fields.is_empty() => {
                self.weigh_whole(note, fields, live, name)
            }
            (_, Some(live)) if note.fields.is_empty() => self.weigh_undocumented(live),
            (_, Some(live)) => self.weigh_named(note, live),
        }
    }

    fn weigh_named(&mut self, note: &Note, live: &DesiredObject) -> NoteResult {
        let owners = live.ownership();
        let mut differing = note.fields.clone();

        if let Case::Both(fields) = &self.sides.case {
            let open = open_fields(fields, note, &owners);
            let agrees = |name: &mut FieldName| !open.iter().any(|field| name.may_name(field));
            let ended = differing.extract_if(.., agrees);
            let differs = |name: &FieldName| {
                fields
                    .differing
                    .iter()
                    .any(|(field, _)| name.may_name(field))
            };
            self.agreeing
                .extend(ended.filter(|name| is_compared(fields, name) && !differs(name)));

            // A note names at most `NAMED_FIELDS`, so a full one also explains the fields that had no room.
            let names_only_some = note.fields.len() >= NAMED_FIELDS && !differing.is_empty();
            let is_named = |field: &&FieldPath| {
                names_only_some || differing.iter().any(|name| name.may_name(field))
            };
            self.explained
                .extend(open.into_iter().filter(is_named).cloned());
        } else {
            // The applier owns a value once its own source has it.
            differing.retain(|name| {
                note.code == RefusalCode::NotApplied
                    || !(owners.applier_lists_named(name)
                        || self.is_applied_without(name, live, &owners))
            });
        }

        Some(differing).filter(|names| !names.is_empty())
    }

    /// Such a note is about whatever an editor may have changed, and gets the names of those fields.
    fn weigh_whole(
        &mut self,
        note: &Note,
        fields: &Fields,
        live: &DesiredObject,
        name: impl Fn(&FieldPath) -> FieldName,
    ) -> NoteResult {
        let owners = live.ownership();
        let is_automatic = |field: &FieldPath| {
            let mut known = fields.differing.iter().chain(&fields.encrypted);
            match known.find(|(known, _)| known == field) {
                Some((_, evidence)) => *evidence == Evidence::Automatic,
                None => owners.other_owner(field).is_none(),
            }
        };
        let mut open = open_fields(fields, note, &owners);
        open.retain(|field| {
            !self.explain(field) && (note.code == RefusalCode::NotApplied || !is_automatic(field))
        });

        self.explained.extend(open.iter().copied().cloned());
        (!open.is_empty()).then(|| super::reports::names(open, name))
    }

    /// Keeps a note about a whole object that has neither a document nor a render to compare with. If the
    /// object has changed since, only a plan can tell whether the note still applies.
    fn weigh_undocumented(&mut self, live: &DesiredObject) -> NoteResult {
        self.needs_plan |= live.applier().is_some() && self.sides.subject.is_changed_since_note;
        Some(Vec::new())
    }

    /// Returns whether the applier has written the object since the note, and the field is still gone.
    fn is_applied_without(
        &self,
        name: &FieldName,
        live: &DesiredObject,
        owners: &Ownership,
    ) -> bool {
        self.sides.subject.is_applied_since_note
            && !unapplied_values(live, owners)
                .iter()
                .any(|field| name.overlaps(field))
    }
}

/// Returns the single values that only others than the applier own.
fn unapplied_values(object: &DesiredObject, owners: &Ownership) -> Vec<FieldPath> {
    let value = object.value().into();
    let mut fields = diff(&emptied(&value), &value, &[owners]).fields;
    fields.retain(|field| owners.other_owner(field).is_some());
    fields
}

/// Returns whether Git still has what a deletion was meant to remove.
fn keeps_deletion(case: &Case, note: &Note) -> bool {
    match case {
        // If `prune.mode` keeps the document, nothing is left to write.
        Case::OnlyInGit { is_kept, .. } => !is_kept,
        Case::Uncomparable | Case::Unreadable => true,
        // The output of a chart has no document.
        _ => note.code == RefusalCode::HelmValues,
    }
}

fn is_compared(fields: &Fields, name: &FieldName) -> bool {
    let encrypted = fields.encrypted.iter().map(|(field, _)| field);
    !(encrypted.chain(&fields.presumed)).any(|field| name.may_name(field))
}

/// Returns the fields that are not known to agree. One that cannot be compared agrees once the applier owns it.
fn open_fields<'f>(fields: &'f Fields, note: &Note, owners: &Ownership) -> Vec<&'f FieldPath> {
    let encrypted = fields.encrypted.iter().map(|(field, _)| field);
    let encrypted = encrypted
        .filter(|field| note.code == RefusalCode::NotApplied || !owners.applier_owns(field));
    // The comparison lists those as information.
    let is_only_added = |evidence: &Evidence| {
        note.code == RefusalCode::UnknownEditor
            && matches!(evidence, Evidence::Doubt(Reason::Added(_)))
    };
    let differing = fields
        .differing
        .iter()
        .filter(|(_, evidence)| !is_only_added(evidence));
    let differing = differing.map(|(field, _)| field);
    differing.chain(encrypted).chain(&fields.hidden).collect()
}
