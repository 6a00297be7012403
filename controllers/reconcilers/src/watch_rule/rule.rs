//! A rule of either kind.

use std::sync::Arc;

use crds::watch_rule::WatchRuleStatus;
use crds::{ClusterWatchRule, WatchRule};
use kube::api::ObjectMeta;
use model::{ObjectName, RuleKey};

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
