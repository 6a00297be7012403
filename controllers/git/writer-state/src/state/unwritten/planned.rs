//! Updates the record with the result of planning a draft.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{
    Change, Delivery, Leftover, Now, Operation, Refusal, RefusalCode, ResourceId, Snapshot,
};
use status_store::{Unwritten, UnwrittenKind};

use super::{entries, is_leftover, is_planned};
use crate::cycle::Verdict;
use crate::state::{Draft, DraftKind, TargetState};

/// What a draft has added to the record.
#[derive(Default)]
pub(in crate::state) struct Additions {
    /// The entries that are new, or have another cause than before.
    pub(in crate::state) news: Vec<Refusal>,
    /// The edits of values that the planner cannot compare.
    pub(in crate::state) opaque_edits: BTreeMap<ResourceId, Unwritten>,
    /// The objects whose change is written, and whose omission is an earlier change's.
    standing: BTreeSet<ResourceId>,
}

impl Additions {
    /// Returns the additions for a target that has left, and has no record.
    pub(in crate::state) fn unrecorded(verdict: &Verdict) -> Self {
        Self {
            news: verdict.refused.values().cloned().collect(),
            ..Self::default()
        }
    }

    /// Returns the omission that the draft's own change of an object has caused.
    pub(in crate::state) fn omission<'a>(
        &self,
        verdict: &'a Verdict,
        id: &ResourceId,
    ) -> Option<&'a Refusal> {
        verdict
            .details
            .omitted
            .get(id)
            .filter(|_| !self.standing.contains(id))
    }
}

/// One object of a planned draft.
#[derive(Clone, Copy)]
struct Planned<'a> {
    now: Now,
    id: &'a ResourceId,
    /// `None` in a snapshot.
    change: Option<&'a Delivery>,
    verdict: &'a Verdict,
}

