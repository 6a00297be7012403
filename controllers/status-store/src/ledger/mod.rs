//! The ledger: one record for each edited field, with its result in Git and in the cluster.
//!
//! The state machine of a branch writer owns it, and is its only writer. The [change log](crate::change_log) publishes
//! its entries. [`entry`] and [`field`] have the types, [`live`] decides what later writes have done, [`result`] says
//! where an edit is, [`entries`] bounds them, and [`stored`] encodes them for the next process. [`notes`] and
//! [`awaited`] answer the branch writer's questions about unwritten and about reverted edits.
//!
//! The ledger explains, and never permits a write: it may drop any entry that Git has refused or an applier has applied.

mod awaited;
mod entries;
mod entry;
mod field;
mod live;
mod notes;
mod proposal;
mod result;
pub(crate) mod stored;
mod version_1;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::keep_live::DigestKey;
use model::{CommitId, GitBranchKey, Operation, ResourceId, TargetKey};

use self::awaited::AwaitedFields;
pub use self::awaited::Unreturned;
pub(crate) use self::entries::{Entries, Holder};
pub(crate) use self::entry::Stage;
pub use self::entry::{ChangeSubject, EditId, EditReport, Entry};
pub use self::field::{
    Commit, Digests, FieldEdit, Held, InGit, Kept, Live, Mask, Rollout, Tracking,
};
pub use self::live::Write;
pub use self::notes::{Fate, NotedField, Place, Reported};
pub use self::proposal::{ProposalEvent, ProposalState, ProposedCommit};
pub use self::result::{ChangeState, EditResult, Whereabouts};
use crate::cause::is_unplaced;

/// The recent changes of the targets of one branch.
#[derive(Debug, Clone)]
pub struct Ledger {
    entries: Entries,
    awaited: AwaitedFields,
    /// What the change log has not taken yet.
    updates: BTreeMap<EditId, Update>,
    key: Option<DigestKey>,
    /// The branch, if it has pull requests.
    proposed_on: Option<Arc<GitBranchKey>>,
    targets: BTreeSet<TargetKey>,
    /// Those of them whose earlier entries it has not got yet.
    new_targets: BTreeSet<TargetKey>,
    /// Whether a commit has come to the branch since the last rollouts were noted.
    has_new_commits: bool,
}

/// The latest state of an entry that has changed.
#[derive(Debug, Clone)]
pub struct Update {
    pub entry: Arc<Entry>,
    pub topics: BTreeSet<Topic>,
}

/// Why somebody besides the views has to hear of an update.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// The branch writer has accepted it, holds it, or has finished it. That may repeat what was known.
    Reported,
    /// It has another result in Git, its pull request has moved, or its applier has begun to fail.
    Progress,
    /// The applier has taken a field out of the cluster that is on its way through Git, or in it.
    Reverted,
    /// It is an applier's write, another target takes it, or it repeats a change without an entry. It is not listed.
    Ignored,
}

impl Default for Ledger {
    fn default() -> Self {
        Self {
            entries: Entries::new(Holder::Ledger),
            awaited: AwaitedFields::default(),
            updates: BTreeMap::new(),
            key: None,
            proposed_on: None,
            targets: BTreeSet::new(),
            new_targets: BTreeSet::new(),
            has_new_commits: false,
        }
    }
}

impl Ledger {
    /// Takes the key with which masked values are compared. Without one they are unknown.
    pub fn use_key(&mut self, key: DigestKey) {
        self.key = Some(key);
    }

    pub fn has_key(&self) -> bool {
        self.key.is_some()
    }

    pub fn digests<'a>(&'a self, object: &'a ResourceId) -> Digests<'a> {
        Digests {
            key: self.key.as_ref(),
            object,
        }
    }

    /// Describes a commit that was just pushed.
    pub fn commit(&self, id: CommitId) -> Commit {
        Commit {
            id,
            proposal: self.proposed_on.clone().map(ProposedCommit::on),
            rollout: None,
            tip: None,
        }
    }

    pub fn get(&self, id: &EditId) -> Option<&Arc<Entry>> {
        self.entries.get(id)
    }

