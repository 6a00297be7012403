//! Renders kustomize folders in process and tracks the input that supplied every value.
//!
//! A build is a pure function of the files of one commit: it reads nothing else, starts no process and fetches nothing.
//! Whatever kustomize cannot build is an error here too, and unsupported features are refused by name rather than
//! partly rendered. Nothing here writes: changes are returned as new bytes. The model is kustomize 5.8.1.
//!
//! Reading order: [`node`] (rendered values) and `object`; `issue`; [`parse`] (kustomization files); `path`, `cache`,
//! `load`, `overlay`, `graph` and `survey` (loading and references); `manifest`, `scalar`, `folded` and `read` (parsing
//! manifests); `build` (the order of steps) and what it calls: `generate` with [`generator`], `patches` with [`merge`],
//! `namespace`, `labels`, `annotations`, `replicas`, `images`, `references` and `referrers`; [`supplier`] (the line
//! that supplies a value); [`mod@change`] (editing inputs); [`register`] (listing files), [`remove`] (deleting
//! generated and inherited objects) and `layout` (which kustomization receives new documents).

pub mod change;
pub mod generator;
pub mod merge;
pub mod node;

mod annotations;
mod build;
mod cache;
mod field_spec;
mod folded;
mod generate;
mod graph;
mod image_reference;
mod images;
mod issue;
mod labels;
mod layout;
mod lines;
mod load;
mod manifest;
mod namespace;
mod object;
mod operations;
mod options;
pub(crate) mod overlay;
mod pairs;
pub mod parse;
mod patches;
mod path;
mod read;
mod references;
mod referrers;
pub mod register;
pub mod remove;
mod replicas;
mod scalar;
mod selector;
pub mod supplier;
mod survey;
#[cfg(test)]
mod tests;

use std::panic::{AssertUnwindSafe, catch_unwind};

use model::{Actor, FileTree, FolderPath, RepoPath};

pub(crate) use build::TAKEN_OUT;
pub use cache::Cache;
pub use graph::{
    Generator, Graph, PatchFile, Reader, Resource, graph, graph_of, graph_with, readers_of,
};
pub use issue::{BuildError, Feature, Issue};
pub use layout::{Layout, LayoutMode, RenderRoot, layout};
pub use load::Reads;
pub use object::{Home, Id, Origin};
pub use options::{PatchMode, WriteOptions};
pub(crate) use parse::FILE_NAMES;

use crate::folder::Position;
use build::Builder;
use graph::spelled;
use issue::location;
use load::Loader;
use node::Node;

/// The output of a build.
#[derive(Debug, Clone)]
pub struct Render {
    /// The file paths, indexed by the file ids in sites and origins.
    pub files: Vec<RepoPath>,
    /// The objects, in the order in which they were read and generated.
    pub objects: Vec<Rendered>,
    /// The paths that the build accessed.
    pub reads: Reads,
}

/// An object of a render.
#[derive(Debug, Clone, PartialEq)]
pub struct Rendered {
    /// The document or generator entry that produced it.
    pub origin: Origin,
    /// Its content.
    pub node: Node,
    /// Its id before each namespace change, oldest first.
    pub previous: Vec<Id>,
    /// The current id.
    pub id: Id,
}

impl Render {
    /// Returns the file and index of the object's source document. A generated object has none.
    pub(crate) fn position(&self, object: &Rendered) -> Option<(&RepoPath, Position)> {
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
    /// Returns its name for messages.
    pub(crate) fn title(&self) -> String {
        match self.namespace() {
            Some(namespace) => format!("{} {namespace}/{}", self.id.kind, self.id.name),
            None => format!("{} {}", self.id.kind, self.id.name),
        }
    }

    /// Returns its original id, from its document or generator.
    pub fn first(&self) -> &Id {
        self.previous.first().unwrap_or(&self.id)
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

/// Builds the kustomization of a folder, reusing cached files.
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
    let mut loader = Loader::new(tree, cache);
    let graph = Graph::survey(&mut loader, [root.clone()])?;
    let issues = graph.issues(root);
    if !issues.is_empty() {
        return Err(BuildError::Refused(issues));
    }
    let built = Builder::new(&mut loader, &graph, root).build();
    let objects = built.map_err(|error| match error {
        BuildError::Refused(issues) => {
            let issues = issues.into_iter();
            BuildError::Refused(issues.map(|issue| spelled(issue, root)).collect())
        }
        BuildError::Unreadable(_) => error,
    })?;
    let objects = objects.into_iter().map(|object| Rendered {
        origin: object.origin,
        id: object.id(),
        previous: object.previous,
        node: object.node,
    });
    let objects = objects.collect();
    let (files, reads) = loader.finish();
    Ok(Render {
        files,
        objects,
        reads,
    })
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
