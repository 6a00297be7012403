//! The builds of a folder's appliers, resolved against the commit that the index is at.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, PoisonError};

use deployed::{Entry, EntryPath, Output, Positions, Reach};
use kustomize::{Additions, Cache};
use model::{ApplierBuild, FileChange, FileTree, Files, FolderPath, Naming, ReadError, RepoPath};

use super::role::is_kustomization;

#[derive(Debug, Clone, Default)]
pub(crate) struct Appliers {
    builds: Vec<ApplierBuild>,
    files: Files,
    all: Vec<Arc<Applier>>,
    positions: Arc<Positions>,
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
        if self.builds.is_empty() && builds.is_empty() {
            return Ok(false);
        }
        let mut changes = tree.files.changes_since(&before);
        let outdated = self.outdated_by(tree, &changes)?;
        // A kustomization may name a file before it exists.
        let is_new_or_gone =
            |change: &FileChange| change.entry.is_some() != before.get(&change.path).is_some();
        changes.retain(|change| Reach::depends_on(&change.path) || is_new_or_gone(change));
        if changes.is_empty() && outdated.is_empty() && self.builds == builds {
            return Ok(false);
        }

        let affected = self.affected_by(&changes, &before);
        let earlier = self.all.iter().enumerate().map(|(position, applier)| {
            let build = &self.builds[position];
            ((&build.owner, &build.path), (position, applier))
        });
        let (earlier, mut graph_cache) = (HashMap::<_, _>::from_iter(earlier), Cache::default());

        let (mut all, mut has_changed) = (Vec::new(), affected.is_none());
        for build in builds {
            let same = earlier.get(&(&build.owner, &build.path));
            if let Some((position, applier)) = same
                && self.builds[*position] == *build
                && !outdated.contains(position)
                && affected
                    .as_ref()
                    .is_some_and(|affected| !affected.contains(position))
            {
                all.push(Arc::clone(applier));
                continue;
            }

            let applier = Applier {
                reach: Reach::of(tree, build.clone(), &mut graph_cache)?,
                cache: same
                    .map(|(_, applier)| Arc::clone(&applier.cache))
                    .unwrap_or_default(),
            };
            applier.with_cache(|cache| cache.retain(|path| tree.files.get(path).is_some()));
            has_changed |= same.is_none_or(|(_, known)| !known.reach.is_same_build(&applier.reach));
            all.push(Arc::new(applier));
        }

        has_changed |= self.builds != builds;
        if has_changed {
            let mut positions = Positions::default();
            for (position, applier) in all.iter().enumerate() {
                positions.insert(position, &applier.reach);
            }
            (self.positions, self.builds) = (Arc::new(positions), builds.to_vec());
        }
        self.all = all;
        Ok(has_changed)
    }

    /// Returns the appliers of plain directories that skip other files now.
    fn outdated_by(
        &self,
        tree: FileTree<'_>,
        changes: &[FileChange],
    ) -> Result<BTreeSet<usize>, ReadError> {
        let mut outdated = BTreeSet::new();
        for FileChange { path, .. } in changes {
            for position in self.positions.listing(path) {
                if self.all[position].reach.is_outdated_by(tree, path)? {
                    outdated.insert(position);
                }
            }
        }
        Ok(outdated)
    }

    /// Returns the appliers whose reach these changes can alter; `None` for all.
    fn affected_by(&self, changes: &[FileChange], before: &Files) -> Option<BTreeSet<usize>> {
        let mut affected = BTreeSet::new();
        for FileChange { path, entry } in changes {
            let is_edited =
                entry.is_some() && before.get(path).is_some() && is_kustomization(path.file_name());
            if Reach::depends_on(path) && !is_edited {
                return None;
            }

            affected.extend(self.positions.naming(path));
            let above = path.parent().ancestors().filter(|_| !is_edited);
            affected.extend(above.flat_map(|folder| self.positions.including(&folder)));
        }
        Some(affected)
    }

    /// Returns the appliers that have a file as an input, or list a directory above it.
    fn near(&self, file: &RepoPath) -> impl Iterator<Item = &Applier> {
        let positions = self.positions.near(file).into_iter();
        positions.map(|position| &*self.all[position])
    }

    /// Returns whether an applier reads a file in any way, or would if it existed.
    pub(super) fn read(&self, file: &RepoPath) -> bool {
        !self.positions.naming(file).is_empty()
            || self.near(file).any(|it| it.reach.reads_file(file))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Applier> {
        self.all.iter().map(Arc::as_ref)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(crate) fn of_file(&self, file: &RepoPath) -> Vec<(&Applier, EntryPath)> {
        self.near(file)
            .filter_map(|applier| Some((applier, applier.reach.to_file(file)?)))
            .collect()
    }

    pub(crate) fn of_kustomization(&self, root: &FolderPath) -> Vec<(&Applier, EntryPath)> {
        let positions = self.positions.including(root).iter();
        positions
            .map(|position| &*self.all[*position])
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
        self.near(file).any(|applier| applier.reach.excludes(file)) && self.of_file(file).is_empty()
    }
}

/// Returns what all of the nearest appliers do. If they differ, a document stands for none of their objects.
fn agreed<T: PartialEq>(
    mut routes: Vec<(&Applier, EntryPath)>,
    setting: impl Fn(&Applier, EntryPath) -> Option<T>,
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
