//! The objects whose commits the host refuses while it accepts others. [`search`] finds them.
//!
//! Their edits stay unsettled, and so keep their authors, and snapshots leave them out. Unlike
//! [`deferred`](super::deferred) edits they wait for a person, and are never sent again as they were.

mod parts;
mod search;

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Change, DesiredObject, Edit, RefusalCode, ResourceId, Snapshot, TargetKey};
use status_store::{Unwritten, UnwrittenKind};

use super::changes::{Outcome, replaced};
use super::unwritten::entries;
use super::{BranchState, Draft, DraftKind, PendingWrite, WriteSource};
use crate::effect::{DropReason, Effect, Occurrence};
use crate::journal::{DeliveryNumber, Numbers};
use crate::message::RecordRequest;
use parts::{Objects, last_values, prepend_found, replace_entry};
pub(super) use search::Search;

/// How many words of two refusals are compared. The status keeps only the start of a message.
const COMPARED_WORDS: usize = 30;

type Place = (TargetKey, ResourceId);

#[derive(Debug, Clone, Default)]
pub(super) struct HeldObjects(BTreeMap<Place, Held>);

#[derive(Debug, Clone)]
struct Held {
    entry: Unwritten,
    /// Oldest first, each with this object alone. Empty if a snapshot found the difference.
    edits: Vec<Draft>,
    /// The refused state; `None` for a deletion.
    state: Option<Arc<Edit>>,
    stage: Stage,
    /// The changes before this one were tried with their last values.
    tried_before: DeliveryNumber,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Only the status knows it. The first state that the journal or a snapshot shows is taken for the refused one.
    Restored,
    Aside,
    /// The next cycle tries it again.
    Due,
    /// Its edits are in the queue, and the report stays until they have left that.
    Trying {
        awaits_snapshot: bool,
    },
}

impl Held {
    fn is_trying(&self) -> bool {
        matches!(self.stage, Stage::Trying { .. })
    }

    fn has_state(&self, live: Option<&Arc<DesiredObject>>) -> bool {
        match (&self.state, live) {
            (Some(held), Some(live)) => {
                held.resource_version() == live.resource_version()
                    || held.digest() == live.digest()
                    || held.content_digest() == live.content_digest()
            }
            (held, live) => held.is_none() && live.is_none(),
        }
    }
}

impl HeldObjects {
    /// Counts the edits that are set aside.
    pub(super) fn count(&self) -> usize {
        self.0.values().map(|it| it.edits.len()).sum()
    }

    /// Returns whether the host has refused an object of the write before, in the same words apart from ids.
    fn is_refused_again(&self, write: &PendingWrite, words: &str) -> bool {
        fn gist(text: &str) -> impl Iterator<Item = &str> {
            let words = text.split(|it: char| !it.is_alphanumeric());
            words
                .filter(|it| !it.bytes().all(|it| it.is_ascii_hexdigit()))
                .take(COMPARED_WORDS)
        }
        let message = entries::push_refused(None, words).message;
        let mut known = write
            .objects
            .iter()
            .filter_map(|id| self.0.get(&(write.target.key.clone(), id.clone())));
        known.any(|it| gist(&it.entry.refusal.message).eq(gist(&message)))
    }
}

fn numbers_of(edits: &[Draft]) -> Numbers {
    edits.iter().flat_map(|it| it.numbers.iter()).collect()
}

fn state_after(change: &Change) -> Option<Arc<Edit>> {
    match change {
        Change::Upsert { object, .. } => Some(Arc::clone(object)),
        Change::Remove { .. } => None,
    }
}

