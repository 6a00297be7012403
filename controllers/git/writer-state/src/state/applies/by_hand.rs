//! The base commit of a folder that people own and that no known applier applies.
//!
//! Nothing reports an apply there. The base follows the tip whenever the objects show all that others have pushed.

use std::collections::BTreeSet;

use model::{Collection, CommitId};
use status_store::FolderState;

use super::{Applier, BranchFacts, Reasons};
use crate::applier::{Findings, SnapshotBase};
use crate::state::{TargetState, Targets};

/// The state of a folder without an applier.
#[derive(Debug, Clone, Default)]
pub(super) struct ByHand {
    /// The base when this process began. Later ones say nothing about a collection that was not compared yet.
    first_base: Option<CommitId>,
    compared: BTreeSet<Collection>,
}

impl Applier {
    /// Returns the last commit that a collection is known to have matched.
    pub(super) fn base_of(&self, collection: &Collection) -> Option<CommitId> {
        let by_hand = self
            .by_hand
            .as_ref()
            .filter(|it| !it.compared.contains(collection));
        by_hand
            .and_then(|it| it.first_base.as_ref())
            .or(self.base.as_ref())
            .cloned()
    }

    /// Takes a planned snapshot, which may show that the base has moved too early.
    pub(super) fn note_compared(
        &mut self,
        collection: &Collection,
        base: Option<&SnapshotBase>,
        findings: &Findings,
    ) {
        let Some(by_hand) = &mut self.by_hand else {
            return;
        };
        if by_hand.compared.insert(collection.clone())
            && !findings.unapplied.is_empty()
            && let Some(commit) = base.and_then(|it| it.commit.clone())
        {
            self.base = Some(commit);
        }
    }

    pub(super) fn follow_objects(&mut self, branch: &BranchFacts, targets: &Targets) {
        let Some(by_hand) = &mut self.by_hand else {
            return;
        };
        if by_hand.first_base.is_none() {
            by_hand.first_base.clone_from(&self.base);
        }
        let is_matched = |target: &TargetState| {
            target.folder == FolderState::Accepted
                && target.uncompared.is_empty()
                && target.snapshots.requested.is_empty()
                && !target.collections.is_empty()
                && target
                    .collections
                    .keys()
                    .all(|it| by_hand.compared.contains(it))
        };
        let mut states = self.targets.iter().filter_map(|key| targets.get(key));
        self.is_unverified =
            branch.tip.is_none() || !self.parked.is_empty() || !states.all(is_matched);
        self.due.remove(Reasons::FOREIGN);
        // An applier that appears later knows better.
        self.is_base_assumed = true;
        if !self.is_unverified {
            self.base.clone_from(&branch.tip);
        }
    }
}
