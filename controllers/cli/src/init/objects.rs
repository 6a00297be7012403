//! Reads and writes single objects for `init`.

use anyhow::anyhow;
use http::header::CONTENT_TYPE;
use http::request::Builder;
use kube::api::{GetParams, ListParams, Request};
use serde_json::Value;

use super::configuration::Reference;
use crate::cluster::{Cluster, Rejection};

pub(super) const FIELD_MANAGER: &str = "gitops-reverser-init";

pub(super) fn reference(object: &Value) -> Reference {
    let [namespace, name] =
        ["namespace", "name"].map(|key| text(&object["metadata"][key]).to_owned());
    Reference { namespace, name }
}

/// Returns `KIND NAMESPACE/NAME`.
pub(super) fn title(object: &Value) -> String {
    format!("{} {}", text(&object["kind"]), reference(object))
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Returns `None` for an object that does not exist or may not be read.
pub(super) fn get(cluster: &Cluster, kind: &str, at: &Reference) -> anyhow::Result<Option<Value>> {
    unless_rejected(
        cluster.request(collection(kind, &at.namespace).get(&at.name, &GetParams::default())?),
        &[403, 404],
    )
}

pub(super) fn list(cluster: &Cluster, kind: &str, namespace: &str) -> anyhow::Result<Vec<Value>> {
    let list = unless_rejected(
        cluster.request(collection(kind, namespace).list(&ListParams::default())?),
        &[403],
    )?;
    Ok(list
        .map(|list| items(&list["items"]).to_vec())
        .unwrap_or_default())
}

/// Returns `false` if it exists already.
pub(super) fn create(cluster: &Cluster, object: &Value) -> anyhow::Result<bool> {
    let path = collection(text(&object["kind"]), &reference(object).namespace).url_path;
    let request =
        http::Request::post(with_write_options(&path)).header(CONTENT_TYPE, "application/json");
    let created = unless_rejected(write(cluster, request, object), &[409]);
    Ok(created
        .map_err(|error| anyhow!("cannot create {}: {error:#}", title(object)))?
        .is_some())
}

pub(super) fn merge(
    cluster: &Cluster,
    kind: &str,
    at: &Reference,
    patch: &Value,
) -> anyhow::Result<()> {
    write(
        cluster,
        patch_request(kind, at, "application/merge-patch+json"),
        patch,
    )
    .map(drop)
    .map_err(|error| anyhow!("cannot change {kind} {at}: {error:#}"))
}

pub(super) fn json_patch(
    cluster: &Cluster,
    kind: &str,
    at: &Reference,
    patch: &Value,
) -> anyhow::Result<()> {
    write(
        cluster,
        patch_request(kind, at, "application/json-patch+json"),
        patch,
    )
    .map(drop)
}

fn patch_request(kind: &str, at: &Reference, content_type: &str) -> Builder {
    let path = format!("{}/{}", collection(kind, &at.namespace).url_path, at.name);
    http::Request::patch(with_write_options(&path)).header(CONTENT_TYPE, content_type)
}

/// Without strict validation, a CRD that is older than this plugin would silently drop settings.
fn with_write_options(path: &str) -> String {
    format!("{path}?fieldManager={FIELD_MANAGER}&fieldValidation=Strict")
}

fn write(cluster: &Cluster, request: Builder, body: &Value) -> anyhow::Result<Value> {
    let answer = cluster.request(request.body(serde_json::to_vec(body)?)?);
    answer.map_err(|error| match error.downcast_ref() {
        Some(Rejection(status)) if is_unknown_to_crd(&status.message) => anyhow!(
            "{error}\nThe CRD is older than this plugin; upgrade the operator and its CRDs first."
        ),
        _ => error,
    })
}

/// The API server has no reason of its own for a field or an enum value that the schema lacks.
fn is_unknown_to_crd(message: &str) -> bool {
    message.contains("unknown field") || message.contains("Unsupported value")
}

fn unless_rejected(answer: anyhow::Result<Value>, codes: &[u16]) -> anyhow::Result<Option<Value>> {
    match answer {
        Err(error) if matches!(error.downcast_ref(), Some(Rejection(status)) if codes.contains(&status.code)) => {
            Ok(None)
        }
        answer => answer.map(Some),
    }
}

fn collection(kind: &str, namespace: &str) -> Request {
    let plural = match kind {
        "Secret" => return Request::new(format!("/api/v1/namespaces/{namespace}/secrets")),
        "GitBranch" => "gitbranches".to_owned(),
        kind => kind.to_lowercase() + "s",
    };
    Request::new(format!(
        "/apis/{}/{}/namespaces/{namespace}/{plural}",
        crds::GROUP,
        crds::VERSION
    ))
}