impl BranchState {
    /// Takes objects of a refused write out of all pending ones.
    fn set_aside(
        &mut self,
        refused: &PendingWrite,
        objects: &Objects,
        words: &str,
        effects: &mut Vec<Effect>,
    ) {
        let (key, now) = (&refused.target.key, self.step_time);
        // An empty commit has no objects, and ends with its save.
        let mut affected = BTreeMap::from([(refused.id, Arc::new(refused.clone()))]);
        for id in objects {
            let (place, refusal) = (
                (key.clone(), id.clone()),
                entries::push_refused(Some(id), words),
            );
            let writes = self.writes_of(key, id);
            let mut edits = self.edits_in(&writes, id);
            edits.iter_mut().for_each(Draft::mark_late);
            let numbers = numbers_of(&edits);
            let found = writes.last().filter(|it| it.source == WriteSource::Resync);
            let changes = || edits.iter().flat_map(Draft::entries);
            let state = match changes().next_back() {
                Some(last) => state_after(&last.change),
                None => refused
                    .actions
                    .upserts
                    .iter()
                    .find(|it| it.id() == id)
                    .cloned(),
            };
            let mut entry = match changes().next() {
                Some(first) => {
                    entries::observed(now, UnwrittenKind::Refused, refusal.clone(), first)
                }
                None => entries::found(now, UnwrittenKind::Refused, refusal.clone()),
            };
            entry.is_deletion = state.is_none();
            if let Some(target) = self
                .targets
                .get_mut(key)
                .filter(|_| found.is_some() && writes.len() > 1)
            {
                target.request_write_of(id);
            }
            self.note_held(&numbers, &entry);
            self.changes.note_refused_snapshot(refused.id, &refusal);
            if objects.first() == Some(id) {
                effects.push(Effect::Announce(Box::new(Occurrence::Refused {
                    target: key.clone(),
                    refusal,
                })));
            }
            let known = self.held.0.remove(&place);
            let tried_before = known.as_ref().map(|it| it.tried_before).unwrap_or_default();
            let is_corrected = writes.len() > 1 && numbers.after_last() > tried_before;
            let stage = if is_corrected {
                Stage::Due
            } else {
                Stage::Aside
            };
            let edits = edits
                .into_iter()
                .chain(known.into_iter().flat_map(|it| it.edits))
                .collect();
            self.held.0.insert(
                place,
                Held {
                    entry,
                    edits,
                    state,
                    stage,
                    tried_before,
                },
            );
            affected.extend(writes.into_iter().map(|it| (it.id, it)));
        }
        let cause = entries::push_refused(None, words).to_string();
        self.take_out(
            key,
            &Vec::from_iter(affected.into_values()),
            objects,
            &cause,
        );
        // A later save without a commit may have found its content in these.
        self.saves.fail_writes(
            key,
            |it| it > refused.id && !self.writes.contains(it),
            &cause,
        );
    }

    /// Cuts objects out of writes, and fails the saves that count on them.
    fn take_out(
        &mut self,
        key: &TargetKey,
        writes: &[Arc<PendingWrite>],
        objects: &Objects,
        cause: &str,
    ) {
        for write in writes {
            self.cut(write.id, objects);
            self.saves.fail_writes(key, |it| it == write.id, cause);
        }
        objects
            .iter()
            .for_each(|id| self.ledger.stop_awaiting((key, id)));
    }

    fn note_held(&mut self, numbers: &Numbers, entry: &Unwritten) {
        self.changes.note_held(numbers, &entry.refusal);
        // They may wait for longer than any watch history lasts, and the checkpoint protects the other objects too.
        numbers.iter().for_each(|it| self.unpublished.settle(it));
    }

    /// Takes its part out of a request about the record. The target need not be configured yet.
    pub(super) fn take_held_request(&mut self, key: &TargetKey, request: &mut RecordRequest) {
        if *request == RecordRequest::WriteSnapshots {
            return;
        }
        let RecordRequest::Restore { entries, .. } = request else {
            for (_, held) in self
                .held
                .0
                .iter_mut()
                .filter(|((of, _), it)| of == key && !it.is_trying())
            {
                (held.stage, self.ls_remote_wanted) = (Stage::Due, true);
            }
            return;
        };
        let is_new = self.targets.get(key).is_none();
        for entry in entries.extract_if(.., |it| it.refusal.code == RefusalCode::PushRefused) {
            if let Some(id) = entry.refusal.object.clone().filter(|_| is_new) {
                self.held.0.entry((key.clone(), id)).or_insert(Held {
                    entry: Unwritten {
                        kind: UnwrittenKind::Refused,
                        ..entry
                    },
                    edits: Vec::new(),
                    state: None,
                    stage: Stage::Restored,
                    tried_before: DeliveryNumber::default(),
                });
            }
        }
    }

