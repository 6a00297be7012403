//! Follows each accepted change to its outcome. A change leaves the journal only with an [`Outcome`].
//!
//! [`report`] turns a change and its plan into an entry of the ledger, with the [`values`] that may be shown.
//! [`recording`] gives the ledger its inputs at the end of each step.

mod in_flight;
mod recording;
mod report;
mod values;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use model::{Change, CommitId, Delivery, Millis, Refusal, ResourceId, Writer};
use status_store::Cause;
use status_store::ledger::{ChangeSubject, EditId, EditReport, Entry};

use self::in_flight::{History, InFlight, Neighbours, Replaced};
use self::report::{End, Report};
use super::unwritten::Additions;
use super::{Draft, DraftKind, PendingWrite, WriteId};
use crate::cycle::{DraftPlan, Replay};
use crate::effect::DropReason;
use crate::journal::{DeliveryNumber, Numbers, SentWindow, Settlement};
use crate::message::{BranchMessage, Event};
use crate::results::{ObjectResult, WindowResults, retained};

/// How the changes of a write end, as far as their plan has not decided otherwise for single objects.
#[derive(Debug, Clone)]
pub(super) enum Outcome {
    Pushed(CommitId),
    /// A previous process pushed them, and has journaled their results with that.
    PushedEarlier,
    /// Their plan needs no commit.
    NoCommit {
        has_refusals: bool,
    },
    /// They are an applier's, another target takes them, or they repeat other changes.
    NotAnEdit,
    Refused(Arc<Cause>),
    Dropped(DropReason),
}

impl Outcome {
    pub(super) fn refused(refusal: &Refusal) -> Self {
        Self::Refused(Arc::new(refusal.into()))
    }

    pub(super) fn settlement(&self) -> Settlement {
        match self {
            Self::Pushed(_) | Self::PushedEarlier => Settlement::Published,
            Self::NoCommit {
                has_refusals: false,
            }
            | Self::NotAnEdit => Settlement::Unneeded,
            Self::NoCommit { has_refusals: true } | Self::Refused(_) => Settlement::Refused,
            Self::Dropped(_) => Settlement::Dropped,
        }
    }
}

/// The changes and snapshots without an outcome, and the reports that the ledger has not got yet.
#[derive(Debug, Clone, Default)]
pub(super) struct Changes {
    /// The changes before this one have been reported as waiting for a failing push.
    first_undelayed: Option<DeliveryNumber>,
    in_flight: BTreeMap<DeliveryNumber, InFlight>,
    /// How many of those each id has. The journal and the watch history may both bring a change.
    copies: BTreeMap<EditId, usize>,
    snapshots: BTreeMap<WriteId, InFlight>,
    reports: Vec<Report>,
    /// The changes of each object that wait for their first plan.
    unplanned: BTreeMap<Place, BTreeSet<DeliveryNumber>>,
    /// The objects whose changes were planned or finished in this step.
    decided: BTreeSet<Place>,
    /// The changes whose writers have become known in this step: each resourceVersion, and whether it is a person's.
    late_writers: Vec<(Place, u64, bool)>,
}

type Place = (model::TargetKey, ResourceId);

/// The resourceVersions of some changes of each object, as their ids have them.
pub(super) type Versions = BTreeMap<ResourceId, RangeInclusive<u64>>;

impl Changes {
    /// Opens the changes that an event brings, wherever they wait afterwards.
    pub(super) fn note(&mut self, event: &Event) {
        match event {
            Event::Recovered { deliveries, .. } => {
                for it in deliveries {
                    self.open(it.number, &it.delivery, it.arrived);
                }
            }
            Event::Received {
                arrived,
                message: BranchMessage::Deliver(it),
            } => {
                self.open(it.number, &it.delivery, arrived.wall);
            }
            _ => {}
        }
    }

    fn open(&mut self, number: DeliveryNumber, delivery: &Delivery, at: Millis) {
        let change = &delivery.change;
        let object = match change {
            Change::Upsert { object, .. } => Some(object),
            Change::Remove { .. } => None,
        };
        let subject = ChangeSubject::Object(delivery.object_id().clone(), change.operation());
        let id = EditId::new(
            delivery.target.clone(),
            subject,
            change.resource_version(),
            at,
        );
        *self.copies.entry(id.clone()).or_default() += 1;
        let entry = Entry {
            resource_version: change.resource_version().to_owned(),
            author: delivery.author.without_access_details(),
            applier: delivery.applier().cloned(),
            edit: Some(EditReport {
                uid: object.and_then(|object| object.uid().cloned()),
                ..EditReport::default()
            }),
            ..Entry::new(id, Arc::clone(change.served()), at)
        };

        let edit = object.filter(|edit| edit.changed_fields().is_some());
        let change = InFlight::new(entry, edit.cloned(), delivery.writer);
        if delivery.writer != Writer::Applier {
            self.reports.push(change.pending());
        }
        self.in_flight.insert(number, change);
        let place = (delivery.target.clone(), delivery.object_id().clone());
        self.unplanned.entry(place).or_default().insert(number);
    }

