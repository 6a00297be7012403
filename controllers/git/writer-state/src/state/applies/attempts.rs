//! The phases of an apply: flush, prepare, apply, and the retry after a failure.

use model::{ClaimKey, Collection, CommitId, Millis, Now, TargetKey};
use status_store::{ApplyFailure, FollowedCommit};

use super::{
    Applier, Applies, Attempt, BranchFacts, Control, Followed, Phase, Reasons, Requests, Retry,
    Tips, Window,
};
use crate::applier::{AppliedRevision, ApplierReport, OperationFacts, Trigger};
use crate::state::{Targets, WriteId, WriteQueue};

const FIRST_BACKOFF: Millis = 10_000;
const MAX_BACKOFF: Millis = 300_000;
/// How long a due apply waits for a requested snapshot, which may bring edits that the apply would revert.
pub(super) const RESYNC_WAIT: Millis = 10_000;
/// How many closed windows are kept for late events.
const MAX_WINDOWS: usize = 8;

impl Applies {
    pub(in crate::state) fn take_report(
        &mut self,
        now: Now,
        claim: &ClaimKey,
        report: ApplierReport,
        tip: Option<CommitId>,
    ) -> Requests {
        let mut requests = Requests::default();
        let tips = &self.tips;
        let Some(applier) = self.appliers.get_mut(claim) else {
            return requests;
        };
        match report {
            ApplierReport::InControl { held_by } => {
                if matches!(applier.control, Control::Releasing | Control::Lost) {
                    applier.is_unverified = true;
                    applier.due.add(Reasons::CONVERGE);
                }
                if let Phase::Released { .. } = applier.phase {
                    applier.phase = Phase::Idle;
                }
                if held_by.is_some() {
                    applier.cancel_attempt();
                }
                applier.control = Control::Held { held_by };
                // The applier has been following the branch by itself.
                applier.base = applier.base.take().or(tip);
            }
            ApplierReport::NotInControl => {
                applier.control = Control::Lost;
                applier.cancel_attempt();
            }
            ApplierReport::Release if applier.control == Control::Releasing => {}
            ApplierReport::Release => {
                applier.control = Control::Releasing;
                applier.cancel_attempt();
            }
            ApplierReport::Read(request) => applier.read_done = applier.read_done.max(request),
            ApplierReport::Confirm {
                attempt: number,
                commit,
            } => {
                if let Phase::Preparing { attempt, offered } = &mut applier.phase
                    && attempt.number == number
                {
                    *offered = Some(commit);
                }
            }
            ApplierReport::Undelivered {
                attempt: number,
                message,
            } => {
                if matches!(&applier.phase, Phase::Preparing { attempt, .. } if attempt.number == number)
                {
                    applier.cancel_attempt();
                    applier.back_off(now, message, false);
                }
            }
            ApplierReport::Discovered => applier.discover(),
            ApplierReport::Unresolved(more) => {
                if let Phase::Applying {
                    facts,
                    is_unresolved,
                    ..
                } = &mut applier.phase
                {
                    facts.add(more);
                    *is_unresolved = true;
                }
            }
            ApplierReport::Completed {
                result,
                facts,
                fences,
            } => {
                applier.discover();
                let applied = result.as_ref().ok();
                requests.ls_remote =
                    applied.is_some_and(|applied| tips.position(&applied.commit).is_none());
                applier.complete(now, result, facts, fences, tips);
                requests.applies.extend(applier.applies());
            }
            ApplierReport::Follow(commit) => {
                let position = tips.position(&commit);
                applier.followed.entry(commit).or_insert(Followed {
                    position: position.unwrap_or(tips.newest),
                    state: FollowedCommit::Applying,
                    is_doubted: position.unwrap_or_default() < tips.newest_foreign,
                });
                applier.due.add(Reasons::CONVERGE);
            }
            ApplierReport::Unfollow(commit) => drop(applier.followed.remove(&commit)),
            ApplierReport::Trigger(Trigger::Interval) => applier.due.add(Reasons::INTERVAL),
            ApplierReport::Trigger(Trigger::Inputs) => {
                applier.due.add(Reasons::INPUTS);
                // The change may be the fix.
                if let Some(retry) = &mut applier.retry {
                    (retry.attempts, retry.at) = (0, 0);
                }
            }
            ApplierReport::Fetched(commit) => {
                requests.ls_remote = tips.position(&commit).is_none();
                applier.fetched = Some((commit, now.monotonic));
            }
        }
        requests
    }

