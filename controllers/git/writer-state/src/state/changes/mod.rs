//! Follows each accepted change to its outcome. A change leaves the journal only with an [`Outcome`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::text_check::mask_unchecked;
use model::{Author, Change, CommitId, Delivery, Edit, Millis, Refusal, ResourceId, Writer};
use status_store::{Cause, ChangeReport, ChangeState, ChangeSubject, EditReport, LaterWrite};

use super::unwritten::{Additions, entries};
use super::{Draft, DraftKind, PendingWrite, WriteId};
use crate::cycle::{DraftPlan, Replay};
use crate::effect::DropReason;
use crate::journal::{DeliveryNumber, Numbers, Settlement};
use crate::message::{BranchMessage, Event};

/// How the changes of a write end, as far as their plan has not decided otherwise for single objects.
#[derive(Debug, Clone)]
pub(super) enum Outcome {
    Pushed(CommitId),
    /// A previous process pushed them, and only Git knows what became of each.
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

/// The changes and snapshots without an outcome, and the reports that the shell has not taken yet.
#[derive(Debug, Clone, Default)]
pub(super) struct Changes {
    last_id: u64,
    /// The open changes up to this id have been reported as waiting for a failing push.
    last_delayed_id: u64,
    open: BTreeMap<DeliveryNumber, Open>,
    snapshots: BTreeMap<WriteId, Open>,
    reports: Vec<Report>,
    writes: Vec<LaterWrite>,
    /// The reports whose field names have passed the text check of a plan.
    checked: BTreeSet<u64>,
    /// The changes of each object that wait for their first plan.
    unplanned: BTreeMap<Place, BTreeSet<DeliveryNumber>>,
    /// The objects whose changes were planned or finished in this step.
    decided: BTreeSet<Place>,
}

type Place = (model::TargetKey, ResourceId);

/// A report, with what is needed to describe its values.
#[derive(Debug, Clone)]
pub(super) struct Report {
    pub(super) report: ChangeReport,
    /// Set if its old values are known.
    pub(super) edit: Option<Arc<Edit>>,
    /// Whether a plan has written all of it that does not yield, and found no secret in its values.
    pub(super) is_checked: bool,
    /// Whether it may follow an edit that Git lacks, and so bring back a value of the applier that is no longer live.
    pub(super) may_restore: bool,
}

#[derive(Debug, Clone)]
struct Open {
    report: ChangeReport,
    /// Set if its changed fields are known.
    edit: Option<Arc<Edit>>,
    plan: Plan,
    replaced: Replaced,
    /// Whether it is a user's, and no report has said yet why it waits.
    waits_silently: bool,
}

/// How much of a change later ones have replaced, after the host refused a commit of its object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Replaced {
    Nothing,
    /// All of it, unless it still gets a commit.
    Some,
    All,
}

/// What the last plan did with a change's object.
#[derive(Debug, Clone, Default)]
struct Plan {
    is_written: bool,
    /// Why it is not written, or only in part.
    cause: Option<Arc<Cause>>,
    is_autoscalers: bool,
    is_without_secrets: bool,
    /// Whether no earlier edit of its object is unwritten. Without a plan that is not known.
    is_first_edit: bool,
    /// Whether another target writes or reports it, and so has the only result.
    is_left_to_other_target: bool,
}

impl Plan {
    /// A field that yields is checked like the written ones. Any other cause may be a secret, or keep one from being found.
    fn has_checked_all_values(&self) -> bool {
        let only_yields = self
            .cause
            .as_ref()
            .is_none_or(|cause| cause.yields_to.is_some());
        self.is_written && only_yields && self.is_without_secrets
    }
}

impl Open {
    fn report(&self) -> Report {
        let plan = &self.plan;
        Report {
            report: self.report.clone(),
            edit: self.edit.clone(),
            is_checked: plan.has_checked_all_values(),
            may_restore: !plan.is_first_edit,
        }
    }

    fn hold(&mut self, cause: &Arc<Cause>) -> Report {
        self.waits_silently = false;
        let mut held = self.report();
        held.report.held_by = Some(Arc::clone(cause));
        held
    }