    /// Reports the changes of a target again, because only its settings say which of their values may be shown.
    fn report_again(&mut self, target: &model::TargetKey) {
        let own = self
            .in_flight
            .values()
            .filter(|change| change.entry.id.target == *target && change.writer != Writer::Applier);
        self.reports.extend(own.map(InFlight::pending));
    }

    /// Returns whether a change or a snapshot of a target has no outcome yet.
    pub(super) fn has_open(&self, target: &model::TargetKey) -> bool {
        let mut open = self.in_flight.values().chain(self.snapshots.values());
        open.any(|it| it.entry.id.target == *target)
    }

    /// Returns whether a change of an object is on its way to a plan, so that its difference is no news.
    pub(super) fn is_unplanned(&self, target: &model::TargetKey, id: &ResourceId) -> bool {
        self.unplanned.contains_key(&(target.clone(), id.clone()))
    }

    /// The same, or whether one was planned or finished in this step.
    pub(super) fn has_news_of(&self, target: &model::TargetKey, id: &ResourceId) -> bool {
        self.is_unplanned(target, id) || self.decided.contains(&(target.clone(), id.clone()))
    }

    pub(super) fn versions(&self, numbers: &Numbers) -> Versions {
        let mut all = Versions::new();
        let ids = numbers.iter().filter_map(|it| self.in_flight.get(&it));
        for id in ids.map(|change| &change.entry.id) {
            let (Some(object), own) = (id.object(), id.resource_version) else {
                continue;
            };
            let known = all.entry(object.clone()).or_insert(own..=own);
            *known = own.min(*known.start())..=own.max(*known.end());
        }
        all
    }

    /// Takes the writer of a change whose field managers did not show it.
    pub(super) fn note_writer(&mut self, number: DeliveryNumber, is_by_person: bool) {
        let is_doubtful =
            |it: &&InFlight| !matches!(it.writer, Writer::User | Writer::Applier | Writer::Paused);
        let id = self
            .in_flight
            .get(&number)
            .filter(is_doubtful)
            .map(|it| &it.entry.id);
        if let Some((id, object)) = id.and_then(|id| Some((id, id.object()?))) {
            let place = (id.target.clone(), object.clone());
            self.late_writers
                .push((place, id.resource_version, is_by_person));
        }
    }

    pub(super) fn take_decided(&mut self) -> BTreeSet<Place> {
        std::mem::take(&mut self.decided)
    }

    fn note_decided(&mut self, number: DeliveryNumber) {
        let Some(id) = self.in_flight.get(&number).map(|it| &it.entry.id) else {
            return;
        };
        let Some(object) = id.object() else {
            return;
        };
        let place = (id.target.clone(), object.clone());
        if let Some(numbers) = self.unplanned.get_mut(&place) {
            numbers.remove(&number);
            if numbers.is_empty() {
                self.unplanned.remove(&place);
            }
        }
        self.decided.insert(place);
    }

    /// `with_notes` has the objects that had an unwritten edit before.
    pub(super) fn note_verdict(
        &mut self,
        draft: &Draft,
        (verdict, mut results): (&DraftPlan, WindowResults),
        (additions, with_notes): (&Additions, &BTreeSet<ResourceId>),
    ) {
        draft
            .numbers
            .iter()
            .for_each(|number| self.note_decided(number));
        if let DraftKind::Resync(snapshot) = &draft.kind {
            return self.open_snapshot(draft, snapshot, verdict, additions);
        }

        for (id, result) in &mut results.0 {
            additions.amend(id, result);
        }
        self.take_results(&draft.numbers, &results, |id| {
            let result = results.0.get(id);
            if result.is_some_and(|it| !it.restored.is_empty()) {
                History::Restored
            } else if with_notes.contains(id) {
                History::MayBeEdited
            } else {
                History::FromGit
            }
        });
    }

