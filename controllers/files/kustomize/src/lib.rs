//! Renders kustomize folders in process and tracks the input that supplied every value.
//!
//! A build is a pure function of the files of one commit: it reads nothing else, starts no process and fetches nothing.
//! Whatever kustomize cannot build is an error here too, and unsupported features are refused by name rather than
//! partly rendered. Nothing here writes: changes are returned as new bytes. The model is kustomize 5.8.1.
//!
//! Reading order: [`node`] (rendered values) and `object`; `issue`; [`parse`] (kustomization files); `path`, `cache`,
//! `load`, `overlay`, `graph` and `survey` (loading and references); `manifest`, `scalar`, `folded` and `read` (parsing
//! manifests); `settings`, `tables` and `additions` (what configures a build); `build` and `transform` (the order of steps) and what
//! they call: `generate` with [`generator`], `patches` with [`merge`], `namespace`, `names`, `labels`, `annotations`,
//! `replicas`, `images`, `replacements`, `references` and `vars`; `derived` (computed values) and `opaque` with `remote` (inputs that
//! are not rendered); [`supplier`] (the line that supplies a value); [`mod@change`] (editing inputs) with
//! `written_names`; [`register`] (listing files), [`remove`] (deleting generated and inherited objects) and `layout`
//! (which kustomization receives new documents); `reuse`, `partial` and `outline` (what a build takes from the one before).

pub mod automation;
pub mod change;
pub mod fidelity;
pub mod generator;
pub mod merge;
pub mod node;
pub mod order;

mod additions;
mod annotations;
mod build;
mod cache;
mod derived;
pub mod env;
mod field_path;
mod field_spec;
mod folded;
mod generate;
mod graph;
mod image_reference;
mod images;
mod issue;
mod labels;
pub mod lapsing;
mod layout;
mod lines;
mod load;
mod manifest;
mod names;
mod namespace;
mod object;
mod opaque;
mod operations;
mod options;
mod outline;
pub mod overlay;
mod pairs;
pub mod parse;
mod partial;
mod patch_target;
mod patches;
mod path;
mod read;
mod references;
mod referrers;
pub mod register;
mod remote;
pub mod remove;
mod replacements;
mod replicas;
mod reuse;
mod scalar;
mod secrets;
mod settings;
pub mod supplier;
mod survey;
mod surveyed;
mod tables;
#[cfg(test)]
mod tests;
mod transform;
mod vars;
mod written_names;

use std::borrow::Cow;
use std::ops::Deref;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use model::{Actor, FileTree, FolderPath, RepoPath};

pub use additions::Additions;
pub use build::TAKEN_OUT;
pub use cache::Cache;
pub(crate) use derived::scalar_text;
pub use graph::{
    Generator, Graph, PatchFile, Reader, Resource, graph, graph_of, graph_with, readers_of,
};
pub use image_reference::ImageReference;
pub use issue::{BuildError, Feature, Issue};
pub use layout::{Layout, LayoutMode, RenderRoot, layout};
pub use load::{ChangedEntries, Reads};
pub use merge::merge_keys;
pub use names::stem_of;
pub(crate) use names::{HASH_LENGTH, is_hash};
pub use object::{Home, Id, Origin};
pub use opaque::{OpaqueInput, OpaqueKind, Unrendered};
pub use options::{PatchMode, WriteOptions};
pub use parse::FILE_NAMES;
pub use path::{has_credentials, spell_folder};
pub use written_names::Affixes;

use build::Builder;
use graph::spelled;
use issue::location;
use load::Loader;
use node::Node;
use partial::Basis;
use yaml::position::Position;

/// The output of a build.
#[derive(Debug, Clone)]
pub struct Render {
    /// The file paths, indexed by the file ids in sites and origins.
    pub files: Vec<RepoPath>,
    /// The objects, in the order in which they were read and generated.
    pub objects: Vec<Rendered>,
    /// The paths that the build accessed.
    pub reads: Reads,
    /// The inputs whose objects are missing from `objects`.
    pub unrendered: Unrendered,
    tables: Arc<tables::Tables>,
}

/// An object of a render. Successive renders share the objects that they have in common.
#[derive(Debug, Clone, PartialEq)]
pub struct Rendered(Arc<RenderedObject>);

