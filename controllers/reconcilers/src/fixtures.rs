//! Configuration objects for tests, from the few fields that a test is about.

use std::time::Duration;

use policy::InClusterConsent;
use repository::{Limits, ProxyPolicy};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::object_key::NamespacedName;
use crate::settings::{KubeConfigPolicy, Settings};

/// The wall time of every reconcile.
pub(crate) const NOW: u64 = 1_761_038_050_000;

pub(crate) fn settings() -> Settings {
    Settings {
        steady: Duration::from_secs(300),
        converging: Duration::from_secs(10),
        in_cluster: InClusterConsent::default(),
        kubeconfig: KubeConfigPolicy::default(),
        sensitivity: model::Sensitivity::default(),
        allow_git_http: false,
        receiver_enabled: false,
        helm_enabled: false,
        commit_request_ttl: Duration::ZERO,
        default_known_hosts: None,
        allow_missing_known_hosts: false,
        git_proxy: ProxyPolicy::Direct,
        attribution: None,
        git_limits: Limits::RECOMMENDED,
        namespace: model::Namespace::new("ops").unwrap(),
        lease_prefix: model::ObjectName::new("test").expect("because the name is valid"),
        instance: "test".to_owned(),
        write_fence: client::WriteFence::default(),
    }
}

/// Reads `namespace/name`.
pub(crate) fn object_key(text: &str) -> NamespacedName {
    let (namespace, name) = text.split_once('/').unwrap();
    NamespacedName::named(namespace, name).unwrap()
}

/// Builds an object whose UID is its `namespace/name`, and merges `more` over it.
pub(crate) fn object<K: DeserializeOwned>(kind: &str, at: &str, spec: Value, more: Value) -> K {
    let object_key = object_key(at);
    let mut object = json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": kind,
        "metadata": {
            "namespace": object_key.namespace, "name": object_key.name, "uid": at, "generation": 1,
            "creationTimestamp": "2026-01-01T00:00:00Z",
        },
        "spec": spec,
    });
    merge(&mut object, &more);
    serde_json::from_value(object).unwrap()
}

fn merge(into: &mut Value, more: &Value) {
    match (into, more) {
        (Value::Object(into), Value::Object(more)) => {
            for (key, value) in more {
                merge(into.entry(key.clone()).or_insert(Value::Null), value);
            }
        }
        (into, more) => *into = more.clone(),
    }
}

/// A status that says `Ready` with this status and reason.
pub(crate) fn ready(status: &str, reason: &str) -> Value {
    json!({"status": {"conditions": [{
        "type": "Ready", "status": status, "reason": reason, "message": "its own words",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }]}})
}
