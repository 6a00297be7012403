//! The types that a cluster serves, and which of them can be watched.
//!
//! `discovery` and `schemas` call the API server; everything else is pure. [`scan`] is one discovery result.
//! [`registry`] merges results over time: a failed group keeps its last data and a missing type gets a grace period.
//! [`followability`] and [`exclusion`] decide what can be watched, and [`version`] picks the version when a rule names
//! none.

pub mod exclusion;
pub mod followability;
pub mod registry;
pub mod scan;
pub mod version;

pub(crate) mod discovery;
#[cfg(test)]
pub(crate) mod fixture;
pub(crate) mod informers;
mod once;
pub(crate) mod schemas;

use std::collections::BTreeMap;

use model::{ServedType, TypeId};

pub use followability::{Followability, Obstacle, Policy};
pub use once::Discovery;
pub use registry::Registry;
pub use scan::{GroupVersionScan, ResourceScope, Scan, ServedResource};
pub use schemas::KindSchema;

/// Every served type in every version, used to recognize documents. Sorted by type, preferred version first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TypeCatalogView {
    /// The types, also those that are never mirrored.
    pub types: Vec<ServedType>,
    /// The schemas of custom kinds, as far as they could be read.
    pub schemas: Vec<KindSchema>,
}

/// One version of one type, and whether it can be watched.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CatalogVersion {
    /// The type in this version.
    pub served: ServedType,
    /// Whether it can be watched.
    pub followability: Followability,
}

/// The classified types of a cluster; the input of a watch plan.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Catalog {
    types: BTreeMap<TypeId, Vec<CatalogVersion>>,
    obstructed: BTreeMap<TypeId, Vec<Obstacle>>,
}

impl Catalog {
    /// Puts a version into the catalog, behind the versions of the type that are preferred to it.
    pub(crate) fn insert(&mut self, version: CatalogVersion) {
        let versions = self.types.entry(version.served.type_id.clone());
        versions.or_default().push(version);
    }

    /// Returns whether the cluster serves the type.
    pub(crate) fn serves(&self, type_id: &TypeId) -> bool {
        self.types.contains_key(type_id)
    }

    /// Records a type whose kind or scope is unknown.
    pub(crate) fn insert_obstructed(&mut self, type_id: TypeId, obstacles: Vec<Obstacle>) {
        self.obstructed.insert(type_id, obstacles);
    }

    /// Returns every type with its versions, the preferred one first.
    pub fn types(&self) -> impl Iterator<Item = (&TypeId, &[CatalogVersion])> {
        self.types
            .iter()
            .map(|(type_id, versions)| (type_id, versions.as_slice()))
    }

    /// Returns the types whose kind or scope is unknown, with their obstacles.
    pub fn obstructed(&self) -> impl Iterator<Item = (&TypeId, &[Obstacle])> {
        self.obstructed
            .iter()
            .map(|(type_id, obstacles)| (type_id, obstacles.as_slice()))
    }

    /// Counts the types of which at least one version can be watched.
    pub fn followable(&self) -> usize {
        let can_be_watched = |versions: &&Vec<CatalogVersion>| {
            versions
                .iter()
                .any(|version| version.followability.is_watched())
        };
        self.types.values().filter(can_be_watched).count()
    }

    /// Counts the types of which no version can be watched.
    pub fn excluded(&self) -> usize {
        self.types.len() + self.obstructed.len() - self.followable()
    }

    /// Returns the types in their published form, without schemas.
    pub fn view(&self) -> TypeCatalogView {
        let versions = self.types.values().flatten();
        TypeCatalogView {
            types: versions.map(|version| version.served.clone()).collect(),
            schemas: Vec::new(),
        }
    }
}