    /// Returns the entries of an object, oldest first.
    pub fn of_object<'a>(
        &'a self,
        target: &'a TargetKey,
        object: &'a ResourceId,
    ) -> impl Iterator<Item = &'a Arc<Entry>> {
        self.entries.of_object(target, object)
    }

    /// Takes a target that comes to the branch, also again. It may have entries from elsewhere.
    pub fn add_target(&mut self, target: &TargetKey) {
        self.targets.insert(target.clone());
        self.new_targets.insert(target.clone());
    }

    /// Takes an edit, or the results of its plan. A repeat of it never takes a result back.
    pub fn record(&mut self, reported: Entry) {
        if !self.targets.contains(&reported.id.target) {
            self.add_target(&reported.id.target);
        }
        let Some(known) = self.entries.get(&reported.id) else {
            return self.put(reported, &[Topic::Reported, Topic::Progress]);
        };
        let is_news = reported.stage() > known.stage() || known.stage() == Stage::Pending;
        match is_news {
            true => self.put(
                reported.completed_by(known).reported_as(known),
                &[Topic::Reported, Topic::Progress],
            ),
            false => self.put(Entry::clone(known), &[Topic::Reported]),
        }
    }

    /// Takes a change that has turned out to be no edit of its target.
    pub fn ignore(&mut self, entry: Entry) {
        let known = self.entries.get(&entry.id);
        if known.is_none_or(|known| known.stage() <= Stage::Pending) {
            self.entries.remove(&entry.id);
            let update = Update {
                entry: Arc::new(entry),
                topics: [Topic::Ignored].into(),
            };
            self.updates.insert(update.entry.id.clone(), update);
        }
    }

    /// Takes a write of an object, which may end the earlier edits of its fields or bring them back.
    pub fn note_write(&mut self, write: Write<'_>) {
        let before = Vec::from_iter(self.of_object(write.target, write.object).cloned());
        for entry in live::after_write(&before, write, self.digests(write.object)) {
            let known = self.entries.get(&entry.id).into_iter();
            let mut fields = known.flat_map(|known| &known.fields).zip(&entry.fields);
            let is_reverted = fields.any(|(before, after)| after.was_just_reverted(before));
            if entry.fields.iter().any(|it| it.live == Live::Reverted) {
                self.awaited.note_revert(&entry.id);
            }
            self.put(entry, is_reverted.then_some(Topic::Reverted).as_slice());
        }
        if let Some(state) = write.state {
            self.end_restores((write.target, write.object), state);
        }
    }

    /// Returns the objects of a target that have entries.
    pub fn objects_of(&self, target: &TargetKey) -> BTreeSet<&ResourceId> {
        let ids = self.entries.iter().map(|entry| &entry.id);
        let own = ids.filter(|id| id.target == *target);
        own.filter_map(EditId::object).collect()
    }

    /// Gives the commit of an object's new document to its earlier changes, which had found no place.
    pub fn note_new_document(&mut self, target: &TargetKey, object: &ResourceId, id: &CommitId) {
        let mut entries = Vec::from_iter(self.of_object(target, object).cloned());
        // Those before a deletion belong to an earlier object of that name.
        let is_deletion = |it: &Arc<Entry>| it.id.operation() == Some(Operation::Delete);
        let first = entries.iter().rposition(is_deletion).map_or(0, |at| at + 1);
        for entry in entries.split_off(first) {
            let has_no_place = entry.cause().is_some_and(|it| is_unplaced(&it.reason));
            if has_no_place && !entry.is_pending() && !entry.is_placeholder {
                let mut entry = Arc::unwrap_or_clone(entry);
                for field in &mut entry.fields {
                    field.git = InGit::Committed(self.commit(id.clone()));
                }
                self.put(entry, &[]);
            }
        }
    }

    /// Lets `advance` say how far the commit of each edit has come that is not known to be deployed. Unless an applier
    /// or the branch `has_moved`, that is needed only for a new commit.
    pub fn note_rollouts(&mut self, has_moved: bool, advance: impl Fn(&Entry, &mut Commit)) {
        if !has_moved && !self.has_new_commits {
            return;
        }
        self.change_commits(|entry, commit| {
            let before = commit.rollout;
            if entry.edit.is_some() && commit.is_deployable() && before != Some(Rollout::Done) {
                advance(entry, commit);
            }
            commit.rollout != before && commit.rollout == Some(Rollout::Failed)
        });
        self.has_new_commits = false;
    }

    /// Takes the run of a HelmRelease with the commit of an edit. Returns whether it has that edit.
    pub(crate) fn note_release(&mut self, id: &EditId, rollout: Rollout) -> bool {
        let Some(mut entry) = self.entries.get(id).map(|entry| Entry::clone(entry)) else {
            return false;
        };
        for commit in entry.commits_mut() {
            commit.rollout = Some(rollout);
        }
        // The change log has published that already.
        self.insert(entry);
        true
    }

    /// Applies an event of the branch's pull request to its commits.
    pub(crate) fn follow(&mut self, event: &ProposalEvent) {
        let Some(branch) = self.proposed_on.clone() else {
            return;
        };
        self.change_commits(|_, commit| {
            let after = |before: ProposedCommit| before.after(&branch, event, &commit.id);
            commit.proposal = commit.proposal.take().map(after);
            true
        });
    }

    /// `change` returns whether an editor has to hear of what it has changed.
    fn change_commits(&mut self, change: impl Fn(&Entry, &mut Commit) -> bool) {
        let mut changed = Vec::new();
        for entry in self.entries.iter() {
            let Some(before) = entry.commit() else {
                continue;
            };
            let mut commit = before.clone();
            let is_news = change(entry, &mut commit);
            if commit != *before {
                let mut entry = Entry::clone(entry);
                entry.commits_mut().for_each(|own| own.clone_from(&commit));
                changed.push((entry, is_news.then_some(Topic::Progress)));
            }
        }
        for (entry, topic) in changed {
            self.put(entry, topic.as_slice());
        }
    }

    /// Returns the entries that have changed since the last call. Those of one object come oldest first.
    pub fn take_updates(&mut self) -> Vec<Update> {
        std::mem::take(&mut self.updates).into_values().collect()
    }

    pub(crate) fn propose_on(&mut self, branch: Option<Arc<GitBranchKey>>) {
        self.proposed_on = branch;
    }

    /// Takes what an earlier writer or process has known of the new targets, or of all if the log was `restored`.
    pub(crate) fn adopt(&mut self, published: &Entries, was_restored: bool) {
        let new_targets = std::mem::take(&mut self.new_targets);
        if new_targets.is_empty() && !was_restored {
            return;
        }
        // The log has dropped those of a GitTarget that was deleted.
        self.entries.retain(|entry| {
            !new_targets.contains(&entry.id.target)
                || entry.is_pending()
                || published.get(&entry.id).is_some()
                || self.updates.contains_key(&entry.id)
        });

        let branch = self.proposed_on.clone();
        for earlier in published.iter() {
            let target = &earlier.id.target;
            let proposal = earlier.commit().and_then(|it| it.proposal.as_ref());
            let is_proposed_here = proposal
                .zip(branch.as_deref())
                .is_some_and(|(proposal, branch)| proposal.is_open_on(branch));
            if new_targets.contains(target)
                || (was_restored && (self.targets.contains(target) || is_proposed_here))
            {
                self.adopt_one(earlier);
            }
        }
    }

    fn adopt_one(&mut self, earlier: &Arc<Entry>) {
        let mut adopted = Entry::clone(earlier);
        self.has_new_commits = true;
        adopted.kept_until = None;
        adopted.commits_mut().for_each(|commit| commit.tip = None);
        let Some(own) = self.entries.get(&earlier.id) else {
            // Another branch writer may still finish a pending one.
            self.insert(adopted.interrupted());
            return;
        };
        match adopted.stage() >= own.stage().max(Stage::Decided) {
            true => self.put(adopted.completed_by(own).reported_as(own), &[]),
            false => {
                let own = Entry::clone(own).completed_by(&adopted);
                self.put(own.reported_as(&adopted), &[]);
            }
        }
    }

    fn put(&mut self, entry: Entry, topics: &[Topic]) {
        self.has_new_commits |= entry.edit.is_some() && entry.commit().is_some();
        let entry = self.insert(entry);
        if entry.is_placeholder {
            return;
        }
        let earlier = self.updates.remove(&entry.id).into_iter();
        let earlier = earlier.flat_map(|update| update.topics);
        let topics = earlier
            .filter(|topic| *topic != Topic::Ignored)
            .chain(topics.iter().copied());
        let update = Update {
            entry,
            topics: topics.collect(),
        };
        self.updates.insert(update.entry.id.clone(), update);
    }

    fn insert(&mut self, mut entry: Entry) -> Arc<Entry> {
        entry.is_awaited = self.awaited.has(&entry.id);
        let entry = Arc::new(entry);
        self.entries.insert(Arc::clone(&entry));
        entry
    }
}

impl FieldEdit {
    /// A release that replaces a deployed value has reverted nothing.
    fn was_just_reverted(&self, before: &Self) -> bool {
        let is_taken_out = match self.live {
            Live::Reverted => true,
            Live::Overwritten => !self.git.is_deployed() && self.git != InGit::Unchanged,
            Live::Edited | Live::Undone | Live::Replaced => false,
        };
        before.live == Live::Edited && is_taken_out && !self.git.is_refused()
    }
}
