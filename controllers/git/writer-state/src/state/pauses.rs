//! The changes of paused objects. They get their outcome on arrival, and only the names of their fields are stored.

use std::sync::Arc;

use manifests::PruneMode;
use model::{Change, Delivery, FieldName, Now, RefusalCode};
use status_store::{Unwritten, UnwrittenKind};

use super::BranchState;
use super::applies::{Classified, fields_of};
use super::changes::Outcome;
use super::unwritten::entries;
use crate::effect::Occurrence;
use crate::message::Accepted;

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

        let outcome = Outcome::refused(&entry.refusal);
        let prune = self.targets.config(key).map(|it| it.prune);
        if !(entry.is_deletion && prune == Some(PruneMode::Never)) {
            self.add_paused_note(&change.accepted, entry);
        }
        // A replay marks the fields again, in case the status has not got them.
        self.settle_later(change.accepted.number, &outcome);
        // Only a plan shows whether the replaced values came from Git, and which marks are still needed.
        if let Some(target) = self.targets.get_mut(key) {
            target.request_snapshot_of(id);
        }
    }

    /// A field that is put back as it was before the pause has nothing to report.
    fn add_paused_note(&mut self, change: &Accepted, mut note: Unwritten) {
        let (delivery, version) = (&change.delivery, self.recorded_version(change));
        let restored = match self.targets.get_mut(&delivery.target).zip(version) {
            Some((target, own)) => {
                target.end_restored(&mut self.ledger, (delivery, &own), |_| true)
            }
            None => Vec::new(),
        };
        if fields_of(&delivery.change).len() > restored.len() {
            let is_restored =
                |name: &FieldName| name.path().is_some_and(|it| restored.contains(it));
            note.fields.retain(|name| !is_restored(name));
            self.add_note_of(change, note);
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

        let mut names = Vec::from_iter(fields.iter().map(FieldName::from));
        for name in names.iter_mut().filter(|_| may_name_secrets) {
            name.mask(manifests::text_check::mask_unchecked);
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
