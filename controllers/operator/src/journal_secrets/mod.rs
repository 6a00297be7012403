//! Keeps the backup of the journals in Secrets, while this process leads. [`secrets`] has their layout.
//! [`edit_records`] does the same for the records of edits.

mod edit_records;
mod secrets;

use std::convert::Infallible;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use writer::journal::Backup;

pub(crate) use self::edit_records::RecordSecrets;
use self::secrets::{CAPACITY, Failure, Secrets};
use crate::leader_election::Leadership;
use crate::settings::Settings;

/// The pause for each part of a written text, which bounds the load on etcd.
const WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// How often a failed write is repeated, and how soon an idle leader notices a deleted or changed Secret.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// How long a new leader tries to read them, before it goes on without its predecessor's changes.
const READ_TIMEOUT: Duration = Duration::from_secs(20);
const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// The running task.
pub(crate) struct JournalSecrets {
    pub(crate) backup: Backup,
    leadership: Leadership,
    flushes: mpsc::Sender<oneshot::Sender<bool>>,
    _task: JoinSet<Infallible>,
}

impl JournalSecrets {
    /// `client` must be fenced.
    pub(crate) fn start(
        settings: &Settings,
        client: kube::Client,
        leadership: &Leadership,
    ) -> Self {
        let (flushes, requests) = mpsc::channel(1);
        let keeper = Keeper {
            secrets: Secrets::new(client, &settings.identity.namespace, &settings.lease_prefix),
            backup: Backup::default(),
            stored: None,
        };
        let (backup, mut task) = (keeper.backup.clone(), JoinSet::new());
        task.spawn(keeper.run(leadership.clone(), requests));
        Self {
            backup,
            leadership: leadership.clone(),
            flushes,
            _task: task,
        }
    }

    /// Writes them now. Returns whether they have every unpushed change.
    pub(crate) async fn flush(&self) -> bool {
        let (done, result) = oneshot::channel();
        let flush = async { self.flushes.send(done).await.is_ok() && result.await == Ok(true) };
        self.leadership.is_acquired() && timeout(FLUSH_TIMEOUT, flush).await == Ok(true)
    }
}

struct Keeper {
    secrets: Secrets,
    backup: Backup,
    /// What the Secrets are known to have.
    stored: Option<Vec<u8>>,
}

impl Keeper {
    async fn run(
        mut self,
        leadership: Leadership,
        mut flushes: mpsc::Receiver<oneshot::Sender<bool>>,
    ) -> Infallible {
        leadership.acquired().await;
        let stored = self.read().await;
        self.backup.load(stored);

        // The first write also shuts out one that the last leader may still have under way.
        let mut flush = None::<oneshot::Sender<bool>>;
        loop {
            let (is_complete, pause) = self.write().await;
            if let Some(done) = flush.take() {
                let _gone = done.send(is_complete);
            }

            let earliest = Instant::now() + pause;
            let due = async {
                sleep_until(earliest).await;
                self.wait_for_change().await;
            };
            tokio::select! {
                Some(done) = flushes.recv() => flush = Some(done),
                () = due => {}
            }
        }
    }

    async fn read(&mut self) -> Result<Vec<u8>, String> {
        let deadline = Instant::now() + READ_TIMEOUT;
        loop {
            match self.secrets.read().await {
                Err(Failure::Transient(_)) if Instant::now() < deadline => {
                    sleep(WRITE_INTERVAL).await;
                }
                read => return read.map_err(|failure| failure.to_string()),
            }
        }
    }

    /// Returns once the backup has changed, or the Secrets may not have it.
    async fn wait_for_change(&mut self) {
        while timeout(CHECK_INTERVAL, self.backup.changed())
            .await
            .is_err()
        {
            if self.stored.is_none() || !self.secrets.are_unchanged().await {
                self.stored = None;
                return;
            }
            self.secrets.empty_unused().await;
        }
    }

    /// Returns whether the Secrets have every unpushed change, and the pause before the next write.
    async fn write(&mut self) -> (bool, Duration) {
        let backup = self.backup.clone();
        let Ok(archive) = spawn_blocking(move || backup.archive(CAPACITY)).await else {
            return (false, WRITE_INTERVAL);
        };
        let written = match self.stored.take() {
            Some(stored) if stored == archive.bytes => Ok(0),
            _ => self.secrets.write(&archive.bytes).await,
        };
        match written {
            Ok(count) => {
                self.backup.note_stored(Ok(&archive));
                let is_complete = archive.is_complete();
                self.stored = Some(archive.bytes);
                (is_complete, WRITE_INTERVAL * count)
            }
            Err(failure) => {
                self.backup.note_stored(Err(failure.to_string()));
                (false, WRITE_INTERVAL)
            }
        }
    }
}
