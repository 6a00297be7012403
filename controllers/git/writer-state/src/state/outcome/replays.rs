//! Takes the result of replaying a pending write on a newer tip.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{Now, Refusal, RefusalScope};
use status_store::{FolderState, Unwritten, UnwrittenKind};

use super::reported;
use crate::applier::Writable;
use crate::cycle::Replay;
use crate::effect::Effect;
use crate::state::BranchState;
use crate::state::changes::Outcome;
use crate::state::deferred::refused_folder;
use crate::state::unwritten::entries;
use crate::state::writes::PendingWrite;

impl BranchState {
    pub(super) fn take_replay(
        &mut self,
        now: Now,
        replay: Replay,
        has_moved: bool,
        effects: &mut Vec<Effect>,
    ) {
        let Some(position) = self
            .writes
            .pending
            .iter()
            .position(|write| write.id == replay.id)
        else {
            return;
        };
        let before = Arc::clone(&self.writes.pending[position]);
        let key = &before.target.key;
        let has_refusals = !replay.refusals.is_empty();
        if has_refusals {
            let objects = Writable::Only(before.objects.iter().cloned().collect());
            self.targets
                .request_snapshots(key, before.collections.clone(), &objects);
        }
        if replay
            .refusals
            .iter()
            .any(|it| it.scope == RefusalScope::Folder)
        {
            self.changes
                .finish_snapshot(before.id, &refused_folder(&replay.refusals));
            if self.targets.get(key).is_none() {
                effects.extend(reported(key, replay.refusals.clone()));
            }
            match &before.window {
                Some(window) => self.refuse_folder(window, replay.refusals, has_moved, effects),
                None => self.take_folder(key, FolderState::Refused(replay.refusals), effects),
            }
        } else {
            let prune = self.targets.config(key).map(|it| it.prune);
            self.changes.note_replay(
                &before,
                &replay,
                prune.is_none_or(|it| it == manifests::PruneMode::Never),
            );
            self.record_replay(now, &before, &replay.refusals);

            let window = before
                .window
                .as_ref()
                .map(|window| self.hold_waiting(now, window, &replay.refusals));
            let numbers = window
                .as_ref()
                .map_or(&before.numbers, |rest| &rest.numbers)
                .clone();
            effects.extend(reported(key, replay.refusals));
            if let Some(mut write) = replay.write {
                (write.numbers, write.window) = (numbers, window);
                self.writes.pending[position] = Arc::new(write);
                return;
            }
            self.settle_write(before.id, key, numbers, &Outcome::NoCommit { has_refusals });
        }
        self.writes.pending.remove(position);
        self.applies.note_write_settled(before.id, false);
        self.advance_published(&before);
    }

    /// Records that the objects of a write were compared with a newer tip, which refused some of them.
    fn record_replay(&mut self, now: Now, write: &PendingWrite, refusals: &[Refusal]) {
        let Some(target) = self.targets.get_mut(&write.target.key) else {
            return;
        };
        let versions = self.changes.versions(&write.numbers);
        for id in &write.objects {
            target.uncompared.remove(id);
            target.compare(id);
        }
        let upserts: BTreeSet<_> = write.actions.upserts.iter().map(|it| it.id()).collect();
        for refusal in refusals {
            if let Some(id) = &refusal.object {
                let is_deletion = !upserts.contains(id);
                let kind = match refusal.code.is_conflict() {
                    true if is_deletion => UnwrittenKind::Deletion,
                    true => UnwrittenKind::Omitted,
                    false => UnwrittenKind::Refused,
                };
                let entry = Unwritten {
                    is_deletion,
                    author: write.author.clone(),
                    ..entries::found(now, kind, refusal.clone())
                };
                let mut changes = write.window.iter().flat_map(|window| window.entries());
                let change = changes.find(|change| change.object_id() == id);
                match change.zip(versions.get(id)) {
                    _ if !target.is_compared() => drop(target.record.insert(entry)),
                    Some(edits) => {
                        let fields = entries::field_names(&edits.0.change);
                        target.add_note_of(&mut self.ledger, edits, Unwritten { fields, ..entry });
                    }
                    None => target.add_note(entry),
                }
            }
        }
    }
}
