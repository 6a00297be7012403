//! Translates desired objects into edits of a build's input files.
//!
//! Each differing value is routed to the one input that supplied it: a document, a kustomization entry or a generator
//! input. A value with no such input, or a read-only one, is refused with its name and line. The result is verified by
//! building again: the changed objects must match their desired state, and all others must be unchanged. This module
//! writes nothing, and neither places nor removes objects.
//!
//! Reading order: the types here, `delta` (differences), `source` (positions of values), `route` with `image`, `list`,
//! `entry`, `generated`, `patched`, `derived` and `copies` (which input to edit), `target` (edits), `text` (new bytes), `trial` (verification), `batch`,
//! `refuse`. Overrides of a base: `author` with `own_patches`, `alias`, `mergeable`, `merge_patch`, `moves`, `short`, `removed_pairs` and `operations`;
//! `scope` (where they go); `marker` and `unneeded` (undoing them); `remote` (for objects that are not rendered).

mod alias;
mod author;
mod batch;
mod copies;
mod delta;
mod derived;
mod entry;
mod generated;
mod image;
mod list;
pub mod marker;
mod merge_patch;
mod mergeable;
mod moves;
mod normalizer;
mod operations;
mod own_patches;
mod patched;
mod pin_comments;
mod refuse;
mod remote;
mod removed_pairs;
mod route;
mod scope;
mod short;
mod source;
mod target;
#[cfg(test)]
mod tests;
mod text;
mod trial;
mod unneeded;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

use model::{FileTree, FolderPath, Refusal, RepoPath};
use serde_json::Value;

use super::cache::Cache;
use super::issue::BuildError;
use super::node::Supplier;
use super::overlay::Overlay;
use super::{PatchMode, Render, Rendered, build_with, gave_up};
use author::{Author, Files};
use batch::route_changes;

pub use alias::DOMAIN as ALIAS_DOMAIN;
pub use copies::follow_copies;
pub(crate) use delta::counterpart;
pub(crate) use entry::keys_for;
pub use normalizer::Normalizer;
pub use own_patches::{COMMENTS as PATCH_COMMENTS, HEADER as PATCH_HEADER};
pub use refuse::supplied;
pub use remote::{RemoteEdit, RemoteOverride, override_remote};
pub use scope::Scope;
pub use source::way_in;

/// Identifies an object of a build.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectKey {
    pub api_version: String,
    pub kind: String,
    /// The namespace; `None` for a cluster-scoped kind.
    pub namespace: Option<String>,
    pub name: String,
}

/// The desired state of one object.
#[derive(Debug, Clone)]
pub struct DesiredChange {
    /// The object to change; each may appear only once.
    pub object: ObjectKey,
    /// The complete desired render, without fields that are not stored in Git.
    pub wanted: Value,
    /// Whether the document should include the namespace if it is edited for another reason; `None` leaves it as is.
    pub names_namespace: Option<bool>,
    /// Which other renders mean the same to the API server.
    pub normalizer: Normalizer,
}

impl DesiredChange {
    /// Returns the change that leaves an object as it is.
    fn keeping(object: &Rendered) -> Self {
        let wanted = object.node.to_value();
        Self {
            object: ObjectKey {
                api_version: wanted["apiVersion"].as_str().unwrap_or_default().to_owned(),
                kind: object.id.kind.clone(),
                namespace: object.namespace().map(str::to_owned),
                name: object.id.name.clone(),
            },
            wanted,
            names_namespace: None,
            normalizer: Normalizer::default(),
        }
    }

    /// Returns the change in the form that is closest to another render of the object.
    pub fn relative_to(&self, object: &Rendered) -> Self {
        let mut change = self.clone();
        self.normalizer
            .apply(&object.node.to_value(), &mut change.wanted);
        change
    }
}

/// The files to write and the objects that were refused.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Changed {
    /// The changed files, with their complete new content.
    pub files: BTreeMap<RepoPath, Vec<u8>>,
    /// The files of our own patches that are no longer needed.
    pub removed: BTreeSet<RepoPath>,
    /// The objects that reach their desired state, sorted, each with the files edited for it (none if it already
    /// matched).
    pub landed: Vec<(ObjectKey, BTreeSet<RepoPath>)>,
    /// The refused objects and the reasons, sorted. The refusals themselves name no object.
    pub refused: Vec<(ObjectKey, Refusal)>,
}

impl Changed {
    /// Returns the new content by path; `None` for a removed file.
    pub fn contents(&self) -> BTreeMap<RepoPath, Option<Vec<u8>>> {
        let written = self.files.iter();
        written
            .map(|(path, bytes)| (path.clone(), Some(bytes.clone())))
            .chain(self.removed.iter().map(|path| (path.clone(), None)))
            .collect()
    }

    /// Adds the changes that were computed on top of these.
    fn extend(&mut self, later: Self) {
        self.files.retain(|path, _| !later.removed.contains(path));
        self.removed.retain(|path| !later.files.contains_key(path));
        self.files.extend(later.files);
        self.removed.extend(later.removed);
        self.landed.extend(later.landed);
        self.landed.sort();
        self.refused.extend(later.refused);
        self.refused.sort_by(|one, other| one.0.cmp(&other.0));
    }
}

