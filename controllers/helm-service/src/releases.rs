//! Reads Helm's release Secrets.

use std::cmp::Reverse;

use applier_api::client::{ApiError, SECRET};
use helm::carrier::Deployed;
use helm::{Failure, Installed, ReleaseName};
use helm_runner::{StoredRelease, decode_release, revision_of};
use serde_json::Value;

use crate::cluster::failure;
use crate::{Cluster, affordable, block_on, lasting, passing, text};

/// Helm's default for `--history-max`.
const MAX_REVISIONS: usize = 10;
const MAX_BYTES: usize = 32 << 20;
const BY_HAND: &str = "make the change in Git";

pub(crate) struct Revisions<'a> {
    cluster: &'a Cluster,
    /// The metadata of each Secret, newest first.
    secrets: Vec<Value>,
}

impl<'a> Revisions<'a> {
    /// An empty `storage` namespace is that of the release.
    pub(crate) fn list(
        cluster: &'a Cluster,
        storage: &str,
        release: &ReleaseName,
    ) -> Result<Self, Failure> {
        let (namespace, name) = (
            if storage.is_empty() {
                &release.namespace
            } else {
                storage
            },
            &release.name,
        );
        cluster.check_grant(
            &format!("the Secret of release {namespace}/{name}"),
            &[namespace],
        )?;
        let mut secrets =
            block_on(cluster.api.release_secrets(namespace, name)).map_err(failure)?;
        let revision = |it: &Value| revision_of(name, text(&it["name"]));
        secrets.retain(|it| revision(it).is_some());
        secrets.sort_by_key(|it| Reverse(revision(it)));
        Ok(Self { cluster, secrets })
    }

    /// Takes out the deployed revision, or else the newest.
    pub(crate) fn take_current(&mut self) -> Result<StoredRelease, Failure> {
        if self.secrets.is_empty() {
            return Err(lasting("the release has no Secret", BY_HAND));
        }
        let at = self
            .secrets
            .iter()
            .position(|it| it["labels"]["status"] == "deployed");
        let secret = self.secrets.remove(at.unwrap_or(0));
        self.read(&secret)
    }

    pub(crate) fn installed(mut self) -> Result<Installed, Failure> {
        let current = self.take_current()?;
        self.secrets.truncate(MAX_REVISIONS);
        Ok(Installed {
            deployed: Some(Deployed::Known {
                current: affordable("the deployed manifest", current.manifest)?,
                older: self.manifests(&self.secrets)?,
            }),
            values: Some(current.values),
        })
    }

    pub(crate) fn since(&self, since: Option<&str>) -> Result<Vec<String>, Failure> {
        if self
            .secrets
            .first()
            .is_none_or(|it| text(&it["labels"]["status"]).starts_with("uninstall"))
        {
            return Ok(vec![String::new()]);
        }
        let recent = self
            .secrets
            .iter()
            .take_while(|it| since.is_some() && it["creationTimestamp"].as_str() >= since)
            .count();
        if recent > MAX_REVISIONS {
            return Err(lasting(
                "the release was upgraded too often since the edit",
                BY_HAND,
            ));
        }
        self.manifests(&self.secrets[..recent.max(1)])
    }

    fn manifests(&self, secrets: &[Value]) -> Result<Vec<String>, Failure> {
        let mut all = Vec::new();
        for secret in secrets {
            all.push(affordable(
                "a deployed manifest",
                self.read(secret)?.manifest,
            )?);
            if all.iter().map(String::len).sum::<usize>() > MAX_BYTES {
                return Err(lasting(
                    "the release's history is too large",
                    "lower its maximum history",
                ));
            }
        }
        Ok(all)
    }

    fn read(&self, metadata: &Value) -> Result<StoredRelease, Failure> {
        let (namespace, name) = (text(&metadata["namespace"]), text(&metadata["name"]));
        let secret = self
            .cluster
            .get(SECRET, namespace, name)
            .map_err(|error| match error {
                ApiError::NotFound(_) => {
                    passing("the release changed while it was read", "let Helm finish")
                }
                other => failure(other),
            })?;
        decode_release(&secret["data"]).ok_or_else(|| {
            lasting(
                format!("Secret {namespace}/{name} cannot be decoded"),
                BY_HAND,
            )
        })
    }
}
