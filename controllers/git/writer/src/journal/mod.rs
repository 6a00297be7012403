//! The write-ahead log that keeps every accepted write until it is published or refused.
//!
//! The journal keeps what neither the local store nor a cluster replay can restore: the author of each change, and
//! which commits were in flight when the process ended. It makes no decisions. Snapshots are not journaled: a restarted
//! watch delivers a newer one, and their author is the operator.
//!
//! The [`Log`] is in memory, sees every [`Entry`] and cannot fail. A [`Store`] is a copy of it, in a
//! [`file`](mod@file) or [`external`], for all replicas. [`Journal::flush`] sends the store the next numbered [`Update`],
//! and rewrites a store that does not have the previous one. `entry` encodes records and encrypts what may be secret;
//! `frame` delimits them in a file. A [`Backup`] copies the files for the next leader.

mod backup;
mod edit_records;
mod entry;
pub mod external;
pub mod file;
mod frame;
mod log;
pub mod redis;
#[cfg(test)]
mod tests;

use std::io;
use std::path::PathBuf;

use model::{BranchName, Delivery, FolderPath, Millis, RepositoryId, Uid};
use serde::{Deserialize, Serialize};
use status_store::Reader;
use writer_state::save::AcceptedSave;

pub use backup::{Archive, Backup};
pub use edit_records::{EditRecords, LoadedRecords};
pub use external::ExternalJournals;
pub use file::FileStore;
pub use log::{EncodedRecord, Log, RecordId, Summary, Update};
pub use sops::JournalKey;
pub use writer_state::journal::*;

/// A durable copy of one log. Calls block.
pub trait Store: Send + 'static {
    /// Shuts the previous writer out and returns its records in order. Adds a message to `losses` for any damage.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    fn load(&mut self, losses: &mut Vec<String>) -> Result<Vec<EncodedRecord>, JournalError>;

    /// Applies an update on top of the previous one. Returns `false` if the store needs a rewrite instead.
    ///
    /// # Errors
    /// Fails if the update may not be durable.
    fn append(&mut self, update: &Update) -> Result<bool, JournalError>;

    /// Atomically replaces the content with an update that has all records.
    ///
    /// # Errors
    /// Fails if the update may not be durable.
    fn rewrite(&mut self, update: &Update) -> Result<(), JournalError>;

    /// Drops all records of a store that cannot be rewritten, if that is possible.
    fn clear(&mut self) {}

    /// Says why the next writer may lack records, although the store takes every update.
    fn problem(&self) -> Option<String> {
        None
    }
}

/// A log and its store.
pub struct Journal {
    log: Log,
    store: Box<dyn Store>,
    /// Whether the store has confirmed the log's last update.
    is_confirmed: bool,
    /// The newest write that the store is known to have.
    newest_stored: Option<DeliveryNumber>,
}

impl Journal {
    /// Creates a journal that encrypts with the most recently published key. No I/O happens before
    /// [`recover`](Self::recover).
    pub fn new(owner: Owner, key: Reader<Option<JournalKey>>, store: Box<dyn Store>) -> Self {
        Self {
            log: Log::new(owner, key),
            store,
            is_confirmed: false,
            newest_stored: None,
        }
    }

    /// Also replays what its owner has accepted for `parent`, before it proposed its commits to that branch.
    #[must_use]
    pub fn inheriting_from(self, parent: Option<BranchName>) -> Self {
        self.log.inherit_from(parent);
        self
    }

    /// Returns the log. A clone of it stays usable while a flush blocks.
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// Loads the unsettled writes of the previous writer into the log. Call it once, before anything is recorded.
    pub fn recover(&mut self) -> Recovered {
        let mut losses = Vec::new();
        let (records, error) = match self.store.load(&mut losses) {
            Ok(records) => (records, None),
            Err(error) => {
                // They cannot be published later: by then the branch has newer states.
                let loss = "the store cannot be read; a resync restores the state of its writes without their authors";
                losses.push(loss.to_owned());
                (Vec::new(), Some(error))
            }
        };
        let mut recovered = self.log.load(records);
        recovered.losses.extend(losses);
        self.newest_stored = Some(DeliveryNumber(recovered.next.0 - 1));
        recovered.error = error.or_else(|| self.flush().err());
        recovered
    }

