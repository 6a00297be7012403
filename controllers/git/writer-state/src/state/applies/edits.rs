//! The edits that an apply can still overwrite.

use model::{Change, Delivery, FieldPath, ResourceId, TargetKey};

use super::{Applier, Applies, Edit, Phase, Reasons, orphans};
use crate::state::WriteId;

/// Returns the fields that a change touches. A create or a delete touches the whole object.
pub(in crate::state) fn fields_of(change: &Change) -> Vec<FieldPath> {
    let changed = match change {
        Change::Upsert { object, .. } => object.changed_fields(),
        Change::Remove { .. } => None,
    };
    changed.map_or_else(|| vec![FieldPath::default()], <[FieldPath]>::to_vec)
}

impl Applies {
    /// Records an edit that `write`, or a later one, publishes.
    pub(in crate::state) fn record_edit(
        &mut self,
        delivery: &Delivery,
        is_recovered: bool,
        write: WriteId,
    ) {
        let Some(applier) = self.of_target(&delivery.target) else {
            return;
        };
        let key = (delivery.target.clone(), delivery.object_id().clone());
        let (edits, fields) = (
            applier.edits.entry(key).or_default(),
            fields_of(&delivery.change),
        );
        edits.retain(|edit| !fields.contains(&edit.field));
        edits.extend(fields.into_iter().map(|field| Edit {
            drops_cascade: field == orphans::finalizers()
                && orphans::lacks_cascade(&delivery.change),
            field,
            write,
            // The journal does not keep the applier's writes.
            is_overwritten: is_recovered,
        }));
    }

    /// Notes that the edits of an object which were expected in write `from` or later will not come before write `to`.
    pub(in crate::state) fn postpone_edits(
        &mut self,
        delivery: &Delivery,
        from: WriteId,
        to: WriteId,
    ) {
        let key = (delivery.target.clone(), delivery.object_id().clone());
        let edits = self
            .of_target(&delivery.target)
            .and_then(|applier| applier.edits.get_mut(&key));
        for edit in edits
            .into_iter()
            .flatten()
            .filter(|edit| edit.write >= from)
        {
            edit.write = to;
        }
    }

    /// Returns whether an edit is live again as soon as the folder's appliers have applied its commit.
    pub(in crate::state) fn deploys_at_once(&self, delivery: &Delivery) -> bool {
        let applier = self.get(&delivery.target);
        let Some(observed) = applier.and_then(|it| it.observed.get(&delivery.target)) else {
            return false;
        };
        // Helm deploys a commit some time after the applier of the folder.
        let is_own = delivery
            .applier()
            .is_none_or(|it| observed.is_applied_by(it));
        observed.is_applied() && (observed.capture.helm.is_none() || is_own)
    }
}

impl Applier {
    /// Forgets the edits that are on the branch. Nothing is repaired without a claim, so nothing else needs them.
    pub(super) fn forget_edits_before(&mut self, unpublished: WriteId) {
        if self.forgotten_before.replace(unpublished) != Some(unpublished) {
            self.edits.retain(|_, edits| {
                edits.retain(|edit| edit.write >= unpublished);
                !edits.is_empty()
            });
        }
    }

    /// Records a write of the applier, and returns whether it overwrote an edit.
    pub(super) fn withhold(
        &mut self,
        key: &(TargetKey, ResourceId),
        replaced: &super::Replaced,
    ) -> bool {
        let mut is_overwrite = false;
        for edit in self.edits.get_mut(key).into_iter().flatten() {
            if replaced.overlaps(&edit.field) {
                edit.is_overwritten = true;
                is_overwrite = true;
            }
        }
        self.reapplied.remove(key);
        if is_overwrite {
            self.counts.overwrites += 1;
            // Without a claim, the edit returns when the applier fetches it.
            if !self.is_unclaimed {
                self.due.add(Reasons::REPAIR);
            }
            // The running flush may not include the edit.
            if let Phase::Flushing { .. } = self.phase {
                self.cancel_attempt();
            }
        } else {
            self.counts.echoes += 1;
        }
        is_overwrite
    }
}
