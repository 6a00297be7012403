//! Says in advance what the readers mean for an applier, a folder or a whole target.

use std::collections::BTreeSet;

use model::live_appliers::ChartRelease;
use model::{ApplierBuild, ApplierOwner, FileTree, FolderPath, ReadError, RepoPath};

use super::access::{Access, Obstacle, Others, Permission};
use super::graph::{Kind, Reads};
use super::{Own, OwnRelease, Readers};
use crate::reach::kustomization_in;
use crate::{Deployment, Reach};

/// Stands for the next document of a directory that has none.
const NEW_FILE: &str = "new.yaml";

/// A root of another cluster or environment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OtherRoot {
    /// Begins with what `sharedWith` takes for it.
    pub name: String,
    /// Whether it is a values file or a chart that nothing names.
    pub is_presumed: bool,
}

/// Why edits of an applier's objects are not written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClosedFiles {
    pub obstacle: Obstacle,
    /// Whether that holds for all of its objects.
    pub is_total: bool,
    /// How many of its outermost files and kustomizations it concerns.
    pub count: usize,
}

impl Readers {
    pub fn other_roots(&self) -> Vec<OtherRoot> {
        let root = |(kind, name): &(Kind, String)| OtherRoot {
            name: self.graph.label(name),
            is_presumed: *kind == Kind::Presumed,
        };
        self.graph.other_roots.iter().map(root).collect()
    }

    /// Says what could not be followed.
    pub fn unresolved(&self) -> impl Iterator<Item = &String> {
        self.graph.unresolved.iter()
    }

    /// Returns the entries of `sharedWith` that name neither a root nor a file.
    pub fn unused_entries(&self) -> impl Iterator<Item = &String> {
        let is_file =
            |entry: &str| RepoPath::new(entry).is_ok_and(|it| self.files.get(&it).is_some());
        let entries = self.graph.shared_with.iter();
        entries.filter(move |entry| !self.graph.used_entries.contains(*entry) && !is_file(entry))
    }

    /// Returns the live applier whose files have the document of another.
    pub fn parent_of(&self, applier: &ApplierOwner) -> Option<&ApplierOwner> {
        self.graph.parents.get(applier)
    }

    /// Returns each applier of a root with each path that it reads, for a comparison with the real controllers.
    pub fn deployments_of(&self, root: &str) -> BTreeSet<(String, String)> {
        let mut found = BTreeSet::new();
        for reader in self
            .graph
            .readers
            .iter()
            .filter(|it| it.root == root && it.owner.kind().is_some())
        {
            let paths = match &reader.reads {
                Reads::Build(reach) => vec![reach.build.path.to_string()],
                Reads::Release(release) => {
                    let files = release.values_files.iter().map(ToString::to_string);
                    release
                        .chart
                        .iter()
                        .map(ToString::to_string)
                        .chain(files)
                        .collect()
                }
                Reads::Anything => Vec::new(),
            };
            found.extend(
                paths
                    .into_iter()
                    .map(|path| (crate::name_of(&reader.owner).to_owned(), path)),
            );
        }
        found
    }

    /// Returns why the outermost files of a live build take no edit. Those below them can get an override there.
    pub fn closed_files_of(
        &self,
        tree: FileTree<'_>,
        build: &ApplierBuild,
        is_covered: &dyn Fn(&ApplierOwner) -> bool,
        permission: Permission,
    ) -> Option<ClosedFiles> {
        let reach = self.live_reach(build)?;
        let mut parts = self.outermost_parts(reach, &reach.build.path);
        if parts.is_empty() {
            parts.push((build.path.join(NEW_FILE).ok()?, None));
        }
        let obstacles = Vec::from_iter(parts.iter().filter_map(|(file, root)| {
            let own = Own {
                appliers: self.live_builds_reading(file, is_covered),
                roots: Vec::from_iter(root),
                folder: None,
            };
            match self.of_file(file, &own).access(permission) {
                Access::Closed(obstacle) => Some(obstacle),
                Access::Own | Access::ReadByOthers | Access::LastResort => None,
            }
        }));
        Some(ClosedFiles {
            is_total: obstacles.len() == parts.len()
                && !self.has_open_values_file(tree, reach, permission),
            count: obstacles.len(),
            obstacle: obstacles.into_iter().next()?,
        })
    }

