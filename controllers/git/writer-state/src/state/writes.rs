//! Unpublished writes: drafts, and planned writes that wait to be pushed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use manifests::DecidedActions;
use model::{
    Author, Collection, CommitId, Delivery, Now, RefusalCode, ResourceId, ServedType, Snapshot,
    TargetKey,
};
use serde::{Deserialize, Serialize};
use status_store::UnwrittenKind;

use super::BranchState;
use super::changes::Outcome;
use crate::applier::Writable;
use crate::effect::{DropReason, Dropped, Effect, LiveReference, Occurrence};
use crate::journal::{Numbers, Settled};
use crate::message::TargetConfig;

/// Numbers the writes of one branch in the order in which they were closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct WriteId(pub u64);

impl WriteId {
    pub(super) const FIRST: Self = Self(1);
}

/// A closed window or snapshot that has not been planned yet.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Draft {
    pub id: WriteId,
    /// The target as it was configured when the draft was closed.
    pub target: Arc<TargetConfig>,
    /// When it was closed. The commit carries this time, so making it again gives the same commit.
    pub closed_at: Now,
    pub kind: DraftKind,
    /// The accepted changes that went into it; none for a snapshot.
    pub numbers: Numbers,
    /// Bytes charged against the buffer.
    pub bytes: usize,
    /// Set for a snapshot of a shared folder.
    #[serde(default)]
    pub base: Option<crate::applier::SnapshotBase>,
}

/// What a draft holds.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum DraftKind {
    /// A closed commit window.
    Window {
        author: Author,
        /// The last change of each object, in the order in which they were first seen.
        entries: Vec<Delivery>,
    },
    /// A snapshot of a collection.
    Resync(Snapshot),
}

/// The origin of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteSource {
    /// A commit window.
    Live,
    /// A snapshot.
    Resync,
}

/// A decided write that is not on the remote yet. It leaves only when it is published, refused or evicted.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PendingWrite {
    /// The number of the draft that it came from.
    pub id: WriteId,
    /// The target as it was configured when the draft was closed.
    pub target: Arc<TargetConfig>,
    /// When the draft was closed; also the time of the commit.
    pub closed_at: Now,
    pub author: Author,
    /// The commit message.
    pub message: String,
    /// Whether the default message was used because the target's template failed on this commit.
    #[serde(default)]
    pub message_fell_back: bool,
    /// What the message was rendered from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message_input: Option<Arc<crate::commit_message::MessageInput>>,
    /// The only actions that may be reapplied to a newer tip.
    pub actions: DecidedActions,
    /// Its commit window, which a newer tip can still refuse; `None` for a snapshot.
    #[serde(default)]
    pub window: Option<Arc<Draft>>,
    /// Whether the rule for conflicts has decided its changes as fresh ones.
    #[serde(default)]
    pub was_fresh: bool,
    /// The objects whose documents it changed.
    pub objects: Vec<ResourceId>,
    /// Those of them that had no document before.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub added: BTreeSet<ResourceId>,
    pub source: WriteSource,
    /// The collections whose changes it contains.
    pub collections: Vec<Collection>,
    /// The types of its objects, so that their documents are found regardless of current discovery.
    pub types: Vec<Arc<ServedType>>,
    /// The commit most recently built for it.
    pub commit: CommitId,
    /// Commits of others whose changes it replaces.
    #[serde(default)]
    pub overwritten: Vec<OverwrittenCommit>,
    /// What has become of the fields of its commit window. Only the journal reads that here.
    #[serde(default)]
    pub results: Arc<crate::results::WindowResults>,
    /// The accepted changes that went into it; none for a snapshot.
    pub numbers: Numbers,
    /// Bytes charged against the buffer.
    pub bytes: usize,
}

/// An external commit whose change to an object was never seen applied and is overwritten by the live object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OverwrittenCommit {
    pub commit: CommitId,
    /// A file in which one of its changes is replaced.
    pub path: model::RepoPath,
    /// Our own write, until that is pushed. A replay gives it another commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unpushed: Option<WriteId>,
    /// With `capture: Edits`, the objects whose edits are known to replace its changes.
    #[serde(
        default,
        skip_serializing_if = "BTreeMap::is_empty",
        with = "crate::record::as_pairs"
    )]
    pub edited: BTreeMap<ResourceId, LiveReference>,
}

