//! The create verb, for review-style resources that store nothing.

use std::sync::Arc;

use http::header::CONTENT_TYPE;
use serde_json::Value;

use crate::answer::Request;
use crate::caller::Caller;
use crate::decode::decode;
use crate::openapi::object_meta_schema;
use crate::reads::{Reply, full_object};
use crate::resource::{ApiGroup, Resource};
use crate::snapshot::Versioned;
use crate::status::Status;
use crate::validate;

/// The largest request body, as in the Kubernetes API server.
pub const MAX_BODY: usize = 3 << 20;

/// Checks the submitted object and returns what the resource answers.
pub async fn create(
    group: &ApiGroup,
    resource: &dyn Resource,
    namespace: Option<&str>,
    request: Request<'_>,
    caller: &Caller,
) -> Result<Reply, Status> {
    let definition = resource.definition();
    // Nothing is ever stored, so a dry run gets the same answer.
    if let Some(other) = request.parameter("dryRun").filter(|value| value != "All") {
        let message = format!("dryRun has the value {other:?}; the only supported value is All");
        return Err(Status::bad_request(message));
    }
    let content_type = request.headers.get(CONTENT_TYPE);
    let content_type = content_type.map_or("", |value| value.to_str().unwrap_or("?"));
    let media_type = content_type.split(';').next().unwrap_or_default().trim();
    let permits = resource.reserve().await?;
    let (media_type, text) = (media_type.to_owned(), request.body.to_vec());
    // The task holds the permits, because it runs on when the client leaves.
    let decoding = tokio::task::spawn_blocking(move || (decode(&media_type, &text), permits));
    let (decoded, permits) =
        (decoding.await).map_err(|_| Status::internal("the request body could not be read"))?;
    let (mut body, mut findings) = decoded?;
    expect(
        "apiVersion",
        body.remove("apiVersion"),
        &group.group_version(),
    )?;
    expect("kind", body.remove("kind"), definition.kind)?;
    let metadata = body.remove("metadata").unwrap_or_default();
    let submitted_namespace = metadata.get("namespace").cloned();
    let expected_namespace = namespace.unwrap_or_default();
    expect(
        "metadata.namespace",
        submitted_namespace,
        expected_namespace,
    )?;
    validate::value(&metadata, &object_meta_schema(), "metadata", &mut findings);
    validate::fields(&body, &definition.schema, "", &mut findings);

    let mut warnings = match request.parameter("fieldValidation").as_deref() {
        Some("Strict") if !findings.ignorable.is_empty() => {
            let message = format!("strict decoding error: {}", findings.ignorable.join(", "));
            return Err(Status::bad_request(message));
        }
        Some("Strict" | "Ignore") => Vec::new(),
        None | Some("" | "Warn") => findings.ignorable,
        Some(other) => {
            return Err(Status::bad_request(format!(
                "fieldValidation has the value {other:?}; use Strict, Warn or Ignore"
            )));
        }
    };
    let name = metadata["name"].as_str().filter(|name| !name.is_empty());
    if !findings.invalid.is_empty() {
        let (kind, name) = (definition.kind, name.unwrap_or_default());
        return Err(Status::invalid(group.name(), kind, name, findings.invalid));
    }

    let object = resource.create(namespace, name, body, permits).await?;
    let mut entries = [Arc::new(Versioned {
        object,
        revision: 0,
    })];
    warnings.extend(caller.reveal(&mut entries).await);
    let mut value = full_object(group, definition, &entries[0]);
    if let Some(metadata) = value["metadata"].as_object_mut() {
        metadata.remove("resourceVersion");
        metadata.remove("uid");
    }
    Ok(Reply { value, warnings })
}

/// A field that the URL determines may be omitted, but must not contradict the URL.
fn expect(field: &str, submitted: Option<Value>, expected: &str) -> Result<(), Status> {
    match submitted {
        Some(value) if !value.is_null() && value != "" && value != expected => {
            Err(Status::bad_request(format!(
                "{field} of the object is {value}, but the URL is for {expected:?}"
            )))
        }
        Some(_) | None => Ok(()),
    }
}
