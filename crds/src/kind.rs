//! Metadata of a kind that is available without generating its schema, which is slow.

use std::any::TypeId;

use k8s_openapi::NamespaceResourceScope;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::{CustomResourceExt, Resource};

use crate::columns::Column;
use crate::schema;

/// One of our kinds.
pub struct Kind {
    /// The value of `kind`.
    pub name: String,
    /// The plural resource name.
    pub plural: String,
    /// Whether the kind is namespaced.
    pub namespaced: bool,
    columns: &'static [Column],
    define: fn(&[Column]) -> CustomResourceDefinition,
}

impl Kind {
    pub(crate) fn of<K>(columns: &'static [Column]) -> Self
    where
        K: CustomResourceExt + Resource<DynamicType = (), Scope: 'static>,
    {
        Self {
            name: K::kind(&()).into_owned(),
            plural: K::plural(&()).into_owned(),
            namespaced: TypeId::of::<K::Scope>() == TypeId::of::<NamespaceResourceScope>(),
            columns,
            define: schema::crd::<K>,
        }
    }

    pub(crate) fn crd(&self) -> CustomResourceDefinition {
        (self.define)(self.columns)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn kind_metadata_matches_its_crd() {
        for kind in crate::kinds() {
            let spec = kind.crd().spec;
            assert_eq!(kind.name, spec.names.kind);
            assert_eq!(kind.plural, spec.names.plural);
            assert_eq!(kind.namespaced, spec.scope == "Namespaced", "{}", kind.name);
        }
    }
}
