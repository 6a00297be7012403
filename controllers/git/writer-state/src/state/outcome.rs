//! Applies the outcome of a cycle to the state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Collection, CommitId, FolderPath, Now, Refusal, RefusalScope, ResourceId, TargetKey};
use status_store::{CollectionProgress, FolderState, ProvedBy, PublicationErrorKind, PushView};

use super::writes::{Draft, PendingWrite, WriteSource};
use super::{Base, BranchState, CycleState};
use crate::cycle::{
    CycleError, CycleOutcome, DraftOutcome, DraftResult, ProvedBase, Published, Replay, Verdict,
};
use crate::effect::{DropReason, Effect, Occurrence};
use crate::journal::Settlement;

/// Maximum number of objects named in the report of a commit.
const NAMED_OBJECTS: usize = 10;

impl BranchState {
    pub(super) fn take_outcome(
        &mut self,
        now: Now,
        outcome: CycleOutcome,
        effects: &mut Vec<Effect>,
    ) {
        self.cycle = CycleState::Rests;
        self.saves.note_refusals(&outcome);
        let parent = self.parent.as_ref();
        let requests = self.applies.note_tip(now, &outcome, parent, &self.targets);
        self.carry_out(now, requests);
        if let Some(commit) = outcome.lost {
            self.targets.resync_overlapping(&FolderPath::root());
            let branch = self.identity.key.clone();
            effects.push(Effect::Announce(Box::new(
                Occurrence::UnmergedCommitsLost { branch, commit },
            )));
        }
        if let Some(proved) = outcome.base {
            // Without a branch, writes are planned on the parent.
            if proved.parent.is_some()
                && self
                    .base
                    .as_ref()
                    .is_some_and(|it| it.parent != proved.parent)
            {
                self.targets.reconsider_refusals();
            }
            self.parent = outcome.parent;
            self.take_base(now, proved);
        }
        if outcome.foreign.is_some() {
            self.targets.reconsider_refusals();
            self.foreign = outcome.foreign;
        }
        for scan in &outcome.folders {
            self.gaps.resolve(&scan.target, scan.removed.iter());
            if let Some(target) = self.targets.get_mut(&scan.target) {
                let is_news = target.note_scan(scan);
                target.note_layout(now, scan.layout.clone(), scan.commit.clone());
                target.stale_recipients.clone_from(&scan.stale_recipients);
                target.forget_retained(now, &scan.removed);
                if !is_news {
                    continue;
                }
            }
            self.take_folder(&scan.target, scan.state.clone(), effects);
        }
        for replay in outcome.replayed {
            self.take_replay(replay, effects);
        }
        for decided in outcome.drafts {
            self.take_draft(now, decided, effects);
        }
        if outcome.lost_races > 0 {
            // A draft may have been refused on an older tip than the one that was scanned.
            self.targets.forget_write_refusals();
        }
        // Before the publication, which covers every pending write up to its last one.
        self.drop_evicted(&outcome.dropped);
        if let Some(published) = outcome.published {
            self.take_publication(now, published, effects);
            // An error after a batch was pushed starts a new backoff.
            self.retry = None;
        }
        for scan in &outcome.folders {
            self.check_owned(scan, effects);
        }
        match outcome.cycle_error {
            None => {
                self.trusted = true;
                self.retry = None;
                self.unanswered.clear();
                self.resolve_unconfirmed(now, &outcome.landed);
            }
            Some(cycle_error) => {
                // Neither the branch nor its parent is there, so nothing has landed.
                let is_nowhere = cycle_error.kind == PublicationErrorKind::ParentMissing;
                self.take_error(now, cycle_error);
                self.retry_for_evictions(now);
                if is_nowhere {
                    self.resolve_unconfirmed(now, &outcome.landed);
                }
            }
        }
        for key in std::mem::take(&mut self.changed_meanwhile) {
            self.targets.reconsider_refusals_of(&key);
        }
    }

