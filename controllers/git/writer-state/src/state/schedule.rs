//! When the next cycle runs, and what it is asked to do.

use std::sync::Arc;

use model::{Millis, Now};

use super::permit::CycleState;
use super::{BranchState, PendingWrite, WriteSource};
use crate::cycle::CycleRequest;
use crate::effect::Effect;

/// How often the remote is read while a target has refusals. A fix in Git causes no Kubernetes event.
pub(super) const RECHECK_INTERVAL: Millis = 10_000;

/// How often it is read while a target has other unwritten changes, which can last.
const UNWRITTEN_INTERVAL: Millis = 60_000;

/// How often it is read while a pull request's branch exists, to notice the merge and changes of the parent.
const PULL_REQUEST_INTERVAL: Millis = 60_000;

impl BranchState {
    /// Returns when the next cycle has to run, or `None` when nothing asks for one.
    pub(super) fn next_cycle_at(&self) -> Option<Millis> {
        let times = [self.next_git_work_at(), self.next_comparison_at()];
        times.into_iter().flatten().min()
    }

    /// Returns when the remote has to be read or written.
    fn next_git_work_at(&self) -> Option<Millis> {
        let recheck = self.targets.has_refusals().then_some(RECHECK_INTERVAL);
        let is_proposed =
            self.parent.is_some() && self.base.as_ref().is_some_and(|it| it.commit.is_some());
        let interval = recheck
            .into_iter()
            .chain(is_proposed.then_some(PULL_REQUEST_INTERVAL))
            .chain(self.targets.has_unwritten().then_some(UNWRITTEN_INTERVAL))
            .chain(self.settings.refresh_interval)
            .min();
        let refresh = match (&self.base, interval) {
            (Some(base), Some(interval)) => Some(base.proved_at.monotonic.saturating_add(interval)),
            _ => None,
        };
        let publish = (!self.writes.pending.is_empty()).then(|| self.publish_at());
        let at_once = (!self.writes.drafts.is_empty()
            || self.ls_remote_wanted
            || self.applies.has_queries()
            || !self.unanswered.is_empty()
            || self.recovery.is_unresolved())
        .then_some(0);
        let wanted = [refresh, publish, at_once].into_iter().flatten().min()?;
        let not_before = self
            .retry
            .as_ref()
            .map_or(0, |retry| retry.retry_at.monotonic);
        Some(
            wanted
                .max(not_before)
                .min(self.search_at().unwrap_or(Millis::MAX)),
        )
    }

    /// Returns when the push cooldown allows a push. A first snapshot is exempt, because its target is not Ready
    /// before it is pushed.
    fn publish_at(&self) -> Millis {
        let is_snapshot = |write: &Arc<PendingWrite>| write.source == WriteSource::Resync;
        let is_first = self.writes.pending.iter().any(is_snapshot)
            && self.targets.awaits_first_snapshot_push();
        if is_first
            || self.saves.awaits_push(&self.targets)
            || self.applies.is_flushing()
            || self.has_writes_to_drain()
            || self.has_writes_of_draining_target()
        {
            return 0;
        }
        match (&self.last_push, self.stopping) {
            (_, Some(_)) | (None, _) => 0,
            (Some((_, at)), None) => at.monotonic.saturating_add(self.settings.push_cooldown),
        }
    }

    pub(super) fn request_permit_if_due(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let due = self.next_cycle_at().is_some_and(|at| at <= now.monotonic);
        if self.cycle == CycleState::Rests && !self.stopped && due {
            self.cycle = CycleState::waits(now);
            effects.push(Effect::RequestPermit);
        }
    }

    /// Requests a cycle with the current state, however long the wait for the permit was.
    pub(super) fn start_cycle(&mut self, now: Now, effects: &mut Vec<Effect>) {
        if self.stopped || !matches!(self.cycle, CycleState::Waits { .. }) {
            return;
        }
        self.only_compares = self.next_git_work_at().is_none_or(|at| at > now.monotonic)
            && self.next_comparison_at().is_some();
        if self.only_compares {
            let request = CycleRequest {
                only_compares: true,
                comparisons: self.comparison_requests(now.monotonic),
                ..self.bare_request(now)
            };
            self.cycle = CycleState::Runs;
            return effects.push(Effect::RunCycle(Box::new(request)));
        }

        self.settle_uncovered_drafts();
        self.screen_drafts();
        self.defer_later_drafts();
        self.mark_late_writes(now);
        let request = CycleRequest {
            evicted: self.evicted_writes(),
            unanswered: self.unanswered.clone(),
            doubtful: self.recovery.doubtful().to_vec(),
            publish: self.publish_at() <= now.monotonic,
            ls_remote: self.ls_remote_wanted || self.writes.is_empty(),
            drafts: self.writes.drafts.iter().cloned().collect(),
            saves: self.saves.writes(),
            history: self.applies.history_queries(&self.targets),
            shared: self.shared_folders(),
            unobserved: self.document_queries(),
            prune_limits: self.prune_limits(),
            watched: self.targets.watched(),
            comparisons: self.comparison_requests(now.monotonic),
            ..self.bare_request(now)
        };
        self.ls_remote_wanted = false;
        self.cycle = CycleState::Runs;
        effects.push(Effect::RunCycle(Box::new(self.steer(request))));
    }

    /// Returns a request that describes the branch, and asks for nothing.
    fn bare_request(&self, now: Now) -> CycleRequest {
        CycleRequest {
            trusted: self.trusted && self.unanswered.is_empty(),
            known_tip: self.base.as_ref().and_then(|base| base.commit.clone()),
            started_at: now.wall,
            budget: self.settings.cycle_budget,
            committer: self.committer.clone(),
            targets: self.targets.configs(),
            pending: self.writes.pending.iter().cloned().collect(),
            ..CycleRequest::default()
        }
    }
}
