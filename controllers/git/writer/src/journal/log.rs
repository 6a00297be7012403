//! The unsettled records of one branch, in memory. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use status_store::Reader;

use super::entry::{self, Header, Record};
use super::{DeliveryNumber, Entry, JournalKey, Owner, Recovered, RecoveredDelivery, Sent};

/// How many attempts to push the same changes keep their results.
const ATTEMPTS_WITH_RESULTS: usize = 3;

/// A record as it is stored: its kind, then its body.
pub type EncodedRecord = Arc<[u8]>;

/// Identifies a record in the log. A push sorts after its writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordId {
    /// The format version and the owner.
    Header,
    /// An accepted change or save.
    Write(DeliveryNumber),
    /// A push, by its position among the pushes.
    Sent(u64),
}

/// One change of a store.
#[derive(Debug)]
pub struct Update {
    /// Counts from one. A number is used once, even if its update fails.
    pub number: u64,
    pub added: Vec<(RecordId, EncodedRecord)>,
    pub removed: BTreeSet<RecordId>,
    /// The size of the log afterwards, without its header.
    pub live_bytes: usize,
    pub(super) newest: Option<DeliveryNumber>,
}

/// A handle to the log, shared by the branch writer and its flush job. The lock is never held during I/O.
#[derive(Clone)]
pub struct Log(Arc<Mutex<State>>);

struct State {
    owner: Owner,
    /// The base of the owner's pull requests. The same GitBranch may have written it directly before.
    proposed_to: Option<model::BranchName>,
    key: Reader<Option<JournalKey>>,
    /// The unsettled writes, and the pushes that contain any of them.
    records: BTreeMap<RecordId, EncodedRecord>,
    live_bytes: usize,
    /// The same pushes, decoded.
    sent: BTreeMap<RecordId, Sent>,
    last_sent: u64,
    /// Unsettled changes with secrets, which become records once there is a key.
    unkeyed: BTreeMap<DeliveryNumber, RecoveredDelivery>,
    /// The difference since the last update.
    added: BTreeSet<RecordId>,
    removed: BTreeSet<RecordId>,
    last_update: u64,
}

impl Log {
    pub(super) fn new(owner: Owner, key: Reader<Option<JournalKey>>) -> Self {
        Self(Arc::new(Mutex::new(State {
            owner,
            proposed_to: None,
            key,
            records: BTreeMap::new(),
            live_bytes: 0,
            sent: BTreeMap::new(),
            last_sent: 0,
            unkeyed: BTreeMap::new(),
            added: BTreeSet::new(),
            removed: BTreeSet::new(),
            last_update: 0,
        })))
    }

    pub(super) fn inherit_from(&self, parent: Option<model::BranchName>) {
        self.state().proposed_to = parent;
    }

    /// Returns the UID of the `GitBranch`.
    pub fn branch_uid(&self) -> model::Uid {
        self.state().owner.uid.clone()
    }

    /// Records an entry. Returns `false` for a change that cannot be stored until there is a key.
    pub fn record(&self, entry: Entry<'_>) -> bool {
        let mut state = self.state();
        match entry {
            Entry::Accepted {
                number,
                folder,
                base,
                arrived,
                delivery,
            } => {
                let delivery = delivery.clone();
                return state.accept(RecoveredDelivery {
                    number,
                    folder,
                    base,
                    arrived,
                    delivery,
                });
            }
            Entry::Save(save) => state.insert(RecordId::Write(save.number), entry::save(save)),
            Entry::Sent(sent) => state.insert_sent(sent),
            Entry::Settled(settled) => {
                for number in settled.numbers.iter() {
                    state.unkeyed.remove(&number);
                    state.remove(RecordId::Write(number));
                }
                state.remove_settled_pushes();
            }
        }
        true
    }

    /// Returns whether records were added since the last update.
    pub fn has_new_records(&self) -> bool {
        !self.state().added.is_empty()
    }

    /// Returns the latest key of its records.
    pub fn key(&self) -> Reader<Option<JournalKey>> {
        self.state().key.clone()
    }

    /// Returns whether an unsettled change waits for a key.
    pub fn has_unkeyed(&self) -> bool {
        !self.state().unkeyed.is_empty()
    }

