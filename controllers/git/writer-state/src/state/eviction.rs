//! The writes of targets that were deleted or lost their grant.
//!
//! They are published like any others. If the host refuses one, nobody is left to correct it, so it is dropped.

use std::collections::BTreeSet;

use model::{Now, TargetKey};
use status_store::PublicationErrorKind;

use super::changes::Outcome;
use super::{BranchState, WriteId};
use crate::effect::DropReason;
use crate::journal::Numbers;

const SAVE_DROPPED: &str = "the host refused the push, and the commit was dropped because the GitTarget was deleted or \
                            lost its grant";

/// Writes are marked, not targets: a new target of the same name keeps its refused writes.
#[derive(Debug, Clone, Default)]
pub(super) struct Evictions {
    writes: BTreeSet<WriteId>,
    /// Whether some were marked after the last cycle began.
    has_new: bool,
}

impl Evictions {
    pub(super) fn renumber(&mut self, from: WriteId, to: WriteId) {
        if self.writes.remove(&from) {
            self.writes.insert(to);
        }
    }

    pub(super) fn contains(&self, write: WriteId) -> bool {
        self.writes.contains(&write)
    }
}

impl BranchState {
    pub(super) fn evict(&mut self, now: Now, target: &TargetKey) {
        self.drop_held(target);
        self.drop_waiting(target);
        let pending = self.writes.pending.iter().map(|it| (it.id, &it.target.key));
        let drafts = self.writes.drafts.iter().map(|it| (it.id, it.target_key()));
        for (id, _) in pending.chain(drafts).filter(|(_, key)| *key == target) {
            self.evictions.has_new |= self.evictions.writes.insert(id);
        }
        self.retry_for_evictions(now);
    }

    /// Skips the backoff after a refused push if the next cycle may drop its cause.
    pub(super) fn retry_for_evictions(&mut self, now: Now) {
        let error = self.retry.as_ref().map(|retry| retry.cycle_error);
        if self.evictions.has_new && error == Some(PublicationErrorKind::PushRefused) {
            self.try_at_once(now);
        }
    }

    /// Returns the marked writes for the cycle that begins.
    pub(super) fn evicted_writes(&mut self) -> BTreeSet<WriteId> {
        let oldest = self.writes.oldest_id();
        self.evictions.writes.retain(|id| *id >= oldest);
        self.evictions.has_new = false;
        self.evictions.writes.clone()
    }

    /// Drops the writes that a cycle has left out.
    pub(super) fn drop_evicted(&mut self, dropped: &[WriteId]) {
        for &id in dropped {
            let position = self.writes.pending.iter().position(|write| write.id == id);
            let Some(write) = position.and_then(|at| self.writes.pending.remove(at)) else {
                continue;
            };
            let key = &write.target.key;
            if write.numbers.is_empty() {
                let count = u64::try_from(write.objects.len().max(1)).unwrap_or(u64::MAX);
                self.count_dropped(key, DropReason::PushRefused, count);
            } else {
                self.let_go(key, write.numbers.clone(), DropReason::PushRefused);
            }
            self.settle_write(
                id,
                key,
                Numbers::default(),
                &Outcome::Dropped(DropReason::PushRefused),
            );
            self.applies.note_write_settled(id, false);
            self.targets.resync_overlapping(&write.target.folder);
            // A later save without a commit of its own has found its content in the dropped one.
            let has_commit = |save| self.writes.pending.iter().any(|write| write.id == save);
            let is_lost = |save| save >= id && !has_commit(save);
            self.saves.fail_writes(key, is_lost, SAVE_DROPPED);
        }
    }
}
