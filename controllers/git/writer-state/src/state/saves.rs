//! The saves of a branch, from their registration to their outcome.
//!
//! A save is in exactly one place: recovered, waiting, attached to the open window, writing, or finished.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use model::{Author, Millis, Now, RefusalCode, TargetKey, Uid};
use status_store::FolderState;

use super::{BranchState, Draft, DraftKind, OpenWindow, PendingWrite, WriteId};
use crate::cycle::CycleOutcome;
use crate::effect::Effect;
use crate::journal::{DeliveryNumber, Numbers, Sent, Settlement};
use crate::save::{
    AcceptedSave, SUSPENDED, Save, SaveOutcome, SaveResult, SaveStatus, SaveStatuses, SaveWrite,
    describe_refusals,
};

/// How long a save waits for its author's removal in a shared folder to be told from an applier's.
const PARKED_WAIT: Millis = 30_000;
const PARKED_RECHECK: Millis = 250;
const STILL_PARKED: &str = "a removal is still waiting for the folder's applier to finish or to be read; it is written afterwards";
/// How long an outcome that nobody collects is kept, and how long a recovered save waits for its target.
const RETENTION: Millis = 3_600_000;

const UNKNOWN_FATE: &str = "the branch writer stopped before it confirmed the push and left no record of this save; \
                            check the Git log, and create a new request if the commit is missing";
const TARGET_GONE: &str =
    "the GitTarget is no longer mirrored; fix what its conditions report and create a new request";
const BRANCH_GIVEN_UP: &str = "the GitBranch released its branch before the save was pushed";

/// The saves of a branch.
#[derive(Debug, Clone, Default)]
pub(super) struct Saves {
    /// Left by a previous writer and waiting for their targets, in order.
    recovered: Vec<AcceptedSave>,
    recovered_until: Millis,
    waiting: Vec<Waiting>,
    attached: Option<Attached>,
    writing: BTreeMap<WriteId, SaveWrite>,
    finished: BTreeMap<Uid, Finished>,
}

#[derive(Debug, Clone)]
struct Waiting {
    accepted: AcceptedSave,
    until: Millis,
    saw_other_author: bool,
}

#[derive(Debug, Clone)]
struct Attached {
    accepted: AcceptedSave,
    at: Millis,
}

#[derive(Debug, Clone)]
struct Finished {
    outcome: SaveOutcome,
    /// Its journal entry, kept for a pushed save until the outcome has been reported.
    unsettled: Option<DeliveryNumber>,
    forget_at: Millis,
}

/// The recovered saves of one target while its journal entries are replayed.
pub(super) struct SaveReplay {
    saves: VecDeque<AcceptedSave>,
    /// The saves that were waiting before. The replay runs on the journal's clock, which would expire them.
    set_aside: Vec<Waiting>,
}

impl SaveReplay {
    /// Returns the first number from `number` on that is not a save's.
    pub(super) fn skip_saves(&self, mut number: DeliveryNumber) -> DeliveryNumber {
        for accepted in &self.saves {
            if accepted.number == number {
                number = number.next();
            }
        }
        number
    }
}

impl Saves {
    pub(super) fn recover(&mut self, now: Now, saves: Vec<AcceptedSave>) {
        self.recovered = saves;
        self.recovered_until = now.monotonic.saturating_add(RETENTION);
    }

    pub(super) fn holds_window(&self) -> bool {
        self.attached.is_some()
    }

    /// Returns whether a save is waiting for a window or collecting one.
    pub(super) fn is_collecting(&self) -> bool {
        self.attached.is_some() || !self.waiting.is_empty()
    }

    pub(super) fn writes(&self) -> Vec<SaveWrite> {
        self.writing.values().cloned().collect()
    }

    pub(super) fn next_deadline(&self) -> Option<Millis> {
        let waiting = self.waiting.iter().map(|waiting| waiting.until);
        let finished = self.finished.values().map(|finished| finished.forget_at);
        let recovered = (!self.recovered.is_empty()).then_some(self.recovered_until);
        waiting.chain(finished).chain(recovered).min()
    }

