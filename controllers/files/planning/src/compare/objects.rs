//! Which objects differ between two commits of a folder.

use std::collections::BTreeSet;

use manifests::plan::RenderedFolder;
use model::{Operation, ReadError, ResourceId};

/// Returns the objects that are created, updated or deleted.
///
/// # Errors
/// Fails if file content cannot be read.
pub fn changed_objects(
    old: &mut RenderedFolder<'_>,
    new: &mut RenderedFolder<'_>,
) -> Result<Vec<ResourceId>, ReadError> {
    // A generated object has another hash in its old name, and counts once.
    let deleted = old.objects().into_iter().filter(|id| !new.contains(id));
    let mut changed = Vec::new();
    for id in BTreeSet::from_iter(deleted.chain(new.objects())) {
        changed.extend(operation(old, new, &id)?.map(|_| id));
    }
    Ok(changed)
}

/// Returns what happens to one object, if anything.
///
/// # Errors
/// Fails if file content cannot be read.
pub fn operation(
    old: &mut RenderedFolder<'_>,
    new: &mut RenderedFolder<'_>,
    id: &ResourceId,
) -> Result<Option<Operation>, ReadError> {
    Ok(match (old.contains(id), new.contains(id)) {
        (false, true) => Some(Operation::Create),
        (true, false) => Some(Operation::Delete),
        _ if old.has_same_document(new, id) => None,
        _ => (old.value(id)? != new.value(id)?).then_some(Operation::Update),
    })
}
