//! Takes the result of planning each draft: a pending write, a refusal, or nothing to commit.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{Delivery, Now, Refusal, ResourceId};
use status_store::{CollectionProgress, FolderState, Unwritten};

use super::{report_refused, reported};
use crate::applier::Writable;
use crate::cycle::{DraftOutcome, DraftPlan, DraftResult};
use crate::effect::{DropReason, Effect, Occurrence};
use crate::journal::Numbers;
use crate::save::describe_refusals;
use crate::state::BranchState;
use crate::state::applies::fields_of;
use crate::state::changes::Outcome;
use crate::state::deferred::refused_folder;
use crate::state::unwritten::{Additions, is_note};
use crate::state::writes::{Draft, PendingWrite, WriteSource};

impl BranchState {
    pub(super) fn take_draft(
        &mut self,
        now: Now,
        outcome: DraftOutcome,
        has_moved: bool,
        effects: &mut Vec<Effect>,
    ) {
        let Some(position) = self
            .writes
            .drafts
            .iter()
            .position(|draft| draft.id == outcome.id)
        else {
            return;
        };
        let Some(draft) = self.writes.drafts.remove(position) else {
            return;
        };
        match outcome.result {
            DraftResult::FolderRefused(issues) => {
                self.refuse_folder(&draft, issues, has_moved, effects);
            }
            DraftResult::Suspended => {
                if let (Some(target), super::super::DraftKind::Window { entries, .. }) =
                    (self.targets.get_mut(draft.target_key()), &draft.kind)
                {
                    for entry in entries {
                        self.ls_remote_wanted |= target.note_suspended(now, entry);
                    }
                }
                let numbers = draft.numbers.clone();
                self.let_go(draft.target_key(), numbers, DropReason::Suspended);
                self.targets.request_snapshots(
                    draft.target_key(),
                    draft.collections(),
                    &Writable::All,
                );
            }
            DraftResult::Classified(verdict) => self.take_verdict(now, &draft, *verdict, effects),
        }
    }

    /// Defers a draft whose folder was refused. If the branch `has_moved`, the last scan is not of the tip that refused it.
    pub(super) fn refuse_folder(
        &mut self,
        draft: &Draft,
        issues: Vec<Refusal>,
        has_moved: bool,
        effects: &mut Vec<Effect>,
    ) {
        let (key, outcome) = (draft.target_key(), refused_folder(&issues));
        let state = FolderState::Refused(issues);
        // A refusal under settings that are incomplete, or have been replaced since, is not the write's fault.
        let is_premature = state.waits_for_appliers() || self.changed_meanwhile.contains(key);
        let may_wait = self.targets.get_mut(key).is_some_and(|target| {
            target.refused_by_write |= target.folder == FolderState::Accepted && !is_premature;
            has_moved || !target.refused_by_write
        });
        self.defer(draft, outcome, may_wait);
        self.take_folder(key, state, effects);
    }

    fn take_verdict(
        &mut self,
        now: Now,
        draft: &Arc<Draft>,
        verdict: DraftPlan,
        effects: &mut Vec<Effect>,
    ) {
        self.applies.note_verdict(draft, &verdict, &self.targets);
        let key = draft.target_key().clone();
        let mut results = verdict.results(draft.entries());
        let with_notes = self.objects_with_notes(draft);
        let versions = self.changes.versions(&draft.numbers);
        let additions = match self.targets.get_mut(&key) {
            Some(target) => {
                let (edits, plan) = ((&**draft, &versions), (&verdict, &mut results));
                target.record_verdict(now, &mut self.ledger, edits, plan)
            }
            // The target has left, but the outcome of its last changes is still reported.
            None => Additions::unrecorded(&verdict),
        };
        self.applies.forget_marks(&key, &additions.undone);
        self.targets.revisit_new_objects(&verdict);
        self.changes
            .note_verdict(draft, (&verdict, results), (&additions, &with_notes));
        let mut refused = verdict.refused.keys();
        let has_only_undone = refused.all(|id| additions.only_undone.contains(id));
        if let Some(failure) = describe_refusals(verdict.refused.values())
            && has_only_undone
            && verdict.details.left_out.is_empty()
        {
            self.saves.excuse(draft.id, &failure);
        }
        let omitted = verdict
            .details
            .omitted
            .keys()
            .filter_map(|id| additions.omission(&verdict, id));
        let unwritten = omitted.chain(additions.opaque_edits.values().map(|it| &it.refusal));
        if let Some(cause) = describe_refusals(unwritten) {
            self.saves
                .fail_writes(&key, |write| write == draft.id, &cause);
        }
        let is_refusal = |it: &Refusal| {
            it.object
                .as_ref()
                .is_some_and(|id| verdict.refused.contains_key(id))
        };
        let (refusals, others): (Vec<_>, _) = additions.news.into_iter().partition(is_refusal);
        effects.extend(
            refusals
                .into_iter()
                .map(|it| report_refused(&key, it))
                .chain(reported(&key, others)),
        );
        self.announce_automated_images(&key, &verdict.details.image_policies, effects);
        for message in verdict.details.missing_references.iter().cloned() {
            effects.push(Effect::Announce(Box::new(Occurrence::MissingReference {
                target: key.clone(),
                message,
            })));
        }
        for message in verdict.details.autoscaler_conflicts.iter().cloned() {
            effects.push(Effect::Announce(Box::new(Occurrence::AutoscalerConflict {
                target: key.clone(),
                message,
            })));
        }
        if let super::super::DraftKind::Resync(snapshot) = &draft.kind {
            self.evaluate_gap(now, snapshot, &verdict, effects);
        }
        if let Some(target) = self.targets.get_mut(&key) {
            target.folder = FolderState::Accepted;
            target.refused_by_write = false;
            target.prune_limit.note_verdict(draft, &verdict);
            target.mass_removal.note_verdict(&verdict);
            if let Some(write) = &verdict.write {
                target.forget_dropped_fixes(&write.objects);
            }
            for collection in draft.collections() {
                let to = match verdict.write {
                    Some(_) => CollectionProgress::Decided,
                    None => CollectionProgress::Published,
                };
                if matches!(draft.kind, super::super::DraftKind::Resync(_)) {
                    target.advance(&collection, to);
                }
            }
            note_retained(now, draft, verdict.retained.clone(), target);
            if let super::super::DraftKind::Resync(snapshot) = &draft.kind
                && target.is_compared()
            {
                target.compare_collection(&snapshot.collection, &verdict.findings.absent);
            }
        }
        let has_refusals = !verdict.refused.is_empty();
        let draft = &self.hold_waiting(now, draft, verdict.refused.values());
        match verdict.write {
            Some(mut write) => {
                write.numbers.clone_from(&draft.numbers);
                write.window = (write.source == WriteSource::Live).then(|| Arc::clone(draft));
                self.writes.pending.push_back(Arc::new(write));
            }
            None => {
                let numbers = self.wait_for_earlier_writes(draft, &verdict);
                self.settle_write(draft.id, &key, numbers, &Outcome::NoCommit { has_refusals });
            }
        }
    }

