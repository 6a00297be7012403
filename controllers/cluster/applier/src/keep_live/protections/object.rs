//! The edits of one object, and what ends their protection. Its serialized form is a stored format.

use std::collections::BTreeSet;
use std::sync::Arc;

use applier_api::run::{Failure, Run, Status};
use model::keep_live::{EditedField, PendingEdit, Update, keep};
use model::{ApplierOwner, CommitId, FieldPath, GitBranchKey, Millis, ResourceId, ServedType, Uid};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use status_store::ledger::{ProposalEvent, ProposalState, Rollout};

use super::edit::{Commit, KeptWrite, Landed, Protection, Stage};
use super::{Change, History, Notice, Outcome, Review};

/// How long a reviewed write may take to reach the branch writer.
const UNSEEN_TIMEOUT: Millis = 30_000;
/// How long the next branch writer gets to report the edits of the journal or the watch history.
pub(super) const RECOVERY_TIMEOUT: Millis = 120_000;
/// How long after a fetch a run may still choose the revision before it.
pub(super) const SETTLE_TIME: Millis = 2_000;
/// Beyond this, the two oldest edits become one.
const MAX_EDITS: usize = 32;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Object {
    pub(super) served: Arc<ServedType>,
    pub(super) uid: Option<Uid>,
    pub(super) applier: Option<ApplierOwner>,
    /// Oldest first.
    pub(super) edits: Vec<Protection>,
    /// With the target's timeout, it gives the deadline.
    pub(super) first_kept_at: Option<Millis>,
    /// Set from the deadline until the applier has written.
    pub(super) is_expired: bool,
    pub(super) repair: Option<Repair>,
    #[serde(skip)]
    pub(super) notices: Vec<Notice>,
}

/// A run to request, because an ended protection has left a value that Git may not have.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) struct Repair {
    /// A release that was last upgraded before this time still has that value, and needs a forced upgrade.
    pub(super) stale_until: Option<Millis>,
}

impl Object {
    pub(super) fn new(served: Arc<ServedType>) -> Self {
        Self {
            served,
            uid: None,
            applier: None,
            edits: Vec::new(),
            first_kept_at: None,
            is_expired: false,
            repair: None,
            notices: Vec::new(),
        }
    }

    pub(super) fn is_protected(&self) -> bool {
        self.edits.iter().any(Protection::is_protected)
    }

    pub(super) fn is_unfinished(&self) -> bool {
        self.edits.iter().any(Protection::is_unfinished)
    }

    /// A HelmRelease names no commit, so only these edits can tell their rows that it has run with theirs.
    fn is_of_release(&self) -> bool {
        matches!(self.applier, Some(ApplierOwner::HelmRelease { .. }))
    }

    /// Whether its HelmRelease was asked to run with a commit, and has not been read since.
    pub(super) fn awaits_release(&self) -> bool {
        let mut landed = self.edits.iter().filter_map(Protection::landed);
        self.is_of_release() && landed.any(|it| it.confirmed_at.is_some() && it.rollout.is_none())
    }

    pub(super) fn note_applier(&mut self, mark: Option<ApplierOwner>) {
        let mark = mark.filter(|mark| !matches!(mark, ApplierOwner::Manager { .. }));
        self.applier = mark.or(self.applier.take());
    }

    /// Adds an edit, and returns whether it is protected.
    pub(super) fn note_review(&mut self, now: Millis, review: Review) -> bool {
        self.note_applier(review.applier);
        for field in &review.fields {
            let mut earlier = self.edits.iter().flat_map(|edit| &edit.fields);
            let last = earlier.rfind(|earlier| earlier.path.overlaps(&field.path));
            let is_last_stored = self.edits.last().is_some_and(|edit| !edit.is_reviewed());
            if is_last_stored && last.is_some_and(|last| last.is_interrupted_before(field)) {
                self.lose(&field.path);
            }
            for edit in &mut self.edits {
                edit.lost.retain(|lost| !lost.path.overlaps(&field.path));
                edit.is_reverted &= !edit.lost.is_empty();
            }
        }

        let until = now + UNSEEN_TIMEOUT;
        let edit = Protection {
            fields: review.fields,
            is_released: !review.is_protected || self.is_expired,
            ..Protection::new(now, review.old_version, Stage::Reviewed { until })
        };
        let is_protected = edit.is_protected();
        self.edits.push(edit);
        self.limit_edits();
        is_protected
    }