    /// Returns the other readers of each values file of a live Application, highest first. Its chart's defaults count if
    /// it has no other file.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn of_release(
        &self,
        tree: FileTree<'_>,
        release: &ChartRelease,
    ) -> Result<Vec<Others>, ReadError> {
        let mut files = Vec::from_iter(
            release
                .values_files
                .iter()
                .filter(|it| self.files.get(it).is_some()),
        );
        let defaults = release
            .chart
            .as_ref()
            .and_then(|chart| chart.join("values.yaml").ok());
        if files.is_empty() {
            files.extend(&defaults);
        }
        let own = OwnRelease {
            owner: Some(&release.owner),
            document: None,
            written_name: "",
            deployed_by: None,
            chart: release.chart.as_ref(),
            files,
        };
        own.files
            .iter()
            .rev()
            .map(|file| self.of_values_file(tree, file, &own))
            .collect()
    }

    /// Names the deployments of a folder if they are in several clusters, and otherwise none. `live` are its live appliers.
    pub fn clusters_of(&self, folder: &FolderPath, live: &[&Deployment]) -> Vec<String> {
        let own = Vec::from_iter(live.iter().flat_map(|deployment| &deployment.build));
        let reaches = Vec::from_iter(own.iter().filter_map(|build| self.live_reach(build)));
        let mut parts = BTreeSet::from_iter(
            reaches
                .iter()
                .flat_map(|it| self.outermost_parts(it, folder)),
        );
        if parts.is_empty() {
            let kustomization =
                kustomization_in(&self.files, folder).map(|it| (it, Some(folder.clone())));
            parts.extend(kustomization.or_else(|| Some((folder.join(NEW_FILE).ok()?, None))));
        }

        let mut others = BTreeSet::new();
        for (file, root) in &parts {
            let deployment = Own {
                appliers: own.clone(),
                roots: Vec::from_iter(root),
                folder: None,
            };
            let readers = self
                .positions_reading(file)
                .map(|it| (it, &self.graph.readers[it]));
            let is_same_build = |reader| {
                reaches.is_empty() || self.other_build(reader, file, &deployment).is_same_build
            };
            let readers = readers.filter(|(_, it)| !it.is_live && is_same_build(it));
            others.extend(readers.map(|(position, _)| position));
        }
        let defaults = folder.join("values.yaml").ok();
        let of_chart = defaults
            .and_then(|it| self.graph.by_values_file.get(&it))
            .into_iter()
            .flatten();
        others.extend(of_chart.filter(|it| !self.graph.readers[**it].is_live));

        let others = others
            .into_iter()
            .map(|position| &self.graph.readers[position]);
        let others = others.filter(|it| it.kind != Kind::Parent && it.owner.kind().is_some());
        let mut names = BTreeSet::from_iter(others.map(|reader| match &reader.file {
            Some(file) if file.as_str() == reader.root => format!("{} in {file}", reader.owner),
            _ => format!("{} of {}", reader.owner, reader.root),
        }));
        let is_elsewhere = |(one, other): (&&Deployment, &&Deployment)| {
            let mut builds = one.build.iter().zip(&other.build);
            one.remote_cluster != other.remote_cluster
                && builds.any(|(one, other)| one.has_files_of(other))
        };
        let has_several_live = live
            .iter()
            .flat_map(|one| live.iter().map(move |other| (one, other)))
            .any(is_elsewhere);
        if !has_several_live && names.len() + usize::from(!own.is_empty()) < 2 {
            return Vec::new();
        }
        names.extend(own.iter().map(|build| build.owner.to_string()));
        names.into_iter().collect()
    }

    fn live_builds_reading(
        &self,
        file: &RepoPath,
        is_covered: &dyn Fn(&ApplierOwner) -> bool,
    ) -> Vec<&ApplierBuild> {
        let readers = self
            .positions_reading(file)
            .map(|it| &self.graph.readers[it]);
        let covered = readers.filter(|it| it.is_live && is_covered(&it.owner));
        covered.filter_map(|it| Some(&it.reach()?.build)).collect()
    }

    /// Returns the files in a folder that a build reads first: plain manifests, and kustomizations with their directories.
    fn outermost_parts(
        &self,
        reach: &Reach,
        folder: &FolderPath,
    ) -> Vec<(RepoPath, Option<FolderPath>)> {
        let roots = reach.outermost_in(folder);
        let kustomizations = roots
            .into_iter()
            .filter_map(|it| Some((kustomization_in(&self.files, it)?, Some(it.clone()))));
        let plain = reach
            .plain_files(&self.files, folder)
            .into_iter()
            .map(|file| (file, None));
        kustomizations.chain(plain).collect()
    }
}
