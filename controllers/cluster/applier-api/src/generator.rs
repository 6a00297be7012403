//! The objects that generate appliers: Argo CD's ApplicationSet and Flux Operator's ResourceSet. Pure.

use std::collections::BTreeSet;

use model::observation::Inventory;
use serde_json::Value;

use crate::census::Name;
use crate::client::{APPLICATION, APPLICATION_SET, RESOURCE_SET, items};
use crate::describe;

/// An ApplicationSet or a ResourceSet.
#[derive(PartialEq)]
pub struct Generator {
    pub name: Name,
    /// The appliers and generators that it has generated.
    pub children: BTreeSet<Name>,
    /// Whether it also deploys objects of an application itself, which have no document.
    pub deploys_objects: bool,
    /// The namespaces of those objects.
    pub namespaces: BTreeSet<String>,
}

impl Generator {
    pub fn of_application_set(object: &Value) -> Self {
        let applications = items(&object["status"]["resources"]);
        Self {
            name: Name::of(APPLICATION_SET.kind, &object["metadata"]),
            children: applications
                .map(|application| Name::of(APPLICATION.kind, application))
                .collect(),
            deploys_objects: false,
            namespaces: BTreeSet::new(),
        }
    }

    pub fn of_resource_set(object: &Value) -> Self {
        let mut set = Self {
            name: Name::of(RESOURCE_SET.kind, &object["metadata"]),
            children: BTreeSet::new(),
            deploys_objects: false,
            namespaces: BTreeSet::new(),
        };

        let inventory = describe::flux_inventory(object);
        for [group, kind, namespace, name] in inventory.iter().flat_map(Inventory::objects) {
            if let Some(child) = Name::of_child(group, kind, namespace, name) {
                set.children.insert(child);
            } else if !serves_appliers(group, kind) {
                set.deploys_objects = true;
                set.namespaces
                    .extend((!namespace.is_empty()).then(|| namespace.to_owned()));
            }
        }
        set
    }
}

/// Returns whether objects of a kind come with the generated Kustomizations, and belong to no application.
fn serves_appliers(group: &str, kind: &str) -> bool {
    matches!(
        (group, kind),
        ("", "Namespace") | ("source.toolkit.fluxcd.io", _)
    )
}
