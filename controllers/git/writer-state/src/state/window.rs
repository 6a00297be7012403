//! The open commit windows, each with one author's changes to one target.
//!
//! A target with `capture: Edits` has one for each author. All other targets share one, because an audit trail keeps its
//! order. No object is in two windows of a target.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use model::{Author, Change, Collection, Delivery, Millis, Now, Operation, ResourceId, TargetKey};

use super::BranchState;
use super::applies::Admission;
use super::changes::Outcome;
use super::saves::{Registration, is_by};
use super::unprotected::{self, is_unprotected_update};
use super::writes::{Draft, DraftKind, WriteId};
use crate::applier::Writable;
use crate::effect::DropReason;
use crate::journal::{DeliveryNumber, Numbers};
use crate::message::{Accepted, TargetConfig};
use crate::save::{AcceptedSave, Save};

/// An open commit window. It cannot hold two authors or two targets.
#[derive(Debug, Clone)]
pub struct OpenWindow {
    author: Author,
    target: Arc<TargetConfig>,
    /// In the order in which each object was first seen; the last change of an object wins.
    entries: Vec<Delivery>,
    /// Where the entry of each object is.
    positions: HashMap<ResourceId, usize>,
    /// Every change that went in, also those that a later one replaced.
    numbers: Numbers,
    /// The objects whose edits the applier has reverted since.
    overwritten: HashSet<ResourceId>,
    /// The snapshots that were needed before it opened, which do not wait for it.
    earlier_snapshots: Vec<Collection>,
    /// The change that opened it, which identifies it.
    first: DeliveryNumber,
    /// The earliest write that it can become.
    write: WriteId,
    opened_at: Now,
    last_change_at: Millis,
    /// When it got its first update that cannot be kept live.
    unprotected_since: Option<Millis>,
    content_bytes: usize,
}

/// Why a window closes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Closing {
    /// By its timers, or by its author's next save.
    AsAsked,
    Early,
}

impl OpenWindow {
    fn open(now: Now, target: Arc<TargetConfig>, write: WriteId, accepted: Accepted) -> Self {
        let mut window = Self {
            author: accepted.delivery.author.clone(),
            target,
            entries: Vec::new(),
            positions: HashMap::new(),
            overwritten: HashSet::new(),
            earlier_snapshots: Vec::new(),
            numbers: Numbers::default(),
            first: accepted.number,
            write,
            opened_at: now,
            last_change_at: now.monotonic,
            unprotected_since: None,
            content_bytes: 0,
        };
        window.add(now, accepted);
        window
    }

    fn add(&mut self, now: Now, Accepted { number, delivery }: Accepted) {
        self.last_change_at = now.monotonic;
        self.numbers.insert(number);
        self.content_bytes += delivery.size();
        let known = self.positions.get(delivery.object_id());
        match known.and_then(|position| self.entries.get_mut(*position)) {
            None => {
                let id = delivery.object_id().clone();
                self.positions.insert(id, self.entries.len());
                self.entries.push(delivery);
            }
            Some(entry) => {
                self.content_bytes -= entry.size();
                let before = std::mem::replace(entry, delivery).change;
                settle_operation(before.operation(), &mut entry.change);
                if let Change::Upsert { object, .. } = &mut entry.change {
                    *object = Arc::new(match &before {
                        Change::Upsert { object: first, .. } => first.join(object),
                        Change::Remove { .. } => object.after_deletion(),
                    });
                }
            }
        }
    }

    /// Returns whether the window collects for the target.
    pub fn is_for(&self, target: &TargetKey) -> bool {
        self.target.key == *target
    }

    /// Returns whose changes it collects.
    pub fn author(&self) -> &Author {
        &self.author
    }

    /// Returns the target that it collects for.
    pub fn target(&self) -> &TargetKey {
        &self.target.key
    }

