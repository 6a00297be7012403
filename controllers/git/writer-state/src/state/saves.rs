//! The saves of a branch, from their registration to their outcome.
//!
//! A save is in exactly one place: recovered, waiting, attached to an open window, writing, or finished. A method
//! that ends saves returns the journal entries that the branch must settle.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use model::{Author, Millis, Now, RefusalCode, TargetKey, Uid};
use status_store::{FolderState, UnwrittenKind};

use super::{
    Draft, DraftKind, OpenWindow, PendingWrite, TargetState, Targets, WriteId, WriteQueue,
};
use crate::cycle::CycleOutcome;
use crate::journal::{DeliveryNumber, Numbers, Sent, Settled, Settlement};
use crate::save::{
    AcceptedSave, SUSPENDED, Save, SaveOutcome, SaveResult, SaveStatus, SaveStatuses, SaveWrite,
    describe_refusals,
};

/// How much longer a save waits for the folder's applier: to be read, or to be ruled out as the cause of a removal.
const APPLIER_WAIT: Millis = 30_000;
const APPLIER_RECHECK: Millis = 250;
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
    attached: Vec<Attached>,
    writing: BTreeMap<WriteId, SaveWrite>,
    finished: BTreeMap<Uid, Finished>,
}

#[derive(Debug, Clone)]
struct Waiting {
    accepted: AcceptedSave,
    until: Millis,
    saw_other_author: bool,
    /// Whether it first waits for [`Saves::resume`]. Until then it takes no window, and its time does not run.
    is_held: bool,
}

#[derive(Debug, Clone)]
struct Attached {
    accepted: AcceptedSave,
    /// The change that opened its window.
    window: DeliveryNumber,
    at: Millis,
}

#[derive(Debug, Clone)]
struct Finished {
    outcome: SaveOutcome,
    /// Its journal entry, kept for a pushed save until the outcome has been reported.
    unsettled: Option<DeliveryNumber>,
    forget_at: Millis,
}

/// The result of registering a save.
#[must_use]
pub(super) enum Registration {
    /// It repeats a known save, or has ended at once.
    Ended(Option<Settled>),
    /// It waits for a window. If it asks for the next one, its author's open window must be closed first.
    Waiting,
}

/// The recovered saves of one target while its journal entries are replayed.
pub(super) struct SaveReplay {
    saves: VecDeque<AcceptedSave>,
    /// The saves that were waiting before. The replay runs on the journal's clock, which would expire them.
    set_aside: Vec<Waiting>,
}

impl SaveReplay {
    /// Removes the next save, if it was accepted before `number`.
    pub(super) fn pop_before(&mut self, number: DeliveryNumber) -> Option<AcceptedSave> {
        self.saves.pop_front_if(|save| save.number < number)
    }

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

    fn attached_to(&self, window: &OpenWindow) -> Option<&Attached> {
        self.attached
            .iter()
            .find(|attached| attached.window == window.first())
    }

    /// Returns whether a save is attached to a window that the changes of others close.
    pub(super) fn holds_window_that_others_close(&self, windows: &[OpenWindow]) -> bool {
        windows
            .iter()
            .any(|window| !window.is_personal() && self.attached_to(window).is_some())
    }

    /// Returns whether somebody waits for the push of a save to a folder that people own.
    pub(super) fn awaits_push(&self, targets: &Targets) -> bool {
        self.writing.values().any(|write| {
            let target = targets.get(&write.accepted.save.target);
            target.is_some_and(|target| target.config.coordination.is_some())
        })
    }

    /// Returns whether a save is waiting for a window or collecting one.
    pub(super) fn is_collecting(&self) -> bool {
        !self.attached.is_empty() || !self.waiting.is_empty()
    }

    pub(super) fn writes(&self) -> Vec<SaveWrite> {
        self.writing.values().cloned().collect()
    }

    pub(super) fn next_deadline(&self) -> Option<Millis> {
        let running = self.waiting.iter().filter(|waiting| !waiting.is_held);
        let waiting = running.map(|waiting| waiting.until);
        let finished = self.finished.values().map(|finished| finished.forget_at);
        let recovered = (!self.recovered.is_empty()).then_some(self.recovered_until);
        waiting.chain(finished).chain(recovered).min()
    }

