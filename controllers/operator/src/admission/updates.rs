//! Answers the reviews of the mutating webhook: keeps protected fields in an applier's update.

use aggregation::server::{Answer, ReviewSink};
use applier::keep_live::KeepLive;
use model::keep_live::{Requester, Update};
use model::{Namespace, ObjectName, ResourceId, TypeId};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;

/// Takes the reviews of the mutating webhook.
pub(crate) struct UpdateSink {
    pub(crate) keep_live: KeepLive,
    pub(crate) named_appliers: model::Usernames,
}

#[derive(Deserialize)]
struct Envelope<Object: Default> {
    request: Request<Object>,
}

/// `Object` is the form in which the objects are read, if at all.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Request<Object: Default> {
    uid: String,
    resource: Resource,
    sub_resource: String,
    namespace: String,
    name: String,
    user_info: UserInfo,
    object: Object,
    old_object: Object,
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
        // Most objects of a run have no edit, and reading them is most of the work.
        let request = Request::<IgnoredAny>::parse(body)?;
        let patch = match request.id().filter(|id| self.keep_live.follows_object(id)) {
            Some(id) => self.patch(&id, &Request::parse(body)?),
            None => None,
        };
        let answer = patch.map_or(Answer::Allow, Answer::Patch);
        Ok((request.uid, answer))
    }

    /// The write passes as it is. If that reverts an edit, its watch shows it.
    fn refused(&self, _outcome: &str, _is_from_api_server: bool) {}

    fn answers_without_leader(&self) -> bool {
        true
    }
}

impl<Object: Default + DeserializeOwned> Request<Object> {
    fn parse(body: &[u8]) -> Result<Self, &'static str> {
        // The parser's message may quote the body.
        let Envelope { request } = serde_json::from_slice::<Envelope<Object>>(body)
            .map_err(|_| "the body is not an AdmissionReview of admission.k8s.io/v1")?;
        Ok(request)
    }

    fn id(&self) -> Option<ResourceId> {
        Some(ResourceId {
            type_id: TypeId::new(&*self.resource.group, &*self.resource.resource),
            namespace: Some(Namespace::new(&*self.namespace).ok()?),
            name: ObjectName::new(&*self.name).ok()?,
        })
    }
}

impl UpdateSink {
    fn patch(&self, id: &ResourceId, request: &Request<Value>) -> Option<Vec<u8>> {
        let is_update = request.object.is_object() && request.old_object.is_object();
        if !is_update || !request.sub_resource.is_empty() {
            return None;
        }
        let update = Update {
            requester: Requester {
                username: &request.user_info.username,
                groups: &request.user_info.groups,
                is_named: self.named_appliers.contains(&request.user_info.username),
                field_manager: request.options["fieldManager"].as_str().unwrap_or_default(),
            },
            live: &request.old_object,
            written: &request.object,
        };
        let kept = self.keep_live.review_update(id, update)?;
        serde_json::to_vec(&json_patch::diff(&request.object, &kept)).ok()
    }
}
