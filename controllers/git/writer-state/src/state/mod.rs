//! The pure state machine: no clock, channel or Git access.
//!
//! [`BranchState::step`] takes a time and an event and returns effects. It owns all mutable state of a branch.
//! [`window`] collects changes, [`writes`] queues them, [`targets`] tracks each folder, [`retry`] handles backoff,
//! [`schedule`] starts cycles, [`permit`] gates them, [`recovery`] handles a previous writer's journal, and [`shutdown`]
//! ends the writer. This file sequences them. [`changes`] follows each change to its outcome, and [`unwritten`] records
//! what is not in Git. [`comparison`] keeps that record true for a folder that people own.
//!
//! [`saves`] and [`applies`] keep the state of CommitRequests and of shared folders private, and do not know
//! [`BranchState`]. They return what the branch must do.

mod accessors;
mod applies;
mod awaited;
mod by_application;
mod changes;
mod comparison;
mod controller_owned;
mod deferred;
mod eviction;
mod gaps;
mod outcome;
mod overrides;
mod pauses;
mod permit;
mod persons;
mod processed;
mod prune_limit;
mod recovery;
mod refused;
mod refused_removals;
mod removals;
mod retry;
mod rollbacks;
mod saves;
mod schedule;
mod sharing;
mod shutdown;
mod snapshots;
mod targets;
#[cfg(test)]
mod tests;
mod timing;
mod uncovered;
mod unprotected;
mod unpublished;
mod unwritten;
mod waiting;
mod window;
mod writes;

use std::collections::BTreeSet;

use model::{BranchName, CommitId, GitBranchKey, Millis, Now, RepositoryId, Signature, TargetKey};
use permit::CycleState;
use recovery::Recovery;
use removals::Removals;
use serde::{Deserialize, Serialize};
use shutdown::{Drain, Stopping};
use status_store::ledger::Ledger;
use status_store::{BranchView, IntakeState, ProvedBy, PushView};
use writes::WriteQueue;

use crate::cycle::Unanswered;
use crate::effect::{DropReason, Dropped, Effect};
use crate::journal::Settled;
use crate::message::{BranchMessage, Event, RecordRequest};
use crate::save::SaveStatuses;

pub use prune_limit::{Occasion, PruneLimit};
pub use retry::RetryClock;
pub use shutdown::FINAL_PUSH_TIMEOUT;
pub use targets::{TargetState, Targets};
pub use unwritten::entries::{kept_document, named_fields};
pub use window::OpenWindow;
pub use writes::{Draft, DraftKind, OverwrittenCommit, PendingWrite, WriteId, WriteSource};

/// The branch that a writer serves. Fixed for the writer's lifetime.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BranchIdentity {
    pub key: GitBranchKey,
    pub repository: RepositoryId,
    /// The branch that it writes.
    pub branch: BranchName,
    /// The branch that a missing branch is created from; `None` is the remote's default branch.
    pub parent: Option<BranchName>,
}

/// State machine settings. Times are in milliseconds, sizes in bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// How much may be accepted and not yet published before a window closes and intake pauses.
    pub buffer_limit: usize,
    /// Overhead charged for each buffered item, in addition to its content.
    pub item_charge: usize,
    /// The least time between two pushes.
    pub push_cooldown: Millis,
    /// The first wait after a failure.
    pub retry_first: Millis,
    /// The longest wait after failures.
    pub retry_longest: Millis,
    /// Poll interval of an idle branch; `None` disables polling.
    pub refresh_interval: Option<Millis>,
    /// Time after which a cycle stops retrying, and for which a retiring branch keeps trying to publish.
    pub cycle_budget: Millis,
    /// Seed for backoff jitter, so that branches do not retry against a server simultaneously.
    pub jitter_seed: u64,
    /// The namespace that the operator runs in, where no edit is kept live.
    #[serde(default)]
    pub own_namespace: Option<model::Namespace>,
}

