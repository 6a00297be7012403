//! How checkpoints are spread over Leases and encoded in them. Pure. This is a stored format.

use std::collections::BTreeMap;

use k8s_openapi::api::coordination::v1::Lease;
use kube::ResourceExt;
use kube::api::ObjectMeta;
use model::{ObjectName, Uid};
use serde::{Deserialize, Serialize};
use source::TargetCheckpoints;

/// The number of Leases. It is fixed, so that RBAC can name them.
pub(super) const SHARDS: usize = 16;
const ANNOTATION: &str = "configbutler.ai/checkpoints";
const VERSION: u32 = 1;

pub(super) type Targets = BTreeMap<Uid, TargetCheckpoints>;

#[derive(Serialize, Deserialize)]
struct Stored {
    version: u32,
    targets: Targets,
}

/// Returns the shard of a target: the first hexadecimal digit of its UID.
pub(super) fn shard_of(uid: &Uid) -> usize {
    let digit = uid.as_str().chars().find_map(|it| it.to_digit(16));
    digit.unwrap_or(0) as usize
}

pub(super) fn lease_name(prefix: &ObjectName, shard: usize) -> String {
    format!("{prefix}-checkpoint-{shard}")
}

/// Returns the Lease and the size of its content.
pub(super) fn encode(
    name: String,
    resource_version: Option<String>,
    targets: Targets,
) -> (Lease, usize) {
    let text = serde_json::to_string(&Stored {
        version: VERSION,
        targets,
    })
    .expect("because strings and numbers can be written as JSON");
    let size = text.len();
    let labels = [
        ("app.kubernetes.io/name", "gitops-reverser"),
        ("app.kubernetes.io/component", "checkpoint"),
    ];
    let metadata = ObjectMeta {
        name: Some(name),
        resource_version,
        labels: Some(
            labels
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .into(),
        ),
        annotations: Some([(ANNOTATION.to_owned(), text)].into()),
        ..ObjectMeta::default()
    };
    (
        Lease {
            metadata,
            spec: None,
        },
        size,
    )
}

/// Returns the checkpoints in a Lease, or why they cannot be read.
pub(super) fn decode(lease: &Lease) -> Result<Targets, String> {
    let text = lease
        .annotations()
        .get(ANNOTATION)
        .ok_or_else(|| format!("it has no annotation {ANNOTATION}"))?;
    match serde_json::from_str(text) {
        Ok(Stored {
            version: VERSION,
            targets,
        }) => Ok(targets),
        Ok(Stored { version, .. }) => {
            Err(format!("its format {version} is newer than this release"))
        }
        Err(error) => Err(format!("its annotation {ANNOTATION} is not valid: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORMAT_1: &str = concat!(
        r#"{"version":1,"targets":{"c0ffee":{"cluster":"5e1f","collections":{"#,
        r#""configmaps shop":{"published":14,"accepted":20,"at":1000,"#,
        r#""commit":"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa","gap":{"from":1,"to":2}},"#,
        r#""deployments.apps * app=web":{"published":9,"at":1000,"objects":7}}}}}"#
    );

    fn lease(text: &str) -> Lease {
        let mut lease = Lease::default();
        lease
            .annotations_mut()
            .insert(ANNOTATION.to_owned(), text.to_owned());
        lease
    }

    #[test]
    fn format_1_is_read_whole() {
        let targets = decode(&lease(FORMAT_1)).unwrap();
        assert_eq!(targets.keys().map(shard_of).collect::<Vec<_>>(), [12]);
        let (written, _) = encode("name".to_owned(), None, targets);
        assert_eq!(written.annotations()[ANNOTATION], FORMAT_1);
    }

    #[test]
    fn other_content_is_an_error() {
        for text in ["", "{}", r#"{"version":2,"targets":{}}"#] {
            assert!(decode(&lease(text)).is_err(), "{text}");
        }
    }
}
