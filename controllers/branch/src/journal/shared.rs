//! A journal in a store that all replicas reach, so that a new leader publishes the accepted writes of the previous one.
//!
//! The store holds the unsettled records of each branch by name, and a random token of their writer. Every update is
//! conditional on that token. To take a journal over, a writer reads the token, checks that it holds the Lease, and
//! swaps in its own. A former leader fails either that check or the swap, however long it was paused in between.
//!
//! The writer keeps a copy of the records, and writes all of them again if the store has failed or lost them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use board::Reader;
use model::Uid;

use super::entry::{self, Record};
use super::{
    Appended, DeliveryNumber, Durability, Entry, Journal, JournalError, JournalKey, Owner,
    Recovered, Sent,
};
use crate::cycle::Fence;

const HEADER: &str = "header";
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// How long a successful update is taken as proof that the store still has the records.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Records by name. Each starts with its kind.
pub type Records = BTreeMap<String, Vec<u8>>;

/// A failure of the store, with its address and the cause.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct StoreError(pub String);

/// An atomic change of one journal.
#[derive(Debug, Default)]
pub struct Update {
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
pub trait SharedStore: Send + Sync + 'static {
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
    fn update(&self, branch: &Uid, update: &Update) -> Result<bool, StoreError>;

    /// Deletes the journal.
    ///
    /// # Errors
    /// Fails if the store does not confirm.
    fn delete(&self, branch: &Uid) -> Result<(), StoreError>;
}

/// The journals of all branches.
#[derive(Clone)]
pub struct SharedJournals {
    /// Where they are kept.
    pub store: Arc<dyn SharedStore>,
    /// Tells whether this process holds the Lease.
    pub fence: Arc<dyn Fence>,
    /// How long a new writer tries to read its journal before it goes on without the previous writer's records.
    pub recovery_timeout: Duration,
}

impl SharedJournals {
    /// Returns the journal of a branch. No I/O happens before [`recover`](Journal::recover).
    pub fn open(&self, owner: Owner, key: Reader<Option<JournalKey>>) -> SharedJournal {
        SharedJournal {
            journals: self.clone(),
            owner,
            key,
            token: None,
            confirmed_at: Instant::now(),
            writes: BTreeMap::new(),
            sent: BTreeMap::new(),
            next_sent: 0,
        }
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
        let records = records.values().map(|record| decode(record, None));
        let changes =
            records.filter(|record| matches!(record, Record::Accepted(_) | Record::Locked(_)));
        Ok(changes.map(|_| 1).sum())
    }
}

/// The journal of one branch in a [`SharedStore`].
pub struct SharedJournal {
    journals: SharedJournals,
    owner: Owner,
    key: Reader<Option<JournalKey>>,
    /// Our token, while the store is known to have the same records as this copy.
    token: Option<String>,
    confirmed_at: Instant,
    /// The unsettled changes and saves, encoded.
    writes: BTreeMap<DeliveryNumber, Vec<u8>>,
    /// The commits that were sent with some of them, in order.
    sent: BTreeMap<u64, Sent>,
    next_sent: u64,
}

impl SharedJournal {
    /// Applies the update under a new token, which also rules out our own updates that timed out and arrive late.
    fn take_over(&self, mut update: Update) -> Result<String, JournalError> {
        let SharedJournals { store, fence, .. } = &self.journals;
        update.writer = format!("{:032x}", rand::random::<u128>());
        loop {
            update.expected = store.writer(&self.owner.uid)?;
            if !fence.allows_push() {
                return Err(JournalError::Fenced);
            }
            if store.update(&self.owner.uid, &update)? {
                return Ok(update.writer);
            }
        }
    }

    /// Shuts the previous writer out before reading, so that it acknowledges nothing that is not read.
    fn read(&self) -> Result<Records, JournalError> {
        let deadline = Instant::now() + self.journals.recovery_timeout;
        loop {
            let read = match self.take_over(Update::default()) {
                Ok(_) | Err(JournalError::Fenced) => Ok(()),
                Err(error) => Err(error),
            };
            match read.and_then(|()| Ok(self.journals.store.records(&self.owner.uid)?)) {
                Err(_) if Instant::now() < deadline => std::thread::sleep(RETRY_DELAY),
                read => return read,
            }
        }
    }

    fn load(&mut self, mut records: Records, recovered: &mut Recovered) {
        let is_ours = match records.remove(HEADER).map(|header| decode(&header, None)) {
            Some(Record::Header(header)) => {
                header.version == entry::VERSION && *header.owner == self.owner
            }
            _ => false,
        };
        if !is_ours && !records.is_empty() {
            let loss =
                "the shared journal has another format, repository or branch; all of it is dropped";
            return recovered.losses.push(loss.to_owned());
        }
        let key = self.key.now();
        for (name, record) in records {
            let number = match decode(&record, key.as_ref().as_ref()) {
                Record::Accepted(delivery) => {
                    let number = delivery.number;
                    recovered.deliveries.push(*delivery);
                    number
                }
                Record::Save(save) => {
                    let number = save.number;
                    recovered.saves.push(save);
                    number
                }
                Record::Sent(sent) => {
                    recovered.next = recovered.next.max(sent.numbers.after_last());
                    self.keep_sent(sent);
                    continue;
                }
                Record::Locked(number) => {
                    recovered.next = recovered.next.max(number.next());
                    recovered.losses.push(format!(
                        "write {} of a sensitive object cannot be decrypted; a resync restores its state without its author",
                        number.0
                    ));
                    continue;
                }
                Record::Header(_) | Record::Settled(_) | Record::Unreadable => {
                    recovered.losses.push(format!(
                        "record {name} of the shared journal cannot be decoded"
                    ));
                    continue;
                }
            };
            recovered.next = recovered.next.max(number.next());
            self.writes.insert(number, record);
        }
        self.forget_sent();
        recovered.sent = self.sent.values().cloned().collect();
    }

