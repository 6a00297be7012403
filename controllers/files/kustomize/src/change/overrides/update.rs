//! Writes into the comment of each new override what it hides.

use std::collections::{BTreeMap, BTreeSet};

use model::{FileTree, FolderPath, RepoPath};

use super::find::{Override, Overrides};
use crate::change::delta::Steps;
use crate::change::marker::MARKER;
use crate::change::own_patches::HEADER;
use crate::change::record::record_of;
use crate::change::{Changed, position};
use crate::overlay::Overlay;
use crate::{BuildError, Cache, Render, graph_of};

/// Updates the records in the changed files.
pub(in crate::change) fn update_records(
    tree: FileTree<'_>,
    (root, render): (&FolderPath, &Render),
    changed: &mut Changed,
    cache: &mut Cache,
) -> Result<(), BuildError> {
    let has_override = |bytes: &Vec<u8>| {
        let text = String::from_utf8_lossy(bytes);
        text.contains(MARKER) || text.contains(HEADER.trim_end())
    };
    if !changed.files.values().any(has_override) {
        return Ok(());
    }

    let after = Overlay::new(tree, &changed.contents());
    let graph = graph_of(after.tree(), [root.clone()], cache)?;
    let objects = changed.landed.iter();
    let overlays = objects
        .filter_map(|(key, _)| position(render, key))
        .flat_map(|at| graph.overlays_of(render, &render.objects[at]))
        .filter(|overlay| {
            let mut files = std::iter::once(&overlay.path).chain(overlay.patch_files());
            files.any(|file| changed.files.get(file).is_some_and(has_override))
        });
    for overlay in BTreeSet::from_iter(overlays.map(|overlay| overlay.path.parent())) {
        let new = Overrides::find(after.tree(), &overlay, cache)?;
        if new.found.is_empty() {
            continue;
        }
        let mut new = new.with_hidden_values(after.tree(), &overlay, cache)?;
        let old = Overrides::find(tree, &overlay, cache)?;

        let mut places: BTreeMap<(&RepoPath, &Steps), Vec<&Override>> = BTreeMap::new();
        for found in &new.found {
            let place = (&found.file, &found.path);
            places.entry(place).or_default().push(found);
        }
        for ((path, key), overrides) in places {
            if let Some(file) = new.files.get_mut(path)
                && let Some(bytes) = changed.files.get_mut(path)
                && file
                    .set_record(key, record_for(&overrides, &old).as_deref())
                    .is_some()
            {
                *bytes = file.text.clone().into_bytes();
            }
        }
    }
    Ok(())
}

/// Returns the record for the overrides that one line sets.
///
/// A person who sets an image has chosen it over the one below. But an edit of a list starts from our copy, which
/// still lacks what the base has gained, so that keeps its record.
fn record_for(overrides: &[&Override], old: &Overrides) -> Option<String> {
    let kept = overrides.iter().find_map(|new| {
        old.found.iter().find(|old| {
            (&old.object, &old.field) == (&new.object, &new.field)
                && (old.value == new.value || new.value.is_array())
        })
    });
    if let Some(kept) = kept {
        return old.files[&kept.file].record(&kept.path).map(str::to_owned);
    }
    record_of(overrides.iter().filter_map(|new| new.hidden.as_ref()))
}