/// The branch's last confirmed position on the remote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Base {
    /// The tip, or `None` while the branch is not on the remote.
    pub commit: Option<CommitId>,
    /// When the position was confirmed.
    pub proved_at: Now,
    /// How the position was confirmed.
    pub proved_by: ProvedBy,
    /// The parent branch, while the branch does not exist on the remote.
    pub parent: Option<status_store::ParentView>,
}

/// The state machine of one branch writer.
#[derive(Debug, Clone)]
pub struct BranchState {
    identity: BranchIdentity,
    settings: Settings,
    committer: Signature,
    /// The time of the current step. Replayed and held messages are handled with their own times as `now`.
    step_time: Now,
    targets: Targets,
    /// In the order in which they were opened.
    windows: Vec<OpenWindow>,
    writes: WriteQueue,
    base: Option<Base>,
    /// The tip of the parent, if the branch is proposed in pull requests.
    parent: Option<CommitId>,
    /// The newest external commit.
    foreign: Option<CommitId>,
    /// Whether the next cycle may plan on the base without asking the remote first.
    trusted: bool,
    /// A push that was sent and never answered: it may have landed.
    unanswered: Vec<Unanswered>,
    ls_remote_wanted: bool,
    /// Targets whose settings changed while a job ran with the ones before.
    changed_meanwhile: BTreeSet<TargetKey>,
    cycle: CycleState,
    /// Whether the running cycle leaves the remote alone.
    only_compares: bool,
    retry: Option<RetryClock>,
    last_push: Option<(PushView, Now)>,
    intake: IntakeState,
    /// State recovered from a previous writer.
    recovery: Recovery,
    saves: saves::Saves,
    removals: Removals,
    refused_removals: refused_removals::RefusedRemovals,
    deferred: deferred::DeferredEdits,
    waiting: waiting::WaitingEdits,
    changes: changes::Changes,
    ledger: Ledger,
    /// The appliers' count of progress when the ledger last got it.
    recorded_progress: u64,
    evictions: eviction::Evictions,
    search: refused::Search,
    held: refused::HeldObjects,
    pub(crate) unpublished: unpublished::Unpublished,
    gaps: gaps::Gaps,
    applies: applies::Applies,
    /// Writes settled in this step.
    settled: Vec<Settled>,
    /// Accepted changes dropped in this step.
    dropped: Vec<Dropped>,
    drain: Option<Drain>,
    stopping: Option<Stopping>,
    stopped: bool,
}

impl BranchState {
    /// Creates the initial state. The first step requests a read of the remote.
    pub fn new(identity: BranchIdentity, settings: Settings, committer: Signature) -> Self {
        Self {
            identity,
            settings,
            committer,
            step_time: Now::default(),
            targets: Targets::default(),
            windows: Vec::new(),
            writes: WriteQueue::new(),
            base: None,
            parent: None,
            foreign: None,
            trusted: false,
            unanswered: Vec::new(),
            ls_remote_wanted: true,
            changed_meanwhile: BTreeSet::new(),
            cycle: CycleState::Rests,
            only_compares: false,
            retry: None,
            last_push: None,
            intake: IntakeState::Open,
            recovery: Recovery::default(),
            saves: saves::Saves::default(),
            removals: Removals::default(),
            refused_removals: refused_removals::RefusedRemovals::default(),
            deferred: deferred::DeferredEdits::default(),
            waiting: waiting::WaitingEdits::default(),
            changes: changes::Changes::default(),
            ledger: Ledger::default(),
            recorded_progress: 0,
            evictions: eviction::Evictions::default(),
            search: refused::Search::default(),
            held: refused::HeldObjects::default(),
            unpublished: unpublished::Unpublished::default(),
            gaps: gaps::Gaps::default(),
            applies: applies::Applies::default(),
            settled: Vec::new(),
            dropped: Vec::new(),
            drain: None,
            stopping: None,
            stopped: false,
        }
    }

