//! Edits that wait for their chart, or for the broken build of their application.
//!
//! Like [`deferred`](super::deferred) edits they stay unsettled, and so keep their authors. But only later edits of the
//! same release or applier queue up behind them, and a timer plans them again.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Change, Millis, Now, Refusal, RefusalCode, TargetKey};
use planning::{applier_key, release_key};
use status_store::{Cause, UnwrittenKind};

use super::changes::Outcome;
use super::{BranchState, CycleState, Draft, DraftKind};
use crate::applier::SharedFolder;
use crate::effect::DropReason;

const FIRST_DELAY: Millis = 5_000;
const LONGEST_DELAY: Millis = 300_000;
/// A failure this long after a retry is a new one.
const FORGOTTEN_AFTER: Millis = 120_000;

#[derive(Debug, Clone, Default)]
pub(super) struct WaitingEdits(BTreeMap<TargetKey, Queue>);

#[derive(Debug, Clone, Default)]
struct Queue {
    drafts: Vec<Draft>,
    bytes: usize,
    releases: BTreeMap<String, Refusal>,
    /// Also set for a snapshot, which is taken again.
    due: Option<Millis>,
    attempts: u32,
    retried_at: Millis,
}

impl WaitingEdits {
    /// Counts the waiting objects of one target, or of all.
    pub(super) fn count(&self, target: Option<&TargetKey>) -> usize {
        let queues = self
            .0
            .iter()
            .filter(|(key, _)| target.is_none_or(|it| it == *key));
        queues.flat_map(|(_, it)| &it.drafts).map(Draft::len).sum()
    }
}

impl BranchState {
    /// Returns why changes of a target wait, if any do.
    pub(crate) fn waiting_cause(&self, key: &TargetKey) -> Option<&Refusal> {
        self.waiting.0.get(key)?.releases.values().next()
    }

    /// Returns an unpushed edit that needs no chart, as far as its marks show.
    pub fn unpushed_plain_edit(&self) -> Option<super::WriteId> {
        let is_plain = |draft: &&Arc<Draft>| match &draft.kind {
            DraftKind::Window { .. } if draft.target.capture.helm.is_none() => true,
            // Argo CD's marks do not tell. Edits that have waited must not make each other wait again.
            DraftKind::Window { entries, .. } => entries.iter().any(|entry| {
                !entry.change.timing().is_late() && !entry.applier().is_some_and(planning::is_helms)
            }),
            DraftKind::Resync(_) => false,
        };
        let has_plain = |write: &&Arc<super::PendingWrite>| {
            write.target.capture.helm.is_none()
                || !write
                    .actions
                    .upserts
                    .iter()
                    .all(|object| object.applier().is_some_and(planning::is_helms))
        };

        let planned = self
            .writes
            .pending
            .iter()
            .rfind(has_plain)
            .map(|write| write.id);
        let queued = || {
            self.writes
                .drafts
                .iter()
                .rfind(is_plain)
                .map(|draft| draft.id)
        };
        planned.or_else(queued).filter(|_| !self.is_winding_down())
    }

