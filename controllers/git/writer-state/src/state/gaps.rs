//! Gaps in the watch history, and the documents that they left without an object.
//!
//! Those objects may have been deleted unobserved, or may never have existed, so the documents are kept and recorded.

use std::collections::{BTreeMap, BTreeSet};

use model::{Collection, Gap, Now, RefusalCode, ResourceId, Snapshot, TargetKey};
use status_store::{Unobserved, Unwritten, UnwrittenKind};

use super::unwritten::entries;
use super::{BranchState, TargetState};
use crate::effect::{Effect, Occurrence};
use crate::message::{BranchMessage, Event};

/// How many documents a report names.
const NAMED_DOCUMENTS: usize = 20;

#[derive(Debug, Clone, Default)]
pub(super) struct Gaps {
    /// The gaps of the snapshots that were not planned yet, or whose folder was refused.
    unplanned: BTreeMap<TargetKey, BTreeMap<Collection, Gap>>,
    /// The first objects that an applier changed in each target's reported period.
    applied: BTreeMap<TargetKey, BTreeSet<ResourceId>>,
}

fn widen(gaps: &mut BTreeMap<Collection, Gap>, collection: &Collection, gap: Gap) {
    let known = gaps.entry(collection.clone()).or_insert(gap);
    *known = Gap::covering([*known, gap]).unwrap_or(gap);
}

impl Gaps {
    /// Records the gap of an arriving snapshot, which may wait long before it is planned.
    pub(super) fn note(&mut self, event: &Event) {
        if let Event::Received {
            message: BranchMessage::Snapshot(snapshot),
            ..
        } = event
            && let Some(gap) = snapshot.gap
        {
            widen(
                self.unplanned.entry(snapshot.target.clone()).or_default(),
                &snapshot.collection,
                gap,
            );
        }
    }

    /// Adds the gap of earlier snapshots that could not be planned.
    pub(super) fn carry_over(&self, snapshot: &mut Snapshot) {
        snapshot.gap = Gap::covering(self.of(snapshot).into_iter().chain(snapshot.gap));
    }

    pub(super) fn forget(&mut self, target: &TargetKey, collection: &Collection) {
        if let Some(gaps) = self.unplanned.get_mut(target) {
            gaps.remove(collection);
        }
    }

    /// Forgets the gaps of a target that leaves. Its checkpoints bring them back when it returns.
    pub(super) fn forget_target(&mut self, target: &TargetKey) {
        self.unplanned.remove(target);
        self.applied.remove(target);
    }

    /// Returns the gaps that the next process has to evaluate again.
    pub(super) fn open(&self, key: &TargetKey, target: &TargetState) -> BTreeMap<Collection, Gap> {
        let mut open = target.reported_gaps.clone();
        for (collection, gap) in self.unplanned.get(key).into_iter().flatten() {
            widen(&mut open, collection, *gap);
        }
        open
    }

    fn of(&self, snapshot: &Snapshot) -> Option<Gap> {
        self.unplanned
            .get(&snapshot.target)?
            .get(&snapshot.collection)
            .copied()
    }
}

impl TargetState {
    /// Derives the report of unobserved deletions from the record.
    pub(super) fn summarize_gaps(&mut self) {
        let entries = self
            .record
            .of_reason(UnwrittenKind::Deletion, RefusalCode::HistoryUnavailable);
        let documents: Vec<_> = entries
            .filter_map(|it| it.refusal.object.as_ref().zip(it.period))
            .collect();
        let gaps = self.collections.keys().filter_map(|collection| {
            let own = documents.iter().filter(|(id, _)| collection.holds(id));
            Some((collection.clone(), Gap::covering(own.map(|(_, gap)| *gap))?))
        });
        self.reported_gaps = gaps.collect();
        self.unobserved = report(&documents);
    }
}

fn report(documents: &[(&ResourceId, Gap)]) -> Option<Unobserved> {
    Some(Unobserved {
        gap: Gap::covering(documents.iter().map(|(_, gap)| *gap))?,
        count: documents.len(),
        objects: documents
            .iter()
            .take(NAMED_DOCUMENTS)
            .map(|(id, _)| (*id).clone())
            .collect(),
    })
}

/// Returns the objects that their applier has changed since the gap began.
fn applied_in(snapshot: &Snapshot, gap: Gap) -> impl Iterator<Item = &ResourceId> {
    let applied = snapshot.objects.iter().filter(move |object| {
        let at = object.applied_at().and_then(model::time::parse_timestamp);
        // Managed fields have whole seconds.
        object.other_applier().is_none() && at.is_some_and(|at| at / 1000 >= gap.from / 1000)
    });
    applied.map(|object| object.id())
}

fn period(now: Now, gap: Gap, applied: &BTreeSet<ResourceId>) -> Unwritten {
    let mut entry = entries::unobserved_period(now, gap);
    if !applied.is_empty() {
        let names = Vec::from_iter(
            applied
                .iter()
                .take(NAMED_DOCUMENTS)
                .map(ToString::to_string),
        );
        let more = if applied.len() > names.len() {
            " and more"
        } else {
            ""
        };
        entry.refusal.message += &format!("; it changed {}{more}", names.join(", "));
    }
    entry
}

impl BranchState {
    /// Records what the gap of a planned snapshot may hide. Called before the target takes the retained documents.
    pub(super) fn evaluate_gap(
        &mut self,
        now: Now,
        snapshot: &Snapshot,
        verdict: &crate::cycle::DraftPlan,
        effects: &mut Vec<Effect>,
    ) {
        let (Some(target), Some(gap)) = (self.targets.get_mut(&snapshot.target), snapshot.gap)
        else {
            return;
        };
        // Without an applier nothing is reverted, so the snapshot shows every edit.
        if target.config.coordination.is_some() && !target.has_no_applier() {
            let applied = self
                .gaps
                .applied
                .entry(snapshot.target.clone())
                .or_default();
            if !target.lost.has_gap() {
                applied.clear();
            }
            let room = NAMED_DOCUMENTS + 1 - applied.len();
            applied.extend(applied_in(snapshot, gap).take(room).cloned());
            target.lost.add(period(now, gap, applied));
        }
        let before = target.retained.get(&snapshot.collection);
        let is_new = |id: &&ResourceId| {
            target.needs_deletion(verdict, id)
                && !gap.only_edits
                && before.is_none_or(|before| !before.contains(id))
                && !target.record.has(id, |entry| entry.is_deletion)
        };
        let found: Vec<_> = verdict
            .retained
            .iter()
            .filter(is_new)
            .map(|id| (id, gap))
            .collect();
        for (id, _) in &found {
            target
                .record
                .insert(entries::unobserved_deletion(now, id, gap));
        }
        if let Some(documents) = report(&found) {
            let target = snapshot.target.clone();
            effects.push(Effect::Announce(Box::new(Occurrence::Unobserved {
                target,
                documents,
            })));
        }
        if self
            .gaps
            .of(snapshot)
            .is_some_and(|known| gap.to >= known.to)
        {
            self.gaps.forget(&snapshot.target, &snapshot.collection);
        }
    }
}
