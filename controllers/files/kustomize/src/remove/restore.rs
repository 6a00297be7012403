//! Restores an object by removing our delete patch.

use model::files::ReadError;
use model::{FileTree, FolderPath, RepoPath};

use super::entries::{PATCHES, without};
use super::patch::{Listed, listed};
use super::rewrite::Rewrite;
use super::{Attempt, refuse};
use crate::cache::Cache;
use crate::change::ObjectKey;
use crate::graph::{Graph, Reader};
use crate::issue::BuildError;
use crate::object::{Id, group_version};
use crate::overlay::Overlay;
use crate::{Rendered, build_with};

/// Finds the patch that deletes an object from the build and removes its entry, and its file unless that is listed
/// elsewhere. A patch that differs from what we write causes a refusal. Returns `None` if no patch deletes the object.
/// The build must not currently produce the object.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn restore(
    tree: FileTree<'_>,
    graph: &Graph,
    root: &FolderPath,
    wanted: &ObjectKey,
    cache: &mut Cache,
) -> Result<Option<Attempt>, ReadError> {
    let Some(reader) = graph.get(root) else {
        return Ok(None);
    };
    let rewrite = Rewrite::new(tree);
    let text = rewrite.text(&reader.path)?;
    let mut tolerated = None;
    for patch in listed(&rewrite, root, &text)? {
        if !may_be_for(&patch, wanted) {
            continue;
        }
        let changes = match unlisted(tree, graph, reader, &patch, &text)? {
            Ok(changes) => changes,
            Err(refusal) => return Ok(Some(Err(refusal))),
        };
        let overlay = Overlay::new(tree, &changes);
        let after = match build_with(overlay.tree(), root, cache) {
            Ok(after) => after,
            Err(BuildError::Refused(_)) => continue,
            Err(BuildError::Unreadable(error)) => return Err(error),
        };
        let objects = after.objects.iter();
        let objects = objects.filter(|object| is_kept_away(object, &patch));
        let Some(fit) = objects.filter_map(|object| fit(object, wanted)).max() else {
            continue;
        };
        let attempt = match patch.is_ours {
            true => Ok(changes),
            false => Err(Box::new(refuse::foreign(&patch.path))),
        };
        match fit {
            Fit::Exact => return Ok(Some(attempt)),
            Fit::Tolerated => tolerated = tolerated.or(Some(attempt)),
        }
    }
    Ok(tolerated)
}

/// Takes a patch out.
fn unlisted(
    tree: FileTree<'_>,
    graph: &Graph,
    reader: &Reader,
    patch: &Listed,
    text: &str,
) -> Result<Attempt, ReadError> {
    let mut rewrite = Rewrite::new(tree);
    Ok(match without(text, PATCHES, |at, _| at == patch.at) {
        Ok(text) => {
            rewrite.put(&reader.path, text.into_bytes())?;
            if patch.is_ours && !is_listed_elsewhere(graph, reader, &patch.path) {
                rewrite.remove(&patch.path);
            }
            Ok(rewrite.finish())
        }
        Err(problem) => Err(refuse::not_editable(&reader.path, PATCHES, &problem).into()),
    })
}

fn is_listed_elsewhere(graph: &Graph, here: &Reader, file: &RepoPath) -> bool {
    let readers = graph.folders().filter_map(|folder| graph.get(folder));
    let mut others = readers.filter(|reader| reader.path != here.path);
    others.any(|reader| reader.patches.iter().any(|patch| patch.path == *file))
}

/// Says whether a patch can be for an object, as far as the two alone show. A kustomization extends names, and
/// replaces that of a `Namespace`.
fn may_be_for(patch: &Listed, wanted: &ObjectKey) -> bool {
    let (group, _) = group_version(&wanted.api_version);
    let is_for = |id: &Id| {
        id.group == group
            && id.kind == wanted.kind
            && (wanted.name.contains(&id.name) || id.kind == "Namespace")
    };
    patch.ids.is_empty() || patch.ids.iter().any(is_for)
}

/// Says whether a patch is for an object that is built without it.
fn is_kept_away(object: &Rendered, patch: &Listed) -> bool {
    let mut ids = object.previous.iter().chain([&object.id]);
    patch.ids.is_empty() || ids.any(|id| patch.ids.contains(id))
}

/// How closely a rendered object matches the requested one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// One of the two has no namespace.
    Tolerated,
    Exact,
}

/// Compares a rendered object with the requested one, ignoring the version.
fn fit(object: &Rendered, wanted: &ObjectKey) -> Option<Fit> {
    let (group, _) = group_version(&wanted.api_version);
    let is_alike = object.id.group == group
        && object.id.kind == wanted.kind
        && (object.id.name == wanted.name || object.is_generation(&wanted.name));
    match (object.namespace(), wanted.namespace.as_deref()) {
        _ if !is_alike => None,
        (built, wanted) if built == wanted => Some(Fit::Exact),
        (Some(_), Some(_)) => None,
        (None, _) | (_, None) => Some(Fit::Tolerated),
    }
}