    /// Replaces whatever the store has with this copy.
    fn rewrite(&mut self) -> Result<(), JournalError> {
        self.token = None;
        let mut put = Records::from([(HEADER.to_owned(), record(entry::header(&self.owner)))]);
        let writes = self.writes.iter();
        put.extend(writes.map(|(number, record)| (write_name(*number), record.clone())));
        put.extend(
            self.sent
                .iter()
                .filter_map(|(index, sent)| sent_record(*index, sent)),
        );
        let update = Update {
            replace: true,
            put,
            ..Update::default()
        };
        self.token = Some(self.take_over(update)?);
        self.confirmed_at = Instant::now();
        Ok(())
    }

    /// Sends an update that this copy already has. Rewrites the journal if the store has lost it.
    fn send(&mut self, mut update: Update) -> Result<(), JournalError> {
        if let Some(token) = self.token.take() {
            update.expected.clone_from(&token);
            update.writer = token;
            if self.journals.store.update(&self.owner.uid, &update)? {
                self.token = Some(update.writer);
                self.confirmed_at = Instant::now();
                return Ok(());
            }
        }
        self.rewrite()
    }

    /// Applies the entries to this copy and returns the same change for the store. Repeating it changes nothing.
    fn apply(&mut self, entries: &[Entry<'_>]) -> (Update, Appended) {
        let key = self.key.now();
        let (mut update, mut appended) = (Update::default(), Appended::default());
        for entry in entries {
            let number = match entry {
                Entry::Accepted { number, .. } => *number,
                Entry::Save(save) => save.number,
                Entry::Sent(sent) => {
                    if !self.sent.values().any(|known| known == *sent) {
                        let index = self.keep_sent(Sent::clone(sent));
                        update.put.extend(sent_record(index, sent));
                    }
                    continue;
                }
                Entry::Settled(settled) => {
                    let numbers = settled.numbers.iter();
                    let removed = numbers.filter(|number| self.writes.remove(number).is_some());
                    update.remove.extend(removed.map(write_name));
                    continue;
                }
            };
            let Some(encoded) = entry::encode(entry, key.as_ref().as_ref()).map(record) else {
                appended.unkeyed += 1;
                continue;
            };
            appended.kept += u64::from(matches!(entry, Entry::Accepted { .. }));
            update.put.insert(write_name(number), encoded.clone());
            self.writes.insert(number, encoded);
        }
        update.remove.extend(self.forget_sent());
        (update, appended)
    }

    fn keep_sent(&mut self, sent: Sent) -> u64 {
        self.next_sent += 1;
        self.sent.insert(self.next_sent, sent);
        self.next_sent
    }

    /// Forgets the commits whose writes are all settled, and returns the names of their records.
    fn forget_sent(&mut self) -> Vec<String> {
        let is_open = |number| self.writes.contains_key(&number);
        let settled = self
            .sent
            .extract_if(.., |_, sent| !sent.numbers.iter().any(is_open));
        settled.map(|(index, _)| sent_name(index)).collect()
    }
}

impl Journal for SharedJournal {
    fn recover(&mut self) -> Recovered {
        let mut recovered = Recovered {
            next: DeliveryNumber(1),
            ..Recovered::default()
        };
        match self.read() {
            Ok(records) => {
                self.load(records, &mut recovered);
                recovered.trouble = self.rewrite().err();
            }
            Err(error) => {
                // They cannot be published later: by then the branch has newer states.
                let loss = "the shared journal cannot be read; a resync restores the state of its writes without their authors";
                recovered.losses.push(loss.to_owned());
                recovered.trouble = Some(error);
            }
        }
        recovered
    }

    fn append(&mut self, entries: &[Entry<'_>], _: Durability) -> Result<Appended, JournalError> {
        let (update, appended) = self.apply(entries);
        self.send(update).map(|()| appended)
    }

    fn note_unwritten(&mut self, entries: &[Entry<'_>]) {
        self.apply(entries);
        self.token = None;
    }

    fn repair(&mut self) -> Result<(), JournalError> {
        if self.token.is_some() && self.confirmed_at.elapsed() < CHECK_INTERVAL {
            return Ok(());
        }
        self.send(Update::default())
    }

    /// Settled records are removed at once, which leaves nothing to compact.
    fn tidy(&mut self) -> Result<(), JournalError> {
        Ok(())
    }
}

/// Names sort in the order of their numbers.
fn write_name(number: DeliveryNumber) -> String {
    format!("write-{:020}", number.0)
}

fn sent_name(index: u64) -> String {
    format!("sent-{index:020}")
}

fn sent_record(index: u64, sent: &Sent) -> Option<(String, Vec<u8>)> {
    let encoded = entry::encode(&Entry::Sent(sent), None)?;
    Some((sent_name(index), record(encoded)))
}

fn record((kind, mut body): (u8, Vec<u8>)) -> Vec<u8> {
    body.insert(0, kind);
    body
}

fn decode(record: &[u8], key: Option<&JournalKey>) -> Record {
    match record.split_first() {
        Some((kind, body)) => entry::decode(*kind, body, key),
        None => Record::Unreadable,
    }
}
