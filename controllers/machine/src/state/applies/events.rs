//! Decides which watch events of a coordinated folder are edits.
//!
//! A user's change is written. The applier's is withheld; if it reverts an edit that its commit did not contain, a
//! repair is due. A removal of something that the applier had applied names no writer. It is parked until the commits
//! that were being applied show whether they explain it, and later events of its object wait behind it.

use std::collections::{BTreeSet, VecDeque};

use model::{
    Change, CommitId, Delivery, FieldPath, Millis, Now, ResourceId, Snapshot, TargetKey, Writer,
};

use super::{Applier, Control, Edit, Phase, Reasons};
use crate::applier::{OperationFacts, RemovalQuery};
use crate::journal::{Numbers, Settlement};
use crate::message::Accepted;
use crate::state::{BranchState, Targets};

/// How long a removal waits for the dispatcher to read the applier, or for the object to be recreated.
const WAIT: Millis = 5_000;
/// How long after the start a removal waits for the dispatcher, which may find an operation in flight.
const START_WAIT: Millis = 30_000;
/// How late a watch is assumed to be at most, where no fence tells.
pub(super) const UNFENCED: Millis = 60_000;

/// A change or snapshot that waits.
#[derive(Debug, Clone)]
pub(super) struct Parked {
    item: Item,
    arrived: Millis,
    /// The next time at which it may stop waiting.
    pub(super) wait_until: Millis,
    /// The read of the applier that shows whether an operation ran when it arrived.
    read: u64,
    is_recovered: bool,
    /// The commits to ask the Git job about.
    attempted: Option<Vec<CommitId>>,
    /// The answer: whether applying them explains the removal.
    pub(super) is_explained: Option<bool>,
}

#[derive(Debug, Clone)]
enum Item {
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

    pub(super) fn needs_query(&self) -> bool {
        self.attempted.is_some() && self.is_explained.is_none()
    }

    pub(super) fn query(&self, targets: &Targets) -> Option<RemovalQuery> {
        let accepted = self.accepted().filter(|_| self.needs_query())?;
        Some(RemovalQuery {
            number: accepted.number,
            target: targets.config(&accepted.delivery.target)?,
            delivery: accepted.delivery.clone(),
            commits: self.attempted.clone()?,
        })
    }
}

/// Returns the fields that a change touches. A create or a delete touches the whole object.
fn fields_of(change: &Change) -> Vec<FieldPath> {
    let changed = match change {
        Change::Upsert { object, .. } => object.changed_fields(),
        Change::Remove { .. } => None,
    };
    changed.map_or_else(|| vec![FieldPath::default()], <[FieldPath]>::to_vec)
}

fn is_unknown(writer: Writer) -> bool {
    !matches!(writer, Writer::User | Writer::Applier)
}

impl BranchState {
    /// Takes a change if its folder is coordinated, and otherwise gives it back.
    pub(in crate::state) fn coordinate_change(
        &mut self,
        now: Now,
        accepted: Accepted,
    ) -> Option<Accepted> {
        let (step, delivery) = (self.applies.now.monotonic, &accepted.delivery);
        let is_recovered = self.applies.is_replaying || delivery.recovered.is_some();
        let Some(applier) = self.applies.of_target(&delivery.target) else {
            if delivery.writer != Writer::Applier {
                return Some(accepted);
            }
            // It was on its way when the target stopped naming its claim.
            self.settle(Numbers::one(accepted.number), Settlement::Unneeded);
            return None;
        };
        let is_in_window = matches!(applier.phase, Phase::Applying { .. });
        if !delivery.writer.is_user() && !is_in_window {
            applier.read_request += 1;
        }
        if is_unknown(delivery.writer) || !applier.parked.is_empty() {
            applier.park(step, Item::Change(accepted), is_recovered);
            self.release_parked(now, None);
        } else {
            let writer = delivery.writer;
            self.take_classified(now, accepted, writer, is_recovered);
        }
        None
    }