    fn finish(self, outcome: &Outcome) -> Report {
        let mut last = self.report();
        let commit = match outcome {
            Outcome::Pushed(commit) if self.plan.is_written => Some(commit.clone()),
            _ => None,
        };
        let cause = match outcome {
            Outcome::Refused(cause) => Some(Arc::clone(cause)),
            Outcome::Dropped(why) => Some(Arc::new(why.cause())),
            _ => self.plan.cause,
        };
        last.report.state = match (outcome, cause, commit) {
            (Outcome::PushedEarlier | Outcome::NotAnEdit, ..) => ChangeState::Ignored,
            (_, _, None) if self.plan.is_left_to_other_target => ChangeState::Ignored,
            (_, None, commit)
                if self.replaced == Replaced::All
                    || (self.replaced == Replaced::Some && commit.is_none()) =>
            {
                ChangeState::NotWritten {
                    cause: replaced(),
                    commit: None,
                }
            }
            (_, Some(cause), commit) => ChangeState::NotWritten { cause, commit },
            (_, None, Some(commit)) => ChangeState::Pushed(commit),
            (_, None, None) if self.plan.is_autoscalers => ChangeState::Ignored,
            (_, None, None) => ChangeState::Unchanged,
        };
        last
    }
}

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
        self.last_id += 1;
        let report = ChangeReport {
            edit: Some(EditReport {
                uid: object.and_then(|object| object.uid().cloned()),
                ..EditReport::default()
            }),
            id: self.last_id,
            target: delivery.target.clone(),
            subject: ChangeSubject::Object(delivery.object_id().clone(), change.operation()),
            served: Arc::clone(change.served()),
            resource_version: change.resource_version().to_owned(),
            author: delivery.author.clone(),
            applier: delivery.applier().cloned(),
            values_file: None,
            fields: entries::field_names(change),
            at,
            held_by: None,
            state: ChangeState::Pending,
        };
        let place = (delivery.target.clone(), delivery.object_id().clone());
        self.unplanned.entry(place).or_default().insert(number);
        let open = Open {
            report,
            edit: object.filter(|edit| !edit.old_values().is_empty()).cloned(),
            plan: Plan::default(),
            replaced: Replaced::Nothing,
            waits_silently: delivery.writer.is_user(),
        };
        if delivery.writer != Writer::Applier {
            self.reports.push(open.report());
        }
        self.open.insert(number, open);

        let is_persons = match delivery.writer {
            Writer::User | Writer::Paused => true,
            Writer::Applier => false,
            _ => delivery.author.is_person(),
        };
        self.writes.push(LaterWrite {
            target: delivery.target.clone(),
            object: delivery.object_id().clone(),
            resource_version: change.resource_version().to_owned(),
            edit: object.cloned(),
            is_by_person: is_persons,
        });
    }

    /// Returns whether a change or a snapshot of a target has no outcome yet.
    pub(super) fn has_open(&self, target: &model::TargetKey) -> bool {
        let mut open = self.open.values().chain(self.snapshots.values());
        open.any(|it| it.report.target == *target)
    }

    pub(super) fn take_writes(&mut self) -> Vec<LaterWrite> {
        std::mem::take(&mut self.writes)
    }

    /// Returns whether a change of an object is on its way to a plan, so that its difference is no news.
    pub(super) fn is_unplanned(&self, target: &model::TargetKey, id: &ResourceId) -> bool {
        self.unplanned.contains_key(&(target.clone(), id.clone()))
    }

    /// The same, or whether one was planned or finished in this step.
    pub(super) fn has_news_of(&self, target: &model::TargetKey, id: &ResourceId) -> bool {
        self.is_unplanned(target, id) || self.decided.contains(&(target.clone(), id.clone()))
    }

    pub(super) fn take_decided(&mut self) -> BTreeSet<Place> {
        std::mem::take(&mut self.decided)
    }

    fn note_decided(&mut self, number: DeliveryNumber) {
        let Some(ChangeReport {
            target,
            subject: ChangeSubject::Object(id, _),
            ..
        }) = self.open.get(&number).map(|open| &open.report)
        else {
            return;
        };
        let place = (target.clone(), id.clone());
        if let Some(numbers) = self.unplanned.get_mut(&place) {
            numbers.remove(&number);
            if numbers.is_empty() {
                self.unplanned.remove(&place);
            }
        }
        self.decided.insert(place);
    }

    pub(super) fn note_verdict(
        &mut self,
        draft: &Draft,
        verdict: &DraftPlan,
        additions: &Additions,
    ) {
        draft
            .numbers
            .iter()
            .for_each(|number| self.note_decided(number));
        if let DraftKind::Resync(snapshot) = &draft.kind {
            let cause = additions.news.first().map(|refusal| {
                let mut cause = Cause::from(refusal);
                let object = refusal.object.as_ref().map(|id| format!("{id}: "));
                cause.message.insert_str(0, &object.unwrap_or_default());
                Arc::new(cause)
            });
            if verdict.write.is_none() && cause.is_none() {
                return;
            }
            self.last_id += 1;
            let report = ChangeReport {
                id: self.last_id,
                target: snapshot.target.clone(),
                subject: ChangeSubject::Snapshot(snapshot.collection.clone()),
                served: Arc::clone(&snapshot.served),
                resource_version: snapshot.resource_version.clone(),
                author: Author::Operator,
                applier: None,
                values_file: None,
                fields: Vec::new(),
                at: draft.closed_at.wall,
                edit: None,
                held_by: None,
                state: ChangeState::Pending,
            };
            let plan = Plan {
                is_written: true,
                cause,
                ..Plan::default()
            };
            let open = Open {
                report,
                edit: None,
                plan,
                replaced: Replaced::Nothing,
                waits_silently: false,
            };
            self.reports.push(open.report());
            self.snapshots.insert(draft.id, open);
            return;
        }
        let (written, details) = (objects_of(verdict.write.as_ref()), &verdict.details);
        let mut counts = BTreeMap::<ResourceId, usize>::new();
        self.update(&draft.numbers, |id, _| {
            *counts.entry(id.clone()).or_default() += 1;
        });

        let (mut checked, mut seen) = (Vec::new(), BTreeSet::new());
        self.update(&draft.numbers, |id, Open { report, plan, .. }| {
            let opaque = additions.opaque_edits.get(id);
            let refusal = verdict
                .refused
                .get(id)
                .or(additions.omission(verdict, id))
                .or(opaque.map(|it| &it.refusal))
                .filter(|_| !additions.restored.contains(id));
            let cause = refusal
                .map(|it| Cause {
                    is_of_several: counts[id] > 1,
                    ..it.into()
                })
                .or_else(|| details.left_out.get(id).cloned())
                .or_else(|| verdict.retained.contains(id).then(retained));
            let is_first_in_window = seen.insert(id.clone());
            *plan = Plan {
                is_written: written.contains(id),
                cause: cause.map(Arc::new),
                is_autoscalers: details.scaled.contains(id) && !report.author.is_person(),
                is_without_secrets: details.without_secrets.contains(id)
                    && !additions.restored.contains(id),
                is_first_edit: is_first_in_window && !additions.edited_before.contains(id),
                is_left_to_other_target: details.is_left_to_other_target(id),
            };
            report.values_file = details.values_files.get(id).cloned();
            if let Some(edit) = &mut report.edit {
                edit.side_effects = details.side_effects.get(id).cloned().unwrap_or_default();
            }
            checked.push(report.id);
            if let Some(edited) = details.edited.get(id) {
                report
                    .fields
                    .iter_mut()
                    .filter(|name| !edited.contains(name))
                    .for_each(mask_unchecked);
            }
            if report.fields.is_empty() {
                let fields = opaque
                    .map(|it| &it.fields)
                    .into_iter()
                    .chain(details.fields.get(id));
                report.fields = fields.flatten().cloned().collect();
            }
        });
        self.checked.extend(checked);
    }

    /// Takes the plan of a write on a newer tip. Under `keeps_documents`, that has left out its deletions.
    pub(super) fn note_replay(
        &mut self,
        numbers: &Numbers,
        replay: &Replay,
        keeps_documents: bool,
    ) {
        let written = objects_of(replay.write.as_ref());
        let refusals = replay.refusals.iter();
        let refused: BTreeMap<_, _> = refusals
            .filter_map(|it| Some((it.object.as_ref()?, it)))
            .collect();
        self.update(numbers, |id, Open { report, plan, .. }| {
            let is_deletion = matches!(
                report.subject,
                ChangeSubject::Object(_, model::Operation::Delete)
            );
            let is_retained =
                keeps_documents && is_deletion && plan.is_written && !written.contains(id);
            let cause = refused
                .get(id)
                .map(|it| Cause::from(*it))
                .or_else(|| is_retained.then(retained));
            plan.cause = cause.map(Arc::new).or(plan.cause.take());
            plan.is_written = written.contains(id);
        });
        if let Some(refusal) = replay.refusals.first() {
            self.note_refused_snapshot(replay.id, refusal);
        }
    }

    /// Reports why changes stay pending.
    pub(super) fn note_held(&mut self, numbers: &Numbers, refusal: &Refusal) {
        let cause = Arc::new(Cause::from(refusal));
        for number in numbers.iter() {
            self.note_decided(number);
            let open = self.open.get_mut(&number);
            self.reports.extend(open.map(|open| open.hold(&cause)));
        }
    }

    /// Reports, once for each, that the users' changes wait because pushing fails. It reads only the new ones, since
    /// each step of an outage calls it.
    pub(super) fn note_failing_push(&mut self, cause: impl FnOnce() -> Cause) {
        let last_delayed_id = std::mem::replace(&mut self.last_delayed_id, self.last_id);
        let newest_first = self.open.values_mut().rev();
        let new = newest_first.take_while(|open| open.report.id > last_delayed_id);
        let silent =
            Vec::from_iter(new.filter(|open| open.waits_silently && open.plan.cause.is_none()));
        if !silent.is_empty() {
            let cause = Arc::new(cause());
            self.reports
                .extend(silent.into_iter().rev().map(|open| open.hold(&cause)));
        }
    }

    pub(super) fn note_refused_snapshot(&mut self, write: WriteId, refusal: &Refusal) {
        if let Some(open) = self.snapshots.get_mut(&write) {
            open.plan.cause = Some(Arc::new(refusal.into()));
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
            self.update(numbers, |_, open| {
                open.replaced = open.replaced.max(replaced);
            });
        }
    }

    /// Splits changes into those of these entries' objects, and the others.
    pub(super) fn split(&self, numbers: &Numbers, entries: &[Delivery]) -> (Numbers, Numbers) {
        let objects: BTreeSet<_> = entries.iter().map(Delivery::object_id).collect();
        let (mut inside, mut outside) = (Numbers::default(), Numbers::default());
        for number in numbers.iter() {
            match self.open.get(&number).map(|it| &it.report.subject) {
                Some(ChangeSubject::Object(id, _)) if objects.contains(id) => inside.insert(number),
                _ => outside.insert(number),
            }
        }
        (inside, outside)
    }

    fn update(&mut self, numbers: &Numbers, mut update: impl FnMut(&ResourceId, &mut Open)) {
        for number in numbers.iter() {
            if let Some(open) = self.open.get_mut(&number)
                && let ChangeSubject::Object(id, _) = open.report.subject.clone()
            {
                update(&id, open);
            }
        }
    }

    /// Gives a change its outcome, and returns its report.
    pub(super) fn finish(
        &mut self,
        number: DeliveryNumber,
        outcome: &Outcome,
    ) -> Option<&ChangeReport> {
        // Its comparison after the plan has included the commit.
        if !matches!(outcome, Outcome::Pushed(_))
            || self
                .open
                .get(&number)
                .is_some_and(|open| !open.plan.is_written)
        {
            self.note_decided(number);
        }
        let open = self.open.remove(&number)?;
        self.reports.push(open.finish(outcome));
        self.reports.last().map(|it| &it.report)
    }

    /// Finishes a write's snapshot, if it has one.
    pub(super) fn finish_snapshot(&mut self, write: WriteId, outcome: &Outcome) {
        self.reports
            .extend(self.snapshots.remove(&write).map(|it| it.finish(outcome)));
    }

    pub(super) fn take_reports(
        &mut self,
        may_name_secrets: impl Fn(&model::TargetKey) -> bool,
    ) -> Vec<Report> {
        for Report { report, .. } in &mut self.reports {
            let is_checked = match report.state {
                ChangeState::Pending => self.checked.contains(&report.id),
                _ => self.checked.remove(&report.id),
            };
            if !is_checked && may_name_secrets(&report.target) {
                report.fields.iter_mut().for_each(mask_unchecked);
            }
        }
        std::mem::take(&mut self.reports)
    }
}

/// Returns whether a change was not written, unless the prune mode or a later change asked for that.
pub(super) fn is_lost(report: &ChangeReport) -> bool {
    matches!(&report.state, ChangeState::NotWritten { cause, .. } if **cause != retained() && *cause != replaced())
}

fn objects_of(write: Option<&PendingWrite>) -> BTreeSet<&ResourceId> {
    write.into_iter().flat_map(|it| &it.objects).collect()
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

fn retained() -> Cause {
    Cause {
        reason: "PruneNever".to_owned(),
        message: "the prune mode keeps the document of the deleted object".to_owned(),
        remedy: "remove the document in Git".to_owned(),
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_values_of_a_partly_written_edit_count_as_checked_only_if_the_rest_yields() {
        let is_checked = |yields_to: Option<CommitId>| {
            let cause = Cause {
                yields_to,
                ..Cause::default()
            };
            let plan = Plan {
                is_written: true,
                is_without_secrets: true,
                cause: Some(Arc::new(cause)),
                ..Plan::default()
            };
            plan.has_checked_all_values()
        };
        assert!(is_checked(Some(CommitId::new("a".repeat(40)).unwrap())));
        assert!(!is_checked(None));
    }
}
