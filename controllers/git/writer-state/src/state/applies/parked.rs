//! The changes and snapshots that wait, and the order in which they are released.
//!
//! A removal waits until its [writer](super::writers) is known, and later events of its object wait behind it. Every
//! deletion and every snapshot also waits for the observer, since an applier that is deleted or changed removes objects too.

use std::collections::BTreeSet;

use model::{
    Author, Change, CommitId, Delivery, Millis, Operation, ResourceId, Snapshot, TargetKey, Writer,
};

use super::observed::{Evidence, Observed};
use super::{Applier, Applies, Classified, Control, Phase, orphans};
use crate::applier::{RemovalAnswer, RemovalQuery};
use crate::effect::Occurrence;
use crate::message::Accepted;
use crate::state::Targets;

/// How long a removal waits for the dispatcher to read the applier, or for the object to be recreated.
pub(super) const WAIT: Millis = 5_000;
/// How long after the start a removal waits for the dispatcher, which may find an operation in flight.
const START_WAIT: Millis = 30_000;
/// How long a snapshot waits for the observer. Later edits wait behind it.
const SNAPSHOT_WAIT: Millis = 10_000;
/// Why a removal from the watch history, or under an editor's name, is not written. An applier may have such a name too.
const MAY_BE_PRUNED: &str = "the apply of an older commit may have caused that";

/// A change or snapshot that has stopped waiting.
#[expect(clippy::large_enum_variant, reason = "nearly all are changes")]
pub(in crate::state) enum Released {
    Change(Classified),
    Snapshot {
        snapshot: Snapshot,
        /// Whether the observer has not answered in time.
        is_overdue: bool,
    },
}

/// A change or snapshot that waits.
#[derive(Debug, Clone)]
pub(super) struct Parked {
    pub(super) item: Item,
    pub(super) arrived: Millis,
    /// The next time at which it may stop waiting.
    pub(super) wait_until: Millis,
    /// The read of the applier that shows whether an operation ran when it arrived.
    pub(super) read: u64,
    /// The request to the observer that it waits for; zero if it needs none.
    observation: u64,
    pub(super) evidence: Evidence,
    pub(super) is_recovered: bool,
    is_overtaken: bool,
    /// The commits to ask the Git job about.
    pub(super) attempted: Option<Vec<CommitId>>,
    pub(super) answer: Option<RemovalAnswer>,
}

#[derive(Debug, Clone)]
#[expect(clippy::large_enum_variant, reason = "nearly all are changes")]
pub(super) enum Item {
    Change(Accepted),
    Snapshot(Snapshot),
}

impl Parked {
    pub(super) fn accepted(&self) -> Option<&Accepted> {
        match &self.item {
            Item::Change(accepted) => Some(accepted),
            Item::Snapshot(_) => None,
        }
    }

    pub(super) fn is_change(&self) -> bool {
        self.accepted().is_some()
    }

    pub(super) fn target(&self) -> &TargetKey {
        match &self.item {
            Item::Change(accepted) => &accepted.delivery.target,
            Item::Snapshot(snapshot) => &snapshot.target,
        }
    }

    pub(super) fn size(&self) -> usize {
        match &self.item {
            Item::Change(accepted) => accepted.delivery.size(),
            Item::Snapshot(snapshot) => snapshot.size(),
        }
    }

    fn awaits_deletion(&mut self, now: Millis) -> bool {
        let until = self.arrived + WAIT;
        let waits = now < until
            && self
                .accepted()
                .is_some_and(|it| orphans::drops_cascade(&it.delivery));
        if waits {
            self.wait_until = until;
        }
        waits
    }

    /// Has the removal reported in place of written. Returns the writer that it then counts as.
    pub(super) fn withhold(&mut self, cause: &str) -> Writer {
        self.evidence.objection = Some(cause.to_owned());
        self.answer = Some(RemovalAnswer::Unexplained);
        Writer::Applier
    }

    pub(super) fn needs_query(&self) -> bool {
        self.attempted.is_some() && self.answer.is_none()
    }

    pub(super) fn query(&self, targets: &Targets) -> Option<RemovalQuery> {
        let accepted = self.accepted().filter(|_| self.needs_query())?;
        Some(RemovalQuery {
            number: accepted.number,
            target: targets.config(&accepted.delivery.target)?,
            delivery: accepted.delivery.clone(),
            commits: self.attempted.clone()?,
            since: self.evidence.since.clone(),
            has_trusted_author: self.evidence.has_trusted_author(),
            is_withheld: self.evidence.objection.is_some() && !accepted.delivery.writer.is_user(),
        })
    }

