//! The replicas behind an `APIService`.
//!
//! Each replica lists its address in an annotation of the object. An entry may be left from a crash, so only a probe
//! tells whether a replica runs.

use std::net::SocketAddr;

use futures::future::{BoxFuture, join_all};
use k8s_openapi::kube_aggregator::pkg::apis::apiregistration::v1::APIService;
use kube::ResourceExt as _;
use serde_json::{Map, Value, json};

const KEY_PREFIX: &str = "replicas.configbutler.ai/";

/// Tells whether the replica at an address is ready.
pub type Probe = Box<dyn Fn(SocketAddr) -> BoxFuture<'static, bool> + Send + Sync>;

/// This process among the replicas.
pub struct Replicas {
    /// The address at which the others reach this process.
    pub own: SocketAddr,
    /// The readiness probe for the others.
    pub probe: Probe,
}

impl Replicas {
    pub(crate) fn is_listed(&self, service: &APIService) -> bool {
        service.annotations().get(&key(self.own)) == Some(&self.own.to_string())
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
        .map(|address| (key(*address), json!(address.to_string())));
    let removed = remove.iter().map(|address| (key(*address), Value::Null));
    let annotations: Map<String, Value> = added.chain(removed).collect();
    json!({"metadata": {"annotations": annotations}})
}

fn key(address: SocketAddr) -> String {
    let ip = address.ip().to_string().replace(':', "-");
    format!("{KEY_PREFIX}at-{ip}-{}", address.port())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_of_both_families_are_listed_under_valid_keys() {
        let addresses = ["10.0.0.7:10250", "[::1]:10250"].map(|text| text.parse().unwrap());
        let service: APIService = serde_json::from_value(patch(&addresses, &[])).unwrap();
        let keys: Vec<_> = service.annotations().keys().collect();
        let expected = [
            "replicas.configbutler.ai/at---1-10250",
            "replicas.configbutler.ai/at-10.0.0.7-10250",
        ];
        assert_eq!(keys, expected);
        assert_eq!(
            listed(&service).collect::<Vec<_>>(),
            [addresses[1], addresses[0]]
        );
    }
}
