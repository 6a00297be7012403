//! Decides what becomes of each draft: a commit, refusals, or both.
//!
//! [`select`] takes out what must not be planned, and plans the rest. Each of its steps
//! returns a [`SetAside`]. [`verdict`] joins those with the plan's results, and [`write`](mod@write) makes the commit.

mod select;
mod set_aside;
mod verdict;
mod write;

use std::sync::Arc;

use manifests::{Outcome, Policy};
use model::{Files, FolderPath};
use repository::StoreError;
use writer_state::applier::SnapshotBase;

pub(super) use self::set_aside::SetAside;
pub(super) use self::write::{added, changed, tree_edit};
use super::cycle_error::{folder_refusal, from_store};
use super::order::Cycle;
use super::projection::CommitError;
use super::{CycleError, DraftOutcome, DraftResult};
use crate::message::TargetConfig;
use crate::state::{Draft, DraftKind};

/// A draft, and what it is planned against.
struct Subject<'d> {
    draft: &'d Arc<Draft>,
    /// The current settings, which may be newer than the draft's.
    target: Arc<TargetConfig>,
    policy: Policy,
    /// They include the pending writes.
    files: Files,
    /// Set for a snapshot of a folder that people own.
    base: Option<SnapshotBase>,
}

impl Cycle<'_> {
    /// Plans all undecided drafts in order, each on top of the previous one.
    pub(super) fn decide(&mut self) -> Result<(), CycleError> {
        for draft in self.request.drafts.clone() {
            if self
                .outcome
                .drafts
                .iter()
                .any(|outcome| outcome.id == draft.id)
            {
                continue;
            }
            let earlier = self.pending.len();
            let mut result = self.decide_one(&draft)?;
            if self.pending.len() == earlier && self.catch_up()? {
                result = self.decide_one(&draft)?;
            }
            self.outcome.drafts.push(DraftOutcome {
                id: draft.id,
                result,
            });
        }
        Ok(())
    }

    /// Reads the refs, unless this cycle has, and returns whether the base commit changed.
    /// A plan that leaves something out needs this: after a lost race only what was written is planned again, so an
    /// outdated "unchanged" or refusal would lose an edit.
    fn catch_up(&mut self) -> Result<bool, CycleError> {
        let has_moved = !self.refs_read && self.ls_remote()?;
        if has_moved {
            self.project()?;
        }
        Ok(has_moved)
    }

    fn decide_one(&mut self, draft: &Arc<Draft>) -> Result<DraftResult, CycleError> {
        let target = Arc::clone(self.current_config(&draft.target));
        if target.suspended {
            return Ok(DraftResult::Suspended);
        }
        let policy = self.git.policy(&target, target.prune, &draft.types());
        let files = match self.attempt()?.snapshot(&target.folder) {
            Ok(snapshot) => snapshot.files,
            Err(error) => return refuse_folder(&error, &target.folder),
        };
        let subject = Subject {
            base: self.snapshot_base(draft),
            draft,
            target,
            policy,
            files,
        };

        let mut selection = self.select(&subject)?;
        let (mut outcome, values) = self.plan_selection(&subject, &mut selection)?;
        if !outcome.folder.is_accepted() {
            return Ok(DraftResult::FolderRefused(outcome.folder.issues().to_vec()));
        }
        // Before the search for overwritten commits, which finds each only once.
        if !is_written_whole(draft, &outcome) && self.catch_up()? {
            return self.decide_one(draft);
        }

        let overruled = selection.aside.overwritten_by(Some(draft), &outcome);
        let mut verdict = self.verdict(&subject, selection, &mut outcome, &values);
        let secrets = outcome.differences.secrets.clone();
        verdict.write = match self.write(&subject, outcome, &values, overruled) {
            Ok(write) => write,
            Err(CommitError::Store(error)) => return refuse_folder(&error, &subject.target.folder),
            Err(CommitError::CycleError(error)) => return Err(error),
        };
        super::details::mask(&secrets, draft, &mut verdict);
        let results = Arc::new(verdict.results(draft.entries()));
        if let Some((write, pending)) = verdict.write.as_mut().zip(self.pending.last_mut()) {
            write.results = results;
            Arc::make_mut(pending).results = Arc::clone(&write.results);
        }
        Ok(DraftResult::Classified(Box::new(verdict)))
    }

    /// Returns the target's current settings, unless the name now belongs to a different target: a draft must never be
    /// written into a folder that it was not meant for.
    pub(super) fn current_config<'t>(
        &'t self,
        earlier: &'t Arc<TargetConfig>,
    ) -> &'t Arc<TargetConfig> {
        let same = |target: &&Arc<TargetConfig>| {
            target.key == earlier.key && target.folder == earlier.folder
        };
        self.request.targets.iter().find(same).unwrap_or(earlier)
    }
}

fn refuse_folder(error: &StoreError, folder: &FolderPath) -> Result<DraftResult, CycleError> {
    match folder_refusal(error, folder) {
        Some(refusal) => Ok(DraftResult::FolderRefused(vec![refusal])),
        None => Err(from_store(error)),
    }
}

fn is_written_whole(draft: &Draft, outcome: &Outcome) -> bool {
    matches!(draft.kind, DraftKind::Window { .. })
        && changed(outcome).len() == draft.len()
        && outcome.refusals().next().is_none()
}
