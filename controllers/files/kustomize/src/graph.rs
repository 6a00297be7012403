//! The dependency graph of kustomizations.
//!
//! A graph contains every kustomization reachable from its starting folders, also outside of them, and every issue that
//! can be detected without building: unsupported features, dangling references and cycles.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::files::{Node as Entry, ReadError};
use model::{FileTree, FolderPath, RepoPath};

use super::cache::{Cache, index};
use super::issue::{Feature, Issue, location};
use super::load::Loader;
use super::manifest::Manifests;
use super::node::FileId;
use super::opaque::OpaqueInput;
use super::parse::{
    FILE_NAMES, Kustomization, Located, PatchEntry, PatchField, Replacement, Transformer,
};
use super::path::spell;
use super::survey::Survey;
use super::tables::Tables;
use super::{Render, Rendered};

/// Kustomizations and the files and folders that they reference.
#[derive(Debug, Clone, Default)]
pub struct Graph {
    nodes: BTreeMap<FolderPath, Arc<Reader>>,
}

/// A kustomization with its resolved references.
#[derive(Debug, Clone)]
pub struct Reader {
    /// Its file.
    pub path: RepoPath,
    /// Its parsed content.
    pub kustomization: Arc<Kustomization>,
    /// Its resolved `resources:`, in order. Dangling entries are reported as issues instead.
    pub resources: Vec<Located<Resource>>,
    /// Its resolved `components:`, in order.
    pub components: Vec<Located<FolderPath>>,
    /// Its patches, in their order.
    pub patches: Vec<PatchFile>,
    /// The files of its patches that are not understood.
    pub unread: Vec<RepoPath>,
    /// The files and kustomizations that its unmodelled fields name, and the components of its applier.
    pub(crate) mentioned: Vec<Resource>,
    pub(crate) additions: Arc<crate::Additions>,
    /// Whether it lists a resource that does not exist, so that kustomize itself cannot build it.
    pub(crate) lacks_resource: bool,
    /// The files that its generators read, one generator after the other.
    pub generators: Vec<Generator>,
    /// The tables of its `configurations:`.
    pub(crate) configurations: Vec<Tables>,
    /// Its replacements, with those of files.
    pub(crate) replacements: Vec<Replacement>,
    /// The steps of its `transformers:`, each with its file. Their patches are the last of `patches`, and their
    /// replacements are inline.
    pub(crate) transformers: Vec<(FileId, Transformer)>,
    /// The files of its configurations, replacements, transformers and generator plugins.
    pub settings: Vec<RepoPath>,
    /// Its inputs that are not rendered.
    pub(crate) opaque: Vec<OpaqueInput>,
    pub(crate) file: FileId,
    pub(crate) issues: Vec<Issue>,
}

/// The files that an entry of `configMapGenerator:` or `secretGenerator:` reads.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Generator {
    /// Its `envs:`, in their order.
    pub envs: Vec<RepoPath>,
    /// Its `files:`, in their order.
    pub files: Vec<RepoPath>,
}

/// A file of patches.
#[derive(Debug, Clone)]
pub struct PatchFile {
    /// The file; the kustomization for an inline patch.
    pub path: RepoPath,
    /// Its entry in the kustomization.
    pub entry: PatchEntry,
    pub(crate) file: FileId,
    pub(crate) manifests: Arc<Manifests>,
}

impl PatchFile {
    /// Whether it is applied after the namespace, the labels and the annotations of its kustomization.
    pub(crate) fn is_late(&self) -> bool {
        self.entry.field == PatchField::Json6902
    }
}

/// The target of a `resources:` entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Resource {
    /// A manifest file.
    File(RepoPath),
    /// Another kustomization.
    Folder(FolderPath),
}

impl Resource {
    fn folder(&self) -> Option<&FolderPath> {
        match self {
            Self::Folder(folder) => Some(folder),
            Self::File(_) => None,
        }
    }
}

/// Loads every kustomization in a folder and those that they reference elsewhere.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn graph(tree: FileTree<'_>, folder: &FolderPath) -> Result<Graph, ReadError> {
    graph_with(tree, folder, &mut Cache::default())
}

/// Loads every kustomization in a folder and those that they reference elsewhere, reusing cached files.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn graph_with(
    tree: FileTree<'_>,
    folder: &FolderPath,
    cache: &mut Cache,
) -> Result<Graph, ReadError> {
    let mut starts = BTreeSet::new();
    if let Some(directory) = tree.files.folder(folder) {
        let prefix = folder.as_repo_path().map(RepoPath::as_str).unwrap_or("");
        find_folders(&directory.nodes, prefix, &|_| true, &mut starts);
    }
    graph_of(tree, starts, cache)
}

