//! The published state of a source cluster and of each target that mirrors it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Collection, Millis, RuleKey, ServedType, TargetKey, TypeId};

/// Published state of one source cluster. Times are wall-clock milliseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SourceView {
    /// Health of the cluster's API.
    pub api: ApiHealth,
    /// The types that are configured as sensitive and that the cluster does not serve.
    pub unserved_sensitive: BTreeSet<TypeId>,
    /// The targets that mirror from it. Successive views share unchanged entries, which `Eq` lets compare by address.
    pub targets: BTreeMap<TargetKey, Arc<TargetStreams>>,
}

/// Health of a cluster's API.
#[derive(Debug, Clone, Default, PartialEq)]
pub enum ApiHealth {
    /// Discovery has not run yet.
    #[default]
    AwaitingDiscovery,
    /// Discovery succeeded.
    Reachable {
        /// Number of types that can be watched.
        followable_types: usize,
    },
    /// Discovery failed.
    Unreachable {
        since: Millis,
        /// Error message, safe to show to users.
        message: String,
    },
    /// The cluster rejected the credential.
    AuthenticationFailed {
        /// Error message, safe to show to users.
        message: String,
    },
    /// The credential lacks a required permission.
    AccessDenied {
        /// Error message, safe to show to users.
        message: String,
    },
}

/// The streams that feed one target.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TargetStreams {
    /// Generation of the target declaration that this state reflects. Readers compare it with the one they declared.
    pub generation: u64,
    /// One stream for each collection of the plan.
    pub streams: BTreeMap<Collection, StreamView>,
    /// The version that each collection is read in.
    pub served: BTreeMap<Collection, ServedType>,
    /// Collections selected only by a wildcard, for which more objects are left out.
    pub wildcard_only: BTreeSet<Collection>,
    /// The resolution of each rule.
    pub rules: BTreeMap<RuleKey, RuleResolution>,
}

/// Published state of one watch stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamView {
    pub state: StreamState,
    /// Objects that were left out on purpose in the last snapshot, by reason.
    pub left_out: BTreeMap<String, u64>,
}

/// Lifecycle state of a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StreamState {
    /// The stream is planned but has not started.
    Pending,
    /// The initial events are being read.
    Replaying {
        /// How many objects have arrived.
        received: usize,
    },
    /// The snapshot was delivered and live events follow.
    Streaming,
    /// The stream cannot run and is being retried.
    Blocked {
        /// `WatchError`, `WatchNotPermitted` or `BranchIntakePaused`.
        reason: String,
        /// Error message, safe to show to users.
        message: String,
        since: Millis,
    },
}

/// Result of resolving one rule against the cluster's types.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RuleResolution {
    /// The collections that the rule selects; may be none.
    Resolved {
        collections: Vec<Collection>,
        /// Names that select nothing, each with the reason.
        unresolved: Vec<String>,
    },
    /// The rule overlaps an older one, so nothing of it is watched.
    Overlaps {
        /// Message that names both rules and both scopes.
        message: String,
    },
    /// A ClusterWatchRule selects a type that its grants do not include, so nothing of it is watched.
    NotAllowed {
        /// Message that names the grants and the type.
        message: String,
    },
}

impl TargetStreams {
    /// Counts the streams that are streaming.
    pub fn streaming(&self) -> usize {
        self.streams
            .values()
            .filter(|stream| stream.state == StreamState::Streaming)
            .count()
    }
}