    /// Takes the edits that wait out of a planned draft, and returns the rest.
    pub(super) fn hold_waiting<'a>(
        &mut self,
        now: Now,
        draft: &Arc<Draft>,
        refusals: impl IntoIterator<Item = &'a Refusal>,
    ) -> Arc<Draft> {
        let waiting = refusals.into_iter().filter(|it| it.waits);
        let waiting = BTreeMap::from_iter(waiting.filter_map(|it| Some((it.object.as_ref()?, it))));
        let Some(first) = waiting
            .values()
            .next()
            .filter(|_| !self.evictions.contains(draft.id))
        else {
            return Arc::clone(draft);
        };
        let used: usize = self.waiting.0.values().map(|it| it.bytes).sum();
        let queue = self
            .waiting
            .0
            .entry(draft.target_key().clone())
            .or_default();
        if queue.due.is_none() && queue.retried_at + FORGOTTEN_AFTER < now.monotonic {
            queue.attempts = 0;
        }
        queue.due.get_or_insert(
            now.monotonic + model::time::backoff_millis(FIRST_DELAY, LONGEST_DELAY, queue.attempts),
        );
        let mut rest = Draft::clone(draft);
        let DraftKind::Window { author, entries } = &mut rest.kind else {
            return Arc::clone(draft);
        };
        let entries = Vec::from_iter(entries.extract_if(.., |entry| {
            let Some(refusal) = waiting.get(entry.object_id()) else {
                return false;
            };
            let key = match &entry.change {
                Change::Upsert { object, .. } => release_key(object),
                Change::Remove { id, .. } if refusal.code == RefusalCode::BuildFailed => {
                    applier_key(id, entry.applier())
                }
                Change::Remove { .. } => return false,
            };
            queue.releases.insert(key, Refusal::clone(refusal));
            true
        }));
        let (numbers, others) = self.changes.split(&draft.numbers, &entries);
        let bytes: usize = entries
            .iter()
            .map(|it| it.size() + self.settings.item_charge)
            .sum();
        // A target takes at most half of what the others leave.
        if used + queue.bytes + 2 * bytes > self.settings.buffer_limit {
            let remedy =
                "too many edits wait already; repeat this one when they are written".to_owned();
            self.settle(
                numbers,
                &Outcome::Refused(Arc::new(Cause {
                    remedy,
                    ..Cause::from(*first)
                })),
            );
        } else if !entries.is_empty() {
            queue.bytes += bytes;
            self.changes.note_held(&numbers, first);
            let kind = DraftKind::Window {
                author: author.clone(),
                entries,
            };
            let mut edits = Draft {
                kind,
                numbers,
                bytes,
                ..Draft::clone(draft)
            };
            edits.mark_late();
            queue.drafts.push(edits);
        }
        rest.numbers = others;
        Arc::new(rest)
    }

    /// Returns when a target's edits are planned again. Its newer drafts go first, so that they join the queue.
    fn retry_at(&self, key: &TargetKey) -> Option<Millis> {
        self.waiting.0.get(key)?.due.filter(|_| {
            self.cycle != CycleState::Runs
                && !self.is_winding_down()
                && self.targets.get(key).is_some()
                && self.deferred.count(Some(key)) == 0
                && self.writes.drafts.iter().all(|it| it.target_key() != key)
        })
    }

    pub(super) fn next_retry_at(&self) -> Option<Millis> {
        self.waiting
            .0
            .keys()
            .filter_map(|it| self.retry_at(it))
            .min()
    }

    /// Makes the edits due that a commit of somebody else may have freed.
    pub(super) fn retry_broken_builds(&mut self, now: Now) {
        for queue in self.waiting.0.values_mut() {
            if queue
                .releases
                .values()
                .any(|refusal| refusal.code == RefusalCode::BuildFailed)
            {
                queue.due = Some(now.monotonic);
            }
        }
    }

    /// Drops the edits of an evicted target. Those of one that has only stopped go on waiting.
    pub(super) fn drop_waiting(&mut self, key: &TargetKey) {
        for draft in self.waiting.0.remove(key).unwrap_or_default().drafts {
            self.let_go(key, draft.numbers, DropReason::TargetGone);
        }
    }

    /// Queues the edits that are due.
    pub(super) fn retry_waiting(&mut self, now: Now) {
        for key in Vec::from_iter(self.waiting.0.keys().cloned()) {
            let is_due = self.retry_at(&key).is_some_and(|at| at <= now.monotonic);
            let Some(config) = self.targets.config(&key).filter(|_| is_due) else {
                continue;
            };
            let mut queue = self.waiting.0.remove(&key).unwrap_or_default();
            queue.drafts.sort_by_key(|it| it.id);
            for draft in queue.drafts {
                match config.folder == draft.target.folder {
                    true => self.queue_again(draft),
                    false => self.let_go(&key, draft.numbers, DropReason::FolderChanged),
                }
            }
            if let Some(target) = self.targets.get_mut(&key) {
                target.reconsider(UnwrittenKind::Refused);
                self.waiting.0.insert(
                    key,
                    Queue {
                        attempts: queue.attempts + 1,
                        retried_at: now.monotonic,
                        ..Queue::default()
                    },
                );
            }
        }
    }

    /// Returns what the edits of each shared folder are checked against.
    pub(super) fn shared_folders(&self) -> BTreeMap<TargetKey, SharedFolder> {
        let mut folders = self.applies.shared_folders(&self.writes);
        for (key, folder) in &mut folders {
            let entries = self
                .targets
                .get(key)
                .into_iter()
                .flat_map(|it| it.record.all());
            let conflicts = entries.filter(|entry| entry.refusal.code.is_conflict());
            folder.conflicts.extend(
                conflicts.filter_map(|it| Some((it.refusal.object.clone()?, it.fields.clone()))),
            );

            if let Some(target) = self
                .targets
                .get(key)
                .filter(|it| it.config.capture.helm.is_some() || it.config.applications().is_some())
            {
                let entries = target.record.all().filter(|entry| !entry.is_deletion);
                folder
                    .reported
                    .extend(entries.filter_map(|it| it.refusal.object.clone()));
                folder.waiting.extend(
                    self.waiting
                        .0
                        .get(key)
                        .into_iter()
                        .flat_map(|it| it.releases.clone()),
                );
            }
        }
        folders
    }
}
