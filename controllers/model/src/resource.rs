//! Identities of types, objects and watched collections.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::name::{Namespace, ObjectName};
use crate::selector::Selector;

/// A version-independent type: API group and plural resource name. Clones share the strings.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TypeId {
    /// The API group, empty for core.
    pub group: Arc<str>,
    /// The plural resource name, such as `configmaps`.
    pub resource: Arc<str>,
}

impl TypeId {
    /// Joins a group and a plural resource name.
    pub fn new(group: impl Into<Arc<str>>, resource: impl Into<Arc<str>>) -> Self {
        Self {
            group: group.into(),
            resource: resource.into(),
        }
    }
}

impl fmt::Display for TypeId {
    /// Prints `configmaps` or `deployments.apps`, as kubectl does.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.resource)?;
        if self.group.is_empty() {
            Ok(())
        } else {
            write!(f, ".{}", self.group)
        }
    }
}

/// A type in the version that one server serves it in.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ServedType {
    /// Group and resource.
    pub type_id: TypeId,
    /// The served version, such as `v1`.
    pub version: String,
    /// The kind, such as `ConfigMap`.
    pub kind: String,
    /// Whether its objects live in namespaces.
    pub namespaced: bool,
    /// Whether its objects must be encrypted before they are written.
    pub sensitive: bool,
}

impl ServedType {
    /// Returns `group/version`, or the version alone for core.
    pub fn api_version(&self) -> String {
        if self.type_id.group.is_empty() {
            self.version.clone()
        } else {
            format!("{}/{}", self.type_id.group, self.version)
        }
    }
}

/// The version-independent identity of an object. It is the only key used to match objects.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ResourceId {
    /// Group and resource.
    pub type_id: TypeId,
    /// The namespace, or `None` for a cluster-scoped object.
    pub namespace: Option<Namespace>,
    /// The name.
    pub name: ObjectName,
}

impl fmt::Display for ResourceId {
    /// Prints `configmaps team-a/app` or `clusterroles.rbac.authorization.k8s.io admin`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(f, "{} {namespace}/{}", self.type_id, self.name),
            None => write!(f, "{} {}", self.type_id, self.name),
        }
    }
}

/// The part of a cluster that a collection covers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Scope {
    /// A cluster-scoped type.
    Cluster,
    /// A namespaced type in every namespace, as one watch.
    AllNamespaces,
    /// A namespaced type in one namespace.
    Namespace(Namespace),
}

impl Scope {
    /// Returns whether an object with this namespace lies in the scope.
    pub fn covers(&self, namespace: Option<&Namespace>) -> bool {
        match (self, namespace) {
            (Self::Cluster, None) | (Self::AllNamespaces, Some(_)) => true,
            (Self::Namespace(scope), Some(namespace)) => scope == namespace,
            (Self::Cluster, Some(_)) | (Self::AllNamespaces | Self::Namespace(_), None) => false,
        }
    }
}

/// The type, scope and selector of one watch. The selector is normalized, so equal selections compare equal.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Collection {
    /// Group and resource.
    pub type_id: TypeId,
    /// The namespace scope.
    pub scope: Scope,
    /// The label selector.
    pub selector: Selector,
}

impl Collection {
    /// Returns whether the collection's type and scope hold the object, whatever its labels.
    pub fn holds(&self, id: &ResourceId) -> bool {
        self.type_id == id.type_id && self.scope.covers(id.namespace.as_ref())
    }
}

impl fmt::Display for Collection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.type_id)?;
        match &self.scope {
            Scope::Cluster => {}
            Scope::AllNamespaces => f.write_str(" in all namespaces")?,
            Scope::Namespace(namespace) => write!(f, " in {namespace}")?,
        }
        if self.selector.selects_all() {
            Ok(())
        } else {
            write!(f, " with {}", self.selector)
        }
    }
}

/// The sensitive types: core `secrets` and those in `--additional-sensitive-resources`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sensitivity {
    additional: BTreeSet<TypeId>,
}

