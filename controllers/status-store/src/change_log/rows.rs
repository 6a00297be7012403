//! The published entries, and who hears of their changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::overrides::Override;
use model::{CommitId, GitBranchKey, Millis, TargetKey};
use tokio::sync::mpsc;

use crate::ledger::{EditId, Entries, Entry, Holder, ProposalEvent, Rollout, Stage, Topic, Update};

/// What the subscriber of the log gets.
#[derive(Debug, Clone)]
pub enum News {
    /// A report of a branch writer.
    Change(Arc<Entry>),
    /// A change that is no edit of its target, such as an applier's write.
    Ignored(Arc<Entry>),
    /// It concerns every commit of the branch, also those that have no row any more.
    Proposal(GitBranchKey, ProposalEvent),
    /// A commit has removed overrides. It is no change of an object, so it gets no row.
    Cleanup(TargetKey, CommitId, Vec<Override>),
}

/// What only `spec.keepLive` knows about an edit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Liveness {
    /// No applier reverts it before this wall time, unless Git changes its fields.
    KeptUntil(Millis),
    /// Its HelmRelease, which names no commit, has had a run with it.
    Released(Rollout),
}

#[derive(Debug)]
pub(super) struct Rows {
    pub(super) entries: Entries,
    /// Other targets have only pending rows.
    existing: BTreeSet<TargetKey>,
    /// The writer of each pending change.
    writers: BTreeMap<EditId, u64>,
    /// Until when each edit is kept live. The keeper may know that before the edit has its row.
    kept: BTreeMap<EditId, Millis>,
    /// The runs of HelmReleases that no ledger has taken yet.
    pub(super) released: BTreeMap<EditId, Rollout>,
    /// How often stored records were added.
    pub(super) restores: u64,
    pub(super) subscriber: Option<mpsc::UnboundedSender<News>>,
    pub(super) edit_subscriber: Option<mpsc::UnboundedSender<Update>>,
}

impl Default for Rows {
    fn default() -> Self {
        Self {
            entries: Entries::new(Holder::ChangeLog),
            existing: BTreeSet::new(),
            writers: BTreeMap::new(),
            kept: BTreeMap::new(),
            released: BTreeMap::new(),
            restores: 0,
            subscriber: None,
            edit_subscriber: None,
        }
    }
}

impl Rows {
    pub(super) fn add_target(&mut self, target: &TargetKey) {
        self.existing.insert(target.clone());
    }

    pub(super) fn remove_target(&mut self, target: &TargetKey) {
        self.existing.remove(target);
        self.entries.retain(|entry| entry.id.target != *target);
    }

    pub(super) fn publish(&mut self, writer: u64, update: &Update) {
        let (entry, topics) = (&update.entry, &update.topics);
        let is_ignored = topics.contains(&Topic::Ignored);
        match entry.is_pending() && !is_ignored {
            true => self.writers.insert(entry.id.clone(), writer),
            false => self.writers.remove(&entry.id),
        };
        if is_ignored {
            self.tell(|| News::Ignored(Arc::clone(entry)));
            let known = self.entries.get(&entry.id);
            if known.is_some_and(|known| known.stage() <= Stage::Pending) {
                self.entries.remove(&entry.id);
            }
            return;
        }

        if topics.contains(&Topic::Reported) {
            self.tell(|| News::Change(Arc::clone(entry)));
        }
        if topics.contains(&Topic::Progress) || topics.contains(&Topic::Reverted) {
            self.tell_editor(update.clone());
        }
        let entry = match self.entries.get(&entry.id) {
            Some(known) if known.stage() > entry.stage() => Entry::clone(known).completed_by(entry),
            Some(known) => Entry::clone(entry).completed_by(known),
            None => Entry::clone(entry),
        };
        self.list(entry);
    }

    pub(super) fn restore(&mut self, entries: impl Iterator<Item = Entry>) {
        self.restores += 1;
        for stored in entries {
            // The target may not have its branch writer yet.
            self.add_target(&stored.id.target);
            match self.entries.get(&stored.id) {
                None => self.insert(stored),
                Some(own) if own.stage() > stored.stage() => {
                    self.list(Entry::clone(own).completed_by(&stored));
                }
                Some(own) => self.list(stored.completed_by(own)),
            }
        }
    }

    pub(super) fn set_liveness(&mut self, id: &EditId, liveness: Option<Liveness>) {
        match liveness {
            Some(Liveness::KeptUntil(until)) => self.kept.insert(id.clone(), until),
            Some(Liveness::Released(_)) | None => self.kept.remove(id),
        };
        let Some(entry) = self.entries.get(id).map(|entry| Entry::clone(entry)) else {
            return;
        };
        match liveness {
            Some(Liveness::Released(rollout)) => self.note_release(entry, rollout),
            // That is not stored, so the record stays.
            Some(Liveness::KeptUntil(_)) | None => self.insert(entry),
        }
    }

    fn note_release(&mut self, mut entry: Entry, rollout: Rollout) {
        self.released.retain(|id, _| self.entries.get(id).is_some());
        self.released.insert(entry.id.clone(), rollout);
        let is_first = entry.commit().is_some_and(|it| it.rollout.is_none());
        for commit in entry.commits_mut() {
            commit.rollout = Some(rollout);
        }
        if is_first && rollout == Rollout::Failed {
            self.tell_editor(Update {
                entry: Arc::new(entry.clone()),
                topics: [Topic::Progress].into(),
            });
        }
        self.list(entry);
    }

    /// Ends the pending rows of a writer that has stopped.
    pub(super) fn interrupt(&mut self, writer: u64) {
        let own = Vec::from_iter(self.writers.extract_if(.., |_, of| *of == writer));
        for (id, _) in own {
            if let Some(entry) = self.entries.get(&id).filter(|entry| entry.is_pending()) {
                let entry = Entry::clone(entry).interrupted();
                self.tell(|| News::Change(Arc::new(entry.clone())));
                self.list(entry);
            }
        }
    }

    fn list(&mut self, mut entry: Entry) {
        entry.revision += 1;
        // A snapshot is only of interest with its commit.
        let has_row = entry.id.object().is_some() || entry.commit().is_some();
        match has_row && (entry.is_pending() || self.existing.contains(&entry.id.target)) {
            true => self.insert(entry),
            false => self.entries.remove(&entry.id),
        }
    }

    fn insert(&mut self, mut entry: Entry) {
        entry.kept_until = self.kept.get(&entry.id).copied();
        self.entries.insert(Arc::new(entry));
    }

    pub(super) fn tell(&self, news: impl FnOnce() -> News) {
        if let Some(subscriber) = &self.subscriber {
            let _ended = subscriber.send(news());
        }
    }

    fn tell_editor(&self, update: Update) {
        if let Some(subscriber) = self.edit_subscriber.as_ref()
            && update.entry.edit.is_some()
        {
            let _ended = subscriber.send(update);
        }
    }
}