    pub(super) fn note_change(&mut self, now: Millis, change: Change) {
        self.uid = change.uid.or(self.uid.take());
        self.note_applier(change.applier);
        if change.operation == model::Operation::Delete {
            self.edits.iter_mut().for_each(|edit| edit.fields.clear());
        }
        let is_known = self.confirm(change.version);
        let is_own = |edit: &Protection| edit.version == change.version && !edit.is_reviewed();
        // A process without the records of edits finds only that Git has it already.
        let is_committed = |edit: &Protection| is_own(edit) && edit.commit().is_some();
        if !matches!(change.outcome, Outcome::Committed { .. })
            && self.edits.iter().any(is_committed)
        {
            return;
        }
        for field in &change.refused {
            self.end_field(field, is_own);
        }

        let Some(stage) = self.stage_after(now, change.outcome) else {
            self.is_expired &= is_known;
            return self.end(is_own);
        };

        if !is_known {
            let is_earlier = |edit: &&Protection| edit.version < change.version;
            let position = self.edits.iter().take_while(is_earlier).count();
            self.edits.insert(
                position,
                Protection::new(now, change.version, stage.clone()),
            );
        }
        for edit in self.edits.iter_mut().filter(|edit| is_own(edit)) {
            // The journal repeats a change whose commit is known.
            if edit.commit().is_none() || edit.commit() != stage.commit() {
                edit.stage = stage.clone();
            }
            edit.operation = Some(change.operation);
        }
        self.limit_edits();
    }

    /// Returns the stage of an edit with this outcome, or `None` if it has no commit to wait for.
    fn stage_after(&self, now: Millis, outcome: Outcome) -> Option<Stage> {
        match outcome {
            Outcome::Pending => Some(Stage::Pending { until: None }),
            Outcome::Interrupted => Some(Stage::Pending {
                until: Some(now + RECOVERY_TIMEOUT),
            }),
            Outcome::Committed {
                commit,
                values_file,
                proposal,
            } => {
                let commit = Commit {
                    id: commit,
                    values_file,
                };
                Some(match proposal {
                    Some(proposal) => Stage::Proposed(commit, proposal),
                    None => pushed(commit, false),
                })
            }
            // Only the pull request may have its value, as when a reverted fix is repeated.
            Outcome::Unchanged => {
                let mut stages = self.edits.iter().map(|edit| &edit.stage);
                stages
                    .rfind(|it| matches!(it, Stage::Proposed(..)))
                    .cloned()
            }
            Outcome::Refused | Outcome::Ignored => None,
        }
    }

    /// Finds the edits that a reported change has stored, and returns whether there are any.
    fn confirm(&mut self, version: u64) -> bool {
        let is_known = |edit: &Protection| edit.version == version && !edit.is_reviewed();
        if self.edits.iter().any(is_known) {
            return true;
        }

        // Of the writes that were reviewed before it, all but the last have lost a conflict or were rejected.
        let is_candidate = |edit: &Protection| edit.is_reviewed() && edit.version < version;
        let candidates = self.edits.iter_mut().filter(|edit| is_candidate(edit));
        if let Some(stored) = candidates.max_by_key(|edit| edit.version) {
            (stored.version, stored.stage) = (version, Stage::Pending { until: None });
        }
        self.edits.retain(|edit| !is_candidate(edit));
        self.edits.iter().any(is_known)
    }

    pub(super) fn note_proposal(&mut self, branch: &GitBranchKey, event: &ProposalEvent) {
        for edit in &mut self.edits {
            if let Stage::Proposed(commit, proposal) = &mut edit.stage {
                *proposal = proposal.clone().after(branch, event, &commit.id);
                if proposal.state == ProposalState::Merged {
                    edit.stage = pushed(commit.clone(), true);
                }
            }
        }

        let is_withdrawn = |edit: &Protection| matches!(&edit.stage, Stage::Proposed(_, proposal) if proposal.state == ProposalState::Withdrawn);
        // A reviewer has rejected it, so it does not wait for the applier's interval.
        if self
            .edits
            .iter()
            .any(|edit| is_withdrawn(edit) && edit.is_protected())
        {
            self.request_repair(None);
        }
        self.end(is_withdrawn);
    }

