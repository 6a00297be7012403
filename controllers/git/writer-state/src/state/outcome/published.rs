//! Takes the writes that a cycle has pushed, and reports their commits.

use std::sync::Arc;

use model::Now;
use status_store::{CollectionProgress, ProvedBy, PushView};

use crate::cycle::Published;
use crate::effect::{Effect, Occurrence};
use crate::state::BranchState;
use crate::state::changes::Outcome;
use crate::state::writes::{PendingWrite, WriteSource};

/// Maximum number of objects named in the report of a commit.
pub(super) const NAMED_OBJECTS: usize = 10;

impl BranchState {
    pub(super) fn take_publication(
        &mut self,
        now: Now,
        published: Published,
        effects: &mut Vec<Effect>,
    ) {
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
                self.settle_write(
                    write.id,
                    &write.target.key,
                    write.numbers.clone(),
                    &Outcome::Pushed(write.commit.clone()),
                );
                let settled = self.saves.finish_published(now, &write);
                self.settle_saves(settled);
                self.applies.note_write_settled(write.id, true);
                self.advance_published(&write);
                self.note_commit(&write);
                self.note_added_documents(&write);
                effects.push(Effect::Announce(Box::new(self.announce(&write))));
                self.note_pushed_commit(&write);
                let on_branch = write
                    .overwritten
                    .iter()
                    .filter(|overwritten| overwritten.unpushed.is_none());
                effects.extend(on_branch.map(|overwritten| {
                    Effect::Announce(Box::new(Occurrence::Overwritten {
                        target: write.target.key.clone(),
                        commit: write.commit.clone(),
                        overwritten: overwritten.clone(),
                    }))
                }));
            }
        }
        for (key, target) in self.targets.all_mut() {
            let warning = target.mass_removal.take_warning(key);
            effects.extend(warning.map(|it| Effect::Announce(Box::new(it))));
        }
    }

    /// Gives the later writes that overwrite lines of this one its final commit.
    fn note_pushed_commit(&mut self, pushed: &PendingWrite) {
        for write in &mut self.writes.pending {
            if let Some(at) = write
                .overwritten
                .iter()
                .position(|overwritten| overwritten.unpushed == Some(pushed.id))
            {
                let overwritten = &mut Arc::make_mut(write).overwritten[at];
                (overwritten.commit, overwritten.unpushed) = (pushed.commit.clone(), None);
            }
        }
    }

    fn note_commit(&mut self, write: &PendingWrite) {
        if let Some(target) = self.targets.get_mut(&write.target.key) {
            target.last_commit = Some(write.commit.clone());
            target.mass_removal.note_pushed(write);
        }
    }

    pub(super) fn advance_published(&mut self, write: &PendingWrite) {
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
            subject: match &write.message_input {
                Some(input) => input.subject_without_fields.clone(),
                None => write.message.lines().take(1).collect(),
            },
            objects: write.objects.iter().take(NAMED_OBJECTS).cloned().collect(),
            count: write.objects.len(),
        }
    }
}
