//! The Secret in which the leader keeps the protections, for the standbys and for its successor. A review can last
//! longer than a Pod, and neither the journal nor a pull request says which fields of a chart's output were edited.

use std::convert::Infallible;
use std::time::Duration;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, ObjectMeta, PostParams};
use model::sanitize::PROTECTIONS_SECRET_TYPE;
use model::{Namespace, ObjectName};
use tokio::time::{sleep, timeout};

use super::KeepLive;

const KEY: &str = "protections";
const TIMEOUT: Duration = Duration::from_secs(3);
/// How often a standby reads it. The operator may not watch Secrets.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(2);

/// Access to that Secret.
#[derive(Clone)]
pub struct Store {
    api: Api<Secret>,
    name: String,
}

impl Store {
    /// `prefix` is that of the operator's Leases.
    pub fn new(client: kube::Client, namespace: &Namespace, prefix: &ObjectName) -> Self {
        Self {
            api: Api::namespaced(client, namespace.as_str()),
            name: format!("{prefix}-protections"),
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
        let Some(ByteString(bytes)) = secret.and_then(|secret| secret.data?.remove(KEY)) else {
            return Ok(());
        };
        let restored = keep_live
            .state()
            .protections
            .restore(keep_live.now(), &bytes);
        restored.map_err(|cause| format!("cannot read Secret {}: {cause}", self.name))
    }

    pub(super) async fn save(&self, bytes: Vec<u8>) -> Result<(), String> {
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
            data: Some([(KEY.to_owned(), ByteString(bytes))].into()),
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
        self.request("write", write).await.map(drop)
    }

    async fn request<T>(
        &self,
        verb: &str,
        request: impl Future<Output = kube::Result<T>>,
    ) -> Result<T, String> {
        let cause = match timeout(TIMEOUT, request).await {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(kube::Error::Api(status))) => status.message,
            Ok(Err(_)) | Err(_) => "the API server did not answer".to_owned(),
        };
        Err(format!("cannot {verb} Secret {}: {cause}", self.name))
    }
}
