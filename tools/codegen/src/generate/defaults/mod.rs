//! Records the fields that a real API server defaults, drops or normalizes, for every built-in kind.
//!
//! Skeleton objects are generated from the OpenAPI documents, written directly to etcd and read back. That applies
//! defaulting but no validation, so a skeleton can have every optional field at once and needs no valid values. Fields
//! added by request handling (allocation, admission, strategies) are listed in `manifests` instead.
//!
//! `schema` reads the OpenAPI documents, `skeleton` builds the objects, `compare` diffs the responses, and `write`
//! formats the result.

mod compare;
#[cfg(test)]
mod round_trip;
mod schema;
mod sent;
mod skeleton;
#[cfg(test)]
mod tests;
mod write;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use testkit::ControlPlane;

use self::compare::Findings;
use self::schema::{Kind, OpenApi};

/// The generated file.
pub(super) const PATH: &str = "controllers/files/manifests/data/defaults.jsonl";

/// Virtual kinds, which are never stored.
const NOT_STORED: [&str; 8] = [
    "Binding",
    "ComponentStatus",
    "LocalSubjectAccessReview",
    "SelfSubjectAccessReview",
    "SelfSubjectReview",
    "SelfSubjectRulesReview",
    "SubjectAccessReview",
    "TokenReview",
];

/// The etcd key prefixes that differ from the resource name.
const ETCD_PREFIXES: [(&str, &str); 5] = [
    ("endpoints", "services/endpoints"),
    ("ingresses", "ingress"),
    ("nodes", "minions"),
    ("replicationcontrollers", "controllers"),
    ("services", "services/specs"),
];

/// The API server's responses for the skeletons of every kind.
pub(super) struct Responses {
    openapi: OpenApi,
    exchanges: Vec<(Kind, Vec<Exchange>)>,
}

/// An object as sent and as returned, with the same name and namespace.
struct Exchange {
    sent: Value,
    returned: Value,
}

impl Responses {
    /// Asks an API server about every kind.
    pub(super) fn of(control_plane: &ControlPlane) -> Result<Self> {
        let openapi = OpenApi::fetch(&control_plane.as_admin()?)?;
        let mut exchanges = Vec::new();
        for kind in &openapi.kinds {
            if NOT_STORED.contains(&kind.kind.as_str()) {
                continue;
            }
            let asked = probe_kind(control_plane, &openapi, kind);
            let asked = asked.with_context(|| {
                format!("cannot record {} in {}", kind.kind, kind.api_version())
            })?;
            exchanges.push((kind.clone(), asked));
        }
        Ok(Self { openapi, exchanges })
    }

    /// Returns the text of the record.
    pub(super) fn record(&self) -> Result<String> {
        let mut lines = write::Lines::default();
        for (kind, exchanges) in &self.exchanges {
            let mut found = Findings::default();
            for exchange in exchanges {
                let Exchange { sent, returned } = exchange;
                compare::object(&self.openapi, kind, sent, returned, &mut found);
            }
            lines.add(kind, &found);
        }
        lines.text()
    }
}

fn probe_kind(
    control_plane: &ControlPlane,
    openapi: &OpenApi,
    kind: &Kind,
) -> Result<Vec<Exchange>> {
    let Some(objects) = sent::objects(&kind.kind) else {
        return write_to_etcd(control_plane, kind, skeleton::all(openapi, kind));
    };
    let kubectl = control_plane.as_admin()?;
    let exchange = |mut sent: Value| {
        sent["apiVersion"] = kind.api_version().into();
        sent["kind"] = kind.kind.as_str().into();
        let returned = sent::send(&kubectl, kind, &sent)?;
        Ok(Exchange { sent, returned })
    };
    objects.into_iter().map(exchange).collect()
}

/// Writes skeletons of a kind to etcd, and reads them back through the API server.
fn write_to_etcd(
    control_plane: &ControlPlane,
    kind: &Kind,
    mut skeletons: Vec<Value>,
) -> Result<Vec<Exchange>> {
    let stored = ETCD_PREFIXES
        .iter()
        .find(|(resource, _)| *resource == kind.resource);
    let stored = stored.map_or(kind.resource.as_str(), |(_, path)| path);
    let namespace = if kind.namespaced { "default/" } else { "" };
    for (index, skeleton) in skeletons.iter_mut().enumerate() {
        let name = format!("skeleton-{index}");
        skeleton["metadata"] = json!({"name": name});
        if kind.namespaced {
            skeleton["metadata"]["namespace"] = "default".into();
        }
        control_plane.write_to_etcd(&format!("{stored}/{namespace}{name}"), skeleton)?;
    }
    let listed = control_plane.as_admin()?.get_raw(&kind.path())?;
    let listed: Value = serde_json::from_str(&listed).context("the list is not JSON")?;
    let items = listed["items"]
        .as_array()
        .context("the list has no items")?;
    let exchange = |sent: Value| {
        let name = &sent["metadata"]["name"];
        let found = items.iter().find(|item| item["metadata"]["name"] == *name);
        let mut returned = found
            .with_context(|| format!("the API server does not return {name}"))?
            .clone();
        // List items have no `apiVersion` or `kind`.
        returned["apiVersion"] = sent["apiVersion"].clone();
        returned["kind"] = sent["kind"].clone();
        Ok(Exchange { sent, returned })
    };
    skeletons.into_iter().map(exchange).collect()
}
