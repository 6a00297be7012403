//! The changes that are not a target's own: those that a neighbour takes and, with `spec.appliers`, those of no
//! application. They affect no condition.

use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;

use model::{ApplierOwner, Change, Delivery, RefusalCode};
use status_store::Cause;

use super::BranchState;
use super::changes::Outcome;
use crate::message::{Accepted, TargetConfig};

impl BranchState {
    /// Ends a user's edit of an object whose applier is a neighbour's, and returns whether it is one.
    ///
    /// The neighbour gets the same edit. So only it has a commit window to save, and a result for the editor.
    pub(super) fn settle_neighbours_edit(
        &mut self,
        Accepted { number, delivery }: &Accepted,
    ) -> bool {
        let (Change::Upsert { object, .. }, Some(own)) =
            (&delivery.change, self.targets.get(&delivery.target))
        else {
            return false;
        };
        let Some(applier) = object.other_applier().filter(|_| delivery.writer.is_user()) else {
            return false;
        };
        let is_taken = self.targets.all().any(|(key, other)| {
            self.targets.stays(key)
                && other.config.is_neighbour_of(&own.config)
                && other.config.takes_foreign(object)
        });
        if is_taken {
            self.applies.note_other_applier(delivery, applier);
            self.settle_one(*number, &Outcome::NotAnEdit);
        }
        is_taken
    }

    /// Gives a change of no application its outcome, before it causes a read of the appliers. Returns whether it is one.
    pub(super) fn settle_uncovered(&mut self, Accepted { number, delivery }: &Accepted) -> bool {
        let other = match &delivery.change {
            Change::Upsert { object, .. } => object.other_applier(),
            Change::Remove { .. } => None,
        };
        let Some(outcome) = self.leave_out_uncovered(delivery, other) else {
            return false;
        };
        self.settle_one(*number, &outcome);
        true
    }

    /// Does the same for the queued edits that only the last known coverage has let in, once the real one is known.
    pub(super) fn settle_uncovered_drafts(&mut self) {
        for position in 0..self.writes.drafts.len() {
            let draft = Arc::clone(&self.writes.drafts[position]);
            let current = self.targets.config(draft.target_key());
            let applications = current.as_deref().and_then(TargetConfig::applications);
            let Some(applications) =
                applications.filter(|all| all.are_known && draft.target.awaits_appliers())
            else {
                continue;
            };

            let mut settled = BTreeSet::new();
            for entry in draft.entries() {
                let other = entry
                    .applier()
                    .filter(|owner| applications.uncovered.contains(owner));
                if let Some(outcome) = self.leave_out_uncovered(entry, other) {
                    let (numbers, _) = self.changes.split(&draft.numbers, slice::from_ref(entry));
                    self.settle(numbers, &outcome);
                    settled.insert(entry.object_id());
                }
            }
            if !settled.is_empty() {
                let rest = self.window_part(&draft, |id| !settled.contains(id));
                self.writes.drafts[position] = Arc::new(rest);
            }
        }
    }

    /// Returns the outcome of a change that belongs to no application. `other` is its applier, if that is not covered.
    fn leave_out_uncovered(
        &mut self,
        delivery: &Delivery,
        other: Option<&ApplierOwner>,
    ) -> Option<Outcome> {
        let config = self.targets.config(&delivery.target)?;
        let applications = config.applications()?;
        let Some(owner) = other else {
            let is_ignored = applications.ignores(delivery.object_id(), delivery.applier());
            return is_ignored.then_some(Outcome::NotAnEdit);
        };

        // A snapshot finds the edit if its applier is covered later.
        self.applies.note_other_applier(delivery, owner);
        let coordination = config.coordination.as_ref();
        let is_anothers = applications.is_held(owner)
            || coordination.is_some_and(|it| it.covered_by_others.contains(owner));
        if is_anothers || !delivery.writer.is_user() || !delivery.author.is_person() {
            return Some(Outcome::NotAnEdit);
        }
        Some(Outcome::Refused(Arc::new(Cause {
            reason: RefusalCode::AppliedElsewhere.to_string(),
            message: format!("{owner} applies the object, and is not covered"),
            remedy: "make the change in Git; `kubectl reverser status` says why it is not covered"
                .to_owned(),
            ..Default::default()
        })))
    }
}
