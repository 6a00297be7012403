//! Recovery of the writes that a previous writer accepted and did not settle.
//!
//! The pushes that were in flight are resolved first, because a write that landed must not be repeated. Until the
//! remote has been checked, messages are held back in order. The writes that did not land are then replayed in their
//! original windows, per target, as soon as the target is configured. A target is configured before any watch delivers
//! for it, so newer changes cannot overtake them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use model::{Change, CommitId, Delivery, Millis, Now, ResourceId, Snapshot, TargetKey, Uid};
use status_store::PendingView;

use super::BranchState;
use super::changes::Outcome;
use super::saves::SaveReplay;
use crate::cycle::Unanswered;
use crate::effect::{DropReason, Occurrence};
use crate::journal::{DeliveryNumber, Numbers, RecoveredDelivery, Sent, SentWindow};
use crate::message::{Accepted, BranchMessage, TargetConfig};

/// How long writes wait for a target that does not come back.
const TIMEOUT: Millis = 3_600_000;

/// Recovered writes and the messages that are held behind them.
#[derive(Debug, Clone, Default)]
pub(super) struct Recovery {
    /// Pushes with an unknown result, or that have not landed but still may on a slow server.
    sent: Vec<Sent>,
    /// The same pushes, in the form that a cycle request takes.
    doubtful: Vec<Unanswered>,
    /// Whether the remote has yet to be checked for them.
    is_unresolved: bool,
    /// Messages that arrived before the pushes were resolved, with their arrival times.
    held: VecDeque<(Now, BranchMessage)>,
    /// Writes that are not replayed yet, in order.
    waiting: Vec<RecoveredDelivery>,
    /// Wall time at which they began to wait.
    since: Millis,
    /// Monotonic time at which they are dropped.
    until: Millis,
    /// The states of each object that were replayed or had already landed.
    seen: BTreeMap<(TargetKey, ResourceId), Vec<Version>>,
}

/// One state of one object, or its removal.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Version {
    uid: Option<Uid>,
    resource_version: String,
}

impl Version {
    fn of(change: &Change) -> Self {
        match change {
            Change::Upsert { object, .. } => Self {
                uid: object.uid().cloned(),
                resource_version: object.resource_version().to_owned(),
            },
            Change::Remove {
                resource_version, ..
            } => Self {
                uid: None,
                resource_version: resource_version.clone(),
            },
        }
    }
}

impl Recovery {
    pub(super) fn begin(&mut self, now: Now, waiting: Vec<RecoveredDelivery>, sent: Vec<Sent>) {
        self.set_unconfirmed(sent);
        self.is_unresolved = !self.sent.is_empty();
        self.waiting = waiting;
        self.since = now.wall;
        self.until = now.monotonic.saturating_add(TIMEOUT);
    }

    fn set_unconfirmed(&mut self, sent: Vec<Sent>) {
        let to_unanswered = |sent: &Sent| Unanswered {
            commit: sent.commit.clone(),
            on: sent.on.clone(),
            through: None,
        };
        self.doubtful = sent.iter().map(to_unanswered).collect();
        self.sent = sent;
    }

    /// Returns whether nothing may be decided yet.
    pub(super) fn is_unresolved(&self) -> bool {
        self.is_unresolved
    }

    /// Our push was accepted, so earlier pushes based on another tip can no longer land.
    pub(super) fn nothing_lands_any_more(&mut self) {
        self.set_unconfirmed(Vec::new());
    }

    /// Returns the pushes that contain a write. Writes for which these differ must not share a commit.
    fn pushes_of(&self, number: DeliveryNumber) -> Vec<bool> {
        let sent = self.sent.iter();
        sent.map(|sent| sent.numbers.contains(number)).collect()
    }

    /// Returns the pushes that must be resolved.
    pub(super) fn doubtful(&self) -> &[Unanswered] {
        &self.doubtful
    }

    /// Holds a message back until all pushes are resolved. Messages that help to resolve them pass through.
    pub(super) fn hold_back(
        &mut self,
        arrived: Now,
        message: BranchMessage,
    ) -> Option<BranchMessage> {
        match message {
            BranchMessage::UseCommitter(_)
            | BranchMessage::CredentialChanged
            | BranchMessage::Refresh
            | BranchMessage::PushNotice
            | BranchMessage::ForgetSave(_)
            | BranchMessage::Drain
            | BranchMessage::Retire => Some(message),
            BranchMessage::Deliver(_)
            | BranchMessage::Snapshot(_)
            | BranchMessage::State(_)
            | BranchMessage::Save(_)
            | BranchMessage::Applier(..)
            | BranchMessage::Observed(..)
            | BranchMessage::ConfigureTarget(_)
            | BranchMessage::DrainTarget(_)
            | BranchMessage::MarkLate(..)
            | BranchMessage::WithdrawTarget(_)
            | BranchMessage::EvictTarget(_)
            | BranchMessage::EvictRecovered { .. }
            | BranchMessage::Record(..)
            | BranchMessage::Adoption { .. }
            | BranchMessage::DeliveredUpTo { .. }
            | BranchMessage::ForgetCollection { .. } => {
                if !self.is_unresolved {
                    return Some(message);
                }
                // An outage can last, and these come every few seconds.
                self.held.retain(|(_, earlier)| !message.outdates(earlier));
                self.held.push_back((arrived, message));
                None
            }
        }
    }

