//! The name of an applier, a generator or a HelmRelease.

use model::Applier;
use serde_json::Value;

use crate::client::{APPLICATION, APPLICATION_SET, KUSTOMIZATION, RESOURCE_SET, Resource, text};

/// Names an applier, a generator or a HelmRelease.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    pub kind: &'static str,
    pub namespace: String,
    pub name: String,
}

impl Name {
    pub(crate) fn of(kind: &'static str, named: &Value) -> Self {
        let [namespace, name] =
            ["namespace", "name"].map(|key| text(&named[key]).unwrap_or_default().to_owned());
        Self {
            kind,
            namespace,
            name,
        }
    }

    pub(super) fn of_resource(resource: &Value) -> Option<Self> {
        let [group, kind, namespace, name] = ["group", "kind", "namespace", "name"]
            .map(|key| text(&resource[key]).unwrap_or_default());
        Self::of_child(group, kind, namespace, name)
    }

    pub(crate) fn of_child(group: &str, kind: &str, namespace: &str, name: &str) -> Option<Self> {
        let is_named = |resource: &&Resource| (resource.group(), resource.kind) == (group, kind);
        Some(Self {
            kind: [KUSTOMIZATION, APPLICATION, APPLICATION_SET, RESOURCE_SET]
                .iter()
                .find(is_named)?
                .kind,
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        })
    }

    /// Returns `NAMESPACE/NAME`, as `spec.appliers.roots` has it.
    pub fn key(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }
}

impl From<&Applier> for Name {
    fn from(applier: &Applier) -> Self {
        Self {
            kind: applier.kind.applier_kind(),
            namespace: applier.namespace.clone(),
            name: applier.name.clone(),
        }
    }
}

impl std::fmt::Display for Name {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.kind, self.key())
    }
}
