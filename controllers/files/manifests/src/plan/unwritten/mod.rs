//! What a plan leaves unwritten without refusing it.
//!
//! `compared` records what the planner's comparisons find, and `omitted` adds what follows from its decisions.

mod compared;
mod generated;
mod omitted;

use std::collections::{BTreeMap, BTreeSet};

use model::{Refusal, ResourceId};

pub(super) use compared::Comparison;
pub use generated::report_reset_accounts;
pub(super) use omitted::{complete, finalizers, lacks_finalizers};

/// The differences that a plan found, and those that it cannot find.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Differences {
    /// The commits whose values an edit replaces, although its author has not seen them.
    pub overwritten: BTreeSet<(ResourceId, model::CommitId)>,
    /// The fields in which an object differs from its document, written or not, in their display form.
    pub fields: BTreeMap<ResourceId, Vec<String>>,
    /// The fields that the edit of a plain document would change, with their values.
    pub changes: BTreeMap<ResourceId, crate::field_changes::FieldChanges>,
    /// What a reviewer should know of the overrides that the edits add or remove.
    pub override_notes: Vec<String>,
    /// The objects whose edits are written to the settings of their applier, each with the file.
    pub in_settings: BTreeMap<ResourceId, model::RepoPath>,
    /// The objects that differ and are left out, wholly or in part, although nobody asked for that.
    pub omitted: BTreeMap<ResourceId, Refusal>,
    /// The refusals and omissions of single fields. The first that names a field counts, before those of its object.
    pub of_fields: Vec<Refusal>,
    /// The objects with values that cannot be compared with Git. Only a change of such a value shows an edit.
    pub opaque: BTreeMap<ResourceId, OpaqueValues>,
    /// The new autoscalers whose workloads have a replica count in Git, each with its warning.
    pub autoscaler_conflicts: BTreeMap<ResourceId, String>,
    /// The warnings about written workloads that now need an object which Git does not have.
    pub missing_references: Vec<String>,
    /// The objects whose edits go to a line that Flux's image automation sets again, each with that ImagePolicy.
    pub image_policies: BTreeMap<ResourceId, String>,
    /// The objects whose doubted fields equal their documents after all.
    pub agreeing: BTreeSet<ResourceId>,
    /// The fields in which a working copy gets something that looks like a credential.
    pub passwords: BTreeSet<(ResourceId, String)>,
    /// What the plan has learned to be secret. A field's name passes it before it is shown.
    pub secrets: crate::text_check::TextCheck,
    /// For chart output, the first field that an object lacks, since no field manager will point to it. The root stands
    /// for all fields.
    pub remembered: BTreeSet<(ResourceId, model::FieldPath)>,
    /// The watched edits of chart output that the tip has already.
    pub unchanged: BTreeSet<(ResourceId, model::FieldPath)>,
    /// The Secrets with which appliers would decrypt the new documents, and whose keys the policy lacks.
    pub unread_keys: BTreeSet<ResourceId>,
    /// The fields in which paused objects differ.
    pub paused: BTreeSet<(ResourceId, model::FieldPath)>,
    /// The new objects that are refused because their application is only a chart, each with that Application.
    pub beside_charts: BTreeMap<ResourceId, model::ApplierOwner>,
}

/// The values of one object that cannot be compared with Git.
#[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct OpaqueValues {
    /// The report for an edit of one of them.
    pub refusal: Refusal,
    /// By field; the empty name is the whole object.
    pub digests: BTreeMap<String, OpaqueDigests>,
}

/// The digests of both sides of a value. A short secret can be guessed from them, so they are not printed.
#[derive(Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct OpaqueDigests {
    /// Of what Git has in its place, such as a token or ciphertext.
    pub git: u64,
    /// Of the time of the last apply.
    pub apply: u64,
    pub live: u64,
}

impl std::fmt::Debug for OpaqueDigests {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("OpaqueDigests")
    }
}