    /// Returns how many objects it holds; at least one.
    pub fn entries(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn changes(&self) -> &[Delivery] {
        &self.entries
    }

    /// Returns when it was opened.
    pub fn opened_at(&self) -> Now {
        self.opened_at
    }

    /// Returns the monotonic moment at which it closes if nothing more arrives.
    pub fn closes_at(&self) -> Millis {
        let timers = self.target.window;
        let silence = self.last_change_at.saturating_add(timers.idle);
        let by_timers = silence.min(self.opened_at.monotonic.saturating_add(timers.longest));
        self.unprotected_since.map_or(by_timers, |since| {
            by_timers.min(unprotected::closes_at(since, self.last_change_at))
        })
    }

    pub(super) fn first(&self) -> DeliveryNumber {
        self.first
    }

    /// Returns whether the changes of others leave it open.
    pub(super) fn is_personal(&self) -> bool {
        self.target.capture.edits_only
    }

    /// Returns whether it has the author and the target of a change.
    pub(super) fn collects(&self, delivery: &Delivery) -> bool {
        self.author == delivery.author && self.is_for(&delivery.target)
    }

    /// Returns whether it has the object of a change.
    pub(super) fn contains(&self, delivery: &Delivery) -> bool {
        self.is_for(&delivery.target) && self.positions.contains_key(delivery.object_id())
    }

    /// Returns whether it must be planned before a snapshot.
    pub(super) fn precedes(&self, snapshot: &model::Snapshot) -> bool {
        let mut objects = self.positions.keys();
        !self.is_personal()
            || (self.is_for(&snapshot.target) && objects.any(|id| snapshot.collection.holds(id)))
    }

    /// Returns whether it can stay open when a change arrives.
    fn outlasts(&self, delivery: &Delivery) -> bool {
        if !self.collects(delivery) {
            return self.is_personal() && !self.contains(delivery);
        }
        // The state of a recovered edit may have the reverted values of the edit before it.
        let may_revert = delivery.recovered.is_some()
            && delivery.change.operation() != Operation::Delete
            && self.contains(delivery);
        !may_revert
            && !self.overwritten.contains(delivery.object_id())
            && !self.is_undone_by(delivery)
    }

    fn is_undone_by(&self, delivery: &Delivery) -> bool {
        let entry = self
            .positions
            .get(delivery.object_id())
            .map(|at| &self.entries[*at].change);
        let (Some(Change::Upsert { object: first, .. }), Change::Upsert { object, .. }) =
            (entry, &delivery.change)
        else {
            return false;
        };
        !first.discontinued_in(object).is_empty()
    }

    pub(super) fn last_change_at(&self) -> Millis {
        self.last_change_at
    }

    pub(super) fn bytes(&self, item_charge: usize) -> usize {
        self.content_bytes + self.entries.len() * item_charge
    }
}

/// Combines two operations on one object: create then update is a create, delete then create is an update.
fn settle_operation(before: Operation, after: &mut Change) {
    if let Change::Upsert { operation, .. } = after {
        *operation = match before {
            Operation::Create => Operation::Create,
            Operation::Update | Operation::Delete => Operation::Update,
        };
    }
}

impl BranchState {
    /// Takes a change from a watch, or one that is replayed from the journal.
    pub(super) fn take_delivery(&mut self, now: Now, accepted: Accepted, is_replayed: bool) {
        let Accepted { number, delivery } = &accepted;
        // The history repeats a change that was accepted after the checkpoint, without its author.
        let is_repeated = delivery.recovered.is_some()
            && match &delivery.change {
                Change::Remove { id, .. } => self.removals.contains(&delivery.target, id),
                Change::Upsert { .. } => self.unpublished.is_repeated_edit(*number),
            };
        if is_repeated || self.recovery.has_seen(delivery) {
            return self.settle_one(*number, &Outcome::NotAnEdit);
        }
        if self.settle_neighbours_edit(&accepted) || self.settle_uncovered(&accepted) {
            return;
        }
        let step = self.step_time.monotonic;
        match self.applies.admit_change(step, accepted, is_replayed) {
            Admission::Unshared(accepted) => {
                self.write_change(now, accepted);
            }
            Admission::Obsolete(number) => self.settle_one(number, &Outcome::NotAnEdit),
            Admission::Parked => self.release_parked(now, None),
            Admission::Classified(change) => self.take_classified(now, change),
        }
    }

