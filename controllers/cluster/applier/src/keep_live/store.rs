//! The Secret in which the leader keeps the protections, for the standbys and for its successor. A review can last
//! longer than a Pod, and neither the journal nor a pull request says which fields of a chart's output were edited.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, ObjectMeta, PostParams};
use model::keep_live::DigestKey;
use model::sanitize::PROTECTIONS_SECRET_TYPE;
use model::{Namespace, ObjectName};
use tokio::time::{sleep, timeout};

use super::KeepLive;
use super::protections::{Snapshot, Stored};

/// The entries of the Secret. Earlier releases read only the first, and remove the second when they write.
const PLAIN: &str = "protections";
const DIGESTS: &str = "digests";
const NO_ANSWER: &str = "the API server did not answer";
const TIMEOUT: Duration = Duration::from_secs(3);
/// How often a standby reads it. The operator may not watch Secrets.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(2);

/// Returns the key of the digests, or why there is none.
pub type ReadKey = Arc<dyn Fn() -> BoxFuture<'static, Result<DigestKey, String>> + Send + Sync>;

/// Access to that Secret.
#[derive(Clone)]
pub struct Store {
    api: Api<Secret>,
    name: String,
    read_key: ReadKey,
}

impl Store {
    /// `prefix` is that of the operator's Leases.
    pub fn new(
        client: kube::Client,
        namespace: &Namespace,
        prefix: &ObjectName,
        read_key: ReadKey,
    ) -> Self {
        Self {
            api: Api::namespaced(client, namespace.as_str()),
            name: format!("{prefix}-protections"),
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

    /// Replaces the protections by the stored ones, if there are any.
    pub(super) async fn load(&self, keep_live: &KeepLive) -> Result<(), String> {
        let secret = self.request("read", self.api.get_opt(&self.name)).await?;
        let data = secret.and_then(|secret| secret.data).unwrap_or_default();
        let [plain, digests] = [PLAIN, DIGESTS].map(|entry| Some(data.get(entry)?.0.as_slice()));
        if plain.is_none() && digests.is_none() {
            return Ok(());
        }

        let unreadable = |cause: &str| format!("cannot read Secret {}: {cause}", self.name);
        let mut stored = Stored::decode(plain.unwrap_or_default(), digests).map_err(unreadable)?;
        if stored.needs_key() {
            let key = self.key("read").await?;
            stored.unlock(&key).map_err(unreadable)?;
        }

        let (mut state, now) = (keep_live.state(), keep_live.now());
        state.protections.restore(now, stored);
        if digests.is_none() {
            state.earlier_replicas.note_earlier_leader(now);
        }
        Ok(())
    }

    /// Returns how many protected objects did not fit.
    pub(super) async fn save(&self, snapshot: &Snapshot) -> Result<usize, String> {
        let encoded = match snapshot.encode_if_empty() {
            Some(empty) => empty,
            None => snapshot.encode(&self.key("write").await?),
        };
        let data = [(PLAIN, encoded.plain), (DIGESTS, encoded.digests)];
        let labels = [("app.kubernetes.io/name", "gitops-reverser")];
        let secret = Secret {
            metadata: ObjectMeta {
                name: Some(self.name.clone()),
                labels: Some(
                    labels
                        .map(|(key, value)| (key.to_owned(), value.to_owned()))
                        .into(),
                ),
                ..ObjectMeta::default()
            },
            type_: Some(PROTECTIONS_SECRET_TYPE.to_owned()),
            data: Some(
                data.map(|(entry, bytes)| (entry.to_owned(), ByteString(bytes)))
                    .into(),
            ),
            ..Secret::default()
        };
        let parameters = PostParams::default();
        let write = async {
            match self.api.replace(&self.name, &parameters, &secret).await {
                Err(kube::Error::Api(status)) if status.code == 404 => {
                    self.api.create(&parameters, &secret).await
                }
                written => written,
            }
        };
        self.request("write", write).await?;
        Ok(encoded.left_out)
    }

    async fn key(&self, verb: &str) -> Result<DigestKey, String> {
        let read = timeout(TIMEOUT, (self.read_key)()).await;
        read.unwrap_or_else(|_| Err(NO_ANSWER.to_owned()))
            .map_err(|cause| {
                format!(
                    "cannot {verb} Secret {} without its key: {cause}",
                    self.name
                )
            })
    }

    async fn request<T>(
        &self,
        verb: &str,
        request: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, String> {
        let cause = match timeout(TIMEOUT, request).await {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(kube::Error::Api(status))) => status.message,
            Ok(Err(_)) | Err(_) => NO_ANSWER.to_owned(),
        };
        Err(format!("cannot {verb} Secret {}: {cause}", self.name))
    }
}