    /// Handles a crashed job, which loses the local store. Planned writes are kept.
    pub(super) fn take_loss(&mut self, now: Now) {
        self.cycle = CycleState::Rests;
        self.trusted = false;
        self.ls_remote_wanted = true;
        let message =
            "the Git job crashed; its local store is dropped and fetched again".to_owned();
        self.wait_out(
            now,
            CycleError {
                kind: PublicationErrorKind::Store,
                message,
                not_before: None,
                unanswered: None,
            },
        );
    }

    fn take_base(&mut self, now: Now, proved: ProvedBase) {
        self.base = Some(Base {
            commit: proved.commit,
            proved_at: now,
            proved_by: proved.by,
            parent: proved.parent,
        });
    }

    fn take_error(&mut self, now: Now, cycle_error: CycleError) {
        self.trusted = false;
        // The next attempt reads the refs again, whatever the failed one was for.
        self.ls_remote_wanted = true;
        // A push stays unanswered until the remote has been checked, whatever fails in between. A slow server may still
        // accept an earlier push after a later one was sent.
        if let Some(sent) = &cycle_error.unanswered
            && !self.unanswered.contains(sent)
        {
            self.unanswered.push(sent.clone());
        }
        // A failed store is dropped and fetched again immediately; backoff starts only if the new one fails too.
        let is_store = |cycle_error| cycle_error == PublicationErrorKind::Store;
        let before = self.retry.as_ref().map(|retry| retry.cycle_error);
        let fetch_at_once = is_store(cycle_error.kind) && !before.is_some_and(is_store);
        self.wait_out(now, cycle_error);
        if let Some(retry) = self.retry.as_mut().filter(|_| fetch_at_once) {
            retry.retry_at = now;
        }
    }

    /// Applies a folder scan. A refusal is reported if its reason has changed.
    fn take_folder(&mut self, key: &TargetKey, state: FolderState, effects: &mut Vec<Effect>) {
        let Some(target) = self.targets.get_mut(key) else {
            return;
        };
        if target.folder == state {
            return;
        }
        if let FolderState::Refused(issues) = &state {
            effects.extend(reported(key, issues.clone()));
        }
        target.folder = state;
    }