    fn open_snapshot(
        &mut self,
        draft: &Draft,
        snapshot: &model::Snapshot,
        verdict: &DraftPlan,
        additions: &Additions,
    ) {
        if verdict.write.is_none() {
            return;
        }
        // Two snapshots of a quiet collection have the same resourceVersion.
        let id = EditId {
            target: snapshot.target.clone(),
            subject: ChangeSubject::Snapshot(snapshot.collection.clone()),
            resource_version: draft.closed_at.wall + draft.id.0,
        };
        let entry = Entry {
            resource_version: snapshot.resource_version.clone(),
            ..Entry::new(id, Arc::clone(&snapshot.served), draft.closed_at.wall)
        };
        let mut change = InFlight::new(entry, None, Writer::Applier);
        change.result = Some(snapshot_result(additions.news.first()));
        self.snapshots.insert(draft.id, change);
    }

    /// Gives the changes of a commit window their objects' results. Of two edits of a field, the earlier follows the later.
    fn take_results(
        &mut self,
        numbers: &Numbers,
        results: &WindowResults,
        history_of: impl Fn(&ResourceId) -> History,
    ) {
        let mut by_object = BTreeMap::<ResourceId, Vec<DeliveryNumber>>::new();
        for number in numbers.iter() {
            if let Some(id) = self
                .in_flight
                .get(&number)
                .and_then(|it| it.entry.id.object())
            {
                by_object.entry(id.clone()).or_default().push(number);
            }
        }

        for (id, numbers) in by_object {
            let result = Arc::new(results.0.get(&id).cloned().unwrap_or_default());
            let changes = Vec::from_iter(numbers.iter().map(|number| &self.in_flight[number]));
            let in_window = Vec::from_iter(changes.iter().enumerate().map(|(position, change)| {
                let (earlier, later) = (&changes[..position], &changes[position + 1..]);
                let neighbours = Neighbours {
                    set_before: change.shared_with(earlier),
                    set_after: change.shared_with(later),
                };
                (change.superseded_by(later), neighbours)
            }));

            let mut history = history_of(&id);
            for (number, (superseded, neighbours)) in numbers.iter().zip(in_window) {
                if let Some(change) = self.in_flight.get_mut(number) {
                    change.result = Some(Arc::clone(&result));
                    (change.superseded, change.history) = (superseded, history);
                    change.neighbours = neighbours;
                }
                if history == History::FromGit {
                    history = History::MayBeEdited;
                }
            }
        }
    }

    /// Takes the plan of a write on a newer tip. Under `keeps_documents`, that has left out its deletions.
    pub(super) fn note_replay(
        &mut self,
        write: &PendingWrite,
        replay: &Replay,
        keeps_documents: bool,
    ) {
        let entries = write.window.iter().flat_map(|window| window.entries());
        let entries = BTreeMap::from_iter(entries.map(|entry| (entry.object_id(), entry)));
        self.update(&write.numbers, |id, change| {
            let is_deletion = change.is_deletion();
            let (Some(result), Some(entry)) = (&mut change.result, entries.get(id)) else {
                return;
            };
            let (was_written, result) = (result.is_written, Arc::make_mut(result));
            result.add_replay(replay, entry);
            if keeps_documents && is_deletion && was_written && !result.is_written {
                result.left_out = Some(retained());
            }
        });
        if let Some(refusal) = replay.refusals.first() {
            self.note_refused_snapshot(replay.id, refusal);
        }
    }

    /// Takes the results that the previous process has journaled with a push, which has landed.
    pub(super) fn note_landed(&mut self, window: &SentWindow) {
        self.take_results(&window.numbers, &window.results, |_| History::MayBeEdited);
        self.update(&window.numbers, |_, change| {
            change.landed = Some(window.commit.clone());
        });
    }

    /// Reports why changes stay pending.
    pub(super) fn note_held(&mut self, numbers: &Numbers, refusal: &Refusal) {
        let cause = Arc::new(Cause::from(refusal));
        for number in numbers.iter() {
            self.note_decided(number);
            let change = self.in_flight.get_mut(&number);
            self.reports.extend(change.map(|it| it.hold(&cause)));
        }
    }

