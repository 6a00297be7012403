//! What the plans of one batch have shown about its new objects. Only a whole plan shows what a build makes
//! of a new document, so the batch is planned again with that knowledge.

use std::collections::BTreeSet;

use model::{IssueKind, ResourceId};

use crate::plan::{Decision, Outcome};

#[derive(Default)]
pub(in crate::plan) struct NewObjects {
    /// Those that the last plan has put below the root of their build.
    pub(in crate::plan) in_overlays: BTreeSet<ResourceId>,
    /// Those that their overlay would change, so that they go to the root.
    pub(in crate::plan) at_root: BTreeSet<ResourceId>,
}

impl NewObjects {
    /// Sends the objects that their overlay does not build as they are to the root. Returns whether there are any.
    pub(in crate::plan) fn leave_overlays(&mut self, outcome: &Outcome) -> bool {
        let in_overlays = std::mem::take(&mut self.in_overlays);
        let misbuilt = outcome.decisions.iter().filter(|one| {
            matches!(&one.decision, Decision::Refused(refusal) if refusal.issue == Some(IssueKind::KustomizeRenderRefused))
                && in_overlays.contains(&one.id)
        });

        let before = self.at_root.len();
        self.at_root.extend(misbuilt.map(|one| one.id.clone()));
        self.at_root.len() > before
    }
}