/// Loads the given kustomizations and those that they reference, reusing cached files.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn graph_of(
    tree: FileTree<'_>,
    folders: impl IntoIterator<Item = FolderPath>,
    cache: &mut Cache,
) -> Result<Graph, ReadError> {
    if let Some(surveyed) = &mut cache.surveyed {
        surveyed.move_to(tree.files);
    }
    Graph::survey(folders, |folder| super::surveyed::read(tree, folder, cache))
}

/// Finds the kustomizations outside a folder that read something in it. Returns their graph, and the folders of those
/// that no other outside kustomization includes. The `ignored` kustomizations of the folder count as outside.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn readers_of(
    tree: FileTree<'_>,
    folder: &FolderPath,
    ignored: &BTreeSet<FolderPath>,
    cache: &mut Cache,
) -> Result<(Graph, Vec<FolderPath>), ReadError> {
    let mut starts = BTreeSet::new();
    if let Some(root) = tree.files.folder(&FolderPath::root()) {
        let is_other = |path: &str| folder.as_repo_path().is_none_or(|it| it.as_str() != path);
        find_folders(&root.nodes, "", &is_other, &mut starts);
    }
    starts.retain(|start| !start.is_in(folder));
    starts.extend(ignored.iter().cloned());
    let graph = graph_of(tree, starts, cache)?;
    let outside = graph
        .nodes
        .iter()
        .filter(|(at, _)| !at.is_in(folder) || ignored.contains(at));
    let read: BTreeSet<&FolderPath> = outside
        .clone()
        .flat_map(|(_, reader)| reader.folders())
        .collect();
    let roots = outside.map(|(at, _)| at).filter(|at| !read.contains(at));
    let reads_in = |root: &&FolderPath| {
        graph.reached_from(root).iter().any(|at| {
            let reader = graph.get(at);
            at.is_in(folder)
                || reader
                    .is_some_and(|reader| reader.possible_files().any(|path| folder.contains(path)))
        })
    };
    let roots = roots.filter(reads_in).cloned().collect();
    Ok((graph, roots))
}

fn find_folders(
    nodes: &model::Nodes,
    path: &str,
    is_looked_into: &impl Fn(&str) -> bool,
    found: &mut BTreeSet<FolderPath>,
) {
    for (name, node) in nodes.iter() {
        match node {
            Entry::Entry(_) if FILE_NAMES.contains(&&**name) => {
                let path = if path.is_empty() { "." } else { path };
                found.extend(FolderPath::new(path).ok());
            }
            Entry::Entry(_) => {}
            Entry::Folder(folder) => {
                let below = match path {
                    "" => name.to_string(),
                    path => format!("{path}/{name}"),
                };
                if is_looked_into(&below) {
                    find_folders(&folder.nodes, &below, is_looked_into, found);
                }
            }
        }
    }
}

impl Graph {
    /// Reads the kustomizations of some folders and all that they read.
    fn survey(
        starts: impl IntoIterator<Item = FolderPath>,
        mut read: impl FnMut(&FolderPath) -> Result<Option<Arc<Reader>>, ReadError>,
    ) -> Result<Self, ReadError> {
        let mut graph = Self::default();
        let mut open: Vec<FolderPath> = starts.into_iter().collect();
        while let Some(folder) = open.pop() {
            if graph.nodes.contains_key(&folder) {
                continue;
            }
            if let Some(reader) = read(&folder)? {
                open.extend(reader.folders().cloned());
                graph.nodes.insert(folder, reader);
            }
        }
        graph.report_cycles();
        Ok(graph)
    }

    /// Reads the kustomizations of one build.
    pub(crate) fn of_build(loader: &mut Loader<'_>, root: &FolderPath) -> Result<Self, ReadError> {
        let mut graph = Self::survey([root.clone()], |folder| {
            Ok(Survey { loader, folder }.read()?.map(Arc::new))
        })?;
        if let Some(reader) = graph.nodes.get_mut(root) {
            Arc::make_mut(reader).make_root();
        }
        Ok(graph)
    }

    /// Returns the kustomization of a folder.
    pub fn get(&self, folder: &FolderPath) -> Option<&Reader> {
        self.nodes.get(folder).map(Arc::as_ref)
    }

    /// Returns the folders of all kustomizations, in the order of their paths.
    pub fn folders(&self) -> impl Iterator<Item = &FolderPath> {
        self.nodes.keys()
    }