    /// Takes the history around a pushed or merged commit. Returns whether an edit has waited for it.
    pub(super) fn note_history(
        &mut self,
        now: Millis,
        history: &History,
        last_run: Option<&Run>,
    ) -> bool {
        let running = last_run.into_iter().flat_map(|run| &run.revisions);
        let lacking = history.earlier.iter().chain(running);
        let lacking =
            BTreeSet::from_iter(lacking.filter(|it| !history.later.contains(it)).cloned());

        let mut has_landed = false;
        for edit in &mut self.edits {
            if let Stage::Pushed {
                commit, is_merged, ..
            } = &edit.stage
                && commit.id == history.commit
            {
                edit.stage = Stage::Landed(Landed {
                    commit: commit.clone(),
                    at: now,
                    tip: history.tip.clone(),
                    lacking: lacking.clone(),
                    is_fetched: false,
                    confirmed_at: None,
                    is_reached: false,
                    is_finished: false,
                    later: (history.is_cut_off && last_run.is_none() && !is_merged)
                        .then(|| history.later.clone()),
                    rollout: None,
                });
                has_landed = true;
                // Nothing could tell when it is deployed.
                if self.applier.is_none() {
                    edit.fields.clear();
                }
            }
        }
        if let Some(run) = last_run.filter(|_| has_landed) {
            self.note_past_run(run, false);
        }
        has_landed
    }

    /// Returns what to store instead of an applier's update, and whether that keeps a value.
    pub(super) fn keep(
        &mut self,
        now: Millis,
        update: Update<'_>,
        revisions: &[CommitId],
    ) -> Option<(Value, bool)> {
        let mut protected = Vec::from_iter(self.edits.iter_mut().filter(|it| it.is_protected()));
        let pending = protected.iter().enumerate().map(|(position, edit)| {
            let previous = position
                .checked_sub(1)
                .map(|it| protected[it].deployable_commit());
            PendingEdit {
                fields: &edit.fields,
                replaces_git: previous
                    .is_none_or(|commit| commit.is_some() && commit != edit.commit()),
            }
        });
        let kept = keep(update, &Vec::from_iter(pending))?;

        for position in &kept.edits {
            let revisions = revisions.to_vec();
            protected[*position].kept = Some(KeptWrite { at: now, revisions });
            self.first_kept_at.get_or_insert(now);
        }
        kept.applied.iter().for_each(|field| self.lose(field));
        Some((kept.object, !kept.edits.is_empty()))
    }

    /// Ends the protection of the edits that a run has, before its first write.
    pub(super) fn note_start(&mut self, run: &Run) {
        for landed in self.edits.iter_mut().filter_map(Protection::landed_mut) {
            landed.note_first_run(run);
            landed.is_reached |= match landed.passes_parent_of(run) {
                true => landed.is_fetched,
                false => landed.may_be_in(&run.revisions),
            };
        }
    }

    /// The same for a run that has begun already, so that the protection may have hidden a rollback from it.
    fn note_past_run(&mut self, run: &Run, is_synced: bool) {
        let (mut needs_run, mut was_late) = (false, false);
        for edit in &mut self.edits {
            let was_protected = edit.is_protected();
            let Stage::Landed(landed) = &mut edit.stage else {
                continue;
            };
            landed.note_first_run(run);
            let names_commit = !run.revisions.is_empty() && !landed.passes_parent_of(run);
            if names_commit && landed.may_be_in(&run.revisions) {
                landed.is_reached = true;
                // With server-side diff, Argo CD is Synced because the field was kept.
                needs_run |= was_protected && (!is_synced || edit.kept.is_some());
                was_late |= was_protected
                    && edit
                        .kept
                        .as_ref()
                        .is_some_and(|kept| kept.revisions == run.revisions);
            }
        }
        if needs_run {
            self.request_repair(None);
        }
        self.notices
            .extend(was_late.then_some(Notice::RollbackDelayed));
    }

    /// Takes what a read that began at `read_at` has found. Returns the run to request: whether it is forced.
    pub(super) fn note_status(
        &mut self,
        id: &ResourceId,
        read_at: Millis,
        status: &Status,
    ) -> Option<bool> {
        self.note_past_run(&status.run, status.is_synced);

        let was_kept = |edit: &Protection| {
            edit.is_protected() && edit.kept_at().is_some_and(|at| at < read_at)
        };
        let has_failed = status.has_failed_on(id, &self.served.kind);
        if has_failed && self.edits.iter().any(was_kept) {
            self.release();
            self.notices.push(Notice::RunFailed);
        }
        if !status.is_idle {
            return None;
        }

        self.finish_deployed(read_at, status);
        self.note_release(read_at, status);
        let repair = self.repair.take()?;
        let is_stale = status
            .upgraded_at
            .zip(repair.stale_until)
            .is_some_and(|(upgraded, stale)| upgraded <= stale);
        // Flux repeats a failed upgrade only as often as the release says, by default never.
        let is_stalled = has_failed && matches!(status.failure, Some(Failure::Helm(_)));
        // After a rollback, a forced upgrade would deploy the failed one again.
        let is_forced = (is_stale && !status.is_rolled_back) || is_stalled;
        status.applies(id, &self.served.kind).then_some(is_forced)
    }

