//! The Secrets in which the leader keeps the protections, for the standbys and for its successor. A review can last
//! longer than a Pod, and neither the journal nor a pull request says which fields of a chart's output were edited.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use k8s_openapi::ByteString;
use layered_secrets::{Entries, Found, LayeredSecrets, Texts};
use model::keep_live::DigestKey;
use model::sanitize::PROTECTIONS_SECRET_TYPE;
use model::{Millis, Namespace, ObjectName};
use tokio::time::{sleep, timeout};

use super::KeepLive;
use super::earlier_replicas::Format;
use super::protections::{Encoded, Snapshot, Stored, TextEncoder};

/// The entries of the first Secret for the earlier formats. A release removes those that it does not know when it writes.
const PLAIN: &str = "protections";
const DIGESTS: &str = "digests";
/// An empty entry beside those, which shows that their writer is no earlier release.
const KNOWS_LAYERS: &str = "knows-layers";
const KEY_TIMEOUT: Duration = Duration::from_secs(3);
/// How often a standby reads them. The operator may not watch Secrets.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(2);

/// Returns the key of the digests, or why there is none.
pub type ReadKey = Arc<dyn Fn() -> BoxFuture<'static, Result<DigestKey, String>> + Send + Sync>;

/// Access to those Secrets. A clone knows what has been saved so far.
#[derive(Clone)]
pub struct Store {
    secrets: LayeredSecrets,
    encoder: TextEncoder,
    read_key: ReadKey,
}

/// Why stored protections are missing.
#[derive(Debug, thiserror::Error)]
pub(super) enum LoadError {
    #[error("{0}")]
    Unavailable(String),
    /// It lasts until the next save.
    #[error("{0}")]
    Damaged(String),
}

impl Store {
    /// `prefix` is that of the operator's Leases.
    pub fn new(
        client: kube::Client,
        namespace: &Namespace,
        prefix: &ObjectName,
        read_key: ReadKey,
    ) -> Self {
        let name = format!("{prefix}-protections");
        let secrets = LayeredSecrets::new(client, namespace, name, PROTECTIONS_SECRET_TYPE);
        Self {
            secrets: secrets.with_base_entries(entries_of(Encoded::empty())),
            encoder: TextEncoder::default(),
            read_key,
        }
    }

    /// Keeps a standby up to date, so that it can answer while there is no leader.
    pub async fn follow(&self, keep_live: &KeepLive) -> Infallible {
        loop {
            if let Err(error) = self.load(keep_live).await {
                tracing::debug!("{error}");
            }
            sleep(FOLLOW_INTERVAL).await;
        }
    }

    /// Replaces the protections by the stored ones, if there are any. What is left of a damaged store replaces none.
    pub(super) async fn load(&self, keep_live: &KeepLive) -> Result<(), LoadError> {
        let found = self.secrets.read().await;
        let found = found.map_err(|error| LoadError::Unavailable(error.to_string()))?;
        if let Some(stored) = self.decode(&found).await? {
            let (mut state, now) = (keep_live.state(), keep_live.now());
            if found.damage.is_none() || state.protections.is_idle() {
                state.protections.restore(now, stored);
            }
            if let Some(format) = found.instead.as_ref().and_then(earlier_writer) {
                state.earlier_replicas.note_earlier_leader(format, now);
            }
        }
        found.damage.map(LoadError::Damaged).map_or(Ok(()), Err)
    }

    /// Returns how many protected objects did not fit.
    pub(super) async fn save(&mut self, snapshot: &Snapshot, now: Millis) -> Result<usize, String> {
        let (saved, left_out) = if snapshot.is_empty() {
            self.encoder = TextEncoder::default();
            (self.secrets.save(Texts::new(), now).await, 0)
        } else if snapshot.format() == Format::Layers {
            let key = self.key("write").await?;
            let (texts, left_out) = self.encoder.encode(snapshot, &key);
            (self.secrets.save(texts, now).await, left_out)
        } else {
            let encoded = snapshot.encode(&self.key("write").await?);
            let left_out = encoded.left_out;
            let entries = entries_of(encoded);
            (self.secrets.save_instead(entries).await, left_out)
        };
        saved.map(|()| left_out).map_err(|error| error.to_string())
    }

    async fn decode(&self, found: &Found) -> Result<Option<Stored>, LoadError> {
        let decoded = match (&found.texts, &found.instead) {
            (Some(texts), _) => Stored::of_texts(texts),
            (None, Some(entries)) => {
                let [plain, digests] =
                    [PLAIN, DIGESTS].map(|entry| Some(entries.get(entry)?.0.as_slice()));
                Stored::decode(plain.unwrap_or_default(), digests)
            }
            (None, None) => return Ok(None),
        };

        let name = self.secrets.name();
        let damaged =
            |cause: &str| LoadError::Damaged(format!("cannot read Secret {name}: {cause}"));
        let mut stored = decoded.map_err(damaged)?;
        if stored.needs_key() {
            let key = self.key("read").await.map_err(LoadError::Unavailable)?;
            stored.unlock(&key).map_err(damaged)?;
        }
        Ok(Some(stored))
    }

    async fn key(&self, verb: &str) -> Result<DigestKey, String> {
        let read = timeout(KEY_TIMEOUT, (self.read_key)()).await;
        read.unwrap_or_else(|_| Err("the API server did not answer".to_owned()))
            .map_err(|cause| {
                let name = self.secrets.name();
                format!("cannot {verb} Secret {name} without its key: {cause}")
            })
    }
}

fn entries_of(encoded: Encoded) -> Entries {
    let entries = [
        (PLAIN, encoded.plain),
        (DIGESTS, encoded.digests),
        (KNOWS_LAYERS, Vec::new()),
    ];
    entries
        .map(|(entry, bytes)| (entry.to_owned(), ByteString(bytes)))
        .into()
}

/// Returns the newest format of the release that has written these entries, if that is an earlier one.
fn earlier_writer(entries: &Entries) -> Option<Format> {
    match [KNOWS_LAYERS, DIGESTS].map(|entry| entries.contains_key(entry)) {
        [true, _] => None,
        [false, true] => Some(Format::Digests),
        [false, false] => Some(Format::Values),
    }
}
