//! Finds the objects that others changed when the base commit moved.

use std::collections::BTreeSet;

use model::CommitId;

use crate::cycle::CycleError;
use crate::cycle::history::FolderDiff;
use crate::cycle::order::Cycle;

/// A move of the base commit by others.
#[derive(Clone)]
pub(super) struct Move {
    sequence: u64,
    from: Option<CommitId>,
    to: CommitId,
}

impl Cycle<'_> {
    /// Records that the base commit is about to become `to`.
    pub(in crate::cycle) fn note_move(&mut self, to: &CommitId) -> Result<(), CycleError> {
        let mut from = match (&self.git.base_commit, &self.request.known_tip) {
            (Some(base), _) => base.root.clone(),
            (None, Some(tip)) => Some(tip.clone()),
            (None, None) => return Ok(()),
        };
        // A push without an answer may have landed. Others have only added what follows it.
        let known = from.clone();
        for sent in [&self.request.doubtful[..], &self.request.unanswered].concat() {
            if from.as_ref() != Some(to)
                && (sent.on.is_none() || sent.on == known)
                && (sent.commit == *to || self.history().contains(to, &sent)?)
            {
                from = Some(sent.commit);
            }
        }
        if from.as_ref() != Some(to) {
            self.record_foreign_changes(from.as_ref(), to);
            let changes = &mut self.git.foreign_changes;
            changes.moves.push_back(Move {
                sequence: changes.sequence,
                from,
                to: to.clone(),
            });
        }
        Ok(())
    }

    /// Adds the objects of the recorded moves to the outcome. What fails is left for the next cycle.
    pub(in crate::cycle) fn compare_moves(&mut self) {
        while let Some(next) = self.git.foreign_changes.moves.front().cloned() {
            if let Err(error) = self.compare_move(&next) {
                tracing::warn!(branch = %self.git.identity.key, "cannot compare fetched commits: {}", error.message);
                return;
            }
            self.git.foreign_changes.moves.pop_front();
        }
    }

    fn compare_move(&mut self, moved: &Move) -> Result<(), CycleError> {
        for target in self.request.targets.clone() {
            let (key, policy) = (&target.key, self.git.policy(&target, target.prune, &[]));
            let accepted = self.git.foreign_changes.last_accepted.get(key);
            let mut from = accepted.unwrap_or(&moved.from).clone();
            let mut diff = self.history().diff(&policy, from.as_ref(), &moved.to)?;
            // This process has only seen the folder refused. The status has the last commit that the cluster matched.
            let recorded = target
                .coordination
                .as_ref()
                .and_then(|it| it.recorded.base_commit.as_ref());
            if let (FolderDiff::Unknown, Some(base)) = (&diff, recorded) {
                diff = self.history().diff(&policy, Some(base), &moved.to)?;
                from = Some(base.clone());
            }
            let known = &mut self.git.foreign_changes;
            known.last_accepted.remove(key);
            let objects = match diff {
                FolderDiff::Untouched if from == moved.from => continue,
                FolderDiff::Untouched | FolderDiff::Unknown => BTreeSet::new(),
                FolderDiff::Broken => {
                    known.last_accepted.insert(key.clone(), from.clone());
                    BTreeSet::new()
                }
                FolderDiff::Objects(objects) => objects,
            };
            // A shared folder has its base commit for this.
            if let Some(from) = from.filter(|_| target.coordination.is_none()) {
                let synced = |id| known.targets.get(key)?.synced.get(id);
                let unseen = objects
                    .iter()
                    .filter(|id| synced(*id) < Some(&moved.sequence));
                self.git.inspection.baselines.hold(key, &from, unseen);
            }
            let changed = self.outcome.changed_by_others.entry(key.clone());
            changed.or_default().extend(objects);
        }
        Ok(())
    }
}
