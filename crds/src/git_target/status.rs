//! Observed state of a GitTarget.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::applier_claim::Leftover;
use crate::git_target::{Hold, PruneMode};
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
    /// Changes that are not written. Absent when there are none; kubectl get refusals explains them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unwritten: Option<Unwritten>,
    /// The last 20 edits that were reverted before they reached Git, and periods without a watch history. Each is listed
    /// for a day, or until the annotation reconcile.configbutler.ai/requestedAt changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_edits: Vec<UnwrittenChange>,
    /// The tool that applies the folder. Once it is detected, only spec.appliedBy: None resets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_by: Option<DetectedApplier>,
    /// The state of a folder that is shared with an applier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sharing: Option<Sharing>,
    /// The first 20 appliers with objects that spec.keepLive protects, or whose protection has just expired.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holds: Vec<Hold>,
    /// The first 50 overrides from earlier edits that keep a later change in Git from being deployed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stale_overrides: Vec<StaleOverride>,
    /// The layout of the folder at the last scan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// Number of encrypted files whose recipients differ from their creation rule or, without one, from this
    /// target. Absent when there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub stale_recipient_files: Option<i32>,
    /// With generateWhenMissing, the public halves of the age keys that the Secret is expected to have.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub known_keys: Vec<String>,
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

/// An override whose hidden value has changed since the operator wrote it, or that makes the apply fail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StaleOverride {
    /// The value and the object that has it.
    pub subject: String,
    /// The file with the override.
    pub file: String,
    /// What happened, and which lines to remove.
    pub message: String,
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
    #[schemars(with = "Option<crate::schema::Timestamp>")]
    pub last_changed_at: Option<Time>,
}

/// Changes that are not written.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Unwritten {
    /// Number of unwritten changes.
    #[schemars(range(min = 0))]
    pub count: i32,
    /// The first 20 of those whose reason the operator could not find again after a restart.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remembered: Vec<UnwrittenChange>,
    /// Number of further changes that it could not find again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub omitted: Option<i32>,
}

/// A change that is not written, or a period in which changes may have been missed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UnwrittenChange {
    /// The object, as RESOURCE.GROUP NAMESPACE/NAME. Absent for a period.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<String>,
    /// Whether the object was deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted: Option<bool>,
    /// The first 10 changed fields.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<String>,
    /// The reason of its refusal.
    pub reason: String,
    /// What happened.
    pub message: String,
    /// What to do.
    pub remedy: String,
    /// When it was recorded, or the start of the period.
    #[schemars(with = "crate::schema::Timestamp")]
    pub since: Time,
    /// End of the period.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<crate::schema::Timestamp>")]
    pub until: Option<Time>,
}

/// Documents without an object that were found after a period for which the API server has no watch history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UnobservedDeletions {
    /// Start of the period.
    #[schemars(with = "crate::schema::Timestamp")]
    pub from: Time,
    /// End of the period.
    #[schemars(with = "crate::schema::Timestamp")]
    pub to: Time,
    /// Number of documents. They are kept.
    #[schemars(range(min = 0))]
    pub count: i32,
    /// The objects of the first 20 documents.
    pub objects: Vec<String>,
}

words! {
    /// The tool that was found to apply a folder.
    pub enum DetectedApplier {
        /// Flux Kustomizations.
        Flux = "Flux",
        /// Argo CD Applications.
        ArgoCd = "ArgoCD",
        /// None is known, so every write is mirrored.
        None = "None",
    }
}

