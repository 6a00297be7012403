//! What the appliers of a folder have applied, for the comparison, and the base commit that follows it.

use model::{ApplierOwner, Collection, CommitId, Leftover, Millis, ResourceId, TargetKey};
use planning::status::Applied;
use status_store::ledger::Rollout;

use super::{Applier, Applies, BranchFacts, Control, Targets};

/// How long after a start a collection's first snapshot may be on its way.
const SNAPSHOT_DELAY: Millis = 900_000;

/// An applier has applied something, or is known to have another commit or other objects than before.
pub(in crate::state) struct Apply {
    /// `None` stands for all appliers of the folder.
    pub(in crate::state) owner: Option<ApplierOwner>,
    /// Whether it has only moved on to a later commit.
    pub(in crate::state) is_forward: bool,
}

impl Applies {
    pub(in crate::state) fn applied(&self, target: &TargetKey) -> Applied {
        let Some(applier) = self.get(target) else {
            return Applied::default();
        };
        let observed = applier.observed.get(target).into_iter();
        let mut appliers = Vec::from_iter(observed.flat_map(super::Observed::applied_by));
        // A claim learns of its own apply before the observer does.
        if let Some(commit) = applier.applied_base.as_ref().or(applier.base.as_ref())
            && !applier.is_unclaimed
        {
            for own in appliers.iter_mut().filter_map(|it| it.commit.as_mut()) {
                own.clone_from(commit);
            }
        }
        Applied {
            base: applier.base.clone(),
            appliers,
        }
    }

    pub(in crate::state) fn progress_count(&self) -> u64 {
        self.tips.newest + self.observations
    }

    /// Returns the position of a tip that has a commit. A merge is in the base of its pull request, which others move.
    pub(in crate::state) fn tip_with(&self, commit: &CommitId, is_merged: bool) -> Option<u64> {
        let tip = match is_merged {
            true => self.tips.newest_foreign,
            false => self.tips.position(commit).unwrap_or(self.tips.newest),
        };
        (tip > 0).then_some(tip)
    }

    /// Returns the applier whose inventory has an object.
    pub(in crate::state) fn applier_with(
        &self,
        target: &TargetKey,
        id: &ResourceId,
        kind: &str,
    ) -> Option<&ApplierOwner> {
        self.get(target)?
            .observed
            .get(target)?
            .applier_with(id, kind)
    }

    /// Returns what an applier has made of a tip, or of a later one.
    pub(in crate::state) fn rollout(
        &self,
        target: &TargetKey,
        owner: &ApplierOwner,
        tip: u64,
    ) -> Option<Rollout> {
        let observed = self.get(target)?.observed.get(target)?;
        let has_tip = |commit: &CommitId| self.tips.position(commit) >= Some(tip);
        if observed.applied_commit(owner).is_some_and(has_tip) {
            return Some(Rollout::Done);
        }
        let mut failed = observed.failed_commits(owner).iter();
        failed.any(has_tip).then_some(Rollout::Failed)
    }

    pub(in crate::state) fn leftovers_of(
        &self,
        target: &TargetKey,
        id: &ResourceId,
    ) -> Vec<Leftover> {
        let all = self.get(target).into_iter().flat_map(|it| &it.leftovers);

        all.filter(|left| left.object == *id).cloned().collect()
    }

    pub(in crate::state) fn replace_leftovers(
        &mut self,
        target: &TargetKey,
        id: &ResourceId,
        found: Vec<Leftover>,
    ) {
        if let Some(applier) = self.of_target(target) {
            applier.leftovers.retain(|left| left.object != *id);
            applier.leftovers.extend(found);
        }
    }
}

impl Applier {
    /// Returns the last commit that a collection was compared with. Later bases say nothing about a slow first snapshot.
    pub(super) fn base_of(&self, now: Millis, collection: &Collection) -> Option<CommitId> {
        let is_first =
            !self.planned.contains(collection) && now < self.known_since + SNAPSHOT_DELAY;
        let first = self.first_base.as_ref().filter(|_| is_first);
        first.or(self.base.as_ref()).cloned()
    }

    pub(super) fn is_up_to_date(&self, targets: &Targets) -> bool {
        let mut states = self.targets.iter().filter_map(|key| targets.get(key));
        states.all(crate::state::TargetState::is_up_to_date)
    }

    /// Moves the base on where the cluster has caught up, once every object has been compared.
    pub(super) fn advance_base(&mut self, branch: &BranchFacts, targets: &Targets) {
        if !self.is_up_to_date(targets) || self.by_hand {
            return;
        }
        if let Some(applied) = self.applied_base.take() {
            self.base = Some(applied);
        }

        let is_followed = match self.control {
            _ if self.is_unclaimed => true,
            Control::Held { .. } => self.exposed_until <= branch.now.monotonic,
            Control::Unreported | Control::Lost | Control::Releasing => false,
        };
        // The cluster need not match what is only proposed, so only an apply moves the base then.
        if is_followed && !self.is_git_ahead() && self.parked.is_empty() && !branch.is_proposed {
            self.base.clone_from(&branch.tip);
        }
    }

    /// Nothing reports an apply of a folder without an applier. Its base follows the tip whenever the objects do.
    pub(super) fn follow_objects(&mut self, branch: &BranchFacts, targets: &Targets) {
        if self.first_base.is_none() {
            self.first_base.clone_from(&self.base);
        }
        let mut states = self.targets.iter().filter_map(|key| targets.get(key));
        let is_matched = self.is_up_to_date(targets)
            && self.parked.is_empty()
            && !states.any(|target| target.comparisons.is_waiting_for_apply());

        self.is_unverified = branch.tip.is_none() || !is_matched;
        self.due.remove(super::Reasons::FOREIGN);
        // An applier that appears later knows better.
        self.is_base_assumed = true;
        if !self.is_unverified {
            self.base.clone_from(&branch.tip);
        }
    }
}