    /// Moves the attached save on to the draft that its window has become.
    pub(super) fn window_closed(&mut self, write: WriteId) {
        if let Some(attached) = self.attached.take() {
            self.start_writing(write, attached.accepted, true);
        }
    }

    /// Fails the saves of a target whose writes match. They are finished at the end of the step.
    pub(super) fn fail_writes(
        &mut self,
        target: &TargetKey,
        matches: impl Fn(WriteId) -> bool,
        cause: &str,
    ) {
        for save in self.writing.values_mut() {
            if save.accepted.save.target == *target && matches(save.write) {
                save.failure = Some(cause.to_owned());
            }
        }
    }

    pub(super) fn note_refusals(&mut self, cycle: &CycleOutcome) {
        for save in self.writing.values_mut() {
            save.note_refusals(cycle);
        }
    }

    fn start_writing(
        &mut self,
        write: WriteId,
        accepted: AcceptedSave,
        had_window: bool,
    ) -> &mut SaveWrite {
        let save = SaveWrite {
            write,
            accepted,
            had_window,
            saw_other_author: false,
            failure: None,
        };
        self.writing.entry(write).insert_entry(save).into_mut()
    }

    fn unfinished(&self) -> impl Iterator<Item = &AcceptedSave> {
        (self.recovered.iter())
            .chain(self.waiting.iter().map(|waiting| &waiting.accepted))
            .chain(self.attached.iter().map(|attached| &attached.accepted))
            .chain(self.writing.values().map(|save| &save.accepted))
    }

    /// Removes an unfinished save from wherever it is.
    fn take(&mut self, uid: &Uid) -> Option<AcceptedSave> {
        let is_it = |accepted: &AcceptedSave| accepted.save.uid == *uid;
        let found = self.unfinished().find(|one| is_it(one)).cloned()?;
        self.recovered.retain(|one| *one != found);
        self.waiting.retain(|one| !is_it(&one.accepted));
        self.attached.take_if(|one| is_it(&one.accepted));
        self.writing.retain(|_, one| !is_it(&one.accepted));
        Some(found)
    }
}

/// Authors match by username. A save that names nobody matches a window that names nobody.
fn is_by(save: &Save, author: &Author) -> bool {
    fn username(author: &Author) -> Option<&str> {
        match author {
            Author::Actor(identity) => Some(&identity.username),
            Author::Operator | Author::Unresolved => None,
        }
    }
    username(&save.author) == username(author)
}

impl BranchState {
    /// Returns the status of every save.
    pub fn save_statuses(&self) -> SaveStatuses {
        let saves = &self.saves;
        let cause = self.retry.as_ref().map(|retry| &retry.message);
        let pushing = || SaveStatus::WaitingForPush {
            cause: cause.cloned(),
        };
        let uid = |accepted: &AcceptedSave| accepted.save.uid.clone();
        let mut all = SaveStatuses::new();
        all.extend(saves.recovered.iter().map(|one| (uid(one), pushing())));
        for one in &saves.waiting {
            all.insert(uid(&one.accepted), SaveStatus::WaitingForWindow);
        }
        if let Some(one) = &saves.attached {
            all.insert(uid(&one.accepted), SaveStatus::CollectingWindow);
        }
        for one in saves.writing.values() {
            all.insert(uid(&one.accepted), pushing());
        }
        for (uid, one) in &saves.finished {
            all.insert(uid.clone(), SaveStatus::Finished(one.outcome.clone()));
        }
        all
    }

    /// Returns when the open window closes: by the timers of its save if it has one, else by its target's.
    pub(crate) fn window_closes_at(&self, window: &OpenWindow) -> Millis {
        let Some(attached) = &self.saves.attached else {
            return window.closes_at();
        };
        let timers = attached.accepted.save.window;
        let quiet_since = window.last_change_at().max(attached.at);
        let idle = timers.idle_timeout.unwrap_or(Millis::MAX);
        let cutoff = attached.at.saturating_add(timers.max_duration);
        cutoff.min(quiet_since.saturating_add(idle))
    }