impl Sensitivity {
    /// Reads entries of the form `resource` (core) or `group/resource`, in any letter case.
    ///
    /// # Errors
    /// Returns each entry that has another form.
    pub fn parse<'a>(entries: impl IntoIterator<Item = &'a str>) -> Result<Self, Vec<String>> {
        let mut additional = BTreeSet::new();
        let mut bad = Vec::new();
        for entry in entries {
            let text = entry.trim().to_lowercase();
            let (group, resource) = text.split_once('/').unwrap_or(("", &text));
            let grouped = text.contains('/');
            // These are the forms that `byType` and kubectl use. Taken literally, they would match no type.
            let is_no_group = grouped && ["", "v1", "core"].contains(&group);
            if resource.is_empty() || resource.contains(['/', '.']) || is_no_group {
                bad.push(entry.to_owned());
            } else {
                additional.insert(TypeId::new(group, resource));
            }
        }
        if bad.is_empty() {
            Ok(Self { additional })
        } else {
            Err(bad)
        }
    }

    /// Returns the types that are known to hold secrets.
    pub fn types(&self) -> BTreeSet<TypeId> {
        let mut types = self.additional.clone();
        types.insert(TypeId::new("", "secrets"));
        types
    }

    /// Finds each entry that names a kind where a resource is meant, as `configmap` does, with the resource. Such an
    /// entry protects nothing.
    pub fn misnamed<'a>(
        &self,
        served: impl IntoIterator<Item = &'a ServedType>,
    ) -> Vec<(TypeId, TypeId)> {
        let mut misnamed = BTreeMap::new();
        let mut resources = BTreeSet::new();
        for one in served {
            let meant = TypeId::new(Arc::clone(&one.type_id.group), one.kind.to_lowercase());
            if self.additional.contains(&meant) {
                misnamed.insert(meant, one.type_id.clone());
            }
            resources.insert(&one.type_id);
        }
        misnamed.retain(|written, _| !resources.contains(written));
        misnamed.into_iter().collect()
    }

    /// Returns the entries that name none of these types, and so protect nothing.
    pub fn unserved<'a>(&self, served: impl IntoIterator<Item = &'a TypeId>) -> BTreeSet<TypeId> {
        let mut unserved = self.additional.clone();
        for type_id in served {
            unserved.remove(type_id);
        }
        unserved
    }

    /// Returns whether objects of the type must be encrypted.
    pub fn is_sensitive(&self, type_id: &TypeId) -> bool {
        (type_id.group.is_empty() && &*type_id.resource == "secrets")
            || self.additional.contains(type_id)
    }
}

impl ResourceId {
    /// Parses the display form, which a status stores.
    pub fn parse(text: &str) -> Option<Self> {
        let (type_name, object_key) = text.split_once(' ')?;
        let (resource, group) = type_name.split_once('.').unwrap_or((type_name, ""));
        let (namespace, name) = match object_key.split_once('/') {
            Some((namespace, name)) => (Some(Namespace::new(namespace).ok()?), name),
            None => (None, object_key),
        };
        Some(Self {
            type_id: TypeId::new(group, resource),
            namespace,
            name: ObjectName::new(name).ok()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sensitive_entry_that_matches_no_type_is_detected() {
        let wrong = ["v1/configmaps", "core/configmaps", "widgets.example.com"];
        assert_eq!(Sensitivity::parse(wrong).unwrap_err(), wrong);
        let sensitivity =
            Sensitivity::parse(["example.com/widgets", "exmaple.com/tokens"]).unwrap();
        let served = ["widgets", "tokens"].map(|resource| TypeId::new("example.com", resource));
        assert_eq!(
            sensitivity.unserved(&served),
            [TypeId::new("exmaple.com", "tokens")].into()
        );
    }

    #[test]
    fn sensitive_types_match_without_version_and_letter_case() {
        let sensitivity =
            Sensitivity::parse(["Core.cozystack.io/TenantSecrets", "widgets"]).unwrap();
        assert!(sensitivity.is_sensitive(&TypeId::new("", "secrets")));
        assert!(sensitivity.is_sensitive(&TypeId::new("core.cozystack.io", "tenantsecrets")));
        assert!(sensitivity.is_sensitive(&TypeId::new("", "widgets")));
        assert!(!sensitivity.is_sensitive(&TypeId::new("", "configmaps")));
        let types: Vec<_> = sensitivity
            .types()
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(
            types,
            ["secrets", "widgets", "tenantsecrets.core.cozystack.io"]
        );
        assert_eq!(
            Sensitivity::parse(["a/b/c", "/x", "", "ok"]).unwrap_err(),
            ["a/b/c", "/x", ""]
        );
    }

    #[test]
    fn a_sensitive_entry_that_names_a_kind_suggests_its_resource() {
        let served = [("", "configmaps", "ConfigMap"), ("x.io", "sheep", "Sheep")];
        let served = served.map(|(group, resource, kind)| ServedType {
            type_id: TypeId::new(group, resource),
            version: "v1".to_owned(),
            kind: kind.to_owned(),
            namespaced: true,
            sensitive: false,
        });
        let entries = ["ConfigMap", "x.io/sheep", "y.io/configmap", "configmaps"];
        let sensitivity = Sensitivity::parse(entries).unwrap();
        assert_eq!(
            sensitivity.misnamed(&served),
            [(TypeId::new("", "configmap"), TypeId::new("", "configmaps"))]
        );
    }

    #[test]
    fn a_collection_contains_the_objects_in_its_scope() {
        let namespace = Namespace::new("a").unwrap();
        let collection = Collection {
            type_id: TypeId::new("", "configmaps"),
            scope: Scope::Namespace(namespace.clone()),
            selector: Selector::everything(),
        };
        let mut id = ResourceId {
            type_id: TypeId::new("", "configmaps"),
            namespace: Some(namespace),
            name: ObjectName::new("x").unwrap(),
        };
        assert!(collection.holds(&id));
        id.namespace = Some(Namespace::new("b").unwrap());
        assert!(!collection.holds(&id));
        assert_eq!(collection.to_string(), "configmaps in a");
    }
}
