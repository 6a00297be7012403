//! Edits that wait for their chart, for a release that Flux has rolled back, or for the broken build of their application.
//!
//! Like [`deferred`](super::deferred) edits they stay unsettled, and so keep their authors. But only later edits of the
//! same release or applier queue up behind them, and a timer plans them again, or the news that Helm is free.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{
    Change, FieldPath, IssueKind, Millis, Now, Refusal, RefusalCode, ResourceId, TargetKey,
};
use planning::{applier_key, release_key};
use status_store::{Cause, UnwrittenKind};

use super::applies::fields_of;
use super::changes::Outcome;
use super::{BranchState, CycleState, Draft, DraftKind};
use crate::applier::SharedFolder;
use crate::effect::DropReason;
use crate::journal::DeliveryNumber;

const FIRST_DELAY: Millis = 5_000;
/// The longest delay while the newest edit has waited for less than [`QUICK_PERIOD`].
const QUICK_DELAY: Millis = 20_000;
const QUICK_PERIOD: Millis = 300_000;
const LONGEST_DELAY: Millis = 300_000;
/// Only a retry finds out that a failed release has succeeded.
const FAILED_RELEASE_DELAY: Millis = 60_000;
/// A failure this long after a retry is a new one.
const FORGOTTEN_AFTER: Millis = 120_000;

#[derive(Debug, Clone, Default)]
pub(super) struct WaitingEdits {
    queues: BTreeMap<TargetKey, Queue>,
    /// Kept until the running cycle ends, because that may have the edits that are meant.
    is_helm_free: bool,
}

#[derive(Debug, Clone, Default)]
struct Queue {
    drafts: Vec<Draft>,
    bytes: usize,
    releases: BTreeMap<String, Refusal>,
    /// Also set for a snapshot, which is taken again.
    due: Option<Millis>,
    backoff: Backoff,
}

/// What a queue remembers across its retries.
#[derive(Debug, Clone, Copy, Default)]
struct Backoff {
    /// When the newest edit began to wait. An older one that never ends must not slow it down.
    since: Option<Millis>,
    /// The number after that edit's.
    next_number: Option<DeliveryNumber>,
    retried_at: Millis,
}

impl Backoff {
    /// Returns the delay until the next attempt. It doubles, because it grows by the time that has passed.
    fn delay(self, now: Millis) -> Millis {
        let waited = self.since.map_or(0, |since| now.saturating_sub(since));
        match waited.checked_sub(QUICK_PERIOD) {
            None => (FIRST_DELAY + waited).min(QUICK_DELAY),
            Some(beyond) => (QUICK_DELAY + beyond).min(LONGEST_DELAY),
        }
    }
}

impl Queue {
    fn retry_by(&mut self, at: Millis) {
        self.due = Some(self.due.map_or(at, |due| due.min(at)));
    }

    fn schedule(&mut self, now: Now, draft: &Draft) {
        let backoff = &mut self.backoff;
        let is_forgotten =
            self.due.is_none() && backoff.retried_at + FORGOTTEN_AFTER < now.monotonic;
        let next_number = (!draft.numbers.is_empty()).then(|| draft.numbers.after_last());
        if is_forgotten || backoff.since.is_none() || backoff.next_number < next_number {
            backoff.since = Some(now.monotonic);
            backoff.next_number = backoff.next_number.max(next_number);
        }
        self.retry_by(now.monotonic + self.backoff.delay(now.monotonic));
    }

    /// Returns the fields of its edits, if a later edit may overtake some.
    fn overtakable_fields(&self) -> Vec<(ResourceId, FieldPath)> {
        let mut fields = Vec::new();
        if self.has_cause(is_failed_release) {
            for entry in self.drafts.iter().flat_map(Draft::entries) {
                let edited = fields_of(&entry.change).into_iter();
                fields.extend(edited.map(|field| (entry.object_id().clone(), field)));
            }
        }
        fields
    }

    fn has_cause(&self, matches: impl Fn(&Refusal) -> bool) -> bool {
        self.releases.values().any(matches)
    }
}

fn is_failed_release(refusal: &Refusal) -> bool {
    refusal.issue == Some(IssueKind::HelmReleaseFailed)
}

/// Returns whether the deletion of an object waits for this reason. Others are reported, and left to a snapshot.
fn delays_removal(refusal: &Refusal) -> bool {
    use IssueKind::{HelmBusy, HelmSearchRunning, HelmTimeLimit};
    refusal.code == RefusalCode::BuildFailed
        || matches!(
            refusal.issue,
            Some(HelmBusy | HelmSearchRunning | HelmTimeLimit)
        )
}

impl WaitingEdits {
    pub(super) fn note_free_helm(&mut self) {
        self.is_helm_free = true;
    }

    /// Counts the waiting objects of one target, or of all.
    pub(super) fn count(&self, target: Option<&TargetKey>) -> usize {
        let queues = self
            .queues
            .iter()
            .filter(|(key, _)| target.is_none_or(|it| it == *key));
        queues.flat_map(|(_, it)| &it.drafts).map(Draft::len).sum()
    }
}

