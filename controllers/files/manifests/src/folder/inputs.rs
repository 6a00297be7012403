//! Finds the files that the repository's kustomizations read as patches or as the configuration of a transformer.
//!
//! A patch looks like a manifest, and the kustomization that shows the difference can be anywhere in the repository.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{FileChange, FileEntry, FileTree, Files, FolderPath, ReadError, RepoPath};

use super::builds::parts;
use super::role::{Part, is_kustomization};
use kustomize::{Cache, Graph, graph_with};

/// The inputs of all kustomizations of a commit. A file that any of them lists as a resource is not among them.
#[derive(Debug, Clone, Default)]
pub(super) struct RepositoryInputs {
    /// The commit that was last seen.
    files: Option<Files>,
    pub(super) kustomizations: Arc<[RepoPath]>,
    /// The kustomizations that read each input.
    inputs: Arc<BTreeMap<RepoPath, BTreeSet<RepoPath>>>,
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
            let readers = graph.folders().filter_map(|folder| graph.get(folder));
            self.kustomizations = readers.map(|reader| reader.path.clone()).collect();
            self.inputs = Arc::new(inputs(&graph));
        }
        self.files = Some(tree.files.clone());
        Ok(())
    }

    fn is_affected_by(&self, FileChange { path, entry }: &FileChange, before: &Files) -> bool {
        let is_file = |entry: Option<&FileEntry>| matches!(entry, Some(FileEntry::Regular { .. }));
        is_kustomization(path.file_name())
            // A transformer can name further files.
            || self.inputs.contains_key(path)
            // Only entries that lead to a file count.
            || (!self.kustomizations.is_empty() && is_file(entry.as_ref()) != is_file(before.get(path)))
    }

    /// Returns the files of a folder that are inputs of a kustomization outside of it.
    pub(super) fn below(&self, folder: &FolderPath) -> impl Iterator<Item = &RepoPath> {
        let paths = self.inputs.keys();
        paths.filter(|path| folder.contains(path) && self.reader(path, folder).is_some())
    }

    /// Returns a kustomization outside of a folder that has a file as an input. Those inside are either the folder's
    /// own builds or ignored.
    pub(super) fn reader(&self, path: &RepoPath, folder: &FolderPath) -> Option<&RepoPath> {
        self.inputs
            .get(path)?
            .iter()
            .find(|it| !folder.contains(it))
    }
}

/// Returns the kustomizations that read each input. A generator's file is none: it may well be a manifest too.
fn inputs(graph: &Graph) -> BTreeMap<RepoPath, BTreeSet<RepoPath>> {
    let parts = parts(graph);
    let mut inputs: BTreeMap<RepoPath, BTreeSet<RepoPath>> = BTreeMap::new();
    for reader in graph.folders().filter_map(|folder| graph.get(folder)) {
        let files = reader
            .patch_files()
            .chain(&reader.unread)
            .chain(&reader.settings);
        for path in files.filter(|path| parts.get(*path) == Some(&Part::Input)) {
            inputs
                .entry(path.clone())
                .or_default()
                .insert(reader.path.clone());
        }
    }
    inputs
}