    pub(super) fn take_save(&mut self, now: Now, accepted: AcceptedSave) {
        let save = Arc::clone(&accepted.save);
        // A recovered entry with a higher number is a repetition of this one.
        let is_earlier =
            |one: &AcceptedSave| one.save.uid == save.uid && one.number < accepted.number;
        if self.saves.finished.contains_key(&save.uid) || self.saves.unfinished().any(is_earlier) {
            return self.settle(Numbers::one(accepted.number), Settlement::Unneeded);
        }
        if save.resume_only {
            return self.fail_save(now, &accepted, UNKNOWN_FATE);
        }
        let competes = |other: &AcceptedSave| {
            other.save.target == save.target && is_by(&save, &other.save.author)
        };
        let is_waiting = self.saves.waiting.iter().any(|one| competes(&one.accepted));
        let attached = self.saves.attached.as_ref();
        let is_collecting = attached.is_some_and(|one| competes(&one.accepted));
        if is_waiting || (is_collecting && !save.window.next) {
            return self.finish_without_commit(now, &accepted, SaveResult::SaveInProgress);
        }
        let is_own =
            |window: &OpenWindow| window.is_for(&save.target) && is_by(&save, window.author());
        if save.window.next && self.window.as_ref().is_some_and(is_own) {
            self.close_window(now);
        }
        self.saves.waiting.push(Waiting {
            accepted,
            until: now.monotonic.saturating_add(save.window.attach_timeout),
            saw_other_author: false,
        });
        self.attach_save(now);
    }

    /// Attaches the waiting save of the open window's author, if there is one.
    pub(super) fn attach_save(&mut self, now: Now) {
        let Some(window) = &self.window else {
            return;
        };
        if self
            .parked_since(window.target(), |author| author == window.author())
            .is_some()
        {
            return;
        }
        let saves = &mut self.saves;
        let mut own = None;
        for (index, waiting) in saves.waiting.iter_mut().enumerate() {
            let save = &waiting.accepted.save;
            match (window.is_for(&save.target), is_by(save, window.author())) {
                (true, true) => own = Some(index),
                (true, false) => waiting.saw_other_author = true,
                (false, _) => {}
            }
        }
        if let Some(index) = own.filter(|_| saves.attached.is_none()) {
            saves.attached = Some(Attached {
                accepted: saves.waiting.remove(index).accepted,
                at: now.monotonic,
            });
        }
    }

    /// Ends the saves whose wait for a window has run out.
    pub(super) fn expire_waiting_saves(&mut self, now: Now) {
        let is_due = |waiting: &mut Waiting| waiting.until <= now.monotonic;
        let expired: Vec<_> = self.saves.waiting.extract_if(.., is_due).collect();
        for mut waiting in expired {
            let save = &waiting.accepted.save;
            let parked = self.parked_since(&save.target, |author| is_by(save, author));
            if parked.is_some_and(|since| now.monotonic < since + PARKED_WAIT) {
                waiting.until = now.monotonic + PARKED_RECHECK;
                self.saves.waiting.push(waiting);
                continue;
            }
            let accepted = waiting.accepted;
            let has_unpushed_writes = self.writes.has_target(&accepted.save.target);
            if parked.is_some() {
                self.fail_save(now, &accepted, STILL_PARKED);
            } else if waiting.saw_other_author && has_unpushed_writes {
                self.wait_for_earlier_pushes(accepted, true);
            } else if waiting.saw_other_author {
                self.finish_without_commit(now, &accepted, SaveResult::WindowMismatch);
            } else if let Some(cause) = self.why_unwritable(&accepted.save.target) {
                self.fail_save(now, &accepted, &cause);
            } else if accepted.save.commit_empty {
                self.draft_empty_commit(now, accepted);
            } else if has_unpushed_writes {
                self.wait_for_earlier_pushes(accepted, false);
            } else {
                self.finish_without_commit(now, &accepted, SaveResult::NoWindow);
            }
        }
    }

