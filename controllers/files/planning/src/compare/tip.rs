//! Reduces live objects for a preview or a command, which know the tip but no history.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::plan::RenderedFolder;
use manifests::{Folder, Intent, Policy};
use model::{ApplierOwner, Collection, DesiredObject, FileTree, ReadError, Scope, Selector};

use super::snapshot::Listing;
use super::{Reduction, SnapshotBase};

/// Restricts each object that an applier has written to the fields that a snapshot would write. Unlike in a snapshot,
/// an object without such fields stays in its intent, so that the plan has a decision for it.
///
/// A missing field counts as a user's removal only if the object's applier is verified to have applied every field of
/// this tree.
pub(crate) fn keep_users_changes(
    intents: &mut [Intent],
    folder: &mut Folder,
    tree: FileTree<'_>,
    policy: &Policy,
    is_verified: impl Fn(&ApplierOwner) -> bool,
) -> Result<(), ReadError> {
    let mut applied: Vec<&mut Arc<DesiredObject>> =
        intents.iter_mut().flat_map(Intent::objects_mut).collect();
    let mut policy = policy.clone();
    let namespaces = applied
        .iter()
        .filter_map(|object| object.id().namespace.clone());
    policy.source_namespaces.extend(namespaces.map(Some));
    applied.retain(|object| object.ownership().has_applier() && object.other_applier().is_none());
    let Some(first) = applied.first() else {
        return Ok(());
    };
    // Only the objects matter: the intents themselves say what is swept.
    let objects: Vec<_> = applied.iter().map(|object| Arc::clone(object)).collect();
    let snapshot = Listing {
        collection: &Collection {
            type_id: first.id().type_id.clone(),
            scope: Scope::Cluster,
            selector: Selector::everything(),
        },
        objects: &objects,
        protected: &[],
    };
    let owners: BTreeSet<_> = snapshot
        .objects
        .iter()
        .filter_map(|object| object.applier())
        .collect();
    let base = SnapshotBase {
        verified: owners
            .into_iter()
            .filter(|owner| is_verified(owner))
            .cloned()
            .collect(),
        ..SnapshotBase::default()
    };
    let Some(tip) = RenderedFolder::read(folder, tree, &policy)? else {
        return Ok(());
    };
    let (mut reduced, _) = Reduction::of_listing(snapshot, &base, tip, None)?.finish();
    let reduced: BTreeMap<_, _> = reduced
        .objects_mut()
        .iter()
        .map(|object| (object.id(), object))
        .collect();
    for object in applied {
        *object = match reduced.get(object.id()) {
            Some(reduced) => Arc::clone(reduced),
            None => Arc::new(object.restricted_to(Some(Vec::new()))),
        };
    }
    Ok(())
}
