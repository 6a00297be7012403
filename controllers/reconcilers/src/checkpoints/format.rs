//! How checkpoints are spread over Leases and encoded in them. Pure. This is a stored format.

use std::collections::{BTreeMap, BTreeSet};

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
/// The API server allows 256 KiB of annotations.
const MAX_BYTES: usize = 240 * 1024;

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

/// Removes the largest targets until the rest fits into a Lease, so that one cannot crowd the others out. Returns
/// those.
pub(super) fn fit(targets: &mut Targets) -> BTreeSet<Uid> {
    let size =
        |entry: &(&Uid, &TargetCheckpoints)| serde_json::to_vec(entry).map_or(0, |json| json.len());
    let mut sizes = Vec::from_iter(targets.iter().map(|entry| (size(&entry), entry.0.clone())));
    sizes.sort();
    let mut total = 0;
    sizes.retain(|(size, _)| {
        total += size;
        total > MAX_BYTES
    });
    let left_out: BTreeSet<_> = sizes.into_iter().map(|(_, uid)| uid).collect();
    targets.retain(|uid, _| !left_out.contains(uid));
    left_out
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
        r#""configmaps team":{"published":20,"at":1000,"gap":{"from":1,"to":2,"only_edits":true},"#,
        r#""edits":{"version":14,"at":900},"settled":[17]},"#,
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
    fn every_field_of_format_1_is_read() {
        let targets = decode(&lease(FORMAT_1)).unwrap();
        assert_eq!(targets.keys().map(shard_of).collect::<Vec<_>>(), [12]);
        let (written, _) = encode("name".to_owned(), None, targets);
        assert_eq!(written.annotations()[ANNOTATION], FORMAT_1);
    }

    #[test]
    fn a_target_that_is_too_large_is_left_out_alone() {
        let large = FORMAT_1
            .replace("c0ffee", "cafe")
            .replace("app=web", &"x".repeat(MAX_BYTES));
        let mut targets = decode(&lease(&large)).unwrap();
        targets.extend(decode(&lease(FORMAT_1)).unwrap());
        assert_eq!(fit(&mut targets), [Uid::new("cafe").unwrap()].into());
        assert_eq!(targets, decode(&lease(FORMAT_1)).unwrap());
    }

    #[test]
    fn an_unknown_or_invalid_format_is_an_error() {
        for text in ["", "{}", r#"{"version":2,"targets":{}}"#] {
            assert!(decode(&lease(text)).is_err(), "{text}");
        }
    }
}
