//! The replicas behind an `APIService`.
//!
//! Each replica lists its address in an annotation of the object. An entry may be left from a crash, so only a probe
//! tells whether a replica runs. The key of an entry ends with the newest version of the stored
//! protections that the replica reads.

use std::net::SocketAddr;

use futures::future::{BoxFuture, join_all};
use k8s_openapi::kube_aggregator::pkg::apis::apiregistration::v1::APIService;
use kube::ResourceExt as _;
use serde_json::{Map, Value, json};

const KEY_PREFIX: &str = "replicas.configbutler.ai/";
/// That of this release. A key without a version is of the first.
const VERSION: u32 = 3;

/// Tells whether the replica at an address is ready.
pub type Probe = Box<dyn Fn(SocketAddr) -> BoxFuture<'static, bool> + Send + Sync>;

/// This process among the replicas.
pub struct Replicas {
    /// The address at which the others reach this process.
    pub own: SocketAddr,
    /// The readiness probe for the others.
    pub probe: Probe,
    /// Is called with the lowest version among the ready replicas, whenever that is found out.
    pub report_version: Box<dyn Fn(u32) + Send + Sync>,
}

impl Replicas {
    pub(crate) fn is_listed(&self, service: &APIService) -> bool {
        service.annotations().get(&key(self.own, VERSION)) == Some(&self.own.to_string())
    }

    /// Reports the lowest version among the ready replicas. Returns whether one of an earlier release is listed.
    pub(crate) async fn check_earlier(&self, service: &APIService) -> bool {
        let earlier_version = |address: SocketAddr| {
            (1..VERSION).find(|it| service.annotations().contains_key(&key(address, *it)))
        };
        let others = listed(service).filter(|address| *address != self.own);
        let earlier = others.filter_map(|address| Some((address, earlier_version(address)?)));
        let probes = earlier.map(|(address, version)| async move {
            (self.probe)(address).await.then_some(version)
        });
        let versions = join_all(probes).await;
        (self.report_version)(versions.iter().flatten().copied().min().unwrap_or(VERSION));
        !versions.is_empty()
    }

    /// Probes the other replicas that are listed, and returns those that are ready and those that are not.
    pub(crate) async fn probe_others(&self, service: &APIService) -> [Vec<SocketAddr>; 2] {
        let others = listed(service).filter(|address| *address != self.own);
        let probes: Vec<_> = others
            .map(|address| async move { (address, (self.probe)(address).await) })
            .collect();
        let [mut ready, mut gone] = [Vec::new(), Vec::new()];
        for (address, is_ready) in join_all(probes).await {
            if is_ready { &mut ready } else { &mut gone }.push(address);
        }
        [ready, gone]
    }
}

fn listed(service: &APIService) -> impl Iterator<Item = SocketAddr> {
    let annotations = service.annotations().iter();
    annotations
        .filter(|(key, _)| key.starts_with(KEY_PREFIX))
        .filter_map(|(_, address)| address.parse().ok())
}

/// Returns the merge patch that adds and removes entries. Each has its own key, so replicas never conflict.
pub(crate) fn patch(add: &[SocketAddr], remove: &[SocketAddr]) -> Value {
    let added = add
        .iter()
        .map(|address| (key(*address, VERSION), json!(address.to_string())));
    let removed = remove.iter().map(|address| key(*address, VERSION));
    let earlier_keys = |&address: &SocketAddr| (1..VERSION).map(move |it| key(address, it));
    let outdated = add.iter().chain(remove).flat_map(earlier_keys);
    let removed = removed.chain(outdated).map(|key| (key, Value::Null));
    let annotations: Map<String, Value> = added.chain(removed).collect();
    json!({"metadata": {"annotations": annotations}})
}

fn key(address: SocketAddr, version: u32) -> String {
    let ip = address.ip().to_string().replace(':', "-");
    let key = format!("{KEY_PREFIX}at-{ip}-{}", address.port());
    match version {
        1 => key,
        _ => format!("{key}.v{version}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_of_both_families_are_listed_under_valid_keys() {
        let addresses = ["10.0.0.7:10250", "[::1]:10250"].map(|text| text.parse().unwrap());
        let mut added = patch(&addresses, &[]);
        let annotations = added["metadata"]["annotations"].as_object_mut().unwrap();
        annotations.retain(|_, address| !address.is_null());
        let service: APIService = serde_json::from_value(added).unwrap();
        let keys: Vec<_> = service.annotations().keys().collect();
        let expected = [
            "replicas.configbutler.ai/at---1-10250.v3",
            "replicas.configbutler.ai/at-10.0.0.7-10250.v3",
        ];
        assert_eq!(keys, expected);
        assert_eq!(
            listed(&service).collect::<Vec<_>>(),
            [addresses[1], addresses[0]]
        );
    }

    #[tokio::test]
    async fn only_a_ready_replica_with_an_earlier_key_is_reported() {
        for (key, address, expected) in [
            ("at-10.0.0.2-1", "10.0.0.2:1", 1),
            ("at-10.0.0.2-1.v2", "10.0.0.2:1", 2),
            ("at-10.0.0.2-1.v3", "10.0.0.2:1", 3),
            ("at-10.0.0.2-9", "10.0.0.2:9", 3),
            ("at-10.0.0.1-1", "10.0.0.1:1", 3),
        ] {
            let (reports, reported) = std::sync::mpsc::channel();
            let replicas = Replicas {
                own: "10.0.0.1:1".parse().unwrap(),
                probe: Box::new(|address| Box::pin(async move { address.port() == 1 })),
                report_version: Box::new(move |version| reports.send(version).unwrap()),
            };
            let service =
                json!({"metadata": {"annotations": {format!("{KEY_PREFIX}{key}"): address}}});
            let service = serde_json::from_value(service).unwrap();
            replicas.check_earlier(&service).await;
            assert_eq!(reported.try_recv(), Ok(expected), "{key}");
        }
    }
}
