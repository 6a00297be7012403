//! Compares the CRDs of a cluster with those of this build.

use std::collections::BTreeSet;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition as Crd, JSONSchemaProps, JSONSchemaPropsOrArray,
};
use kube::ResourceExt as _;

/// The annotation that the generator of the Go operator gives each CRD.
pub const GO_GENERATOR: &str = "controller-gen.kubebuilder.io/version";

/// Returns what shows that a CRD is not ours. The chart's `validateCrds` has the same rule.
///
/// A missing label proves nothing, because our first releases had none. Nor does our label: it stays when the Go
/// operator's CRD is applied over ours.
pub fn foreign_mark(crd: &Crd) -> Option<String> {
    if crd.annotations().contains_key(GO_GENERATOR) {
        return Some(format!("annotation {GO_GENERATOR}"));
    }
    let implementation = crd.labels().get(crate::IMPLEMENTATION_LABEL)?;
    (implementation != crate::IMPLEMENTATION)
        .then(|| format!("label {}={implementation}", crate::IMPLEMENTATION_LABEL))
}

/// Returns the paths of all fields, each beginning with its version.
pub fn fields(crd: &Crd) -> BTreeSet<String> {
    fn collect(schema: &JSONSchemaProps, path: String, found: &mut BTreeSet<String>) {
        for (name, field) in schema.properties.iter().flatten() {
            collect(field, format!("{path}.{name}"), found);
        }
        if let Some(JSONSchemaPropsOrArray::Schema(item)) = &schema.items {
            collect(item, format!("{path}[]"), found);
        }
        found.insert(path);
    }
    let mut found = BTreeSet::new();
    for version in &crd.spec.versions {
        let validation = version.schema.as_ref();
        if let Some(schema) = validation.and_then(|it| it.open_api_v3_schema.as_ref()) {
            // The API server keeps these, whether a CRD declares them or not.
            let mut schema = schema.clone();
            if let Some(properties) = &mut schema.properties {
                properties
                    .retain(|name, _| !["apiVersion", "kind", "metadata"].contains(&name.as_str()));
            }
            collect(&schema, version.name.clone(), &mut found);
        }
    }
    found
}
