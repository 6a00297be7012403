//! The changes that are not a target's own: those that a neighbour takes and, with `spec.appliers`, those of no
//! application. They affect no condition.

use std::sync::Arc;

use model::{Change, RefusalCode};
use status_store::Cause;

use super::BranchState;
use super::changes::Outcome;
use crate::message::Accepted;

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
        let target = self.targets.get(&delivery.target);
        let Some(applications) = target.and_then(|target| target.config.applications()) else {
            return false;
        };
        let other = match &delivery.change {
            Change::Upsert { object, .. } => object.other_applier(),
            Change::Remove { .. } => None,
        };
        if other.is_none() && !applications.ignores(delivery.object_id(), delivery.applier()) {
            return false;
        }

        let coordination = target.and_then(|target| target.config.coordination.as_ref());
        let is_anothers = other.is_some_and(|owner| {
            applications.is_held(owner)
                || coordination.is_some_and(|it| it.covered_by_others.contains(owner))
        });
        let mut outcome = Outcome::NotAnEdit;
        if let Some(owner) = other {
            // A snapshot finds the edit if its applier is covered later.
            self.applies.note_other_applier(delivery, owner);
            if !is_anothers && delivery.writer.is_user() && delivery.author.is_person() {
                outcome = Outcome::Refused(Arc::new(Cause {
                    reason: RefusalCode::AppliedElsewhere.to_string(),
                    message: format!("{owner} applies the object, and is not covered"),
                    remedy: "make the change in Git; `kubectl reverser status` says why it is not covered".to_owned(),
                    ..Default::default()
                }));
            }
        }
        self.settle_one(*number, &outcome);
        true
    }
}
