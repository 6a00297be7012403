//! The rendered kustomizations of a folder, cached until their inputs change.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use model::{FileTree, Files, FolderPath, ObjectName, ReadError, Refusal, RepoPath, ResourceId};

use super::appliers::Appliers;
use super::document::{Join, Joining};
use super::inputs::RepositoryInputs;
use super::role::Part;
use kustomize::register::governing;
use kustomize::{BuildError, Cache, ChangedEntries, Graph, Render, Rendered, Resource};
use yaml::position::Position;

/// The builds of a folder: one for each kustomization in it that no other one in it reads.
#[derive(Debug, Clone, Default)]
pub(crate) struct Builds {
    /// The tree that they are rendered from.
    pub(super) files: Files,
    cache: Cache,
    graph: Graph,
    pub(super) inputs: RepositoryInputs,
    builds: BTreeMap<FolderPath, Build>,
    issues: Vec<Refusal>,
    /// Nested builds that cannot be rendered and that the folder's own kustomization does not read.
    closed: Vec<FolderPath>,
    /// The first issue of each of those.
    failures: Vec<(FolderPath, Refusal)>,
    /// The folders of other targets, whose documents stand for no object here.
    held: Vec<FolderPath>,
    parts: BTreeMap<RepoPath, Part>,
    made: HashMap<ResourceId, Vec<Made>>,
    /// The builds that count if several give one object: those of the appliers, or else the folder's own.
    preferred: [Vec<FolderPath>; 2],
    /// The builds that give an object and do not count.
    pub(super) other_environments: HashMap<ResourceId, Vec<FolderPath>>,
    /// Objects whose namespace is missing or a placeholder, by name.
    unresolved: HashMap<String, Vec<Made>>,
    /// The objects with a content hash, by their identity without it.
    families: HashMap<ResourceId, Vec<ResourceId>>,
}

/// The output of one kustomization.
#[derive(Debug, Clone)]
pub(crate) struct Build {
    /// The result.
    pub(crate) render: Arc<Render>,
    /// The identity of each rendered object, in order.
    joins: Vec<Join>,
}

/// A reference to a rendered object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Made {
    /// The kustomization that is built.
    pub(crate) root: FolderPath,
    /// The position of the object in the result.
    pub(crate) at: usize,
}

/// What the builds of a folder depend on, beside its files.
#[derive(Clone, Copy)]
pub(super) struct BuildContext<'a> {
    pub(super) folder: &'a FolderPath,
    /// The directories with a kustomization.
    pub(super) starts: &'a BTreeSet<FolderPath>,
    pub(super) joining: &'a Joining,
    pub(super) appliers: &'a Appliers,
    pub(super) is_owned: bool,
    pub(super) applications: Option<&'a model::applications::Applications>,
    /// Files that are no manifests unless a build lists them.
    pub(super) skipped: &'a [RepoPath],
}

impl Builds {
    /// Updates the builds to a tree. Only builds whose inputs changed are rendered again. Returns whether any was.
    pub(super) fn update(
        &mut self,
        tree: FileTree<'_>,
        context: BuildContext<'_>,
    ) -> Result<bool, ReadError> {
        let additions = context
            .starts
            .iter()
            .filter_map(|root| Some((root.clone(), context.appliers.additions(root)?)));
        let mut additions = BTreeMap::from_iter(additions);
        let changed = self.update_with(tree, context, additions.clone())?;
        if self.issues.is_empty() || additions.values().all(|added| added.components.is_empty()) {
            return Ok(changed);
        }

        // A component that we cannot render leaves the applier's output unknown, but does not refuse the folder.
        for added in additions.values_mut() {
            added.components.clear();
        }
        self.update_with(tree, context, additions).map(|_| true)
    }

