//! The changes of paused objects. They get their outcome on arrival, and only the names of their fields are stored.

use std::sync::Arc;

use manifests::PruneMode;
use model::{Change, Delivery, Now, RefusalCode};
use status_store::UnwrittenKind;

use super::BranchState;
use super::applies::{Classified, fields_of};
use super::changes::Outcome;
use super::unwritten::entries;
use crate::effect::Occurrence;

impl BranchState {
    /// Reports a change whose object was paused before or after it.
    pub(super) fn take_paused(&mut self, now: Now, change: &Classified) {
        let delivery = &change.accepted.delivery;
        let (key, id) = (&delivery.target, delivery.object_id());
        // A later edit must not be joined with an earlier one, across this change.
        self.close_window_of(now, delivery);

        let (entry, is_still_paused) = match &delivery.change {
            Change::Upsert { object, .. } => {
                self.mark_paused(delivery, fields_of(&delivery.change));
                let refusal = model::pause::refusal(id);
                let entry = entries::observed(now, UnwrittenKind::Omitted, refusal, delivery);
                (entry, object.is_paused())
            }
            Change::Remove { .. } => {
                // To the earlier edits of the object, it is like a prune.
                let _ = self.applies.decide(self.step_time.monotonic, change);
                let refusal = entries::kept_document(RefusalCode::Paused, id, "it was paused");
                let entry = entries::observed(now, UnwrittenKind::Deletion, refusal, delivery);
                (entry, false)
            }
        };
        if !is_still_paused {
            self.applies.announce(Occurrence::PauseEnded {
                target: key.clone(),
                object: id.clone(),
            });
        }

        // A replay marks the fields again, in case the status has not got them.
        self.settle_later(change.accepted.number, &Outcome::refused(&entry.refusal));
        if let Some(target) = self.targets.get_mut(key) {
            let is_kept = entry.is_deletion && target.config.prune == PruneMode::Never;
            let has_values = !fields_of(&delivery.change).is_empty();
            target.note_change(delivery, (has_values && !is_kept).then_some(entry));
            // Only a plan shows whether the replaced values came from Git, and which marks are still needed.
            target.request_snapshot_of(id);
        }
    }

    fn mark_paused(&mut self, delivery: &Delivery, mut fields: Vec<model::FieldPath>) {
        let config = self.targets.config(&delivery.target);
        let may_name_secrets = config.is_none_or(|config| config.may_name_secrets());

        if let Change::Upsert { object, .. } = &delivery.change
            && object.is_sensitive()
        {
            model::fields::cut_secrets(&mut fields, object.served(), &object.value().into());
        }

        let mut names = Vec::from_iter(fields.iter().map(ToString::to_string));
        if may_name_secrets {
            names
                .iter_mut()
                .for_each(manifests::text_check::mask_unchecked);
        }
        let next = self.writes.next_id();
        if let Some(paused) = self.applies.paused_fields(&delivery.target) {
            paused.mark(delivery.object_id(), names, next);
        }
    }

    /// Gives a user's edit the fields of its object that still have values from a pause.
    pub(super) fn recall_pause(&mut self, change: &mut Classified) {
        let delivery = &mut change.accepted.delivery;
        let (Change::Upsert { object, .. }, Some(paused)) = (
            &mut delivery.change,
            self.applies.paused_fields(&delivery.target),
        ) else {
            return;
        };

        if let Some(edit) = paused.with_applied_values(object) {
            *object = Arc::new(edit);
        }

        let (marks, dependent) = paused.note_edit(object, change.is_recovered);
        if !marks.is_empty() {
            Arc::make_mut(object).paused_fields = marks;
        }
        if !dependent.is_empty() {
            self.mark_paused(delivery, dependent);
        }
    }
}