    /// Returns the render roots below a folder: the kustomizations that no other one below it includes.
    pub fn roots(&self, below: &FolderPath) -> Vec<&FolderPath> {
        let inside = |folder: &FolderPath| folder.is_in(below);
        let readers = self.nodes.iter().filter(|(folder, _)| inside(folder));
        let read: BTreeSet<&FolderPath> =
            readers.flat_map(|(_, reader)| reader.folders()).collect();
        let folders = self.nodes.keys();
        let mut roots: Vec<_> = folders
            .filter(|folder| inside(folder) && !read.contains(folder))
            .collect();
        // An unused component does not count as a root when there are real ones.
        let is_spare = |folder: &FolderPath| folder != below && self.is_component(folder);
        if !roots.iter().all(|root| is_spare(root)) {
            roots.retain(|root| !is_spare(root));
        }
        roots
    }

    /// Whether the kustomization of a folder is a component.
    pub fn is_component(&self, folder: &FolderPath) -> bool {
        self.get(folder)
            .is_some_and(|reader| reader.kustomization.is_component)
    }

    /// Returns every kustomization that the build of a folder reads, its own first.
    pub fn reached_from<'a>(&'a self, folder: &'a FolderPath) -> Vec<&'a FolderPath> {
        self.reached([folder])
    }

    /// Whether changed files can show in a build that we cannot render.
    pub fn may_change(&self, root: &FolderPath, is_changed: impl Fn(&RepoPath) -> bool) -> bool {
        self.inputs(root).any(is_changed)
    }

    /// Returns the files that a build may read. One that kustomize itself cannot build reads none.
    pub fn inputs<'a>(&'a self, root: &'a FolderPath) -> impl Iterator<Item = &'a RepoPath> {
        let reached = self.reached_from(root).into_iter();
        let mut readers = Vec::from_iter(reached.filter_map(|folder| self.get(folder)));
        if readers.iter().any(|reader| reader.lacks_resource) {
            readers.clear();
        }
        readers
            .into_iter()
            .flat_map(|reader| std::iter::once(&reader.path).chain(reader.possible_files()))
    }

    /// Returns the kustomizations that an object passes through, innermost first. Components are none of them, unless
    /// one is the root, because they transform every object of their parent.
    pub fn overlays_of(&self, render: &Render, object: &Rendered) -> Vec<&Reader> {
        let root = object.levels.last();
        let overlays = object.levels.iter().filter_map(|level| {
            let reader = self.get(&render.files.get(index(level.file))?.parent())?;
            (!reader.kustomization.is_component || Some(level) == root).then_some(reader)
        });
        overlays.collect()
    }

    fn reached<'a>(
        &'a self,
        starts: impl IntoIterator<Item = &'a FolderPath>,
    ) -> Vec<&'a FolderPath> {
        let mut seen = BTreeSet::new();
        let mut reached: Vec<&FolderPath> = starts
            .into_iter()
            .filter(|start| seen.insert(*start))
            .collect();
        let mut at = 0;
        while let Some(folder) = reached.get(at).copied() {
            at += 1;
            let reader = self.get(folder);
            for next in reader.into_iter().flat_map(Reader::folders) {
                if seen.insert(next) {
                    reached.push(next);
                }
            }
        }
        reached
    }

    /// Returns all issues, sorted. An issue outside the folder also gives its path relative to that folder.
    pub fn issues(&self, from: &FolderPath) -> Vec<Issue> {
        self.issues_of(from, |_| true)
    }

    /// Like [`issues`](Self::issues), for the kustomizations of some folders.
    pub fn issues_of(&self, from: &FolderPath, counts: impl Fn(&FolderPath) -> bool) -> Vec<Issue> {
        let mut issues: Vec<Issue> = Vec::new();
        for (_, reader) in self.nodes.iter().filter(|(folder, _)| counts(folder)) {
            let all = reader.kustomization.issues.iter().chain(&reader.issues);
            issues.extend(all.cloned().map(|issue| spelled(issue, from)));
        }
        issues.sort();
        issues.dedup();
        issues
    }

    /// Reports cycles, always at the same file of a cycle. Also reports a reference to a parent folder of a
    /// kustomization on the current path, which kustomize treats as a cycle too.
    fn report_cycles(&mut self) {
        let mut found = Vec::new();
        let mut in_circles: BTreeSet<&FolderPath> = BTreeSet::new();
        for (folder, reader) in &self.nodes {
            let below = self.reached(reader.folders());
            if below.contains(&folder) {
                if in_circles.contains(folder) {
                    continue;
                }
                let reaches_this =
                    |other: &&&FolderPath| self.reached_from(other).contains(&folder);
                let circle: BTreeSet<&FolderPath> =
                    below.iter().filter(reaches_this).copied().collect();
                let entry = reader.entry_to(|next| circle.contains(next));
                found.push((folder.clone(), entry, "leads back to this kustomization"));
                in_circles.extend(circle);
            } else if let Some(above) = below.iter().find(|below| folder.is_in(below)) {
                let entry = reader.entry_to(|next| self.reached_from(next).contains(above));
                let what = "leads to a folder that contains this kustomization";
                found.push((folder.clone(), entry, what));
            }
        }
        for (folder, line, what) in found {
            if let Some(reader) = self.nodes.get_mut(&folder).map(Arc::make_mut) {
                let line = line.unwrap_or(1);
                let at = location(&reader.path, line, Some("resources".to_owned()));
                reader.issues.push(Issue::of_author(
                    Feature::RenderFailed,
                    at,
                    format!("an entry of resources {what}, which kustomize rejects as a cycle"),
                    "remove the entry",
                ));
            }
        }
    }
}

