//! OpenAPI schemas of custom kinds, read for their defaults.
//!
//! The OpenAPI index lists each document with a hash, so a document is fetched again only when it changes. Any client
//! that may use discovery may read them. Schemas are optional: without one, a default of a custom kind is treated like
//! any other value.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, future, stream};
use kube::Client;
use model::TypeId;
use serde_json::{Map, Value};

use super::scan::{GroupVersionScan, Scan};
use crate::api_error::ApiError;

/// The built-in API groups, whose defaults are already known.
const BUILT_IN: [&str; 23] = [
    "",
    "admissionregistration.k8s.io",
    "apiextensions.k8s.io",
    "apiregistration.k8s.io",
    "apps",
    "authentication.k8s.io",
    "authorization.k8s.io",
    "autoscaling",
    "batch",
    "certificates.k8s.io",
    "coordination.k8s.io",
    "discovery.k8s.io",
    "events.k8s.io",
    "flowcontrol.apiserver.k8s.io",
    "internal.apiserver.k8s.io",
    "networking.k8s.io",
    "node.k8s.io",
    "policy",
    "rbac.authorization.k8s.io",
    "resource.k8s.io",
    "scheduling.k8s.io",
    "storage.k8s.io",
    "storagemigration.k8s.io",
];

/// The first watches wait for the schemas while the history since their checkpoints expires.
const MAX_CONCURRENT_READS: usize = 4;

/// The schema of a custom kind in one version, without descriptions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KindSchema {
    /// The type.
    pub type_id: TypeId,
    /// The version.
    pub version: String,
    /// The OpenAPI schema of a whole object.
    pub schema: Value,
}

/// The schemas of all custom kinds, by the URL of their OpenAPI document.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Schemas {
    documents: BTreeMap<String, Arc<Vec<KindSchema>>>,
}

impl Schemas {
    /// Returns the earlier revision of a document. Its URL differs only in the hash in the query.
    fn outdated(&self, address: &str) -> Option<(String, Arc<Vec<KindSchema>>)> {
        let mut known = self.documents.iter();
        let (earlier, document) =
            known.find(|(it, _)| it.split('?').next() == address.split('?').next())?;
        Some((earlier.clone(), Arc::clone(document)))
    }

    /// Returns every schema.
    pub(crate) fn list(&self) -> Vec<KindSchema> {
        let documents = self.documents.values();
        documents
            .flat_map(|document| document.iter().cloned())
            .collect()
    }
}

/// Fetches the documents that are new or changed. What cannot be read now is tried again in the next round.
pub(crate) async fn refresh(
    client: &Client,
    answer_limit: Duration,
    scan: &Scan,
    excluded_groups: &[String],
    known: &Schemas,
) -> Schemas {
    let custom = custom_groups(scan, excluded_groups);
    if custom.is_empty() {
        return Schemas::default();
    }
    match read(client, answer_limit, &custom, known).await {
        Ok(schemas) => schemas,
        Err(api_error) => {
            tracing::debug!(%api_error, "the schemas of custom kinds cannot be read");
            known.clone()
        }
    }
}

/// Leaves out the operator's own API, which may still be routed to a leader that hangs.
fn custom_groups<'a>(scan: &'a Scan, excluded: &[String]) -> Vec<&'a GroupVersionScan> {
    let is_custom = |of: &&GroupVersionScan| {
        of.current && !BUILT_IN.contains(&of.group.as_str()) && !excluded.contains(&of.group)
    };
    scan.group_versions.iter().filter(is_custom).collect()
}

async fn read(
    client: &Client,
    answer_limit: Duration,
    custom: &[&GroupVersionScan],
    known: &Schemas,
) -> Result<Schemas, ApiError> {
    let index: Value = get(client, answer_limit, "/openapi/v3").await?;
    let mut reads = Vec::new();
    for of in custom {
        let path = format!("apis/{}/{}", of.group, of.version);
        let address = index.get("paths").and_then(|paths| paths.get(&path));
        let address = address.and_then(|document| document.get("serverRelativeURL"));
        let Some(address) = address.and_then(Value::as_str) else {
            continue;
        };
        reads.push(async move {
            let document = match known.documents.get(address) {
                Some(document) => Arc::clone(document),
                None => match get(client, answer_limit, address).await {
                    Ok(document) => Arc::new(kinds(of, &document)),
                    Err(error) => {
                        tracing::debug!(%error, path, "the schemas of a group cannot be read");
                        return known.outdated(address);
                    }
                },
            };
            Some((address.to_owned(), document))
        });
    }
    let documents = stream::iter(reads).buffer_unordered(MAX_CONCURRENT_READS);
    Ok(Schemas {
        documents: documents.filter_map(future::ready).collect().await,
    })
}

