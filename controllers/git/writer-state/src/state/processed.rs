//! Keeps each target's mark "processed up to here", for those who must not judge a result too early.
//!
//! The mark moves only in a step after which the target has no work left, so it needs no account of single changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Collection, TargetKey};
use status_store::{FolderState, Processed};

use super::{BranchState, CycleState, TargetState};

#[derive(Debug, Clone, Default)]
pub(crate) struct Mark {
    pub(crate) processed: Processed,
    /// How far the watches have delivered since the mark last moved.
    delivered: BTreeMap<Collection, u64>,
}

impl Mark {
    pub(super) fn note_delivered(&mut self, collection: Collection, version: u64) {
        self.delivered.insert(collection, version);
    }

    pub(super) fn forget(&mut self, collection: &Collection) {
        self.delivered.remove(collection);
        Arc::make_mut(&mut self.processed.versions).remove(collection);
    }
}

impl BranchState {
    pub(super) fn advance_marks(&mut self) {
        if self.has_branch_work() {
            return;
        }
        let may_move = |(key, target): &(&TargetKey, &TargetState)| {
            self.has_news_for(key, &target.mark) && !self.has_work(key, target)
        };
        let idle = Vec::from_iter(
            self.targets
                .all()
                .filter(may_move)
                .map(|(key, _)| key.clone()),
        );

        let tip = self.tip().cloned();
        for key in idle {
            let Some(TargetState { mark, .. }) = self.targets.get_mut(&key) else {
                continue;
            };
            mark.processed.commit.clone_from(&tip);
            mark.processed.applied_commit = self.applies.oldest_applied(&key).cloned();
            // The published view shares the map, so each change of it is a copy.
            if !mark.delivered.is_empty() {
                Arc::make_mut(&mut mark.processed.versions).append(&mut mark.delivered);
            }
        }
    }

    fn has_news_for(&self, key: &TargetKey, mark: &Mark) -> bool {
        !mark.delivered.is_empty()
            || mark.processed.commit.as_ref() != self.tip()
            || mark.processed.applied_commit.as_ref() != self.applies.oldest_applied(key)
    }

    /// A cycle may bring news for any target.
    fn has_branch_work(&self) -> bool {
        self.cycle != CycleState::Rests
            || self.base.is_none()
            || self.ls_remote_wanted
            || self.recovery.is_unresolved()
    }

    fn has_work(&self, key: &TargetKey, target: &TargetState) -> bool {
        let is_stopped = target.config.suspended || target.folder != FolderState::Accepted;
        is_stopped
            || self.writes.drafts.iter().any(|it| it.target_key() == key)
            || self.changes.has_open(key)
            || self.applies.is_classifying(key)
            || !target.snapshots.requested.is_empty()
            || target.comparisons.is_busy()
    }
}