    /// Takes the observer's latest readings, if they were made after it arrived.
    pub(super) fn weigh(&mut self, observed: &Observed) {
        if self.evidence.is_complete || observed.answered < self.observation {
            return;
        }
        match &self.item {
            Item::Change(accepted) => {
                observed.weigh(&accepted.delivery, self.arrived, &mut self.evidence);
            }
            Item::Snapshot(_) => self.evidence.is_complete = true,
        }
    }
}

impl Applies {
    /// Takes a snapshot if its folder is shared, and otherwise gives it back.
    pub(in crate::state) fn park_snapshot(
        &mut self,
        now: Millis,
        snapshot: Snapshot,
    ) -> Option<Snapshot> {
        self.reads += 1;
        let number = self.reads;
        let Some(applier) = self.of_target(&snapshot.target) else {
            return Some(snapshot);
        };
        if let Some(observed) = applier.observed.get_mut(&snapshot.target) {
            observed.want(number, None);
        }
        applier.park(now, Item::Snapshot(snapshot), number, false);
        None
    }

    /// Returns the changes that wait, each with the time of its arrival.
    pub(in crate::state) fn parked_changes(
        &mut self,
    ) -> impl Iterator<Item = (Millis, &mut Change)> {
        let parked = self.all_mut().flat_map(|applier| &mut applier.parked);
        parked.filter_map(|parked| match &mut parked.item {
            Item::Change(accepted) => Some((parked.arrived, &mut accepted.delivery.change)),
            Item::Snapshot(_) => None,
        })
    }

    /// Returns everything parked whose writer is known by now. A `leaving` target cannot wait any longer.
    #[must_use]
    pub(in crate::state) fn release_parked(
        &mut self,
        now: Millis,
        leaving: Option<&TargetKey>,
        is_stopping: bool,
    ) -> Vec<Released> {
        let unparked: Vec<_> = self
            .all_mut()
            .flat_map(|applier| applier.unpark(now, leaving, is_stopping))
            .collect();
        let release = |(parked, writer): (Parked, Writer)| match parked.item {
            Item::Change(accepted) => {
                let delivery = &accepted.delivery;
                let is_unexplained = parked.answer == Some(RemovalAnswer::Unexplained);
                let differs_from_tip = matches!(
                    parked.answer,
                    Some(RemovalAnswer::Applied | RemovalAnswer::AppliedByRelease)
                );
                // The watch history shows no author, and any commit without a field explains its removal.
                let is_deletion = delivery.change.operation() == Operation::Delete;
                let may_be_edit = parked.answer == Some(RemovalAnswer::Applied)
                    && (parked.evidence.is_editors
                        || (delivery.recovered.is_some() && !is_deletion))
                    && delivery.writer != Writer::UnknownMigration;
                let objection = parked.evidence.objection.filter(|_| is_unexplained);
                let withheld = objection.or_else(|| may_be_edit.then(|| MAY_BE_PRUNED.to_owned()));
                if let Some(cause) = withheld.clone() {
                    self.occurrences.push(Occurrence::RemovalWithheld {
                        target: delivery.target.clone(),
                        object: delivery.object_id().clone(),
                        is_deletion,
                        cause,
                    });
                }
                Released::Change(Classified {
                    accepted,
                    is_recovered: parked.is_recovered,
                    is_overtaken: parked.is_overtaken,
                    differs_from_tip,
                    withheld,
                    writer,
                })
            }
            Item::Snapshot(snapshot) => Released::Snapshot {
                snapshot,
                is_overdue: !parked.evidence.is_complete,
            },
        };
        unparked.into_iter().map(release).collect()
    }

    /// Keeps this snapshot and its target's later ones from removing anything until the observer answers.
    pub(in crate::state) fn note_overdue(&mut self, snapshot: &Snapshot) {
        let applier = self.of_target(&snapshot.target);
        if let Some(observed) = applier.and_then(|it| it.observed.get_mut(&snapshot.target)) {
            observed.overdue.insert(snapshot.collection.clone());
        }
    }

    /// Returns when the oldest parked change arrived that a save of this author has to wait for.
    pub(in crate::state) fn parked_since(
        &self,
        target: &TargetKey,
        is_author: impl Fn(&Author) -> bool,
    ) -> Option<Millis> {
        let is_edit = |delivery: &Delivery| {
            delivery.target == *target
                && delivery.writer != Writer::Applier
                && is_author(&delivery.author)
        };
        let mut parked = self.get(target)?.parked.iter();
        let oldest =
            parked.find(|parked| parked.accepted().is_some_and(|it| is_edit(&it.delivery)));
        oldest.map(|parked| parked.arrived)
    }
}