    /// Puts a change into a commit window. Returns `false` if its target takes no changes.
    pub(super) fn write_change(&mut self, now: Now, accepted: Accepted) -> bool {
        let Accepted { number, delivery } = &accepted;
        let Some(target) = self.targets.config(&delivery.target) else {
            let numbers = Numbers::one(*number);
            self.let_go(&delivery.target, numbers, DropReason::TargetGone);
            return false;
        };
        if target.suspended {
            if let Some(state) = self.targets.get_mut(&delivery.target) {
                self.ls_remote_wanted |= state.note_suspended(now, delivery);
            }
            self.supersede_removal(&delivery.target, delivery.object_id());
            self.targets.request_snapshots(
                &delivery.target,
                [delivery.collection.clone()],
                &Writable::All,
            );
            let numbers = Numbers::one(*number);
            self.let_go(&delivery.target, numbers, DropReason::Suspended);
            return false;
        }
        self.track_removal(&accepted);
        self.add_to_window(now, target, accepted);
        self.attach_save(now);
        if self.stopping.is_some() {
            self.close_windows(now);
        }
        true
    }

    /// Adds a change to the open window of its author and target, or to a new one.
    pub(super) fn add_to_window(
        &mut self,
        now: Now,
        target: Arc<TargetConfig>,
        accepted: Accepted,
    ) {
        let delivery = &accepted.delivery;
        self.close_windows_if(now, |window| !window.outlasts(delivery));
        let own_namespace = self.settings.own_namespace.as_ref();
        let unprotected_since =
            is_unprotected_update(&target, delivery, own_namespace).then_some(now.monotonic);
        match self
            .windows
            .iter_mut()
            .find(|window| window.collects(delivery))
        {
            Some(window) => {
                window.add(now, accepted);
                window.unprotected_since = window.unprotected_since.or(unprotected_since);
            }
            None => {
                let mut window = OpenWindow::open(now, target, self.writes.next_id(), accepted);
                window.unprotected_since = unprotected_since;
                if let Some(target) = self.targets.get(window.target()) {
                    window.earlier_snapshots = target.resync_needed();
                }
                self.windows.push(window);
            }
        }
    }

    /// Returns the snapshots to take now. The others wait for the windows that they would close before a save.
    pub(crate) fn due_snapshots(&self, target: &super::TargetState) -> Vec<Collection> {
        let delays = |window: &OpenWindow, collection: &Collection| {
            window.is_personal()
                && window.is_for(&target.config.key)
                && !window.earlier_snapshots.contains(collection)
                && window.positions.keys().any(|id| collection.holds(id))
        };

        let mut needed = target.resync_needed();
        needed.retain(|collection| !self.windows.iter().any(|window| delays(window, collection)));
        needed
    }

    pub(super) fn take_save(&mut self, now: Now, accepted: AcceptedSave) {
        let save = Arc::clone(&accepted.save);
        match self.saves.register(now, accepted) {
            Registration::Ended(settled) => self.settle_saves(settled),
            Registration::Waiting => {
                let is_own = |window: &OpenWindow| {
                    window.is_for(&save.target) && is_by(&save, window.author())
                };
                while let Some(at) = self
                    .windows
                    .iter()
                    .position(is_own)
                    .filter(|_| save.window.next)
                {
                    self.close_window(now, at, Closing::AsAsked);
                }
                self.attach_save(now);
            }
        }
    }

    /// Offers each open window to the waiting saves, unless a change of its author is still parked.
    pub(super) fn attach_save(&mut self, now: Now) {
        for window in &self.windows {
            let is_author = |author: &Author| author == window.author();
            if self
                .applies
                .parked_since(window.target(), is_author)
                .is_none()
            {
                self.saves.attach(now, window);
            }
        }
    }

    pub(crate) fn window_closes_at(&self, window: &OpenWindow) -> Millis {
        if self.targets.is_draining(window.target()) {
            return window.opened_at().monotonic;
        }
        self.saves.window_closes_at(window)
    }

    pub(super) fn close_due_windows(&mut self, now: Now) {
        loop {
            let times = self
                .windows
                .iter()
                .map(|window| self.window_closes_at(window));
            match times.zip(0..).min() {
                Some((due, at)) if due <= now.monotonic => {
                    self.close_window(now, at, Closing::AsAsked);
                }
                _ => return,
            }
        }
    }