/// The state of a folder that is shared with an applier.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Sharing {
    /// The first 256 Kustomizations or Applications that apply the folder, or once did. With spec.appliers, up to 1000
    /// of those that deploy to the source cluster, whether or not they are covered.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub appliers: Vec<FolderApplier>,
    /// The last commit that the cluster matched. A resync writes only what differs from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base_commit: Option<String>,
    /// The commit that was last seen applied; the oldest if there are several appliers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_commit: Option<String>,
    /// The first 64 objects and fields that Git no longer has and that are still live. They are not written back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub leftovers: Vec<Leftover>,
    /// The first 64 edited fields that are refused because Git does not supply them or their object, or they are from a pause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused_fields: Vec<Leftover>,
    /// Counts what those two lists have no room for. After a restart, what may have been among it is held back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unlisted: Vec<Unlisted>,
    /// Applied objects that are not mirrored, because the folder has no document for them or another applier applies them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left_out: Option<LeftOut>,
    /// Whether the folder has existed in Git. If a commit removes it, it is not created again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder_found: Option<bool>,
    /// With spec.appliers, the namespaces to which the roots and their descendants deploy, unless they are more than 2000.
    /// With appliers, they serve after a restart until the branch has been fetched.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub namespaces: Vec<String>,
    /// The types that spec.appliers.watch has found in the inventories, as RESOURCE.GROUP.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inventory_types: Vec<String>,
    /// The same for cluster-scoped types.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cluster_inventory_types: Vec<String>,
    /// The deployed types whose edits are neither committed nor reported, because the operator cannot watch their metadata.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreported_types: Vec<String>,
    /// What could not be followed in the search for other clusters that read the same files, and the entries of
    /// spec.appliers.sharedWith without effect. At most 20.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unresolved: Vec<String>,
}

/// The leftovers and refused fields of one watch that are only counted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Unlisted {
    /// The type of the objects, followed by their namespace unless all are watched.
    pub objects: String,
    /// The number of leftovers.
    pub leftovers: i32,
    /// The number of refused fields.
    pub refused_fields: i32,
}

/// A Kustomization or Application that applies a folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FolderApplier {
    /// Kustomization or Application. With spec.appliers, also a ResourceSet that deploys objects itself.
    pub kind: String,
    /// Its namespace. Absent if the Application could not be found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Its name.
    pub name: String,
    /// The name of an Application in tracking annotations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tracking_name: Option<String>,
    /// The path that it applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The result of the last read.
    pub state: ApplierState,
    /// Whether it fails to build or apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing: Option<bool>,
    /// Whether it substitutes ${VAR} tokens.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub substitutes: Option<bool>,
    /// The settings that decide which objects the folder gives. They serve after a restart, until it is read again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build: Option<AppliedBuild>,
    /// Why some or all edits of its objects are not written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// With spec.appliers, the namespaced kinds that it deploys and no rule watches, as KIND.GROUP.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unwatched_types: Vec<String>,
    /// With spec.appliers, the number of objects in its inventory, if it is covered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub objects: Option<i32>,
    /// Those of them whose edits are not written, by cause.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uncovered: Vec<UncoveredObjects>,
}

/// Objects of one applier whose edits are not written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UncoveredObjects {
    /// Secrets, ClusterScoped, Appliers, Namespace, NotWatched, HelmValues, SharedFiles or NoDocument.
    pub reason: String,
    /// The number of objects.
    #[schemars(range(min = 0))]
    pub count: i32,
}

/// How an applier builds its path.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AppliedBuild {
    /// The namespace that replaces that of every document.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The namespace of objects that have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_namespace: Option<String>,
    /// What it puts before each name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name_prefix: Option<String>,
    /// What it puts after each name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name_suffix: Option<String>,
    /// Whether it reads the subdirectories of a path without a kustomization.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recursive: Option<bool>,
    /// The directories of the components that it adds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub components: Vec<String>,
}

words! {
    /// Whether an applier applies a folder.
    pub enum ApplierState {
        /// It does.
        Applying = "Applying",
        /// Its source is not the target's branch, but spec.appliedBy names its tool.
        OtherSource = "OtherSource",
        /// It applies another folder now, or spec.appliers does not cover it.
        Elsewhere = "Elsewhere",
        /// It is deleted or being deleted.
        Gone = "Gone",
        /// It cannot be read.
        Unreadable = "Unreadable",
    }
}

/// Objects that are not mirrored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LeftOut {
    /// Number of objects.
    #[schemars(range(min = 0))]
    pub count: i32,
    /// The first 20, each with its applier.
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
    #[schemars(with = "Option<crate::schema::Timestamp>")]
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

impl UncoveredObjects {
    /// A count beyond the field's range becomes the largest.
    pub fn new(reason: &str, count: usize) -> Self {
        Self {
            reason: reason.to_owned(),
            count: i32::try_from(count).unwrap_or(i32::MAX),
        }
    }
}