    fn held(&self) -> impl DoubleEndedIterator<Item = &BranchMessage> {
        self.held.iter().map(|(_, message)| message)
    }

    /// Returns how a target will be configured by a message that is held back.
    pub(super) fn held_config(&self, target: &TargetKey) -> Option<&TargetConfig> {
        let mut held = self.held().rev();
        held.find_map(|message| match message {
            BranchMessage::ConfigureTarget(config) if config.key == *target => Some(&**config),
            _ => None,
        })
    }

    pub(super) fn held_bytes(&self, item_charge: usize) -> usize {
        let payload = self.held().filter(|message| message.is_payload());
        payload.map(|message| message.size() + item_charge).sum()
    }

    /// Returns one entry for each target with recovered changes that are not replayed yet, and one for each held
    /// message.
    pub(super) fn pending(&self) -> impl Iterator<Item = PendingView> + '_ {
        let mut left: BTreeMap<&TargetKey, usize> = BTreeMap::new();
        for write in &self.waiting {
            *left.entry(&write.delivery.target).or_default() += 1;
        }
        let held = self.held().filter_map(|message| match message {
            BranchMessage::Deliver(accepted) => Some((&accepted.delivery.target, 1)),
            BranchMessage::Snapshot(snapshot) => Some((&snapshot.target, 0)),
            _ => None,
        });
        left.into_iter()
            .chain(held)
            .map(|(target, objects)| PendingView {
                target: target.clone(),
                objects,
                since: self.since,
            })
    }

    /// Returns until when writes wait for their targets.
    pub(super) fn waits_until(&self) -> Option<Millis> {
        (!self.waiting.is_empty() && !self.is_unresolved).then_some(self.until)
    }

    /// Returns whether exactly this state of the object was recovered. A watch may redeliver a change that was accepted
    /// just before the process ended. An edit from the watch history is also outdated by a later state.
    pub(super) fn has_seen(&self, delivery: &Delivery) -> bool {
        if self.seen.is_empty() {
            return false;
        }
        let place = (delivery.target.clone(), delivery.object_id().clone());
        let seen = self.seen.get(&place);
        let version = Version::of(&delivery.change);
        let is_edit =
            delivery.recovered.is_some() && matches!(delivery.change, Change::Upsert { .. });
        let number = |it: &Version| it.resource_version.parse::<u64>().ok();
        seen.into_iter()
            .flatten()
            .any(|it| *it == version || (is_edit && number(it) > number(&version)))
    }

    /// Forgets the recovered states of a collection, which its snapshot supersedes. Returns their objects.
    pub(super) fn forget_seen(&mut self, snapshot: &Snapshot) -> Vec<ResourceId> {
        let seen = self.seen.extract_if(.., |(target, id), _| {
            *target == snapshot.target && snapshot.collection.holds(id)
        });
        seen.map(|((_, id), _)| id).collect()
    }

    fn see(&mut self, delivery: &Delivery) {
        let place = (delivery.target.clone(), delivery.object_id().clone());
        let seen = self.seen.entry(place).or_default();
        seen.push(Version::of(&delivery.change));
    }
}

impl BranchState {
    /// Applies the result of checking which pushes landed, then handles the held messages.
    pub(super) fn resolve_unconfirmed(&mut self, now: Now, landed: &BTreeSet<CommitId>) {
        if self.recovery.doubtful.is_empty() {
            return;
        }
        let tip = self.base.as_ref().and_then(|base| base.commit.clone());
        let mut published = Numbers::default();
        let mut may_land = Vec::new();
        for sent in std::mem::take(&mut self.recovery.sent) {
            if landed.contains(&sent.commit) {
                published.extend(&sent.numbers);
                sent.windows.iter().for_each(|it| self.report_landed(it));
                let settled = self.saves.finish_landed(now, &sent, &mut self.writes);
                self.settle_saves(settled);
            } else if sent.on == tip {
                may_land.push(sent);
            }
        }
        self.recovery.set_unconfirmed(may_land);
        self.recovery.is_unresolved = false;
        self.drop_landed(&published);
        for write in std::mem::take(&mut self.recovery.waiting) {
            if published.contains(write.number) {
                self.recovery.see(&write.delivery);
            } else {
                self.recovery.waiting.push(write);
            }
        }
        for (arrived, message) in std::mem::take(&mut self.recovery.held) {
            let then = Now {
                monotonic: arrived.monotonic,
                ..now
            };
            self.close_window_if_due(then);
            self.receive(then, message);
        }
    }

