//! Stores one text in a fixed set of Secrets. This is a stored format.
//!
//! `NAME-journal-0` has the first part, and names the Secrets with the others. Those alternate between two sets, and are
//! written first, so that its own update replaces the whole text at once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Api, ObjectMeta, PostParams};
use model::sanitize::JOURNAL_SECRET_TYPE;
use model::{Namespace, ObjectName};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

const VERSION: u32 = 1;
/// With the index, a Secret stays within 256 KiB. Its limit is 1 MiB, but small writes are easier on etcd.
const PART_BYTES: usize = 255 << 10;
const MAX_FURTHER_PARTS: u8 = 7;
pub(super) const CAPACITY: usize = PART_BYTES * (1 + MAX_FURTHER_PARTS as usize);

const FIRST: u8 = 0;
const PART_KEY: &str = "part";
const INDEX_KEY: &str = "index";
const TIMEOUT: Duration = Duration::from_secs(5);

type Data = BTreeMap<String, ByteString>;

#[derive(Serialize, Deserialize)]
struct Index {
    version: u32,
    /// The numbers of the Secrets with the further parts.
    parts: Vec<u8>,
}

impl Index {
    fn of(first: &Data) -> Option<Self> {
        let index: Self = serde_json::from_slice(&first.get(INDEX_KEY)?.0).ok()?;
        (index.version == VERSION).then_some(index)
    }
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("{0}")]
    Transient(String),
    #[error("{0}")]
    Lasting(String),
}

pub(super) struct Secrets {
    api: Api<Secret>,
    prefix: String,
    /// The resourceVersion of each Secret after our last request.
    versions: BTreeMap<u8, String>,
    /// The further parts that the first Secret names.
    parts: Vec<u8>,
    /// Whether an update of the first Secret has failed, and may have been stored all the same.
    is_index_uncertain: bool,
    /// The further Secrets that may have content. A new leader does not know which its predecessor has left.
    maybe_used: BTreeSet<u8>,
}

impl Secrets {
    pub(super) fn new(client: kube::Client, namespace: &Namespace, prefix: &ObjectName) -> Self {
        Self {
            api: Api::namespaced(client, namespace.as_str()),
            prefix: format!("{prefix}-journal"),
            versions: BTreeMap::new(),
            parts: Vec::new(),
            is_index_uncertain: false,
            maybe_used: (1..=2 * MAX_FURTHER_PARTS).collect(),
        }
    }

    /// Returns the text, which is empty if none was ever written.
    pub(super) async fn read(&mut self) -> Result<Vec<u8>, Failure> {
        let Some(mut first) = self.get(FIRST).await? else {
            return Ok(Vec::new());
        };
        let index = Index::of(&first).ok_or_else(|| self.damaged(FIRST))?;

        let mut text = first.remove(PART_KEY).ok_or_else(|| self.damaged(FIRST))?.0;
        for &number in &index.parts {
            let part = self
                .get(number)
                .await?
                .and_then(|mut it| it.remove(PART_KEY));
            text.extend(part.ok_or_else(|| self.damaged(number))?.0);
        }
        self.parts = index.parts;
        Ok(text)
    }

    /// Replaces the text. Returns the number of its parts.
    pub(super) async fn write(&mut self, text: &[u8]) -> Result<u32, Failure> {
        let part = |bytes: &[u8]| Data::from([(PART_KEY.to_owned(), ByteString(bytes.to_vec()))]);
        let mut chunks = text.chunks(PART_BYTES);
        let mut first = part(chunks.next().unwrap_or_default());

        // The parts that the stored index names must not be overwritten.
        if self.is_index_uncertain {
            let index = self.get(FIRST).await?.as_ref().and_then(Index::of);
            self.parts = index.map(|it| it.parts).unwrap_or_default();
        }
        let start = match self.parts.first() {
            Some(1) => 1 + MAX_FURTHER_PARTS,
            _ => 1,
        };
        let (mut parts, mut count) = (Vec::new(), 1);
        for (chunk, number) in chunks.zip(start..) {
            self.maybe_used.insert(number);
            self.put(number, part(chunk)).await?;
            parts.push(number);
            count += 1;
        }
        let index = Index {
            version: VERSION,
            parts,
        };
        let encoded = serde_json::json!(index).to_string();
        first.insert(INDEX_KEY.to_owned(), ByteString(encoded.into_bytes()));
        self.is_index_uncertain = true;
        self.put(FIRST, first).await?;
        (self.parts, self.is_index_uncertain) = (index.parts, false);

        self.empty_unused().await;
        Ok(count)
    }