    /// Reports, once for each, that the users' changes wait because pushing fails. It reads only the new ones, since
    /// each step of an outage calls it.
    fn note_failing_push(&mut self, cause: impl FnOnce() -> Cause) {
        let first = self.first_undelayed.unwrap_or(DeliveryNumber(0));
        let next = self.in_flight.last_key_value().map(|(last, _)| last.next());
        self.first_undelayed = self.first_undelayed.max(next);

        let is_silent = |change: &&mut InFlight| {
            change.writer.is_user() && change.held_by.is_none() && !change.is_refused_whole()
        };
        let new = self.in_flight.range_mut(first..).map(|(_, change)| change);
        let silent = Vec::from_iter(new.filter(is_silent));
        if !silent.is_empty() {
            let cause = Arc::new(cause());
            self.reports
                .extend(silent.into_iter().map(|change| change.hold(&cause)));
        }
    }

    pub(super) fn note_refused_snapshot(&mut self, write: WriteId, refusal: &Refusal) {
        if let Some(snapshot) = self.snapshots.get_mut(&write) {
            snapshot.result = Some(snapshot_result(Some(refusal)));
        }
    }

    /// Takes the changes that have left some of their fields to later ones, and those that have left all.
    pub(super) fn note_replaced<'a>(
        &mut self,
        some: impl Iterator<Item = &'a Numbers>,
        all: &'a Numbers,
    ) {
        for (numbers, replaced) in some
            .map(|it| (it, Replaced::Some))
            .chain([(all, Replaced::All)])
        {
            self.update(numbers, |_, change| {
                change.replaced = change.replaced.max(replaced);
            });
        }
    }

    /// Splits changes into those of these entries' objects, and the others.
    pub(super) fn split(&self, numbers: &Numbers, entries: &[Delivery]) -> (Numbers, Numbers) {
        let objects: BTreeSet<_> = entries.iter().map(Delivery::object_id).collect();
        let (mut inside, mut outside) = (Numbers::default(), Numbers::default());
        for number in numbers.iter() {
            match self
                .in_flight
                .get(&number)
                .and_then(|it| it.entry.id.object())
            {
                Some(id) if objects.contains(id) => inside.insert(number),
                _ => outside.insert(number),
            }
        }
        (inside, outside)
    }

    fn update(&mut self, numbers: &Numbers, mut update: impl FnMut(&ResourceId, &mut InFlight)) {
        for number in numbers.iter() {
            if let Some(change) = self.in_flight.get_mut(&number)
                && let Some(id) = change.entry.id.object().cloned()
            {
                update(&id, change);
            }
        }
    }

    /// Gives a change its outcome, and returns its report.
    pub(super) fn finish(&mut self, number: DeliveryNumber, outcome: &Outcome) -> Option<&Report> {
        // Its comparison after the plan has included the commit.
        let is_written = self
            .in_flight
            .get(&number)
            .is_some_and(InFlight::is_written);
        if !matches!(outcome, Outcome::Pushed(_)) || !is_written {
            self.note_decided(number);
        }
        let change = self.in_flight.remove(&number)?;
        let copies = self.copies.remove(&change.entry.id).unwrap_or(1) - 1;
        let end = change.end(outcome);
        if copies > 0 {
            self.copies.insert(change.entry.id.clone(), copies);
            // The other copy gets the result.
            if matches!(end, End::Ignored) {
                return None;
            }
        }
        self.reports.push(Report::new(change, end));
        self.reports.last()
    }

    /// Finishes a write's snapshot, if it has one. Only one with a commit is of interest.
    pub(super) fn finish_snapshot(&mut self, write: WriteId, outcome: &Outcome) {
        if let (Some(snapshot), Outcome::Pushed(_)) = (self.snapshots.remove(&write), outcome) {
            let end = snapshot.end(outcome);
            self.reports.push(Report::new(snapshot, end));
        }
    }
}

/// A snapshot shows the first of its refusals, with the object.
fn snapshot_result(refusal: Option<&Refusal>) -> Arc<ObjectResult> {
    let mut refused = Vec::from_iter(refusal.cloned());
    for refusal in &mut refused {
        let file = refusal.at.take().map(|at| format!("{}: ", at.path));
        let object = refusal.object.as_ref().map(|id| format!("{id}: "));
        let start = String::from_iter(object.into_iter().chain(file));
        refusal.message.insert_str(0, &start);
    }
    Arc::new(ObjectResult {
        is_written: true,
        refused,
        ..ObjectResult::default()
    })
}

pub(super) fn replaced() -> Arc<Cause> {
    Arc::new(Cause {
        reason: model::RefusalCode::PushRefused.to_string(),
        message:
            "the Git host refused a commit of the object, and a later change has replaced this one"
                .to_owned(),
        remedy: "see the object's later changes".to_owned(),
        ..Default::default()
    })
}
