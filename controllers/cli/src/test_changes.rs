//! Builds GitChanges for unit tests.

use crds::views::GitChange;
use jiff::Timestamp;
use serde_json::{Value, json};

/// Returns the JSON of an edit of `deployment/web` by ann, so many seconds after 1970. It sets each field from 1 to 2.
pub(crate) fn json_of_edit(second: i64, fields: &[&str], status: &Value) -> Value {
    let values = fields
        .iter()
        .map(|field| json!({"field": field, "old": "1", "new": "2"}));
    json!({
        "metadata": {"name": format!("{second:06}"), "creationTimestamp": at(second).to_string()},
        "spec": {
            "gitTarget": "apps", "operation": "Update", "resourceVersion": second.to_string(), "author": "ann",
            "object": {"apiVersion": "apps/v1", "kind": "Deployment", "namespace": "shop", "name": "web"},
            "fields": fields, "values": Vec::from_iter(values), "hasAllFields": true,
        },
        "status": status,
    })
}

pub(crate) fn edit(second: i64, fields: &[&str], status: &Value) -> GitChange {
    serde_json::from_value(json_of_edit(second, fields, status)).unwrap()
}

pub(crate) fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

pub(crate) fn pending() -> Value {
    json!({"state": "Pending", "result": "Waits"})
}

pub(crate) fn committed(commit: &str) -> Value {
    json!({"state": "Pushed", "result": "Committed", "commit": commit})
}

pub(crate) fn refused(reason: &str) -> Value {
    json!({"state": "NotWritten", "result": "NotCommitted", "reason": reason, "message": format!("because of {reason}"), "remedy": "do this"})
}

/// Returns a status with more keys.
pub(crate) fn with(mut status: Value, more: &Value) -> Value {
    for (key, value) in more.as_object().unwrap() {
        status[key] = value.clone();
    }
    status
}

/// Returns the status of an edit that is partly committed as `abc`, with these results of its fields.
pub(crate) fn partly(fields: &[(&str, Value)]) -> Value {
    let fields = fields
        .iter()
        .map(|(field, status)| with(status.clone(), &json!({"field": field})));
    json!({"state": "NotWritten", "result": "PartlyCommitted", "commit": "abc", "reason": "Summary", "fields": Vec::from_iter(fields)})
}