    pub(super) fn has_write_up_to(&self, newest: Option<DeliveryNumber>) -> bool {
        let state = self.state();
        let oldest = state.records.keys().next();
        matches!(oldest, Some(RecordId::Write(oldest)) if Some(*oldest) <= newest)
    }

    /// Returns the next update, with the difference since the last one.
    pub(super) fn incremental_update(&self) -> Update {
        self.state().next_update()
    }

    /// Returns the next update, with all records.
    pub(super) fn full_update(&self) -> Update {
        let mut state = self.state();
        let mut update = state.next_update();
        update.removed.clear();
        update.added = vec![(RecordId::Header, entry::header(&state.owner))];
        update.added.extend(state.records.clone());
        update
    }

    /// Fills an empty log with the unsettled records of a store.
    pub(super) fn load(&self, records: Vec<EncodedRecord>) -> Recovered {
        let mut state = self.state();
        let is_empty = records.is_empty();
        let key = state.key.now();
        let key = key.as_ref().as_ref();
        let mut stored = Stored::decode(records, key);
        let mut recovered = Recovered {
            next: stored.next.max(DeliveryNumber(1)),
            ..Recovered::default()
        };
        if let Some(problem) = stored
            .header_problem(&state.owner, state.proposed_to.as_ref())
            .filter(|_| !is_empty)
        {
            recovered
                .losses
                .push(format!("{problem}; all records are dropped"));
            return recovered;
        }
        recovered.losses = std::mem::take(&mut stored.losses);
        for (number, (decoded, mut record)) in stored.writes {
            match decoded {
                Record::Accepted(delivery) => {
                    record = entry::protected(record, &delivery, key);
                    recovered.deliveries.push(*delivery);
                }
                Record::Save(save) => recovered.saves.push(save),
                _ => {
                    recovered.losses.push(format!(
                        "write {} cannot be decrypted; a resync restores its state without its author",
                        number.0
                    ));
                    continue;
                }
            }
            state.insert(RecordId::Write(number), record);
        }
        stored.sent.iter().for_each(|sent| state.insert_sent(sent));
        recovered.sent = state.sent.values().cloned().collect();
        recovered
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn accept(&mut self, write: RecoveredDelivery) -> bool {
        let Some(record) = entry::accepted(&write, self.key.now().as_ref().as_ref()) else {
            self.unkeyed.insert(write.number, write);
            return false;
        };
        self.insert(RecordId::Write(write.number), record);
        true
    }

    fn insert(&mut self, id: RecordId, record: EncodedRecord) {
        self.live_bytes += record.len();
        self.records.insert(id, record);
        self.added.insert(id);
    }

    fn insert_sent(&mut self, sent: &Sent) {
        if self.is_unsettled(sent) && !self.sent.values().any(|known| known == sent) {
            self.drop_results_before(sent);
            self.add_sent(sent.clone());
        }
    }

    fn add_sent(&mut self, sent: Sent) {
        self.last_sent += 1;
        let id = RecordId::Sent(self.last_sent);
        self.insert(id, entry::sent(&sent));
        self.sent.insert(id, sent);
    }

    /// While pushes fail, each attempt repeats the results of the whole backlog. Only the last ones may still land.
    fn drop_results_before(&mut self, next: &Sent) {
        let is_repeated = |sent: &Sent| {
            !sent.windows.is_empty() && sent.numbers.iter().all(|it| next.numbers.contains(it))
        };
        let repeated = self.sent.iter().rev().filter(|(_, sent)| is_repeated(sent));
        for id in Vec::from_iter(repeated.skip(ATTEMPTS_WITH_RESULTS - 1).map(|(id, _)| *id)) {
            if let Some(mut sent) = self.sent.remove(&id) {
                self.remove(id);
                sent.windows.clear();
                self.add_sent(sent);
            }
        }
    }

    fn remove(&mut self, id: RecordId) {
        if let Some(record) = self.records.remove(&id) {
            self.live_bytes -= record.len();
            if !self.added.remove(&id) {
                self.removed.insert(id);
            }
        }
    }

    fn is_unsettled(&self, sent: &Sent) -> bool {
        sent.numbers.iter().any(|number| {
            self.records.contains_key(&RecordId::Write(number))
                || self.unkeyed.contains_key(&number)
        })
    }

    fn remove_settled_pushes(&mut self) {
        for (id, sent) in std::mem::take(&mut self.sent) {
            if self.is_unsettled(&sent) {
                self.sent.insert(id, sent);
            } else {
                self.remove(id);
            }
        }
    }

    fn next_update(&mut self) -> Update {
        if self.key.now().is_some() {
            for write in std::mem::take(&mut self.unkeyed).into_values() {
                self.accept(write);
            }
        }
        self.last_update += 1;
        let added = std::mem::take(&mut self.added).into_iter();
        let newest = self.records.range(..RecordId::Sent(0)).next_back();
        Update {
            number: self.last_update,
            added: added.map(|id| (id, self.records[&id].clone())).collect(),
            removed: std::mem::take(&mut self.removed),
            live_bytes: self.live_bytes,
            newest: newest.and_then(|(id, _)| id.write()),
        }
    }
}

impl RecordId {
    pub(super) fn write(self) -> Option<DeliveryNumber> {
        match self {
            Self::Write(number) => Some(number),
            Self::Header | Self::Sent(_) => None,
        }
    }
}

/// The decoded content of a store, without the settled writes.
#[derive(Default)]
struct Stored {
    header: Option<Header>,
    writes: BTreeMap<DeliveryNumber, (Record, EncodedRecord)>,
    sent: Vec<Sent>,
    /// The number after all that any record mentions; a sent or settled write may never have been stored.
    next: DeliveryNumber,
    losses: Vec<String>,
}

impl Stored {
    fn decode(records: Vec<EncodedRecord>, key: Option<&JournalKey>) -> Self {
        let mut stored = Self::default();
        let mut settled = BTreeSet::new();
        for (index, record) in records.into_iter().enumerate() {
            let decoded = entry::decode(&record, key);
            let number = match decoded {
                Record::Accepted(ref delivery) => delivery.number,
                Record::Save(ref save) => save.number,
                Record::Locked(number) => number,
                Record::Header(header) => {
                    stored.header.get_or_insert(header);
                    continue;
                }
                Record::Sent(sent) => {
                    stored.next = stored.next.max(sent.numbers.after_last());
                    stored.sent.push(sent);
                    continue;
                }
                Record::Settled(record) => {
                    stored.next = stored.next.max(record.numbers.after_last());
                    settled.extend(record.numbers.iter());
                    continue;
                }
                Record::Unreadable => {
                    stored
                        .losses
                        .push(format!("record {index} cannot be decoded"));
                    continue;
                }
            };
            stored.next = stored.next.max(number.next());
            stored.writes.entry(number).or_insert((decoded, record));
        }
        stored.writes.retain(|number, _| !settled.contains(number));
        stored
    }

