//! What the leader tells the other replicas, in an annotation of the Lease. Pure.

use std::net::SocketAddr;

use k8s_openapi::api::coordination::v1::Lease;
use kube::ResourceExt as _;
use serde::{Deserialize, Serialize};

use super::candidate::holder;

const ANNOTATION: &str = "configbutler.ai/leader";

/// The listeners of a replica that others forward to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Addresses {
    pub(crate) api: Option<SocketAddr>,
    pub(crate) receiver: Option<SocketAddr>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LeaderRecord {
    /// The holder that wrote the record. An older version takes the Lease without replacing it.
    pub(super) holder: String,
    pub(super) addresses: Addresses,
    /// Identifies the place of the holder's journals.
    pub(super) journals: String,
}

impl LeaderRecord {
    /// Returns the last record that was written, even if its holder is gone.
    pub(super) fn last(lease: &Lease) -> Option<Self> {
        serde_json::from_str(lease.annotations().get(ANNOTATION)?).ok()
    }

    pub(super) fn write_to(&self, lease: &mut Lease) {
        let text = serde_json::json!(self).to_string();
        lease.annotations_mut().insert(ANNOTATION.to_owned(), text);
    }
}

/// Returns the addresses of the current holder.
pub(super) fn addresses(lease: Option<&Lease>) -> Addresses {
    let record = lease.and_then(LeaderRecord::last);
    let current = record.filter(|record| lease.and_then(holder) == Some(record.holder.as_str()));
    current.map(|record| record.addresses).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_count_only_while_their_writer_holds_the_lease() {
        let record = LeaderRecord {
            holder: "one".to_owned(),
            addresses: Addresses {
                api: "[::1]:10250".parse().ok(),
                receiver: None,
            },
            journals: "redis".to_owned(),
        };
        let mut lease = Lease::default();
        record.write_to(&mut lease);
        let none = Addresses::default();
        for (holder, expected) in [
            (Some("one"), record.addresses),
            (Some("two"), none),
            (None, none),
        ] {
            lease.spec.get_or_insert_default().holder_identity = holder.map(str::to_owned);
            assert_eq!(addresses(Some(&lease)), expected);
            assert_eq!(LeaderRecord::last(&lease).as_ref(), Some(&record));
        }
    }
}
