//! Applies the outcome of a cycle to the state.

mod drafts;
mod published;
mod replays;

use model::{FolderPath, Now, Refusal, TargetKey};
use status_store::{FolderState, PublicationErrorKind};

use self::published::NAMED_OBJECTS;
use super::{Base, BranchState, CycleState};
use crate::cycle::{CycleError, CycleOutcome, ProvedBase};
use crate::effect::{Effect, Occurrence};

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
        self.applies.note_tip(now, &outcome, parent);
        self.stop_awaiting_outdated(&outcome);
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
            if self.parent != outcome.parent {
                self.targets
                    .all_mut()
                    .for_each(|(_, target)| target.compare_differing());
            }
            self.parent = outcome.parent;
            self.take_base(now, proved);
        }
        if outcome.foreign.is_some() {
            self.targets.reconsider_refusals();
            self.retry_after_foreign_commit(now);
            self.foreign = outcome.foreign;
        }
        for (key, mut objects) in outcome.changed_by_others {
            if let Some(target) = self.targets.get_mut(&key) {
                objects.retain(|id| !target.config.capture.exclude.excludes_object(id));
                target.note_changed_by_others(&objects, outcome.agreeing.get(&key));

                // A snapshot of a broken build could not report the values from a pause.
                if !target.broken.is_empty()
                    && let Some(paused) = self.applies.paused_fields(&key)
                {
                    for id in objects.iter().filter(|id| paused.has_marks(id)) {
                        target.request_snapshot_of(id);
                    }
                }
            }
        }
        for scan in &outcome.folders {
            if let Some(target) = self.targets.get_mut(&scan.target) {
                let is_news = target.note_scan(scan);
                target.note_layout(now, scan.layout.clone(), scan.commit.clone());
                target.stale_recipients.clone_from(&scan.stale_recipients);
                target.forget_retained(now, &scan.removed);
                target.note_unmarked_documents(&scan.unmarked);
                let obstacle = target.note_obstacle(now, scan.obstacle.as_ref());
                effects.extend(obstacle.map(|it| report_refused(&scan.target, it)));
                if !is_news {
                    continue;
                }
            }
            self.take_folder(&scan.target, scan.state.clone(), effects);
        }
        self.ls_remote_wanted |= outcome.wants_next_cycle;
        for cleanup in outcome.cleanups {
            self.announce_cleanup(cleanup, effects);
        }
        for (key, dropped) in outcome.dropped_fixes {
            self.take_dropped_fixes(now, &key, dropped, effects);
        }
        let has_moved = outcome.lost_races > 0;
        for replay in outcome.replayed {
            self.take_replay(now, replay, has_moved, effects);
        }
        for decided in outcome.drafts {
            self.take_draft(now, decided, has_moved, effects);
        }
        if has_moved {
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
            self.check_documents(scan, effects);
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
            // The scan has refused the folder under settings that it no longer has.
            let target = self.targets.get(&key);
            self.ls_remote_wanted |=
                target.is_some_and(|it| matches!(it.folder, FolderState::Refused(_)));
        }
    }

    /// Handles a crashed job, which loses the local store. Planned writes are kept.
    pub(super) fn take_loss(&mut self, now: Now) {
        self.search = super::refused::Search::default();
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
        if let FolderState::Refused(issues) = &state
            && !state.waits_for_appliers()
        {
            effects.extend(reported(key, issues.clone()));
        }
        target.folder = state;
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

fn report_refused(target: &TargetKey, refusal: Refusal) -> Effect {
    Effect::Announce(Box::new(Occurrence::Refused {
        target: target.clone(),
        refusal,
    }))
}
