//! Updates the record with the result of planning a draft.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use model::{
    Delivery, FieldName, FieldPath, Now, Operation, Refusal, RefusalCode, ResourceId, Snapshot,
};
use status_store::ledger::Ledger;
use status_store::{Unwritten, UnwrittenKind};

use super::{can_be_undone, entries, is_planned};
use crate::cycle::DraftPlan;
use crate::results::{FieldResult, ObjectResult, WindowResults};
use crate::state::applies::fields_of;
use crate::state::changes::Versions;
use crate::state::{Draft, DraftKind, TargetState};

/// What a draft has added to the record.
#[derive(Default)]
pub(in crate::state) struct Additions {
    /// The entries that are new, or have another cause than before.
    pub(in crate::state) news: Vec<Refusal>,
    /// The edits of values that the planner cannot compare.
    pub(in crate::state) opaque_edits: BTreeMap<ResourceId, Unwritten>,
    /// The objects of other appliers whose edits are all undone.
    pub(in crate::state) undone: Vec<ResourceId>,
    /// The objects whose change is written, and whose omission is an earlier change's.
    standing: BTreeSet<ResourceId>,
    /// The objects of which the plan refuses only what their change has put back.
    pub(in crate::state) only_undone: BTreeSet<ResourceId>,
}

impl Additions {
    /// Returns the additions for a target that has left, and has no record.
    pub(in crate::state) fn unrecorded(verdict: &DraftPlan) -> Self {
        Self {
            news: verdict.refused.values().cloned().collect(),
            ..Self::default()
        }
    }

    /// Makes an object's result fit what the record knows of its earlier changes.
    pub(in crate::state) fn amend(&self, id: &ResourceId, result: &mut ObjectResult) {
        if self.standing.contains(id) {
            result.omitted.clear();
        }
        if let Some(opaque) = self.opaque_edits.get(id) {
            result.omitted.push(opaque.refusal.clone());
            result.differing.splice(..0, opaque.fields.iter().cloned());
        }
    }

    /// Returns the omission that the draft's own change of an object has caused.
    pub(in crate::state) fn omission<'a>(
        &self,
        verdict: &'a DraftPlan,
        id: &ResourceId,
    ) -> Option<&'a Refusal> {
        verdict
            .details
            .omitted
            .get(id)
            .filter(|_| !self.standing.contains(id) && !self.only_undone.contains(id))
    }
}

/// One object of a planned draft.
#[derive(Clone, Copy)]
struct Planned<'a> {
    now: Now,
    id: &'a ResourceId,
    /// `None` in a snapshot.
    change: Option<&'a Delivery>,
    verdict: &'a DraftPlan,
}

impl Planned<'_> {
    fn entry(self, kind: UnwrittenKind, refusal: Refusal) -> Unwritten {
        let mut entry = match self.change {
            Some(change) => entries::observed(self.now, kind, refusal, change),
            None => entries::found(self.now, kind, refusal),
        };
        let details = &self.verdict.details;
        if let Some(fields) = details.fields.get(self.id) {
            entry.fields = fields.iter().map(|name| name.as_str().into()).collect();
        } else if let Some(checked) = details.checked.get(self.id) {
            entry.fields = entries::first_fields(checked.iter().map(|it| it.name.clone()));
        }
        entry
    }

    /// Returns the entry that the planner's result calls for.
    fn unwritten(self) -> Option<Unwritten> {
        if let Some(refusal) = self.verdict.refused.get(self.id) {
            return Some(self.entry(UnwrittenKind::Refused, refusal.clone()));
        }
        let refusal = self.verdict.details.omitted.get(self.id)?;
        let kind = match self.change.map(|it| it.change.operation()) {
            Some(Operation::Delete) => UnwrittenKind::Deletion,
            _ if refusal.code == RefusalCode::PruneLimitExceeded => UnwrittenKind::Deletion,
            _ => UnwrittenKind::Omitted,
        };
        Some(self.entry(kind, refusal.clone()))
    }
}