/// Computes the input edits that make a build produce the desired objects. Each object is changed completely or not at
/// all, and only objects that share an input are refused together.
///
/// # Errors
/// Returns why the folder cannot be built as it is, or that a file could not be read.
pub fn change(
    tree: FileTree<'_>,
    root: &FolderPath,
    writable: &FolderPath,
    desired_changes: &[DesiredChange],
    cache: &mut Cache,
) -> Result<Changed, BuildError> {
    change_with(
        tree,
        root,
        (writable, PatchMode::ReadOnly),
        desired_changes,
        cache,
    )
}

/// Like [`change()`], and writes patches as far as the mode allows.
///
/// # Errors
/// Returns why the folder cannot be built as it is, or that a file could not be read.
pub fn change_with(
    tree: FileTree<'_>,
    root: &FolderPath,
    scope: (&FolderPath, PatchMode),
    desired_changes: &[DesiredChange],
    cache: &mut Cache,
) -> Result<Changed, BuildError> {
    let render = build_with(tree, root, cache)?;
    let scope = Scope::new(scope.0, scope.1);
    change_render(tree, (root, &render), scope, desired_changes, cache)
}

/// Like [`change()`], for a folder that is already rendered.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn change_render(
    tree: FileTree<'_>,
    of: (&FolderPath, &Render),
    scope: Scope<'_>,
    desired_changes: &[DesiredChange],
    cache: &mut Cache,
) -> Result<Changed, BuildError> {
    // A panic in the build must not take the process down.
    let change = || {
        let changed = change_innermost_first(tree, of, scope, desired_changes, cache)?;
        unneeded::remove(tree, of, desired_changes, changed, cache)
    };
    catch_unwind(AssertUnwindSafe(change)).unwrap_or_else(|_| Err(gave_up(of.0).into()))
}

/// Tries each refused object again with its overrides in the next overlay, until it has no more.
fn change_innermost_first(
    tree: FileTree<'_>,
    (root, render): (&FolderPath, &Render),
    mut scope: Scope<'_>,
    desired_changes: &[DesiredChange],
    cache: &mut Cache,
) -> Result<Changed, BuildError> {
    let of = (root, render);
    let mut changed = match scope.patches {
        PatchMode::Author => route_or_author(tree, of, scope, desired_changes, cache),
        PatchMode::ReadOnly | PatchMode::Edit => {
            route_changes(tree, of, scope, desired_changes, cache)
        }
    }?;
    if changed.refused.is_empty() || !scope.is_owned {
        return Ok(changed);
    }

    scope.tried_overlays += 1;
    let graph = crate::graph_of(tree, [root.clone()], cache)?;
    let has_next_overlay = |key: &ObjectKey| {
        position(render, key).is_some_and(|at| {
            scope.overlays(&graph, render, &render.objects[at]).len() > scope.tried_overlays
        })
    };
    let retried = changed
        .refused
        .extract_if(.., |(key, _)| has_next_overlay(key));
    let retried = BTreeSet::from_iter(retried.map(|(key, _)| key));
    if retried.is_empty() {
        return Ok(changed);
    }

    let mut desired_changes = desired_changes.to_vec();
    desired_changes.retain(|desired| retried.contains(&desired.object));
    let overlay = Overlay::new(tree, &changed.contents());
    let render = build_with(overlay.tree(), root, cache)?;
    let more = change_innermost_first(
        overlay.tree(),
        (root, &render),
        scope,
        &desired_changes,
        cache,
    )?;
    changed.extend(more);
    Ok(changed)
}

