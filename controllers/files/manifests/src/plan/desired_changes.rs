//! Reduces a batch of intents to one desired change per object.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Edit, Namespace, ResourceId, Scope};

use super::intent::{Intent, RemovalCause};
use crate::folder::{AcceptedFolder, TypeCatalog};
use kustomize::fidelity::has_variable;

/// The desired change for one object.
#[derive(Debug, Clone)]
pub(crate) enum DesiredChange {
    /// It exists with this content.
    Upsert(Arc<Edit>),
    /// It is gone.
    Remove(RemovalCause),
}

/// One desired change for each object; an ordered map, so that nothing depends on the order of the intents.
pub(crate) type DesiredChanges = BTreeMap<ResourceId, DesiredChange>;

/// Collects the changes that the intents name. An upsert overrides a removal of the same object, the last upsert wins,
/// and an observed removal overrides a sweep.
pub(crate) fn named(intents: &[Intent]) -> DesiredChanges {
    let mut desired_changes = DesiredChanges::new();
    for intent in intents {
        let objects: &[Arc<Edit>] = match intent {
            Intent::Upsert(object) => std::slice::from_ref(object),
            Intent::Sweep { objects, .. } => objects,
            Intent::Replay(actions) => &actions.upserts,
            Intent::Remove { .. } => &[],
        };
        for object in objects {
            desired_changes.insert(object.id().clone(), DesiredChange::Upsert(object.clone()));
        }
    }
    let mut removals: Vec<(&ResourceId, RemovalCause)> = Vec::new();
    for intent in intents {
        match intent {
            Intent::Remove { id } => removals.push((id, RemovalCause::Event)),
            Intent::Replay(actions) => {
                removals.extend(
                    actions
                        .removals
                        .iter()
                        .map(|removal| (&removal.id, removal.cause)),
                );
            }
            Intent::Upsert(_) | Intent::Sweep { .. } => {}
        }
    }
    removals.sort_by_key(|(_, cause)| *cause);
    for (id, cause) in removals {
        desired_changes
            .entry(id.clone())
            .or_insert(DesiredChange::Remove(cause));
    }
    desired_changes
}

/// Adds a removal for each document of a swept type and scope that is neither named by a change nor protected.
/// Documents of unknown kinds have no identity and are never swept.
pub(crate) fn add_swept(
    desired_changes: &mut DesiredChanges,
    intents: &[Intent],
    folder: AcceptedFolder<'_>,
) {
    let sweeps: Vec<_> = intents
        .iter()
        .filter_map(|intent| match intent {
            Intent::Sweep {
                collection,
                protected,
                ..
            } => Some((collection, protected)),
            Intent::Upsert(_) | Intent::Remove { .. } | Intent::Replay(_) => None,
        })
        .collect();
    if sweeps.is_empty() {
        return;
    }
    let protected: BTreeSet<&ResourceId> = sweeps
        .iter()
        .flat_map(|(_, protected)| *protected)
        .collect();
    for id in folder.objects() {
        let swept = sweeps.iter().any(|(collection, _)| collection.holds(id));
        // Substitution gives such a document another name in the cluster.
        let is_template = has_variable(id.name.as_str());
        if swept && !is_template && !desired_changes.contains_key(id) && !protected.contains(id) {
            desired_changes.insert(id.clone(), DesiredChange::Remove(RemovalCause::Sweep));
        }
    }
}

/// Returns the catalog with the types of all objects that are wanted, so that their documents are found also
/// where discovery is behind.
pub(crate) fn complete_catalog(
    catalog: &Arc<TypeCatalog>,
    desired_changes: &DesiredChanges,
) -> Arc<TypeCatalog> {
    let mut catalog = Arc::clone(catalog);
    for wish in desired_changes.values() {
        if let DesiredChange::Upsert(object) = wish {
            let served = object.served();
            if catalog.find(&served.type_id.group, &served.kind).is_none() {
                Arc::make_mut(&mut catalog).insert(served);
            }
        }
    }
    catalog
}

/// Returns the namespaces that the batch speaks of; `None` represents all of them.
pub(crate) fn source_namespaces(
    desired_changes: &DesiredChanges,
    intents: &[Intent],
) -> BTreeSet<Option<Namespace>> {
    let mut namespaces: BTreeSet<Option<Namespace>> = desired_changes
        .keys()
        .filter_map(|id| id.namespace.clone())
        .map(Some)
        .collect();
    for intent in intents {
        if let Intent::Sweep { collection, .. } = intent {
            match &collection.scope {
                Scope::Cluster => {}
                Scope::AllNamespaces => {
                    namespaces.insert(None);
                }
                Scope::Namespace(namespace) => {
                    namespaces.insert(Some(namespace.clone()));
                }
            }
        }
    }
    namespaces
}
