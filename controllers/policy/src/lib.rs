//! Authorization, ownership and readiness decisions.
//!
//! All functions are pure: time is an argument, and a refusal is a return value. The crate does not know the CRD
//! types; `reconcilers` converts them.
//!
//! - Who is admitted: [`consumer`], [`grants`], [`in_cluster`].
//! - To what: [`branch_pattern`], [`source_scope`], [`cluster_resources`].
//! - Who wins a conflict: [`branch_claim`], [`overlap`], [`audit_route`].
//! - What the status shows: [`conditions`], [`readiness`], [`status_floor`].

pub mod consumer;
pub mod grants;

pub mod branch_pattern;
pub mod cluster_resources;
pub mod source_scope;

pub mod audit_route;
pub mod branch_claim;
pub mod in_cluster;
pub mod overlap;

pub mod conditions;
mod message_format;
pub mod readiness;
pub mod status_floor;

pub use audit_route::{AuditRoute, RouteCarrier, RouteTooLong};
pub use branch_claim::{BranchClaims, Candidate, ClaimState};
pub use branch_pattern::{BranchPattern, InvalidPattern};
pub use cluster_resources::{ClusterItem, ClusterResource, ClusterResourceUnion, ItemGroups};
pub use conditions::{Condition, ConditionSet, ConditionStatus, Summary, Verdict};
pub use consumer::{Consumer, ConsumerNamespaces, Labels, NamespaceSelector};
pub use grants::{
    Admission, ApplierGrant, BranchGrant, Grant, GrantHolder, SourceGrant, SourceGrantScope,
    SourceScope, WriterGrant,
};
pub use in_cluster::InClusterConsent;
pub use overlap::{CollectionConflict, PathClaim, RuleCollections};
pub use readiness::{
    EncryptionGate, EncryptionProblem, FirstReplay, Outage, OutageCause, PathGate, ReadyGate,
    RenderGate, SourceGate, StreamGate, StreamTrouble, TargetProblem, TargetReadiness,
};
pub use source_scope::{NamespaceItem, NamespaceScope, NamespaceUnion, RequestedNamespace};
pub use status_floor::{FloorDecision, RemoteProof};
