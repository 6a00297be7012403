//! The write-ahead log that keeps every accepted write on disk until it is published or refused.
//!
//! The journal stores what neither the local store nor a cluster replay can restore: the author of each change, and
//! which commits were in flight when the process ended. It makes no decisions. The shell appends an [`Entry`] before
//! acknowledging a write, before sending the first byte of a pack, and when a write is settled. After a restart, the
//! state machine receives the result of [`Journal::recover`].
//!
//! Snapshots are not journaled: a restarted watch delivers a newer one, and their author is the operator.
//!
//! `frame` handles record framing and damage, `entry` encodes records and encrypts sensitive content,
//! [`file`](mod@file) is the on-disk implementation, and [`shared`] the one for a store that all replicas reach.

mod entry;
pub mod file;
mod frame;
pub mod shared;
#[cfg(test)]
mod tests;

use std::io;
use std::path::PathBuf;

use machine::save::AcceptedSave;
use model::{Delivery, FolderPath, Millis};

pub use file::{FileJournal, Left, Owner};
pub use machine::journal::*;
pub use shared::SharedJournals;
pub use sops::JournalKey;

/// Stores accepted writes until they are settled. Owned exclusively by one writer.
pub trait Journal: Send + 'static {
    /// Reads the unsettled writes of a previous writer and prepares for appending. Called once, before other methods.
    fn recover(&mut self) -> Recovered;

    /// Appends the entries in order. With [`Durability::Synced`] they survive a system crash once this returns.
    ///
    /// # Errors
    /// Fails if they may not be durable. Nothing can be appended until [`repair`](Self::repair) succeeds.
    fn append(
        &mut self,
        entries: &[Entry<'_>],
        durability: Durability,
    ) -> Result<Appended, JournalError>;

    /// Remembers the pushes and settlements among entries that could not be appended, until [`repair`](Self::repair)
    /// succeeds. Settled writes are removed at once if that needs no disk space, so that a later writer cannot publish
    /// them again over newer changes that were never journaled.
    fn note_unwritten(&mut self, entries: &[Entry<'_>]);

    /// Restores a failed or removed journal, keeping the unsettled writes that are still readable.
    ///
    /// # Errors
    /// Fails while the cause persists.
    fn repair(&mut self) -> Result<(), JournalError>;

    /// Compacts the journal once enough records are settled.
    ///
    /// # Errors
    /// Fails as [`append`](Self::append) does.
    fn tidy(&mut self) -> Result<(), JournalError>;
}

/// A record to append.
#[derive(Debug, Clone)]
pub enum Entry<'a> {
    /// A write is accepted.
    Accepted {
        number: DeliveryNumber,
        /// The folder that its target had at that moment, if it was known.
        folder: Option<FolderPath>,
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

/// Durability of appended entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Durability {
    /// They survive a system crash.
    Synced,
    /// They survive a process crash.
    Written,
}

/// Counts from one append.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Appended {
    /// Accepted writes that were journaled.
    pub kept: u64,
    /// Accepted writes of sensitive objects that were skipped for lack of an encryption key.
    pub unkeyed: u64,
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
    /// The error that prevents appending, if any.
    pub trouble: Option<JournalError>,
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
    /// The file was removed while in use.
    #[error("{} was removed while it was in use", path.display())]
    Vanished { path: PathBuf },
    /// The directory was removed, and another process has started a journal in the new one.
    #[error(
        "another process writes {}: give each operator its own data directory",
        path.display()
    )]
    Taken { path: PathBuf },
    /// The shared store failed.
    #[error(transparent)]
    Store(#[from] shared::StoreError),
    /// The shared journal belongs to the leader, which this process may no longer be.
    #[error("cannot take over the shared journal: this process does not hold the Lease")]
    Fenced,
    /// An earlier failure has not been repaired.
    #[error("{} is not open", path.display())]
    Closed { path: PathBuf },
}
