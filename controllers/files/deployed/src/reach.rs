//! Finds the files and kustomizations that one build reads, and the names that it gives their objects.

use std::collections::{BTreeMap, BTreeSet};

use kustomize::{Additions, Cache, FILE_NAMES, Graph, Resource};
use model::{ApplierBuild, ApplierOwner, FileTree, Files, FolderPath, Naming, ReadError, RepoPath};
use serde_json::json;

use crate::filter::{Filter, SOURCE_IGNORE, has_skip_marker};
use crate::spec::Read;
use crate::spec::argocd::Kustomize;
use crate::{describe, read_text};

/// Starts the names of the files in which a repository overrides the source of an Application.
const SOURCE_OVERRIDES: &str = ".argocd-source";

/// A build, resolved against the files of one commit.
#[derive(Debug)]
pub struct Reach {
    pub build: ApplierBuild,
    filter: Filter,
    /// The kustomization of its path, or else those that Flux finds below it.
    pub(crate) entries: BTreeSet<FolderPath>,
    kustomizations: BTreeMap<FolderPath, EntryPath>,
    /// Each kustomization with one that it includes.
    inclusions: Vec<(FolderPath, FolderPath)>,
    /// The manifests that those kustomizations list.
    resources: BTreeMap<RepoPath, EntryPath>,
    /// Every file that its kustomizations read.
    inputs: BTreeSet<RepoPath>,
    pub(crate) component_inputs: BTreeSet<RepoPath>,
    /// Whether a kustomization cannot be built, for example because it names a missing file.
    pub(crate) has_issues: bool,
}

/// A part of a build that can be rendered alone.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Entry {
    Kustomization(FolderPath),
    File(RepoPath),
    /// Everything in a plain directory.
    Directory,
}

/// How a build gets to a kustomization or a file.
#[derive(Debug, Clone, PartialEq)]
pub struct EntryPath {
    pub entry: Entry,
    /// Whether no kustomization of the repository lies in between.
    pub is_direct: bool,
    /// What the build does to the names in it; `None` if it includes it under several.
    pub naming: Option<Naming>,
}

impl Reach {
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn of(
        tree: FileTree<'_>,
        build: ApplierBuild,
        cache: &mut Cache,
    ) -> Result<Self, ReadError> {
        let mut reach = Self {
            filter: Filter::of(&build),
            build,
            entries: BTreeSet::new(),
            kustomizations: BTreeMap::new(),
            inclusions: Vec::new(),
            resources: BTreeMap::new(),
            inputs: BTreeSet::new(),
            component_inputs: BTreeSet::new(),
            has_issues: false,
        };
        reach.find_entries(tree)?;
        reach.find_skipped(tree)?;
        reach.read_source_overrides(tree)?;

        let starts = reach.entries.iter().chain(&reach.build.components).cloned();
        let graph = kustomize::graph_of(tree, starts, cache)?;
        // An applier skips a missing component, or else applies nothing.
        reach
            .build
            .components
            .retain(|component| graph.get(component).is_some());
        reach.follow(&graph);

        let of_components = reach
            .build
            .components
            .iter()
            .flat_map(|component| graph.reached_from(component));
        reach.component_inputs = inputs_of(&graph, of_components);
        reach.inputs = inputs_of(&graph, graph.folders());
        reach.has_issues = !graph.issues(&reach.build.path).is_empty();
        Ok(reach)
    }

    /// Returns whether a change of this file can change what a build reaches.
    pub fn depends_on(file: &RepoPath) -> bool {
        let name = file.file_name();
        FILE_NAMES.contains(&name) || name == SOURCE_IGNORE || name.starts_with(SOURCE_OVERRIDES)
    }