/// Returns the names of the fields of a change that its plan refuses, each with its refusal, and of the written ones.
fn unwritten_and_written(
    change: &Delivery,
    result: &ObjectResult,
) -> (Vec<(FieldName, Refusal)>, Vec<FieldName>) {
    let (mut unwritten, mut written) = (Vec::new(), Vec::new());
    let names = match result.checked.is_empty() {
        true => entries::field_names(&change.change),
        false => Vec::from_iter(result.checked.iter().map(|it| it.name.clone())),
    };
    for (name, path) in names.into_iter().zip(fields_of(&change.change)) {
        match result.refusal_of(&path) {
            Some(_) if result.restored.contains(&path) => {}
            Some(refusal) => unwritten.push((name, refusal.clone())),
            None => written.push(name),
        }
    }
    (unwritten, written)
}

/// Gives a note the refused fields that have its reason. Returns a note for each other field.
fn split_by_reason(note: &mut Unwritten, refused: Vec<(FieldName, Refusal)>) -> Vec<Unwritten> {
    let has_its_reason = |(_, refusal): &(FieldName, Refusal)| refusal.code == note.refusal.code;
    // A note that waits is about the whole edit, and so is one that no field has for its reason.
    let is_whole = note.refusal.waits || !refused.iter().any(has_its_reason);
    let (own, others): (Vec<_>, Vec<_>) = refused
        .into_iter()
        .partition(|it| is_whole || it.1.waits || has_its_reason(it));

    let names = entries::first_fields(own.into_iter().map(|(name, _)| name));
    if !names.is_empty() {
        note.fields = names;
    }
    let note_of = |(name, refusal): (FieldName, Refusal)| Unwritten {
        fields: vec![name],
        refusal: Refusal {
            fields: Vec::new(),
            ..refusal
        },
        ..note.clone()
    };
    others.into_iter().map(note_of).collect()
}

impl TargetState {
    pub(in crate::state) fn record_verdict(
        &mut self,
        now: Now,
        ledger: &mut Ledger,
        (draft, versions): (&Draft, &Versions),
        (verdict, results): (&DraftPlan, &mut WindowResults),
    ) -> Additions {
        let mut additions = Additions::default();
        self.keep_writable(draft, verdict);
        let mut objects: BTreeMap<&ResourceId, Option<&Delivery>> = match &draft.kind {
            DraftKind::Window { entries, .. } => entries
                .iter()
                .map(|it| (it.object_id(), Some(it)))
                .collect(),
            DraftKind::Resync(snapshot) => {
                match self.is_compared() {
                    true => self.end_notes_by_snapshot(snapshot, verdict),
                    false => self.record_snapshot(snapshot, verdict),
                }
                self.record_replayed(now, snapshot, verdict);
                snapshot.objects.iter().map(|it| (it.id(), None)).collect()
            }
        };
        for id in verdict.refused.keys().chain(verdict.details.omitted.keys()) {
            objects.entry(id).or_default();
        }
        for (id, change) in objects {
            let planned = Planned {
                now,
                id,
                change,
                verdict,
            };
            if self.is_compared() {
                let edits = versions.get(id).zip(results.0.get_mut(id));
                self.note_planned(ledger, planned, edits, &mut additions);
                continue;
            }
            self.record_object(planned, &mut additions);
            if let Some(change) = change {
                self.supersede_unwritten(change);
            }
            self.uncompared.remove(id);
            self.record_opaque(planned, &mut additions);
        }
        additions
    }

    /// Leaves a note of what the plan has not written, in a folder that people own.
    fn note_planned(
        &mut self,
        ledger: &mut Ledger,
        planned: Planned<'_>,
        edits: Option<(&RangeInclusive<u64>, &mut ObjectResult)>,
        additions: &mut Additions,
    ) {
        // A comparison would end this note only after the other target's commit is deployed.
        if planned.verdict.details.is_left_to_other_target(planned.id) {
            let is_ambiguous = |it: &Unwritten| it.refusal.code == RefusalCode::AmbiguousTarget;
            self.record.resolve(planned.id, is_ambiguous);
        }

        let note = planned.unwritten();
        let news = match planned.change.zip(edits) {
            Some((change, (versions, result))) => {
                let news = self.note_edits(ledger, (change, versions), note, result);
                let is_elsewhere = |it: &Refusal| it.code == RefusalCode::AppliedElsewhere;
                let mut restored = result.restored.iter();
                let has_undone = restored.any(|it| result.refusal_of(it).is_some_and(is_elsewhere));
                if has_undone && !self.record.has(planned.id, super::is_applied_elsewhere) {
                    additions.undone.push(planned.id.clone());
                }
                let is_accepted = |path: &FieldPath| result.of_field(path) == FieldResult::Accepted;
                if !result.restored.is_empty() && fields_of(&change.change).iter().all(is_accepted)
                {
                    additions.only_undone.insert(planned.id.clone());
                }
                news
            }
            None => note.and_then(|note| {
                let refusal = note.refusal.clone();
                self.note_found(ledger, note).then_some(refusal)
            }),
        };
        if let Some(refusal) = news {
            self.announce_refusal(refusal, additions);
        }
    }