    /// Reads the kustomizations, and returns those to build.
    fn find_roots(
        &mut self,
        tree: FileTree<'_>,
        context: BuildContext<'_>,
    ) -> Result<Vec<FolderPath>, ReadError> {
        let BuildContext {
            folder,
            starts,
            appliers,
            ..
        } = context;
        self.graph = kustomize::graph_of(tree, starts.iter().cloned(), &mut self.cache)?;
        if context.applications.is_some() {
            let entries =
                BTreeSet::from_iter(appliers.iter().flat_map(|applier| applier.reach.entries()));
            return Ok(entries
                .into_iter()
                .filter(|entry| starts.contains(entry))
                .cloned()
                .collect());
        }

        let is_example = |start: &&FolderPath| {
            context.is_owned && *start != folder && self.graph.reached_from(start).contains(&folder)
        };
        let (examples, others): (Vec<_>, Vec<_>) = starts.iter().partition(is_example);
        if !examples.is_empty() {
            self.graph =
                kustomize::graph_of(tree, others.iter().copied().cloned(), &mut self.cache)?;
        }

        // An applier may build a base whose overlays nobody deploys.
        let is_applied = |start: &&FolderPath| {
            let routes = appliers.of_kustomization(start);
            !routes.is_empty()
                && routes.iter().all(|(_, route)| route.is_direct)
                && !self.graph.is_component(start)
        };
        let roots = BTreeSet::from_iter(
            self.graph
                .roots(folder)
                .into_iter()
                .chain(others.into_iter().filter(is_applied)),
        );
        Ok(roots.into_iter().cloned().collect())
    }

    fn update_with(
        &mut self,
        tree: FileTree<'_>,
        context: BuildContext<'_>,
        additions: BTreeMap<FolderPath, kustomize::Additions>,
    ) -> Result<bool, ReadError> {
        let BuildContext {
            folder,
            joining,
            appliers,
            skipped,
            ..
        } = context;
        if self.cache.set_additions(additions) {
            self.builds.clear();
        }
        if context.applications.is_some() {
            self.cache.remember_graphs();
        }
        self.inputs.update(tree, &mut self.cache)?;
        let roots = self.find_roots(tree, context)?;

        let has_top = roots.contains(folder);
        let mut issues = match context.applications {
            Some(_) => Vec::new(),
            None => self.graph_issues(folder, &roots),
        };
        self.held = context
            .applications
            .map(|applications| applications.held.clone())
            .unwrap_or_default();
        self.closed.clear();
        self.failures.clear();
        let mut before = std::mem::take(&mut self.builds);
        let mut changed = before.keys().ne(&roots);
        let earlier = std::mem::replace(&mut self.files, tree.files.clone());
        let entries = LazyCell::new(|| ChangedEntries::between(&earlier, tree.files));
        for root in roots {
            let kept = before.remove(&root);
            if let Some(build) = kept.filter(|build| build.render.reads.outlast(&entries)) {
                self.builds.insert(root, build);
                continue;
            }
            changed = true;
            match kustomize::build_with(tree, &root, &mut self.cache) {
                Ok(render) => {
                    let build = Build {
                        joins: joins(&render, joining, &self.held),
                        render: Arc::new(render),
                    };
                    self.builds.insert(root, build);
                }
                Err(BuildError::Refused(found))
                    if context.applications.is_some() || (has_top && root != *folder) =>
                {
                    self.failures
                        .extend(found.first().map(|issue| (root.clone(), issue.refusal())));
                    self.closed.push(root);
                }
                Err(BuildError::Refused(found)) => {
                    issues.extend(found.iter().map(kustomize::Issue::refusal));
                }
                Err(BuildError::Unreadable(error)) => return Err(error),
            }
        }
        let mut parts = parts(&self.graph);
        // In a plain directory an applier takes every file for a manifest, whatever else reads it.
        let is_governed = |path: &&RepoPath| governing(&self.graph, path, folder).is_some();
        for path in self.inputs.below(folder).filter(is_governed) {
            parts.entry(path.clone()).or_insert(Part::Input);
        }
        for path in skipped {
            parts.entry(path.clone()).or_insert(Part::Input);
        }

        let applied = self
            .builds
            .keys()
            .filter(|root| !appliers.of_kustomization(root).is_empty());
        let preferred = [applied.cloned().collect(), vec![folder.clone()]];
        changed |= parts != self.parts || issues != self.issues || preferred != self.preferred;
        self.preferred = preferred;
        self.parts = parts;
        self.issues = issues;
        if changed {
            self.index();
            self.cache.retain(|path| tree.files.get(path).is_some());
        }
        Ok(changed)
    }