    /// Delays "nothing to commit" until the earlier writes are pushed, since one of them may have the author's edits.
    fn wait_for_earlier_pushes(&mut self, accepted: AcceptedSave, saw_other_author: bool) {
        let behind = self.writes.new_id();
        self.saves
            .start_writing(behind, accepted, false)
            .saw_other_author = saw_other_author;
    }

    /// Returns why the target's edits do not reach Git, which a "nothing to commit" result would hide.
    fn why_unwritable(&self, key: &TargetKey) -> Option<String> {
        let Some(target) = self.targets.get(key) else {
            return Some(TARGET_GONE.to_owned());
        };
        if target.config.suspended {
            return Some(SUSPENDED.to_owned());
        }
        if let FolderState::Refused(issues) = &target.folder {
            return describe_refusals(issues);
        }
        let refusals = target.refused.values().map(|(refusal, _)| refusal);
        describe_refusals(refusals.filter(|one| one.code == RefusalCode::RenderDoesNotMatchLive))
    }

    fn draft_empty_commit(&mut self, now: Now, accepted: AcceptedSave) {
        let Some(target) = self.targets.config(&accepted.save.target) else {
            return self.fail_save(now, &accepted, TARGET_GONE);
        };
        let id = self.writes.new_id();
        self.writes.drafts.push_back(Arc::new(Draft {
            id,
            target,
            closed_at: now,
            kind: DraftKind::Window {
                author: accepted.save.author.clone(),
                entries: Vec::new(),
            },
            numbers: Numbers::default(),
            base: None,
            bytes: self.settings.item_charge,
        }));
        self.saves.start_writing(id, accepted, false);
    }

    /// Finishes the save of a write that is on the remote.
    pub(super) fn save_published(&mut self, now: Now, write: &PendingWrite) {
        if let Some(save) = self.saves.writing.remove(&write.id) {
            self.finish_save(now, &save.accepted, save.outcome(Some(write)));
        }
    }

    /// Finishes the saves of a previous writer's push that has turned out to be on the remote.
    pub(super) fn saves_landed(&mut self, now: Now, sent: &Sent) {
        for landed in &sent.saves {
            // A write without changes has no numbers by which recovery would drop it.
            let writing = self.saves.writing.values();
            let mut empty = writing.filter(|save| !save.had_window);
            if let Some(save) = empty.find(|save| save.accepted.save.uid == landed.uid) {
                self.writes.drafts.retain(|draft| draft.id != save.write);
                self.writes.pending.retain(|write| write.id != save.write);
            }
            if let Some(accepted) = self.saves.take(&landed.uid) {
                self.finish_save(now, &accepted, landed.outcome.clone());
            }
        }
    }

    /// Finishes the saves whose write came to no commit, and drops what has been kept long enough.
    pub(super) fn tidy_saves(&mut self, now: Now) {
        let (drafts, pending) = (&self.writes.drafts, &self.writes.pending);
        let is_over = |id: &WriteId, save: &mut SaveWrite| {
            let is_queued = drafts.binary_search_by_key(id, |draft| draft.id).is_ok()
                || pending.binary_search_by_key(id, |write| write.id).is_ok();
            // What the window matched may be in an earlier commit that is not pushed yet.
            let follows_unpushed = pending.front().is_some_and(|write| write.id < *id)
                || drafts.front().is_some_and(|draft| draft.id < *id);
            !is_queued && (save.failure.is_some() || !follows_unpushed)
        };
        let over: Vec<_> = self.saves.writing.extract_if(.., is_over).collect();
        for (_, mut save) in over {
            if !save.had_window && save.failure.is_none() {
                save.failure = self.why_unwritable(&save.accepted.save.target);
            }
            self.finish_save(now, &save.accepted, save.outcome(None));
        }
        if self.saves.recovered_until <= now.monotonic && !self.recovery.is_unresolved() {
            for accepted in std::mem::take(&mut self.saves.recovered) {
                self.fail_save(now, &accepted, TARGET_GONE);
            }
        } else if self.saves.recovered_until <= now.monotonic {
            self.saves.recovered_until = now.monotonic.saturating_add(RETENTION);
        }
        let finished = self.saves.finished.iter();
        let old = finished.filter(|(_, finished)| finished.forget_at <= now.monotonic);
        for uid in old.map(|(uid, _)| uid.clone()).collect::<Vec<_>>() {
            self.forget_save(&uid);
        }
    }