impl OverwrittenCommit {
    /// Returns one that the branch has.
    pub fn new(commit: CommitId, path: &model::RepoPath) -> Self {
        Self {
            commit,
            path: path.clone(),
            unpushed: None,
            edited: BTreeMap::new(),
        }
    }
}

/// The unpublished writes of a branch.
#[derive(Debug, Clone)]
pub(super) struct WriteQueue {
    /// Closed windows and snapshots that no cycle has decided yet, oldest first.
    pub(super) drafts: VecDeque<Arc<Draft>>,
    /// Decided writes that are not on the remote yet, oldest first.
    pub(super) pending: VecDeque<Arc<PendingWrite>>,
    next_id: WriteId,
}

impl WriteQueue {
    pub(super) fn new() -> Self {
        Self {
            drafts: VecDeque::new(),
            pending: VecDeque::new(),
            next_id: WriteId::FIRST,
        }
    }

    pub(super) fn new_id(&mut self) -> WriteId {
        let id = self.next_id;
        self.next_id = WriteId(id.0 + 1);
        id
    }

    /// Returns the id of the next write without using it up.
    pub(super) fn next_id(&self) -> WriteId {
        self.next_id
    }

    /// Returns the id of the oldest write, or of the next one if the queue is empty.
    pub(super) fn oldest_id(&self) -> WriteId {
        let pending = self.pending.front().map(|write| write.id);
        let draft = self.drafts.front().map(|draft| draft.id);
        pending.or(draft).unwrap_or(self.next_id)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.drafts.is_empty() && self.pending.is_empty()
    }

    pub(super) fn contains(&self, id: WriteId) -> bool {
        self.drafts.binary_search_by_key(&id, |it| it.id).is_ok()
            || self.pending.binary_search_by_key(&id, |it| it.id).is_ok()
    }

    pub(super) fn remove(&mut self, id: WriteId) {
        self.drafts.retain(|draft| draft.id != id);
        self.pending.retain(|write| write.id != id);
    }

    pub(super) fn is_settled_before(&self, mark: WriteId) -> bool {
        self.drafts.front().is_none_or(|draft| draft.id >= mark)
            && self.pending.front().is_none_or(|write| write.id >= mark)
    }

    pub(super) fn has_target(&self, target: &TargetKey) -> bool {
        self.targets().any(|key| key == target)
    }

    /// Returns the target of each write.
    pub(super) fn targets(&self) -> impl Iterator<Item = &TargetKey> {
        let drafts = self.drafts.iter().map(|draft| draft.target_key());
        drafts.chain(self.pending.iter().map(|write| &write.target.key))
    }
}

impl Draft {
    pub fn target_key(&self) -> &TargetKey {
        &self.target.key
    }

    /// Returns the changes of a window. A snapshot has none.
    pub fn entries(&self) -> &[Delivery] {
        match &self.kind {
            DraftKind::Window { entries, .. } => entries,
            DraftKind::Resync(_) => &[],
        }
    }

    /// Returns the number of objects that it holds.
    pub fn len(&self) -> usize {
        match &self.kind {
            DraftKind::Window { entries, .. } => entries.len(),
            DraftKind::Resync(snapshot) => snapshot.objects.len(),
        }
    }

    /// Returns whether it holds no object. A snapshot of an empty collection does not.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the commit author, which is the operator for a snapshot.
    pub fn author(&self) -> Author {
        match &self.kind {
            DraftKind::Window { author, .. } => author.clone(),
            DraftKind::Resync(_) => Author::Operator,
        }
    }

    pub fn source(&self) -> WriteSource {
        match self.kind {
            DraftKind::Window { .. } => WriteSource::Live,
            DraftKind::Resync(_) => WriteSource::Resync,
        }
    }

