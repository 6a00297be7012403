//! The Git job's part in a folder that is shared with an applier: reading earlier commits of the folder.
//!
//! [`history`] answers the state machine's questions about them, [`snapshot`] reduces a snapshot to what users
//! changed, and [`edits`] tells what Git supplies.

mod edits;
mod history;
mod snapshot;

use manifests::Policy;
use manifests::plan::RenderedFolder;
use model::{CommitId, FileTree, Files, FolderPath, ReadError, ResourceId};

use super::cycle_error::{from_read, from_remote, from_store, store_is_closed};
use super::git_context::GitContext;
use super::order::Cycle;
use super::{CycleError, Unanswered};

/// How many commits since the base commit are read.
const MAX_COMMITS: usize = 1000;

impl Cycle<'_> {
    /// Returns the files of a commit, which is fetched if the store lacks it. Returns `None` if the server does not
    /// send it, or if something else is at the folder's path.
    fn files_at(
        &mut self,
        commit: &CommitId,
        folder: &FolderPath,
    ) -> Result<Option<Files>, CycleError> {
        if !self.fetch_if_there(commit)? {
            return Ok(None);
        }
        let snapshot = self.git.opened_store()?.snapshot(commit, folder);
        Ok(snapshot.ok().map(|snapshot| snapshot.files))
    }

    /// Fetches a commit that may be gone from the remote. Returns whether the store has it now.
    pub(super) fn fetch_if_there(&mut self, commit: &CommitId) -> Result<bool, CycleError> {
        let GitContext {
            remote,
            store,
            identity,
            ..
        } = &mut *self.git;
        let store = store.as_mut().ok_or_else(store_is_closed)?;
        let has = store.has(commit).map_err(|error| from_store(&error))?;
        if !has && let Err(error) = remote.fetch(store, commit, None) {
            // An outage must not pass for a commit that is gone.
            remote.ls_remote().map_err(|error| from_remote(&error))?;
            if remote.fetch(store, commit, None).is_err() {
                tracing::warn!(branch = %identity.key, %commit, %error, "cannot fetch an earlier commit");
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Reads the folder at a commit. Returns `None` if the commit is gone or the folder is refused there.
    pub(super) fn read_at<T>(
        &mut self,
        commit: &CommitId,
        policy: &Policy,
        read: impl FnOnce(&mut RenderedFolder<'_>) -> Result<T, ReadError>,
    ) -> Result<Option<T>, CycleError> {
        let Some(files) = self.files_at(commit, &policy.folder)? else {
            return Ok(None);
        };
        let GitContext {
            store,
            earlier_folders,
            ..
        } = &mut *self.git;
        let tree = FileTree {
            files: &files,
            contents: store.as_ref().ok_or_else(store_is_closed)?,
        };
        let folder = RenderedFolder::read(earlier_folders.known(&policy.folder), tree, policy);
        let read = folder.and_then(|folder| folder.map(|mut folder| read(&mut folder)).transpose());
        read.map_err(|error| from_read(&error))
    }

    /// Returns the tip of the branch. That of a pull request's base stands in while the branch does not exist.
    fn tip(&self) -> Option<CommitId> {
        let tip = self.git.base_commit.as_ref()?.tip.clone();
        tip.or_else(|| self.parent_tip_after(None))
    }

    /// Returns the tip that an applier of this commit follows.
    fn tip_after(&self, applied: Option<&CommitId>) -> Option<CommitId> {
        self.parent_tip_after(applied).or_else(|| self.tip())
    }

    /// Returns whether the tip contains a commit, fetching missing history as needed.
    fn is_on_branch(&mut self, commit: &CommitId) -> Result<bool, CycleError> {
        let Some(tip) = self.tip_after(Some(commit)) else {
            return Ok(false);
        };
        let sought = Unanswered {
            commit: commit.clone(),
            on: None,
            through: None,
        };
        Ok(tip == *commit || self.history_holds(&tip, &sought)?)
    }

    /// Returns the commits after `base`, or none if a forced push has dropped it.
    fn commits_since(&mut self, base: &CommitId) -> Result<Vec<CommitId>, CycleError> {
        self.tip_after(Some(base))
            .map_or(Ok(Vec::new()), |tip| self.commits_between(base, &tip))
    }

    /// Returns the commits after `base` up to `end`, newest first. There are none unless both are on the branch.
    fn commits_between(
        &mut self,
        base: &CommitId,
        end: &CommitId,
    ) -> Result<Vec<CommitId>, CycleError> {
        if !self.is_on_branch(base)? || !self.is_on_branch(end)? {
            return Ok(Vec::new());
        }
        let history = self
            .git
            .opened_store()?
            .history_between(end, Some(base), MAX_COMMITS);
        Ok(history.map_err(|error| from_store(&error))?.commits)
    }

    /// Returns those of the objects that have a document or are built in the folder as it was last planned.
    pub(super) fn existing<'a>(
        &mut self,
        folder: &FolderPath,
        objects: impl Iterator<Item = &'a ResourceId>,
    ) -> Vec<ResourceId> {
        let Ok(folder) = self.git.folders.known(folder).accept() else {
            return Vec::new();
        };
        objects.filter(|id| folder.contains(id)).cloned().collect()
    }
}
