//! Decides which watch events of a shared folder are edits.
//!
//! A user's change is written. The applier's is withheld; if it reverts an edit that its commit did not contain, a
//! repair is due. A removal of something that the applier had applied names no writer. It is parked until the commits
//! that were being applied show whether they explain it, and later events of its object wait behind it. Every deletion
//! and every snapshot also waits for the observer, since an applier that is deleted or changed removes objects too.

use std::collections::{BTreeSet, VecDeque};

use model::{
    Author, Change, CommitId, Delivery, FieldPath, Millis, Namespace, Operation, ResourceId,
    Snapshot, TargetKey, Writer,
};

use super::observed::{Evidence, Observed};
use super::{Applier, Applies, Control, Edit, Phase, Reasons};
use crate::applier::{OperationFacts, RemovalAnswer, RemovalQuery};
use crate::effect::Occurrence;
use crate::journal::DeliveryNumber;
use crate::message::Accepted;
use crate::state::{Draft, DraftKind, Targets, WriteId};

/// How long a removal waits for the dispatcher to read the applier, or for the object to be recreated.
const WAIT: Millis = 5_000;
/// How long after the start a removal waits for the dispatcher, which may find an operation in flight.
const START_WAIT: Millis = 30_000;
/// How long a snapshot waits for the observer. Later edits wait behind it.
const SNAPSHOT_WAIT: Millis = 10_000;
/// How late a watch is assumed to be at most, where no fence tells.
pub(super) const UNFENCED: Millis = 60_000;

/// The route of an arriving change.
#[must_use]
pub(in crate::state) enum Admission {
    /// Its folder is not shared, so it is written as it is.
    Unshared(Accepted),
    /// An applier's change that was on its way when the folder stopped being shared.
    Obsolete(DeliveryNumber),
    /// It waits until [`Applies::release_parked`] returns it.
    Parked,
    Classified(Classified),
}

/// A change of a shared folder whose writer is known.
pub(in crate::state) struct Classified {
    pub(in crate::state) accepted: Accepted,
    /// Whether it comes from the journal or the watch history.
    pub(in crate::state) is_recovered: bool,
    /// Why a removal that may be a user's is not written.
    pub(in crate::state) withheld: Option<String>,
    writer: Writer,
}

/// A change or snapshot that has stopped waiting.
#[expect(
    clippy::large_enum_variant,
    reason = "nearly all are changes, and none is stored"
)]
pub(in crate::state) enum Released {
    Change(Classified),
    Snapshot {
        snapshot: Snapshot,
        /// Whether the observer has not answered in time.
        is_overdue: bool,
    },
}

/// The action for a classified change.
#[must_use]
pub(in crate::state) enum Decision {
    /// A user's change. Once a commit window has it, the edit goes to [`Applies::record_edit`].
    Write(NewEdit),
    /// The applier's change, which may have overwritten an edit.
    Withhold { is_overwrite: bool },
    /// The applier only took fields over, which has caused a read.
    Ignore,
}

/// An edit that belongs to no write yet.
pub(in crate::state) struct NewEdit {
    key: (TargetKey, ResourceId),
    fields: Vec<FieldPath>,
    is_recovered: bool,
}

