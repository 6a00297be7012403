//! Starts and stops the saver of the records of edits.

use std::sync::Arc;
use std::time::Duration;

use status_store::{Publisher, Reader};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use writer::journal::{EditRecords, FileStore};

use super::Supervisor;
use crate::edit_records::{RecordCopy, RecordProblems, Saver};
use crate::stores;

/// How long the last write may delay the successor.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// Its task, which runs once this process leads.
pub(super) struct SaverSlot {
    task: JoinSet<Option<()>>,
    stop: CancellationToken,
    copy: Option<Box<dyn RecordCopy>>,
    problems: Arc<Publisher<RecordProblems>>,
}

impl SaverSlot {
    pub(super) fn new() -> Self {
        Self {
            task: JoinSet::new(),
            stop: CancellationToken::new(),
            copy: None,
            problems: Arc::new(Publisher::new(RecordProblems::default())),
        }
    }

    pub(super) fn problems(&self) -> Reader<RecordProblems> {
        self.problems.reader()
    }

    /// Call it after the last report of a branch writer.
    pub(super) async fn stop(&mut self) {
        self.stop.cancel();
        let _expired = timeout(STOP_TIMEOUT, self.task.join_next()).await;
    }
}

impl Supervisor {
    /// Also keeps the records of edits in a copy.
    pub fn use_record_copy(&mut self, copy: Box<dyn RecordCopy>) {
        self.edit_records.copy = Some(copy);
    }

    pub(super) fn keep_edit_records(&mut self) {
        let term = self.lookups.term(&self.settings.data_dir);
        let Some(term) = term.ok().filter(|_| self.edit_records.task.is_empty()) else {
            return;
        };
        let uid = EditRecords::uid();
        let store = EditRecords::new(match &self.lookups.external_journals {
            Some(journals) => journals.open(&uid),
            None => Box::new(FileStore::new(&stores::journal_of(&term.directory, &uid))),
        });
        let slot = &mut self.edit_records;
        let saver = Saver {
            log: self.directory.changes().clone(),
            copy: slot.copy.take(),
            clock: Arc::clone(&self.settings.clock),
            problems: Arc::clone(&slot.problems),
        };
        slot.task.spawn(saver.run(store, slot.stop.clone()));
    }
}
