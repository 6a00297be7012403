//! Detection of overwritten commits that were made before this process started.

use manifests::Outcome;
use model::{CommitId, Files};

use super::{Fetch, FolderChanges, merge};
use crate::cycle::order::Cycle;
use crate::message::TargetConfig;
use crate::state::{Draft, DraftKind, OverwrittenCommit};

impl Cycle<'_> {
    /// Like [`find_overwritten`](Self::find_overwritten), and up to the first snapshot of a collection also searches the
    /// commits since its checkpoint.
    pub(in crate::cycle) fn overwritten_by(
        &mut self,
        draft: &Draft,
        target: &TargetConfig,
        files: &Files,
        outcome: &Outcome,
    ) -> Vec<OverwrittenCommit> {
        let (key, mut found) = (&target.key, self.find_overwritten(target, files, outcome));
        if matches!(draft.kind, DraftKind::Window { .. }) {
            merge(&mut found, self.overwritten_texts(target, files, outcome));
        }
        for collection in draft.collections() {
            let resumed = self.git.inspection.baselines.resumed(key, &collection);
            if let Some((matched, known)) = resumed.filter(|_| !outcome.edits.is_empty())
                && let Some(root) = self.history().root().cloned()
            {
                let mut changes = FolderChanges::default();
                let unfetched = self.steps(&known, &root, false);
                let fetched = self.steps(&matched, &known, true);
                if let Some(store) = &mut self.git.store {
                    for fetch in fetched.iter().chain(&unfetched) {
                        changes.record(store, &target.folder, fetch);
                    }
                }
                merge(&mut found, self.replaced(&changes, target, files, outcome));
            }
            self.git
                .foreign_changes
                .planned
                .insert((key.clone(), collection));
        }
        let baselines = &self.git.inspection.baselines;
        match &draft.kind {
            DraftKind::Resync(snapshot) => baselines.note_planned(key, &snapshot.collection, None),
            DraftKind::Window { entries, .. } => {
                for entry in entries {
                    baselines.note_planned(key, &entry.collection, Some(entry.object_id()));
                }
            }
        }
        found
    }

    /// Called when everything that was planned is pushed.
    pub(in crate::cycle) fn release_baselines(&mut self) {
        for (target, collection) in std::mem::take(&mut self.git.foreign_changes.planned) {
            self.git.inspection.baselines.release(&target, &collection);
        }
    }

    /// Returns the commits of others in a range, oldest first. The range is one step after a forced push, and on a pull
    /// request's branch, where our merges bring their changes.
    fn steps(&mut self, from: &CommitId, to: &CommitId, may_be_applied: bool) -> Vec<Fetch> {
        let step = |from, to| Fetch {
            sequence: 1,
            from,
            to,
            may_be_applied,
        };
        let is_proposed = self.git.proposal.is_some();
        let mut history = self.history();
        if from == to || !history.fetch_if_there(to).unwrap_or(false) {
            return Vec::new();
        }
        if !is_proposed && let Ok(Some(commits)) = history.foreign_commits(to.clone(), Some(from)) {
            let commits = commits.into_iter().rev();
            return commits
                .filter_map(|(commit, parent)| Some(step(parent?, commit)))
                .collect();
        }
        let is_there = history.fetch_if_there(from).unwrap_or(false);
        Vec::from_iter(is_there.then(|| step(from.clone(), to.clone())))
    }
}