    fn graph_issues(&self, folder: &FolderPath, roots: &[FolderPath]) -> Vec<Refusal> {
        // With a kustomization at its top, the folder depends only on what that one reads.
        let has_top = roots.contains(folder);
        let needed = roots.iter().filter(|root| !has_top || *root == folder);
        let needed: BTreeSet<&FolderPath> = needed
            .flat_map(|root| self.graph.reached_from(root))
            .collect();
        let counts = |at: &FolderPath| {
            needed.contains(at) || !(has_top || self.graph.is_component(at)) || roots.is_empty()
        };

        let issues = self.graph.issues_of(folder, counts);
        issues.iter().map(kustomize::Issue::refusal).collect()
    }

    /// Resolves the identity of every rendered object again.
    pub(crate) fn join_all(&mut self, joining: &Joining) {
        for build in self.builds.values_mut() {
            build.joins = joins(&build.render, joining, &self.held);
        }
        self.index();
    }

    fn index(&mut self) {
        self.made.clear();
        self.unresolved.clear();
        self.families.clear();
        for (root, build) in &self.builds {
            for (at, (join, object)) in build.joins.iter().zip(&build.render.objects).enumerate() {
                let made = Made {
                    root: root.clone(),
                    at,
                };
                if let Join::Object(id) = join {
                    self.made.entry(id.clone()).or_default().push(made);
                    if let Some(stem) = object.stem.as_deref().and_then(|stem| renamed(id, stem)) {
                        let family = self.families.entry(stem).or_default();
                        if !family.contains(id) {
                            family.push(id.clone());
                        }
                    }
                } else if *join != Join::UnknownKind {
                    let name = object.stable_id().name.clone();
                    self.unresolved.entry(name).or_default().push(made);
                }
            }
        }
        self.choose_environments();
    }

    fn choose_environments(&mut self) {
        self.other_environments.clear();
        for (id, made) in self.made.iter_mut().filter(|(_, made)| made.len() > 1) {
            let mut choices = self.preferred.iter();
            let chosen = choices.find(|roots| made.iter().any(|it| roots.contains(&it.root)));
            if let Some(roots) = chosen {
                let others = made.extract_if(.., |it| !roots.contains(&it.root));
                self.other_environments
                    .insert(id.clone(), others.map(|it| it.root).collect());
            }
        }
    }

    /// Returns the rendered objects whose identity differs from this one at most in the content hash.
    pub(crate) fn family(&self, id: &ResourceId) -> &[ResourceId] {
        let stem = kustomize::stem_of(id.name.as_str()).filter(|_| self.has_families());
        let family = stem.and_then(|stem| self.families.get(&renamed(id, stem)?));
        family.map_or(&[], Vec::as_slice)
    }

    /// Whether any rendered object has a content hash.
    pub(crate) fn has_families(&self) -> bool {
        !self.families.is_empty()
    }

    /// Returns how the builds use a file.
    pub(crate) fn part(&self, path: &RepoPath) -> Part {
        self.parts.get(path).copied().unwrap_or_default()
    }

    /// Returns the files that builds read.
    pub(crate) fn parts(&self) -> &BTreeMap<RepoPath, Part> {
        &self.parts
    }

    /// Returns the issues that prevent building.
    pub(crate) fn issues(&self) -> &[Refusal] {
        &self.issues
    }