    /// Returns why the records must not be replayed for `owner`.
    fn header_problem(
        &self,
        owner: &Owner,
        proposed_to: Option<&model::BranchName>,
    ) -> Option<String> {
        let before_pull_requests = proposed_to.map(|branch| Owner {
            branch: branch.clone(),
            ..owner.clone()
        });
        match &self.header {
            None => Some("the header is damaged, so the owner is unknown".to_owned()),
            Some(Header { version, .. }) if *version != entry::VERSION => {
                Some(format!("this version does not read format {version}"))
            }
            Some(header)
                if header.owner != *owner
                    && Some(&header.owner) != before_pull_requests.as_ref() =>
            {
                Some(format!(
                    "it belongs to branch {:?} of {}",
                    header.owner.branch.as_str(),
                    header.owner.repository
                ))
            }
            Some(_) => None,
        }
    }
}

/// Summary of a journal that no longer has a writer.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Summary {
    /// How many accepted changes are not settled.
    pub unsettled: u64,
    /// The owner, if the header is readable.
    pub owner: Option<Owner>,
}

impl Summary {
    pub(super) fn of(records: Vec<EncodedRecord>) -> Self {
        let stored = Stored::decode(records, None);
        let is_change = |(record, _): &(Record, _)| !matches!(record, Record::Save(_));
        Self {
            unsettled: stored
                .writes
                .into_values()
                .filter(is_change)
                .map(|_| 1)
                .sum(),
            owner: stored.header.map(|header| header.owner),
        }
    }
}