    /// Leaves a note for each reason that fields of a change have. Returns the refusal of its object, if that is news.
    fn note_edits(
        &mut self,
        ledger: &mut Ledger,
        edits: (&Delivery, &RangeInclusive<u64>),
        note: Option<Unwritten>,
        result: &mut ObjectResult,
    ) -> Option<Refusal> {
        let (change, id) = (edits.0, edits.0.object_id());
        let is_undoable = |path: &FieldPath| {
            result
                .refusal_of(path)
                .is_some_and(|it| can_be_undone(it.code))
        };
        result.restored = self.end_restored(ledger, edits, is_undoable);
        // The plan may name other fields too, and an earlier edit of those has its own reason.
        let (unwritten, written) = unwritten_and_written(change, result);
        let is_undone = unwritten.is_empty() && !result.restored.is_empty();
        let mut note = note.filter(|_| !is_undone);
        // The object's reason may be only that of a restored field.
        if let (Some(note), Some((_, first))) = (&mut note, unwritten.first())
            && !result.restored.is_empty()
        {
            note.refusal = first.clone();
        }

        // An earlier plan of this change may have left a note, as while it waited for its chart.
        let is_all_written = note.is_none() && fields_of(&change.change) == [FieldPath::default()];
        let is_written = |name: &FieldName| {
            (is_all_written || written.contains(name))
                && !ledger.is_noted_after((&change.target, id), *edits.1.end(), name)
        };
        self.end_noted_fields(id, is_written, |_| true);
        self.end_noted_fields(
            id,
            |name| name.is_empty() && note.is_none(),
            |it| it.refusal.waits,
        );
        self.compare(id);

        let mut note = note?;
        let (refusal, further) = (note.refusal.clone(), split_by_reason(&mut note, unwritten));
        let is_news = self.add_note_of(ledger, edits, note);
        for note in further {
            self.add_note_of(ledger, edits, note);
        }
        is_news.then_some(refusal)
    }

    fn announce_refusal(&mut self, refusal: Refusal, additions: &mut Additions) {
        // A failed read of the Secret gets one more try, once the cluster answers a list.
        if refusal.code == RefusalCode::SubstitutedSecret {
            self.to_reconsider.insert(UnwrittenKind::Omitted);
        }
        // A running search is no cause for a Warning.
        if refusal.issue != Some(model::IssueKind::HelmSearchRunning) {
            additions.news.push(refusal);
        }
    }

    /// Replaces the planner's entry about an object of a mirror.
    fn record_object(&mut self, planned: Planned<'_>, additions: &mut Additions) {
        let (id, entry) = (planned.id, planned.unwritten());
        let reason = entry.as_ref().map(|it| (it.kind, it.refusal.code));
        let has_same_reason = |known: &Unwritten| reason == Some((known.kind, known.refusal.code));

        let mut written = planned
            .verdict
            .write
            .iter()
            .flat_map(|write| &write.objects);
        let is_earlier_omission = reason.is_some_and(|(kind, _)| kind == UnwrittenKind::Omitted)
            && self.record.has(id, has_same_reason);
        if is_earlier_omission && planned.change.is_some() && written.any(|it| it == id) {
            additions.standing.insert(id.clone());
            return;
        }

        self.record
            .resolve(id, |known| is_planned(known) && !has_same_reason(known));
        if let Some(entry) = entry {
            let refusal = entry.refusal.clone();
            if self.record.insert(entry) {
                self.announce_refusal(refusal, additions);
            }
        }
    }

