//! The authenticated caller, and access to restricted content.

use std::collections::HashSet;
use std::sync::Arc;

use futures::future::join_all;
use serde_json::{Map, Value};

use crate::authorize::{AccessReview, Attributes, Decision, ResourceAttributes, decide_locally};
use crate::identity::UserInfo;
use crate::selector::{FieldSelector, LabelSelector};
use crate::snapshot::{Object, Versioned};

/// How many access reviews one request has in progress.
const CONCURRENT_REVIEWS: usize = 8;

/// A more detailed body of an object, for callers with an additional permission.
#[derive(Debug, Clone, PartialEq)]
pub struct Restricted {
    /// The required permission.
    pub requires: Permission,
    /// Replaces the body for such a caller. The resource declares which selectors and cells depend on it.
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

/// The permissions that a caller was found to have.
pub(crate) struct Granted {
    permissions: HashSet<Permission>,
    /// Names the first one that is missing.
    pub(crate) warning: Option<String>,
}

impl Granted {
    /// Returns the object with its restricted body, if it has one that the caller may see.
    pub(crate) fn reveal(&self, object: &Object) -> Option<Object> {
        let requires = &object.restricted.as_ref()?.requires;
        let mut full = self
            .permissions
            .contains(requires)
            .then(|| object.clone())?;
        full.body = full.restricted.take()?.body;
        Some(full)
    }
}

impl Caller {
    /// Gives each entry the body that the caller may see. Returns a warning if anything stays hidden.
    pub async fn reveal(&self, entries: &mut [Arc<Versioned>]) -> Option<String> {
        let granted = self.review(entries).await;
        for entry in entries {
            if let Some(object) = granted.reveal(&entry.object) {
                let revision = entry.revision;
                *entry = Arc::new(Versioned { object, revision });
            }
        }
        granted.warning
    }

    /// Reviews each permission that the entries require once.
    pub(crate) async fn review(&self, entries: &[Arc<Versioned>]) -> Granted {
        let mut missing: Vec<_> = entries
            .iter()
            .filter_map(|entry| Some(&entry.object.restricted.as_ref()?.requires))
            .collect();
        let mut permissions = HashSet::new();
        // Most roles cover all names, so one review for each type and namespace usually serves a whole list.
        for by_name in [false, true] {
            let asked: HashSet<_> = missing.iter().map(|it| attributes(it, by_name)).collect();
            let (asked, mut allowed) = (Vec::from_iter(asked), HashSet::new());
            for batch in asked.chunks(CONCURRENT_REVIEWS) {
                let answers = join_all(batch.iter().map(|it| self.may(it))).await;
                allowed.extend(
                    batch
                        .iter()
                        .zip(answers)
                        .filter_map(|(it, may)| may.then_some(it)),
                );
            }
            let held = missing.extract_if(.., |it| allowed.contains(&attributes(it, by_name)));
            permissions.extend(held.cloned());
        }
        Granted {
            permissions,
            warning: missing.first().copied().map(warning),
        }
    }

    /// A failed review counts as a denial.
    async fn may(&self, attributes: &Attributes) -> bool {
        let decision = match decide_locally(&self.user, attributes) {
            Some(decision) => Ok(decision),
            None => self.access.review(&self.user, attributes).await,
        };
        if let Err(error) = &decision {
            tracing::warn!(
                error = error as &dyn std::error::Error,
                "access review failed; content stays hidden"
            );
        }
        matches!(decision, Ok(Decision::Allowed))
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
