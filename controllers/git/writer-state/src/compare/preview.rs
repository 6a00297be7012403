//! Reduces live objects for a preview or for `plan`, which know the tip but no history.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::plan::RenderedFolder;
use manifests::{Folder, Intent, Policy};
use model::{
    ApplierOwner, Collection, DesiredObject, FileTree, ReadError, Scope, Selector, Snapshot,
    TargetKey,
};

use super::Reduction;
use crate::applier::SnapshotBase;

/// Restricts each object that an applier has written to the fields that a snapshot would write. Unlike in a snapshot,
/// an object without such fields stays in its intent, so that the plan has a decision for it.
///
/// # Errors
/// Fails if file content cannot be read.
pub fn without_applied_values(
    intents: &[Intent],
    target: &TargetKey,
    folder: &mut Folder,
    tree: FileTree<'_>,
    policy: &Policy,
) -> Result<Vec<Intent>, ReadError> {
    users_changes(intents, target, folder, tree, policy, |_| true)
}

/// Like [`without_applied_values`], but a missing field counts as a user's removal only if the object's applier is
/// verified to have applied every field of this tree.
///
/// # Errors
/// Fails if file content cannot be read.
pub fn users_changes(
    intents: &[Intent],
    target: &TargetKey,
    folder: &mut Folder,
    tree: FileTree<'_>,
    policy: &Policy,
    is_verified: impl Fn(&ApplierOwner) -> bool,
) -> Result<Vec<Intent>, ReadError> {
    let mut intents = intents.to_vec();
    let mut applied: Vec<&mut Arc<DesiredObject>> =
        intents.iter_mut().flat_map(Intent::objects_mut).collect();
    let mut policy = policy.clone();
    let namespaces = applied
        .iter()
        .filter_map(|object| object.id().namespace.clone());
    policy.source_namespaces.extend(namespaces.map(Some));
    applied.retain(|object| object.ownership().has_applier() && object.other_applier().is_none());
    let Some(first) = applied.first() else {
        return Ok(intents);
    };
    // Only the objects matter: the intents themselves say what is swept.
    let snapshot = Snapshot {
        target: target.clone(),
        collection: Collection {
            type_id: first.id().type_id.clone(),
            scope: Scope::Cluster,
            selector: Selector::everything(),
        },
        served: Arc::clone(first.served()),
        objects: applied.iter().map(|object| Arc::clone(object)).collect(),
        protected: Vec::new(),
        resource_version: String::new(),
        gap: None,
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
        return Ok(intents);
    };
    let (mut reduced, _) = Reduction::of(&snapshot, &base, tip, None)?.finish();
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
    Ok(intents)
}