    /// Tries the held edits of the objects whose documents others have changed again. Git may keep the refused field now.
    fn retry_changed(&mut self, outcome: &crate::cycle::CycleOutcome) {
        for ((key, id), held) in self.held.0.iter_mut().filter(|(_, held)| !held.is_trying()) {
            let is_changed = outcome
                .changed_by_others
                .get(key)
                .is_some_and(|objects| objects.contains(id));
            if is_changed
                && held
                    .edits
                    .iter()
                    .any(|edit| edit.target.coordination.is_some())
            {
                (held.stage, self.ls_remote_wanted) = (Stage::Due, true);
            }
        }
    }

    /// Keeps the held objects out of snapshots, and queues their edits ahead of a new one. No cycle may be running.
    pub(super) fn screen_drafts(&mut self) {
        if self.held.0.is_empty() {
            return;
        }
        let first_new = self.writes.next_id();
        for draft in std::mem::take(&mut self.writes.drafts) {
            let mut draft = Arc::unwrap_or_clone(draft);
            match &mut draft.kind {
                DraftKind::Resync(snapshot) => {
                    self.screen_snapshot(snapshot, draft.target.coordination.is_some());
                }
                DraftKind::Window { .. } => self.screen_window(&mut draft),
            }
            if self.writes.next_id() != first_new {
                let before = std::mem::replace(&mut draft.id, self.writes.new_id());
                self.saves.renumber(before, draft.id);
                self.evictions.renumber(before, draft.id);
                self.await_deferred(&draft);
            }
            self.writes.drafts.push_back(Arc::new(draft));
        }
        let due = self
            .held
            .0
            .iter()
            .filter(|((key, _), it)| it.stage == Stage::Due && self.targets.get(key).is_some());
        for place in Vec::from_iter(due.map(|(place, _)| place.clone())) {
            self.try_again(&place)
                .into_iter()
                .for_each(|it| self.queue_again(it));
        }
    }

    fn screen_window(&mut self, window: &mut Draft) {
        let is_held = |place: &Place| self.held.0.get(place).is_some_and(|it| !it.is_trying());
        let places = window
            .entries()
            .iter()
            .map(|it| ((it.target.clone(), it.object_id().clone()), it));
        for (place, new) in Vec::from_iter(
            places
                .filter(|it| is_held(&it.0))
                .map(|(place, it)| (place, it.clone())),
        ) {
            let edit = self.window_part(window, |it| *it == place.1);
            let Some(held) = self.held.0.get_mut(&place) else {
                continue;
            };
            let numbers = edit.numbers.clone();
            held.edits.push(edit);
            if held.stage == Stage::Restored && new.recovered.is_none() {
                (held.stage, held.state, held.entry.author) =
                    (Stage::Aside, state_after(&new.change), new.author);

                let entry = held.entry.clone();
                self.note_held(&numbers, &entry);
                self.saves
                    .fail_writes(&place.0, |it| it == window.id, &entry.refusal.to_string());
                *window = self.window_part(window, |it| *it != place.1);
                continue;
            }
            if let (1, Some(found)) = (held.edits.len(), &held.state) {
                prepend_found(&mut held.edits, found);
            }
            let mut edits = self.try_again(&place);
            if let Some(last) = edits.pop() {
                window.numbers.extend(&last.numbers);
                last.entries()
                    .iter()
                    .for_each(|it| replace_entry(window, it.clone()));
            }
            edits.into_iter().for_each(|it| self.queue_again(it));
        }
    }