    /// Handles one event at the given time and returns the effects to run.
    pub fn step(&mut self, now: Now, mut event: Event) -> Vec<Effect> {
        let mut effects = Vec::new();
        self.step_time = now;
        self.time_changes(&mut event);
        self.unpublished.note(&event);
        self.gaps.note(&event);
        self.changes.note(&event);
        let arrivals = self.arrivals(&event);
        let is_payload = matches!(&event, Event::Received { message, .. } if message.is_payload());
        match event {
            Event::Recovered {
                deliveries,
                sent,
                saves,
            } => {
                self.recovery.begin(now, deliveries, sent);
                self.saves.recover(now, saves);
            }
            Event::Received { arrived, message } => {
                self.close_window_if_due(arrived);
                if let Some(message) = self.recovery.hold_back(arrived, message) {
                    self.receive(now, message);
                }
            }
            Event::Deadline => {}
            Event::HelmIsFree => self.waiting.note_free_helm(),
            Event::PermitGranted => self.start_cycle(now, &mut effects),
            Event::CycleDone(mut outcome) => {
                let compared = std::mem::take(&mut outcome.compared);
                self.note_failed_comparisons(&outcome.failed_comparisons);
                match std::mem::take(&mut self.only_compares) {
                    true => self.cycle = CycleState::Rests,
                    false => self.end_cycle(now, *outcome, &mut effects),
                }
                self.take_findings(now, compared, &mut effects);
                self.announce_overrides(now, &mut effects);
            }
            Event::CycleLost => {
                self.only_compares = false;
                self.take_loss(now);
                self.take_findings(now, std::collections::BTreeMap::new(), &mut effects);
            }
            Event::ShutDown => self.shut_down(now),
        }
        self.resume_edits();
        self.resume_held_saves(now);
        self.retry_waiting(now);
        self.resume_removals(now);
        self.close_window_if_due(now);
        self.close_window_if_full(now);
        self.stop_waiting_if_due(now);
        if !is_payload {
            self.report_held();
            self.announce_failing_appliers(&mut effects);
        }
        let is_recovering = self.recovery.is_unresolved();
        let settled = self
            .saves
            .tidy(now, &self.targets, &self.writes, is_recovering);
        self.settle_saves(settled);
        self.advance_applies(now);
        effects.extend(
            self.applies
                .take_occurrences()
                .map(|it| Effect::Announce(Box::new(it))),
        );
        self.update_ledger(now, arrivals);
        self.compare_decided();
        for (_, target) in self.targets.all_mut() {
            target.compare_applied_if_due(now.monotonic);
            target.summarize_unwritten(now);
            let losses = target.lost.news.drain(..);
            effects.extend(losses.map(|loss| Effect::Announce(Box::new(loss))));
        }
        self.settle_intake();
        self.release_refused_removals();
        self.report_settled(&mut effects);
        self.report_dropped(&mut effects);
        self.request_permit_if_due(now, &mut effects);
        self.cycle.pass(now);
        self.advance_marks();
        self.end_if_done(now, &mut effects);
        self.record_reports();
        effects
    }

