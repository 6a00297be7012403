//! Observed state of a GitTarget.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::git_target::PruneMode;
use crate::schema;
use crate::words::words;

/// Observed state of a GitTarget.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GitTargetStatus {
    /// Current conditions of the object.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The metadata.generation that this status reflects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The branch that the GitBranch writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    /// The last published commit that touched this target's folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// Number of writes that have not been pushed yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub pending_writes: Option<i32>,
    /// This target's watches, counted by state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub streams: Option<Streams>,
    /// Documents kept because of the prune mode. Absent before the first resync and while suspended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention: Option<Retention>,
    /// Documents whose objects may have been deleted while no watch ran. Absent when there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unobserved_deletions: Option<UnobservedDeletions>,
    /// The layout of the folder at the last scan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// Number of encrypted files whose recipients differ from their creation rule or, without one, from this
    /// target. Absent when there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub stale_recipient_files: Option<i32>,
    /// The last handled value of the annotation reconcile.configbutler.ai/requestedAt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
}

/// The watches of a target, counted by state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Streams {
    /// Number of watches.
    #[schemars(range(min = 0))]
    pub total: i32,
    /// Watches that have finished their initial replay.
    #[schemars(range(min = 0))]
    pub ready: i32,
    /// Watches that are replaying existing objects.
    #[schemars(range(min = 0))]
    pub replaying: i32,
    /// Watches that cannot run.
    #[schemars(range(min = 0))]
    pub blocked: i32,
    /// READY/TOTAL, for kubectl get.
    pub summary: String,
}

/// What the prune mode keeps in Git.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Retention {
    /// The prune mode at the time of the count.
    pub mode: PruneMode,
    /// Number of documents whose objects no longer exist.
    #[schemars(range(min = 0))]
    pub retained_documents: i32,
    /// When the count or the mode last changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_changed_at: Option<Time>,
}

/// Documents without an object that were found after a period for which the API server has no watch history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UnobservedDeletions {
    /// Start of the period.
    pub from: Time,
    /// End of the period.
    pub to: Time,
    /// Number of documents. They are kept.
    #[schemars(range(min = 0))]
    pub count: i32,
    /// The objects of the first 20 documents.
    pub objects: Vec<String>,
}

/// The layout of a folder.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Placement {
    /// The kind of folder. Absent if it has several render roots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<PlacementMode>,
    /// The kustomization directory that governs new documents, relative to spec.path; . is the folder itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub render_root: Option<String>,
    /// Directories outside the folder that its kustomization includes. They are never written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_only_bases: Option<Vec<String>>,
    /// The commit at which this layout was first seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolved_at_commit: Option<String>,
    /// When this layout was first seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolved_at: Option<Time>,
}

words! {
    /// How a folder is written.
    pub enum PlacementMode {
        /// Files, without a kustomization.
        Plain = "Plain",
        /// A kustomization that owns what it renders.
        KustomizeRoot = "KustomizeRoot",
        /// A kustomization that renders bases outside the folder.
        KustomizeOverlay = "KustomizeOverlay",
    }
}
