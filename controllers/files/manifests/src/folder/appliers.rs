//! The builds of a folder's appliers, resolved against the commit that the index is at.

use std::sync::{Arc, Mutex, PoisonError};

use deployed::{Entry, Output, Reach, Route};
use kustomize::{Additions, Cache};
use model::{ApplierBuild, FileTree, Files, FolderPath, Naming, ReadError, RepoPath};

#[derive(Debug, Clone, Default)]
pub(crate) struct Appliers {
    builds: Vec<ApplierBuild>,
    files: Files,
    all: Vec<Arc<Applier>>,
}

#[derive(Debug)]
pub(crate) struct Applier {
    pub(crate) reach: Reach,
    /// Kept apart from the folder's, because its renders have the applier's values.
    cache: Arc<Mutex<Cache>>,
}

impl Applier {
    pub(crate) fn render(&self, tree: FileTree<'_>, entry: &Entry) -> Option<Output> {
        self.with_cache(|cache| self.reach.render(tree, entry, cache))
    }

    pub(crate) fn with_cache<T>(&self, work: impl FnOnce(&mut Cache) -> T) -> T {
        work(&mut self.cache.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Appliers {
    /// Moves to a tree and to new settings. Returns whether a document may have another name now.
    pub(super) fn update(
        &mut self,
        tree: FileTree<'_>,
        builds: &[ApplierBuild],
    ) -> Result<bool, ReadError> {
        let before = std::mem::replace(&mut self.files, tree.files.clone());
        let is_moved = || {
            tree.files
                .changes_since(&before)
                .iter()
                .any(|change| Reach::depends_on(&change.path))
        };
        if self.builds == builds && (builds.is_empty() || !is_moved()) {
            return Ok(false);
        }

        let (earlier, mut graph_cache) = (std::mem::take(&mut self.all), Cache::default());
        self.builds = builds.to_vec();
        for build in builds {
            let same = earlier.iter().find(|applier| {
                applier.reach.build.owner == build.owner && applier.reach.build.path == build.path
            });
            let applier = Applier {
                reach: Reach::of(tree, build.clone(), &mut graph_cache)?,
                cache: same
                    .map(|applier| Arc::clone(&applier.cache))
                    .unwrap_or_default(),
            };
            applier.with_cache(|cache| cache.retain(|path| tree.files.get(path).is_some()));
            self.all.push(Arc::new(applier));
        }
        Ok(true)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Applier> {
        self.all.iter().map(Arc::as_ref)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(crate) fn of_file(&self, file: &RepoPath) -> Vec<(&Applier, Route)> {
        self.iter()
            .filter_map(|applier| Some((applier, applier.reach.to_file(file)?)))
            .collect()
    }

    pub(crate) fn of_kustomization(&self, root: &FolderPath) -> Vec<(&Applier, Route)> {
        self.iter()
            .filter_map(|applier| Some((applier, applier.reach.to_kustomization(root)?.clone())))
            .collect()
    }

    /// Returns what is done to the documents of a file that no build of the folder lists.
    pub(crate) fn naming(&self, file: &RepoPath) -> Naming {
        agreed(self.of_file(file), |_, route| route.naming).unwrap_or_default()
    }

    pub(super) fn additions(&self, root: &FolderPath) -> Option<Additions> {
        agreed(self.of_kustomization(root), |applier, _| {
            applier.reach.additions(root)
        })
    }

    /// Returns whether an applier leaves a file out, and no other reads it.
    pub(crate) fn exclude(&self, file: &RepoPath) -> bool {
        self.iter().any(|applier| applier.reach.excludes(file)) && self.of_file(file).is_empty()
    }
}

/// Returns what all of the nearest appliers do. If they differ, a document stands for none of their objects.
fn agreed<T: PartialEq>(
    mut routes: Vec<(&Applier, Route)>,
    setting: impl Fn(&Applier, Route) -> Option<T>,
) -> Option<T> {
    if routes.iter().any(|(_, route)| route.is_direct) {
        routes.retain(|(_, route)| route.is_direct);
    }

    let mut settings = routes
        .into_iter()
        .map(|(applier, route)| setting(applier, route));
    let first = settings.next()??;
    settings
        .all(|other| other.as_ref() == Some(&first))
        .then_some(first)
}
