//! The published state of each applier.

use std::collections::BTreeMap;

use model::{ClaimKey, CommitId, TargetKey};
use status_store::{ApplierView, ApplyPhase, ApplyReason, MAX_LEFTOVERS, ReadRequest, SharedView};

use super::{Applier, Applies, BranchFacts, Control, Phase, Reasons};
use crate::state::Targets;

/// How many left-out objects are named.
const NAMED_OBJECTS: usize = 20;

impl Applies {
    pub(in crate::state) fn shared_view(&self, target: &TargetKey) -> Option<SharedView> {
        let applier = self.get(target)?;
        let observed = applier.observed.get(target)?;
        let left_out = observed.left_out.iter().take(NAMED_OBJECTS);
        let marks = observed
            .refused_fields
            .iter()
            .chain(observed.paused.marks());
        Some(SharedView {
            has_had_folder: false,
            base_commit: applier.base.clone(),
            applied_commit: observed.oldest_applied(&self.tips).cloned(),
            is_git_ahead: !applier.by_hand && applier.is_git_ahead(),
            leftovers: applier
                .leftovers
                .iter()
                .take(MAX_LEFTOVERS)
                .cloned()
                .collect(),
            refused_fields: marks.clone().take(MAX_LEFTOVERS).cloned().collect(),
            unlisted: observed.overflow.counts(&applier.leftovers, marks),
            left_out_count: observed.left_out.len(),
            left_out: left_out
                .map(|(id, owner)| (id.clone(), owner.clone()))
                .collect(),
        })
    }

    pub(in crate::state) fn oldest_applied(&self, target: &TargetKey) -> Option<&CommitId> {
        let observed = self.get(target)?.observed.get(target)?;
        observed.oldest_applied(&self.tips)
    }

    /// Returns whether a change or a snapshot of a target is parked, or its observer has a request to answer.
    pub(in crate::state) fn is_classifying(&self, target: &TargetKey) -> bool {
        self.get(target).is_some_and(|applier| {
            let observed = applier.observed.get(target);
            applier.parked.iter().any(|it| it.target() == target)
                || observed.is_some_and(super::Observed::awaits_answer)
        })
    }

    pub(in crate::state) fn read_request(&self, target: &TargetKey) -> ReadRequest {
        let observed = self
            .get(target)
            .and_then(|applier| applier.observed.get(target));
        observed
            .map(super::Observed::read_request)
            .unwrap_or_default()
    }

    pub(in crate::state) fn applier_views(
        &self,
        branch: &BranchFacts,
        targets: &Targets,
    ) -> BTreeMap<ClaimKey, ApplierView> {
        let appliers = self.appliers.iter();
        appliers
            .map(|(claim, applier)| (claim.clone(), self.applier_view(applier, branch, targets)))
            .collect()
    }

    fn applier_view(
        &self,
        applier: &Applier,
        branch: &BranchFacts,
        targets: &Targets,
    ) -> ApplierView {
        let unanswered = applier.unanswered();
        let waits = matches!(applier.phase, Phase::Idle) && unanswered != Reasons::NONE;
        let followed = applier.followed.iter();
        ApplierView {
            phase: phase(applier),
            in_control: matches!(applier.control, Control::Held { .. }),
            due: unanswered.list(),
            due_since: applier.due_since.map(|since| since.wall),
            held_by: waits.then(|| applier.hold(branch, targets)).flatten(),
            failure: applier.retry.as_ref().map(|retry| retry.failure.clone()),
            repair_pending: unanswered.has(Reasons::REPAIR),
            base_commit: applier.base.clone(),
            applied: applier
                .applied
                .as_ref()
                .map(|applied| applied.commit.clone()),
            leftovers: applier
                .leftovers
                .iter()
                .take(MAX_LEFTOVERS)
                .cloned()
                .collect(),
            read_request: applier.read_request,
            followed: followed
                .map(|(commit, it)| (commit.clone(), it.state.clone()))
                .collect(),
            counts: applier.counts,
            unread_commit: applier.unread_commit(branch, &self.tips),
        }
    }
}

fn phase(applier: &Applier) -> ApplyPhase {
    match &applier.phase {
        Phase::Idle if applier.parked.is_empty() => ApplyPhase::Idle,
        Phase::Idle => ApplyPhase::Classifying,
        Phase::Flushing { .. } => ApplyPhase::Flushing,
        Phase::Preparing { attempt, .. } => ApplyPhase::Preparing {
            attempt: attempt.number,
            commit: attempt.commit.clone(),
            reason: attempt
                .reasons
                .list()
                .first()
                .copied()
                .unwrap_or(ApplyReason::CatchUp),
        },
        Phase::Applying { attempt, .. } => ApplyPhase::Applying {
            attempt: attempt.as_ref().map(|attempt| attempt.number),
        },
        Phase::Released { tip } => ApplyPhase::Released { tip: tip.clone() },
    }
}
