//! Which inputs of a build an edit may write. A value is written where it is set, and overridden where that file
//! belongs to others too.

use std::collections::BTreeSet;

use kustomize::change::Scope;
use kustomize::{PatchMode, Render};
use model::{FolderPath, ReadError, Refusal, RepoPath, ResourceId};

use super::planner::Planner;
use super::policy::Policy;
use super::refuse;

/// `flux bootstrap` writes these again, without anybody's edits.
const GENERATED_BY_FLUX: [&str; 2] = ["gotk-components.yaml", "gotk-sync.yaml"];

/// What an attempt does with a value from a file that another deployment reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SharedFiles {
    /// It edits the file, and is refused later if that affects the other deployment.
    Edit,
    Override,
    /// It edits the file, because no override could take the edit and `sharedFiles: Edit` allows that.
    LastResort,
}

pub(super) fn scope<'s>(
    policy: &'s Policy,
    root: &'s FolderPath,
    shared: SharedFiles,
    read_only: &'s BTreeSet<RepoPath>,
) -> Scope<'s> {
    let patches = match shared {
        // Authoring computes our patch anew, which would move its earlier overrides into the shared file.
        SharedFiles::LastResort => PatchMode::Edit,
        SharedFiles::Edit | SharedFiles::Override => policy.kustomize.patches,
    };
    match (policy.is_owned(), shared) {
        (true, _) => Scope::new(&policy.folder, patches).owned(&policy.own_inputs, read_only),
        (false, SharedFiles::Override) => Scope::new(root, patches),
        (false, _) => Scope::new(&policy.folder, patches),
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
        if shared != SharedFiles::LastResort {
            let protected = self.protected_among(root, render.reads.files());
            read_only.extend(protected.into_iter().cloned());
        }
        if self.policy.kustomize.patches == PatchMode::Author {
            let is_generated = |file: &&RepoPath| GENERATED_BY_FLUX.contains(&file.file_name());
            read_only.extend(render.reads.files().filter(is_generated).cloned());
        }
        Ok(read_only)
    }

    /// Returns those inputs of a build that get an override in spite of `sharedFiles: Edit`. The readers must be known.
    pub(super) fn protected_among<'f>(
        &self,
        root: &FolderPath,
        inputs: impl IntoIterator<Item = &'f RepoPath>,
    ) -> BTreeSet<&'f RepoPath> {
        match self.policy.shares_as_last_resort() {
            true => self.shared_bases_among(root, inputs),
            false => BTreeSet::new(),
        }
    }

    /// Refuses to encrypt a plain document that others deploy. They may not get the encrypted file, or have no key.
    pub(super) fn refuse_leaving_base(
        &mut self,
        id: &ResourceId,
        path: &RepoPath,
    ) -> Result<Option<Refusal>, ReadError> {
        // Otherwise every change of a shared file is refused.
        if !self.policy.kustomize.edit_shared_files {
            return Ok(None);
        }

        self.has_readers()?;
        let mut builds = self.folder.made(id).iter();
        let is_shared = self.refuse_other_applier(path).is_some()
            || builds.any(|it| !self.shared_bases_among(&it.root, [path]).is_empty());
        Ok(is_shared.then(|| refuse::of_object(id, refuse::plain_in_shared_base(path))))
    }

    /// Returns those inputs of a build that another deployment reads without deploying this whole build.
    fn shared_bases_among<'f>(
        &self,
        root: &FolderPath,
        inputs: impl IntoIterator<Item = &'f RepoPath>,
    ) -> BTreeSet<&'f RepoPath> {
        let inputs = BTreeSet::from_iter(inputs);
        let theirs = self.other_inputs(root, true);
        let mut shared = BTreeSet::from_iter(theirs.filter_map(|it| inputs.get(it).copied()));

        let has_other_applier = |file: &RepoPath| self.refuse_other_applier(file).is_some();
        let build = self.folder.builds().get(root);
        let all_inputs = BTreeSet::from_iter(build.iter().flat_map(|it| it.render.reads.files()));
        let is_deployed_twice =
            build.is_some() && all_inputs.iter().all(|it| has_other_applier(it));
        if is_deployed_twice {
            let read_in_part = self.folder.read_in_part(&all_inputs);
            shared.extend(inputs.iter().filter(|file| read_in_part.contains(*file)));
        } else {
            shared.extend(inputs.iter().filter(|file| has_other_applier(file)));
        }
        shared
    }
}
