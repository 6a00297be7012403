//! Deletes objects of a read-only base with delete patches.

use model::files::ReadError;
use model::{FileTree, FolderPath, Refusal};
use serde_json::Value;

use super::entries::{PATCHES, with_patch};
use super::patch::{authored, file_name, listed};
use super::rewrite::{Held, Rewrite};
use super::{Removed, refuse};
use crate::build::fallback;
use crate::cache::index;
use crate::graph::{Graph, Reader};
use crate::object::Id;
use crate::{Render, Rendered, patch_target};

/// Deletes objects of a build with one patch file each, placed beside the kustomization and listed after all other
/// patches. Patches that already exist and are listed stay.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn inherited(
    tree: FileTree<'_>,
    graph: &Graph,
    (root, render): (&FolderPath, &Render),
    objects: &[&Rendered],
) -> Result<Removed, ReadError> {
    let Some(reader) = graph.get(root) else {
        let refusal = refuse::not_built(fallback(root));
        let refused = (0..objects.len()).map(|at| (at, refusal.clone()));
        return Ok(Removed {
            refused: refused.collect(),
            ..Removed::default()
        });
    };
    let mut rewrite = Rewrite::new(tree);
    let patches = listed(&rewrite, root, &rewrite.text(&reader.path)?)?;
    let mut refused = Vec::new();
    for (at, object) in objects.iter().enumerate() {
        let Some(id) = alone(object, render, reader) else {
            refused.push((at, refuse::not_nameable(&reader.path)));
            continue;
        };
        // Objects that patches already deleted count too, so that file names do not depend on the order of deletion.
        let kept = render.objects.iter().filter(|it| it.id != object.id);
        let kept = kept.filter_map(|object| known(object, render, reader).next());
        let others = kept.chain(patches.iter().flat_map(|patch| &patch.ids));
        let others: Vec<&Id> = others.filter(|other| *other != id).collect();
        let target = patch_target::exact(id, object, render, reader);
        if let Some(refusal) = patch(&mut rewrite, reader, (id, target), &others)? {
            refused.push((at, refusal));
        }
    }
    Ok(Removed {
        files: rewrite.finish(),
        refused,
    })
}

/// Writes and lists the patch for an object, or says why not.
fn patch(
    rewrite: &mut Rewrite<'_>,
    reader: &Reader,
    (id, target): (&Id, Option<Value>),
    others: &[&Id],
) -> Result<Option<Refusal>, ReadError> {
    let folder = reader.path.parent();
    let path = file_name(id, others).and_then(|name| folder.join(&name).ok());
    let Some(path) = path else {
        return Ok(Some(refuse::too_long(&reader.path)));
    };
    let bytes = authored(id).into_bytes();
    match rewrite.held(&path)? {
        Held::Nothing => {}
        Held::Bytes(held) if *held == *bytes => {}
        Held::Bytes(_) | Held::Other => return Ok(Some(refuse::taken(&path))),
    }
    let text = rewrite.text(&reader.path)?;
    Ok(match with_patch(&text, &folder, &path, (id, target)) {
        Ok(text) => {
            rewrite.put(&reader.path, text.into_bytes())?;
            rewrite.put(&path, bytes)?;
            None
        }
        Err(problem) => Some(refuse::not_editable(&reader.path, PATCHES, &problem)),
    })
}

/// Returns the ids by which the patches of a kustomization can select an object, latest first. Patches apply before
/// their kustomization changes names and namespaces. There are none if the object does not pass through it.
pub(crate) fn known<'o>(
    object: &'o Rendered,
    render: &Render,
    kustomization: &Reader,
) -> impl Iterator<Item = &'o Id> + use<'o> {
    let mut levels = object.levels.iter();
    let level =
        levels.rfind(|level| render.files.get(index(level.file)) == Some(&kustomization.path));
    level.into_iter().flat_map(|level| {
        let (earlier, later) = object.previous.split_at(level.before_patches);
        let then = later.first().unwrap_or(&object.id);
        std::iter::once(then).chain(earlier.iter().rev())
    })
}

/// Returns an id that selects only this object in a kustomization.
pub(crate) fn alone<'o>(
    object: &'o Rendered,
    render: &Render,
    kustomization: &Reader,
) -> Option<&'o Id> {
    known(object, render, kustomization).find(|id| {
        let mut others = render.objects.iter().filter(|other| other.id != object.id);
        !others.any(|other| known(other, render, kustomization).any(|known| known == *id))
    })
}