    /// Drops a finished save whose outcome has been reported.
    pub(super) fn forget_save(&mut self, uid: &Uid) {
        let finished = self.saves.finished.remove(uid);
        if let Some(number) = finished.and_then(|finished| finished.unsettled) {
            self.settle(Numbers::one(number), Settlement::Published);
        }
    }

    /// Fails the remaining saves when the branch is released. On a mere shutdown, the journal keeps them for the next
    /// process.
    pub(super) fn give_up_saves(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let cause = match &self.retry {
            Some(retry) => format!("{BRANCH_GIVEN_UP}: {}", retry.message),
            None => BRANCH_GIVEN_UP.to_owned(),
        };
        let unfinished = self.saves.unfinished().map(|one| one.save.uid.clone());
        for uid in unfinished.collect::<Vec<_>>() {
            if let Some(accepted) = self.saves.take(&uid) {
                self.fail_save(now, &accepted, &cause);
            }
        }
        if !self.settled.is_empty() {
            effects.push(Effect::Settle(std::mem::take(&mut self.settled)));
        }
    }

    pub(super) fn has_recovered_saves(&self, target: &TargetKey) -> bool {
        let mut recovered = self.saves.recovered.iter();
        recovered.any(|accepted| accepted.save.target == *target)
    }

    /// Begins to replay a target's recovered saves between its recovered changes, so that each save finds the window
    /// that it had.
    pub(super) fn begin_save_replay(&mut self, target: &TargetKey) -> SaveReplay {
        let is_here = |accepted: &mut AcceptedSave| accepted.save.target == *target;
        SaveReplay {
            saves: self.saves.recovered.extract_if(.., is_here).collect(),
            set_aside: std::mem::take(&mut self.saves.waiting),
        }
    }

    /// Replays the saves that were accepted before `number`.
    pub(super) fn replay_saves(
        &mut self,
        now: Now,
        replay: &mut SaveReplay,
        number: DeliveryNumber,
    ) {
        while let Some(accepted) = replay.saves.pop_front_if(|save| save.number < number) {
            let then = Now {
                monotonic: accepted.arrived,
                ..now
            };
            self.close_window_if_due(then);
            self.take_save(then, accepted);
        }
    }

    /// Replays the remaining saves, and moves those that still wait from the journal's clock to the monotonic one.
    pub(super) fn end_save_replay(&mut self, now: Now, mut replay: SaveReplay) {
        self.replay_saves(now, &mut replay, DeliveryNumber(u64::MAX));
        for waiting in &mut self.saves.waiting {
            let left = waiting.until.saturating_sub(now.wall);
            let left = left.min(waiting.accepted.save.window.attach_timeout);
            waiting.until = now.monotonic.saturating_add(left);
        }
        self.saves.waiting.append(&mut replay.set_aside);
    }

    fn fail_save(&mut self, now: Now, accepted: &AcceptedSave, cause: &str) {
        self.finish_without_commit(now, accepted, SaveResult::Failed(cause.to_owned()));
    }

    fn finish_without_commit(&mut self, now: Now, accepted: &AcceptedSave, result: SaveResult) {
        let commit = None;
        self.finish_save(now, accepted, SaveOutcome { result, commit });
    }

    fn finish_save(&mut self, now: Now, accepted: &AcceptedSave, outcome: SaveOutcome) {
        let unsettled = outcome.commit.is_some().then_some(accepted.number);
        if unsettled.is_none() {
            self.settle(Numbers::one(accepted.number), Settlement::Unneeded);
        }
        let finished = Finished {
            outcome,
            unsettled,
            forget_at: now.monotonic.saturating_add(RETENTION),
        };
        self.saves
            .finished
            .insert(accepted.save.uid.clone(), finished);
    }
}
