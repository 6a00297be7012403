//! The namespaced name of a configuration object, used as the key in queues and stores.

use std::fmt;

use kube::runtime::reflector::{ObjectRef, Store};
use kube::{Resource, ResourceExt};
use model::{
    GitBranchKey, GitProviderKey, KubeProviderKey, Millis, Namespace, ObjectName, RuleKey,
    TargetKey, Uid,
};
use std::sync::Arc;

/// Namespace and name of a configuration object of any kind.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct NamespacedName {
    pub(crate) namespace: Namespace,
    pub(crate) name: ObjectName,
}

impl NamespacedName {
    /// Returns the object's name; `None` if it is not a valid namespaced name.
    pub(crate) fn of(object: &impl ResourceExt) -> Option<Self> {
        Self::named(object.namespace()?.as_str(), object.name_any().as_str())
    }

    /// Returns the name in a reference; `None` if it is invalid.
    pub(crate) fn named(namespace: &str, name: &str) -> Option<Self> {
        Some(Self {
            namespace: Namespace::new(namespace).ok()?,
            name: ObjectName::new(name).ok()?,
        })
    }

    /// Finds the object in a store.
    pub(crate) fn find<K>(&self, store: &Store<K>) -> Option<Arc<K>>
    where
        K: Resource<DynamicType = ()> + Clone + 'static,
    {
        store.get(&ObjectRef::new(self.name.as_str()).within(self.namespace.as_str()))
    }
}

impl fmt::Display for NamespacedName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// Converts between a namespaced name and the key type of one kind.
macro_rules! key_of_kind {
    ($($key:ident),+) => {
        $(
            impl From<&NamespacedName> for $key {
                fn from(object_key: &NamespacedName) -> Self {
                    Self::new(object_key.namespace.clone(), object_key.name.clone())
                }
            }

            impl From<&$key> for NamespacedName {
                fn from(key: &$key) -> Self {
                    Self { namespace: key.namespace.clone(), name: key.name.clone() }
                }
            }
        )+
    };
}

key_of_kind!(TargetKey, GitBranchKey, GitProviderKey, KubeProviderKey);

impl From<&NamespacedName> for RuleKey {
    fn from(name: &NamespacedName) -> Self {
        Self::new(name.namespace.clone(), name.name.clone())
    }
}

/// Returns the UID of a stored object.
pub(crate) fn uid(object: &impl ResourceExt) -> Option<Uid> {
    Uid::new(object.uid()?).ok()
}

/// Returns when an object was created, in wall time.
pub(crate) fn created_at(object: &impl ResourceExt) -> Millis {
    object.creation_timestamp().map_or(0, |time| {
        u64::try_from(time.0.as_millisecond()).unwrap_or(0)
    })
}

/// Returns whether the object is being deleted.
pub(crate) fn is_leaving(object: &impl ResourceExt) -> bool {
    object.meta().deletion_timestamp.is_some()
}
