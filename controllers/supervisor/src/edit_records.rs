//! Restores the records of recent edits into the change log, stores them whenever they change, and publishes what fails.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use model::Millis;
use status_store::Publisher;
use status_store::change_log::{ChangeLog, EncodedEdits};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use writer::Clock;
use writer::journal::{EditRecords, EncodedRecord, LoadedRecords};

const SAVE_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// How often it saves without a change, so that records expire, the copy is checked, and each problem ends.
const IDLE_INTERVAL: Duration = Duration::from_secs(30);
/// How long it is reported that stored records could not be read.
const LOSS_REPORT_TIME: Duration = Duration::from_secs(600);
/// How long the start waits for the copy of a whole file.
const COPY_TIMEOUT: Duration = Duration::from_secs(2);

/// A copy of the records for a leader that does not get the data directory of its predecessor.
pub trait RecordCopy: Send + Sync {
    fn load(&self) -> BoxFuture<'_, LoadedRecords>;

    /// Replaces the records, or says why it could not.
    fn save(
        &mut self,
        records: BTreeSet<EncodedRecord>,
        now: Millis,
    ) -> BoxFuture<'_, Result<(), String>>;
}

/// What is wrong with the stored records. All tenants share the store, so it has no count, and names no record.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecordProblems {
    /// Why the last save failed.
    pub failure: Option<String>,
    /// Whether some records did not fit.
    pub is_full: bool,
    /// Whether some records of the last leader could not be read. Set for a while after the start.
    pub has_unreadable: bool,
}

/// The task that does so.
pub(crate) struct Saver {
    pub(crate) log: ChangeLog,
    pub(crate) copy: Option<Box<dyn RecordCopy>>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) problems: Arc<Publisher<RecordProblems>>,
}

impl Saver {
    /// Saves a last time once it is stopped. Returns `None` if the runtime ends first.
    pub(crate) async fn run(
        mut self,
        mut store: EditRecords,
        stop: CancellationToken,
    ) -> Option<()> {
        let (loaded, mut store) = spawn_blocking(move || (store.load(), store)).await.ok()?;
        let (LoadedRecords { records, losses }, harmless) = match &self.copy {
            Some(copy) => with_copy(loaded, copy.load()).await,
            None => (loaded, 0),
        };
        let unreadable = self.log.restore_edits(&records) - harmless;
        let has_loss = unreadable > 0 || !losses.is_empty();
        if has_loss {
            let cause = losses.join("; ");
            tracing::warn!(
                cause,
                unreadable,
                "edits from before this start are not listed"
            );
        }

        // An operator without edits writes nothing.
        let mut is_used = has_loss || !records.is_empty();
        drop(records);
        let (mut changes, restored_at) = (self.log.reader(), Instant::now());
        loop {
            let (is_last, now) = (stop.is_cancelled(), self.clock.now().wall);
            let EncodedEdits { records, left_out } = self.log.encode_edits(now);
            is_used |= !records.is_empty();
            let mut failure = None;
            if is_used {
                (failure, store) = self.save(store, records.into_iter().collect(), now).await?;
            }

            let has_failed = failure.is_some();
            self.problems.set(RecordProblems {
                failure,
                is_full: left_out > 0,
                has_unreadable: has_loss && restored_at.elapsed() < LOSS_REPORT_TIME,
            });
            if is_last {
                return Some(());
            }

            let next = async {
                sleep(SAVE_INTERVAL).await;
                match has_failed {
                    true => sleep(RETRY_INTERVAL).await,
                    false => drop(timeout(IDLE_INTERVAL, changes.changed()).await),
                }
            };
            stop.run_until_cancelled(next).await;
        }
    }

    /// Returns the first failure, and the store.
    async fn save(
        &mut self,
        mut store: EditRecords,
        records: BTreeSet<EncodedRecord>,
        now: Millis,
    ) -> Option<(Option<String>, EditRecords)> {
        let save = move || (store.save(&records, now), store, records);
        let (saved, store, records) = spawn_blocking(save).await.ok()?;
        let mut failure = saved.err().map(|error| error.to_string());
        if let Some(copy) = &mut self.copy {
            failure = failure.or(copy.save(records, now).await.err());
        }
        Some((failure, store))
    }
}

/// Adds the copy, which is newer than the file if that could not be written. Beside a whole file, what is wrong with the
/// copy is no loss, so this also returns how many of the records are unreadable without harm.
async fn with_copy(
    mut loaded: LoadedRecords,
    copy: BoxFuture<'_, LoadedRecords>,
) -> (LoadedRecords, usize) {
    if loaded.records.is_empty() || !loaded.losses.is_empty() {
        let copied = copy.await;
        loaded.records.extend(copied.records);
        loaded.losses.extend(copied.losses);
        return (loaded, 0);
    }
    let copied = timeout(COPY_TIMEOUT, copy).await.unwrap_or_default();
    let harmless = ChangeLog::default().restore_edits(&copied.records);
    loaded.records.extend(copied.records);
    (loaded, harmless)
}

#[cfg(test)]
mod copy_tests {
    use std::future::{pending, ready};

    use super::*;

    fn one_record(losses: Vec<String>) -> LoadedRecords {
        let records = vec![EncodedRecord::from(b"unreadable".as_slice())];
        LoadedRecords { records, losses }
    }

    #[tokio::test(start_paused = true)]
    async fn the_copy_of_a_whole_file_adds_its_records_but_no_loss_and_no_long_wait() {
        let damaged = Box::pin(ready(one_record(vec!["damaged".to_owned()])));
        let (both, harmless) = with_copy(one_record(Vec::new()), damaged).await;
        assert_eq!((both.records.len(), both.losses.len(), harmless), (2, 0, 1));

        let (file, _) = with_copy(one_record(Vec::new()), Box::pin(pending())).await;
        assert_eq!((file.records.len(), file.losses.len()), (1, 0));
    }
}
