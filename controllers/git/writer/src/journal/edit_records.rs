//! Keeps the records of recent edits wherever the journals are, as if they were the journal of one more branch.
//!
//! A save appends the new records, and settles those that are gone. A record does not have its number: in a file, that
//! is its position.

use std::collections::{BTreeMap, BTreeSet};

use model::{Millis, Uid};

use super::entry::{self, Record};
use super::{DeliveryNumber, EncodedRecord, JournalError, RecordId, Store, Update};

/// In place of the UID of a GitBranch.
pub(super) const NAME: &str = "edit-records";
/// A save rewrites an older store, so that a removed record does not stay in a file for good.
const MAX_AGE: Millis = 86_400_000;

/// A store of a set of texts. Calls block.
pub struct EditRecords {
    store: Box<dyn Store>,
    last_update: u64,
    /// What the store is known to have.
    stored: Option<Stored>,
}

/// What was found in a store.
#[derive(Default)]
pub struct LoadedRecords {
    /// An edit may have several, if the store is damaged.
    pub records: Vec<EncodedRecord>,
    /// The causes of missing records.
    pub losses: Vec<String>,
}

struct Stored {
    numbers: BTreeMap<EncodedRecord, RecordId>,
    last_number: u64,
    rewritten_at: Millis,
}

impl EditRecords {
    /// Returns the name of their journal.
    #[expect(clippy::missing_panics_doc, reason = "the name is constant")]
    pub fn uid() -> Uid {
        Uid::new(NAME).expect("because it has only letters and a hyphen")
    }

    pub fn new(store: Box<dyn Store>) -> Self {
        Self {
            store,
            last_update: 0,
            stored: None,
        }
    }

    /// Returns the stored records.
    pub fn load(&mut self) -> LoadedRecords {
        let mut losses = Vec::new();
        let loaded = self.store.load(&mut losses).unwrap_or_else(|error| {
            losses.push(error.to_string());
            Vec::new()
        });

        let (mut records, mut settled) = (Vec::new(), BTreeSet::new());
        for record in loaded.into_iter().filter(|it| !is_header(it)) {
            match entry::decode(&record, None) {
                Record::Settled(gone) => settled.extend(gone.numbers.iter()),
                _ => records.push(record),
            }
        }
        // After damage, the positions are not the numbers.
        if losses.is_empty() {
            let mut numbers = (1..).map(DeliveryNumber);
            records.retain(|_| numbers.next().is_some_and(|it| !settled.contains(&it)));
        }
        LoadedRecords { records, losses }
    }

    /// Replaces the records.
    ///
    /// # Errors
    /// Fails if they may not be durable.
    pub fn save(
        &mut self,
        records: &BTreeSet<EncodedRecord>,
        now: Millis,
    ) -> Result<(), JournalError> {
        if let Some(mut stored) = self.stored.take() {
            let is_unchanged = stored.numbers.keys().eq(records);
            // An emptied file counts from one again.
            let may_append = !records.is_empty() && now < stored.rewritten_at + MAX_AGE;
            if is_unchanged || (may_append && self.append(&mut stored, records)?) {
                self.stored = Some(stored);
                return Ok(());
            }
        }

        let mut stored = Stored {
            numbers: BTreeMap::new(),
            last_number: 0,
            rewritten_at: now,
        };
        let mut update = self.next_update(&mut stored, records);
        let header = (RecordId::Header, NAME.as_bytes().into());
        update.added.insert(0, header);
        self.store.rewrite(&update)?;
        self.stored = Some(stored);
        Ok(())
    }

    /// Returns `false` if the store needs a rewrite instead.
    fn append(
        &mut self,
        stored: &mut Stored,
        records: &BTreeSet<EncodedRecord>,
    ) -> Result<bool, JournalError> {
        let update = self.next_update(stored, records);
        self.store.append(&update)
    }

    /// Returns the update that gives the store these records, and notes them as stored.
    fn next_update(&mut self, stored: &mut Stored, records: &BTreeSet<EncodedRecord>) -> Update {
        let gone = stored.numbers.extract_if(.., |it, _| !records.contains(it));
        let removed = gone.map(|(_, id)| id).collect();
        let mut added = Vec::new();
        for record in records {
            stored.numbers.entry(record.clone()).or_insert_with(|| {
                stored.last_number += 1;
                let id = RecordId::Write(DeliveryNumber(stored.last_number));
                added.push((id, record.clone()));
                id
            });
        }
        self.last_update += 1;
        Update {
            number: self.last_update,
            added,
            removed,
            live_bytes: records.iter().map(|record| record.len()).sum(),
            newest: None,
        }
    }
}

pub(super) fn is_header(record: &[u8]) -> bool {
    record == NAME.as_bytes()
}