    fn screen_snapshot(&mut self, snapshot: &mut Snapshot, is_owned: bool) {
        let live = BTreeMap::from_iter(snapshot.objects.iter().map(|it| (it.id(), it)));
        let (mut left_out, mut outdated) = (Objects::new(), Vec::new());
        let is_listed =
            |(key, id): &Place| *key == snapshot.target && snapshot.collection.holds(id);
        for ((_, id), held) in self.held.0.iter_mut().filter(|(place, _)| is_listed(place)) {
            let live = live.get(id).copied();
            if !held.is_trying() && snapshot.protected.contains(id) {
                continue;
            }
            if held.stage == Stage::Restored
                && is_owned
                && !held.entry.fields.is_empty()
                && let Some(target) = self.targets.get_mut(&snapshot.target)
            {
                target.lost.add(entries::lost_with_journal(&held.entry));
            }
            if held.stage == Stage::Restored && held.entry.is_deletion == live.is_none() {
                (held.stage, held.state) = (
                    Stage::Aside,
                    live.map(|live| Arc::new(Arc::clone(live).into())),
                );
            }
            // An applier may have reverted the edits. Elsewhere, another state is an edit that no watch saw.
            let is_same = held.has_state(live) || (is_owned && !held.edits.is_empty());
            if is_same && matches!(held.stage, Stage::Aside | Stage::Due) {
                left_out.insert(id.clone());
            } else {
                held.stage = Stage::Trying {
                    awaits_snapshot: false,
                };
                outdated.append(&mut held.edits);
            }
        }
        snapshot.objects.retain(|it| !left_out.contains(it.id()));
        snapshot.protected.extend(left_out);
        self.settle(numbers_of(&outdated), &Outcome::Refused(replaced()));
    }

    /// Returns the drafts that write the last value of each edited field, with its author.
    fn try_again(&mut self, place: &Place) -> Vec<Draft> {
        let Some(held) = self.held.0.get_mut(place) else {
            return Vec::new();
        };
        let (edits, replaced) = last_values(&std::mem::take(&mut held.edits));
        // In a shared folder, edits write only their own fields.
        let target = self
            .targets
            .get_mut(&place.0)
            .filter(|it| edits.is_empty() || it.config.coordination.is_some());
        held.stage = Stage::Trying {
            awaits_snapshot: target.is_some(),
        };
        held.tried_before = numbers_of(&edits).after_last();
        if let Some(target) = target {
            target.request_write_of(&place.1);
        }
        self.changes
            .note_replaced(edits.iter().rev().skip(1).map(|it| &it.numbers), &replaced);
        edits
    }

    /// Keeps each held object in its target's record, until it is written or the target takes no edits.
    pub(super) fn report_held(&mut self) {
        for (place, held) in std::mem::take(&mut self.held.0) {
            let (key, id) = &place;
            let is_in = |draft: &Arc<Draft>| match &draft.kind {
                DraftKind::Window { entries, .. } => entries.iter().any(|it| it.object_id() == id),
                DraftKind::Resync(snapshot) => snapshot.collection.holds(id),
            };
            let is_queued = held.is_trying()
                && (self.writes.drafts.iter().any(is_in) || !self.writes_of(key, id).is_empty());
            let Some(target) = self.targets.get_mut(key) else {
                self.held.0.insert(place, held);
                continue;
            };
            let is_over = matches!(held.stage, Stage::Trying { awaits_snapshot }
                if !(is_queued || awaits_snapshot && target.collections.keys().any(|it| it.holds(id))));
            let is_moved = held
                .edits
                .iter()
                .any(|it| it.target.folder != target.config.folder);
            if is_over || is_moved || target.config.suspended {
                target
                    .record
                    .resolve(id, |it| it.refusal.code == RefusalCode::PushRefused);
                target.compare(id);
                let why = if is_moved {
                    DropReason::FolderChanged
                } else {
                    DropReason::Suspended
                };
                self.let_go(key, numbers_of(&held.edits), why);
            } else {
                target.record.insert(held.entry.clone());
                self.held.0.insert(place, held);
            }
        }
    }

    /// Drops the edits of an evicted target.
    pub(super) fn drop_held(&mut self, key: &TargetKey) {
        for (_, held) in Vec::from_iter(self.held.0.extract_if(.., |(of, _), _| of == key)) {
            self.let_go(key, numbers_of(&held.edits), DropReason::PushRefused);
        }
    }
}