    /// Returns whether a changed file has gained or lost the marker with which Argo CD skips it.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn is_outdated_by(&self, tree: FileTree<'_>, file: &RepoPath) -> Result<bool, ReadError> {
        Ok(match self.filter.skipped() {
            Some(skipped) if skipped.contains(file) => !has_skip_marker(tree, file)?,
            Some(_) if self.scans(file) && self.filter.takes_manifest(file) => {
                has_skip_marker(tree, file)?
            }
            _ => false,
        })
    }

    /// Returns whether the applier builds a kustomization at its path.
    pub fn is_kustomized(&self) -> bool {
        self.entries.contains(&self.build.path)
    }

    /// Returns the kustomizations that it builds without another one in between.
    pub fn entries(&self) -> impl Iterator<Item = &FolderPath> {
        self.entries.iter()
    }

    /// Returns every kustomization that it includes.
    pub fn kustomizations(&self) -> impl Iterator<Item = &FolderPath> {
        self.kustomizations.keys()
    }

    /// Returns its kustomizations in a folder that no other one there includes.
    pub(crate) fn outermost_in(&self, folder: &FolderPath) -> Vec<&FolderPath> {
        let inside = self
            .inclusions
            .iter()
            .filter(|(outer, _)| outer.is_in(folder));
        let included = BTreeSet::from_iter(inside.map(|(_, inner)| inner));
        self.kustomizations()
            .filter(|it| it.is_in(folder) && !included.contains(it))
            .collect()
    }

    /// Returns whether both get to the same files under the same names, as long as their ignore files are the same.
    pub fn is_same_build(&self, other: &Self) -> bool {
        (&self.build, &self.entries, &self.kustomizations)
            == (&other.build, &other.entries, &other.kustomizations)
            && (&self.resources, &self.inputs, &self.component_inputs)
                == (&other.resources, &other.inputs, &other.component_inputs)
            && self.filter.skipped() == other.filter.skipped()
    }

    pub fn to_kustomization(&self, folder: &FolderPath) -> Option<&EntryPath> {
        self.kustomizations.get(folder)
    }

    /// Returns the route to a manifest, which need not exist yet.
    pub fn to_file(&self, file: &RepoPath) -> Option<EntryPath> {
        match self.scans(file) && self.filter.takes_manifest(file) {
            true => Some(self.direct(Entry::File(file.clone()))),
            false => self.resources.get(file).cloned(),
        }
    }

    /// Returns whether it reads a file in any way, or would if it existed.
    pub fn reads_file(&self, file: &RepoPath) -> bool {
        self.inputs.contains(file) || self.to_file(file).is_some()
    }

    /// Returns every file that its kustomizations and components read.
    pub fn inputs(&self) -> impl Iterator<Item = &RepoPath> {
        self.inputs.iter()
    }

    /// Returns whether one of the applier's own components reads a file.
    pub fn has_component_input(&self, file: &RepoPath) -> bool {
        self.component_inputs.contains(file)
    }

    /// Returns whether only a pattern or its extension keeps a file out of the build.
    pub fn excludes(&self, file: &RepoPath) -> bool {
        self.scans(file) && self.to_file(file).is_none()
    }

    /// Returns whether the build reads a file of the folder, or would read a new one.
    pub fn reads(&self, files: &Files, folder: &FolderPath) -> bool {
        self.build.path.is_in(folder)
            || self.inputs.iter().any(|file| folder.contains(file))
            || folder
                .join("new.yaml")
                .is_ok_and(|file| self.to_file(&file).is_some())
            || (folder.is_in(&self.build.path) && !self.plain_files(files, folder).is_empty())
    }

    /// Returns whether another build deploys one of these manifests under other names.
    pub(crate) fn is_renamed_by(&self, other: &Self, manifests: &[RepoPath]) -> bool {
        manifests.iter().any(|file| {
            other.to_file(file).is_some_and(|others| {
                self.to_file(file)
                    .is_some_and(|own| own.naming != others.naming)
            })
        })
    }

    /// Returns what has to be added to a kustomization, so that it gives its objects under their deployed names.
    pub fn additions(&self, folder: &FolderPath) -> Option<Additions> {
        let naming = self.to_kustomization(folder)?.naming.clone()?;
        if *folder != self.build.path {
            return Some(Additions {
                outer: naming,
                ..Additions::default()
            });
        }

        Some(Additions {
            outer: Naming {
                default_namespace: naming.default_namespace.clone(),
                ..Naming::default()
            },
            replacing: naming,
            components: self.build.components.clone(),
            is_partial: false,
        })
    }

    /// Returns the files that rendering along a route needs, beyond those of the kustomization or file at its end.
    pub fn further_inputs(&self, files: &Files, route: &EntryPath) -> BTreeSet<RepoPath> {
        let mut inputs = self.component_inputs.clone();
        inputs.extend(self.source_overrides());
        if !route.is_direct || route.entry == Entry::Directory {
            inputs.extend(self.inputs.iter().cloned());
        }
        if route.entry == Entry::Directory {
            inputs.extend(self.plain_files(files, &self.build.path));
        }
        inputs
    }

    /// Returns the manifests in a folder that the applier finds without a kustomization.
    pub fn plain_files(&self, files: &Files, folder: &FolderPath) -> Vec<RepoPath> {
        if self.is_kustomized() {
            return Vec::new();
        }
        let all = files
            .changes_since_below(&Files::default(), folder)
            .into_iter()
            .map(|change| change.path);
        all.filter(|file| self.scans(file) && self.filter.takes_manifest(file))
            .collect()
    }

    /// Returns whether the applier comes across a file when it lists a plain directory.
    fn scans(&self, file: &RepoPath) -> bool {
        let ApplierBuild { path, files, .. } = &self.build;
        path.strip(file)
            .is_some_and(|below| files.is_recursive || !below.contains('/'))
            && (self.entries.is_empty()
                || !file
                    .parent()
                    .ancestors()
                    .any(|above| self.entries.contains(&above)))
    }

    fn direct(&self, entry: Entry) -> EntryPath {
        let build = &self.build;
        // References follow a renamed object across files, and a component may use any object.
        let is_coupled =
            !self.is_kustomized() && (build.naming.has_affixes() || !build.components.is_empty());
        EntryPath {
            entry: if is_coupled { Entry::Directory } else { entry },
            is_direct: true,
            naming: Some(build.naming.clone()),
        }
    }

    fn find_entries(&mut self, tree: FileTree<'_>) -> Result<(), ReadError> {
        let is_flux = matches!(self.filter, Filter::Flux { .. });
        // With any option for directories, Argo CD does not look for a kustomization.
        if !is_flux && self.build.files != Default::default() {
            return Ok(());
        }
        for above in self.build.path.ancestors().skip(1) {
            self.filter.enter(tree, &above)?;
        }

        let mut open = vec![self.build.path.clone()];
        while let Some(directory) = open.pop() {
            self.filter.enter(tree, &directory)?;
            if kustomization_in(tree.files, &directory).is_some_and(|file| self.filter.takes(&file))
            {
                self.entries.insert(directory);
            } else if is_flux && let Some(listing) = tree.files.folder(&directory) {
                let below = listing
                    .nodes
                    .iter()
                    .filter(|(_, node)| node.folder().is_some());
                open.extend(below.filter_map(|(name, _)| directory.resolve(name)));
            }
        }
        Ok(())
    }

    fn find_skipped(&mut self, tree: FileTree<'_>) -> Result<(), ReadError> {
        if self.filter.skipped().is_some() {
            for file in self.plain_files(tree.files, &self.build.path) {
                if has_skip_marker(tree, &file)? {
                    self.filter.skip(file);
                }
            }
        }
        Ok(())
    }

    fn source_overrides(&self) -> Vec<RepoPath> {
        let ApplierOwner::ArgoCd { instance } = &self.build.owner else {
            return Vec::new();
        };
        let names = [
            format!("{SOURCE_OVERRIDES}.yaml"),
            format!("{SOURCE_OVERRIDES}-{instance}.yaml"),
        ];
        names
            .iter()
            .flat_map(|name| self.build.path.join(name))
            .collect()
    }

    /// Takes the images that Argo CD Image Updater writes into such files.
    fn read_source_overrides(&mut self, tree: FileTree<'_>) -> Result<(), ReadError> {
        for path in self.source_overrides() {
            let Some(text) = read_text(tree, &path)? else {
                continue;
            };
            let source = yaml::values(&text)
                .ok()
                .and_then(|mut values| values.pop())
                .unwrap_or_default();

            let kustomize = Kustomize::read(&source["kustomize"]);
            if !kustomize.images.is_empty() {
                self.build.overrides.images = describe::argocd::overrides(&kustomize).images;
            }
            let has_only_images = source == json!({"kustomize": {"images": kustomize.images}});
            if !has_only_images || describe::argocd::setting_with_variable(&kustomize).is_some() {
                self.build.unmodelled = Some(path.to_string());
            }
        }
        Ok(())
    }

    /// Records the routes from the entries to everything that they include.
    fn follow(&mut self, graph: &Graph) {
        let entries = self.entries.iter().map(|entry| {
            (
                entry.clone(),
                self.direct(Entry::Kustomization(entry.clone())),
            )
        });
        let mut open = Vec::from_iter(entries);
        if !self.is_kustomized() {
            let route = EntryPath {
                is_direct: false,
                ..self.direct(Entry::Directory)
            };
            open.extend(
                self.build
                    .components
                    .iter()
                    .map(|component| (component.clone(), route.clone())),
            );
        }

        while let Some((folder, route)) = open.pop() {
            let Some(reader) = graph.get(&folder) else {
                continue;
            };
            let Some(route) = record(&mut self.kustomizations, folder.clone(), route) else {
                continue;
            };

            let is_path = folder == self.build.path;
            let combine = if is_path {
                Naming::replacing
            } else {
                Naming::around
            };
            let naming = route.naming.map(|outer| combine(&outer, &reader.naming()));
            let onward = EntryPath {
                entry: route.entry,
                is_direct: false,
                naming,
            };

            let added = self.build.components.iter().filter(|_| is_path);
            let components = reader
                .components
                .iter()
                .map(|component| &component.value)
                .chain(added);
            let first_included = open.len();
            open.extend(components.map(|component| (component.clone(), onward.clone())));
            for resource in &reader.resources {
                match &resource.value {
                    Resource::Folder(base) => open.push((base.clone(), onward.clone())),
                    Resource::File(file) => {
                        drop(record(&mut self.resources, file.clone(), onward.clone()));
                    }
                }
            }
            let included = open[first_included..].iter();
            self.inclusions
                .extend(included.map(|(inner, _)| (folder.clone(), inner.clone())));
        }
    }
}