    /// Notes how an idle HelmRelease has run with each commit, also for an edit whose protection has ended.
    fn note_release(&mut self, read_at: Millis, status: &Status) {
        if !self.is_of_release() {
            return;
        }
        let rollout = match status.is_ready {
            true => Rollout::Done,
            false => Rollout::Failed,
        };
        for landed in self.edits.iter_mut().filter_map(Protection::landed_mut) {
            if landed.is_finished || landed.was_confirmed_before(read_at) {
                landed.rollout.get_or_insert(rollout);
            }
        }
    }

    /// Ends the edits that an idle applier has, or will have in its next run.
    fn finish_deployed(&mut self, read_at: Millis, status: &Status) {
        let (mut fields, mut stale_until) = (Vec::new(), None);
        let (mut needs_run, mut was_late) = (false, false);
        for edit in self.edits.iter_mut().filter(|edit| edit.is_unfinished()) {
            let Stage::Landed(landed) = &mut edit.stage else {
                continue;
            };
            let is_confirmed = landed.was_confirmed_before(read_at);
            // A release that has not been upgraded is checked once its run was requested, after the fetch.
            let is_checked_later = status.upgraded_at.is_some() && landed.confirmed_at.is_some();
            if !is_confirmed && (!landed.is_reached || is_checked_later) {
                continue;
            }
            let was_kept_since = edit.kept.as_ref().is_some_and(|kept| landed.at <= kept.at);
            needs_run |= was_kept_since && !landed.is_reached;
            (landed.is_reached, landed.is_finished) = (true, true);
            if is_confirmed {
                stale_until = stale_until.max(edit.kept_at().max(Some(edit.made_at)));
                was_late |= edit.kept.is_some();
                EditedField::join(&mut fields, edit.fields.clone());
            }
        }

        if needs_run {
            self.request_repair(None);
        }
        // An upgrade that lacks the edit would have been kept. So the commit has changed nothing: it was reverted.
        let is_stale = status.upgraded_at.is_some() && status.upgraded_at <= stale_until;
        if is_stale && !fields.iter().all(EditedField::is_undone) {
            self.request_repair(stale_until);
            self.notices
                .extend(was_late.then_some(Notice::RollbackDelayed));
        }
    }

    /// Compares the edits with the live object. Returns whether an unpushed one was replaced by a third value.
    pub(super) fn note_live(&mut self, live: &Value) -> bool {
        let version = live["metadata"]["resourceVersion"].as_str();
        let version = version.and_then(|it| it.parse().ok()).unwrap_or(u64::MAX);

        let mut changed = Vec::new();
        for (position, edit) in self.edits.iter().enumerate() {
            let later = &self.edits[position + 1..];
            let is_last = |field: &&EditedField| !later.iter().any(|it| it.overlaps(&field.path));
            if edit.version <= version && !edit.is_reviewed() {
                let fields = edit.fields.iter().filter(is_last);
                changed.extend(fields.filter(|it| !it.is_live_in(live)).cloned());
            }
        }
        changed.iter().for_each(|field| self.lose(&field.path));

        let lost = Vec::from_iter(self.edits.iter().flat_map(|edit| edit.lost.clone()));
        let is_live = |field: &EditedField| {
            let last = lost.iter().rfind(|other| other.path.overlaps(&field.path));
            field.is_live_in(live) || last.is_some_and(|last| last.is_live_in(live))
        };
        let (mut is_replaced, mut count) = (false, 0);
        for edit in &mut self.edits {
            // A rollback goes back to the value before this edit, or before an earlier one.
            count += edit.lost.len();
            let has_old_value = |field: &EditedField| {
                let mut same = lost[..count].iter().filter(|it| it.path == field.path);
                same.any(|other| other.is_reverted_in(live))
            };
            // Our own commit may have merged the edit with a colleague's.
            let is_reached = edit.is_reached();
            let is_reverted = edit
                .lost
                .iter()
                .any(|field| !is_live(field) && (!is_reached || has_old_value(field)));
            is_replaced |=
                is_reverted && edit.commit().is_none() && !edit.lost.iter().all(has_old_value);
            edit.is_reverted = is_reverted;
        }
        is_replaced
    }

