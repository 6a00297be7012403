//! Summarizes an applier's inventory.

use std::collections::{BTreeMap, BTreeSet};

use model::observation::Inventory;
use serde_json::Value;

use super::OCI_REPOSITORY;
use super::name::Name;
use crate::client::{APPLICATION, HELM_RELEASE, items};

/// What an inventory has.
#[derive(Default, PartialEq)]
pub struct Contents {
    pub has_objects: bool,
    /// Appliers and generators.
    pub children: BTreeSet<Name>,
    /// Those of them that Argo CD has found equal to their documents.
    pub synced: BTreeSet<Name>,
    pub namespaces: BTreeSet<String>,
    /// The group and kind of the namespaced objects.
    pub kinds: BTreeSet<(String, String)>,
    /// The number of objects of each kind and namespace.
    pub counts: BTreeMap<Deployed, usize>,
    /// The namespace and name of its OCIRepositories.
    pub oci_repositories: BTreeSet<(String, String)>,
    /// Its HelmReleases.
    pub releases: BTreeSet<Name>,
}

/// The objects of one kind in one namespace of an inventory.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Deployed {
    pub group: String,
    pub kind: String,
    /// Empty for a cluster-scoped kind.
    pub namespace: String,
}

impl Contents {
    pub(super) fn of(inventory: Option<&Inventory>, applier: &Value) -> Self {
        let mut contents = Self::default();
        for [group, kind, namespace, name] in inventory.into_iter().flat_map(Inventory::objects) {
            contents.has_objects = true;
            let deployed = Deployed {
                group: group.to_owned(),
                kind: kind.to_owned(),
                namespace: namespace.to_owned(),
            };
            if !is_created_namespace(applier, kind, name) {
                *contents.counts.entry(deployed).or_default() += 1;
            }
            if kind == OCI_REPOSITORY {
                contents
                    .oci_repositories
                    .insert((namespace.to_owned(), name.to_owned()));
            }
            if (group, kind) == (HELM_RELEASE.group(), HELM_RELEASE.kind) {
                contents.releases.insert(Name {
                    kind: HELM_RELEASE.kind,
                    namespace: namespace.to_owned(),
                    name: name.to_owned(),
                });
            }
            contents
                .children
                .extend(Name::of_child(group, kind, namespace, name));
            if !namespace.is_empty() {
                contents.namespaces.insert(namespace.to_owned());
                contents.kinds.insert((group.to_owned(), kind.to_owned()));
            }
        }

        let synced = items(&applier["status"]["resources"])
            .filter(|resource| resource["status"] == "Synced");
        contents.synced.extend(synced.filter_map(Name::of_resource));
        contents
    }
}

/// Argo CD's `CreateNamespace` puts a Namespace without a document into a sync's result, and not into the comparison.
fn is_created_namespace(applier: &Value, kind: &str, name: &str) -> bool {
    let is_compared = |resource: &Value| resource["kind"] == kind && resource["name"] == name;
    kind == "Namespace"
        && applier["kind"] == APPLICATION.kind
        && !items(&applier["status"]["resources"]).any(is_compared)
}
