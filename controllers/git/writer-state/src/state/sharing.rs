//! Carries out the decisions of [`applies`](super::applies) about shared folders.

use std::ops::RangeInclusive;

use model::{Change, CommitId, Now, TargetKey, Writer};
use status_store::{IntakeState, Unwritten};

use super::applies::{BranchFacts, Classified, Decision, Released, Requests};
use super::changes::Outcome;
use super::unwritten::entries;
use super::{BranchState, CycleState, WriteId};
use crate::effect::Occurrence;
use crate::journal::Numbers;
use crate::message::{Accepted, TargetConfig};

impl BranchState {
    /// Does whatever has become possible. Called at the end of every step.
    pub(super) fn advance_applies(&mut self, now: Now) {
        if self.applies.is_empty() {
            return;
        }
        self.postpone_open_edits();
        self.applies.forget_unused(now);
        self.release_parked(now, None);
        for claim in self.applies.claims() {
            let requests =
                self.applies
                    .start_flush_if_due(&claim, &self.facts(), &self.targets, &self.writes);
            self.carry_out(now, requests);
            self.applies
                .end_flush_if_done(&claim, &self.facts(), &self.targets, &self.writes);
        }
        let requests = self
            .applies
            .advance_bases(&self.facts(), &self.targets, &self.writes);
        self.carry_out(now, requests);
    }

    /// Follows a target's new settings. Called before they take effect.
    pub(super) fn coordinate(&mut self, now: Now, config: &TargetConfig) {
        let before = self.targets.get(&config.key);
        let before = before.and_then(|before| before.config.coordination.as_ref());
        let coordination = config.coordination.as_ref();
        if before.map(|it| &it.claim) != coordination.map(|it| &it.claim) {
            self.end_coordination(now, &config.key);
        }
        if let Some(coordination) = coordination {
            self.applies
                .configure_target(self.step_time.monotonic, config, coordination);
        }
    }

    /// Takes a target from its applier, while the target is still configured.
    pub(super) fn end_coordination(&mut self, now: Now, target: &TargetKey) {
        self.release_parked(now, Some(target));
        self.applies.remove_target(self.step_time.monotonic, target);
        self.ledger.stop_awaiting_all(Some(target));
        self.ledger.drop_placeholders(target);
    }

    /// Takes the changes and snapshots that have stopped waiting, and all those of a `leaving` target.
    pub(super) fn release_parked(&mut self, now: Now, leaving: Option<&TargetKey>) {
        self.mark_late_parked();
        let (step, is_stopping) = (self.step_time.monotonic, self.is_stopping());
        for released in self.applies.release_parked(step, leaving, is_stopping) {
            match released {
                Released::Change(change) => {
                    // The journal does not show whether an apply overwrote the object between two of its changes.
                    if change.is_recovered {
                        self.close_window_of(now, &change.accepted.delivery);
                    }
                    self.take_classified(now, change);
                }
                Released::Snapshot {
                    snapshot,
                    is_overdue,
                } => {
                    if is_overdue {
                        self.applies.note_overdue(&snapshot);
                    }
                    self.queue_snapshot(now, snapshot);
                }
            }
            self.attach_save(now);
        }
    }

    pub(super) fn take_classified(&mut self, now: Now, change: Classified) {
        let delivery = &change.accepted.delivery;
        let paused = self.applies.paused_fields(&delivery.target);
        if paused.map_or(delivery.writer == Writer::Paused, |paused| {
            paused.note_change(delivery)
        }) {
            return self.take_paused(now, &change);
        }
        let (key, id) = (&delivery.target, delivery.object_id());
        let decision = self.applies.decide(self.step_time.monotonic, &change);
        if change.is_overtaken
            && let Some(target) = self.targets.get_mut(key)
        {
            target.request_snapshot_of(id);
        }

        // A removal that is withheld may be a person's, and gets its own report.
        let is_by_person = matches!(decision, Decision::Write) || change.withheld.is_some();
        self.changes
            .note_writer(change.accepted.number, is_by_person);

        match decision {
            Decision::Write => return self.take_edit(now, change),
            Decision::Withhold { is_overwrite } => {
                if let (Change::Upsert { .. }, Some(target)) =
                    (&delivery.change, self.targets.get_mut(key))
                {
                    target.forget_retained(now, std::slice::from_ref(id));
                }
                if is_overwrite {
                    self.note_overwrite(now, delivery);
                }
            }
            Decision::Ignore => {}
        }
        let unreported = super::persons::outcome_of_withheld(&change);
        let mut withheld = change
            .withheld
            .map(|cause| entries::withheld_removal(now, delivery, &cause));
        let is_overwrite = matches!(decision, Decision::Withhold { is_overwrite: true });
        if delivery.writer == Writer::UnknownMigration
            && !delivery.author.is_argo_cd()
            && (change.differs_from_tip || is_overwrite)
        {
            let entry = withheld.insert(entries::withheld_revert(now, delivery));
            // The entry ends with the next apply. The Event stays.
            self.applies.announce(Occurrence::Refused {
                target: key.clone(),
                refusal: entry.refusal.clone(),
            });
        }
        let outcome = withheld
            .as_ref()
            .map_or(unreported, |it| Outcome::refused(&it.refusal));
        let prune = self.targets.config(key).map(|it| it.prune);
        let is_kept = |it: &Unwritten| it.is_deletion && prune == Some(manifests::PruneMode::Never);
        if let Some(entry) = withheld.filter(|it| !is_kept(it)) {
            self.add_note_of(&change.accepted, entry);
        }
        self.settle_unwritten(&change.accepted, &outcome);
    }