    /// Empties the Secrets with parts of earlier texts, which can have a credential. The operator may not delete them.
    ///
    /// The stored text is whole without this, so a failure is only logged. The next call tries again, unless it was forbidden.
    pub(super) async fn empty_unused(&mut self) {
        if self.is_index_uncertain {
            return;
        }
        let mut unused = self.maybe_used.clone();
        unused.retain(|number| !self.parts.contains(number));
        for number in unused {
            let emptied = self.empty(number).await;
            if let Err(error) = &emptied {
                tracing::warn!(%error, "cannot empty an unused Secret of the journal");
            }
            if !matches!(emptied, Err(Failure::Transient(_))) {
                self.maybe_used.remove(&number);
            }
        }
    }

    async fn empty(&mut self, number: u8) -> Result<(), Failure> {
        match self.get(number).await? {
            Some(data) if !data.is_empty() => self.put(number, Data::new()).await,
            _ => Ok(()),
        }
    }

    /// Returns whether the Secrets with the text are as we have written them.
    pub(super) async fn are_unchanged(&self) -> bool {
        for number in self.parts.iter().chain([&FIRST]) {
            let name = self.name(*number);
            let found = request("read", &name, self.api.get_metadata(&name)).await;
            let version = found.ok().and_then(|it| it.metadata.resource_version);
            if version.is_none() || version.as_ref() != self.versions.get(number) {
                return false;
            }
        }
        true
    }

    async fn get(&mut self, number: u8) -> Result<Option<Data>, Failure> {
        let name = self.name(number);
        let secret = request("read", &name, self.api.get_opt(&name)).await?;
        self.versions.remove(&number);
        Ok(secret.map(|secret| {
            let version = secret.metadata.resource_version;
            self.versions.extend(version.map(|it| (number, it)));
            secret.data.unwrap_or_default()
        }))
    }

    /// The client checks the Lease after the version was read. A former leader fails either that check or the update.
    async fn put(&mut self, number: u8, data: Data) -> Result<(), Failure> {
        if self.versions.contains_key(&number) && self.try_put(number, &data).await.is_ok() {
            return Ok(());
        }
        self.get(number).await?;
        self.try_put(number, &data).await
    }

    async fn try_put(&mut self, number: u8, data: &Data) -> Result<(), Failure> {
        let (name, options) = (self.name(number), PostParams::default());
        let label = (
            "app.kubernetes.io/name".to_owned(),
            "gitops-reverser".to_owned(),
        );
        let secret = Secret {
            metadata: ObjectMeta {
                name: Some(name.clone()),
                labels: Some([label].into()),
                resource_version: self.versions.remove(&number),
                ..ObjectMeta::default()
            },
            type_: Some(JOURNAL_SECRET_TYPE.to_owned()),
            data: Some(data.clone()),
            ..Secret::default()
        };
        let written = match secret.metadata.resource_version {
            Some(_) => request("write", &name, self.api.replace(&name, &options, &secret)).await?,
            None => request("create", &name, self.api.create(&options, &secret)).await?,
        };
        let version = written.metadata.resource_version;
        self.versions.extend(version.map(|it| (number, it)));
        Ok(())
    }

    fn name(&self, number: u8) -> String {
        format!("{}-{number}", self.prefix)
    }

    fn damaged(&self, number: u8) -> Failure {
        let name = self.name(number);
        Failure::Lasting(format!(
            "Secret {name} was damaged, or from a newer release"
        ))
    }
}

async fn request<T>(
    verb: &str,
    name: &str,
    request: impl Future<Output = kube::Result<T>>,
) -> Result<T, Failure> {
    let failed = |cause: &str| format!("cannot {verb} Secret {name}: {cause}");
    match timeout(TIMEOUT, request).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(kube::Error::Api(status))) if status.code == 403 => {
            Err(Failure::Lasting(failed(&status.message)))
        }
        Ok(Err(kube::Error::Api(status))) => Err(Failure::Transient(failed(&status.message))),
        Ok(Err(_)) | Err(_) => Err(Failure::Transient(failed(
            "the API server did not answer, or the Lease is not held",
        ))),
    }
}