impl Planned<'_> {
    fn entry(self, kind: UnwrittenKind, refusal: Refusal) -> Unwritten {
        let mut entry = match self.change {
            Some(change) => entries::observed(self.now, kind, refusal, change),
            None => entries::found(self.now, kind, refusal),
        };
        let details = &self.verdict.details;
        if let Some(fields) = details.fields.get(self.id).or(details.edited.get(self.id)) {
            entry.fields.clone_from(fields);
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

impl TargetState {
    pub(in crate::state) fn record_verdict(
        &mut self,
        now: Now,
        draft: &Draft,
        verdict: &Verdict,
    ) -> Additions {
        let mut additions = Additions::default();
        self.keep_writable(draft, verdict);
        let mut objects: BTreeMap<&ResourceId, Option<&Delivery>> = match &draft.kind {
            DraftKind::Window { entries, .. } => entries
                .iter()
                .map(|it| (it.object_id(), Some(it)))
                .collect(),
            DraftKind::Resync(snapshot) => {
                self.record_snapshot(now, (snapshot, draft.closed_at), verdict);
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
            self.record_object(planned, &mut additions);
            if self.config.coordination.is_none() {
                if let Some(change) = change {
                    self.supersede_unwritten(change);
                }
                self.uncompared.remove(id);
                self.record_opaque(planned, &mut additions);
            } else if let Some(change) = change.filter(|_| self.has_no_applier()) {
                self.compare_again(change);
            }
        }
        additions
    }

    fn record_object(&mut self, planned: Planned<'_>, additions: &mut Additions) {
        let (id, entry) = (planned.id, planned.unwritten());
        let is_partial = planned.change.is_some_and(
            |it| matches!(&it.change, Change::Upsert { object, .. } if object.changed_fields().is_some()),
        );
        // A program may have written to an object while its creation waited.
        let lacks_later_writes = |it: &Delivery| {
            it.change.operation() != Operation::Delete
                && self
                    .record
                    .has(id, |known| known.refusal.code == RefusalCode::UnknownEditor)
        };
        if let Some(change) = planned
            .change
            .filter(|it| entry.is_none() && (is_partial || lacks_later_writes(it)))
        {
            // Writing some fields of an object does not show whether its other ones are still unwritten.
            return self.recheck(change);
        }
        if let Some(entry) = entry
            .as_ref()
            .filter(|it| it.kind == UnwrittenKind::Omitted && !is_partial)
            && self.record.has(id, |known| {
                (known.kind, known.refusal.code) == (entry.kind, entry.refusal.code)
            })
            && planned.change.is_some()
            && planned
                .verdict
                .write
                .as_ref()
                .is_some_and(|it| it.objects.contains(id))
        {
            additions.standing.insert(id.clone());
            return;
        }
        let reason = entry.as_ref().map(|it| (it.kind, it.refusal.code));
        self.record.resolve(id, |known| {
            is_planned(known) && reason != Some((known.kind, known.refusal.code))
        });
        if let Some(entry) = entry {
            let refusal = entry.refusal.clone();
            let is_news = match is_partial {
                true => self.record.insert_partial(entry),
                false => self.record.insert(entry),
            };
            // A running search is no cause for a Warning.
            if is_news && refusal.issue != Some(model::IssueKind::HelmSearchRunning) {
                // An apply that restored the field while the snapshot was planned found no entry to check again.
                // The same goes for the apply of a commit that an edit has lost to.
                let has_lost = refusal.code == RefusalCode::DocumentChanged
                    && planned.change.is_some()
                    && self.config.coordination.is_some();
                if refusal.code == RefusalCode::MissingField || has_lost {
                    self.request_snapshot_of(id);
                }
                // A failed read of the Secret gets one more try, once the cluster answers a list.
                if refusal.code == RefusalCode::SubstitutedSecret {
                    self.to_reconsider.insert(UnwrittenKind::Omitted);
                }
                additions.news.push(refusal);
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
            fields: entries::first_fields(comparison.edited.into_iter()),
            ..planned.entry(UnwrittenKind::Fields, refusal.clone())
        };
        if comparison.is_new {
            additions.opaque_edits.insert(id.clone(), entry.clone());
        }
        if self.record.insert(entry) {
            additions.news.push(refusal);
        }
    }

    fn record_unapplied(&mut self, snapshot: &Snapshot, verdict: &Verdict) {
        let (collection, findings) = (&snapshot.collection, &verdict.findings);
        if !self.has_no_applier() {
            return self
                .uncompared
                .retain(|id| findings.was_stale || !collection.holds(id));
        }
        let unapplied = BTreeSet::from_iter(&findings.unapplied);
        self.uncompared
            .retain(|id| !collection.holds(id) || unapplied.contains(id));
        // The first snapshot finds what was pushed before this process watched.
        if !self.retained.contains_key(collection) {
            self.uncompared.extend(unapplied.into_iter().cloned());
        }
    }

    /// Takes what a snapshot shows about which objects exist, and about leftovers.
    fn record_snapshot(
        &mut self,
        now: Now,
        (snapshot, queued_at): (&Snapshot, Now),
        verdict: &Verdict,
    ) {
        let live: BTreeSet<_> = snapshot.objects.iter().map(|it| it.id()).collect();
        let left_out: BTreeSet<_> = snapshot.protected.iter().collect();
        let written: BTreeSet<_> = verdict.write.iter().flat_map(|it| &it.objects).collect();
        let is_listed = |id: &ResourceId| snapshot.collection.holds(id);
        let is_shared = self.config.coordination.is_some();
        let ended = self.record.resolve_all(|entry| {
            let Some(id) = entry.refusal.object.as_ref().filter(|id| is_listed(id)) else {
                return false;
            };
            match entry.kind {
                UnwrittenKind::Refused | UnwrittenKind::Omitted => {
                    !live.contains(id) && !verdict.refused.contains_key(id)
                }
                // The snapshot is older than the deletion, and the next one would sweep the document.
                UnwrittenKind::Deletion
                    if entry.refusal.code == RefusalCode::Paused
                        && entry.since >= queued_at.wall =>
                {
                    false
                }
                UnwrittenKind::Deletion => {
                    live.contains(id) || left_out.contains(id) || written.contains(id)
                }
                UnwrittenKind::Fields => {
                    !(live.contains(id) || (is_shared && left_out.contains(id)))
                        || (is_shared && written.contains(id))
                }
                UnwrittenKind::State | UnwrittenKind::Period => {
                    is_leftover(entry) && !live.contains(id)
                }
            }
        });
        // A snapshot does not repeat a refused deletion. It only finds a document without an object.
        for entry in ended.into_iter().filter(|it| it.is_deletion) {
            if entry.refusal.object.as_ref().is_some_and(|id| {
                verdict.retained.contains(id)
                    || (entry.refusal.code == RefusalCode::HelmValues && !live.contains(id))
            }) {
                let mut entry = Arc::unwrap_or_clone(entry);
                (entry.kind, entry.refusal) = (
                    UnwrittenKind::Deletion,
                    entries::acknowledgeable(entry.refusal),
                );
                self.record.insert(entry);
            }
        }
        // An outdated journal brings back the document of an object that was deleted since. A gap reports that itself.
        for id in Vec::from_iter(self.replayed.extract_if(.., is_listed)) {
            if snapshot.gap.is_none()
                && self.needs_deletion(verdict, &id)
                && !self.record.has(&id, |it| it.is_deletion)
            {
                let cause = "the journal had an earlier change of it and lacked its deletion";
                let refusal =
                    entries::kept_document(model::RefusalCode::HistoryUnavailable, &id, cause);
                self.record
                    .insert(entries::found(now, UnwrittenKind::Deletion, refusal));
            }
        }
        self.baselines
            .forget(|id| is_listed(id) && !live.contains(id));
        self.record_unapplied(snapshot, verdict);
        let mut leftovers: BTreeMap<&str, Vec<&Leftover>> = BTreeMap::new();
        for leftover in &verdict.findings.leftovers {
            leftovers
                .entry(&leftover.object)
                .or_default()
                .push(leftover);
        }
        for id in live {
            let found = (!leftovers.is_empty()).then(|| leftovers.remove(id.to_string().as_str()));
            self.set_leftovers(now, id, &found.flatten().unwrap_or_default());
        }
    }
}
