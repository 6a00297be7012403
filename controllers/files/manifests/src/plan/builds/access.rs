//! Asks [`deployed::Readers`] which files an edit may write, before the write and again for what it has changed.

use std::collections::{BTreeMap, BTreeSet};

use deployed::{Access, Others, Permission};
use kustomize::PatchMode;
use kustomize::register::governing;
use model::{ApplierOwner, FolderPath, Refusal, RepoPath, ResourceId};

use super::built::Changes;
use crate::plan::outcome::FileContent;
use crate::plan::pass::Pass;
use crate::plan::refuse;

impl Pass<'_, '_> {
    /// Returns the other deployments that read a file of some builds, or a plain document if there is no build.
    fn others(&self, roots: &[&FolderPath], file: &RepoPath) -> Option<Others> {
        let own = self.folder.deployment(roots, file);
        Some(self.readers.as_ref()?.of_file(file, &own))
    }

    /// A mirror owns its folder. Only rendering again protects the builds that include it.
    pub(in crate::plan) fn access(&self, roots: &[&FolderPath], file: &RepoPath) -> Access {
        let others = self.others(roots, file).filter(|_| self.policy.is_owned());
        others.map_or(Access::Own, |it| it.access(self.policy.permission()))
    }

    /// Returns why a file must stay as it is.
    pub(in crate::plan) fn refuse_file(
        &self,
        roots: &[&FolderPath],
        file: &RepoPath,
    ) -> Option<Refusal> {
        if let Some(folder) = self.folder.holder_of(file) {
            return Some(refuse::held(file, folder));
        }
        match self.access(roots, file) {
            Access::Closed(obstacle) => Some(refuse::closed(&obstacle)),
            Access::Own | Access::ReadByOthers | Access::LastResort => None,
        }
    }

    /// Refuses changes of a file that is closed. `moved` are the builds of the folder in which they show.
    pub(in crate::plan) fn refuse_changes(
        &self,
        moved: &[FolderPath],
        changed: &Changes,
    ) -> Option<Refusal> {
        if let Some(reason) = self.readers.as_ref().and_then(|it| it.pending()) {
            return Some(refuse::unknown_readers(reason));
        }
        let mut files = changed
            .keys()
            .filter(|file| changed.get(*file) != self.changed.get(*file));
        files.find_map(|file| self.refuse_file(&self.builds_with(moved, file), file))
    }

    /// Says who else deploys all files of an applier. Under two names, a document is found for neither object.
    pub(in crate::plan) fn refuse_closed_applier(&self, applier: &ApplierOwner) -> Option<Refusal> {
        let (readers, builds) = (self.readers.as_ref()?, self.policy.applier_builds());
        let is_covered = |owner: &ApplierOwner| builds.iter().any(|build| build.owner == *owner);
        let permission = Permission {
            edits_shared_files: false,
            ..self.policy.permission()
        };
        let mut own = builds.iter().filter(|build| build.owner == *applier);
        let closed = own
            .find_map(|build| readers.closed_files_of(self.tree, build, &is_covered, permission))?;
        let may_edit = self.policy.kustomize.edit_shared_files && !closed.obstacle.roots.is_empty();
        (closed.is_total && !may_edit).then(|| refuse::closed(&closed.obstacle))
    }

    /// Returns those builds that read a file, or that get it as a new one.
    pub(in crate::plan) fn builds_with<'r>(
        &self,
        roots: &'r [FolderPath],
        file: &RepoPath,
    ) -> Vec<&'r FolderPath> {
        let is_new = self.tree.files.get(file).is_none();
        let has_file = |root: &&FolderPath| match self.folder.builds().get(*root) {
            Some(_) if is_new => self
                .folder
                .graph()
                .reached_from(root)
                .iter()
                .any(|it| it.contains(file)),
            Some(_) => self.folder.graph().may_change(root, |input| input == file),
            None => false,
        };
        roots.iter().filter(has_file).collect()
    }

    /// Whether an overlay deletes the objects of a file with a patch, because others need the file as it is.
    pub(in crate::plan) fn deletes_by_patch(&self, root: &FolderPath, file: &RepoPath) -> bool {
        self.policy.kustomize.patches == PatchMode::Author
            && (self
                .others(&[root], file)
                .is_some_and(|it| it.has_partial_reader())
                || matches!(self.access(&[root], file), Access::Closed(obstacle) if obstacle.is_generated))
    }

    /// Whether no other deployment would get a new object of a kustomization, unless `sharedWith` names it.
    pub(in crate::plan) fn is_private(&self, root: &FolderPath, overlay: &FolderPath) -> bool {
        let file = self.kustomization_of(overlay);
        let others = self.others(&[root], &file);
        self.refuse_file(&[root], &file).is_none()
            && !others.is_some_and(|it| it.has_partial_reader())
    }

    /// Refuses to encrypt a plain document that others deploy. They may not get the encrypted file, or have no key.
    pub(in crate::plan) fn refuse_leaving_base(
        &self,
        id: &ResourceId,
        file: &RepoPath,
    ) -> Option<Refusal> {
        let roots = Vec::from_iter(self.folder.made(id).iter().map(|made| &made.root));
        let has_other_readers = self
            .others(&roots, file)
            .is_some_and(|it| it.note().is_some());
        // Otherwise the change of the file is refused, with a better remedy.
        let may_be_written = self.policy.is_owned() && self.refuse_file(&roots, file).is_none();
        (has_other_readers && may_be_written)
            .then(|| refuse::of_object(id, refuse::plain_in_base_of_others(file)))
    }

    /// Refuses a new encrypted file that another deployment would read, unless that reads one with the same keys already.
    pub(in crate::plan) fn refuse_key_unknown_to_readers(
        &self,
        moved: &[FolderPath],
        contents: &BTreeMap<RepoPath, FileContent>,
    ) -> Option<Refusal> {
        contents.iter().find_map(|(file, content)| {
            let FileContent::Encrypted(bytes) = content else {
                return None;
            };
            if !self.policy.is_owned() || self.tree.files.get(file).is_some() {
                return None;
            }

            let kustomization = governing(self.folder.graph(), file, &self.policy.folder);
            let listing = kustomization.map_or(file, |reader| &reader.path);
            let roots = self.builds_with(moved, listing);
            let others = self.others(&roots, listing)?;
            let note = others.note()?;

            let is_read_by_all = |known: &RepoPath| {
                self.others(&roots, known)
                    .is_some_and(|it| it.includes(&others))
            };
            let has_evidence = self
                .folder
                .encrypted_like(bytes.as_bytes())
                .any(is_read_by_all);
            (!has_evidence).then(|| refuse::key_unknown_to_readers(file, &note))
        })
    }

    /// Returns the builds of other deployments that read a changed file, and that are not the folder's.
    pub(in crate::plan) fn builds_elsewhere(
        &self,
        moved: &[FolderPath],
        changed: &Changes,
    ) -> BTreeSet<FolderPath> {
        let mut roots = BTreeSet::new();
        for (readers, file) in self
            .readers
            .iter()
            .flat_map(|it| changed.keys().map(move |file| (it, file)))
        {
            let own = self.folder.deployment(&self.builds_with(moved, file), file);
            roots.extend(readers.kustomizations_reading(file, &own).cloned());
        }
        roots.retain(|root| !self.folder.builds().contains_key(root));
        roots
    }
}
