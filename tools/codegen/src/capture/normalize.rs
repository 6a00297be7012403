//! Replaces what differs between runs, and keeps the relations between values.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

/// Members that are random, large, or about the machine.
const OMITTED: [&str; 6] = [
    "auditID",
    "sourceIPs",
    "fieldsV1",
    "annotations",
    "extra",
    "groups",
];

/// Normalizes a capture. Request `n` is moved to second `n`, and the timestamps that it set move with it.
pub(super) fn normalize(capture: &mut Value) {
    let requests = capture["audit"].as_array().into_iter().flatten();
    let starts: Vec<String> = requests
        .filter_map(|event| event["requestReceivedTimestamp"].as_str())
        .map(second)
        .collect();
    let mut versions = BTreeSet::new();
    let mut generated = Vec::new();
    visit(capture, &mut |key, value| {
        let text = value.as_str().unwrap_or_default();
        match key {
            "resourceVersion" => versions.extend(text.parse::<u64>()),
            "name" if text.starts_with("job-") && !generated.contains(value) => {
                generated.push(value.clone());
            }
            _ => {}
        }
    });
    let mut uids = BTreeMap::new();
    visit(capture, &mut |key, value| {
        if let Some(members) = value.as_object_mut() {
            members.retain(|key, _| !OMITTED.contains(&key.as_str()));
        }
        let Some(text) = value.as_str().filter(|text| !text.is_empty()) else {
            return;
        };
        let time = |fraction: &str| {
            let request = starts
                .iter()
                .filter(|start| **start <= second(text))
                .count();
            format!("2000-01-01T00:00:{request:02}{fraction}Z")
        };
        let normal = match key {
            "uid" => {
                let next = uids.len() + 1;
                format!("uid-{}", uids.entry(text.to_owned()).or_insert(next))
            }
            "resourceVersion" => {
                let own = text.parse().unwrap_or(0);
                versions.range(..=own).count().to_string()
            }
            "name" => match generated.iter().position(|name| name == text) {
                Some(index) => format!("job-{index}"),
                None => return,
            },
            "userAgent" => format!("{}/VERSION", text.split('/').next().unwrap_or_default()),
            "requestReceivedTimestamp" => time(".100000"),
            "stageTimestamp" => time(".200000"),
            "time" | "creationTimestamp" | "deletionTimestamp" => time(""),
            _ => return,
        };
        *value = json!(normal);
    });
}

/// Cuts an RFC 3339 timestamp in UTC down to whole seconds; the results sort by time.
fn second(timestamp: &str) -> String {
    timestamp
        .chars()
        .take("2000-01-01T00:00:00".len())
        .collect()
}

/// Calls `each` with every value and its key, parents first; array elements have the empty key.
fn visit(value: &mut Value, each: &mut impl FnMut(&str, &mut Value)) {
    let children: Vec<(&str, &mut Value)> = match value {
        Value::Object(members) => members
            .iter_mut()
            .map(|(key, value)| (key.as_str(), value))
            .collect(),
        Value::Array(elements) => elements.iter_mut().map(|value| ("", value)).collect(),
        _ => return,
    };
    for (key, child) in children {
        each(key, child);
        visit(child, each);
    }
}
