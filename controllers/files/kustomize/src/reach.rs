//! Whether an applier's build reads a folder.

use model::files::Node;
use model::{Content, FileEntry, FileTree, FolderPath, ReadError, RepoPath};

use super::cache::Cache;
use super::graph::{graph_of, is_in};
use super::parse::FILE_NAMES;
use super::path::{Destination, follow};
use model::ignore::excludes;

/// What an applier builds, as its spec spells it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AppliedPath {
    pub path: String,
    /// Whether it reads the subfolders of a path that has no kustomization.
    pub is_recursive: bool,
    /// The components that it adds, relative to the path.
    pub components: Vec<String>,
    /// Whether `.sourceignore` files hide subfolders.
    pub reads_sourceignore: bool,
    /// More such patterns, from the root of the repository.
    pub excluded: String,
}

impl AppliedPath {
    /// Returns the path, unless it leaves the repository.
    pub fn folder(&self) -> Option<FolderPath> {
        resolve(&FolderPath::root(), &format!("./{}", self.path))
    }

    /// Returns whether the build reads a file of the folder, or would read a new one.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn reads(&self, tree: FileTree<'_>, folder: &FolderPath) -> Result<bool, ReadError> {
        let Some(path) = self.folder() else {
            return Ok(false);
        };
        if !is_in(&path, folder) && self.is_excluded(tree, folder)? {
            return Ok(false);
        }
        let mut starts: Vec<_> = self
            .components
            .iter()
            .filter_map(|it| resolve(&path, it))
            .collect();
        let mut open = vec![path];
        while let Some(at) = open.pop() {
            if is_in(&at, folder) {
                return Ok(true);
            }
            let nodes = || {
                tree.files
                    .folder(&at)
                    .into_iter()
                    .flat_map(|it| it.nodes.iter())
            };
            if nodes().any(|(name, _)| FILE_NAMES.contains(&&**name)) {
                starts.push(at);
            } else if self.is_recursive {
                let subfolders = nodes().filter(|(_, node)| matches!(node, Node::Folder(_)));
                let mut below: Vec<_> = subfolders
                    .filter_map(|(name, _)| resolve(&at, name))
                    .collect();
                // The folder does not exist yet.
                if is_in(folder, &at) && !below.iter().any(|next| is_in(folder, next)) {
                    return Ok(true);
                }
                open.append(&mut below);
            }
        }
        let graph = graph_of(tree, starts, &mut Cache::default())?;
        Ok(graph.folders().any(|at| {
            let mut files = graph
                .get(at)
                .into_iter()
                .flat_map(|reader| reader.possible_files());
            is_in(at, folder) || files.any(|file| folder.contains(file))
        }))
    }

    /// Returns whether the applier would not get a new file of the folder.
    fn is_excluded(&self, tree: FileTree<'_>, folder: &FolderPath) -> Result<bool, ReadError> {
        let Ok(file) = folder.join("new/new.yaml") else {
            return Ok(false);
        };
        let mut is_excluded = None;
        let starts = file.as_str().match_indices('/').map(|(at, _)| at + 1);
        for start in [0]
            .into_iter()
            .chain(starts)
            .filter(|_| self.reads_sourceignore)
        {
            let (above, below) = file.as_str().split_at(start);
            let path = RepoPath::new(format!("{above}.sourceignore")).ok();
            if let Some(FileEntry::Regular { content, .. }) =
                path.and_then(|path| tree.files.get(&path))
                && let Content::Bytes(text) = tree.contents.read(content)?
            {
                is_excluded = excludes(&String::from_utf8_lossy(&text), below).or(is_excluded);
            }
        }
        Ok(excludes(&self.excluded, file.as_str()).or(is_excluded) == Some(true))
    }
}

fn resolve(from: &FolderPath, spelled: &str) -> Option<FolderPath> {
    match follow(from, spelled) {
        Destination::Path(path) => FolderPath::new(path.as_str()).ok(),
        Destination::Root => Some(FolderPath::root()),
        Destination::Outside | Destination::Nowhere => None,
    }
}

#[cfg(test)]
mod tests {
    use model::{FilesInMemory, RepoPath};

    use super::*;

    #[test]
    fn a_build_reads_what_it_lists_or_finds() {
        let mut files = FilesInMemory::default();
        for (path, text) in [
            (
                "clusters/prod/apps/kustomization.yaml",
                "resources: [../../../apps/prod]",
            ),
            (
                "apps/prod/kustomization.yaml",
                "resources: [../../base/a.yaml]",
            ),
            ("apps/prod/backup/b.yaml", ""),
            ("base/a.yaml", ""),
            (".sourceignore", "/hidden\n/partly/*\n!/partly/prod"),
            (
                "parts/x/kustomization.yaml",
                "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component",
            ),
        ] {
            files.put(&RepoPath::new(path).unwrap(), text.as_bytes().to_vec());
        }
        let reads = |path: &str, is_recursive, folder: &str| {
            let components = vec!["../parts/x".to_owned()];
            let applied = AppliedPath {
                path: path.to_owned(),
                is_recursive,
                components,
                reads_sourceignore: true,
                excluded: "/exports/*".to_owned(),
            };
            applied
                .reads(files.tree(), &FolderPath::new(folder).unwrap())
                .unwrap()
        };
        for (path, folder) in [
            ("./apps/prod/", "apps"),
            ("/apps/prod", "apps/prod"),
            ("clusters/prod", "apps/prod"),
            ("clusters/prod", "base"),
            ("clusters/prod", "clusters/prod/new/deep"),
            ("", "base"),
            ("", "partly"),
            ("base", "parts"),
        ] {
            assert!(reads(path, true, folder), "{path} reads {folder}");
        }
        for (path, folder) in [
            ("apps/prod", "apps/prod/backup"),
            ("", "apps/prod/backup"),
            ("base", "apps"),
            ("", "hidden/backup"),
            ("", "exports"),
            ("../x", "."),
        ] {
            assert!(!reads(path, true, folder), "{path} does not read {folder}");
        }
        assert!(!reads("clusters/prod", false, "apps/prod"));
    }
}