    fn take_draft(&mut self, now: Now, outcome: DraftOutcome, effects: &mut Vec<Effect>) {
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
                self.defer_removals(draft.target_key(), &draft.numbers);
                self.refuse_folder(&draft, issues, effects);
            }
            DraftResult::Suspended => {
                let numbers = draft.numbers.clone();
                self.let_go(draft.target_key(), numbers, DropReason::Suspended);
                for collection in draft.collections() {
                    self.targets.note_lost(draft.target_key(), collection);
                }
            }
            DraftResult::Classified(verdict) => self.take_verdict(now, &draft, *verdict, effects),
        }
    }

    /// The whole folder was refused: nothing of the draft is written, and a fresh snapshot has to bring it
    /// back once the folder is accepted.
    fn refuse_folder(&mut self, draft: &Draft, issues: Vec<Refusal>, effects: &mut Vec<Effect>) {
        let key = draft.target_key().clone();
        if let Some(target) = self.targets.get_mut(&key) {
            target.lost.extend(draft.collections());
            target.refused_by_write |= target.folder == FolderState::Accepted;
        }
        self.take_folder(&key, FolderState::Refused(issues), effects);
    }

    fn take_verdict(
        &mut self,
        now: Now,
        draft: &Draft,
        verdict: Verdict,
        effects: &mut Vec<Effect>,
    ) {
        let requests = self.applies.note_verdict(draft, &verdict, &self.targets);
        self.carry_out(now, requests);
        self.evaluate_gaps(draft, &verdict.retained, effects);
        let key = draft.target_key().clone();
        if let Some(target) = self.targets.get_mut(&key) {
            target.folder = FolderState::Accepted;
            target.refused_by_write = false;
            for collection in draft.collections() {
                let to = match verdict.write {
                    Some(_) => CollectionProgress::Decided,
                    None => CollectionProgress::Published,
                };
                if matches!(draft.kind, super::DraftKind::Resync(_)) {
                    target.advance(&collection, to);
                }
            }
            note_retained(now, draft, verdict.retained, target);
        }
        let is_refused = !verdict.refused.is_empty();
        self.note_refusals(draft, verdict.refused, effects);
        match verdict.write {
            Some(write) => self.writes.pending.push_back(Arc::new(write)),
            None if is_refused => self.settle(draft.numbers.clone(), Settlement::Refused),
            None => self.settle(draft.numbers.clone(), Settlement::Unneeded),
        }
    }

    /// Updates the refusals of the draft's objects. A refusal lasts until the object is written.
    fn note_refusals(
        &mut self,
        draft: &Draft,
        refused: BTreeMap<ResourceId, Refusal>,
        effects: &mut Vec<Effect>,
    ) {
        let key = draft.target_key().clone();
        let Some(target) = self.targets.get_mut(&key) else {
            // The target has left, but the outcome of its last changes is still reported.
            let reported = refused.into_values();
            effects.extend(reported.map(|refusal| report_refused(&key, refusal)));
            return;
        };
        let collection_of =
            |id: &ResourceId| draft.collections().into_iter().find(|one| one.holds(id));
        let is_covered = |id: &ResourceId| match &draft.kind {
            super::DraftKind::Window { entries, .. } => entries
                .iter()
                .any(|entry| entry.object_id() == id && !is_partial(entry)),
            super::DraftKind::Resync(snapshot) => snapshot.collection.holds(id),
        };
        if let super::DraftKind::Window { entries, .. } = &draft.kind {
            // Writing some fields of an object does not show whether its other ones are still refused.
            for entry in entries.iter().filter(|entry| is_partial(entry)) {
                if target.refused.contains_key(entry.object_id())
                    && !refused.contains_key(entry.object_id())
                {
                    target.lost.insert(entry.collection.clone());
                }
            }
        }
        let known = std::mem::take(&mut target.refused);
        target.refused = known
            .iter()
            .filter(|(id, _)| !is_covered(id))
            .map(|(id, why)| (id.clone(), why.clone()))
            .collect();
        for (id, refusal) in refused {
            let news = known.get(&id).is_none_or(|(before, _)| *before != refusal);
            if news {
                let refusal = refusal.clone();
                effects.push(report_refused(&key, refusal));
            }
            let collection: Option<Collection> = collection_of(&id);
            target.refused.insert(id, (refusal, collection));
        }
    }

    fn take_replay(&mut self, replay: Replay, effects: &mut Vec<Effect>) {
        let Some(position) = self
            .writes
            .pending
            .iter()
            .position(|write| write.id == replay.id)
        else {
            return;
        };
        let before = Arc::clone(&self.writes.pending[position]);
        let how = if replay.refusals.is_empty() {
            Settlement::Unneeded
        } else {
            Settlement::Refused
        };
        let of_folder = |refusal: &Refusal| refusal.scope == RefusalScope::Folder;
        let is_folder_refused = replay.refusals.iter().any(of_folder);
        self.refuse_pending(&before, replay.refusals, effects);
        match replay.write {
            Some(write) => self.writes.pending[position] = Arc::new(write),
            None => {
                if is_folder_refused {
                    self.defer_removals(&before.target.key, &before.numbers);
                } else {
                    self.settle(before.numbers.clone(), how);
                }
                self.writes.pending.remove(position);
                self.applies.note_write_settled(before.id, false);
                self.advance_published(&before);
            }
        }
    }

    /// Handles a planned write that was partly or wholly refused on the newer tip. Only a fresh snapshot restores it.
    fn refuse_pending(
        &mut self,
        write: &PendingWrite,
        refusals: Vec<Refusal>,
        effects: &mut Vec<Effect>,
    ) {
        if refusals.is_empty() {
            return;
        }
        let key = write.target.key.clone();
        let Some(target) = self.targets.get_mut(&key) else {
            effects.extend(reported(&key, refusals));
            return;
        };
        target.lost.extend(write.collections.iter().cloned());
        if refusals
            .iter()
            .any(|refusal| refusal.scope == RefusalScope::Folder)
        {
            return self.take_folder(&key, FolderState::Refused(refusals), effects);
        }
        for refusal in &refusals {
            if let Some(object) = &refusal.object {
                let collection = write
                    .collections
                    .iter()
                    .find(|one| one.holds(object))
                    .cloned();
                target
                    .refused
                    .insert(object.clone(), (refusal.clone(), collection));
            }
        }
        effects.extend(reported(&key, refusals));
    }

    fn take_publication(&mut self, now: Now, published: Published, effects: &mut Vec<Effect>) {
        self.unanswered.clear();
        let view = PushView {
            commit: published.tip.clone(),
            at: now.wall,
        };
        if published.by == ProvedBy::Push {
            self.recovery.nothing_lands_any_more();
            self.last_push = Some((view, now));
        }
        while self
            .writes
            .pending
            .front()
            .is_some_and(|write| write.id <= published.through)
        {
            if let Some(write) = self.writes.pending.pop_front() {
                self.settle(write.numbers.clone(), Settlement::Published);
                let settled = self.saves.finish_published(now, &write);
                self.settle_all(settled);
                self.applies.note_write_settled(write.id, true);
                self.advance_published(&write);
                self.note_commit(&write.target.key, &write.commit);
                effects.push(Effect::Announce(Box::new(self.announce(&write))));
                effects.extend(write.overwritten.iter().map(|overwritten| {
                    Effect::Announce(Box::new(Occurrence::Overwritten {
                        target: write.target.key.clone(),
                        commit: write.commit.clone(),
                        overwritten: overwritten.clone(),
                    }))
                }));
            }
        }
    }

    fn note_commit(&mut self, target: &TargetKey, commit: &CommitId) {
        if let Some(target) = self.targets.get_mut(target) {
            target.last_commit = Some(commit.clone());
        }
    }

    fn advance_published(&mut self, write: &PendingWrite) {
        if write.source == WriteSource::Live {
            return;
        }
        if let Some(target) = self.targets.get_mut(&write.target.key) {
            for collection in &write.collections {
                target.advance(collection, CollectionProgress::Published);
            }
        }
    }

    fn announce(&self, write: &PendingWrite) -> Occurrence {
        Occurrence::Published {
            target: write.target.key.clone(),
            commit: write.commit.clone(),
            branch: self.identity.branch.clone(),
            subject: write.message.lines().next().unwrap_or_default().to_owned(),
            objects: write.objects.iter().take(NAMED_OBJECTS).cloned().collect(),
            count: write.objects.len(),
        }
    }
}