    /// Lets time pass. Returns whether the deadline has just passed.
    pub(super) fn advance(&mut self, now: Millis, timeout: Millis) -> bool {
        self.end(|edit| edit.is_overdue(now));
        let is_of_release = self.is_of_release();
        self.edits.retain(|edit| !edit.is_over(now, is_of_release));

        let is_due = self.first_kept_at.is_some_and(|at| at + timeout <= now);
        let expires = is_due && timeout > 0 && self.is_protected();
        if is_due || timeout == 0 {
            self.release();
        }
        self.is_expired = (self.is_expired || expires) && self.is_unfinished();
        if !self.is_protected() && !self.is_expired {
            self.first_kept_at = None;
        }
        expires
    }

    /// Gives the unpushed edits the time to be reported again.
    pub(super) fn restore(&mut self, now: Millis) {
        for edit in &mut self.edits {
            match &mut edit.stage {
                Stage::Reviewed { until } => *until = now + RECOVERY_TIMEOUT,
                Stage::Pending { until } => *until = Some(now + RECOVERY_TIMEOUT),
                Stage::Proposed(..) | Stage::Pushed { .. } | Stage::Landed(_) => {}
            }
        }
    }

    /// Lets the applier revert every edit. Git has those that have landed, so they need no run.
    fn release(&mut self) {
        let protected = self.edits.iter().filter(|edit| edit.is_protected());
        let unlanded = protected.filter(|edit| edit.landed().is_none());
        if let Some(kept_at) = unlanded.filter_map(Protection::kept_at).max() {
            self.request_repair(Some(kept_at));
        }
        self.edits
            .iter_mut()
            .for_each(|edit| edit.is_released = true);
    }

    /// Removes edits that get no commit. A later edit of the same field then stands against the value that Git has.
    fn end(&mut self, is_ended: impl Fn(&Protection) -> bool) {
        while let Some(position) = self.edits.iter().position(&is_ended) {
            self.end_at(position);
        }
    }

    fn end_at(&mut self, position: usize) {
        let edit = self.edits.remove(position);
        let kept = edit.kept.clone().filter(|_| edit.is_protected());
        let was_stored = !edit.is_reviewed();

        let mut left = Vec::new();
        for field in edit.fields.into_iter().rev() {
            let mut later = self.edits[position..].iter_mut();
            match later.find(|it| was_stored && it.overlaps(&field.path)) {
                Some(heir) => {
                    heir.fields.insert(0, field);
                    heir.kept = heir.kept.take().or(kept.clone());
                }
                None => left.insert(0, field),
            }
        }
        let mut joined = Vec::new();
        EditedField::join(&mut joined, left);
        if let Some(kept) = kept.filter(|_| !joined.iter().all(EditedField::is_undone)) {
            self.request_repair(Some(kept.at));
        }
    }

    /// Ends the protection of one field of an edit, whose other fields get a commit.
    fn end_field(&mut self, field: &FieldPath, is_own: impl Fn(&Protection) -> bool) {
        let Some(position) = self.edits.iter().position(is_own) else {
            return;
        };
        let edit = &mut self.edits[position];
        let fields = Vec::from_iter(edit.fields.extract_if(.., |it| it.path.overlaps(field)));
        let refused = Protection {
            fields,
            ..edit.clone()
        };
        self.edits.insert(position + 1, refused);
        self.end_at(position + 1);
    }

    fn lose(&mut self, field: &FieldPath) {
        self.edits.iter_mut().for_each(|edit| edit.lose(field));
        self.is_expired = false;
    }

    fn request_repair(&mut self, stale_until: Option<Millis>) {
        let repair = self.repair.get_or_insert(Repair { stale_until });
        repair.stale_until = repair.stale_until.max(stale_until);
    }

    fn limit_edits(&mut self) {
        if self.edits.len() > MAX_EDITS {
            let oldest = self.edits.remove(0);
            let next = &mut self.edits[0];
            if oldest.is_protected() {
                let later = std::mem::replace(&mut next.fields, oldest.fields);
                EditedField::join(&mut next.fields, later);
                next.kept = next.kept.take().or(oldest.kept);
            }
        }
    }
}

fn pushed(commit: Commit, is_merged: bool) -> Stage {
    Stage::Pushed {
        commit,
        is_merged,
        is_being_read: false,
    }
}