    /// Whether one of the issues is about a file.
    pub(crate) fn blames(&self, path: &RepoPath) -> bool {
        let mut places = self.issues.iter().filter_map(|issue| issue.at.as_ref());
        places.any(|at| at.path == *path)
    }

    /// Returns the nested builds that cannot be rendered.
    pub(crate) fn closed(&self) -> &[FolderPath] {
        &self.closed
    }

    pub(super) fn failures(&self) -> &[(FolderPath, Refusal)] {
        &self.failures
    }

    /// Returns the dependency graph of the kustomizations.
    pub(crate) fn graph(&self) -> &Graph {
        &self.graph
    }

    /// Returns the builds by the folder of their kustomization.
    pub(crate) fn all(&self) -> &BTreeMap<FolderPath, Build> {
        &self.builds
    }

    /// Returns the builds that render an object, each at most once.
    pub(crate) fn made(&self, id: &ResourceId) -> &[Made] {
        self.made.get(id).map_or(&[], Vec::as_slice)
    }

    /// Returns the objects of this name whose namespace is missing or a placeholder.
    pub(crate) fn unresolved(&self, name: &str) -> &[Made] {
        let by_stem = || self.unresolved.get(kustomize::stem_of(name)?);
        self.unresolved
            .get(name)
            .or_else(by_stem)
            .map_or(&[], Vec::as_slice)
    }

    /// Returns every rendered object, in no particular order.
    pub(crate) fn objects(&self) -> impl Iterator<Item = (&ResourceId, &[Made])> {
        self.made.iter().map(|(id, made)| (id, made.as_slice()))
    }

    /// Returns the object of each built document; the first, if a document is rendered to several.
    pub(crate) fn joins(&self) -> HashMap<(&RepoPath, Position), &Join> {
        let mut joins = HashMap::new();
        for build in self.builds.values() {
            for (object, join) in build.render.objects.iter().zip(&build.joins) {
                if let Some(place) = build.render.position(object) {
                    joins.entry(place).or_insert(join);
                }
            }
        }
        joins
    }

    /// Takes the cache of parsed files, for use in further builds.
    pub(crate) fn take_cache(&mut self) -> Cache {
        std::mem::take(&mut self.cache)
    }

    /// Puts the cache back.
    pub(crate) fn give_cache(&mut self, cache: Cache) {
        self.cache = cache;
    }
}

/// Returns an identity with another name.
pub(crate) fn renamed(id: &ResourceId, name: &str) -> Option<ResourceId> {
    Some(ResourceId {
        name: ObjectName::new(name).ok()?,
        ..id.clone()
    })
}

fn joins(render: &Render, joining: &Joining, held: &[FolderPath]) -> Vec<Join> {
    let is_held = |file: &RepoPath| held.iter().any(|folder| folder.contains(file));
    let join_own = |object| match render.source(object).is_some_and(is_held) {
        true => Join::UnknownKind,
        false => join(object, joining),
    };
    render.objects.iter().map(join_own).collect()
}

/// Returns the identity of a rendered object.
pub(super) fn join(object: &Rendered, joining: &Joining) -> Join {
    let namespace = object.applied_namespace().map(Arc::from);
    let (group, kind) = (&object.id.group, &object.id.kind);
    let name = object.id.name.as_str().into();
    joining.find(group, kind, namespace, &name).0
}

/// Returns how each file that a kustomization references is used. A file listed as a resource counts as manifests,
/// whatever else reads it.
pub(super) fn parts(graph: &Graph) -> BTreeMap<RepoPath, Part> {
    let mut parts = BTreeMap::new();
    let readers: Vec<_> = graph
        .folders()
        .filter_map(|folder| graph.get(folder))
        .collect();
    for reader in &readers {
        for path in reader.possible_files() {
            parts.insert(path.clone(), Part::Input);
        }
    }
    for entry in readers.iter().flat_map(|reader| &reader.resources) {
        if let Resource::File(path) = &entry.value {
            parts.insert(path.clone(), Part::Built);
        }
    }
    parts
}