    fn record_opaque(&mut self, planned: Planned<'_>, additions: &mut Additions) {
        let (id, none) = (planned.id, BTreeMap::new());
        let values = planned.verdict.details.opaque.get(id);
        if values.is_none() && planned.verdict.refused.contains_key(id) {
            return;
        }
        let comparison = self
            .baselines
            .compare(id, values.map_or(&none, |it| &it.digests));
        let Some(values) = values.filter(|_| !comparison.edited.is_empty()) else {
            if comparison.was_edited || values.is_none() {
                self.record
                    .resolve(id, |it| it.kind == UnwrittenKind::Fields);
            }
            return;
        };
        let planned = Planned {
            change: planned.change.filter(|_| comparison.is_new),
            ..planned
        };
        let refusal = entries::acknowledgeable(values.refusal.clone());
        let entry = Unwritten {
            fields: entries::first_fields(comparison.edited.into_iter().map(FieldName::from)),
            ..planned.entry(UnwrittenKind::Fields, refusal.clone())
        };
        if comparison.is_new {
            additions.opaque_edits.insert(id.clone(), entry.clone());
        }
        if self.record.insert(entry) {
            additions.news.push(refusal);
        }
    }

    /// Ends the notes that only a plan can end, and those of refused deletions, which no snapshot repeats.
    fn end_notes_by_snapshot(&mut self, snapshot: &Snapshot, verdict: &DraftPlan) {
        for id in &verdict.findings.settled {
            self.record.resolve(id, super::is_note);
        }
        let refused = self.record.resolve_all(|entry| {
            let mut object = entry.refusal.object.iter();
            entry.is_deletion
                && is_planned(entry)
                && super::is_note(entry)
                && object
                    .any(|id| snapshot.collection.holds(id) && !verdict.refused.contains_key(id))
        });
        refused
            .into_iter()
            .for_each(|entry| self.keep_refused_deletion(entry));
    }

    fn keep_refused_deletion(&mut self, entry: Arc<Unwritten>) {
        let entry = Arc::unwrap_or_clone(entry);
        self.record.insert(Unwritten {
            kind: UnwrittenKind::Deletion,
            refusal: entries::acknowledgeable(entry.refusal),
            ..entry
        });
    }

    /// Takes what a mirror's snapshot shows about which objects exist.
    fn record_snapshot(&mut self, snapshot: &Snapshot, verdict: &DraftPlan) {
        let live: BTreeSet<_> = snapshot.objects.iter().map(|it| it.id()).collect();
        let left_out: BTreeSet<_> = snapshot.protected.iter().collect();
        let written: BTreeSet<_> = verdict.write.iter().flat_map(|it| &it.objects).collect();
        let is_listed = |id: &ResourceId| snapshot.collection.holds(id);

        let ended = self.record.resolve_all(|entry| {
            let Some(id) = entry.refusal.object.as_ref().filter(|id| is_listed(id)) else {
                return false;
            };
            match entry.kind {
                UnwrittenKind::Refused | UnwrittenKind::Omitted => {
                    !live.contains(id) && !verdict.refused.contains_key(id)
                }
                UnwrittenKind::Deletion => {
                    live.contains(id) || left_out.contains(id) || written.contains(id)
                }
                UnwrittenKind::Fields => !live.contains(id),
                UnwrittenKind::Difference | UnwrittenKind::State | UnwrittenKind::Period => false,
            }
        });
        // A snapshot does not repeat a refused deletion. It only finds a document without an object.
        for entry in ended.into_iter().filter(|it| it.is_deletion) {
            if entry
                .refusal
                .object
                .iter()
                .any(|id| verdict.retained.contains(id))
            {
                self.keep_refused_deletion(entry);
            }
        }

        self.baselines
            .forget(|id| is_listed(id) && !live.contains(id));
        self.uncompared.retain(|id| !is_listed(id));
    }

    /// An outdated journal brings back the document of an object that was deleted since. A gap reports that itself.
    fn record_replayed(&mut self, now: Now, snapshot: &Snapshot, verdict: &DraftPlan) {
        for id in Vec::from_iter(
            self.replayed
                .extract_if(.., |id| snapshot.collection.holds(id)),
        ) {
            if snapshot.gap.is_none()
                && self.needs_deletion(verdict, &id)
                && !self.record.has(&id, |it| it.is_deletion)
            {
                let cause = "the journal had an earlier change of it and lacked its deletion";
                let refusal = entries::kept_document(RefusalCode::HistoryUnavailable, &id, cause);
                self.record
                    .insert(entries::found(now, UnwrittenKind::Deletion, refusal));
            }
        }
    }
}