    /// Closes the windows whose time has come, and ends the saves that have waited long enough for one.
    pub(super) fn close_window_if_due(&mut self, now: Now) {
        self.close_due_windows(now);
        // A replay runs on the journal's clock.
        let ahead = now.monotonic.saturating_sub(self.step_time.monotonic);
        let parked_since = |save: &Save| {
            Some(
                self.applies
                    .parked_since(&save.target, |it| is_by(save, it))?
                    + ahead,
            )
        };
        let settled = self.saves.expire_waiting(
            now,
            &self.targets,
            &mut self.writes,
            self.settings.item_charge,
            parked_since,
        );
        self.settle_saves(settled);
    }

    pub(super) fn close_window_if_full(&mut self, now: Now) {
        if !self.windows.is_empty() && self.buffered_bytes() >= self.settings.buffer_limit {
            self.close_windows(now);
        }
    }

    pub(super) fn close_windows(&mut self, now: Now) {
        self.close_windows_if(now, |_| true);
    }

    /// Closes the window that contains the object, so that a later state cannot replace the one that it has.
    pub(super) fn close_window_of(&mut self, now: Now, delivery: &Delivery) {
        self.close_windows_if(now, |window| window.contains(delivery));
    }

    /// Makes the changes of an object late that the target's windows contain.
    pub(super) fn mark_late_in_windows(&mut self, target: &TargetKey, object: &ResourceId) {
        for window in self.windows.iter_mut().filter(|it| it.is_for(target)) {
            if let Some(position) = window.positions.get(object) {
                super::timing::mark_late(&mut window.entries[*position].change);
            }
        }
    }

    /// Takes a write of the applier that has reverted an edit. Its author's own window stays open for a save, until the
    /// object is edited again.
    pub(super) fn note_overwrite(&mut self, now: Now, delivery: &Delivery) {
        self.close_windows_if(now, |window| {
            !window.is_personal() && window.contains(delivery)
        });
        for window in self
            .windows
            .iter_mut()
            .filter(|window| window.contains(delivery))
        {
            window.overwritten.insert(delivery.object_id().clone());
        }
    }

    pub(super) fn close_windows_if(&mut self, now: Now, matches: impl Fn(&OpenWindow) -> bool) {
        while let Some(at) = self.windows.iter().position(&matches) {
            self.close_window(now, at, Closing::Early);
        }
    }

    /// Keeps the edits of the open windows from counting as published with a write that has overtaken them.
    pub(super) fn postpone_open_edits(&mut self) {
        let next = self.writes.next_id();
        for window in self
            .windows
            .iter_mut()
            .filter(|window| window.write != next)
        {
            for entry in &window.entries {
                self.applies.postpone_edits(entry, window.write, next);
            }
            window.write = next;
        }
    }

    /// Turns a window into a draft. The commit's timestamp is the closing time, whenever the commit is built.
    fn close_window(&mut self, now: Now, at: usize, closing: Closing) {
        self.postpone_open_edits();
        let window = self.windows.remove(at);
        let is_cut_short = closing == Closing::Early
            && window.is_personal()
            && now.monotonic < self.saves.window_closes_at(&window);

        let bytes = window.bytes(self.settings.item_charge);
        let kind = DraftKind::Window {
            author: window.author,
            entries: window.entries,
        };
        let id = self.writes.new_id();
        let is_saved = self.saves.window_closed(window.first, id, is_cut_short);
        let draft = Draft {
            id,
            target: window.target,
            closed_at: now,
            kind,
            numbers: window.numbers,
            base: None,
            bytes,
        };

        // A save asks for one commit, with its message.
        let drafts = if is_saved {
            vec![draft]
        } else {
            self.by_application(draft)
        };
        self.writes.drafts.extend(drafts.into_iter().map(Arc::new));
    }

    pub(super) fn settle_one(&mut self, number: DeliveryNumber, outcome: &Outcome) {
        self.settle(Numbers::one(number), outcome);
    }
}
