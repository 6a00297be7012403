//! The audit endpoint over real sockets, and the transports against a real Redis.
#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

mod endpoint;
mod transports;

use serde_json::{Value, json};

const SECRET_VALUE: &str = "cGxvdmVyLTkxYzQtc2VjcmV0";

/// The audit event of a Secret's creation; name and uid are the same.
fn created(name: &str) -> Value {
    let object = json!({
        "metadata": {"namespace": "a", "name": name, "uid": name, "resourceVersion": "1"},
        "data": {"password": SECRET_VALUE},
    });
    json!({
        "stage": "ResponseComplete", "verb": "create", "user": {"username": "ann"},
        "objectRef": {"resource": "secrets", "apiVersion": "v1", "namespace": "a", "name": name},
        "requestObject": object, "responseObject": object, "responseStatus": {"code": 201},
        "requestReceivedTimestamp": "2026-01-01T00:00:00.1Z", "stageTimestamp": "2026-01-01T00:00:00.2Z",
    })
}

fn event_list(events: &[Value]) -> String {
    json!({"apiVersion": "audit.k8s.io/v1", "kind": "EventList", "items": events}).to_string()
}