/// Reports only the first refusals of a write; a folder can have hundreds with the same cause.
fn reported(target: &TargetKey, refusals: Vec<Refusal>) -> impl Iterator<Item = Effect> + use<> {
    let target = target.clone();
    refusals
        .into_iter()
        .take(NAMED_OBJECTS)
        .map(move |refusal| report_refused(&target, refusal))
}

fn is_partial(entry: &model::Delivery) -> bool {
    matches!(&entry.change, model::Change::Upsert { object, .. } if object.changed_fields().is_some())
}

fn report_refused(target: &TargetKey, refusal: Refusal) -> Effect {
    Effect::Announce(Box::new(Occurrence::Refused {
        target: target.clone(),
        refusal,
    }))
}

/// Replaces what was known of the draft's objects: a document counts as kept until its object is back or the
/// document is gone.
fn note_retained(
    now: Now,
    draft: &Draft,
    retained: BTreeSet<ResourceId>,
    target: &mut super::targets::TargetState,
) {
    let mut changed = false;
    match &draft.kind {
        super::DraftKind::Resync(snapshot) => {
            let before = target
                .retained
                .insert(snapshot.collection.clone(), retained);
            changed = before.as_ref() != target.retained.get(&snapshot.collection);
        }
        super::DraftKind::Window { entries, .. } => {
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
