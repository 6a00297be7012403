//! Which inputs of a build an edit may write. A value is written where it is set, and overridden where that file
//! belongs to others too.

use std::collections::BTreeSet;

use kustomize::change::Scope;
use kustomize::{PatchMode, Render};
use model::{FolderPath, ReadError, RepoPath};

use super::planner::Planner;
use super::policy::Policy;

/// `flux bootstrap` writes these again, without anybody's edits.
const GENERATED_BY_FLUX: [&str; 2] = ["gotk-components.yaml", "gotk-sync.yaml"];

/// What an attempt does with a value from a file that another deployment reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SharedFiles {
    /// It edits the file, and is refused later if that affects the other deployment.
    Edit,
    Override,
}

pub(super) fn scope<'s>(
    policy: &'s Policy,
    root: &'s FolderPath,
    shared: SharedFiles,
    read_only: &'s BTreeSet<RepoPath>,
) -> Scope<'s> {
    let patches = policy.kustomize.patches;
    match (policy.is_owned(), shared) {
        (true, _) => Scope::new(&policy.folder, patches).owned(&policy.own_inputs, read_only),
        (false, SharedFiles::Edit) => Scope::new(&policy.folder, patches),
        (false, SharedFiles::Override) => Scope::new(root, patches),
    }
}

impl Planner<'_, '_> {
    /// Returns the inputs of a build that stay as they are in a folder that people own.
    pub(super) fn read_only_files(
        &mut self,
        root: &FolderPath,
        render: &Render,
        shared: SharedFiles,
    ) -> Result<BTreeSet<RepoPath>, ReadError> {
        let mut read_only = BTreeSet::new();
        if !self.policy.is_owned() {
            return Ok(read_only);
        }

        if shared == SharedFiles::Override {
            read_only = self.read_by_others(root, render)?;
        }
        if self.policy.kustomize.patches == PatchMode::Author {
            let is_generated = |file: &&RepoPath| GENERATED_BY_FLUX.contains(&file.file_name());
            read_only.extend(render.reads.files().filter(is_generated).cloned());
        }
        Ok(read_only)
    }

    /// Returns the inputs of other builds that `sharedFiles: Edit` opens in a folder that people own.
    pub(super) fn writable_shared_files(
        &mut self,
        root: &FolderPath,
    ) -> Result<BTreeSet<RepoPath>, ReadError> {
        match self.policy.is_owned() && self.policy.kustomize.edit_shared_files {
            true => self.inputs_of_other_builds(root, true),
            false => Ok(BTreeSet::new()),
        }
    }
}
