//! Asks the API server what a user may do.

use std::time::Duration;

use kube::api::PostParams;
use kube::core::Request;
use model::Identity;
use model::access::{Access, LookupError, Verb};
use serde_json::{Value, json};

use crate::api_error::ApiError;
use crate::connection::Connection;

const TIMEOUT: Duration = Duration::from_secs(10);

impl Connection {
    /// Returns whether a user may make a request; without one, whether this connection may.
    ///
    /// # Errors
    /// Fails if the API server does not answer, or this connection may not ask.
    pub async fn allows(
        &self,
        user: Option<&Identity>,
        Access { verb, object }: &Access,
    ) -> Result<bool, LookupError> {
        let mut spec = json!({"resourceAttributes": {
            "verb": verb.as_str(),
            "group": &*object.type_id.group,
            "resource": &*object.type_id.resource,
            "namespace": object.namespace.as_ref().map(model::Namespace::as_str),
            // The API server authorizes a creation before it knows the name.
            "name": (*verb != Verb::Create).then(|| object.name.as_str()),
        }});
        let (kind, resource) = match user {
            Some(user) => {
                spec["user"] = user.username.as_str().into();
                spec["groups"] = user.groups.names().into();
                user.access_details.add_to_review(&mut spec);
                ("SubjectAccessReview", "subjectaccessreviews")
            }
            None => ("SelfSubjectAccessReview", "selfsubjectaccessreviews"),
        };
        let review = json!({"apiVersion": "authorization.k8s.io/v1", "kind": kind, "spec": spec});

        let ask = async {
            let request = Request::new(format!("/apis/authorization.k8s.io/v1/{resource}"))
                .create(&PostParams::default(), review.to_string().into_bytes())
                .map_err(kube::Error::BuildRequest)?;
            self.0.request::<Value>(request).await
        };
        let answer = tokio::time::timeout(TIMEOUT, ask)
            .await
            .map_err(|_| ApiError::timed_out())?
            .map_err(ApiError::from)?;
        Ok(answer["status"]["allowed"] == true)
    }
}
