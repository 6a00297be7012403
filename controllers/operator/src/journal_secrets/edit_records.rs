//! The copy of the records of edits. They have Secrets of their own, so that a write of the journals has none of them.

use futures::future::BoxFuture;
use layered_secrets::{Error, Found, LayeredSecrets, Texts};
use model::Millis;
use model::sanitize::JOURNAL_SECRET_TYPE;
use supervisor::RecordCopy;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};
use writer::journal::{Backup, EditRecords, LoadedRecords};

use super::{READ_TIMEOUT, WRITE_INTERVAL};
use crate::settings::Settings;

pub(crate) struct RecordSecrets {
    secrets: LayeredSecrets,
    /// An earlier release has kept the records with the journals. They stay there until they are saved here.
    backup: Backup,
    has_saved: bool,
}

impl RecordSecrets {
    /// `client` must be fenced.
    pub(crate) fn new(settings: &Settings, client: kube::Client, backup: Backup) -> Self {
        let namespace = &settings.identity.namespace;
        let name = format!("{}-edit-records", settings.lease_prefix);
        Self {
            secrets: LayeredSecrets::new(client, namespace, name, JOURNAL_SECRET_TYPE),
            backup,
            has_saved: false,
        }
    }

    async fn read(&self) -> Result<Found, Error> {
        let deadline = Instant::now() + READ_TIMEOUT;
        loop {
            match self.secrets.read().await {
                Err(error) if !error.is_forbidden && Instant::now() < deadline => {
                    sleep(WRITE_INTERVAL).await;
                }
                read => return read,
            }
        }
    }

    /// Waits until the journals' Secrets have been read.
    async fn inherited(&self) -> Texts {
        let backup = self.backup.clone();
        let records = spawn_blocking(move || backup.inherited_edit_records()).await;
        records.into_iter().flatten().collect()
    }
}

impl RecordCopy for RecordSecrets {
    fn load(&self) -> BoxFuture<'_, LoadedRecords> {
        Box::pin(async move {
            let (texts, loss) = match self.read().await {
                Ok(found) => (found.texts, found.damage),
                Err(error) => (None, Some(error.to_string())),
            };
            // Both have records after a downgrade and another upgrade.
            let inherited = self.inherited().await;
            LoadedRecords {
                records: texts.into_iter().flatten().chain(inherited).collect(),
                losses: loss.into_iter().collect(),
            }
        })
    }

    fn save(&mut self, records: Texts, now: Millis) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let saved = self.secrets.save(records, now).await;
            saved.map_err(|error| error.to_string())?;
            if !std::mem::replace(&mut self.has_saved, true) {
                self.backup.remove(&EditRecords::uid());
            }
            Ok(())
        })
    }
}