impl Deref for Rendered {
    type Target = RenderedObject;

    fn deref(&self) -> &RenderedObject {
        &self.0
    }
}

/// The content of a [`Rendered`].
#[derive(Debug, PartialEq)]
pub struct RenderedObject {
    /// The document or generator entry that produced it.
    pub origin: Origin,
    /// Its content.
    pub node: Node,
    /// Its id before each change of name or namespace, oldest first.
    pub previous: Vec<Id>,
    /// The current id.
    pub id: Id,
    /// Its name without the content hash, if it has one.
    pub stem: Option<String>,
    /// The objects that refer to it by its hashed name.
    pub referrers: Vec<Id>,
    /// Whether a generator merged into it or replaced it.
    pub is_merged: bool,
    /// The labels and annotations that it had before a kustomization set them.
    pub restated: Vec<yaml::NodePath>,
    /// The kustomizations and components that have transformed it. The root is the last.
    levels: Vec<object::Level>,
    /// Its content with references as they are written, if that differs.
    unreferenced: Option<Node>,
    dependencies: object::Dependencies,
    additions: Arc<Additions>,
}

impl Render {
    /// Returns the file and index of the object's source document. A generated object has none.
    pub fn position(&self, object: &Rendered) -> Option<(&RepoPath, Position)> {
        let path = self.source(object).filter(|_| !object.origin.generated)?;
        Some((path, object.origin.position()))
    }
}

impl Render {
    /// Returns the file that an object came from: that of its document, or the kustomization that generates it.
    pub fn source(&self, object: &Rendered) -> Option<&RepoPath> {
        self.files.get(cache::index(object.origin.file))
    }
}

impl Rendered {
    fn new(object: object::Object, additions: &Arc<Additions>) -> Self {
        Self(Arc::new(RenderedObject {
            additions: Arc::clone(additions),
            origin: object.origin,
            id: object.id(),
            previous: object.previous,
            stem: object.stem,
            referrers: object.referrers,
            is_merged: object.is_merged,
            restated: object.restated,
            levels: object.levels,
            unreferenced: written_names::unreferenced(&object.node),
            dependencies: object.dependencies,
            node: object.node,
        }))
    }

    /// Whether a build took it over from another one instead of rendering it again.
    pub fn is_reused_from(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Returns its name for messages.
    pub fn title(&self) -> String {
        match self.namespace() {
            Some(namespace) => format!("{} {namespace}/{}", self.id.kind, self.id.name),
            None => format!("{} {}", self.id.kind, self.id.name),
        }
    }

    /// Returns its content with references as they are written.
    pub fn written(&self) -> &Node {
        self.unreferenced.as_ref().unwrap_or(&self.node)
    }

    /// Returns its id without the content hash, which an edit does not change.
    pub fn stable_id(&self) -> Cow<'_, Id> {
        match &self.stem {
            Some(stem) => Cow::Owned(Id {
                name: stem.clone(),
                ..self.id.clone()
            }),
            None => Cow::Borrowed(&self.id),
        }
    }

    /// Whether it has a value, apart from content hashes and what is not known.
    pub fn agrees_with(&self, value: &serde_json::Value) -> bool {
        let own = self.node.to_value();
        yaml::same(&own, value) || {
            let mut value = value.clone();
            crate::fidelity::keep_derived(&self.node, &mut value);
            yaml::same(&own, &value)
        }
    }

    /// Whether it is as in an earlier build, apart from content hashes.
    pub fn is_unchanged_since(&self, before: &Self) -> bool {
        self.is_reused_from(before)
            || self.node.says_as(&before.node)
            || (self.node.has_piece(&node::PieceSource::Hash)
                && self.agrees_with(&before.node.to_value()))
    }

    /// Whether `secretGenerator` makes it.
    pub fn is_generated_secret(&self) -> bool {
        self.origin.generated && self.id.kind == "Secret"
    }

    /// Returns its original id, from its document or generator.
    pub fn first(&self) -> &Id {
        self.previous.first().unwrap_or(&self.id)
    }

