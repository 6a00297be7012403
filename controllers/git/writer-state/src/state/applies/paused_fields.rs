//! The fields of a target's objects that were changed during a pause. The status keeps them among the refused ones.

use std::collections::{BTreeMap, BTreeSet};

use model::edit::OldValue;
use model::pause::{has_parts, may_depend};
use model::{
    Change, Collection, Delivery, Edit, FieldName, FieldPath, Leftover, ResourceId, Writer,
};

use super::replaced::Replaced;
use crate::cycle::DraftPlan;
use crate::state::WriteId;

#[derive(Debug, Clone, Default)]
pub(in crate::state) struct PausedFields {
    marks: BTreeSet<Leftover>,
    /// For each object, the first write whose snapshot can know its last marks.
    known_from: BTreeMap<ResourceId, WriteId>,
    /// The objects whose last change was a deletion during a pause.
    deleted: BTreeSet<ResourceId>,
    /// What an applier had set in the marked fields of each object. It may not be from Git.
    applied: BTreeMap<ResourceId, Vec<OldValue>>,
}

impl PausedFields {
    pub(super) fn new(marks: impl IntoIterator<Item = Leftover>) -> Self {
        Self {
            marks: marks.into_iter().collect(),
            ..Self::default()
        }
    }

    pub(super) fn marks(&self) -> impl Iterator<Item = &Leftover> + Clone {
        self.marks.iter()
    }

    pub(in crate::state) fn has_marks(&self, id: &ResourceId) -> bool {
        self.marks.iter().any(|mark| mark.object == *id)
    }

    pub(super) fn applied_values(&self) -> &BTreeMap<ResourceId, Vec<OldValue>> {
        &self.applied
    }

    /// Returns whether a change is part of a pause, as both halves of `kubectl replace --force` are.
    pub(in crate::state) fn note_change(&mut self, delivery: &Delivery) -> bool {
        let is_paused = delivery.writer == Writer::Paused;
        match &delivery.change {
            Change::Remove { id, .. } => {
                self.deleted.extend(is_paused.then(|| id.clone()));
                is_paused
            }
            Change::Upsert { object, .. } => {
                for old in object
                    .old_values()
                    .iter()
                    .filter(|old| is_paused && old.is_applied())
                {
                    let known = self.applied.entry(object.id().clone()).or_default();
                    known.retain(|earlier| earlier.field != old.field);
                    known.push(old.clone());
                }
                (self.deleted.remove(object.id()) && object.is_created_by("kubectl-replace"))
                    || is_paused
            }
        }
    }

    /// Gives an edit the applier's values from before the pause as its old ones, so that Git has to explain them.
    ///
    /// A list or a text keeps its own unless it is restored, because that shows what is left of the pause.
    pub(in crate::state) fn with_applied_values(&self, edit: &Edit) -> Option<Edit> {
        let applied = self.applied.get(edit.id())?;
        let live = edit.value_with_withheld();

        let before_pause = |old: &OldValue| {
            let new = old.field.get(&live);
            let earlier = applied
                .iter()
                .find(|earlier| earlier.field == old.field && !old.is_applied());
            earlier
                .filter(|earlier| earlier.value() == new || !new.is_some_and(has_parts))
                .unwrap_or(old)
                .clone()
        };
        Some(
            edit.clone()
                .with_old_values(edit.old_values().iter().map(before_pause).collect()),
        )
    }

    /// Marks fields. `next` is the number of the next write.
    pub(in crate::state) fn mark(
        &mut self,
        id: &ResourceId,
        fields: Vec<FieldName>,
        next: WriteId,
    ) {
        let marks = fields.into_iter();
        self.marks
            .extend(marks.map(|field| Leftover::from_pause(id, field)));
        self.known_from.insert(id.clone(), next);
    }

    /// Returns the marks that concern an edit, and its fields that may need a marked value. Those have to be marked too.
    ///
    /// Another field that it gives a new value loses its mark, unless a list, a text or an image may still have a part from the pause. The mark is
    /// also forgotten, unless the edit is recovered and may be the older one.
    pub(in crate::state) fn note_edit(
        &mut self,
        edit: &Edit,
        is_recovered: bool,
    ) -> (Vec<FieldName>, Vec<FieldPath>) {
        let own = self.marks.iter().filter(|mark| mark.object == *edit.id());
        let mut marks = Vec::from_iter(own.map(|mark| mark.field.clone()));
        if marks.is_empty() {
            return Default::default();
        }

        let live = edit.value_with_withheld();
        let is_replaced = |mark: &FieldName, replaced: &[FieldPath]| {
            replaced.iter().any(|field| mark.is_surely_within(field))
        };
        let changed = edit.changed_fields().unwrap_or_default().iter().cloned();
        let mut replaced = Vec::from_iter(changed.clone().filter(|field| {
            field.key() != Some("image") && !field.get(&live).is_some_and(has_parts)
        }));

        let remaining = Vec::from_iter(marks.iter().filter(|mark| !is_replaced(mark, &replaced)));
        let dependent = Vec::from_iter(
            changed.filter(|field| remaining.iter().any(|mark| may_depend(field, &live, mark))),
        );
        replaced.retain(|field| !dependent.contains(field));
        if !is_recovered {
            // The editor now owns a restored value, so only its mark keeps it from a snapshot.
            let mut ended = replaced.clone();
            ended.retain(|field| {
                edit.old_value(field)
                    .is_none_or(|old| Some(old) != field.get(&live))
            });
            self.forget(edit.id(), &Replaced::only_values(ended));
        }

        marks.retain(|mark| !is_replaced(mark, &replaced));
        (marks, dependent)
    }

    /// Forgets the replaced fields of an object, and those inside them. Only a snapshot or a change above it ends a masked mark.
    pub(super) fn forget(&mut self, id: &ResourceId, replaced: &Replaced) {
        if self.marks.is_empty() {
            return;
        }
        if let Some(applied) = self.applied.get_mut(id) {
            applied.retain(|old| {
                !replaced
                    .values
                    .iter()
                    .any(|field| old.field.starts_with(field))
            });
        }
        self.marks.retain(|mark| {
            mark.object != *id || !replaced.ends(&mark.field, FieldName::is_surely_within)
        });
    }

    /// Takes a planned snapshot. An object keeps its marks while it has a report, or if the snapshot has `skipped` it.
    pub(super) fn note_snapshot(
        &mut self,
        (write, collection): (WriteId, &Collection),
        verdict: &DraftPlan,
        skipped: &BTreeSet<ResourceId>,
    ) {
        self.known_from
            .retain(|object, first| write < *first || !collection.holds(object));
        let reported = verdict.refused.keys().chain(verdict.details.omitted.keys());
        let reported = BTreeSet::from_iter(reported);

        self.marks.retain(|Leftover { object, .. }| {
            !collection.holds(object)
                || self.known_from.contains_key(object)
                || reported.contains(object)
                || skipped.contains(object)
        });
        self.marks.extend(verdict.findings.paused.iter().cloned());
        self.applied
            .retain(|object, _| self.marks.iter().any(|mark| mark.object == *object));
    }
}
