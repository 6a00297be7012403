//! Compares live objects and their edits with what the appliers deploy.

use std::collections::BTreeMap;

use kustomize::Cache;
use model::fields::diff_by_name;
use model::{DesiredObject, Edit, FieldPath, ResourceId};
use serde_json::Value;

use super::deployed::{comparable, differ};
use crate::plan::RenderedFolder;

/// An object as its applier deploys it, if that can differ from the folder's render.
pub struct DeployedObject {
    /// It may have secret values, and must be neither written nor shown.
    pub value: Value,
    /// The live object in its notation.
    live: Value,
    /// The folder's render, which lacks the applier's values.
    in_files: Value,
}

impl DeployedObject {
    /// Returns whether the applier changes a field of the folder's render.
    pub fn changes(&self, field: &FieldPath) -> bool {
        differ(field, &self.value, &self.in_files)
    }

    /// Returns whether it does, and the live field is the result.
    pub fn is_supplied(&self, field: &FieldPath) -> bool {
        self.changes(field) && !differ(field, &self.value, &self.live)
    }

    pub(in crate::plan) fn changed_fields(&self) -> Vec<FieldPath> {
        diff_by_name(&self.in_files, &self.value)
    }
}

impl RenderedFolder<'_> {
    pub fn deployed(&self, object: &DesiredObject) -> Option<DeployedObject> {
        let supply = self.builds.supply(object.id(), object.applier())?;
        let value = self.builds.value(&supply, object)?;
        let in_files = match self.built(object.id()) {
            Some(built) => comparable(&built.node.to_value(), object),
            None => self
                .builds
                .value_in_files(&supply, object, &mut Cache::default())?,
        };
        Some(DeployedObject {
            live: self.matching(&value, object),
            value,
            in_files,
        })
    }

    /// Returns an object with the values of the files in place of those that its applier has supplied.
    pub fn without_supplied(&self, object: &Edit) -> Option<Edit> {
        let deployed = self.deployed(object)?;
        let mut fields = deployed.changed_fields();
        fields.retain(|field| deployed.is_supplied(field));
        Some(object.map_object(|live| live.with_fields_of(&deployed.in_files, &fields)))
    }

    /// Turns the recreation of an object into an edit of the fields in which it differs from its deployed form.
    pub(in crate::plan) fn as_edit(&self, object: &Edit) -> Option<Edit> {
        let is_recreated =
            object.changed_fields()? == [FieldPath::default()] && !object.is_sensitive();
        let deployed = is_recreated.then(|| self.deployed(object))??;
        let fields = diff_by_name(&deployed.value, &deployed.live);
        deployed
            .changes(&FieldPath::default())
            .then(|| object.restricted_to(Some(fields)))
    }

    /// Returns whether an apply may leave an object without a field that its deployed form has.
    pub fn may_skip(&self, object: &DesiredObject, field: &FieldPath) -> bool {
        let supply = self.builds.supply(object.id(), object.applier());
        supply.is_some_and(|supply| {
            supply.ignores(object, field) || self.builds.unmodelled(&supply).is_some()
        })
    }

    /// Names a setting of an object's applier whose effect is not known.
    pub fn unmodelled(&self, object: &DesiredObject) -> Option<&str> {
        self.builds
            .unmodelled(&self.builds.supply(object.id(), object.applier())?)
    }

    /// Returns the objects that an applier's components add to a plain directory. They can be compared, but not edited.
    pub fn component_objects(&self) -> &BTreeMap<ResourceId, Value> {
        self.builds.component_objects()
    }

    /// Returns the fields that an edit sets and its applier changes, each with whether it has the applier's value.
    pub(in crate::plan) fn applier_fields(&self, object: &Edit) -> Vec<(FieldPath, bool)> {
        let changed = object.changed_fields().unwrap_or_default();
        let Some(deployed) = changed.first().and_then(|_| self.deployed(object)) else {
            return Vec::new();
        };

        let set = changed
            .iter()
            .filter(|field| field.get(&deployed.live).is_some() || deployed.is_supplied(field));
        set.filter(|field| deployed.changes(field))
            .map(|field| (field.clone(), deployed.is_supplied(field)))
            .collect()
    }
}
