//! Turns what a snapshot would write into edits, and takes the verdicts of the rule for conflicts.

use std::sync::Arc;

use model::{DesiredObject, Edit, FieldPath, Leftover, ResourceId, Timing};

use super::{Reduction, Write, leftover};
use crate::conflicts::{Resolution, Verdict, is_marked};
use crate::doubts::{Doubt, Reason};

impl<'s> Reduction<'s> {
    /// Returns the edits that a commit since the base may have changed too, or that may be an earlier commit's values.
    pub fn contested_edits(&self, yielded: &[Leftover]) -> Vec<(&'s DesiredObject, Edit)> {
        let is_contested = |(object, edit): &(&DesiredObject, Edit)| {
            // Those were compared with both commits already, as far as they can be.
            let is_encrypted = self
                .at_base
                .get(object.id())
                .is_some_and(|document| object.is_sensitive() || document.get("sops").is_some());
            let may_be_earlier =
                !edit.applied_by_kubectl().is_empty() || edit.replaced_texts().next().is_some();
            let has_yielded = || is_marked(yielded, object.id(), &FieldPath::default());
            !is_encrypted && (self.findings.was_stale || may_be_earlier || has_yielded())
        };
        let objects = self
            .snapshot
            .objects
            .iter()
            .filter(|object| !self.waiting.contains(object.id()));
        let edits = objects.filter_map(|object| Some((&**object, self.edit_of(object)?)));
        edits.filter(is_contested).collect()
    }

    /// Returns the objects that would be swept, although a commit since the base may have changed their documents.
    pub fn contested_removals(&self, yielded: &[Leftover]) -> Vec<ResourceId> {
        let absent = self
            .absent
            .iter()
            .filter(|id| self.findings.was_stale || is_marked(yielded, id, &FieldPath::default()));
        absent.cloned().collect()
    }

    /// Keeps the document of an object that is not live.
    pub fn keep_document(&mut self, id: &ResourceId) {
        self.unapplied
            .extend(self.absent.extract_if(.., |absent| absent == id));
    }

    pub fn timing(&self) -> &Timing {
        &self.timing
    }

    /// Returns whether the snapshot was compared with another commit than the tip.
    pub fn is_stale(&self) -> bool {
        self.findings.was_stale
    }

    /// Leaves out the fields that Git keeps. A live value that Git has had is outdated, and any other is reported.
    pub fn keep_git(&mut self, object: &DesiredObject, resolution: &Resolution) {
        let (id, owners) = (object.id(), object.ownership());
        for (field, verdict) in resolution
            .verdicts()
            .iter()
            .filter(|(_, verdict)| verdict.keeps_git())
        {
            self.skip(id, field);
            match verdict {
                Verdict::EarlierCommit => self.doubt(object, field.clone(), Reason::GitMayBeAhead),
                Verdict::Reverted => self.findings.unapplied.push(id.clone()),
                _ => {
                    // The value may include the applier's, with which the next edit would restore the document.
                    if object.applier().is_some()
                        && matches!(self.writes.get(id), Some(Write::Restore(_)))
                    {
                        self.findings.refused_fields.push(leftover(
                            id,
                            field,
                            &model::fields::Ownership::default(),
                        ));
                    }
                    self.doubt(object, field.clone(), Reason::Conflict);
                }
            }

            // Once the base has moved, only this keeps the next snapshot from bringing back what Git has removed.
            let is_removed = *verdict == Verdict::Reverted || resolution.is_absent(field);
            // No apply prunes an object that it has never had.
            let is_unpruned = *verdict == Verdict::GitStays
                && !resolution.has_document()
                && object.applier().is_none();
            if (self.finds_leftovers && is_removed) || is_unpruned {
                self.findings.leftovers.push(leftover(id, field, &owners));
                self.new_leftovers.push((id.clone(), field.clone()));
            }
        }
    }

    /// Returns what is written of an object, with the base commit's values as the old ones.
    pub(super) fn edit_of(&self, object: &DesiredObject) -> Option<Edit> {
        let mut edit = match self.writes.get(object.id())? {
            Write::Whole => Edit::of(
                object.keeping_injected(None).as_ref().unwrap_or(object),
                None,
            ),
            Write::Fields(fields) if !fields.is_empty() => Edit::of(object, Some(fields.clone())),
            Write::Restore(fields) if !fields.is_empty() => {
                Edit::of(object, Some(fields.clone())).map_object(DesiredObject::without_creator)
            }
            Write::Nothing | Write::Fields(_) | Write::Restore(_) => return None,
        };
        edit.timing.clone_from(&self.timing);

        if let Some(document) = self.at_base.get(object.id()) {
            edit = edit.with_old_values_in(document);
        }
        if self.is_applied_by_hand {
            let owners = object.ownership();
            let applied = match edit.changed_fields() {
                Some(fields) => fields
                    .iter()
                    .filter(|field| owners.is_applied_by_kubectl(field))
                    .cloned()
                    .collect(),
                None => Vec::from_iter(
                    (owners.has_kubectl_apply() && !object.is_sensitive()).then(FieldPath::default),
                ),
            };
            edit = edit.with_applied_by_kubectl(applied);
        }
        Some(edit)
    }

    pub(super) fn doubt(&mut self, object: &DesiredObject, field: FieldPath, mut reason: Reason) {
        let mut fields = vec![field];
        for known in self
            .doubts
            .extract_if(.., |it| it.object.id() == object.id())
        {
            fields.extend_from_slice(known.object.changed_fields().unwrap_or_default());
            reason = known.reason;
        }
        let object = Arc::new(Edit::of(object, Some(fields)));
        self.doubts.push(Doubt { object, reason });
    }
}