    /// Takes a snapshot if older changes of its target are parked, and otherwise gives it back.
    pub(in crate::state) fn park_snapshot(&mut self, snapshot: Snapshot) -> Option<Snapshot> {
        let step = self.applies.now.monotonic;
        match self.applies.of_target(&snapshot.target) {
            Some(applier)
                if applier
                    .parked
                    .iter()
                    .any(|parked| *parked.target() == snapshot.target) =>
            {
                applier.park(step, Item::Snapshot(snapshot), false);
                None
            }
            _ => Some(snapshot),
        }
    }

    /// Takes everything parked whose writer is known by now. A `leaving` target cannot wait any longer.
    pub(super) fn release_parked(&mut self, now: Now, leaving: Option<&TargetKey>) {
        let (step, is_stopping) = (self.applies.now.monotonic, self.stopping.is_some());
        let appliers = self.applies.appliers.values_mut();
        let released: Vec<_> = appliers
            .flat_map(|applier| applier.unpark(step, leaving, is_stopping))
            .collect();
        for (parked, writer) in released {
            match parked.item {
                Item::Change(accepted) => {
                    // The journal does not show whether an apply overwrote the object between two of its changes.
                    if parked.is_recovered {
                        self.close_window_of(
                            now,
                            &accepted.delivery.target,
                            accepted.delivery.object_id(),
                        );
                    }
                    self.take_classified(now, accepted, writer, parked.is_recovered);
                }
                Item::Snapshot(snapshot) => self.queue_snapshot(now, snapshot),
            }
        }
    }

    /// Closes the commit window if it contains the object, so that a later state cannot replace the one that it has.
    fn close_window_of(&mut self, now: Now, target: &TargetKey, id: &ResourceId) {
        if self
            .window
            .as_ref()
            .is_some_and(|window| window.contains(target, id))
        {
            self.close_window(now);
        }
    }

    fn take_classified(
        &mut self,
        now: Now,
        accepted: Accepted,
        writer: Writer,
        is_recovered: bool,
    ) {
        let delivery = &accepted.delivery;
        let key = (delivery.target.clone(), delivery.object_id().clone());
        let fields = fields_of(&delivery.change);
        if let Some(applier) = self
            .applies
            .of_target(&key.0)
            .filter(|applier| !applier.leftovers.is_empty())
        {
            let object = key.1.to_string();
            let touches = |left: &str| fields.iter().any(|field| field.overlaps_text(left));
            // An applier that changes a leftover object has not removed it.
            let is_gone = writer.is_user() || matches!(delivery.change, Change::Remove { .. });
            applier.leftovers.retain(|left| {
                left.object != object
                    || !touches(&left.field)
                    || (left.field.is_empty() && !is_gone)
            });
        }
        if !writer.is_user() {
            if let (Change::Upsert { .. }, Some(target)) =
                (&delivery.change, self.targets.get_mut(&key.0))
            {
                target.forget_retained(now, std::slice::from_ref(&key.1));
                self.gaps.resolve(&key.0, std::iter::once(&key.1));
            }
            self.settle(Numbers::one(accepted.number), Settlement::Unneeded);
            return self.withhold(now, &key, &fields);
        }
        let step = self.applies.now.monotonic;
        if let Some(applier) = self.applies.of_target(&key.0)
            && applier.window_of(delivery, step).is_some()
        {
            applier.exposed_until = step + UNFENCED;
        }
        // The window that takes the change gets this number or a later one, and a flush closes it first.
        let is_taken = self.write_change(now, accepted);
        let write = crate::state::WriteId(self.next_id.0 - u64::from(self.window.is_none()));
        if let Some(applier) = self.applies.of_target(&key.0).filter(|_| is_taken) {
            let edits = applier.edits.entry(key).or_default();
            edits.retain(|edit| !fields.contains(&edit.field));
            edits.extend(fields.into_iter().map(|field| Edit {
                field,
                write,
                // The journal does not keep the applier's writes.
                is_overwritten: is_recovered,
            }));
        }
    }

