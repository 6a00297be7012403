//! Answers the reviews of the mutating webhook: keeps protected fields in an applier's update.

use aggregation::server::{Answer, ReviewSink};
use applier::keep_live::KeepLive;
use model::keep_live::{Requester, Update};
use model::{Namespace, ObjectName, ResourceId, TypeId};
use serde::Deserialize;
use serde_json::Value;

/// Takes the reviews of the mutating webhook.
pub(crate) struct UpdateSink(pub(crate) KeepLive);

#[derive(Deserialize)]
struct Envelope {
    request: Request,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Request {
    uid: String,
    resource: Resource,
    sub_resource: String,
    namespace: String,
    name: String,
    user_info: UserInfo,
    object: Value,
    old_object: Value,
    options: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Resource {
    group: String,
    resource: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct UserInfo {
    username: String,
    groups: Vec<String>,
}

impl ReviewSink for UpdateSink {
    fn receive(&self, body: &[u8]) -> Result<(String, Answer), String> {
        // The parser's message may quote the body.
        let Envelope { request } = serde_json::from_slice(body)
            .map_err(|_| "the body is not an AdmissionReview of admission.k8s.io/v1")?;
        let answer = self.patch(&request).map_or(Answer::Allow, Answer::Patch);
        Ok((request.uid, answer))
    }

    /// The write passes as it is. If that reverts an edit, its watch shows it.
    fn refused(&self, _outcome: &str, _is_from_api_server: bool) {}

    fn answers_without_leader(&self) -> bool {
        true
    }
}

impl UpdateSink {
    fn patch(&self, request: &Request) -> Option<Vec<u8>> {
        let is_update = request.object.is_object() && request.old_object.is_object();
        if !is_update || !request.sub_resource.is_empty() {
            return None;
        }
        let id = ResourceId {
            type_id: TypeId::new(&*request.resource.group, &*request.resource.resource),
            namespace: Some(Namespace::new(&*request.namespace).ok()?),
            name: ObjectName::new(&*request.name).ok()?,
        };
        let update = Update {
            requester: Requester {
                username: &request.user_info.username,
                groups: &request.user_info.groups,
                field_manager: request.options["fieldManager"].as_str().unwrap_or_default(),
            },
            live: &request.old_object,
            written: &request.object,
        };
        let kept = self.0.review_update(&id, update)?;
        serde_json::to_vec(&json_patch::diff(&request.object, &kept)).ok()
    }
}
