//! Which inputs of a build an edit may write. A value is written where it is set, and overridden where that file
//! belongs to others too.

use std::collections::BTreeSet;

use deployed::{Access, WRITTEN_BY_FLUX};
use kustomize::change::Scope;
use kustomize::{PatchMode, Render};
use model::{FolderPath, RepoPath};

use crate::plan::pass::Pass;
use crate::plan::policy::Policy;

/// What an attempt does with a value from a file that another deployment reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::plan) enum OtherReaders {
    /// It edits the file, and is refused later if that affects the other deployment.
    Edit,
    Override,
    /// It edits the file, because no override could take the edit and `sharedFiles: Edit` allows that.
    LastResort,
}

pub(in crate::plan) fn scope<'s>(
    policy: &'s Policy,
    root: &'s FolderPath,
    other_readers: OtherReaders,
    read_only: &'s BTreeSet<RepoPath>,
) -> Scope<'s> {
    let patches = match other_readers {
        // Authoring computes our patch anew, which would move its earlier overrides into the base.
        OtherReaders::LastResort => PatchMode::Edit,
        OtherReaders::Edit | OtherReaders::Override => policy.kustomize.patches,
    };
    match (policy.is_owned(), other_readers) {
        (true, _) => Scope::new(&policy.folder, patches)
            .owned(&policy.inputs_beside, read_only)
            .with_all_routes(policy.takes_all_routes()),
        (false, OtherReaders::Override) => Scope::new(root, patches),
        (false, _) => Scope::new(&policy.folder, patches),
    }
}

impl Pass<'_, '_> {
    /// Returns the inputs of a build that stay as they are in a folder that people own.
    pub(in crate::plan) fn read_only_files(
        &self,
        root: &FolderPath,
        render: &Render,
        other_readers: OtherReaders,
    ) -> BTreeSet<RepoPath> {
        let authors_patches = self.policy.kustomize.patches == PatchMode::Author;
        let is_read_only = |file: &&RepoPath| match (other_readers, self.access(&[root], file)) {
            _ if authors_patches && WRITTEN_BY_FLUX.contains(&file.file_name()) => true,
            (OtherReaders::Edit | OtherReaders::LastResort, _) => false,
            (OtherReaders::Override, Access::Closed(_) | Access::LastResort) => true,
            (OtherReaders::Override, Access::Own | Access::ReadByOthers) => {
                self.folder.holder_of(file).is_some()
            }
        };
        let inputs = render.reads.files().filter(|_| self.policy.is_owned());
        inputs.filter(is_read_only).cloned().collect()
    }
}
