//! Reads and writes the layers: the base in the Secret `NAME`, and the others in `NAME-1` and `NAME-2`.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, ObjectMeta, PostParams};
use model::{Millis, Namespace};
use tokio::time::{Instant, timeout};

use crate::Texts;
use crate::layers::{self, COUNT, Layers, Save};

/// How often a save checks that nobody else has changed or deleted a Secret. If so, it writes them all.
pub const CHECK_INTERVAL: Duration = Duration::from_secs(30);
const TIMEOUT: Duration = Duration::from_secs(3);
const LAYER: &str = "layer";

/// The data of a Secret.
pub type Entries = BTreeMap<String, ByteString>;

/// Access to one set. Only one process may save at a time.
#[derive(Clone)]
pub struct LayeredSecrets {
    api: Api<Secret>,
    name: String,
    type_: &'static str,
    base_entries: Entries,
    layers: Layers,
    /// The resourceVersion of each Secret after our last write.
    versions: [Option<String>; COUNT],
    checked_at: Instant,
}

/// What the Secrets have. Not `Debug`, because that may be secret.
pub struct Found {
    /// `None` without a readable base.
    pub texts: Option<Texts>,
    /// The entries of the base's Secret, if it was written without a layer.
    pub instead: Option<Entries>,
    /// Says which Secret is damaged. The texts then lack its changes and the later ones.
    pub damage: Option<String>,
}

/// A failed request.
#[derive(Debug, thiserror::Error)]
#[error("cannot {verb} Secret {name}: {cause}")]
pub struct Error {
    verb: &'static str,
    name: String,
    cause: String,
    /// Whether the operator lacks the right, so that another try is of no use.
    pub is_forbidden: bool,
}

impl LayeredSecrets {
    /// Prepares the access, without a request. The Secrets get the type `type_`.
    pub fn new(
        client: kube::Client,
        namespace: &Namespace,
        name: String,
        type_: &'static str,
    ) -> Self {
        Self {
            api: Api::namespaced(client, namespace.as_str()),
            name,
            type_,
            base_entries: Entries::new(),
            layers: Layers::default(),
            versions: Default::default(),
            checked_at: Instant::now(),
        }
    }

    /// Has each base written with these entries beside it.
    #[must_use]
    pub fn with_base_entries(self, base_entries: Entries) -> Self {
        Self {
            base_entries,
            ..self
        }
    }

    /// Returns the name of the base's Secret.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Reads the set, also while another process saves it.
    ///
    /// # Errors
    /// Fails if a request does.
    pub async fn read(&self) -> Result<Found, Error> {
        let mut secrets: [Entries; COUNT] = Default::default();
        // From the top down, or a save in between could make its changes seem to be missing.
        for (position, entries) in secrets.iter_mut().enumerate().rev() {
            let name = self.name_at(position);
            let secret = request("read", &name, self.api.get_opt(&name)).await?;
            *entries = secret.and_then(|it| it.data).unwrap_or_default();
        }

        let stored = secrets
            .each_mut()
            .map(|entries| Some(entries.remove(LAYER)?.0));
        let [base, ..] = secrets;
        if stored[0].is_none() && !base.is_empty() {
            return Ok(Found {
                texts: None,
                instead: Some(base),
                damage: None,
            });
        }
        let merged = layers::merge(&stored);
        let damaged = merged.damaged.map(|position| self.name_at(position));
        Ok(Found {
            texts: merged.texts,
            instead: None,
            damage: damaged
                .map(|name| format!("Secret {name} was deleted, damaged, or from a newer release")),
        })
    }

    /// Replaces the set. Call it each [`CHECK_INTERVAL`] even if nothing has changed.
    ///
    /// # Errors
    /// Fails if a write does. The next save then writes all Secrets, as it does after one that was cancelled.
    pub async fn save(&mut self, texts: Texts, now: Millis) -> Result<(), Error> {
        if self.checked_at.elapsed() >= CHECK_INTERVAL {
            self.checked_at = Instant::now();
            if self.layers.is_known() && !self.are_unchanged().await {
                self.layers = Layers::default();
            }
        }
        let Some(Save { writes, after }) = self.layers.plan(texts, now) else {
            return Ok(());
        };

        self.layers = Layers::default();
        for (position, bytes) in writes {
            let mut entries = Entries::from([(LAYER.to_owned(), ByteString(bytes))]);
            if position == 0 {
                entries.extend(self.base_entries.clone());
            }
            self.write(position, entries).await?;
        }
        self.layers = after;
        Ok(())
    }

    /// Writes the base's Secret with these entries and no layer, for a reader that knows none.
    ///
    /// # Errors
    /// Fails if the write does.
    pub async fn save_instead(&mut self, entries: Entries) -> Result<(), Error> {
        self.layers = Layers::default();
        self.write(0, entries).await
    }

    async fn are_unchanged(&self) -> bool {
        for (position, written) in self.versions.iter().enumerate() {
            let name = self.name_at(position);
            let found = request("read", &name, self.api.get_metadata(&name)).await;
            if !found.is_ok_and(|it| it.metadata.resource_version == *written) {
                return false;
            }
        }
        true
    }

    async fn write(&mut self, position: usize, entries: Entries) -> Result<(), Error> {
        let (name, parameters) = (self.name_at(position), PostParams::default());
        let label = (
            "app.kubernetes.io/name".to_owned(),
            "gitops-reverser".to_owned(),
        );
        let secret = Secret {
            metadata: ObjectMeta {
                name: Some(name.clone()),
                labels: Some([label].into()),
                ..ObjectMeta::default()
            },
            type_: Some(self.type_.to_owned()),
            data: Some(entries),
            ..Secret::default()
        };
        let write = async {
            match self.api.replace(&name, &parameters, &secret).await {
                Err(kube::Error::Api(status)) if status.code == 404 => {
                    self.api.create(&parameters, &secret).await
                }
                written => written,
            }
        };
        let written = request("write", &name, write).await?;
        self.versions[position] = written.metadata.resource_version;
        Ok(())
    }

    fn name_at(&self, position: usize) -> String {
        match position {
            0 => self.name.clone(),
            _ => format!("{}-{position}", self.name),
        }
    }
}

async fn request<T>(
    verb: &'static str,
    name: &str,
    request: impl Future<Output = kube::Result<T>>,
) -> Result<T, Error> {
    let (is_forbidden, cause) = match timeout(TIMEOUT, request).await {
        Ok(Ok(answer)) => return Ok(answer),
        Ok(Err(kube::Error::Api(status))) => (status.code == 403, status.message),
        Ok(Err(_)) | Err(_) => (false, "the API server did not answer".to_owned()),
    };
    Err(Error {
        verb,
        name: name.to_owned(),
        cause,
        is_forbidden,
    })
}
