//! A rule of either kind.

use std::sync::Arc;

use crds::watch_rule::{ResourceRule, WatchRuleStatus};
use crds::{ClusterWatchRule, WatchRule};
use kube::api::ObjectMeta;
use model::{ObjectName, RuleKey, TypeId};

use crate::object_key::NamespacedName;

/// A WatchRule or a ClusterWatchRule.
#[derive(Debug, Clone)]
pub(crate) enum Rule {
    Namespaced(Arc<WatchRule>),
    Cluster(Arc<ClusterWatchRule>),
}

impl From<Arc<WatchRule>> for Rule {
    fn from(rule: Arc<WatchRule>) -> Self {
        Self::Namespaced(rule)
    }
}

impl From<Arc<ClusterWatchRule>> for Rule {
    fn from(rule: Arc<ClusterWatchRule>) -> Self {
        Self::Cluster(rule)
    }
}

impl Rule {
    pub(crate) fn metadata(&self) -> &ObjectMeta {
        match self {
            Self::Namespaced(rule) => &rule.metadata,
            Self::Cluster(rule) => &rule.metadata,
        }
    }

    pub(crate) fn status(&self) -> Option<&WatchRuleStatus> {
        match self {
            Self::Namespaced(rule) => rule.status.as_ref(),
            Self::Cluster(rule) => rule.status.as_ref(),
        }
    }

    /// Whether it names a namespaced type, in any namespace.
    pub(crate) fn selects(&self, type_id: &TypeId) -> bool {
        let has = |names: &[String], name: &str| {
            names
                .iter()
                .any(|it| it == "*" || it.eq_ignore_ascii_case(name))
        };
        let names_it = |it: &ResourceRule| {
            has(&it.resources, &type_id.resource)
                && it
                    .api_groups
                    .as_deref()
                    .is_none_or(|all| all.is_empty() || has(all, &type_id.group))
        };
        matches!(self, Self::Namespaced(rule) if rule.spec.rules.iter().any(names_it))
    }

    /// Returns `None` only for a name that no API server would have stored.
    pub(crate) fn key(&self) -> Option<RuleKey> {
        match self {
            Self::Namespaced(rule) => Some(RuleKey::from(&NamespacedName::of(rule.as_ref())?)),
            Self::Cluster(rule) => {
                let name = ObjectName::new(rule.metadata.name.as_deref()?).ok()?;
                Some(RuleKey::cluster(name))
            }
        }
    }

    /// Returns the namespace and name in `spec.gitTargetRef` as they are written.
    pub(crate) fn target_ref(&self) -> (&str, &str) {
        match self {
            Self::Namespaced(rule) => (
                rule.metadata.namespace.as_deref().unwrap_or_default(),
                &rule.spec.git_target_ref.name,
            ),
            Self::Cluster(rule) => (
                &rule.spec.git_target_ref.namespace,
                &rule.spec.git_target_ref.name,
            ),
        }
    }

    /// Returns the GitTarget that the rule feeds, or `None` if the reference cannot name one.
    pub(crate) fn target(&self) -> Option<NamespacedName> {
        let (namespace, name) = self.target_ref();
        NamespacedName::named(namespace, name)
    }
}