/// Routes what can be routed, then authors a patch for each other object and each that has one of ours already.
fn route_or_author(
    tree: FileTree<'_>,
    of: (&FolderPath, &Render),
    scope: Scope<'_>,
    desired_changes: &[DesiredChange],
    cache: &mut Cache,
) -> Result<Changed, BuildError> {
    let (mut authored, mut routed) = (Vec::new(), Vec::new());
    for desired in desired_changes {
        match Author::new(tree, of, scope, desired, cache)? {
            Some(author) if author.has_patch() => authored.push(desired),
            Some(_) | None => routed.push(desired.clone()),
        }
    }
    let mut changed = route_changes(tree, of, scope, &routed, cache)?;
    let mut refused: BTreeMap<ObjectKey, Refusal> = changed.refused.drain(..).collect();
    authored.extend(
        routed
            .iter()
            .filter(|desired| refused.contains_key(&desired.object)),
    );
    authored.sort_by_key(|desired| &desired.object);
    let mut files: Files = std::mem::take(&mut changed.files)
        .into_iter()
        .map(|(path, bytes)| (path, Some(bytes)))
        .collect();
    for desired in authored {
        let overlay = Overlay::new(tree, &files);
        let render = build_with(overlay.tree(), of.0, cache)?;
        let of = (of.0, &render);
        let author = Author::new(overlay.tree(), of, scope, desired, cache)?;
        let more = match author
            .as_ref()
            .map(|author| author.author(desired, cache))
            .transpose()?
            .flatten()
        {
            Some(more) => more,
            None if refused.contains_key(&desired.object) => {
                if let Some(obstacle) = author.and_then(|it| it.obstacle.into_inner())
                    && let Some(refusal) = refused.get_mut(&desired.object)
                {
                    refuse::add_obstacle(refusal, &obstacle);
                }
                continue;
            }
            None => {
                let plain = route_changes(
                    overlay.tree(),
                    of,
                    scope,
                    std::slice::from_ref(desired),
                    cache,
                )?;
                if !plain.refused.is_empty() {
                    refused.extend(plain.refused);
                    continue;
                }
                plain
                    .files
                    .into_iter()
                    .map(|(path, bytes)| (path, Some(bytes)))
                    .collect()
            }
        };
        refused.remove(&desired.object);
        if !more.is_empty() {
            changed
                .landed
                .push((desired.object.clone(), more.keys().cloned().collect()));
        }
        files.extend(more);
    }
    if let Some((_, paths)) = changed.landed.first_mut() {
        let fewer = without_unneeded_aliases(tree, of.0, scope, &files, cache)?;
        paths.extend(fewer.keys().cloned());
        files.extend(fewer);
    }
    for (path, bytes) in files {
        match bytes {
            Some(bytes) => drop(changed.files.insert(path, bytes)),
            None => drop(changed.removed.insert(path)),
        }
    }
    changed.landed.sort();
    changed.refused = refused.into_iter().collect();
    Ok(changed)
}

/// Returns further changes that remove the aliases of the workloads which agree with the others after `files`.
fn without_unneeded_aliases(
    tree: FileTree<'_>,
    root: &FolderPath,
    scope: Scope<'_>,
    files: &Files,
    cache: &mut Cache,
) -> Result<Files, BuildError> {
    let has_alias = |bytes: &Vec<u8>| String::from_utf8_lossy(bytes).contains(alias::DOMAIN);
    let mut more = Files::new();
    if !files.values().flatten().any(has_alias) {
        return Ok(more);
    }

    let is_aliased = |object: &&Rendered| {
        object
            .node
            .any(&|node| matches!(node.supplier, Supplier::Image(_)))
    };
    let changed = build_with(Overlay::new(tree, files).tree(), root, cache)?;
    for object in changed.objects.iter().filter(is_aliased) {
        let all = Files::from_iter(files.clone().into_iter().chain(more.clone()));
        let overlay = Overlay::new(tree, &all);
        let render = build_with(overlay.tree(), root, cache)?;
        let desired = DesiredChange::keeping(object);
        let author = Author::new(overlay.tree(), (root, &render), scope, &desired, cache)?;
        if let Some(author) = author.filter(Author::has_alias) {
            more.extend(author.without_aliases(&desired, cache)?.unwrap_or_default());
        }
    }
    Ok(more)
}

/// Finds an object by its full identity; failing that, one that the build leaves without a namespace, or a
/// cluster-scoped one to which the build gives a namespace.
fn position(render: &Render, key: &ObjectKey) -> Option<usize> {
    let is_of_type = |object: &Rendered| {
        let text = |name: &str| object.node.get(name).and_then(|node| node.as_str());
        text("apiVersion") == Some(&key.api_version) && object.id.kind == key.kind
    };
    let named = |is_named: &dyn Fn(&Rendered) -> bool| -> Vec<(usize, &Rendered)> {
        let objects = render.objects.iter().enumerate();
        objects
            .filter(|(_, object)| is_named(object) && is_of_type(object))
            .collect()
    };
    let mut alike = named(&|object| object.id.name == key.name);
    // An earlier edit of the batch may have changed the content hash.
    alike.extend(named(&|object| {
        object.id.name != key.name && object.is_generation(&key.name)
    }));
    let exact = alike
        .iter()
        .find(|(_, object)| object.namespace() == key.namespace.as_deref());
    if let Some((at, _)) = exact {
        return Some(*at);
    }
    let mut tolerated = alike
        .iter()
        .filter(|(_, object)| key.namespace.is_none() || object.namespace().is_none());
    let (at, _) = tolerated.next()?;
    tolerated.next().is_none().then_some(*at)
}

/// Returns the desired value with the namespace that the build writes: none if it writes none, and the build's own for
/// a cluster-scoped object. Its content hashes are those of the build.
fn in_place(wanted: &Value, object: &Rendered, key: &ObjectKey) -> Value {
    let mut wanted = wanted.clone();
    crate::fidelity::keep_derived(&object.node, &mut wanted);
    let rendered = object.node.get("metadata");
    let rendered = rendered.and_then(|metadata| metadata.get("namespace"));
    let Some(Value::Object(metadata)) = wanted.get_mut("metadata") else {
        return wanted;
    };
    match rendered {
        None => {
            metadata.remove("namespace");
        }
        Some(namespace) if key.namespace.is_none() => {
            metadata.insert("namespace".to_owned(), namespace.to_value());
        }
        Some(_) => {}
    }
    wanted
}