    /// Returns the namespace in which its applier puts it, if its kind is namespaced.
    pub fn applied_namespace(&self) -> Option<&str> {
        self.namespace().or(self.additions.outer.namespace_of(None))
    }

    /// Returns its content with that namespace.
    pub fn applied_value(&self) -> serde_json::Value {
        let mut value = self.node.to_value();
        if let Some(namespace) = self.applied_namespace() {
            value["metadata"]["namespace"] = namespace.into();
        }
        value
    }

    /// Returns `metadata.namespace`, if set.
    pub fn namespace(&self) -> Option<&str> {
        let namespace = self.node.get("metadata")?.get("namespace")?.as_str()?;
        (!namespace.is_empty()).then_some(namespace)
    }
}

/// Returns the path at which a folder's kustomization is created.
pub fn file_in(folder: &FolderPath) -> RepoPath {
    build::fallback(folder)
}

/// Builds the kustomization of a folder.
///
/// # Errors
/// Returns why there is no result: what is not modelled, what kustomize would not build either, or a file that
/// could not be read.
pub fn build(tree: FileTree<'_>, root: &FolderPath) -> Result<Render, BuildError> {
    build_with(tree, root, &mut Cache::default())
}

/// Builds the kustomization of a folder, reusing cached files and renders.
///
/// # Errors
/// Returns why there is no result, as [`build()`] does.
pub fn build_with(
    tree: FileTree<'_>,
    root: &FolderPath,
    cache: &mut Cache,
) -> Result<Render, BuildError> {
    // A panic in the build must not take the process down.
    catch_unwind(AssertUnwindSafe(|| build_unguarded(tree, root, cache)))
        .unwrap_or_else(|_| Err(gave_up(root).into()))
}

fn build_unguarded(
    tree: FileTree<'_>,
    root: &FolderPath,
    cache: &mut Cache,
) -> Result<Render, BuildError> {
    let mut outdated = None;
    if let Some(earlier) = cache.recent.get(root)
        && let Some((reads, changed)) = earlier.render.reads.compare(tree)?
    {
        if changed.is_empty() {
            let render = Render {
                reads,
                ..earlier.render.clone()
            };
            return Ok(cache.recent.keep(root, render, earlier.basis.clone()));
        }
        outdated = Some((earlier, reads, changed));
    }
    let mut loader = Loader::new(tree, cache);
    let graph = Graph::of_build(&mut loader, root)?;
    let mut issues = graph.issues(root);
    issues.extend(
        graph
            .get(root)
            .into_iter()
            .flat_map(|it| it.kustomization.root_issues.clone()),
    );
    if !issues.is_empty() {
        return Err(BuildError::Refused(issues));
    }
    if let Some((earlier, reads, changed)) = outdated
        && let Some(basis) = &earlier.basis
        && let Some(objects) = basis.rebuild(&earlier.render, &changed, &mut loader, (&graph, root))
    {
        let render = Render {
            files: loader.finish().0,
            objects,
            reads,
            unrendered: Unrendered::default(),
            tables: Arc::clone(&earlier.render.tables),
        };
        let basis = Basis::new(graph, Arc::clone(&basis.targets));
        return Ok(cache.recent.keep(root, render, Some(basis)));
    }
    let built = Builder::new(&mut loader, &graph, root).build();
    let built = built.map_err(|error| match error {
        BuildError::Refused(issues) => {
            let issues = issues.into_iter();
            BuildError::Refused(issues.map(|issue| spelled(issue, root)).collect())
        }
        BuildError::Unreadable(_) => error,
    })?;
    let objects = built.objects;
    let (files, reads) = loader.finish();
    let render = Render {
        files,
        objects,
        reads,
        unrendered: built.unrendered,
        tables: built.tables,
    };
    let basis = built.targets.map(|targets| Basis::new(graph, targets));
    Ok(cache.recent.keep(root, render, basis))
}

fn gave_up(root: &FolderPath) -> Issue {
    let at = location(&build::fallback(root), 1, None);
    let message = "internal error in the kustomize build";
    Issue {
        actor: Actor::Nobody,
        ..Issue::of_author(
            Feature::RenderFailed,
            at,
            message,
            "please report it as a bug, with the folder's files",
        )
    }
}
