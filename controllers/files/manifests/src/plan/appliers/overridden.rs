//! Compares live objects and planned edits with what the appliers deploy.

use std::collections::BTreeMap;

use kustomize::Cache;
use kustomize::overlay::Overlay;
use model::fields::diff_by_name;
use model::{DesiredObject, Edit, FieldPath, ResourceId};
use serde_json::Value;

use super::deployed::{DeployedBuilds, Supply, comparable, differ};
use crate::plan::desired_changes::{DesiredChange, DesiredChanges};
use crate::plan::{Decision, FileContent, Outcome, RenderedFolder};

/// The fields of each change that an apply would undo. The root stands for the whole change.
pub(in crate::plan) type Overridden = BTreeMap<ResourceId, Vec<FieldPath>>;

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

    /// Returns whether a setting now changes a field that nobody has edited, as a patch by index does after a removal.
    fn has_side_effect(&self, before: &Self, edited: &[FieldPath]) -> bool {
        diff_by_name(&before.value, &self.value)
            .iter()
            .any(|field| {
                !edited.iter().any(|own| own.overlaps(field))
                    && !differ(field, &before.in_files, &self.in_files)
                    && differ(field, &self.value, &self.live)
            })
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

    /// Returns the files as they are after a plan.
    pub(in crate::plan) fn with_edits(&self, outcome: &Outcome) -> Overlay<'_> {
        let files = outcome.edits.iter().map(|edit| {
            let bytes = match &edit.content {
                FileContent::Plain(bytes) => Some(bytes.clone()),
                FileContent::Encrypted(bytes) => Some(bytes.as_bytes().to_vec()),
                FileContent::Removed => None,
            };
            (edit.path.clone(), bytes)
        });
        Overlay::new(self.texts.tree, &files.collect())
    }

    /// Deploys a plan in memory, and returns the changes that do not arrive.
    pub(in crate::plan) fn overridden(
        &self,
        outcome: &Outcome,
        changes: &DesiredChanges,
        cache: &mut Cache,
    ) -> Overridden {
        let overlay = self.with_edits(outcome);
        let after = DeployedBuilds::new(self.folder, overlay.tree());

        let mut found = Overridden::new();
        for one in &outcome.decisions {
            let object = match changes.get(&one.id) {
                Some(DesiredChange::Upsert(object)) => Some(&**object),
                _ => None,
            };
            let edited = object.and_then(Edit::changed_fields).unwrap_or_default();
            let of_document = || {
                self.builds
                    .supply(&one.id, object.and_then(|object| object.applier()))
            };
            let supply = match &one.decision {
                Decision::Created { path, .. } => self.builds.supply_of_new(path),
                Decision::Edited { .. } | Decision::Removed { .. } => of_document(),
                Decision::NoChange if !edited.is_empty() => of_document(),
                _ => None,
            };
            let Some(supply) = supply.filter(Supply::changes_values) else {
                continue;
            };

            let is_broken =
                one.decision != Decision::NoChange && self.builds.is_broken_in(&after, &supply);
            let undone = match object {
                _ if is_broken && edited.is_empty() => vec![FieldPath::default()],
                _ if is_broken => edited.to_vec(),
                Some(object) => self
                    .undone(&after, &supply, object, cache)
                    .unwrap_or_default(),
                None => continue,
            };
            found.insert(one.id.clone(), undone);
        }
        found.retain(|_, fields| !fields.is_empty());
        found
    }

    fn undone<'a>(
        &self,
        after: &DeployedBuilds<'a>,
        supply: &Supply<'a>,
        object: &Edit,
        cache: &mut Cache,
    ) -> Option<Vec<FieldPath>> {
        let (mut edited, before) = (object.changed_fields()?.to_vec(), self.deployed(object)?);
        let value = after.value(supply, object)?;
        let deployed = DeployedObject {
            live: self.matching(&value, object),
            in_files: after.value_in_files(supply, object, cache)?,
            value,
        };

        if !deployed.has_side_effect(&before, &edited) {
            edited.retain(|field| deployed.changes(field) && !deployed.is_supplied(field));
        }
        Some(edited)
    }
}