async fn get<T: serde::de::DeserializeOwned>(
    client: &Client,
    answer_limit: Duration,
    address: &str,
) -> Result<T, ApiError> {
    let request = http::Request::get(address)
        .header(http::header::ACCEPT, "application/json")
        .body(Vec::new())
        .map_err(|_| {
            ApiError::unavailable("the API server lists an OpenAPI document without a valid URL")
        })?;
    match tokio::time::timeout(answer_limit, client.request(request)).await {
        Ok(answer) => Ok(answer?),
        Err(_) => Err(ApiError::unavailable(
            "the API server did not answer in time",
        )),
    }
}

/// An OpenAPI document without its paths, which are most of it.
#[derive(serde::Deserialize)]
struct Document {
    #[serde(default)]
    components: Value,
}

/// Finds the schemas of a group version in its document.
fn kinds(of: &GroupVersionScan, document: &Document) -> Vec<KindSchema> {
    let schemas = document.components["schemas"].as_object();
    let mut found = Vec::new();
    for (resource, served) in &of.resources {
        let describes = |schema: &&Value| {
            let names = schema.get("x-kubernetes-group-version-kind");
            names.and_then(Value::as_array).is_some_and(|names| {
                names.iter().any(|name| {
                    let text = |key: &str| name.get(key).and_then(Value::as_str);
                    text("group") == Some(&of.group)
                        && text("version") == Some(&of.version)
                        && text("kind").is_some_and(|kind| served.kinds.contains(kind))
                })
            })
        };
        let schema = schemas.and_then(|schemas| schemas.values().find(describes));
        let schema = schema.filter(|schema| says_something(schema));
        found.extend(schema.map(|schema| KindSchema {
            type_id: TypeId::new(of.group.as_str(), resource.as_str()),
            version: of.version.clone(),
            schema: without_descriptions(schema),
        }));
    }
    found
}

/// Returns whether a schema fills something in, or lets a value be spelled in two ways. The others are not kept.
fn says_something(schema: &Value) -> bool {
    match schema {
        Value::Object(map) => {
            map.contains_key("default")
                || map.contains_key("x-kubernetes-int-or-string")
                || map.values().any(says_something)
        }
        Value::Array(items) => items.iter().any(says_something),
        _ => false,
    }
}

/// Removes descriptions, which are most of a schema and are not used. A property may also be named `description`.
fn without_descriptions(schema: &Value) -> Value {
    match schema {
        Value::Object(map) => {
            let is_description =
                |key: &str, value: &Value| key == "description" && value.is_string();
            let kept = map
                .iter()
                .filter(|(key, value)| !is_description(key, value));
            let kept = kept.map(|(key, value)| (key.clone(), without_descriptions(value)));
            Value::Object(kept.collect::<Map<String, Value>>())
        }
        Value::Array(items) => items.iter().map(without_descriptions).collect(),
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::fixture::scan;
    use super::*;

    #[test]
    fn no_schema_is_fetched_for_an_excluded_group() {
        let scan = scan(&[("own.test/v1", &["views"]), ("example.com/v1", &["bolts"])]);
        let custom = custom_groups(&scan, &["own.test".to_owned()]);
        assert_eq!(
            Vec::from_iter(custom.iter().map(|of| &of.group)),
            ["example.com"]
        );
    }

    #[test]
    fn an_openapi_document_yields_a_schema_for_each_kind() {
        let gvk = |kind: &str| json!([{"group": "example.com", "version": "v1", "kind": kind}]);
        let scan = scan(&[("example.com/v1", &["widgets", "bolts"])]);
        let of = &scan.group_versions[0];
        let kind = of.resources["widgets"].kinds.first().unwrap();
        let plain = of.resources["bolts"].kinds.first().unwrap();
        let size = json!({"type": "integer", "default": 3});
        let described = json!({"type": "integer", "default": 3, "description": "how big"});
        let document = json!({"components": {"schemas": {
            "com.example.v1.It": {
                "properties": {"size": described, "description": {"type": "string"}},
                "x-kubernetes-group-version-kind": gvk(kind),
            },
            "com.example.v1.Plain": {
                "properties": {"size": {"type": "integer"}},
                "x-kubernetes-group-version-kind": gvk(plain),
            },
            "com.example.v1.ItList": {"x-kubernetes-group-version-kind": gvk("Others")},
        }}});
        let found = kinds(of, &serde_json::from_value(document).unwrap());
        assert_eq!(
            found.len(),
            1,
            "what has no defaults is not kept: {found:?}"
        );
        assert_eq!(found[0].type_id, TypeId::new("example.com", "widgets"));
        assert_eq!(
            found[0].schema["properties"],
            json!({"size": size, "description": {"type": "string"}})
        );
        assert!(kinds(of, &serde_json::from_str("{}").unwrap()).is_empty());
    }
}
