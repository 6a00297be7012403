//! What follows from who owns and applies a folder: the files that are skipped, and those that are not deployed.

use kustomize::register::governing;
use model::{FileEntry, FolderPath, IssueKind, Refusal, RefusalCode, RepoPath, ResourceId};

use super::index::{AcceptedFolder, Folder};
use super::role::{Part, is_yaml};

/// How a folder is used. The default is a mirror.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Usage {
    /// Whether people own it.
    pub is_owned: bool,
    /// Whether charts and files without readable documents are skipped, as opposed to refusing the folder.
    pub skips_other_files: bool,
    /// Whether the folder may be a chart, or have nothing but charts.
    pub accepts_charts: bool,
    /// Whether symbolic links and submodules that no build reads are skipped too.
    pub skips_links: bool,
    /// The directories that its appliers build.
    pub applied: Vec<FolderPath>,
}

impl Folder {
    /// Sets how the folder is used. Call [`update`](Self::update) next.
    pub fn set_usage(&mut self, usage: Usage) {
        self.usage = usage;
    }

    /// Returns the documents that are applied as they are written, without a build.
    pub fn plain_documents(&self) -> impl Iterator<Item = &super::Document> {
        self.documents()
            .filter(|it| self.builds.part(&it.path) == Part::Alone && !self.is_undeployed(&it.path))
    }

    /// Whether a faulty file is skipped.
    pub(super) fn is_skipped(&self, path: &RepoPath) -> bool {
        if self.is_link(path) {
            return self.usage.skips_links && self.builds.part(path) == Part::Alone;
        }
        self.usage.skips_other_files && self.has_no_manifests(path)
    }

    fn is_link(&self, path: &RepoPath) -> bool {
        matches!(
            self.files.get(path),
            Some(FileEntry::Symlink | FileEntry::Submodule)
        )
    }

    /// Returns the report about the first skipped file that may hold objects.
    pub fn unreadable_file(&self) -> Option<Refusal> {
        let skipped = self.faulty_manifests().filter(|path| self.is_skipped(path));
        let mut issues = skipped.filter_map(|path| {
            let file = &self.scanned[path];
            let is_linked_manifest =
                self.is_link(path) && is_yaml(path.file_name()) && !self.is_governed(path);
            file.issues.iter().find(|it| {
                is_linked_manifest
                    || file.may_hold_objects
                    || it.issue == Some(IssueKind::InvalidYaml)
            })
        });
        let mut first = issues.next()?.clone();
        first.code = RefusalCode::UnreadableFile;
        first.message += "; no new document is written until it can be read";
        let more = issues.count();
        if more > 0 {
            first.message += &format!(" ({more} more file(s) cannot be read)");
        }
        Some(first)
    }

    /// Whether people keep a file under a kustomization, and neither a build nor an applier reads it.
    pub(super) fn is_undeployed(&self, path: &RepoPath) -> bool {
        let reads_plainly = |applied: &FolderPath| {
            applied.contains(path) && governing(self.builds.graph(), path, applied).is_none()
        };
        self.usage.is_owned
            && self.builds.part(path) == Part::Alone
            && self.is_governed(path)
            && !self.usage.applied.iter().any(reads_plainly)
    }
}

impl AcceptedFolder<'_> {
    pub(crate) fn unreadable_file(&self) -> Option<Refusal> {
        self.0.unreadable_file()
    }

    pub(crate) fn is_undeployed(&self, path: &RepoPath) -> bool {
        self.0.is_undeployed(path)
    }

    /// Whether every applier is known to use another build.
    pub fn is_unapplied_build(&self, root: &FolderPath) -> bool {
        let applied = &self.0.usage.applied;
        !applied.is_empty()
            && applied
                .iter()
                .all(|it| it != root && self.builds().contains_key(it))
    }

    /// Whether a build gives an object of this identity to another environment.
    pub(crate) fn is_other_environment(&self, root: &FolderPath, id: &ResourceId) -> bool {
        let others = self.0.builds.other_environments.get(id);
        others.is_some_and(|roots| roots.contains(root))
    }

    /// Whether it has documents, and none in a subfolder.
    pub(crate) fn is_flat(&self) -> bool {
        self.facts().documents > 0 && self.managed().all(|path| path.parent() == self.0.path)
    }
}