/// A change or snapshot that waits.
#[derive(Debug, Clone)]
pub(super) struct Parked {
    item: Item,
    arrived: Millis,
    /// The next time at which it may stop waiting.
    pub(super) wait_until: Millis,
    /// The read of the applier that shows whether an operation ran when it arrived.
    read: u64,
    /// The request to the observer that it waits for; zero if it needs none.
    observation: u64,
    evidence: Evidence,
    is_recovered: bool,
    /// The commits to ask the Git job about.
    attempted: Option<Vec<CommitId>>,
    pub(super) answer: Option<RemovalAnswer>,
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
            is_withheld: self.evidence.objection.is_some() && !accepted.delivery.writer.is_user(),
        })
    }

    /// Takes the observer's latest readings, if they were made after it arrived.
    pub(super) fn weigh(&mut self, observed: &Observed, terminating: &[Namespace]) {
        if self.evidence.is_complete || observed.answered < self.observation {
            return;
        }
        match &self.item {
            Item::Change(accepted) => observed.weigh(
                &accepted.delivery,
                self.arrived,
                terminating,
                &mut self.evidence,
            ),
            Item::Snapshot(_) => self.evidence.is_complete = true,
        }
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

/// Returns whether a change may be an applier's although its writer is not `Applier`.
fn is_doubtful(delivery: &Delivery) -> bool {
    is_unknown(delivery.writer)
        || (delivery.writer.is_user() && delivery.change.operation() == Operation::Delete)
}

impl Applies {
    /// Routes a change from a watch, or one that is replayed from the journal.
    pub(in crate::state) fn admit_change(
        &mut self,
        now: Millis,
        accepted: Accepted,
        is_replayed: bool,
    ) -> Admission {
        let delivery = &accepted.delivery;
        let is_recovered = is_replayed || delivery.recovered.is_some();
        self.reads += 1;
        let number = self.reads;
        let Some(applier) = self.of_target(&delivery.target) else {
            if delivery.writer == Writer::Applier {
                return Admission::Obsolete(accepted.number);
            }
            return Admission::Unshared(accepted);
        };
        let is_in_window = matches!(applier.phase, Phase::Applying { .. });
        if !delivery.writer.is_user() && !is_in_window {
            applier.read_request += 1;
        }
        let is_doubtful = is_doubtful(delivery);
        if let Some(observed) = applier.observed.get_mut(&delivery.target)
            && (is_doubtful
                || (applier.is_unclaimed
                    && delivery.writer == Writer::Applier
                    && delivery.applier().is_some_and(|it| it.kind().is_some())))
        {
            let is_deletion = is_doubtful && delivery.change.operation() == Operation::Delete;
            let namespace = delivery
                .object_id()
                .namespace
                .as_ref()
                .filter(|_| is_deletion);
            observed.want(number, delivery.applier(), namespace);
        }
        if is_doubtful || !applier.parked.is_empty() {
            let observation = if is_doubtful { number } else { 0 };
            applier.park(now, Item::Change(accepted), observation, is_recovered);
            return Admission::Parked;
        }
        Admission::Classified(Classified {
            writer: delivery.writer,
            withheld: None,
            accepted,
            is_recovered,
        })
    }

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
            observed.want(number, None, None);
        }
        applier.park(now, Item::Snapshot(snapshot), number, false);
        None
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
                let withheld = parked.evidence.objection.filter(|_| is_unexplained);
                if let Some(cause) = withheld.clone() {
                    self.occurrences.push(Occurrence::RemovalWithheld {
                        target: delivery.target.clone(),
                        object: delivery.object_id().clone(),
                        is_deletion: delivery.change.operation() == Operation::Delete,
                        cause,
                    });
                }
                Released::Change(Classified {
                    accepted,
                    is_recovered: parked.is_recovered,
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

    /// Decides whether a change is written, and records what it shows about the cluster.
    pub(in crate::state) fn decide(&mut self, now: Millis, change: &Classified) -> Decision {
        let (delivery, writer) = (&change.accepted.delivery, change.writer);
        let key = (delivery.target.clone(), delivery.object_id().clone());
        let fields = fields_of(&delivery.change);
        if fields.is_empty() {
            return Decision::Ignore;
        }
        let mut is_overwrite = false;
        if let Some(applier) = self.of_target(&delivery.target) {
            if let Some(observed) = applier.observed.get_mut(&delivery.target) {
                observed.note_left_out(&delivery.change, writer);
            }
            applier.forget_leftovers(delivery, writer, &fields);
            if !writer.is_user() {
                is_overwrite = applier.withhold(&key, &fields);
            } else if applier.window_of(delivery, now).is_some() {
                applier.exposed_until = now + UNFENCED;
            }
        }
        if !writer.is_user() {
            return Decision::Withhold { is_overwrite };
        }
        Decision::Write(NewEdit {
            key,
            fields,
            is_recovered: change.is_recovered,
        })
    }

    /// Records an edit that `write`, or a later one, publishes.
    pub(in crate::state) fn record_edit(&mut self, new: NewEdit, write: WriteId) {
        let Some(applier) = self.of_target(&new.key.0) else {
            return;
        };
        let edits = applier.edits.entry(new.key).or_default();
        edits.retain(|edit| !new.fields.contains(&edit.field));
        edits.extend(new.fields.into_iter().map(|field| Edit {
            field,
            write,
            // The journal does not keep the applier's writes.
            is_overwritten: new.is_recovered,
        }));
    }

    /// Records the edits of a draft that has waited for its folder. An apply may have reverted them meanwhile.
    pub(in crate::state) fn record_deferred(&mut self, draft: &Draft) {
        if let DraftKind::Window { entries, .. } = &draft.kind {
            for entry in entries {
                let key = (entry.target.clone(), entry.object_id().clone());
                self.record_edit(
                    NewEdit {
                        key,
                        fields: fields_of(&entry.change),
                        is_recovered: true,
                    },
                    draft.id,
                );
            }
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

impl Observed {
    fn note_left_out(&mut self, change: &Change, writer: Writer) {
        match change {
            Change::Remove { id, .. } => {
                self.left_out.remove(id);
                self.unchecked.remove(id);
                let name = id.to_string();
                self.refused_fields.retain(|field| field.object != name);
            }
            Change::Upsert { object, operation } => {
                let id = object.id();
                let may_differ = *operation == Operation::Create || self.left_out.contains_key(id);
                match (object.other_applier(), object.applier()) {
                    (Some(other), _) => drop(self.left_out.insert(id.clone(), other.clone())),
                    (None, Some(own)) if may_differ && writer == Writer::Applier => {
                        self.unchecked.insert(id.clone(), own.clone());
                    }
                    (None, _) => {}
                }
            }
        }
    }
}

impl Applier {
    /// Forgets the edits that are on the branch. Nothing is repaired without a claim, so nothing else needs them.
    pub(super) fn forget_edits_before(&mut self, unpublished: WriteId) {
        if self.forgotten_before.replace(unpublished) != Some(unpublished) {
            self.edits.retain(|_, edits| {
                edits.retain(|edit| edit.write >= unpublished);
                !edits.is_empty()
            });
        }
    }

    /// Forgets the leftovers that a change has replaced or removed.
    fn forget_leftovers(&mut self, delivery: &Delivery, writer: Writer, fields: &[FieldPath]) {
        if self.leftovers.is_empty() {
            return;
        }
        let object = delivery.object_id().to_string();
        let touches = |left: &str| fields.iter().any(|field| field.overlaps_text(left));
        // An applier that changes a leftover object has not removed it.
        let is_gone = writer.is_user() || matches!(delivery.change, Change::Remove { .. });
        self.leftovers.retain(|left| {
            left.object != object || !touches(&left.field) || (left.field.is_empty() && !is_gone)
        });
    }

    /// Records a write of the applier, and returns whether it overwrote an edit.
    fn withhold(&mut self, key: &(TargetKey, ResourceId), fields: &[FieldPath]) -> bool {
        let mut is_overwrite = false;
        for edit in self.edits.get_mut(key).into_iter().flatten() {
            if fields.iter().any(|field| field.overlaps(&edit.field)) {
                edit.is_overwritten = true;
                is_overwrite = true;
            }
        }
        self.reapplied.remove(key);
        if is_overwrite {
            self.counts.overwrites += 1;
            // Without a claim, the edit returns when the applier fetches it.
            if !self.is_unclaimed {
                self.due.add(Reasons::REPAIR);
            }
            // The running flush may not include the edit.
            if let Phase::Flushing { .. } = self.phase {
                self.cancel_attempt();
            }
        } else {
            self.counts.echoes += 1;
        }
        is_overwrite
    }

    fn park(&mut self, now: Millis, item: Item, observation: u64, is_recovered: bool) {
        let wait_until = match self.control {
            _ if matches!(item, Item::Snapshot(_)) => now + SNAPSHOT_WAIT,
            _ if self.is_unclaimed => now,
            Control::Unreported => self.known_since + START_WAIT,
            Control::Held { .. } | Control::Releasing => now + WAIT,
            Control::Lost => now,
        };
        self.parked.push_back(Parked {
            item,
            arrived: now,
            wait_until,
            read: self.read_request,
            observation,
            evidence: Evidence {
                is_complete: observation == 0,
                ..Evidence::default()
            },
            is_recovered,
            attempted: None,
            answer: None,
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

    /// Returns `User` or `Applier`, or `None` while that cannot be told. `later` is what arrived afterwards.
    fn writer_of(
        &self,
        now: Millis,
        parked: &mut Parked,
        later: &VecDeque<Parked>,
    ) -> Option<Writer> {
        let Item::Change(Accepted { delivery, .. }) = &parked.item else {
            return (parked.evidence.is_complete || parked.wait_until <= now)
                .then_some(Writer::User);
        };
        if !parked.evidence.is_complete {
            return None;
        }
        if !is_doubtful(delivery) {
            return Some(delivery.writer);
        }
        let recorded = OperationFacts {
            attempted: self.recorded_attempts.clone(),
            force: false,
        };
        let is_held = matches!(self.control, Control::Held { .. } | Control::Releasing);
        if is_held {
            // The dispatcher has seen every apply.
            parked.evidence.since.clear();
        }
        let operation = match (self.window_of(delivery, parked.arrived), &self.phase) {
            _ if delivery.writer.is_user() => None,
            (Some(window), _) => Some((&window.facts, window.closed_at)),
            (
                None,
                Phase::Applying {
                    facts,
                    is_unresolved: true,
                    ..
                },
            ) => Some((facts, 0)),
            (None, Phase::Applying { .. }) => return None,
            (None, _)
                if !self.is_unclaimed
                    && self.read_done < parked.read
                    && now < parked.wait_until =>
            {
                return None;
            }
            (None, _) if parked.is_recovered && !recorded.attempted.is_empty() => {
                Some((&recorded, 0))
            }
            (None, _) if is_held => None,
            (None, _) => parked.evidence.facts.as_ref().map(|facts| (facts, 0)),
        };
        let is_withheld = parked.evidence.objection.is_some();
        if operation.is_none() && !is_withheld {
            return Some(Writer::User);
        }
        if delivery.writer == Writer::UnknownHook {
            return Some(Writer::Applier);
        }
        let is_deletion = matches!(delivery.change, Change::Remove { .. });
        if let Some((facts, ended)) = operation
            && is_deletion
            && (facts.force || delivery.writer == Writer::UnknownReplaceable)
        {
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
            if next.is_none()
                && now < parked.wait_until
                && parked.answer == Some(RemovalAnswer::Unexplained)
            {
                return None;
            }
        }
        let attempted = operation.map(|(facts, _)| &facts.attempted);
        let attempted = attempted.or(parked.evidence.facts.as_ref().map(|facts| &facts.attempted));
        parked
            .attempted
            .get_or_insert_with(|| attempted.cloned().unwrap_or_default());
        // A value that no commit has came from elsewhere. The planner refuses its removal, and says so.
        let key = (delivery.target.clone(), delivery.object_id().clone());
        let is_supplied = self.is_unclaimed
            && delivery.writer == Writer::Unknown
            && !is_deletion
            && !parked.is_recovered
            && parked.evidence.since.is_empty()
            && !self.edits.contains_key(&key);
        Some(match parked.answer? {
            RemovalAnswer::Unexplained if !is_withheld => Writer::User,
            RemovalAnswer::NotInGit if !is_withheld && is_supplied => Writer::User,
            RemovalAnswer::Unexplained | RemovalAnswer::NotInGit | RemovalAnswer::Applied => {
                Writer::Applier
            }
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