    /// Returns the types of its objects.
    pub fn types(&self) -> Vec<Arc<ServedType>> {
        match &self.kind {
            DraftKind::Window { entries, .. } => {
                let mut types: Vec<Arc<ServedType>> = Vec::new();
                for served in entries.iter().map(|entry| entry.change.served()) {
                    if !types.contains(served) {
                        types.push(Arc::clone(served));
                    }
                }
                types
            }
            DraftKind::Resync(snapshot) => vec![Arc::clone(&snapshot.served)],
        }
    }

    /// Returns the collections that it brings changes of.
    pub fn collections(&self) -> Vec<Collection> {
        match &self.kind {
            DraftKind::Window { entries, .. } => {
                let mut all: Vec<_> = entries
                    .iter()
                    .map(|entry| entry.collection.clone())
                    .collect();
                all.sort();
                all.dedup();
                all
            }
            DraftKind::Resync(snapshot) => vec![snapshot.collection.clone()],
        }
    }
}

impl BranchState {
    /// Queues a snapshot. It closes the windows with its objects, so that earlier changes are planned first.
    pub(super) fn take_snapshot(&mut self, now: Now, snapshot: Snapshot) {
        if let Some(target) = self.targets.get_mut(&snapshot.target) {
            target.take_states(&snapshot);
        }
        // The checkpoint moves on while the snapshot is parked.
        if !snapshot.has_complete_history
            && let Some(target) = self.targets.get_mut(&snapshot.target)
        {
            target.snapshots.allow(&snapshot.collection, Writable::All);
        }
        let step = self.step_time.monotonic;
        if let Some(snapshot) = self.applies.park_snapshot(step, snapshot) {
            self.queue_snapshot(now, snapshot);
        }
    }

    pub(super) fn queue_snapshot(&mut self, now: Now, mut snapshot: Snapshot) {
        self.close_windows_if(now, |window| window.precedes(&snapshot));
        self.gaps.carry_over(&mut snapshot);
        let replayed = self.recovery.forget_seen(&snapshot);
        if let Some(target) = self.targets.get_mut(&snapshot.target) {
            target.replayed.extend(replayed);
        }
        self.supersede_removals(&snapshot);
        let Some(target) = self.targets.config(&snapshot.target) else {
            return;
        };
        let writable = self.targets.note_queued(&snapshot);
        if target.suspended {
            self.targets
                .request_snapshots(&snapshot.target, [snapshot.collection], &Writable::All);
            return;
        }
        let bytes = snapshot.size() + self.settings.item_charge * (1 + snapshot.objects.len());
        let mut base = self
            .applies
            .snapshot_base(self.step_time.monotonic, &snapshot, writable);
        if let Some((base, state)) = base.as_mut().zip(self.targets.get(&snapshot.target)) {
            base.overwritten
                .extend(self.ledger.overwritten(&snapshot.target));
            base.retried = state.retried_edits(&snapshot.collection);
        }
        if let Some(base) = base
            .as_mut()
            .filter(|_| self.has_withheld_deletion(&snapshot))
        {
            // A sweep removes only what an inventory has.
            base.inventories.clear();
        }
        let kind = DraftKind::Resync(snapshot);
        let id = self.writes.new_id();
        self.writes.drafts.push_back(Arc::new(Draft {
            id,
            target,
            closed_at: now,
            kind,
            numbers: Numbers::default(),
            base,
            bytes,
        }));
    }

    /// Returns whether a sweep would carry out a deletion that was withheld, as in a namespace that exists again.
    fn has_withheld_deletion(&self, snapshot: &Snapshot) -> bool {
        let live = BTreeSet::from_iter(snapshot.objects.iter().map(|it| it.id()));
        let target = self.targets.get(&snapshot.target).into_iter();
        target
            .flat_map(|it| it.record.of_kind(UnwrittenKind::Deletion))
            // The prune limit withholds its removals one by one.
            .filter(|it| {
                it.refusal.code.withholds_deletion()
                    && it.refusal.code != RefusalCode::PruneLimitExceeded
            })
            .filter_map(|entry| entry.refusal.object.as_ref())
            .any(|id| snapshot.collection.holds(id) && !live.contains(id))
    }

