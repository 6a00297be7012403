//! A copy of all file journals, for a leader that does not get the data directory of its predecessor.
//!
//! Each [`Store`] of a [`Backup`] writes its file first, and then notes the update in memory. Whoever owns the backup
//! takes an [`Archive`] of that from time to time and stores it elsewhere, so no change waits for it.

mod archive;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use model::Uid;
use tokio::sync::Notify;

use super::edit_records::{EditRecords, is_header};
use super::{EncodedRecord, FileStore, JournalError, RecordId, Store, Summary, Update};
pub use archive::Archive;

/// How long a writer waits for the stored archive. The owner gives up earlier.
const LOAD_TIMEOUT: Duration = Duration::from_secs(28);
/// How long a journal that could not be recovered is reported as a problem.
const LOSS_REPORT_TIME: Duration = Duration::from_secs(600);

/// The records of every journal. Clones share them.
#[derive(Clone, Default)]
pub struct Backup(Arc<Inner>);

#[derive(Default)]
struct Inner {
    state: Mutex<State>,
    loaded: Condvar,
    changed: Notify,
}

#[derive(Default)]
struct State {
    /// The result of reading the stored archive; `None` until then.
    loaded: Option<Result<(), String>>,
    /// The journals in that archive which have no writer yet.
    inherited: BTreeMap<Uid, Vec<EncodedRecord>>,
    written: BTreeMap<Uid, BTreeMap<RecordId, EncodedRecord>>,
    /// Why the last archive was not stored.
    failure: Option<String>,
    /// The journals of which it lacks records.
    incomplete: BTreeSet<Uid>,
}

impl Backup {
    /// Takes the archive of the last leader, which is empty if there was none, or the reason why it cannot be read.
    pub fn load(&self, stored: Result<Vec<u8>, String>) {
        let read = stored.and_then(|bytes| archive::read(&bytes));
        let mut state = self.state();
        let loaded = read.map(|mut journals| {
            journals.retain(|uid, _| !state.written.contains_key(uid));
            state.inherited = journals;
        });
        state.loaded = Some(loaded);
        self.0.loaded.notify_all();
    }

    /// Returns the store of a journal, without any I/O.
    pub fn open(&self, journal: &Uid, file: FileStore) -> Box<dyn Store> {
        Box::new(BackedUpFile {
            file,
            journal: journal.clone(),
            backup: self.clone(),
            loss: None,
        })
    }

    /// Returns the records of edits that an earlier release has left in its archive. They stay in it until they are
    /// [removed](Self::remove). It may block.
    pub fn inherited_edit_records(&self) -> Vec<EncodedRecord> {
        let state = self.once_loaded();
        let records = state.inherited.get(&EditRecords::uid());
        let records = records.into_iter().flatten();
        records.filter(|it| !is_header(it)).cloned().collect()
    }

    /// Waits until a record has been added or removed since the last call.
    pub async fn changed(&self) {
        self.0.changed.notified().await;
    }

    /// Returns as much as fits into so many bytes. Slow for a long backlog.
    pub fn archive(&self, capacity: usize) -> Archive {
        let journals = {
            let state = self.state();
            let mut journals = state.inherited.clone();
            // A header alone says nothing.
            let written = state.written.iter().filter(|(_, all)| all.len() > 1);
            journals
                .extend(written.map(|(uid, all)| (uid.clone(), all.values().cloned().collect())));
            journals
        };
        Archive::of(&journals, capacity)
    }

    /// Takes the result of storing an archive, which the journals then report.
    pub fn note_stored(&self, result: Result<&Archive, String>) {
        let mut state = self.state();
        match result {
            Ok(archive) => (state.failure, state.incomplete) = (None, archive.incomplete.clone()),
            Err(failure) => state.failure = Some(failure),
        }
    }

    /// Removes the journal of a branch that has no writer. Returns how many unsettled changes were only in here.
    pub fn remove(&self, journal: &Uid) -> u64 {
        let mut state = self.state();
        state.written.insert(journal.clone(), BTreeMap::new());
        let inherited = state.inherited.remove(journal);
        self.0.changed.notify_one();
        inherited.map_or(0, |records| Summary::of(records).unsettled)
    }

    /// The same for the journals of the last leader that are not needed. It may block.
    pub fn retain_inherited(&self, is_needed: impl Fn(&Uid) -> bool) -> u64 {
        let mut state = self.once_loaded();
        let removed = state.inherited.extract_if(.., |uid, _| !is_needed(uid));
        let unsettled = removed.map(|(_, all)| Summary::of(all).unsettled).sum();
        self.0.changed.notify_one();
        unsettled
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn once_loaded(&self) -> MutexGuard<'_, State> {
        let is_pending = |state: &mut State| state.loaded.is_none();
        let waited = self
            .0
            .loaded
            .wait_timeout_while(self.state(), LOAD_TIMEOUT, is_pending);
        waited.unwrap_or_else(PoisonError::into_inner).0
    }
}

/// A journal file whose records are also in the backup.
struct BackedUpFile {
    file: FileStore,
    journal: Uid,
    backup: Backup,
    /// Why neither had the records of the previous writer, and since when.
    loss: Option<(String, Instant)>,
}

impl BackedUpFile {
    fn copy(&self, update: &Update, is_whole: bool) {
        if !is_whole && update.added.is_empty() && update.removed.is_empty() {
            return;
        }
        let mut state = self.backup.state();
        state.inherited.remove(&self.journal);
        let records = state.written.entry(self.journal.clone()).or_default();
        records.retain(|id, _| !is_whole && !update.removed.contains(id));
        records.extend(update.added.iter().cloned());
        self.backup.0.changed.notify_one();
    }
}

impl Store for BackedUpFile {
    /// The file is never older than its copy. One that another leader has overtaken is gone by now.
    fn load(&mut self, losses: &mut Vec<String>) -> Result<Vec<EncodedRecord>, JournalError> {
        let in_file = self.file.load(losses);
        if in_file.as_ref().is_ok_and(|records| !records.is_empty()) {
            return in_file;
        }
        let state = self.backup.once_loaded();
        if let Some(records) = state.written.get(&self.journal) {
            return Ok(records.values().cloned().collect());
        }
        if let Some(records) = state.inherited.get(&self.journal) {
            return Ok(records.clone());
        }

        let unread = "the journal's Secrets were not read in time".to_owned();
        if let Err(cause) = state.loaded.clone().unwrap_or(Err(unread)) {
            let loss =
                format!("{cause}; the unpushed changes of the last leader are lost, if it had any");
            losses.push(loss.clone());
            self.loss = Some((loss, Instant::now()));
        }
        in_file
    }

    fn append(&mut self, update: &Update) -> Result<bool, JournalError> {
        let appended = self.file.append(update);
        self.copy(update, false);
        appended
    }

    fn rewrite(&mut self, update: &Update) -> Result<(), JournalError> {
        let rewritten = self.file.rewrite(update);
        self.copy(update, true);
        rewritten
    }

    fn clear(&mut self) {
        self.file.clear();
    }

    fn problem(&self) -> Option<String> {
        let state = self.backup.state();
        let is_full = state.incomplete.contains(&self.journal);
        let cause = state.failure.clone().or_else(|| {
            is_full.then(|| {
                "the journal's Secrets are full; repair the push, or use a volume or Redis"
                    .to_owned()
            })
        });
        let loss = self
            .loss
            .as_ref()
            .filter(|it| it.1.elapsed() < LOSS_REPORT_TIME);
        cause
            .map(|cause| format!("unpushed changes do not outlast this Pod: {cause}"))
            .or_else(|| loss.map(|it| it.0.clone()))
    }
}
