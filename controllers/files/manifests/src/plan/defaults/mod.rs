//! API server defaulting: the values that it fills in, drops or normalizes.
//!
//! Defaults of built-in kinds are recorded from a real API server by `cargo xtask generate`; those of custom kinds come
//! from the CRD's schema. Defaults that depend on other fields are code, in `dependent`.
//!
//! Reading order: `shape` (the tree of defaults), `record` (built-in kinds), `crd` (custom kinds).

mod crd;
pub mod record;
mod shape;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use model::{ServedType, TypeId};
use serde_json::Value;

pub(crate) use shape::{Shape, Slot, Spelling};

/// The defaults of all built-in kinds, recorded from API server 1.36.
static BUILTIN: LazyLock<Defaults> = LazyLock::new(|| {
    let types = record::read(include_str!("../../../data/defaults.jsonl"))
        .expect("because a test reads the record that is compiled in");
    Defaults {
        types: Arc::new(types),
    }
});

/// The shape of each type, by the version that it is served in.
type Types = BTreeMap<TypeId, BTreeMap<String, Arc<Shape>>>;

/// The defaults of each type. A field that a document omits is not a difference if its live value is the default. An
/// unknown type has no defaults, so every live field counts.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Defaults {
    types: Arc<Types>,
}

impl Defaults {
    /// Returns the defaults of all built-in kinds.
    pub fn builtin() -> Self {
        BUILTIN.clone()
    }

    /// A cheap identity comparison: equal defaults that were loaded separately compare as different.
    pub fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.types, &other.types)
    }

    /// Adds the kind that a CRD defines, in every version that it serves. What is not a CRD adds nothing.
    pub fn add_crd(&mut self, crd: &Value) {
        let Some((type_id, versions)) = crd::shapes(crd) else {
            return;
        };
        Arc::make_mut(&mut self.types).insert(type_id, versions);
    }

    /// Adds a custom kind in one version by the schema that the API server's OpenAPI document gives for it, for
    /// callers that may not read its CRD.
    pub fn add_schema(&mut self, type_id: &TypeId, version: &str, schema: &Value) {
        let shape = Arc::new(crd::root(schema));
        let types = Arc::make_mut(&mut self.types);
        let versions = types.entry(type_id.clone()).or_default();
        versions.insert(version.to_owned(), shape);
    }

    /// Forgets a custom kind whose CRD is gone.
    pub fn remove(&mut self, type_id: &TypeId) {
        if self.types.contains_key(type_id) {
            Arc::make_mut(&mut self.types).remove(type_id);
        }
    }

    /// Whether a type's group is not built into the API server.
    pub(crate) fn is_custom(type_id: &TypeId) -> bool {
        !BUILTIN
            .types
            .keys()
            .any(|known| known.group == type_id.group)
    }

    /// Returns what is known of a type in the version that it was read in.
    pub(crate) fn of(&self, served: &ServedType) -> Option<&Shape> {
        let versions = self.types.get(&served.type_id)?;
        versions.get(&served.version).map(Arc::as_ref)
    }
}
