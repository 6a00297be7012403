//! Declarations of what each target mirrors from a source.

use std::fmt;
use std::sync::Arc;

use model::{Millis, Namespace, RuleKey, Scope, Selector, TargetKey, Uid};
use policy::{ClusterResourceUnion, GrantHolder};

use crate::sink::Sink;

/// Everything that one target mirrors from the source, and where it goes.
#[derive(Clone)]
pub struct TargetDeclaration {
    /// The target.
    pub target: TargetKey,
    /// The UID of the GitTarget, which owns its checkpoints.
    pub uid: Uid,
    /// Increases with each declaration, so that readers of the status store know which one a view reflects.
    pub generation: u64,
    /// The destination of its changes. A different `Arc` in a later declaration restarts all watches of the target,
    /// because the new sink has no state yet.
    pub sink: Arc<dyn Sink>,
    /// The rules that select objects.
    pub rules: Vec<RuleDeclaration>,
    pub appliers: crate::ApplierSettings,
    /// Set if the folder may yet turn out to be shared.
    pub detection: Option<crate::Detection>,
}

/// One rule of a target. Whoever declares it has checked that it may watch what it names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleDeclaration {
    /// The rule.
    pub rule: RuleKey,
    /// When it was created; of two rules that overlap, the older one stays.
    pub created_at: Millis,
    /// The rule's items; an object that any item selects is mirrored.
    pub items: Vec<ItemDeclaration>,
    /// The grant of a ClusterWatchRule. An item without `apiGroups` can only be checked against discovery, so
    /// every plan checks the rule again.
    pub cluster_grant: Option<ClusterGrant>,
}

/// The cluster-scoped types that a target may mirror.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterGrant {
    /// The granted types.
    pub resources: ClusterResourceUnion,
    /// The namespace of the target.
    pub consumer: Namespace,
    /// The KubeProvider that grants them.
    pub holder: GrantHolder,
}

/// One item of a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ItemDeclaration {
    /// Plural resource names, or `*`.
    pub resources: Vec<String>,
    /// API groups: `""` for core, `*` for all; absent means that the name alone decides.
    pub api_groups: Option<Vec<String>>,
    /// Served versions, or `*`; absent means the preferred one.
    pub api_versions: Option<Vec<String>>,
    /// The namespace scope. [`Scope::Cluster`] selects only cluster-scoped types, the others only namespaced ones.
    pub scope: Scope,
    /// The label selector.
    pub selector: Selector,
}

impl fmt::Debug for TargetDeclaration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TargetDeclaration")
            .field("target", &self.target)
            .field("generation", &self.generation)
            .field("rules", &self.rules)
            .finish_non_exhaustive()
    }
}