    /// Answers the commit that a claim's dispatcher has offered, and starts a flush if an apply or a hand-back is due.
    pub(in crate::state) fn start_flush_if_due(
        &mut self,
        claim: &ClaimKey,
        branch: &BranchFacts,
        targets: &Targets,
        writes: &WriteQueue,
    ) -> Requests {
        let (now, mut requests) = (branch.now, Requests::default());
        let Some(applier) = self.appliers.get_mut(claim) else {
            return requests;
        };
        if applier.catch_up_at().is_some_and(|at| at <= now.monotonic) {
            applier.behind_since = None;
            applier.due.add(Reasons::CONVERGE);
        }
        if applier.unanswered() != Reasons::NONE {
            applier.due_since.get_or_insert(now);
        }
        applier.answer_offer(branch, &self.tips, &mut requests);
        if applier.is_flush_due(branch, targets) {
            // The open windows become the last writes of the flush.
            requests.close_window = true;
            let mark = WriteId(writes.next_id().0 + branch.open_windows);
            applier.phase = Phase::Flushing { mark };
        }
        requests
    }

    /// Prepares a claim's apply, or hands its applier back, once its flush has ended or timed out.
    pub(in crate::state) fn end_flush_if_done(
        &mut self,
        claim: &ClaimKey,
        branch: &BranchFacts,
        targets: &Targets,
        writes: &WriteQueue,
    ) {
        let Some(applier) = self.appliers.get_mut(claim) else {
            return;
        };
        applier.end_flush(branch, writes, (&self.tips, targets), &mut self.attempts);
        applier.protect_unpushed_snapshots(branch, writes);
        if applier.unanswered() == Reasons::NONE {
            applier.due_since = None;
        }
    }
}

impl Applier {
    /// Returns what keeps a due apply from starting, other than its backoff.
    pub(super) fn hold(&self, branch: &BranchFacts, targets: &Targets) -> Option<String> {
        let now = branch.now.monotonic;
        let needs_resync = |key| {
            targets
                .get(key)
                .is_some_and(|target| !target.resync_needed().is_empty())
        };
        let may_wait = self
            .due_since
            .is_none_or(|since| now < since.monotonic + RESYNC_WAIT);
        let hold = match &self.control {
            Control::Held {
                held_by: Some(hold),
            } => hold,
            Control::Unreported | Control::Lost | Control::Releasing => {
                "the claim does not hold the applier"
            }
            Control::Held { held_by: None } if self.targets.is_empty() => {
                "no GitTarget names the claim"
            }
            _ if branch.is_winding_down => "the operator is shutting down",
            _ if branch.tip.is_none() => "the branch is not on the remote yet",
            _ if branch.is_save_collecting => "a CommitRequest is collecting changes",
            _ if !self.parked.is_empty() => "removals are being classified",
            _ if may_wait && self.targets.iter().any(needs_resync) => "a resync is pending",
            _ => return None,
        };
        Some(hold.to_owned())
    }

    fn is_flush_due(&self, branch: &BranchFacts, targets: &Targets) -> bool {
        let now = branch.now.monotonic;
        let is_due = self.due != Reasons::NONE
            && self.retry.as_ref().is_none_or(|retry| retry.at <= now)
            && self.hold(branch, targets).is_none();
        let is_released = self.control == Control::Releasing && self.parked.is_empty();
        matches!(self.phase, Phase::Idle) && (is_due || is_released)
    }