impl BranchState {
    /// Returns why changes of a target wait, if any do.
    pub(crate) fn waiting_cause(&self, key: &TargetKey) -> Option<&Refusal> {
        self.waiting.queues.get(key)?.releases.values().next()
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
        let used: usize = self.waiting.queues.values().map(|it| it.bytes).sum();
        let queue = self
            .waiting
            .queues
            .entry(draft.target_key().clone())
            .or_default();
        queue.schedule(now, draft);
        if waiting.values().any(|refusal| is_failed_release(refusal)) {
            queue.retry_by(now.monotonic + FAILED_RELEASE_DELAY);
        }
        let mut rest = Draft::clone(draft);
        let DraftKind::Window { author, entries } = &mut rest.kind else {
            return Arc::clone(draft);
        };
        let mut releases = BTreeMap::new();
        let entries = Vec::from_iter(entries.extract_if(.., |entry| {
            let Some(refusal) = waiting.get(entry.object_id()) else {
                return false;
            };
            let key = match &entry.change {
                Change::Upsert { object, .. } => release_key(object),
                Change::Remove { id, .. } if delays_removal(refusal) => {
                    applier_key(id, entry.applier())
                }
                Change::Remove { .. } => return false,
            };
            queue.releases.insert(key.clone(), Refusal::clone(refusal));
            let (_, of_release) = releases.entry(key).or_insert((*refusal, Vec::new()));
            of_release.push(entry.clone());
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
            // The releases of one window may wait for different reasons.
            for (refusal, entries) in releases.values() {
                let (own, _) = self.changes.split(&numbers, entries);
                self.changes.note_held(&own, refusal);
            }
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

    /// Returns when a target's edits are planned again.
    fn retry_at(&self, key: &TargetKey) -> Option<Millis> {
        self.waiting
            .queues
            .get(key)?
            .due
            .filter(|_| self.can_retry_waiting(key))
    }

    /// A target's newer drafts go first, so that they join the queue.
    pub(super) fn can_retry_waiting(&self, key: &TargetKey) -> bool {
        self.cycle != CycleState::Runs
            && !self.is_winding_down()
            && self.targets.get(key).is_some()
            && self.deferred.count(Some(key)) == 0
            && self.writes.drafts.iter().all(|it| it.target_key() != key)
    }

    pub(super) fn next_retry_at(&self) -> Option<Millis> {
        self.waiting
            .queues
            .keys()
            .filter_map(|it| self.retry_at(it))
            .min()
    }

    /// Makes the edits due that a commit of somebody else may have freed.
    pub(super) fn retry_after_foreign_commit(&mut self, now: Now) {
        for queue in self.waiting.queues.values_mut() {
            if queue.has_cause(|refusal| {
                refusal.code == RefusalCode::BuildFailed || is_failed_release(refusal)
            }) {
                queue.retry_by(now.monotonic);
            }
        }
    }

    /// Drops the edits of an evicted target. Those of one that has only stopped go on waiting.
    pub(super) fn drop_waiting(&mut self, key: &TargetKey) {
        for draft in self.waiting.queues.remove(key).unwrap_or_default().drafts {
            self.let_go(key, draft.numbers, DropReason::TargetGone);
        }
    }

    /// Queues the edits that are due.
    pub(super) fn retry_waiting(&mut self, now: Now) {
        if self.cycle != CycleState::Runs && std::mem::take(&mut self.waiting.is_helm_free) {
            for queue in self.waiting.queues.values_mut() {
                // A snapshot leaves no cause here.
                let has_snapshot = queue.due.is_some() && queue.releases.is_empty();
                if has_snapshot
                    || queue.has_cause(|refusal| refusal.code == RefusalCode::HelmValues)
                {
                    queue.retry_by(now.monotonic);
                }
            }
        }
        for key in Vec::from_iter(self.waiting.queues.keys().cloned()) {
            if self.retry_at(&key).is_some_and(|at| at <= now.monotonic) {
                self.requeue_waiting(now, &key);
            }
        }
    }

    /// Queues the waiting edits of a target that [can retry them](Self::can_retry_waiting).
    pub(super) fn requeue_waiting(&mut self, now: Now, key: &TargetKey) {
        let queue = self
            .waiting
            .queues
            .get_mut(key)
            .filter(|queue| queue.due.is_some());
        let (Some(queue), Some(config)) = (queue, self.targets.config(key)) else {
            return;
        };
        let emptied = Queue {
            backoff: Backoff {
                retried_at: now.monotonic,
                ..queue.backoff
            },
            ..Queue::default()
        };
        let mut drafts = std::mem::replace(queue, emptied).drafts;
        drafts.sort_by_key(|it| it.id);
        for draft in drafts {
            match config.folder == draft.target.folder {
                true => self.queue_again(draft),
                false => self.let_go(key, draft.numbers, DropReason::FolderChanged),
            }
        }
        if let Some(target) = self.targets.get_mut(key) {
            target.reconsider(UnwrittenKind::Refused);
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
                if let Some(queue) = self.waiting.queues.get(key) {
                    folder.waiting.clone_from(&queue.releases);
                    folder.waiting_fields = queue.overtakable_fields();
                }
                folder.overruled_rollbacks = self.overruled_rollbacks(key);
            }
        }
        folders
    }
}