    fn withhold(&mut self, now: Now, key: &(TargetKey, ResourceId), fields: &[FieldPath]) {
        let Some(applier) = self.applies.of_target(&key.0) else {
            return;
        };
        let mut is_overwrite = false;
        for edit in applier.edits.get_mut(key).into_iter().flatten() {
            if fields.iter().any(|field| field.overlaps(&edit.field)) {
                edit.is_overwritten = true;
                is_overwrite = true;
            }
        }
        applier.reapplied.remove(key);
        if is_overwrite {
            applier.counts.overwrites += 1;
            applier.due.add(Reasons::REPAIR);
            // The running flush may not include the edit.
            if let Phase::Flushing { .. } = applier.phase {
                applier.cancel_attempt();
            }
            self.close_window_of(now, &key.0, &key.1);
        } else {
            applier.counts.echoes += 1;
        }
        // The write may have reverted a refused edit.
        self.targets.recheck_refusal(&key.0, &key.1);
    }
}

impl Applier {
    fn park(&mut self, now: Millis, item: Item, is_recovered: bool) {
        let wait_until = match self.control {
            Control::Unreported => self.known_since + START_WAIT,
            Control::Held { .. } | Control::Releasing => now + WAIT,
            Control::Lost => now,
        };
        self.parked.push_back(Parked {
            item,
            arrived: now,
            wait_until,
            read: self.read_request,
            is_recovered,
            attempted: None,
            is_explained: None,
        });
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
                None => waiting.contains(&target),
            };
            if is_leaving || is_stopping {
                parked.wait_until = now;
            }
            let writer = if is_behind {
                None
            } else {
                self.writer_of(now, &mut parked, &rest)
            };
            // Without an answer, keeping a document is the smaller harm.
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

    /// Returns `User` or `Applier`, or `None` while that cannot be told. `later` is what arrived afterwards.
    fn writer_of(
        &self,
        now: Millis,
        parked: &mut Parked,
        later: &VecDeque<Parked>,
    ) -> Option<Writer> {
        let Item::Change(Accepted { delivery, .. }) = &parked.item else {
            return Some(Writer::User);
        };
        if !is_unknown(delivery.writer) {
            return Some(delivery.writer);
        }
        let recorded = OperationFacts {
            attempted: self.recorded_attempts.clone(),
            force: false,
        };
        let (facts, ended) = match (self.window_of(delivery, parked.arrived), &self.phase) {
            (Some(window), _) => (&window.facts, window.closed_at),
            (
                None,
                Phase::Applying {
                    facts,
                    is_unresolved: true,
                    ..
                },
            ) => (facts, 0),
            (None, Phase::Applying { .. }) => return None,
            (None, _) if self.read_done < parked.read && now < parked.wait_until => return None,
            (None, _) if parked.is_recovered && !recorded.attempted.is_empty() => (&recorded, 0),
            (None, _) => return Some(Writer::User),
        };
        if delivery.writer == Writer::UnknownHook {
            return Some(Writer::Applier);
        }
        let is_removal = matches!(delivery.change, Change::Remove { .. });
        if is_removal && (facts.force || delivery.writer == Writer::UnknownReplaceable) {
            let mut later = later
                .iter()
                .filter_map(Parked::accepted)
                .map(|it| &it.delivery);
            let next = later
                .find(|it| it.target == delivery.target && it.object_id() == delivery.object_id());
            if next.is_some_and(|next| next.writer == Writer::Applier) {
                return Some(Writer::Applier);
            }
            parked.wait_until = ended.max(parked.arrived) + WAIT;
            if next.is_none() && now < parked.wait_until && parked.is_explained == Some(false) {
                return None;
            }
        }
        parked
            .attempted
            .get_or_insert_with(|| facts.attempted.clone());
        let is_explained = parked.is_explained?;
        Some(if is_explained {
            Writer::Applier
        } else {
            Writer::User
        })
    }

    /// Returns the closed window that a change happened in, however late it arrived.
    fn window_of(&self, delivery: &Delivery, arrived: Millis) -> Option<&super::Window> {
        let key = (delivery.target.clone(), delivery.collection.clone());
        let version = delivery.change.resource_version().parse::<u128>().ok();
        self.windows
            .iter()
            .find(|window| match window.fences.get(&key).zip(version) {
                Some((fence, version)) => version <= *fence,
                None => arrived <= window.closed_at + UNFENCED,
            })
    }
}
