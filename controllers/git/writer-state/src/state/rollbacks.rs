//! Saves that commit their author's edits although Flux has rolled the release back.
//!
//! Such a save is held until the target's waiting edits are queued again, so that it overtakes none of them. Until it
//! ends, the releases that its author has edited wait for no failed upgrade.

use std::collections::BTreeSet;

use model::{Change, Delivery, Now, TargetKey};
use planning::release_key;

use super::BranchState;
use super::saves::is_by;

impl BranchState {
    /// Lets the held saves go on whose target has no draft on its way into the queue.
    pub(super) fn resume_held_saves(&mut self, now: Now) {
        for save in self.saves.held() {
            let key = &save.target;
            let is_idle = self.can_retry_waiting(key);
            let never_retries = self.is_winding_down()
                || self.targets.get(key).is_none()
                || self.deferred.count(Some(key)) > 0;
            if !is_idle && !never_retries {
                continue;
            }

            if is_idle {
                self.requeue_waiting(now, key);
            }
            let mut drafts = self.writes.drafts.iter().filter(|_| is_idle);
            let last_own =
                drafts.rfind(|draft| draft.target_key() == key && is_by(&save, &draft.author()));
            let mut windows = self.windows.iter();
            let has_window =
                windows.any(|window| window.is_for(key) && is_by(&save, window.author()));
            let write = last_own.filter(|_| !has_window).map(|draft| draft.id);
            self.saves.resume(now, &save.uid, write);
            self.attach_save(now);
        }
    }

    /// Returns the releases, by [`release_key`], that such a save has unpushed edits of.
    pub(super) fn overruled_rollbacks(&self, key: &TargetKey) -> BTreeSet<String> {
        let mut releases = BTreeSet::new();
        for save in self.saves.retrying_failed_releases(key) {
            let pending = self
                .writes
                .pending
                .iter()
                .filter_map(|write| write.window.as_ref());
            let closed = self
                .writes
                .drafts
                .iter()
                .chain(pending)
                .flat_map(|draft| draft.entries());
            let open = self.windows.iter().flat_map(|window| window.changes());
            let is_own = |entry: &&Delivery| entry.target == *key && is_by(save, &entry.author);
            releases.extend(
                closed
                    .chain(open)
                    .filter(is_own)
                    .map(|entry| match &entry.change {
                        Change::Upsert { object, .. } => release_key(object),
                        Change::Remove { id, .. } => planning::applier_key(id, entry.applier()),
                    }),
            );
        }
        releases
    }
}
