//! How far a branch writer has worked through the input of a target.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Collection, CommitId};

/// The input of a target at the last moment when none of it waited. All of that has a result in the views.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Processed {
    /// The resourceVersion of each collection's last event or snapshot.
    pub versions: Arc<BTreeMap<Collection, u64>>,
    /// The tip that appliers follow.
    pub commit: Option<CommitId>,
    /// The oldest of the commits that its appliers were read to have applied.
    pub applied_commit: Option<CommitId>,
}