/// Adds the folder-relative path to an issue outside that folder.
pub(crate) fn spelled(mut issue: Issue, from: &FolderPath) -> Issue {
    if !from.contains(&issue.at.path) {
        let spelled = spell(from, &issue.at.path);
        issue.message = format!("{} (read as {spelled})", issue.message);
    }
    issue
}

impl Reader {
    /// Whether it has patches, or transformers that may be patches.
    pub fn may_patch(&self) -> bool {
        !self.patches.is_empty() || !self.transformers.is_empty()
    }

    /// Whether more than its `namespace:` may put objects into another namespace.
    pub fn may_move_objects(&self) -> bool {
        let moves = |step: &Transformer| {
            matches!(
                step,
                Transformer::Namespace(..) | Transformer::Replacement(_)
            )
        };
        !self.replacements.is_empty() || self.transformers.iter().any(|(_, step)| moves(step))
    }

    /// Returns its inputs that are not rendered.
    pub fn opaque_inputs(&self) -> &[OpaqueInput] {
        &self.opaque
    }

    /// Returns the kustomizations that it reads outside of `resources:`: its components, and those of its applier.
    pub fn component_folders(&self) -> impl Iterator<Item = &FolderPath> {
        let mentioned = self.mentioned.iter().filter_map(Resource::folder);
        mentioned.chain(self.components.iter().map(|component| &component.value))
    }

    /// Returns the referenced files outside its own folder. Kustomize loads them only with load restrictions off, as
    /// Flux does and Argo CD by default does not.
    pub fn unrestricted(&self) -> Vec<&RepoPath> {
        let folder = self.path.parent();
        self.files().filter(|path| !folder.contains(path)).collect()
    }

    /// Returns the files that it references.
    pub fn files(&self) -> impl Iterator<Item = &RepoPath> {
        let resources = self.resources.iter();
        let resources = resources.filter_map(|resource| match &resource.value {
            Resource::File(path) => Some(path),
            Resource::Folder(_) => None,
        });
        let patches = self.patch_files();
        let generators = self.generators.iter();
        let inputs = generators.flat_map(|it| it.envs.iter().chain(&it.files));
        resources.chain(patches).chain(inputs).chain(&self.settings)
    }

    /// Returns the files of its patches.
    pub fn patch_files(&self) -> impl Iterator<Item = &RepoPath> {
        let patches = self
            .patches
            .iter()
            .filter(|patch| patch.entry.inline.is_none());
        patches.map(|patch| &patch.path)
    }

    /// Returns the files that it names, also in ways that are not modelled.
    pub fn possible_files(&self) -> impl Iterator<Item = &RepoPath> {
        let mentioned = self.mentioned.iter().filter_map(|resource| match resource {
            Resource::File(path) => Some(path),
            Resource::Folder(_) => None,
        });
        self.files().chain(&self.unread).chain(mentioned)
    }

    fn folders(&self) -> impl Iterator<Item = &FolderPath> {
        let resources = self.resources.iter().map(|resource| &resource.value);
        resources
            .filter_map(Resource::folder)
            .chain(self.component_folders())
    }

    /// Returns the line of the first entry that leads to a folder of a kind.
    fn entry_to(&self, is_this: impl Fn(&FolderPath) -> bool) -> Option<u32> {
        let mut resources = self.resources.iter();
        let entry = resources.find(|resource| match &resource.value {
            Resource::Folder(folder) => is_this(folder),
            Resource::File(_) => false,
        });
        entry.map(|entry| entry.line)
    }
}
