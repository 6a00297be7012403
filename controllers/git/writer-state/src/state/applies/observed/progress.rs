//! Takes each observation, and moves the base commit of a folder without a claim as its appliers apply.

use model::observation::Observation;
use model::{CommitId, Now, TargetKey};

use super::Observed;
use crate::cycle::CycleOutcome;
use crate::state::applies::{Applier, Applies, BranchFacts, Reasons, Requests, Tips};
use crate::state::{Targets, WriteQueue};

impl Applies {
    pub(in crate::state) fn take_observation(
        &mut self,
        now: Now,
        target: &TargetKey,
        observation: Observation,
    ) -> Requests {
        self.observations += 1;
        let mut requests = Requests::default();
        let mut commits = observation.readings.iter().flat_map(|(_, reading)| {
            // A commit that fails may need a cleanup.
            let failed = reading
                .attempt
                .commits
                .iter()
                .filter(|_| reading.is_failing);
            reading.applied.iter().chain(failed)
        });
        let unknown = commits
            .find(|commit| self.tips.position(commit).is_none())
            .cloned();
        let Self {
            appliers,
            unclaimed,
            tips,
            ..
        } = self;
        let mut claimed = appliers
            .values_mut()
            .filter(|it| it.targets.contains(target));
        let Some(applier) = unclaimed.get_mut(target).or_else(|| claimed.next()) else {
            return requests;
        };
        let Some(observed) = applier.observed.get_mut(target) else {
            return requests;
        };

        // The applier may have fetched a commit that we have not.
        requests.ls_remote = unknown.is_some_and(|commit| {
            observed.appliers.values().all(|seen| {
                let has_failed =
                    seen.reading.is_failing && seen.reading.attempt.commits.contains(&commit);
                seen.applied.as_ref() != Some(&commit) && !has_failed
            })
        });
        let returned = observed.forget_left_out(&observation);
        let applies = observed.applies_in(&observation, tips);
        requests
            .applies
            .extend(applies.into_iter().map(|apply| (target.clone(), apply)));
        observed.take(now.monotonic, observation);
        requests
            .newly_covered
            .extend(returned.into_iter().map(|id| (target.clone(), id)));
        for collection in std::mem::take(&mut observed.overdue) {
            requests.resync(target, collection);
        }
        for parked in applier
            .parked
            .iter_mut()
            .filter(|parked| parked.target() == target)
        {
            parked.weigh(observed);
        }
        let has_no_base = applier.base.is_none() && (applier.is_unclaimed || applier.is_unverified);
        if let Some(applied) = observed
            .applying()
            .find_map(|(_, seen)| seen.applied.clone())
            && (std::mem::take(&mut applier.is_base_assumed) || has_no_base)
        {
            (applier.base, applier.is_unverified) = (Some(applied), true);
        }
        requests
    }

    /// Returns the position of the oldest commit that a target's appliers have applied, if all of them rest at a known one.
    pub(in crate::state) fn resting_tip(&self, target: &TargetKey) -> Option<u64> {
        let observed = self.get(target)?.observed.get(target)?;
        observed.resting_position(&self.tips)
    }

    /// Notes the tips of a pull request's branch and of its base. An applier may follow either, and none has a claim.
    pub(in crate::state::applies) fn note_proposed_tips(
        &mut self,
        parent: &CommitId,
        known_parent: Option<&CommitId>,
        outcome: &CycleOutcome,
    ) {
        let tips = &mut self.tips;
        let tip = outcome.base.as_ref().and_then(|base| base.commit.as_ref());
        if let Some(tip) = tip.filter(|tip| tips.position(tip).is_none()) {
            tips.push(tip);
        }
        let has_moved = known_parent.is_some_and(|known| known != parent);
        if has_moved || tips.position(parent).is_none() {
            tips.push(parent);
            tips.newest_foreign = tips.newest;
        }
        for applier in self.unclaimed.values_mut() {
            if has_moved {
                applier.due.add(Reasons::FOREIGN);
            }
            applier.take_answers(&outcome.history);
        }
    }

    /// Follows the applies of the folders that have no claim.
    pub(in crate::state::applies) fn advance_unclaimed(
        &mut self,
        branch: &BranchFacts,
        targets: &Targets,
        writes: &WriteQueue,
    ) {
        let unpublished = writes.oldest_id();
        let tip = &branch.tip;
        let is_idle = branch.open_windows == 0 && writes.is_empty();
        for applier in self.unclaimed.values_mut() {
            applier.forget_edits_before(unpublished);
            // Without an applier whose commits are known, the cluster matches the tip once a snapshot has been written.
            let mut states = applier.targets.iter().filter_map(|key| targets.get(key));
            let has_snapshot = states.any(|target| !target.collections.is_empty());
            if applier.base.is_none() && has_snapshot {
                (applier.base, applier.is_base_assumed) = (tip.clone(), true);
            }
            if (is_idle && applier.parked.is_empty()) || applier.backlog_base.is_none() {
                applier.backlog_base.clone_from(&applier.base);
            }
            applier.is_unverified &= tip.is_none() || applier.base != *tip;
            if applier.by_hand {
                applier.follow_objects(branch, targets);
            } else if has_snapshot && (applier.is_git_ahead() || branch.is_proposed) {
                applier.follow_applied(&self.tips);
            }
        }
    }
}

impl Applier {
    /// Makes the commit that all appliers have applied the base.
    fn follow_applied(&mut self, tips: &Tips) {
        let seen = self.observed.values().flat_map(Observed::applying);
        // One that has applied nothing yet has no objects to compare.
        let applied = seen
            .filter(|(_, seen)| !seen.reading.is_new)
            .map(|(_, seen)| {
                let commit = seen.applied.as_ref().filter(|_| seen.has_moved)?;
                Some((tips.position(commit)?, commit.clone()))
            });
        let Some((position, commit)) = applied.min().flatten() else {
            return;
        };
        let next = self.applied_base.as_ref();
        let base = next
            .or(self.base.as_ref())
            .and_then(|base| tips.position(base));
        if Some(position) > base {
            self.applied_base = Some(commit);
        }
        if position >= tips.newest_foreign {
            self.due.remove(Reasons::FOREIGN);
            self.is_unverified = false;
        }
    }
}
