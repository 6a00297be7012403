//! Loads or issues the serving certificate, renews it before it expires, and publishes it to the server.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret as SecretObject;
use kube::Api;
use kube::api::PostParams;
use model::Secret;
use tokio::sync::{Mutex, watch};
use tokio_util::sync::CancellationToken;

use crate::certificate::{
    IssueError, Material, Renewal, ServingNames, evaluate, is_usable, make_all, make_leaf,
};
use crate::names::SecretName;
use crate::stored::{read_material, read_provided, write_material};

/// How often the Secret is read. Polling needs only the `get` permission. After a renewal, replicas cannot forward
/// requests to each other for at most this long.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// The retry delay until the first certificate is published. It is short because nothing can be served before.
const FIRST_RETRY: Duration = Duration::from_secs(1);
/// Attempts when another process writes the Secret concurrently.
const CONFLICT_TRIES: usize = 5;

/// The certificate and key to serve with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Serving {
    /// The chain, PEM.
    pub chain: String,
    /// Its key, PEM.
    pub key: Secret<String>,
    /// The CA bundle for the APIService, PEM. If absent, its bundle is left as it is.
    pub ca_bundle: Option<String>,
}

/// The source of the serving certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TlsMode {
    /// This process issues and renews it for these names.
    SelfManaged(ServingNames),
    /// It is managed externally and only read.
    FromSecret,
}

/// Receives the current certificate.
pub type CertificateReader = watch::Receiver<Option<Arc<Serving>>>;

/// Maintains the serving certificate in one Secret. Clones publish to the same readers.
#[derive(Clone)]
pub struct CertificateKeeper {
    api: Api<SecretObject>,
    secret: SecretName,
    mode: TlsMode,
    publisher: watch::Sender<Option<Arc<Serving>>>,
    /// Held during a poll, so that an older certificate is never published after a newer one.
    polling: Arc<Mutex<Option<Checked>>>,
}

/// Stored material that needed no renewal, and the hour in which that was checked. The check verifies signatures, which
/// is most of a poll.
type Checked = (Material, i64);

/// The certificate could not be loaded or stored.
#[derive(Debug, thiserror::Error)]
pub enum KeepError {
    /// The Secret cannot be read.
    #[error("cannot read Secret {secret}; check that it exists and the role allows get on it")]
    Read {
        secret: SecretName,
        #[source]
        source: kube::Error,
    },
    /// The Secret cannot be written.
    #[error("cannot write Secret {secret}; check that the role allows update on it")]
    Write {
        secret: SecretName,
        #[source]
        source: kube::Error,
    },
    /// Every write conflicted with another writer.
    #[error("repeated conflicts updating Secret {secret}, trying again later")]
    Contended { secret: SecretName },
    /// An externally managed Secret lacks the certificate or the key.
    #[error("Secret {secret} does not exist or is missing tls.crt or tls.key")]
    Incomplete { secret: SecretName },
    /// An externally managed Secret has a certificate and a key that cannot be served.
    #[error("tls.crt and tls.key of Secret {secret} are not a PEM certificate and its key")]
    Unusable { secret: SecretName },
    /// A certificate could not be issued.
    #[error(transparent)]
    Issue(#[from] IssueError),
}

impl CertificateKeeper {
    /// Returns a keeper that has published nothing yet.
    pub fn new(client: kube::Client, secret: SecretName, mode: TlsMode) -> Self {
        let api = Api::namespaced(client, &secret.namespace);
        Self {
            api,
            secret,
            mode,
            publisher: watch::Sender::new(None),
            polling: Arc::default(),
        }
    }

    /// Subscribes to the published certificate.
    pub fn reader(&self) -> CertificateReader {
        self.publisher.subscribe()
    }

    /// Maintains the certificate until cancelled. Errors are logged and retried, and the last certificate stays in
    /// use.
    pub async fn run(self, cancel: CancellationToken) {
        while !cancel.is_cancelled() {
            let pause = match self.poll().await {
                Ok(()) => POLL_INTERVAL,
                Err(error) => {
                    tracing::warn!(
                        error = &error as &dyn std::error::Error,
                        "cannot reconcile the serving certificate, trying again"
                    );
                    if self.publisher.borrow().is_some() {
                        POLL_INTERVAL
                    } else {
                        FIRST_RETRY
                    }
                }
            };
            let _elapsed = cancel.run_until_cancelled(tokio::time::sleep(pause)).await;
        }
    }

