//! The real journal on a store in memory.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use model::Uid;
use writer::cycle::{PushLog, PushLogClosed};
use writer::journal::{
    EncodedRecord, Entry, FileStore, Journal, JournalError, Owner, RecordId, Recovered, Sent,
    Store, Update,
};

use crate::host::scratch;
use crate::target::identity;

/// The records that outlive a process. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Disk(Arc<Mutex<BTreeMap<RecordId, EncodedRecord>>>);

/// The journal of one process, which flushes each entry at once. The Git job records its pushes in a clone.
#[derive(Clone)]
pub(crate) struct OpenJournal(Arc<Mutex<Journal>>);

impl Disk {
    /// Takes the records of a journal file.
    pub(crate) fn with_file(bytes: &[u8]) -> Self {
        let directory = scratch();
        let path = directory.path().join("journal");
        std::fs::write(&path, bytes).unwrap();

        // A journal writes its records again, under their real ids, when it starts.
        let records = FileStore::new(&path).load(&mut Vec::new()).unwrap();
        let records = (0..).map(RecordId::Sent).zip(records);
        Self(Arc::new(Mutex::new(records.collect())))
    }

    pub(crate) fn open(&self) -> (OpenJournal, Recovered) {
        let owner = Owner {
            uid: Uid::new("branch").unwrap(),
            provider_uid: Uid::new("provider").unwrap(),
            repository: identity().repository,
            branch: identity().branch,
        };
        let key = sops::FingerprintKey::new(&[1; sops::FingerprintKey::BYTES]).unwrap();
        let key = status_store::Publisher::new(Some(sops::JournalKey::derive(&key))).reader();
        let mut journal = Journal::new(owner, key, Box::new(self.clone()));

        let recovered = journal.recover();
        assert!(
            recovered.losses.is_empty() && recovered.error.is_none(),
            "{recovered:?}"
        );
        (OpenJournal(Arc::new(Mutex::new(journal))), recovered)
    }
}

impl Store for Disk {
    fn load(&mut self, _: &mut Vec<String>) -> Result<Vec<EncodedRecord>, JournalError> {
        Ok(self.0.lock().unwrap().values().cloned().collect())
    }

    fn append(&mut self, update: &Update) -> Result<bool, JournalError> {
        let mut records = self.0.lock().unwrap();
        records.extend(update.added.iter().cloned());
        records.retain(|id, _| !update.removed.contains(id));
        Ok(true)
    }

    fn rewrite(&mut self, update: &Update) -> Result<(), JournalError> {
        *self.0.lock().unwrap() = update.added.iter().cloned().collect();
        Ok(())
    }
}

impl OpenJournal {
    pub(crate) fn record(&self, entry: Entry<'_>) {
        let mut journal = self.0.lock().unwrap();
        journal.log().record(entry);
        journal.flush().unwrap();
    }
}

impl PushLog for OpenJournal {
    fn note(&self, sent: &Sent) -> Result<(), PushLogClosed> {
        self.record(Entry::Sent(sent));
        Ok(())
    }
}