    /// Gives accepted changes their outcome, which takes them out of the journal.
    pub(super) fn settle(&mut self, numbers: Numbers, outcome: &Outcome) {
        let settled = self.finish(numbers, outcome);
        self.release(settled);
    }

    /// Reports the outcome of accepted changes, and returns what takes them out of the journal.
    #[must_use]
    pub(super) fn finish(&mut self, numbers: Numbers, outcome: &Outcome) -> Settled {
        for number in numbers.iter() {
            self.removals.forget(number);
            self.unpublished.settle(number);
            // A target that leaves takes its status and views along, so the branch reports what was not written.
            if let Some(report) = self.changes.finish(number, outcome)
                && !matches!(outcome, Outcome::Dropped(_))
                && !self.targets.stays(report.target())
                && report.is_lost()
            {
                let target = report.target().clone();
                self.count_dropped(&target, DropReason::TargetGone, 1);
            }
        }
        Settled {
            numbers,
            how: outcome.settlement(),
        }
    }

    /// Gives the changes or the snapshot of a write their outcome.
    pub(super) fn settle_write(
        &mut self,
        write: WriteId,
        target: &TargetKey,
        numbers: Numbers,
        outcome: &Outcome,
    ) {
        // An edit writes only its own fields, so it cannot undo a later one that has changed nothing.
        let is_empty = matches!(outcome, Outcome::NoCommit { .. });
        if let Some(target) = self.targets.get_mut(target)
            && !(is_empty && target.config.coordination.is_some())
        {
            target.last_written = target.last_written.max(Some(write));
        }

        self.changes.finish_snapshot(write, outcome);
        self.settle(numbers, outcome);
    }

    /// Takes saves out of the journal. They have their outcomes in [`Saves`](super::saves::Saves).
    pub(super) fn settle_saves(&mut self, settled: impl IntoIterator<Item = Settled>) {
        settled.into_iter().for_each(|it| self.release(it));
    }

    pub(super) fn release(&mut self, settled: Settled) {
        match self.settled.last_mut() {
            _ if settled.numbers.is_empty() => {}
            Some(last) if last.how == settled.how => last.numbers.extend(&settled.numbers),
            _ => self.settled.push(settled),
        }
    }

    /// Drops accepted changes of a target.
    pub(super) fn let_go(&mut self, target: &TargetKey, numbers: Numbers, why: DropReason) {
        let count = u64::try_from(numbers.iter().count()).unwrap_or(u64::MAX);
        if count == 0 {
            return;
        }
        if matches!(
            why,
            DropReason::TargetGone | DropReason::TargetMissing | DropReason::PushRefused
        ) {
            for number in numbers.iter() {
                self.unpublished.hold_until_snapshot(number);
            }
        }
        self.settle(numbers, &Outcome::Dropped(why));
        self.count_dropped(target, why, count);
    }

    pub(super) fn count_dropped(&mut self, target: &TargetKey, why: DropReason, count: u64) {
        let same = |known: &&mut Dropped| known.why == why && known.target == *target;
        match self.dropped.iter_mut().find(same) {
            Some(known) => known.count += count,
            None => self.dropped.push(Dropped {
                target: target.clone(),
                why,
                count,
            }),
        }
    }

    /// Reports the changes that were settled since the last report.
    pub(super) fn report_settled(&mut self, effects: &mut Vec<Effect>) {
        if !self.settled.is_empty() {
            effects.push(Effect::Settle(std::mem::take(&mut self.settled)));
        }
    }

    /// Reports the changes that were dropped in this step.
    pub(super) fn report_dropped(&mut self, effects: &mut Vec<Effect>) {
        for dropped in self.dropped.drain(..) {
            if dropped.why.is_loss() {
                effects.push(Effect::Announce(Box::new(Occurrence::Dropped {
                    branch: self.identity.key.clone(),
                    dropped: dropped.clone(),
                })));
            }
            effects.push(Effect::Dropped(dropped));
        }
    }
}