    /// Reports what the previous process would have, had it got the answer to its push.
    fn report_landed(&mut self, window: &SentWindow) {
        self.changes.note_landed(window);
        let Some(commit) = &window.commit else {
            return;
        };
        for overwritten in &window.overwritten {
            self.applies.announce(Occurrence::Overwritten {
                target: window.target.clone(),
                commit: commit.clone(),
                overwritten: overwritten.clone(),
            });
        }
    }

    /// Drops writes that landed late and were replayed meanwhile. A draft or write is in a push wholly or not at all.
    fn drop_landed(&mut self, published: &Numbers) {
        let has_landed = |numbers: &Numbers| {
            let first = numbers.iter().next();
            first.is_some_and(|first| published.contains(first))
        };
        let mut settled = Numbers::default();
        for write in &self.recovery.waiting {
            if published.contains(write.number) {
                settled.insert(write.number);
            }
        }
        self.writes.drafts.retain(|draft| {
            let landed = has_landed(&draft.numbers);
            if landed {
                settled.extend(&draft.numbers);
            }
            !landed
        });
        self.writes.pending.retain(|write| {
            let landed = has_landed(&write.numbers);
            if landed {
                settled.extend(&write.numbers);

                self.applies.note_write_settled(write.id, true);
            }
            !landed
        });
        self.settle(settled, &Outcome::PushedEarlier);
    }

    /// Replays the recovered writes of a target that is now configured.
    pub(super) fn take_recovered(&mut self, now: Now, target: &TargetKey) {
        let Some(config) = self.targets.config(target) else {
            return;
        };
        let waiting = std::mem::take(&mut self.recovery.waiting);
        let (here, elsewhere): (Vec<_>, Vec<_>) = waiting
            .into_iter()
            .partition(|write| write.delivery.target == *target);
        self.recovery.waiting = elsewhere;
        if here.is_empty() && !self.saves.has_recovered(target) {
            return;
        }
        // An open window runs on another clock than those that follow.
        self.close_windows(now);
        let mut saves = self.saves.begin_replay(target);
        let (mut expected, mut last_gap) = (None, DeliveryNumber(0));
        for write in here {
            self.replay_saves(now, &mut saves, write.number);
            let pushes = self.recovery.pushes_of(write.number);
            // A gap in the numbers was a change of another target, which closed the window.
            let next = (saves.skip_saves(write.number.next()), pushes.clone());
            if expected.replace(next) != Some((write.number, pushes.clone())) {
                last_gap = write.number;
                self.close_windows_if(now, |window| !window.is_personal());
            }
            // An author's own window outlasts a gap, but an apply in it may have overwritten an object.
            let is_over = |window: &&super::OpenWindow| {
                (window.collects(&write.delivery)
                    && self.recovery.pushes_of(window.first()) != pushes)
                    || (window.contains(&write.delivery) && window.first() < last_gap)
            };
            let over = Vec::from_iter(
                self.windows
                    .iter()
                    .filter(is_over)
                    .map(super::OpenWindow::first),
            );
            self.close_windows_if(now, |window| over.contains(&window.first()));

            let RecoveredDelivery {
                number,
                folder,
                arrived,
                delivery,
                ..
            } = write;
            if folder.is_some_and(|folder| folder != config.folder) {
                self.let_go(target, Numbers::one(number), DropReason::FolderChanged);
                continue;
            }
            let seen = delivery.clone();
            // These windows run by the clock of the journal, so none of them stays open.
            let then = Now {
                monotonic: arrived,
                ..now
            };
            self.close_window_if_due(then);
            self.take_delivery(then, Accepted { number, delivery }, true);
            self.recovery.see(&seen);
        }
        self.replay_saves(now, &mut saves, DeliveryNumber(u64::MAX));
        self.saves.end_replay(now, saves);
        if config.capture.edits_only {
            // A save whose time has run out meanwhile is not cut short.
            self.close_due_windows(Now {
                monotonic: now.wall,
                ..now
            });
        }
        self.close_windows(now);
    }

    /// Replays the saves that were accepted before `number`.
    fn replay_saves(&mut self, now: Now, replay: &mut SaveReplay, number: DeliveryNumber) {
        while let Some(accepted) = replay.pop_before(number) {
            let then = Now {
                monotonic: accepted.arrived,
                ..now
            };
            self.close_window_if_due(then);
            self.take_save(then, accepted);
        }
    }

    /// Drops the recovered writes of targets that did not come back in time.
    pub(super) fn stop_waiting_if_due(&mut self, now: Now) {
        let due = self
            .recovery
            .waits_until()
            .is_some_and(|until| until <= now.monotonic);
        if due {
            self.drop_recovered(&BTreeSet::new(), DropReason::TargetMissing);
        }
    }

    /// Drops the recovered writes that are not replayed yet, except those of some targets.
    pub(super) fn drop_recovered(&mut self, except: &BTreeSet<TargetKey>, why: DropReason) {
        let is_dropped = |write: &mut RecoveredDelivery| !except.contains(&write.delivery.target);
        let dropped: Vec<_> = self.recovery.waiting.extract_if(.., is_dropped).collect();
        for write in dropped {
            self.let_go(&write.delivery.target, Numbers::one(write.number), why);
        }
    }
}
