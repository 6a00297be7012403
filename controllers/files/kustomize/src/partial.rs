//! Renders only the objects that changed files can reach, and takes the others from the render before.
//!
//! The objects go through the ordinary build. The result is used only if the other objects cannot tell the difference;
//! in every other case, and after any error, the caller builds everything.

use std::collections::HashSet;
use std::sync::Arc;

use model::{FolderPath, RepoPath};

use super::build::{Builder, Subset};
use super::graph::{Graph, PatchFile, Reader, Resource};
use super::load::Loader;
use super::node::{Derivation, FileId, ImagePart, Node, PieceSource, Site, Supplier};
use super::references::Index;
use super::{Id, Render, Rendered};

/// What is kept of a build in order to render some of its objects again.
#[derive(Debug, Clone)]
pub(super) struct Basis {
    graph: Arc<Graph>,
    pub(super) targets: Arc<Index>,
}

impl Basis {
    pub(super) fn new(graph: Graph, targets: Arc<Index>) -> Self {
        let graph = Arc::new(graph);
        Self { graph, targets }
    }

    /// Returns the objects of a build after some of its files changed, or `None` if that takes a full build.
    pub(super) fn rebuild(
        &self,
        before: &Render,
        changed: &[RepoPath],
        loader: &mut Loader<'_>,
        (graph, root): (&Graph, &FolderPath),
    ) -> Option<Vec<Rendered>> {
        let mut shifts = Vec::new();
        for folder in self.graph.folders() {
            let (old, new) = (self.graph.get(folder)?, graph.get(folder)?);
            if !selects_the_same(old, new, changed) {
                return None;
            }
            let shift = old.kustomization.outline.shift(&new.kustomization.outline);
            shifts.extend(shift.map(|after| (old.file, after)));
        }
        if !changed.iter().all(|path| self.is_traced(path)) {
            return None;
        }
        let listed = changed
            .iter()
            .filter(|path| self.readers().any(|it| lists(it, path)));
        let mut files: HashSet<FileId> = listed.map(|path| loader.id(path)).collect();
        let changed: HashSet<FileId> = changed.iter().map(|path| loader.id(path)).collect();
        let reached = before.objects.iter().filter(|object| {
            let mut files = object.dependencies.files.iter();
            files.any(|file| changed.contains(file))
        });
        files.extend(reached.map(|object| object.origin.file));
        let is_reached = |object: &Rendered| files.contains(&object.origin.file);

        let is_shifted = |site: &Site| {
            let at = usize::try_from(site.at).unwrap_or(usize::MAX);
            shifts
                .iter()
                .any(|(file, after)| site.file == *file && at > *after)
        };
        let is_stale = |node: &Node| has_site(&node.supplier, &is_shifted);
        let mut others = before.objects.iter().filter(|object| !is_reached(object));
        if !shifts.is_empty() && others.any(|object| object.node.any(&is_stale)) {
            return None;
        }

        let mut builder = Builder::new(loader, graph, root);
        builder.subset = Some(Subset {
            files: &files,
            targets: &self.targets,
        });
        let built = builder.build().ok().filter(|it| it.targets.is_some())?;
        let mut again = built.objects.into_iter();
        let objects = before.objects.iter().map(|old| match is_reached(old) {
            true => again.next().filter(|new| can_replace(old, new)),
            false => Some(old.clone()),
        });
        let objects = objects.collect::<Option<_>>()?;
        again.next().is_none().then_some(objects)
    }

    fn readers(&self) -> impl Iterator<Item = &Reader> {
        self.graph.folders().filter_map(|it| self.graph.get(it))
    }

    /// Whether the objects record every use of a file: it is a kustomization, a resource or a patch, and nothing else.
    fn is_traced(&self, path: &RepoPath) -> bool {
        let is_used = |reader: &Reader| {
            reader.path == *path
                || reader.patches.iter().any(|patch| patch.path == *path)
                || lists(reader, path)
        };
        let has_other_use = |reader: &Reader| {
            let mut generators = reader.generators.iter();
            generators.any(|it| it.envs.contains(path) || it.files.contains(path))
                || reader.settings.contains(path)
                || reader.mentioned.contains(&Resource::File(path.clone()))
        };
        self.readers().any(is_used) && !self.readers().any(has_other_use)
    }
}

/// Whether a kustomization lists a file as a resource.
fn lists(reader: &Reader, path: &RepoPath) -> bool {
    let mut resources = reader.resources.iter();
    resources.any(|it| matches!(&it.value, Resource::File(file) if file == path))
}

/// Whether the entries and patches of a kustomization name the same objects as before.
fn selects_the_same(old: &Reader, new: &Reader, changed: &[RepoPath]) -> bool {
    let named = |patch: &PatchFile| {
        let ids = patch.manifests.list.iter().map(|it| Id::of(&it.node));
        let ids: Vec<Id> = ids.collect();
        (ids, patch.manifests.operations.is_empty())
    };
    let mut patches = old.patches.iter().zip(&new.patches);
    (!changed.contains(&old.path)
        || old
            .kustomization
            .outline
            .matches(&new.kustomization.outline))
        && old.patches.len() == new.patches.len()
        && patches.all(|(old, new)| !changed.contains(&old.path) || named(old) == named(new))
}

/// Whether an object is the same as before to all other objects.
fn can_replace(old: &Rendered, new: &Rendered) -> bool {
    // References copy the namespace with its supplier.
    let [old_namespace, new_namespace] =
        [old, new].map(|it| it.node.get("metadata")?.get("namespace"));
    !old.is_merged
        && old.stem.is_none()
        && old.origin == new.origin
        && old.id == new.id
        && old.previous == new.previous
        && old.dependencies == new.dependencies
        && old_namespace == new_namespace
}

/// Whether any position that a supplier holds meets a condition.
fn has_site(supplier: &Supplier, is_this: &impl Fn(&Site) -> bool) -> bool {
    match supplier {
        Supplier::Document(site)
        | Supplier::Patch(site)
        | Supplier::Replicas(site)
        | Supplier::Namespace(site)
        | Supplier::Label(site)
        | Supplier::Annotation(site)
        | Supplier::Literal(site)
        | Supplier::EnvLine(site)
        | Supplier::Entry(site) => is_this(site),
        Supplier::Image(parts) if has_site(&parts.original, is_this) => true,
        Supplier::Image(parts) => {
            let parts = [Some(&parts.name), parts.tag.as_ref(), parts.digest.as_ref()];
            parts.into_iter().flatten().any(|part| match part {
                ImagePart::Entry(site) => is_this(site),
                ImagePart::Before(supplier) => has_site(supplier, is_this),
            })
        }
        Supplier::Derived(derived) => {
            let is_own = match &derived.by {
                Derivation::Affix(site) | Derivation::Replacement(site) | Derivation::Var(site) => {
                    is_this(site)
                }
                Derivation::Hash | Derivation::Reference { .. } => false,
            };
            let mut sources = derived.pieces.iter().map(|piece| &piece.source);
            is_own
                || has_site(&derived.over, is_this)
                || sources.any(
                    |it| matches!(it, PieceSource::Input(it) if has_site(&it.supplier, is_this)),
                )
        }
        Supplier::Content(_) | Supplier::Synthesised => false,
    }
}