    /// Brings the store up to date. Without new entries, this verifies that it still is.
    ///
    /// # Errors
    /// Fails if the store does. The next flush then rewrites it.
    pub fn flush(&mut self) -> Result<(), JournalError> {
        let result = self.write();
        self.is_confirmed = result.is_ok();
        match result {
            Ok(newest) => self.newest_stored = newest,
            // A later writer would publish settled writes again, over newer ones that were never stored.
            Err(_) if !self.log.has_write_up_to(self.newest_stored) => self.store.clear(),
            Err(_) => {}
        }
        result.map(drop)
    }

    /// See [`Store::problem`].
    pub fn problem(&self) -> Option<String> {
        self.store.problem()
    }

    /// Returns the newest write that was stored.
    fn write(&mut self) -> Result<Option<DeliveryNumber>, JournalError> {
        if self.is_confirmed {
            let update = self.log.incremental_update();
            if self.store.append(&update)? {
                return Ok(update.newest);
            }
        }
        let update = self.log.full_update();
        self.store.rewrite(&update).map(|()| update.newest)
    }
}

/// The owner of a journal. Writes of another branch or another provider's repository are never replayed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    /// UID of the `GitBranch`.
    pub uid: Uid,
    /// UID of its `GitProvider`.
    pub provider_uid: Uid,
    pub repository: RepositoryId,
    pub branch: BranchName,
}

/// A fact to record in the log.
#[derive(Debug, Clone)]
pub enum Entry<'a> {
    /// A write is accepted.
    Accepted {
        number: DeliveryNumber,
        /// The folder that its target had at that moment, if it was known.
        folder: Option<FolderPath>,
        /// The last known tip of the branch.
        base: Option<model::CommitId>,
        /// When it arrived, in wall time.
        arrived: Millis,
        delivery: &'a Delivery,
    },
    /// A save is accepted.
    Save(&'a AcceptedSave),
    /// A commit is about to be sent.
    Sent(&'a Sent),
    /// Writes are settled.
    Settled(&'a Settled),
}

/// State recovered from a previous writer's journal.
#[derive(Debug, Default)]
pub struct Recovered {
    /// Accepted writes that are not settled, in order.
    pub deliveries: Vec<RecoveredDelivery>,
    /// Accepted saves that are not settled, in order.
    pub saves: Vec<AcceptedSave>,
    /// Commits that were sent with some of these writes and may or may not have landed, in order.
    pub sent: Vec<Sent>,
    /// The first unused delivery number.
    pub next: DeliveryNumber,
    /// Messages that report lost records and the cause.
    pub losses: Vec<String>,
    /// The error that prevents reading or writing the store, if any.
    pub error: Option<JournalError>,
}

/// A journal failure.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// The disk failed.
    #[error("{action} {} failed: {source}; free space on the disk or repair it", path.display())]
    Disk {
        /// The operation that failed.
        action: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// A disk operation timed out.
    #[error("the disk has not responded for {seconds} s; repair it")]
    Silent {
        /// The timeout in seconds.
        seconds: u64,
    },
    /// The directory was removed, and another process has started a journal in the new one.
    #[error(
        "another process writes {}: give each operator its own data directory",
        path.display()
    )]
    Taken { path: PathBuf },
    /// The external store failed.
    #[error(transparent)]
    Store(#[from] external::StoreError),
    /// The external journal belongs to the leader, which this process may no longer be.
    #[error("cannot take over the shared journal: this process does not hold the Lease")]
    Fenced,
}