    /// Returns the resourceVersion of a change that has no outcome yet, once the ledger has its entry.
    pub(super) fn recorded_version(&mut self, change: &Accepted) -> Option<RangeInclusive<u64>> {
        self.record_reports();
        let mut versions = self.changes.versions(&Numbers::one(change.number));
        versions.remove(change.delivery.object_id())
    }

    /// Adds the note of a change that is about to get its outcome without a plan.
    pub(super) fn add_note_of(&mut self, change: &Accepted, note: Unwritten) {
        let (delivery, version) = (&change.delivery, self.recorded_version(change));
        match (self.targets.get_mut(&delivery.target), version) {
            (Some(target), Some(version)) => {
                target.add_note_of(&mut self.ledger, (delivery, &version), note);
            }
            (Some(target), None) => target.add_note(note),
            (None, _) => {}
        }
    }

    /// Writes a change that is not the applier's, or reports that its writer is not known to be an editor.
    fn take_edit(&mut self, now: Now, mut change: Classified) {
        if let Some(config) = self.targets.config(&change.accepted.delivery.target) {
            self.applies
                .disown_copy(&config, &mut change.accepted.delivery);
            self.applies
                .note_unlisted(&config, &mut change.accepted.delivery);
        }
        self.recall_pause(&mut change);
        let delivery = change.accepted.delivery.clone();
        if let Some(target) = self.targets.get_mut(&delivery.target)
            && let Some(refusal) = target.refusal_of_writer(&delivery)
        {
            let outcome = Outcome::refused(&refusal);
            // One Event stands for all writes, so that a busy controller causes no flood. It stays when the entry ends.
            let has_reason = |known: &Unwritten| known.refusal.code == refusal.code;
            let was_reported = target.record.has(delivery.object_id(), has_reason);
            // The comparison that follows each change lists information, and finds out whether it is more than that.
            let note = target.note_for_unlisted(now, &delivery, refusal.clone());
            if let Some(note) = note.filter(|_| !refusal.code.is_information()) {
                self.add_note_of(&change.accepted, note);
                if !was_reported {
                    let target = delivery.target.clone();
                    self.applies
                        .announce(Occurrence::Refused { target, refusal });
                }
            }
            self.close_window_of(now, &delivery);
            return self.settle_unwritten(&change.accepted, &outcome);
        }
        if self.write_change(now, change.accepted) {
            // The window that took the change gets this number or a later one, and a flush closes it first.
            let is_open = self.windows.iter().any(|window| window.contains(&delivery));
            let write = WriteId(self.writes.next_id().0 - u64::from(!is_open));
            self.await_edit(&delivery, change.is_recovered, write);
        }
    }

    pub(super) fn carry_out(&mut self, now: Now, requests: Requests) {
        if requests.close_window {
            let expected = self.writes.next_id().0 + self.windows.len() as u64;
            self.close_windows(now);
            debug_assert_eq!(self.writes.next_id().0, expected, "a flush predicts this");
        }
        self.ls_remote_wanted |= requests.ls_remote;
        for (target, apply) in requests.applies {
            if let Some(target) = self.targets.get_mut(&target) {
                target.note_apply(self.step_time.monotonic, &apply);
            }
        }
        for (target, collection, writable) in requests.resyncs {
            self.targets
                .request_snapshots(&target, [collection], &writable);
        }
        for (target, id) in requests.newly_covered {
            if let Some(target) = self.targets.get_mut(&target) {
                target.request_write_of(&id);
            }
        }
    }

    pub(super) fn facts(&self) -> BranchFacts {
        BranchFacts {
            now: self.step_time,
            tip: self.tip().cloned(),
            proved_at: self.base.as_ref().map(|base| base.proved_at.monotonic),
            failing_since: self.retry.as_ref().map(|retry| retry.since.monotonic),
            is_proposed: self.parent.is_some(),
            open_windows: self.windows.len() as u64,
            is_intake_open: self.intake == IntakeState::Open,
            is_cycle_running: self.cycle == CycleState::Runs,
            is_save_collecting: self.saves.is_collecting(),
            is_winding_down: self.is_winding_down(),
        }
    }

    /// Returns the tip that appliers are expected to follow.
    pub(super) fn tip(&self) -> Option<&CommitId> {
        self.parent.as_ref().or(self.base.as_ref()?.commit.as_ref())
    }
}