    fn end_flush(
        &mut self,
        branch: &BranchFacts,
        writes: &WriteQueue,
        (tips, targets): (&Tips, &Targets),
        attempts: &mut u64,
    ) {
        let Phase::Flushing { mark } = self.phase else {
            return;
        };
        let is_flushed = writes.is_settled_before(mark);
        if !(is_flushed || self.may_skip_flush(branch, targets, writes))
            || self.followed.values().any(|followed| followed.is_doubted)
        {
            return;
        }
        let tip = branch.tip.clone();
        if self.control == Control::Releasing {
            self.base = None;
            self.applied_base = None;
            self.phase = Phase::Released { tip };
            return;
        }
        self.phase = Phase::Idle;
        let can_start = self.control == Control::Held { held_by: None } && !self.targets.is_empty();
        let Some(commit) = tip.filter(|_| can_start && !branch.is_winding_down) else {
            return;
        };
        let mut reasons = std::mem::take(&mut self.due);
        if !is_flushed {
            // Only an apply after the push can restore what this one reverts.
            reasons.remove(Reasons::REPAIR);
            reasons.add(Reasons::CONVERGE);
            self.due.add(Reasons::REPAIR);
        }
        let position = tips.newest;
        let applied = self
            .applied
            .clone()
            .filter(|applied| applied.commit == commit);
        // A base that this writer never saw as the tip may have been dropped by a forced push, and still be live.
        let base = self.applied_base.as_ref().or(self.base.as_ref());
        let is_base_known = base.is_none_or(|base| tips.position(base).is_some());
        if let Some(applied) = applied.filter(|_| reasons == Reasons::CONVERGE && is_base_known) {
            return self.succeed(&applied, position, tips);
        }
        *attempts += 1;
        let attempt = Attempt {
            number: *attempts,
            commit,
            position,
            mark: if is_flushed { mark } else { WriteId::FIRST },
            reasons,
        };
        self.phase = Phase::Preparing {
            attempt,
            offered: None,
        };
    }

    /// Confirms the flushed tip or a later one, unless somebody else has pushed after it.
    fn answer_offer(&mut self, branch: &BranchFacts, tips: &Tips, requests: &mut Requests) {
        let Phase::Preparing {
            attempt,
            offered: Some(commit),
        } = &self.phase
        else {
            return;
        };
        let position = tips.position(commit);
        if position.is_none() && branch.is_cycle_running {
            return;
        }
        let has_moved = tips.newest_foreign > attempt.position;
        let usable = position.filter(|at| *at >= attempt.position.max(tips.newest_foreign));
        let Some(position) = usable.filter(|_| !branch.is_winding_down) else {
            let message = format!(
                "the applier's source is at commit {} instead of the requested commit {}",
                commit.short(),
                attempt.commit.short()
            );
            self.cancel_attempt();
            requests.ls_remote = true;
            if !has_moved {
                self.back_off(branch.now, message, true);
            }
            return;
        };
        let mut attempt = Attempt {
            commit: commit.clone(),
            position,
            ..attempt.clone()
        };
        if self.due.has(Reasons::FOREIGN) {
            self.due.remove(Reasons::FOREIGN);
            attempt.reasons.add(Reasons::FOREIGN);
        }
        self.edits.retain(|_, edits| {
            edits.retain(|edit| edit.write >= attempt.mark);
            !edits.is_empty()
        });
        self.phase = Phase::Applying {
            facts: OperationFacts {
                attempted: vec![attempt.commit.clone()],
                force: false,
            },
            attempt: Some(attempt),
            is_unresolved: false,
        };
    }

    /// Ends a flush or a preparation. A running operation goes on.
    pub(super) fn cancel_attempt(&mut self) {
        if !matches!(self.phase, Phase::Applying { .. }) {
            self.due = self.unanswered();
            self.phase = Phase::Idle;
        }
    }

    fn discover(&mut self) {
        if !matches!(self.phase, Phase::Applying { .. }) {
            self.cancel_attempt();
            self.phase = Phase::Applying {
                attempt: None,
                facts: OperationFacts::default(),
                is_unresolved: false,
            };
        }
    }