    /// Returns the objects of a commit window that already have an unwritten edit, in a folder that people own.
    fn objects_with_notes(&self, draft: &Draft) -> BTreeSet<ResourceId> {
        let target = self.targets.get(draft.target_key());
        let is_unwritten = |it: &Unwritten| is_note(it) && !it.refusal.waits;
        let has_note = |id: &&ResourceId| {
            target.is_some_and(|it| it.is_compared() && it.record.has(id, is_unwritten))
        };
        let objects = draft.entries().iter().map(Delivery::object_id);
        objects.filter(has_note).cloned().collect()
    }

    /// Takes a window that needs no commit, and returns the changes to settle. In a shared folder, one that counts on an
    /// unpushed write of its fields gets its outcome with that write, and stays in the journal as long.
    fn wait_for_earlier_writes(&mut self, draft: &Draft, verdict: &DraftPlan) -> Numbers {
        let mut numbers = draft.numbers.clone();
        if draft.target.coordination.is_none() {
            return numbers;
        }

        let is_reported =
            |id| verdict.refused.contains_key(id) || verdict.details.omitted.contains_key(id);
        for entry in draft
            .entries()
            .iter()
            .filter(|entry| !is_reported(entry.object_id()))
        {
            let writes_field = |write: &&mut Arc<PendingWrite>| {
                let mut earlier = write.window.iter().flat_map(|window| window.entries());
                earlier.any(|earlier| overlap(earlier, entry))
            };
            let Some(write) = self.writes.pending.iter_mut().rfind(writes_field) else {
                continue;
            };

            let own;
            (own, numbers) = self.changes.split(&numbers, std::slice::from_ref(entry));
            let write = Arc::make_mut(write);
            write.numbers.extend(&own);
            if let Some(window) = &mut write.window {
                Arc::make_mut(window).numbers.extend(&own);
            }
        }
        numbers
    }
}

/// Returns whether two changes of a target may concern the same field.
fn overlap(one: &Delivery, other: &Delivery) -> bool {
    let is_same_object = one.target == other.target && one.object_id() == other.object_id();
    is_same_object
        && fields_of(&one.change).iter().any(|field| {
            fields_of(&other.change)
                .iter()
                .any(|path| path.overlaps(field))
        })
}

/// Replaces what was known of the draft's objects: a document counts as kept until its object is back or the
/// document is gone.
fn note_retained(
    now: Now,
    draft: &Draft,
    retained: BTreeSet<ResourceId>,
    target: &mut super::super::targets::TargetState,
) {
    let mut changed = false;
    match &draft.kind {
        super::super::DraftKind::Resync(snapshot) => {
            let before = target
                .retained
                .insert(snapshot.collection.clone(), retained);
            changed = before.as_ref() != target.retained.get(&snapshot.collection);
        }
        super::super::DraftKind::Window { entries, .. } => {
            for entry in entries {
                let id = entry.object_id();
                let known = target.retained.iter_mut();
                for (_, known) in known.filter(|(collection, _)| collection.holds(id)) {
                    changed |= if retained.contains(id) {
                        known.insert(id.clone())
                    } else {
                        known.remove(id)
                    };
                }
            }
        }
    }
    if changed {
        target.retention_changed_at = now.wall;
    }
}
