//! A store that all replicas reach, so that a new leader publishes the accepted writes of the previous one.
//!
//! It has the unsettled records of each branch by name, and a token: a random id of their writer and the number of its
//! last update. Every update is conditional on the token, so it fails after a takeover, a data loss and a rollback. To
//! rewrite a journal, a writer reads the token, checks that it holds the Lease, and swaps in its own. A former leader
//! fails either that check or the swap, however long it was paused in between.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use model::Uid;

use super::{EncodedRecord, JournalError, RecordId, Store, Summary, Update};
use crate::cycle::Fence;

const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Records by name. Each starts with its kind.
pub type Records = BTreeMap<String, EncodedRecord>;

/// A failure of the store, with its address and the cause.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct StoreError(pub String);

/// An atomic change of one journal.
#[derive(Debug, Default)]
pub struct ExternalUpdate {
    /// The token that the journal must have; empty if it must not exist.
    pub expected: String,
    /// The token that it has afterwards.
    pub writer: String,
    /// Whether all existing records are removed first.
    pub replace: bool,
    /// Records to add.
    pub put: Records,
    /// Names of records to remove, after those were added.
    pub remove: Vec<String>,
}

/// Stores one journal per `GitBranch` UID. Calls block, for a limited time.
pub trait ExternalStore: Send + Sync + 'static {
    /// Returns the token of the journal's writer; empty if there is no journal.
    ///
    /// # Errors
    /// Fails if the store does not answer.
    fn writer(&self, branch: &Uid) -> Result<String, StoreError>;

    /// Returns all records.
    ///
    /// # Errors
    /// Fails if the store does not answer.
    fn records(&self, branch: &Uid) -> Result<Records, StoreError>;

    /// Applies the update, or returns `false` if the journal has another token than the expected one.
    ///
    /// # Errors
    /// Fails if the store does not confirm; the update may have been applied.
    fn update(&self, branch: &Uid, update: &ExternalUpdate) -> Result<bool, StoreError>;

    /// Deletes the journal.
    ///
    /// # Errors
    /// Fails if the store does not confirm.
    fn delete(&self, branch: &Uid) -> Result<(), StoreError>;
}

/// The journals of all branches.
#[derive(Clone)]
pub struct ExternalJournals {
    /// Where they are kept.
    pub store: Arc<dyn ExternalStore>,
    /// Tells whether this process holds the Lease.
    pub fence: Arc<dyn Fence>,
    /// How long a new writer tries to read its journal before it goes on without the previous writer's records.
    pub recovery_timeout: Duration,
}

impl ExternalJournals {
    /// Returns the store of a branch, without any I/O.
    pub fn open(&self, branch: &Uid) -> Box<dyn Store> {
        Box::new(BranchStore {
            journals: self.clone(),
            branch: branch.clone(),
            writer: rand::random(),
        })
    }

    /// Deletes the journal of a branch that has no writer, and returns how many changes were not settled.
    ///
    /// # Errors
    /// Fails if the store does, or this process does not hold the Lease.
    pub fn delete(&self, branch: &Uid) -> Result<u64, JournalError> {
        let records = self.store.records(branch)?;
        if !self.fence.allows_push() {
            return Err(JournalError::Fenced);
        }
        self.store.delete(branch)?;
        Ok(Summary::of(records.into_values().collect()).unsettled)
    }
}

/// The journal of one branch in a [`ExternalStore`].
struct BranchStore {
    journals: ExternalJournals,
    branch: Uid,
    writer: u128,
}

impl BranchStore {
    fn token(&self, number: u64) -> String {
        format!("{:032x}-{number}", self.writer)
    }

    fn translate(&self, update: &Update) -> ExternalUpdate {
        let added = update.added.iter();
        ExternalUpdate {
            expected: self.token(update.number - 1),
            writer: self.token(update.number),
            replace: false,
            put: added
                .map(|(id, record)| (name(*id), record.clone()))
                .collect(),
            remove: update.removed.iter().copied().map(name).collect(),
        }
    }

    /// Applies the update whatever the token is, provided that this process holds the Lease.
    fn take_over(&self, mut update: ExternalUpdate) -> Result<(), JournalError> {
        let ExternalJournals { store, fence, .. } = &self.journals;
        loop {
            update.expected = store.writer(&self.branch)?;
            if !fence.allows_push() {
                return Err(JournalError::Fenced);
            }
            if store.update(&self.branch, &update)? {
                return Ok(());
            }
        }
    }

    /// Shuts the previous writer out before reading, so that it acknowledges nothing that is not read.
    fn read(&self) -> Result<Records, JournalError> {
        let update = ExternalUpdate {
            writer: self.token(0),
            ..ExternalUpdate::default()
        };
        match self.take_over(update) {
            Ok(()) | Err(JournalError::Fenced) => Ok(self.journals.store.records(&self.branch)?),
            Err(error) => Err(error),
        }
    }
}

impl Store for BranchStore {
    fn load(&mut self, _: &mut Vec<String>) -> Result<Vec<EncodedRecord>, JournalError> {
        let deadline = Instant::now() + self.journals.recovery_timeout;
        loop {
            match self.read() {
                Err(_) if Instant::now() < deadline => std::thread::sleep(RETRY_DELAY),
                read => return Ok(read?.into_values().collect()),
            }
        }
    }

    fn append(&mut self, update: &Update) -> Result<bool, JournalError> {
        let update = self.translate(update);
        Ok(self.journals.store.update(&self.branch, &update)?)
    }

    fn rewrite(&mut self, update: &Update) -> Result<(), JournalError> {
        self.take_over(ExternalUpdate {
            replace: true,
            ..self.translate(update)
        })
    }
}

/// Names sort in the order of their numbers.
fn name(id: RecordId) -> String {
    match id {
        RecordId::Header => "header".to_owned(),
        RecordId::Write(number) => format!("write-{:020}", number.0),
        RecordId::Sent(index) => format!("sent-{index:020}"),
    }
}
