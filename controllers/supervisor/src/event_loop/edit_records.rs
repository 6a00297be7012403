//! Restores the records of recent edits into the change log, and stores them whenever they change.

use std::time::Duration;

use status_store::change_log::ChangeLog;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use writer::Clock;
use writer::journal::EditRecords;

use super::Supervisor;

const SAVE_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// How long the last write may delay the successor.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// The task that does so, once this process leads.
#[derive(Default)]
pub(super) struct Saver {
    task: JoinSet<Option<()>>,
    stop: CancellationToken,
}

impl Saver {
    /// Call it after the last report of a branch writer.
    pub(super) async fn stop(&mut self) {
        self.stop.cancel();
        let _expired = timeout(STOP_TIMEOUT, self.task.join_next()).await;
    }
}

impl Supervisor {
    pub(super) fn keep_edit_records(&mut self) {
        let term = self.lookups.term(&self.settings.data_dir);
        let Some(term) = term.ok().filter(|_| self.edit_records.task.is_empty()) else {
            return;
        };
        let store = EditRecords::new(self.lookups.journal_store(term, &EditRecords::uid()));
        let (log, clock) = (
            self.directory.changes().clone(),
            self.settings.clock.clone(),
        );
        let stop = self.edit_records.stop.clone();
        let task = async move { keep(store, &log, &*clock, &stop).await };
        self.edit_records.task.spawn(task);
    }
}

/// Returns `None` if the runtime ends first.
async fn keep(
    mut store: EditRecords,
    log: &ChangeLog,
    clock: &dyn Clock,
    stop: &CancellationToken,
) -> Option<()> {
    let (loaded, mut store) = spawn_blocking(move || (store.load(), store)).await.ok()?;
    match loaded {
        Ok(records) => drop(log.restore_edits(&records)),
        Err(error) => tracing::warn!(%error, "the edits from before this start are not listed"),
    }

    let (mut changes, mut saved) = (log.reader(), Some(Vec::new()));
    loop {
        let is_last = stop.is_cancelled();
        let records = Vec::from_iter(
            log.encode_edits(clock.now().wall)
                .records
                .iter()
                .map(|it| it.to_vec()),
        );
        if saved.as_ref() != Some(&records) {
            let save = move || (store.save(&records).map(|()| records), store);
            let result;
            (result, store) = spawn_blocking(save).await.ok()?;
            // The journals are in the same place, and their condition reports it.
            saved = result
                .inspect_err(|error| tracing::debug!(%error, "cannot store the records of edits"))
                .ok();
        }
        if is_last {
            return Some(());
        }

        let next = async {
            sleep(SAVE_INTERVAL).await;
            match saved {
                Some(_) => drop(changes.changed().await),
                None => sleep(RETRY_INTERVAL).await,
            }
        };
        stop.run_until_cancelled(next).await;
    }
}
