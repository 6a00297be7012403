//! The Git job's part in a folder that is shared with an applier: reading earlier commits of the folder.
//!
//! [`history`] answers the state machine's questions about them, and [`snapshot`] reduces a snapshot to what users
//! changed.

mod history;
mod snapshot;

use model::{CommitId, Files, FolderPath, ResourceId};

use super::CycleError;
use super::cycle_error::{from_store, store_is_closed};
use super::git_context::GitContext;
use super::order::Cycle;

impl Cycle<'_> {
    /// Returns the files of a commit, which is fetched if the store lacks it. Returns `None` if the server does not
    /// send it, or if something else is at the folder's path.
    fn files_at(
        &mut self,
        commit: &CommitId,
        folder: &FolderPath,
    ) -> Result<Option<Files>, CycleError> {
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
            remote
                .ls_remote()
                .map_err(|error| super::cycle_error::from_remote(&error))?;
            if remote.fetch(store, commit, None).is_err() {
                tracing::warn!(branch = %identity.key, %commit, %error, "cannot fetch an applied commit");
                return Ok(None);
            }
        }
        Ok(store
            .snapshot(commit, folder)
            .ok()
            .map(|snapshot| snapshot.files))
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