    /// Loads, renews if due, publishes if it differs.
    pub(crate) async fn poll(&self) -> Result<(), KeepError> {
        let mut checked = self.polling.lock().await;
        let serving = match &self.mode {
            TlsMode::SelfManaged(names) => {
                let material = self.load_or_make(names, &mut checked).await?;
                Serving {
                    chain: material.chain,
                    key: material.key,
                    ca_bundle: Some(material.authorities),
                }
            }
            TlsMode::FromSecret => {
                let secret = self.get().await?;
                let provided = secret.as_ref().and_then(read_provided).ok_or_else(|| {
                    KeepError::Incomplete {
                        secret: self.secret.clone(),
                    }
                })?;
                if !is_usable(&provided.chain, &provided.key) {
                    let secret = self.secret.clone();
                    return Err(KeepError::Unusable { secret });
                }
                Serving {
                    chain: provided.chain,
                    key: provided.key,
                    ca_bundle: provided.authorities,
                }
            }
        };
        self.publisher.send_if_modified(|published| {
            let differs = published.as_deref() != Some(&serving);
            if differs {
                *published = Some(Arc::new(serving));
            }
            differs
        });
        Ok(())
    }

    async fn load_or_make(
        &self,
        names: &ServingNames,
        checked: &mut Option<Checked>,
    ) -> Result<Material, KeepError> {
        for _ in 0..CONFLICT_TRIES {
            let secret = self.get().await?;
            let stored = secret.as_ref().and_then(read_material);
            let now = Timestamp::now();
            let hour = now.as_second() / 3_600;
            if let Some((known, at)) = checked
                && *at == hour
                && stored.as_ref() == Some(known)
            {
                return Ok(known.clone());
            }
            let made = match (evaluate(stored.as_ref(), names, now), stored) {
                (Renewal::None, Some(stored)) => {
                    *checked = Some((stored.clone(), hour));
                    return Ok(stored);
                }
                (Renewal::Leaf(reason), Some(stored)) => {
                    tracing::info!(?reason, secret = %self.secret, "generating a serving certificate");
                    make_leaf(stored.authorities, stored.authority_key, names, now)?
                }
                (Renewal::Authority(reason), stored) => {
                    tracing::info!(?reason, secret = %self.secret, "generating a serving CA");
                    make_all(stored.as_ref(), names, now)?
                }
                (Renewal::None | Renewal::Leaf(_), None) => make_all(None, names, now)?,
            };
            match self.store(secret, &made).await {
                Ok(()) => return Ok(made),
                // Another process wrote the Secret first; use its certificate.
                Err(kube::Error::Api(status)) if status.code == 409 => {}
                Err(source) => {
                    return Err(KeepError::Write {
                        secret: self.secret.clone(),
                        source,
                    });
                }
            }
        }
        Err(KeepError::Contended {
            secret: self.secret.clone(),
        })
    }

    async fn get(&self) -> Result<Option<SecretObject>, KeepError> {
        self.api
            .get_opt(&self.secret.name)
            .await
            .map_err(|source| KeepError::Read {
                secret: self.secret.clone(),
                source,
            })
    }

    async fn store(
        &self,
        existing: Option<SecretObject>,
        material: &Material,
    ) -> Result<(), kube::Error> {
        let params = PostParams::default();
        match existing {
            // The resource version turns a concurrent write into a conflict.
            Some(mut secret) => {
                secret.data = Some(write_material(material, secret.data.take()));
                self.api
                    .replace(&self.secret.name, &params, &secret)
                    .await?;
            }
            None => {
                let mut secret = SecretObject::default();
                secret.metadata.name = Some(self.secret.name.clone());
                secret.data = Some(write_material(material, None));
                self.api.create(&params, &secret).await?;
            }
        }
        Ok(())
    }
}
