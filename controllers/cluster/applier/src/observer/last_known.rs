//! The coverage that a target's status has recorded. Pure.
//!
//! Deciding the coverage needs a commit, and recording an edit must not. So a process that cannot list the appliers,
//! as after a start during a Git outage, watches and protects by this one. It never permits a write: edits are planned
//! only with the real coverage.

use std::collections::BTreeSet;

use model::{ApplierOwner, ApplierRole};

/// The Kustomizations and Applications in the status of a target with `spec.appliers`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LastKnownCoverage {
    pub covered: BTreeSet<ApplierOwner>,
    pub uncovered: BTreeSet<ApplierOwner>,
    /// Whether the status had no room for all appliers. It drops covered ones first.
    pub is_truncated: bool,
}

impl LastKnownCoverage {
    pub(super) fn role(&self, owner: &ApplierOwner) -> ApplierRole {
        let may_be_dropped = self.is_truncated && !self.uncovered.contains(owner);
        if self.covered.contains(owner) || may_be_dropped {
            ApplierRole::Own
        } else {
            ApplierRole::Other
        }
    }
}
