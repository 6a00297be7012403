//! The published state of a folder that is shared with appliers.

use std::collections::{BTreeMap, BTreeSet};

use model::{ApplierOwner, CommitId, ResourceId};

use crate::applier_view::Leftover;

/// What a branch writer knows about a shared folder.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SharedView {
    /// Whether this process has found the folder in Git.
    pub has_had_folder: bool,
    /// The last commit that the cluster was known to match.
    pub base_commit: Option<CommitId>,
    /// The oldest commit that an applier has last applied.
    pub applied_commit: Option<CommitId>,
    /// Whether the branch has somebody else's commit that is not known to be applied.
    pub is_git_ahead: bool,
    /// At most [`MAX_LEFTOVERS`](crate::MAX_LEFTOVERS).
    pub leftovers: Vec<Leftover>,
    /// Edited fields whose values Git does not supply; as many.
    pub refused_fields: Vec<Leftover>,
    /// The rest of both, by type, or by type and namespace.
    pub unlisted: BTreeMap<String, model::applier::Unlisted>,
    /// How many applied objects have no document or belong to another applier.
    pub left_out_count: usize,
    /// The first of them.
    pub left_out: Vec<(ResourceId, ApplierOwner)>,
}

/// What a branch writer wants the target's observer to read now.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReadRequest {
    /// Grows with each request.
    pub number: u64,
    /// The appliers to read; `None` is all of them.
    pub appliers: BTreeSet<Option<ApplierOwner>>,
}
