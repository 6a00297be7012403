//! Finds the files that the repository's kustomizations read as something other than manifests: patches, generator
//! inputs, transformers, replacements, configurations and Helm values.
//!
//! A patch looks like a manifest, and the kustomization that shows the difference can be anywhere in the repository.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{FileChange, FileEntry, FileTree, Files, FolderPath, ReadError, RepoPath};

use super::builds::parts;
use super::role::{Part, is_kustomization};
use crate::kustomize::{Cache, graph_with};

/// The inputs of all kustomizations of a commit. A file that any of them lists as a resource is not among them.
#[derive(Debug, Clone, Default)]
pub(super) struct RepositoryInputs {
    /// The commit that was last seen.
    files: Option<Files>,
    has_kustomizations: bool,
    inputs: Arc<BTreeSet<RepoPath>>,
}

impl RepositoryInputs {
    /// Moves to another commit. The repository is searched again only if a change can affect the result.
    pub(super) fn update(
        &mut self,
        tree: FileTree<'_>,
        cache: &mut Cache,
    ) -> Result<(), ReadError> {
        let is_current = self.files.as_ref().is_some_and(|before| {
            let changes = tree.files.changes_since(before);
            !changes.iter().any(|it| self.is_affected_by(it, before))
        });
        if !is_current {
            cache.retain(|path| tree.files.get(path).is_some());
            let graph = graph_with(tree, &FolderPath::root(), cache)?;
            self.has_kustomizations = graph.folders().next().is_some();
            let parts = parts(&graph).into_iter();
            let inputs = parts.filter_map(|(path, part)| (part == Part::Input).then_some(path));
            self.inputs = Arc::new(inputs.collect());
        }
        self.files = Some(tree.files.clone());
        Ok(())
    }

    fn is_affected_by(&self, FileChange { path, entry }: &FileChange, before: &Files) -> bool {
        let is_file = |entry: Option<&FileEntry>| matches!(entry, Some(FileEntry::Regular { .. }));
        is_kustomization(path.file_name())
            // A transformer can name further files.
            || self.inputs.contains(path)
            // Only entries that lead to a file count.
            || (self.has_kustomizations && is_file(entry.as_ref()) != is_file(before.get(path)))
    }

    /// Returns the inputs in a folder.
    pub(super) fn below(&self, folder: &FolderPath) -> impl Iterator<Item = &RepoPath> {
        self.inputs.iter().filter(|path| folder.contains(path))
    }
}