    /// Moves the attached save on to the draft that its window has become. Returns whether there is one.
    pub(super) fn window_closed(
        &mut self,
        window: DeliveryNumber,
        write: WriteId,
        is_cut_short: bool,
    ) -> bool {
        let Some(at) = self.attached.iter().position(|it| it.window == window) else {
            return false;
        };
        let attached = self.attached.remove(at);
        self.start_writing(write, attached.accepted, true)
            .is_cut_short = is_cut_short;
        true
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

    /// Moves the save of a write to another one.
    pub(super) fn renumber(&mut self, from: WriteId, write: WriteId) {
        if let Some(save) = self.writing.remove(&from) {
            self.writing.insert(write, SaveWrite { write, ..save });
        }
    }

    pub(super) fn note_refusals(&mut self, cycle: &CycleOutcome) {
        for save in self.writing.values_mut() {
            save.note_refusals(cycle);
        }
    }

    /// Takes back the failure of a write's saves, if it is exactly this one.
    pub(super) fn excuse(&mut self, write: WriteId, failure: &str) {
        for save in self.writing.values_mut().filter(|it| it.write == write) {
            save.failure.take_if(|own| own == failure);
        }
    }

    /// Returns the status of every save. `push_error` is the message of the last attempt, if that failed.
    pub(super) fn statuses(&self, push_error: Option<&str>) -> SaveStatuses {
        let pushing = || SaveStatus::WaitingForPush {
            cause: push_error.map(str::to_owned),
        };
        let uid = |accepted: &AcceptedSave| accepted.save.uid.clone();
        let mut all = SaveStatuses::new();
        all.extend(self.recovered.iter().map(|one| (uid(one), pushing())));
        for one in &self.waiting {
            all.insert(uid(&one.accepted), SaveStatus::WaitingForWindow);
        }
        for one in &self.attached {
            all.insert(uid(&one.accepted), SaveStatus::CollectingWindow);
        }
        for one in self.writing.values() {
            all.insert(uid(&one.accepted), pushing());
        }
        for (uid, one) in &self.finished {
            all.insert(uid.clone(), SaveStatus::Finished(one.outcome.clone()));
        }
        all
    }

    /// Returns when the open window closes: by the timers of its save if it has one, else by its target's.
    pub(super) fn window_closes_at(&self, window: &OpenWindow) -> Millis {
        let Some(attached) = self.attached_to(window) else {
            return window.closes_at();
        };
        let timers = attached.accepted.save.window;
        let quiet_since = window.last_change_at().max(attached.at);
        let idle = timers.idle_timeout.unwrap_or(Millis::MAX);
        let cutoff = attached.at.saturating_add(timers.max_duration);
        cutoff.min(quiet_since.saturating_add(idle))
    }

    pub(super) fn register(&mut self, now: Now, accepted: AcceptedSave) -> Registration {
        let save = Arc::clone(&accepted.save);
        // A recovered entry with a higher number is a repetition of this one.
        let is_earlier =
            |one: &AcceptedSave| one.save.uid == save.uid && one.number < accepted.number;
        if self.finished.contains_key(&save.uid) || self.unfinished().any(is_earlier) {
            return Registration::Ended(Some(settled(accepted.number, Settlement::Unneeded)));
        }
        if save.resume_only {
            return Registration::Ended(self.fail(now, &accepted, UNKNOWN_FATE));
        }
        let competes = |other: &AcceptedSave| {
            other.save.target == save.target && is_by(&save, &other.save.author)
        };
        let is_waiting = self.waiting.iter().any(|one| competes(&one.accepted));
        let is_collecting = self.attached.iter().any(|one| competes(&one.accepted));
        if is_waiting || (is_collecting && !save.window.next) {
            let result = SaveResult::SaveInProgress;
            return Registration::Ended(self.finish_without_commit(now, &accepted, result));
        }
        self.waiting.push(Waiting {
            accepted,
            until: now.monotonic.saturating_add(save.window.attach_timeout),
            saw_other_author: false,
            is_held: save.retries_failed_release,
        });
        Registration::Waiting
    }

    pub(super) fn held(&self) -> Vec<Arc<Save>> {
        let held = self.waiting.iter().filter(|waiting| waiting.is_held);
        held.map(|waiting| Arc::clone(&waiting.accepted.save))
            .collect()
    }

    /// Gives a held save this write, or else lets it wait for a window.
    pub(super) fn resume(&mut self, now: Now, uid: &Uid, write: Option<WriteId>) {
        let mut all = self.waiting.iter();
        let Some(at) = all.position(|waiting| waiting.accepted.save.uid == *uid) else {
            return;
        };
        if let Some(write) = write.filter(|write| !self.writing.contains_key(write)) {
            let accepted = self.waiting.remove(at).accepted;
            self.start_writing(write, accepted, true);
        } else {
            let waiting = &mut self.waiting[at];
            let timeout = waiting.accepted.save.window.attach_timeout;
            (waiting.is_held, waiting.until) = (false, now.monotonic.saturating_add(timeout));
        }
    }

    /// Returns the saves of a target that have edits, and commit them although Flux has rolled their release back.
    pub(super) fn retrying_failed_releases(
        &self,
        target: &TargetKey,
    ) -> impl Iterator<Item = &Save> {
        let attached = self.attached.iter().map(|attached| &attached.accepted);
        let all = attached.chain(self.writing.values().map(|save| &save.accepted));
        all.map(|accepted| &*accepted.save)
            .filter(move |save| save.retries_failed_release && save.target == *target)
    }

    /// Attaches the waiting save of the open window's author, if there is one.
    pub(super) fn attach(&mut self, now: Now, window: &OpenWindow) {
        let mut own = None;
        for (index, waiting) in self.waiting.iter_mut().enumerate() {
            let save = &waiting.accepted.save;
            match (window.is_for(&save.target), is_by(save, window.author())) {
                _ if waiting.is_held => {}
                (true, true) => own = Some(index),
                (true, false) => waiting.saw_other_author = true,
                (false, _) => {}
            }
        }
        if let Some(index) = own.filter(|_| self.attached_to(window).is_none()) {
            self.attached.push(Attached {
                window: window.first(),
                accepted: self.waiting.remove(index).accepted,
                at: now.monotonic,
            });
        }
    }

    /// Ends each wait for a window that has run out, and queues the empty commits that those saves ask for.
    ///
    /// `parked_since` returns when the oldest parked change of a save's author arrived.
    #[must_use]
    pub(super) fn expire_waiting(
        &mut self,
        now: Now,
        targets: &Targets,
        writes: &mut WriteQueue,
        item_charge: usize,
        parked_since: impl Fn(&Save) -> Option<Millis>,
    ) -> Vec<Settled> {
        let is_due = |waiting: &mut Waiting| !waiting.is_held && waiting.until <= now.monotonic;
        let expired: Vec<_> = self.waiting.extract_if(.., is_due).collect();
        let mut settled = Vec::new();
        for mut waiting in expired {
            let parked = parked_since(&waiting.accepted.save);
            let awaits_removal = parked.is_some_and(|since| now.monotonic < since + APPLIER_WAIT);
            if awaits_removal || awaits_first_reading(now, targets, &waiting.accepted) {
                waiting.until = now.monotonic + APPLIER_RECHECK;
                self.waiting.push(waiting);
                continue;
            }
            let accepted = waiting.accepted;
            let save = &accepted.save;
            let result = if parked.is_some() {
                SaveResult::Failed(STILL_PARKED.to_owned())
            } else if waiting.saw_other_author {
                SaveResult::WindowMismatch
            } else if let Some(cause) = why_unwritable(targets, save) {
                SaveResult::Failed(cause)
            } else if let Some(target) = targets.config(&save.target).filter(|_| save.commit_empty)
            {
                let id = writes.new_id();
                writes.drafts.push_back(Arc::new(Draft {
                    id,
                    target,
                    closed_at: now,
                    kind: DraftKind::Window {
                        author: save.author.clone(),
                        entries: Vec::new(),
                    },
                    numbers: Numbers::default(),
                    base: None,
                    bytes: item_charge,
                }));
                self.start_writing(id, accepted, false);
                continue;
            } else {
                SaveResult::NoWindow
            };
            if !matches!(result, SaveResult::Failed(_)) && writes.has_target(&save.target) {
                // "Nothing to commit" waits for the earlier writes, since one of them may have the author's edits.
                let write = self.start_writing(writes.new_id(), accepted, false);
                write.saw_other_author = waiting.saw_other_author;
            } else {
                settled.extend(self.finish_without_commit(now, &accepted, result));
            }
        }
        settled
    }

    /// Finishes the save of a write that is on the remote.
    #[must_use]
    pub(super) fn finish_published(&mut self, now: Now, write: &PendingWrite) -> Option<Settled> {
        let save = self.writing.remove(&write.id)?;
        self.finish(now, &save.accepted, save.outcome(Some(write)))
    }

    /// Finishes the saves of a previous writer's push that has turned out to be on the remote.
    #[must_use]
    pub(super) fn finish_landed(
        &mut self,
        now: Now,
        sent: &Sent,
        writes: &mut WriteQueue,
    ) -> Vec<Settled> {
        let mut settled = Vec::new();
        for landed in &sent.saves {
            // A write without changes has no numbers by which recovery would drop it.
            let mut empty = self.writing.values().filter(|save| !save.had_window);
            if let Some(save) = empty.find(|save| save.accepted.save.uid == landed.uid) {
                writes.remove(save.write);
            }
            if let Some(accepted) = self.take(&landed.uid) {
                settled.extend(self.finish(now, &accepted, landed.outcome.clone()));
            }
        }
        settled
    }

    /// Finishes the saves whose write came to no commit, and drops what has been kept long enough.
    #[must_use]
    pub(super) fn tidy(
        &mut self,
        now: Now,
        targets: &Targets,
        writes: &WriteQueue,
        is_recovering: bool,
    ) -> Vec<Settled> {
        let is_over = |id: &WriteId, save: &mut SaveWrite| {
            // What the window matched may be in an earlier commit that is not pushed yet.
            !writes.contains(*id) && (save.failure.is_some() || writes.is_settled_before(*id))
        };
        let over: Vec<_> = self.writing.extract_if(.., is_over).collect();
        let mut settled = Vec::new();
        for (_, mut save) in over {
            if !save.had_window && save.failure.is_none() {
                save.failure = why_unwritable(targets, &save.accepted.save);
            }
            settled.extend(self.finish(now, &save.accepted, save.outcome(None)));
        }
        if self.recovered_until <= now.monotonic && !is_recovering {
            for accepted in std::mem::take(&mut self.recovered) {
                settled.extend(self.fail(now, &accepted, TARGET_GONE));
            }
        } else if self.recovered_until <= now.monotonic {
            self.recovered_until = now.monotonic.saturating_add(RETENTION);
        }
        let finished = self.finished.iter();
        let old = finished.filter(|(_, finished)| finished.forget_at <= now.monotonic);
        for uid in old.map(|(uid, _)| uid.clone()).collect::<Vec<_>>() {
            settled.extend(self.forget(&uid));
        }
        settled
    }

    /// Drops a finished save whose outcome has been reported.
    #[must_use]
    pub(super) fn forget(&mut self, uid: &Uid) -> Option<Settled> {
        let number = self.finished.remove(uid)?.unsettled?;
        Some(settled(number, Settlement::Published))
    }

    /// Fails the remaining saves when the branch is released. On a mere shutdown, the journal keeps them for the next
    /// process.
    #[must_use]
    pub(super) fn give_up(&mut self, now: Now, push_error: Option<&str>) -> Vec<Settled> {
        let cause = match push_error {
            Some(error) => format!("{BRANCH_GIVEN_UP}: {error}"),
            None => BRANCH_GIVEN_UP.to_owned(),
        };
        let mut settled = Vec::new();
        let unfinished = self.unfinished().map(|one| one.save.uid.clone());
        for uid in unfinished.collect::<Vec<_>>() {
            if let Some(accepted) = self.take(&uid) {
                settled.extend(self.fail(now, &accepted, &cause));
            }
        }
        settled
    }

    pub(super) fn has_recovered(&self, target: &TargetKey) -> bool {
        let mut recovered = self.recovered.iter();
        recovered.any(|accepted| accepted.save.target == *target)
    }

    /// Begins to replay a target's recovered saves between its recovered changes, so that each save finds the window
    /// that it had.
    pub(super) fn begin_replay(&mut self, target: &TargetKey) -> SaveReplay {
        let is_here = |accepted: &mut AcceptedSave| accepted.save.target == *target;
        SaveReplay {
            saves: self.recovered.extract_if(.., is_here).collect(),
            set_aside: std::mem::take(&mut self.waiting),
        }
    }

    /// Moves the replayed saves from the journal's clock to the monotonic one.
    pub(super) fn end_replay(&mut self, now: Now, mut replay: SaveReplay) {
        for waiting in &mut self.waiting {
            let left = waiting.until.saturating_sub(now.wall);
            let left = left.min(waiting.accepted.save.window.attach_timeout);
            waiting.until = now.monotonic.saturating_add(left);
        }
        for finished in self.finished.values_mut() {
            finished.forget_at = finished
                .forget_at
                .min(now.monotonic.saturating_add(RETENTION));
        }
        self.waiting.append(&mut replay.set_aside);
    }

    #[must_use]
    fn fail(&mut self, now: Now, accepted: &AcceptedSave, cause: &str) -> Option<Settled> {
        self.finish_without_commit(now, accepted, SaveResult::Failed(cause.to_owned()))
    }

    #[must_use]
    fn finish_without_commit(
        &mut self,
        now: Now,
        accepted: &AcceptedSave,
        result: SaveResult,
    ) -> Option<Settled> {
        let commit = None;
        self.finish(now, accepted, SaveOutcome { result, commit })
    }

    #[must_use]
    fn finish(
        &mut self,
        now: Now,
        accepted: &AcceptedSave,
        outcome: SaveOutcome,
    ) -> Option<Settled> {
        let is_pushed = outcome.commit.is_some();
        let finished = Finished {
            outcome,
            unsettled: is_pushed.then_some(accepted.number),
            forget_at: now.monotonic.saturating_add(RETENTION),
        };
        self.finished.insert(accepted.save.uid.clone(), finished);
        (!is_pushed).then(|| settled(accepted.number, Settlement::Unneeded))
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
            is_cut_short: false,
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
        self.attached.retain(|one| !is_it(&one.accepted));
        self.writing.retain(|_, one| !is_it(&one.accepted));
        Some(found)
    }
}

/// A save that names nobody matches a window that names nobody.
pub(super) fn is_by(save: &Save, author: &Author) -> bool {
    match (&save.author, author) {
        (Author::Actor(one), Author::Actor(other)) => one.is_same_user(other),
        (Author::Actor(_), _) | (_, Author::Actor(_)) => false,
        _ => true,
    }
}

/// Returns whether a save waits for its target's appliers to be read. The folder is refused until then, after each start.
fn awaits_first_reading(now: Now, targets: &Targets, accepted: &AcceptedSave) -> bool {
    let save = &accepted.save;
    let overdue = now
        .wall
        .saturating_sub(accepted.arrived)
        .saturating_sub(save.window.attach_timeout);
    let target = targets.get(&save.target);
    overdue < APPLIER_WAIT && target.is_some_and(TargetState::waits_for_appliers)
}

/// Returns why the target's edits do not reach Git, which a "nothing to commit" result would hide.
fn why_unwritable(targets: &Targets, save: &Save) -> Option<String> {
    let Some(target) = targets.get(&save.target) else {
        return Some(TARGET_GONE.to_owned());
    };
    if target.config.suspended {
        return Some(SUSPENDED.to_owned());
    }
    if let FolderState::Refused(issues) = &target.folder {
        return describe_refusals(issues);
    }
    let entries = target
        .record
        .of_reason(UnwrittenKind::Refused, RefusalCode::RenderDoesNotMatchLive);
    let refused = target
        .record
        .of_reason(UnwrittenKind::Refused, RefusalCode::PushRefused);
    let entries = entries.chain(refused.filter(|it| is_by(save, &it.author)));
    describe_refusals(entries.map(|entry| &entry.refusal))
}

fn settled(number: DeliveryNumber, how: Settlement) -> Settled {
    let numbers = Numbers::one(number);
    Settled { numbers, how }
}
