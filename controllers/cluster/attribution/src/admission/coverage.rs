//! What the watches need reviews for, and what the webhook configuration covers.

use std::collections::{BTreeMap, BTreeSet};

pub use model::keep_live::UNCOVERED_NAMESPACES;
use model::{Scope, TypeId};

/// A watched type in one scope.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Watched {
    /// Identifies the KubeProvider: its audit route.
    pub route: String,
    pub type_id: TypeId,
    /// The API version of the watch.
    pub version: String,
    pub scope: Scope,
}

/// How the writes of something watched are reviewed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rule {
    /// The path of the replica count, such as `.spec.replicas`, if the type has `scale`.
    pub replicas_path: Option<String>,
}

/// Whether reviews arrive.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum WebhookStatus {
    /// This process has not checked yet.
    #[default]
    Pending,
    /// The configuration cannot be filled, with the cause.
    NotRegistered(String),
    /// The last probe did not arrive, with the cause.
    ProbeFailed(String),
    /// The last probe arrived.
    Received,
}

/// The state of the webhook, as its keeper publishes it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Coverage {
    pub status: WebhookStatus,
    /// The rules that the last successful probe found in effect; `None` without one.
    pub rules: Option<BTreeMap<Watched, Rule>>,
    /// What the keeper has dealt with, successfully or not. Other watches wait.
    pub handled: BTreeSet<Watched>,
    /// Whether the last successful probe found the entries for `spec.keepLive` in effect.
    pub protects: bool,
    /// Why the mutating webhook cannot be filled.
    pub protection_error: Option<String>,
    /// The system namespaces that the cluster's provider has taken out of the webhook.
    pub excluded: BTreeSet<String>,
}

impl Coverage {
    /// Returns whether edits are both reviewed and kept in the writes of appliers.
    pub fn protection_status(&self) -> WebhookStatus {
        match (&self.status, &self.protection_error) {
            (WebhookStatus::Received, Some(cause)) => WebhookStatus::NotRegistered(cause.clone()),
            (WebhookStatus::Received, None) if !self.protects => WebhookStatus::Pending,
            (status, _) => status.clone(),
        }
    }

    /// Returns the path of the replica count of a type with `scale`, or the usual one while that is not known.
    pub fn replicas_path(&self, type_id: &TypeId, version: &str) -> &str {
        let mut rules = self.rules.iter().flatten();
        let rule = rules.find(|(it, _)| it.type_id == *type_id && it.version == version);
        rule.and_then(|(_, rule)| rule.replicas_path.as_deref())
            .unwrap_or(".spec.replicas")
    }

    pub(super) fn rule(&self, watched: &Watched) -> Option<&Rule> {
        let is_excluded =
            matches!(&watched.scope, Scope::Namespace(name) if self.excludes(name.as_str()));
        self.rules.as_ref()?.get(watched).filter(|_| !is_excluded)
    }

    /// Returns whether no write in a namespace is reviewed.
    pub fn excludes(&self, namespace: &str) -> bool {
        UNCOVERED_NAMESPACES.contains(&namespace) || self.excluded.contains(namespace)
    }

    /// Returns whether a type is watched, and none of its writes can be reviewed.
    pub fn lacks_type(&self, type_id: &TypeId) -> bool {
        let is_wanted = |it: &Watched| {
            it.type_id == *type_id
                && !matches!(&it.scope, Scope::Namespace(name) if self.excludes(name.as_str()))
        };
        let has_no_rule =
            |rules: &BTreeMap<Watched, Rule>| rules.keys().all(|it| it.type_id != *type_id);
        self.handled.iter().any(is_wanted) && self.rules.as_ref().is_some_and(has_no_rule)
    }

    /// Names what is watched on a route and has no rule.
    pub fn uncovered(&self, route: &str) -> BTreeSet<String> {
        let uncovered = self
            .handled
            .iter()
            .filter(|it| it.route == route && self.rule(it).is_none());
        let name = |watched: &Watched| match &watched.scope {
            Scope::Namespace(namespace) if self.excludes(namespace.as_str()) => {
                format!("{} in {namespace}", watched.type_id)
            }
            _ => watched.type_id.to_string(),
        };
        uncovered.map(name).collect()
    }
}
