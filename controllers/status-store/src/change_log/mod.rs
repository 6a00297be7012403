//! Publishes the entries of every branch writer's [ledger](crate::ledger), also before a writer runs and after it.
//!
//! Each writer exchanges them through a [`ChangeRecorder`]. `rows` has what is published.

mod rows;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use model::{GitBranchKey, Millis, TargetKey};
use tokio::sync::{mpsc, watch};

use self::rows::Rows;
pub use self::rows::{Liveness, News};
pub use crate::ledger::stored::EncodedEdits;
use crate::ledger::stored::{self, Encoder};
use crate::ledger::{EditId, Entry, Ledger, ProposalEvent, Update};

/// The log of a process. Clones share it.
///
/// All branch writers change it under the channel's lock, because they share one memory budget.
#[derive(Debug, Clone, Default)]
pub struct ChangeLog {
    rows: watch::Sender<Rows>,
    encoder: Arc<Mutex<Encoder>>,
}

/// The reading side of the log.
#[derive(Debug)]
pub struct ChangeReader(watch::Receiver<Rows>);

/// One branch writer's access to the log. Dropping it, also in a crash, ends that writer's pending rows.
#[derive(Debug)]
pub struct ChangeRecorder {
    log: ChangeLog,
    writer: u64,
    /// The branch, if it has pull requests.
    proposed_on: Option<Arc<GitBranchKey>>,
    /// How often the log had been restored at the last exchange.
    restores: Option<u64>,
}

impl ChangeLog {
    /// Notes that a GitTarget exists. Other targets have only pending rows.
    pub fn add_target(&self, target: &TargetKey) {
        self.rows.send_modify(|rows| rows.add_target(target));
    }

    /// Removes the rows of a deleted GitTarget.
    pub fn remove_target(&self, target: &TargetKey) {
        self.rows.send_modify(|rows| rows.remove_target(target));
    }

    /// Returns a recorder. `writer` must differ from that of every earlier one.
    pub fn recorder(&self, writer: u64, proposed_on: Option<GitBranchKey>) -> ChangeRecorder {
        ChangeRecorder {
            log: self.clone(),
            writer,
            proposed_on: proposed_on.map(Arc::new),
            restores: None,
        }
    }

    /// Returns every later report, also those that are not listed, and the events of pull requests. There is one
    /// subscriber, which must keep reading.
    pub fn subscribe(&self) -> mpsc::UnboundedReceiver<News> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.rows.send_modify(|rows| rows.subscriber = Some(sender));
        receiver
    }

    /// Returns what editors have to hear of their edits, to a subscriber of its own.
    pub(crate) fn subscribe_to_edits(&self) -> mpsc::UnboundedReceiver<Update> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.rows
            .send_modify(|rows| rows.edit_subscriber = Some(sender));
        receiver
    }

    /// Returns the records of the recent edits, for [`restore_edits`](Self::restore_edits).
    pub fn encode_edits(&self, now: Millis) -> EncodedEdits {
        let listed = self.rows.borrow().entries.listed();
        let mut encoder = self.encoder.lock().unwrap_or_else(PoisonError::into_inner);
        encoder.encode(listed.into_values().flatten().collect(), now)
    }

    /// Lists the edits that an earlier process has stored, of each the latest record. They are no news, so no subscriber
    /// gets them. Returns how many records cannot be read.
    pub fn restore_edits(&self, records: &[impl AsRef<[u8]>]) -> usize {
        let decoded = records.iter().filter_map(|it| stored::decode(it.as_ref()));
        let mut entries = Vec::from_iter(decoded);
        let unreadable = records.len() - entries.len();

        entries.sort_by_key(|entry| entry.revision);
        let latest = BTreeMap::from_iter(entries.into_iter().map(|it| (it.id.clone(), it)));
        self.rows
            .send_modify(|rows| rows.restore(latest.into_values()));
        unreadable
    }

    /// Lists edits that an earlier process has stored elsewhere, unless their records are known.
    pub fn add_missing(&self, mut entries: Vec<Entry>) {
        self.rows.send_if_modified(|rows| {
            entries.retain(|entry| rows.entries.get(&entry.id).is_none());
            let has_any = !entries.is_empty();
            if has_any {
                rows.restore(entries.into_iter());
            }
            has_any
        });
    }

    /// Takes what `spec.keepLive` knows about a listed edit.
    pub fn set_liveness(&self, id: &EditId, liveness: Option<Liveness>) {
        self.rows
            .send_modify(|rows| rows.set_liveness(id, liveness));
    }

    pub fn reader(&self) -> ChangeReader {
        ChangeReader(self.rows.subscribe())
    }
}

impl ChangeReader {
    /// Returns the rows of each target, oldest first. An unchanged row keeps its address.
    pub fn now(&self) -> BTreeMap<TargetKey, Vec<Arc<Entry>>> {
        self.0.borrow().entries.listed()
    }

    /// Waits until the rows may have changed. Returns `false` once the log is dropped.
    pub async fn changed(&mut self) -> bool {
        self.0.changed().await.is_ok()
    }
}

impl ChangeRecorder {
    /// Gives a ledger what earlier writers have known of its targets, and publishes its updates. Returns those.
    pub fn exchange(&mut self, ledger: &mut Ledger) -> Vec<Update> {
        ledger.propose_on(self.proposed_on.clone());
        let mut updates = Vec::new();
        self.log.rows.send_if_modified(|rows| {
            let was_restored = self.restores.replace(rows.restores) != Some(rows.restores);
            ledger.adopt(&rows.entries, was_restored);
            rows.released
                .retain(|id, rollout| !ledger.note_release(id, *rollout));
            updates = ledger.take_updates();
            for update in &updates {
                rows.publish(self.writer, update);
            }
            !updates.is_empty()
        });
        updates
    }

    /// Tells the subscriber of a commit that has removed overrides.
    pub fn note_cleanup(
        &self,
        target: &TargetKey,
        commit: &model::CommitId,
        overrides: &[model::overrides::Override],
    ) {
        let news = || News::Cleanup(target.clone(), commit.clone(), overrides.to_vec());
        self.log.rows.borrow().tell(news);
    }

    /// Applies an event to the commits that were recorded for this branch, also by earlier writers.
    pub fn follow(&mut self, ledger: &mut Ledger, event: &ProposalEvent) {
        let Some(branch) = self.proposed_on.clone() else {
            return;
        };
        self.exchange(ledger);
        let news = || News::Proposal(GitBranchKey::clone(&branch), event.clone());
        self.log.rows.borrow().tell(news);
        ledger.follow(event);
        self.exchange(ledger);
    }
}

impl Drop for ChangeRecorder {
    fn drop(&mut self) {
        self.log
            .rows
            .send_modify(|rows| rows.interrupt(self.writer));
    }
}