pub(crate) fn kustomization_in(files: &Files, directory: &FolderPath) -> Option<RepoPath> {
    let mut paths = FILE_NAMES.iter().flat_map(|name| directory.join(name));
    paths.find(|path| files.get(path).is_some())
}

fn inputs_of<'g>(
    graph: &Graph,
    folders: impl Iterator<Item = &'g FolderPath>,
) -> BTreeSet<RepoPath> {
    let readers = folders.filter_map(|folder| graph.get(folder));
    readers
        .flat_map(|reader| reader.possible_files().chain([&reader.path]))
        .cloned()
        .collect()
}

/// Adds a route to those that are known. Returns the result, unless it is the same as before.
fn record<K: Ord>(
    routes: &mut BTreeMap<K, EntryPath>,
    key: K,
    mut route: EntryPath,
) -> Option<EntryPath> {
    if let Some(known) = routes.get(&key) {
        route = EntryPath {
            entry: if known.entry == route.entry {
                route.entry
            } else {
                Entry::Directory
            },
            is_direct: known.is_direct || route.is_direct,
            naming: route
                .naming
                .filter(|naming| known.naming.as_ref() == Some(naming)),
        };
    }
    let before = routes.insert(key, route.clone());
    (before.as_ref() != Some(&route)).then_some(route)
}
