//! Reads what Helm has deployed from its release Secrets.

use std::cmp::Reverse;
use std::rc::Rc;

use helm_runner::{StoredRelease, decode_release};
use k8s_openapi::ByteString;
use model::{Namespace, Scope};
use serde::Deserialize as _;

use crate::pull::Run;
use crate::pull::lists::Listed;
use crate::pull::unwanted::label;

/// The revisions of a release.
pub(super) struct Revisions {
    /// The deployed one, or else the newest.
    pub(super) current: StoredRelease,
    others: Vec<Rc<Listed>>,
}

impl Revisions {
    /// Returns `None` if the release has no Secret, and an error if it cannot be read.
    pub(super) fn read(run: &Run<'_>, namespace: &str, name: &str) -> Result<Option<Self>, String> {
        let scope = Scope::Namespace(Namespace::new(namespace).map_err(|error| error.to_string())?);
        let served = run
            .kinds
            .get(&(String::new(), "Secret".to_owned()))
            .and_then(|it| it.first());
        let list = run
            .lists
            .get(served.map(|it| (*it, scope)))
            .pop()
            .ok_or("the cluster serves no Secrets")??;
        let prefix = format!("sh.helm.release.v1.{name}.v");
        let mut found = Vec::from_iter(list.iter().filter_map(|(id, secret)| {
            let revision: u64 = id.name.as_str().strip_prefix(&prefix)?.parse().ok()?;
            Some((
                (
                    label(&secret.object(), "status") == Some("deployed"),
                    revision,
                ),
                Rc::clone(secret),
            ))
        }));
        found.sort_by_key(|it| Reverse(it.0));
        let mut found = found.into_iter();
        let Some(((_, revision), secret)) = found.next() else {
            return Ok(None);
        };
        Ok(Some(Self {
            current: decode(&secret).ok_or_else(|| {
                format!("Secret {namespace}/{prefix}{revision} cannot be decoded")
            })?,
            others: found.map(|it| it.1).collect(),
        }))
    }

    pub(super) fn other_manifests(&self) -> Vec<String> {
        self.others
            .iter()
            .filter_map(|it| Some(decode(it)?.manifest))
            .collect()
    }
}

fn decode(secret: &Listed) -> Option<StoredRelease> {
    decode_release(
        &ByteString::deserialize(&secret.object().value.get("data")?["release"])
            .ok()?
            .0,
    )
}
