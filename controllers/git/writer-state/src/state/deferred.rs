//! Edits that wait for a refused folder to be repaired.
//!
//! A snapshot would restore their content but not their authors, so they stay unsettled, and with that in the journal.
//! They have a limit of their own: counted against the buffer, one broken folder would pause the whole branch. Later
//! drafts of the target queue up behind them. Deletions wait in [`removals`](super::removals), without a limit.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Operation, Refusal, TargetKey};
use status_store::{Cause, FolderState};

use super::changes::Outcome;
use super::{BranchState, CycleState, Draft, DraftKind, WriteId};
use crate::applier::Writable;
use crate::effect::DropReason;

const SAVE_DEFERRED: &str =
    "the folder was refused; the changes are committed once it is accepted, without this message";

#[derive(Debug, Clone, Default)]
pub(super) struct DeferredEdits {
    targets: BTreeMap<TargetKey, Queue>,
}

#[derive(Debug, Clone)]
struct Queue {
    drafts: BTreeMap<WriteId, Draft>,
    objects: usize,
    bytes: usize,
    /// Whether a draft did not fit. A later one would commit its content under another author.
    is_full: bool,
    /// The outcome of the edits that cannot wait.
    refused: Outcome,
}

impl DeferredEdits {
    /// Counts the waiting objects of one target, or of all.
    pub(super) fn count(&self, target: Option<&TargetKey>) -> usize {
        match target {
            Some(target) => self.targets.get(target).map_or(0, |it| it.objects),
            None => self.targets.values().map(|it| it.objects).sum(),
        }
    }
}

/// Returns the outcome of a change that does not wait for its refused folder.
pub(super) fn refused_folder(issues: &[Refusal]) -> Outcome {
    let mut cause = issues.first().map(Cause::from).unwrap_or_default();
    cause.remedy += "; a snapshot then writes the object's state, without its author";
    Outcome::Refused(Arc::new(cause))
}

impl BranchState {
    /// Takes a draft whose folder is refused. Its edits must not wait if they may have caused that themselves.
    pub(super) fn defer(&mut self, draft: &Draft, refused: Outcome, may_wait: bool) {
        let key = draft.target_key();
        let mut edits = draft.clone();
        edits.mark_late();
        edits.numbers = self.defer_removals(key, &draft.numbers);
        self.targets
            .request_snapshots(key, draft.collections(), &Writable::NONE);
        let DraftKind::Window { entries, .. } = &mut edits.kind else {
            return self.leave_to_snapshot(draft);
        };
        entries.retain(|entry| entry.change.operation() != Operation::Delete);
        // The earlier changes of a deleted object are in no entry any more.
        let (kept, replaced) = self.changes.split(&edits.numbers, entries);
        self.settle(replaced, &refused);
        edits.numbers = kept;
        let used: usize = self.deferred.targets.values().map(|it| it.bytes).sum();
        if may_wait && !edits.is_empty() {
            let queue = self
                .deferred
                .targets
                .entry(key.clone())
                .or_insert_with(|| Queue {
                    drafts: BTreeMap::new(),
                    objects: 0,
                    bytes: 0,
                    is_full: false,
                    refused: refused.clone(),
                });
            // A target takes at most half of what the others leave.
            queue.is_full |= used + queue.bytes + 2 * edits.bytes > self.settings.buffer_limit;
            if !queue.is_full {
                queue.objects += edits.len();
                queue.bytes += edits.bytes;
                queue.drafts.insert(edits.id, edits);
                return;
            }
        }
        self.leave_to_snapshot(&edits);
        self.settle(edits.numbers, &refused);
    }

    /// Keeps drafts from overtaking the deferred edits of their target. No cycle may be running.
    pub(super) fn defer_later_drafts(&mut self) {
        if self.deferred.targets.is_empty() {
            return;
        }
        for draft in std::mem::take(&mut self.writes.drafts) {
            let key = draft.target_key();
            let Some(refused) = self.deferred.targets.get(key).map(|it| it.refused.clone()) else {
                self.writes.drafts.push_back(draft);
                continue;
            };
            self.saves
                .fail_writes(key, |write| write == draft.id, SAVE_DEFERRED);
            self.defer(&draft, refused, true);
            self.ls_remote_wanted = true;
        }
    }

    /// Queues the deferred edits of every folder that is accepted again, and drops those of targets that take none.
    pub(super) fn resume_edits(&mut self) {
        for key in Vec::from_iter(self.deferred.targets.keys().cloned()) {
            match self.targets.get(&key) {
                None => self.drop_edits(&key, DropReason::TargetGone),
                Some(target) if target.config.suspended => {
                    self.drop_edits(&key, DropReason::Suspended);
                }
                Some(target)
                    if target.folder == FolderState::Accepted && self.cycle != CycleState::Runs =>
                {
                    let pending = self.writes.pending.iter().rfind(|it| it.target.key == key);
                    let (newest, folder) = (
                        target.last_written.max(pending.map(|it| it.id)),
                        target.config.folder.clone(),
                    );
                    self.defer_later_drafts();
                    self.requeue(&key, &folder, newest);
                }
                Some(_) => {}
            }
        }
    }

    /// `newest` is the target's last write that was not refused. An older draft could undo it.
    fn requeue(&mut self, key: &TargetKey, folder: &model::FolderPath, newest: Option<WriteId>) {
        let Some(queue) = self.deferred.targets.remove(key) else {
            return;
        };
        for draft in queue.drafts.into_values() {
            if draft.target.folder != *folder {
                self.let_go(key, draft.numbers, DropReason::FolderChanged);
            } else if Some(draft.id) < newest {
                self.leave_to_snapshot(&draft);
                self.settle(draft.numbers, &queue.refused);
            } else {
                self.queue_again(draft);
            }
        }
    }

    /// Queues edits that have waited outside of the queue.
    pub(super) fn queue_again(&mut self, mut draft: Draft) {
        draft.id = self.writes.new_id();
        self.await_deferred(&draft);
        self.writes.drafts.push_back(Arc::new(draft));
    }

    fn drop_edits(&mut self, key: &TargetKey, why: DropReason) {
        let queue = self.deferred.targets.remove(key);
        for draft in queue.into_iter().flat_map(|it| it.drafts.into_values()) {
            self.leave_to_snapshot(&draft);
            self.let_go(key, draft.numbers, why);
        }
    }
}