    /// Returns the monotonic moment at which [`Event::Deadline`] has to be sent.
    pub fn next_deadline(&self) -> Option<Millis> {
        if self.stopped {
            return None;
        }
        let window = self
            .windows
            .iter()
            .map(|window| self.window_closes_at(window))
            .min();
        let cycle = match self.cycle {
            CycleState::Rests => self.next_cycle_at(),
            CycleState::Waits { .. } | CycleState::Runs => self.cycle.report_at(),
        };
        let waiting = self.recovery.waits_until();
        [
            window,
            cycle,
            self.give_up_at(),
            self.next_retry_at(),
            self.next_apply_check_at(),
            self.refused_removals.next_deadline(),
            waiting,
            self.applies_resume_at(),
            self.saves.next_deadline(),
            self.applies.next_deadline(&self.facts()),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Returns the state to publish on the status store.
    pub fn view(&self) -> BranchView {
        crate::report::view(self)
    }

    /// Returns the status of every save.
    pub fn save_statuses(&self) -> SaveStatuses {
        let push_error = self.retry.as_ref().map(|retry| retry.message.as_str());
        self.saves.statuses(push_error)
    }

    /// Returns the commit that the next one builds on, as of the last fetch or push.
    pub fn known_tip(&self) -> Option<model::CommitId> {
        let base = self.base.as_ref()?;
        base.commit
            .clone()
            .or_else(|| base.parent.as_ref()?.commit.clone())
    }

    /// Returns the base of a change that arrives now. Before the first fetch, that is the commit in its target's status.
    pub fn base_of(&self, target: &TargetKey) -> Option<model::CommitId> {
        self.known_tip().or_else(|| {
            self.read_config(target, |config| {
                config.coordination.as_ref()?.recorded.base_commit.clone()
            })
        })
    }

    /// Returns the folder of a target.
    pub fn folder_of(&self, target: &TargetKey) -> Option<model::FolderPath> {
        self.read_config(target, |config| Some(config.folder.clone()))
    }

    /// Reads the settings of a target that is configured, or will be once earlier pushes are resolved.
    fn read_config<T>(
        &self,
        target: &TargetKey,
        read: impl FnOnce(&crate::message::TargetConfig) -> Option<T>,
    ) -> Option<T> {
        match self.recovery.held_config(target) {
            Some(held) => read(held),
            None => read(&*self.targets.config(target)?),
        }
    }

    /// Returns whether changes are taken in.
    pub fn intake(&self) -> IntakeState {
        self.intake
    }

    /// Returns whether the state machine is draining and will stop afterwards.
    pub fn is_stopping(&self) -> bool {
        self.stopping.is_some()
    }

    fn receive(&mut self, now: Now, message: BranchMessage) {
        match message {
            BranchMessage::Deliver(accepted) => {
                if let Some(target) = self.targets.get_mut(&accepted.delivery.target) {
                    target.expect_state(&accepted.delivery);
                }
                self.take_delivery(now, *accepted, false);
            }
            BranchMessage::State(state) => self.take_state(*state),
            BranchMessage::DeliveredUpTo {
                target,
                collection,
                version,
            } => {
                if let Some(target) = self.targets.get_mut(&target) {
                    target.mark.note_delivered(collection, version);
                }
            }
            BranchMessage::Snapshot(snapshot) => self.take_snapshot(now, *snapshot),
            BranchMessage::ConfigureTarget(config) => {
                let before = self.targets.config(&config.key);
                // A window keeps the settings that it was opened with, and they apply if its target leaves.
                let prunes_otherwise = before.as_ref().is_some_and(|it| it.prune != config.prune);
                let captures_otherwise = before
                    .as_ref()
                    .is_some_and(|before| before.capture.edits_only != config.capture.edits_only);
                if prunes_otherwise || captures_otherwise {
                    self.close_windows_if(now, |window| window.is_for(&config.key));
                }
                if self.cycle == CycleState::Runs && before.is_some_and(|before| *before != *config)
                {
                    self.changed_meanwhile.insert(config.key.clone());
                }
                let key = config.key.clone();
                self.coordinate(now, &config);
                if self.targets.configure(*config) {
                    self.ls_remote_wanted = true;
                }
                self.take_recovered(now, &key);
            }
            BranchMessage::DrainTarget(key) => self.targets.drain(&key),
            BranchMessage::MarkLate(key, object) => self.mark_late_in_windows(&key, &object),
            BranchMessage::WithdrawTarget(key) => {
                self.targets.drain(&key);
                self.end_coordination(now, &key);
                self.close_windows_if(now, |window| window.is_for(&key));
                self.targets.withdraw(&key);
                self.drop_removals(&key);
                self.gaps.forget_target(&key);
            }
            BranchMessage::EvictTarget(key) => self.evict(now, &key),
            BranchMessage::EvictRecovered { except } => {
                self.drop_recovered(&except, DropReason::PushRefused);
            }
            BranchMessage::ForgetCollection { target, collection } => {
                self.targets.forget_collection(&target, &collection);
                self.gaps.forget(&target, &collection);
            }
            BranchMessage::Adoption {
                target,
                collection,
                adoption,
            } => self.take_adoption(&target, &collection, adoption),
            BranchMessage::Record(key, mut request) => {
                self.take_held_request(&key, &mut request);
                match (self.targets.get_mut(&key), request) {
                    (Some(target), RecordRequest::Acknowledge) => {
                        self.applies.forget_marks(&key, &target.acknowledge());
                    }
                    (Some(target), RecordRequest::WriteSnapshots) => target.allow_snapshot_writes(),
                    (
                        Some(target),
                        RecordRequest::Restore {
                            entries,
                            lost,
                            unnamed,
                        },
                    ) => {
                        self.ls_remote_wanted |= target.restore(now, entries, lost, unnamed);
                    }
                    (Some(target), RecordRequest::Unwatched(edit)) => {
                        target.note_unwatched(now, edit);
                    }
                    (None, _) => {}
                }
            }
            BranchMessage::UseCommitter(committer) => self.committer = committer,
            BranchMessage::CredentialChanged => self.try_at_once(now),
            BranchMessage::Save(accepted) => self.take_save(now, accepted),
            BranchMessage::ForgetSave(uid) => {
                let settled = self.saves.forget(&uid);
                self.settle_saves(settled);
            }
            BranchMessage::Applier(claim, report) => {
                let tip = self.tip().cloned();
                let requests = self.applies.take_report(now, &claim, report, tip);
                self.carry_out(now, requests);
            }
            BranchMessage::Observed(target, observation) => {
                if let Some(state) = self.targets.get_mut(&target) {
                    state.overrides.note_observation(&observation);
                }
                let requests = self.applies.take_observation(now, &target, *observation);
                self.report_unreturned(now, &target);
                self.carry_out(now, requests);
            }
            BranchMessage::PushNotice => {
                if !self.saves.holds_window_that_others_close(&self.windows) {
                    self.close_windows_if(now, |window| !window.is_personal());
                }
                self.ls_remote_wanted = true;
            }
            BranchMessage::Refresh => self.ls_remote_wanted = true,
            BranchMessage::Drain => self.begin_drain(now),
            BranchMessage::Retire => self.retire(now),
        }
    }

    /// Cancels the backoff delay but keeps the failure.
    fn try_at_once(&mut self, now: Now) {
        if let Some(retry) = &mut self.retry {
            retry.retry_at = now;
        }
        self.trusted = false;
    }

    /// Pauses intake while the buffer is full. During an outage it stays paused until a push lands, even if room is
    /// freed otherwise, because new changes could not be published.
    fn settle_intake(&mut self) {
        let full = self.buffered_bytes() >= self.settings.buffer_limit;
        let latched = self.intake == IntakeState::Paused && self.retry.is_some();
        let paused = full || latched || self.stopping.is_some();
        self.intake = if paused {
            IntakeState::Paused
        } else {
            IntakeState::Open
        };
    }

    /// Returns what counts against the buffer: everything accepted and not yet published.
    fn buffered_bytes(&self) -> usize {
        let window: usize = self
            .windows
            .iter()
            .map(|window| window.bytes(self.settings.item_charge))
            .sum();
        let drafts: usize = self.writes.drafts.iter().map(|draft| draft.bytes).sum();
        let pending: usize = self.writes.pending.iter().map(|write| write.bytes).sum();
        let parked = self.applies.parked_bytes(self.settings.item_charge);
        window + drafts + pending + parked + self.recovery.held_bytes(self.settings.item_charge)
    }
}
