//! Checks that a changed file breaks no build of the repository and takes no object from one.

use std::collections::BTreeSet;

use model::{FileTree, FolderPath, ReadError, RepoPath};

use crate::folder::{Document, Folder};
use kustomize::{BuildError, Cache, Graph, Render, build_with, graph_with};

/// One file's change, as the repository and the folder are before and after it.
pub(super) struct FileTrial<'a> {
    pub(super) path: &'a RepoPath,
    pub(super) before: (FileTree<'a>, &'a Folder),
    pub(super) after: (FileTree<'a>, &'a Folder),
}

/// All kustomizations of the repository. Each counts as a build, since an applier may point at a base too.
pub(super) struct RepositoryBuilds {
    graph: Graph,
    cache: Cache,
}

impl RepositoryBuilds {
    pub(super) fn read(tree: FileTree<'_>) -> Result<Self, ReadError> {
        let mut cache = Cache::default();
        let graph = graph_with(tree, &FolderPath::root(), &mut cache)?;
        Ok(Self { graph, cache })
    }

    /// Whether everything that reads the file still renders all of its objects.
    pub(super) fn are_preserved(&mut self, trial: &FileTrial<'_>) -> Result<bool, ReadError> {
        let (path, (_, before), (_, after)) = (trial.path, trial.before, trial.after);
        // Any directory may be applied by itself, without a kustomization.
        let directory = path.parent();
        let in_directory = |document: &Document| document.path.parent() == directory;
        if !identities(before, in_directory).is_subset(&identities(after, in_directory)) {
            return Ok(false);
        }
        let count = |folder: &Folder| folder.documents().filter(|it| it.path == *path).count();
        let loses_documents = count(after) < count(before);
        let readers = self.graph.folders();
        for root in readers.filter(|root| self.graph.may_change(root, |it| it == path)) {
            let is_preserved = match render(trial.before.0, root, &mut self.cache)? {
                Some(old) => render(trial.after.0, root, &mut self.cache)?
                    .is_some_and(|new| has_all_objects_of(&new, &old)),
                // kustomize may build what we cannot.
                None => !loses_documents,
            };
            if !is_preserved {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Returns the group, kind, namespace and name of some documents.
fn identities(folder: &Folder, is_wanted: impl Fn(&Document) -> bool) -> BTreeSet<[&str; 4]> {
    let documents = folder.documents().filter(|it| is_wanted(it));
    let identities = documents.map(|it| {
        let namespace = match it.id() {
            Some(id) => id.namespace.as_ref().map(model::Namespace::as_str),
            None => it.namespace(),
        };
        [it.group(), it.kind(), namespace.unwrap_or(""), it.name()]
    });
    identities.collect()
}

fn render(
    tree: FileTree<'_>,
    root: &FolderPath,
    cache: &mut Cache,
) -> Result<Option<Render>, ReadError> {
    match build_with(tree, root, cache) {
        Ok(render) => Ok(Some(render)),
        Err(BuildError::Refused(_)) => Ok(None),
        Err(BuildError::Unreadable(error)) => Err(error),
    }
}

/// Compares objects without their API version and content hash, which a fix may change.
fn has_all_objects_of(new: &Render, old: &Render) -> bool {
    let ids = |render: &Render| -> BTreeSet<[String; 4]> {
        let ids = render.objects.iter().map(|it| {
            let id = it.stable_id();
            let namespace = it.namespace().unwrap_or_default();
            [&*id.group, &*id.kind, namespace, &*id.name].map(str::to_owned)
        });
        ids.collect()
    };
    ids(old).is_subset(&ids(new)) && new.unrendered.assumed <= old.unrendered.assumed
}