impl Applier {
    pub(super) fn park(&mut self, now: Millis, item: Item, observation: u64, is_recovered: bool) {
        let wait_until = match self.control {
            _ if matches!(item, Item::Snapshot(_)) => now + SNAPSHOT_WAIT,
            _ if self.is_unclaimed => now,
            Control::Unreported => self.known_since + START_WAIT,
            Control::Held { .. } | Control::Releasing => now + WAIT,
            Control::Lost => now,
        };
        let mut evidence = Evidence {
            is_complete: observation == 0,
            ..Evidence::default()
        };
        if let Item::Change(Accepted { delivery, .. }) = &item {
            let observed = self.observed.get(&delivery.target);
            evidence.is_editors = observed.is_some_and(|it| it.capture.is_editor(&delivery.author));
            evidence.objection = self
                .withhold_orphaning(delivery)
                .or_else(|| delivery.objection.clone());
        }
        self.parked.push_back(Parked {
            item,
            arrived: now,
            wait_until,
            read: self.read_request,
            observation,
            evidence,
            is_recovered,
            is_overtaken: false,
            attempted: None,
            answer: None,
        });
    }

    /// Lets a snapshot that has waited for a running apply go on without the objects that still wait. Returns whether it does.
    fn overtake(&mut self, now: Millis, parked: &mut Parked) -> bool {
        let Item::Snapshot(snapshot) = &mut parked.item else {
            return false;
        };
        let Some(observed) = self.observed.get_mut(&snapshot.target) else {
            return false;
        };
        let is_applying = observed.is_running() || matches!(self.phase, Phase::Applying { .. });
        if now < parked.wait_until || !is_applying {
            return false;
        }
        let mut skipped = BTreeSet::new();
        for earlier in self
            .parked
            .iter_mut()
            .filter(|it| *it.target() == snapshot.target)
        {
            let id = earlier.accepted().map(|it| it.delivery.object_id().clone());
            if let Some(id) = id.filter(|id| snapshot.collection.holds(id)) {
                earlier.is_overtaken = true;
                skipped.insert(id);
            }
        }
        snapshot.objects.retain(|it| !skipped.contains(it.id()));
        snapshot.protected.extend(skipped.iter().cloned());
        observed.skipped.append(&mut skipped);
        true
    }

    /// Removes and returns what need not wait, in order, with its writer.
    fn unpark(
        &mut self,
        now: Millis,
        leaving: Option<&TargetKey>,
        is_stopping: bool,
    ) -> Vec<(Parked, Writer)> {
        let mut rest = std::mem::take(&mut self.parked);
        let mut released = Vec::new();
        let mut waiting_objects: BTreeSet<(TargetKey, ResourceId)> = BTreeSet::new();
        // Targets with anything waiting, and those with a snapshot waiting.
        let (mut waiting, mut blocked) = (BTreeSet::new(), BTreeSet::new());
        while let Some(mut parked) = rest.pop_front() {
            let target = parked.target().clone();
            let object = parked
                .accepted()
                .map(|it| (target.clone(), it.delivery.object_id().clone()));
            let is_leaving = leaving == Some(&target);
            let is_behind = match &object {
                Some(object) => blocked.contains(&target) || waiting_objects.contains(object),
                None => {
                    blocked.contains(&target)
                        || (waiting.contains(&target) && !self.overtake(now, &mut parked))
                }
            };
            if is_leaving || is_stopping {
                parked.wait_until = now;
            }
            let may_wait = !is_leaving && !is_stopping;
            let writer = if is_behind || (may_wait && parked.awaits_deletion(now)) {
                None
            } else {
                self.writer_of(now, &mut parked, &rest)
            };
            // Without an answer, keeping a document is the smaller harm.
            if writer.is_none() && is_leaving {
                let cause = "the target's settings changed before the removal was attributed to a user or the applier";
                parked.evidence.objection = Some(cause.to_owned());
                parked.answer = Some(RemovalAnswer::Unexplained);
            }
            match writer.or(is_leaving.then_some(Writer::Applier)) {
                Some(writer) => released.push((parked, writer)),
                None => {
                    match object {
                        Some(object) => waiting_objects.insert(object),
                        None => blocked.insert(target.clone()),
                    };
                    waiting.insert(target);
                    self.parked.push_back(parked);
                }
            }
        }
        released
    }
}
