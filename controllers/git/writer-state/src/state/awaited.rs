//! Expects the edits of a shared folder back from Git, and reports those that stay reverted once their commit is applied.

use model::{Change, Delivery, Now, Operation, TargetKey};

use super::unwritten::entries;
use super::{BranchState, Draft, WriteId};
use crate::cycle::CycleOutcome;

impl BranchState {
    /// Records an edit that `write`, or a later one, publishes.
    pub(super) fn await_edit(&mut self, delivery: &Delivery, is_recovered: bool, write: WriteId) {
        self.applies.record_edit(delivery, is_recovered, write);
        if !self.applies.deploys_at_once(delivery) {
            return;
        }

        self.record_reports();
        match (&delivery.change, delivery.change.resource_version().parse()) {
            (Change::Upsert { object, operation }, Ok(version))
                if *operation == Operation::Update =>
            {
                self.ledger.await_edit(&delivery.target, object, version);
            }
            _ => self
                .ledger
                .stop_awaiting((&delivery.target, delivery.object_id())),
        }
    }

    /// Records the edits of a draft that has waited for its folder. An apply may have reverted them meanwhile.
    pub(super) fn await_deferred(&mut self, draft: &Draft) {
        for entry in draft.entries() {
            self.await_edit(entry, true, draft.id);
        }
    }

    /// Neither a proposed commit is expected to be applied, nor an edit of a document that somebody else has changed since.
    pub(super) fn stop_awaiting_outdated(&mut self, outcome: &CycleOutcome) {
        if outcome.parent.is_some() {
            return self.ledger.stop_awaiting_all(None);
        }
        for (target, objects) in &outcome.changed_by_others {
            for id in objects {
                self.ledger.stop_awaiting((target, id));
            }
        }
    }

    /// Called after each observation of a target's appliers.
    pub(super) fn report_unreturned(&mut self, now: Now, key: &TargetKey) {
        let applied = (now.monotonic, self.applies.resting_tip(key));
        let tip_with = |commit: &_| self.applies.tip_with(commit, false);
        let unreturned = self.ledger.note_applied(key, applied, tip_with);
        let Some(target) = self.targets.get_mut(key) else {
            return;
        };
        for edit in unreturned {
            match edit.is_lost {
                true => target.add_loss(entries::not_applied(now, edit), None, None),
                false => target.add_note(entries::not_applied(now, edit)),
            }
        }
    }
}
