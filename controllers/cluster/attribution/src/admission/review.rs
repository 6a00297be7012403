//! Reduces an `AdmissionReview` to attempts, which hold no object content except labels. Pure.

use model::{Identity, TypeId};
use serde::Deserialize;
use serde_json::Value;

use super::digest::{Digester, Digests, Object, metadata};
use crate::AuthorMapping;
use crate::user::bounded;

/// A request to write, which the API server may or may not have stored.
#[derive(Debug, Clone)]
pub(super) struct Attempt {
    pub(super) type_id: TypeId,
    /// The API version of the request.
    pub(super) version: String,
    /// The object's uid; for [`Operation::DeleteDefinition`], the name of the CRD.
    pub(super) subject: String,
    /// The resourceVersion that the request would replace; empty for a create.
    pub(super) old_version: String,
    pub(super) operation: Operation,
    /// The new labels of an update that changes them, as JSON; `None` also if they are too large to keep.
    pub(super) labels: Option<String>,
    pub(super) user: Identity,
    /// The field manager, if the request names one.
    pub(super) manager: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Create(Digests),
    Update {
        digests: Digests,
        relabels: bool,
    },
    Scale(i64),
    Delete,
    /// Removes every object of a custom type, without a review for each.
    DeleteDefinition,
}

/// A body that is not an `AdmissionReview`. Holds no part of it.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the body is not an AdmissionReview of admission.k8s.io/v1: check {0}")]
pub struct MalformedReview(&'static str);

/// A request that would change an object. Not `Debug`, because the object may be secret.
pub struct Write {
    pub type_id: TypeId,
    /// `scale`, `status`, or empty for the whole object.
    pub sub_resource: String,
    pub user: Identity,
    /// The field manager, if the request names one.
    pub manager: String,
    /// `None` for a deletion.
    pub object: Option<serde_json::Map<String, Value>>,
    /// `None` for a creation.
    pub old_object: Option<serde_json::Map<String, Value>>,
}

pub(super) struct Review {
    /// Identifies the review in its response.
    pub(super) uid: String,
    /// The field manager, if the request is a dry run.
    pub(super) dry_run_by: Option<String>,
    pub(super) attempts: Vec<Attempt>,
    pub(super) write: Option<Write>,
}

#[derive(Deserialize)]
struct Envelope {
    request: Request,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Request {
    uid: String,
    resource: Resource,
    #[serde(default)]
    sub_resource: String,
    operation: String,
    user_info: Value,
    object: Option<Object>,
    old_object: Option<Object>,
    dry_run: Option<bool>,
    #[serde(default)]
    options: Value,
}

#[derive(Deserialize)]
struct Resource {
    #[serde(default)]
    group: String,
    version: String,
    resource: String,
}

pub(super) fn read(
    body: &[u8],
    digester: &Digester,
    mapping: &AuthorMapping,
) -> Result<Review, MalformedReview> {
    // The parser's message may quote the body.
    let Envelope { request } = serde_json::from_slice(body)
        .map_err(|_| MalformedReview("its JSON and the fields of request"))?;
    let manager = request.options["fieldManager"].as_str().unwrap_or_default();
    let dry_run_by = (request.dry_run == Some(true)).then(|| manager.to_owned());
    let attempts = match dry_run_by {
        Some(_) => Vec::new(),
        None => request.attempts(digester, mapping)?,
    };
    // A write of the status is no attempt, because no watch delivers it.
    let user = match attempts.first() {
        Some(attempt) => Some(attempt.user.clone()),
        None if dry_run_by.is_none() && request.sub_resource == "status" => request.user(mapping),
        None => None,
    };
    Ok(Review {
        write: user.map(|user| Write {
            type_id: TypeId::new(request.resource.group, request.resource.resource),
            sub_resource: request.sub_resource,
            user,
            manager: manager.to_owned(),
            object: request.object,
            old_object: request.old_object,
        }),
        attempts,
        dry_run_by,
        uid: bounded(request.uid).ok_or(MalformedReview("request.uid"))?,
    })
}

impl Request {
    fn user(&self, mapping: &AuthorMapping) -> Option<Identity> {
        mapping.identity_of(&self.user_info.to_string())
    }

    fn attempts(
        &self,
        digester: &Digester,
        mapping: &AuthorMapping,
    ) -> Result<Vec<Attempt>, MalformedReview> {
        let Some((operation, object)) = self.operation(digester)? else {
            return Ok(Vec::new());
        };
        let field = |key: &str| {
            let text = metadata(object)[key]
                .as_str()
                .and_then(|it| bounded(it.to_owned()));
            text.ok_or(MalformedReview("the object's metadata"))
        };
        let part = |text: &String| bounded(text.clone()).ok_or(MalformedReview("request.resource"));
        let Resource {
            group,
            version,
            resource,
        } = &self.resource;
        let attempt = Attempt {
            type_id: TypeId::new(part(group)?, part(resource)?),
            version: part(version)?,
            subject: field("uid")?,
            old_version: match operation {
                Operation::Create(_) => String::new(),
                _ => field("resourceVersion")?,
            },
            operation,
            labels: self
                .object
                .as_ref()
                .filter(|_| matches!(operation, Operation::Update { relabels: true, .. }))
                .and_then(|new| bounded(metadata(new)["labels"].to_string())),
            user: self
                .user(mapping)
                .ok_or(MalformedReview("request.userInfo"))?,
            manager: self.options["fieldManager"]
                .as_str()
                .and_then(|manager| bounded(manager.to_owned()))
                .unwrap_or_default(),
        };
        let is_definition =
            group == "apiextensions.k8s.io" && resource == "customresourcedefinitions";
        if !is_definition || operation != Operation::Delete {
            return Ok(vec![attempt]);
        }
        let of_type = Attempt {
            subject: field("name")?,
            operation: Operation::DeleteDefinition,
            ..attempt.clone()
        };
        Ok(vec![attempt, of_type])
    }

    /// Returns the operation and the object that identifies its subject; `None` if the request changes nothing.
    fn operation(
        &self,
        digester: &Digester,
    ) -> Result<Option<(Operation, &Object)>, MalformedReview> {
        let new = || {
            self.object
                .as_ref()
                .ok_or(MalformedReview("request.object"))
        };
        let old = || {
            self.old_object
                .as_ref()
                .ok_or(MalformedReview("request.oldObject"))
        };
        // A Scale omits a count of zero.
        let replicas = |scale: &Object| {
            scale
                .get("spec")
                .and_then(|it| it["replicas"].as_i64())
                .unwrap_or(0)
        };
        let operation = match (self.operation.as_str(), self.sub_resource.as_str()) {
            ("CREATE", "") => {
                return Ok(Some((Operation::Create(digester.digests(new()?)), new()?)));
            }
            ("UPDATE", "") if new()? != old()? => Operation::Update {
                digests: digester.digests(new()?),
                relabels: metadata(new()?)["labels"] != metadata(old()?)["labels"],
            },
            ("UPDATE", "scale") if replicas(new()?) != replicas(old()?) => {
                Operation::Scale(replicas(new()?))
            }
            ("DELETE", "") if metadata(old()?)["deletionTimestamp"].is_null() => Operation::Delete,
            _ => return Ok(None),
        };
        Ok(Some((operation, old()?)))
    }
}