    fn complete(
        &mut self,
        now: Now,
        result: Result<AppliedRevision, String>,
        more: OperationFacts,
        fences: Vec<(TargetKey, Collection, String)>,
        tips: &Tips,
    ) {
        let Phase::Applying {
            attempt, mut facts, ..
        } = std::mem::take(&mut self.phase)
        else {
            return;
        };
        facts.add(more);
        facts.add(OperationFacts {
            attempted: result
                .iter()
                .map(|applied| applied.commit.clone())
                .collect(),
            force: false,
        });
        if facts.attempted.is_empty() {
            facts.attempted.clone_from(&self.recorded_attempts);
        }
        let fences = fences.into_iter();
        let fences = fences
            .filter_map(|(target, collection, at)| Some(((target, collection), at.parse().ok()?)));
        // An operation that applied an older commit, whole or in part, took the cluster back.
        let position = |commit: &CommitId| tips.position(commit);
        let oldest = facts
            .attempted
            .iter()
            .filter(|commit| position(commit).is_some())
            .min_by_key(|commit| position(commit));
        if let Some(oldest) =
            oldest.filter(|oldest| position(oldest) < self.base.as_ref().and_then(position))
        {
            (self.base, self.applied_base) = (Some(oldest.clone()), None);
        }
        if !self.edits.is_empty() {
            self.exposed_until = now.monotonic + super::writers::UNFENCED;
        }
        self.windows.push_back(Window {
            facts,
            fences: fences.collect(),
            closed_at: now.monotonic,
            base: self.base.clone(),
        });
        if self.windows.len() > MAX_WINDOWS {
            self.windows.pop_front();
        }
        self.applied = result.as_ref().ok().cloned();
        let Some(attempt) = attempt else {
            // Somebody else's operation may have applied any commit, also an older one.
            self.is_unverified = true;
            self.due.add(Reasons::CONVERGE);
            match &result {
                Ok(applied) if position(&applied.commit).is_some() => {
                    self.applied_base = Some(applied.commit.clone());
                }
                Ok(applied) => {
                    (self.base, self.applied_base) = (Some(applied.commit.clone()), None);
                }
                Err(_) => {}
            }
            return;
        };
        let is_other_commit = result.is_ok();
        let failure = match result {
            Ok(applied) => match tips
                .position(&applied.commit)
                .filter(|at| *at >= attempt.position)
            {
                Some(position) => return self.succeed(&applied, position, tips),
                None => format!(
                    "the applier applied {} instead of commit {}",
                    applied.revision,
                    attempt.commit.short()
                ),
            },
            Err(message) => message,
        };
        self.due.add(attempt.reasons);
        self.is_unverified = true;
        self.back_off(now, failure, is_other_commit);
        // A newer commit may be the fix.
        if let Some(retry) = self
            .retry
            .as_mut()
            .filter(|_| tips.newest_foreign > attempt.position)
        {
            (retry.attempts, retry.at) = (0, 0);
        }
    }

    /// Notes that the tip at this position is applied.
    fn succeed(&mut self, applied: &AppliedRevision, position: u64, tips: &Tips) {
        self.retry = None;
        self.due_since = None;
        self.is_unverified = false;
        if position == tips.newest {
            self.behind_since = None;
        }
        if position >= tips.newest_foreign {
            self.due.remove(Reasons::FOREIGN);
        }
        let followed = self.followed.values_mut();
        for followed in
            followed.filter(|followed| followed.is_open() && followed.position <= position)
        {
            if followed.is_doubted {
                self.due.add(Reasons::CONVERGE);
            } else {
                let revision = applied.revision.clone();
                followed.state = FollowedCommit::Applied { revision };
            }
        }
        self.applied_base = Some(applied.commit.clone());
    }

    fn back_off(&mut self, now: Now, message: String, is_other_commit: bool) {
        let before = self.retry.take();
        let attempts = before.as_ref().map_or(0, |retry| retry.attempts);
        let wait = model::time::backoff_millis(FIRST_BACKOFF, MAX_BACKOFF, attempts);
        for followed in self
            .followed
            .values_mut()
            .filter(|followed| followed.is_open())
        {
            followed.state = FollowedCommit::Retrying(message.clone());
        }
        self.retry = Some(Retry {
            failure: ApplyFailure {
                message,
                since: before.map_or(now.wall, |retry| retry.failure.since),
                retry_at: now.after(wait).wall,
                is_other_commit,
            },
            attempts: attempts + 1,
            at: now.after(wait).monotonic,
        });
    }
}

impl OperationFacts {
    pub(super) fn add(&mut self, more: Self) {
        self.force |= more.force;
        let new = more.attempted.into_iter();
        let new: Vec<CommitId> = new
            .filter(|commit| !self.attempted.contains(commit))
            .collect();
        self.attempted.extend(new);
    }
}
