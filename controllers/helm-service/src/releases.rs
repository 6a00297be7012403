//! Reads Helm's release Secrets.

use std::cmp::Reverse;

use applier_api::client::{ApiError, SECRET};
use helm::carrier::{Deployed, FailedUpgrade};
use helm::{Failure, Installed, RecentRevisions, ReleaseName};
use helm_runner::{StoredRelease, decode_release, revision_of};
use serde_json::Value;

use crate::cluster::failure;
use crate::{Cluster, block_on, permanent, text, transient, within_node_limit};

/// Helm's default for `--history-max`.
const MAX_REVISIONS: usize = 10;
/// How many revisions' values are read for the text check.
const MAX_CHECKED: usize = 100;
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
        cluster
            .check_grant(
                &format!("the Secret of release {namespace}/{name}"),
                &[namespace],
            )
            .map_err(forbidden)?;
        let mut secrets = block_on(cluster.api.release_secrets(namespace, name))
            .map_err(|error| unread(namespace, error))?;
        let revision = |secret: &Value| revision_of(name, text(&secret["name"]));
        secrets.retain(|secret| revision(secret).is_some());
        secrets.sort_by_key(|secret| Reverse(revision(secret)));
        Ok(Self { cluster, secrets })
    }

    /// Takes out the deployed revision, or else the newest.
    pub(crate) fn take_current(&mut self) -> Result<StoredRelease, Failure> {
        if self.secrets.is_empty() {
            return Err(Failure::not_stored());
        }
        let at = self
            .secrets
            .iter()
            .position(|secret| secret["labels"]["status"] == "deployed");
        let secret = self.secrets.remove(at.unwrap_or(0));
        self.read(&secret)
    }

    pub(crate) fn installed(mut self) -> Result<Installed, Failure> {
        let current = self.take_current()?;
        let (mut older, mut others) = (Vec::new(), Vec::new());
        for secret in self.secrets.iter().take(MAX_CHECKED) {
            let revision = self.read(secret)?;
            if older.len() < MAX_REVISIONS {
                add_manifest(&mut older, revision.manifest)?;
            }
            if !others.contains(&revision.values) {
                others.push(revision.values);
            }
        }

        Ok(Installed {
            parameters: Vec::new(),
            deployed: Some(Deployed::Known {
                current: within_node_limit("the deployed manifest", current.manifest)?,
                older,
            }),
            values: helm::DeployedValues::Known {
                current: current.values,
                others,
            },
        })
    }

    /// Returns the upgrade before the last rollback, unless another has been deployed since.
    pub(crate) fn failed_upgrade(&self) -> Result<Option<FailedUpgrade>, Failure> {
        let revisions = self.secrets.iter().take(MAX_REVISIONS);
        rolled_back(revisions.map(|secret| self.read(secret)))
    }

    pub(crate) fn since(&self, since: Option<&str>) -> Result<RecentRevisions, Failure> {
        let Some(newest) = self.secrets.first() else {
            return Ok(RecentRevisions::default());
        };
        if text(&newest["labels"]["status"]).starts_with("uninstall") {
            return Ok(RecentRevisions::Uninstalled);
        }
        let recent = self
            .secrets
            .iter()
            .take_while(|secret| since.is_some() && secret["creationTimestamp"].as_str() >= since)
            .count();
        if recent > MAX_REVISIONS {
            return Err(permanent(
                "the release was upgraded too often since the edit",
                BY_HAND,
            ));
        }
        let mut all = Vec::new();
        for secret in &self.secrets[..recent.max(1)] {
            add_manifest(&mut all, self.read(secret)?.manifest)?;
        }
        Ok(RecentRevisions::Manifests(all))
    }

    fn read(&self, metadata: &Value) -> Result<StoredRelease, Failure> {
        let (namespace, name) = (text(&metadata["namespace"]), text(&metadata["name"]));
        let secret = self
            .cluster
            .get(SECRET, namespace, name)
            .map_err(|error| match error {
                ApiError::NotFound(_) => {
                    transient("the release changed while it was read", "let Helm finish")
                }
                other => unread(namespace, other),
            })?;
        decode_release(&secret["data"]).ok_or_else(|| {
            permanent(
                format!("Secret {namespace}/{name} cannot be decoded"),
                BY_HAND,
            )
        })
    }
}

/// Takes revisions, newest first. Those that are newer than the rollback are Flux's retries.
fn rolled_back(
    revisions: impl Iterator<Item = Result<StoredRelease, Failure>>,
) -> Result<Option<FailedUpgrade>, Failure> {
    let mut rollback: Option<StoredRelease> = None;
    for revision in revisions {
        let revision = revision?;
        if revision.is_rollback {
            rollback.get_or_insert(revision);
        } else if let Some(restored) = rollback {
            return Ok(revision.has_failed.then(|| FailedUpgrade {
                changes_chart: chart_of(&revision) != chart_of(&restored),
                revision: revision.revision,
                values: revision.values,
                restored_values: restored.values,
            }));
        } else if revision.is_deployed && !revision.has_failed {
            break;
        }
    }
    Ok(None)
}

/// Leaves out the commit or digest that Flux appends to a version.
fn chart_of(revision: &StoredRelease) -> (&str, Option<&str>) {
    (
        &revision.chart_name,
        revision.chart_version.split('+').next(),
    )
}

fn add_manifest(all: &mut Vec<String>, manifest: String) -> Result<(), Failure> {
    all.push(within_node_limit("a deployed manifest", manifest)?);
    if all.iter().map(String::len).sum::<usize>() > MAX_BYTES {
        return Err(permanent(
            "the release's history is too large",
            "lower its maximum history",
        ));
    }
    Ok(())
}

fn unread(namespace: &str, error: ApiError) -> Failure {
    let ApiError::Forbidden(..) = error else {
        return failure(error);
    };
    let remedy = format!(
        "add {namespace} to the operator's chart value helmValues.releaseNamespaces, or let the KubeProvider's identity get and list Secrets there"
    );
    forbidden(permanent(
        format!("the release Secrets in {namespace} may not be read"),
        &remedy,
    ))
}

/// Edits wait until somebody grants the access.
fn forbidden(failure: Failure) -> Failure {
    Failure {
        issue: model::IssueKind::HelmValuesUnknown,
        is_transient: true,
        ..failure
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_upgrade_counts_from_its_rollback_until_another_is_deployed() {
        for (history, expected) in [
            ("superseded failed rollback", Some(2)),
            ("superseded failed rollback rollback", Some(2)),
            ("superseded failed rollback pending", Some(2)),
            ("superseded failed rollback failed", Some(2)),
            ("superseded failed rollback failed rollback", Some(4)),
            ("superseded failed rollback deployed", None),
            ("superseded superseded rollback", None),
            ("deployed failed", None),
        ] {
            let revisions =
                Vec::from_iter((1..).zip(history.split(' ')).map(|(revision, state)| {
                    Ok(StoredRelease {
                        revision,
                        is_deployed: state == "deployed",
                        has_failed: state == "failed",
                        is_rollback: state == "rollback",
                        chart_name: "web".to_owned(),
                        chart_version: format!("1.0.0+{revision}"),
                        manifest: String::new(),
                        values: Value::Null,
                    })
                }));
            let found = rolled_back(revisions.into_iter().rev()).ok().unwrap();
            let found = found.map(|upgrade| (upgrade.revision, upgrade.changes_chart));
            assert_eq!(
                found,
                expected.map(|revision| (revision, false)),
                "{history}"
            );
        }
    }
}
