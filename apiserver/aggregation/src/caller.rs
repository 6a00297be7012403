//! The authenticated caller, and access to restricted content.

use std::collections::HashMap;
use std::sync::Arc;

use serde_json::{Map, Value};

use crate::authorize::{AccessReview, Attributes, Decision, ResourceAttributes, decide_locally};
use crate::identity::UserInfo;
use crate::selector::{FieldSelector, LabelSelector};
use crate::snapshot::Versioned;

/// A more detailed body of an object, for callers with an additional permission.
#[derive(Debug, Clone, PartialEq)]
pub struct Restricted {
    /// The required permission.
    pub requires: Permission,
    /// Replaces the body for such a caller. Selectors and table cells must not depend on it.
    pub body: Map<String, Value>,
}

/// The right to do something with one object of any API group.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Permission {
    /// The verb.
    pub verb: &'static str,
    /// The API group.
    pub group: String,
    /// The plural name.
    pub resource: String,
    /// The namespace, if the object has one.
    pub namespace: Option<String>,
    /// The name.
    pub name: String,
}

/// An authenticated caller.
#[derive(Clone)]
pub struct Caller {
    /// The caller's identity.
    pub user: UserInfo,
    /// The authorizer for the caller's permissions.
    pub access: Arc<dyn AccessReview>,
}

impl Caller {
    /// Gives each entry the body that the caller may see. Returns a warning if anything stays hidden.
    pub async fn reveal(&self, entries: &mut [Arc<Versioned>]) -> Option<String> {
        let mut answers = HashMap::new();
        let mut missing = None;
        for entry in entries {
            let Some(restricted) = &entry.object.restricted else {
                continue;
            };
            // Most roles cover all names, so one review usually serves a whole list.
            let requires = &restricted.requires;
            let allowed = self.may(attributes(requires, false), &mut answers).await
                || self.may(attributes(requires, true), &mut answers).await;
            if allowed {
                let mut full = Versioned::clone(entry);
                full.object.body.clone_from(&restricted.body);
                *entry = Arc::new(full);
            } else {
                missing.get_or_insert_with(|| warning(requires));
            }
        }
        missing
    }

    /// A failed review counts as a denial.
    async fn may(&self, attributes: Attributes, answers: &mut HashMap<Attributes, bool>) -> bool {
        if let Some(known) = answers.get(&attributes) {
            return *known;
        }
        let decision = match decide_locally(&self.user, &attributes) {
            Some(decision) => Ok(decision),
            None => self.access.review(&self.user, &attributes).await,
        };
        if let Err(error) = &decision {
            tracing::warn!(
                error = error as &dyn std::error::Error,
                "access review failed; content stays hidden"
            );
        }
        let allowed = matches!(decision, Ok(Decision::Allowed));
        answers.insert(attributes, allowed);
        allowed
    }
}

fn attributes(permission: &Permission, by_name: bool) -> Attributes {
    Attributes::Resource(Box::new(ResourceAttributes {
        verb: permission.verb,
        group: permission.group.clone(),
        version: "*".to_owned(),
        resource: permission.resource.clone(),
        namespace: permission.namespace.clone(),
        name: by_name.then(|| permission.name.clone()),
        labels: LabelSelector::default(),
        fields: FieldSelector::default(),
    }))
}

fn warning(missing: &Permission) -> String {
    let mut resource = missing.resource.clone();
    if !missing.group.is_empty() {
        resource = format!("{resource}.{}", missing.group);
    }
    let namespace = missing.namespace.as_ref();
    let place = namespace.map_or_else(String::new, |name| format!(" in namespace {name}"));
    format!(
        "some content is hidden: to see it you need permission to {} {resource}/{}{place}",
        missing.verb, missing.name
    )
}
