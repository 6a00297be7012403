//! An edit: the fields that changed, what they were before, and when that was.
//!
//! [`old`] records the replaced values and [`timing`] the base commit and the delay. [`join`] combines two edits of
//! one object, and [`last_values()`] reduces a series of them. [`stored`] reads the journal records of earlier releases.

mod join;
mod last_values;
mod old;
mod stored;
mod timing;

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use last_values::last_values;
pub use old::{Old, OldValue};
pub use timing::{Delay, Timing};

use crate::capture::{Exclusions, Write};
use crate::fields::Place;
use crate::fields::{FieldPath, Reorder, copy_fields, diff, remove_field};
use crate::object::DesiredObject;
use crate::resource::Sensitivity;

/// A change of an object, with the live object after it. A mirror's edits are of the whole object and have no old values.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(from = "stored::StoredEdit")]
pub struct Edit {
    #[serde(flatten)]
    object: Arc<DesiredObject>,
    /// `None` is the whole object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) changed: Option<Vec<FieldPath>>,
    /// Oldest first. The old value of a field without an entry is unknown.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) old: Vec<OldValue>,
    /// Only for a watched edit of an object that is not sensitive.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    places: Vec<(FieldPath, Place)>,
    /// The changed lists of which only the order is written.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reorders: Vec<Reorder>,
    /// The changed fields that `kubectl apply` wrote last.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    applied_by_kubectl: Vec<FieldPath>,
    /// Set if a watch saw the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) write: Option<Box<Write>>,
    #[serde(skip_serializing_if = "Timing::is_unknown")]
    pub timing: Timing,
    /// The object's fields that had values from a pause when the edit arrived, in their display form.
    #[serde(skip)]
    pub paused_fields: Vec<crate::FieldName>,
    /// For an edit from the watch history, the object after the later edits of that history.
    #[serde(skip)]
    pub last_state: Option<Arc<DesiredObject>>,
}

impl<T: Into<Arc<DesiredObject>>> From<T> for Edit {
    fn from(object: T) -> Self {
        Self {
            object: object.into(),
            changed: None,
            old: Vec::new(),
            places: Vec::new(),
            reorders: Vec::new(),
            applied_by_kubectl: Vec::new(),
            write: None,
            timing: Timing::default(),
            paused_fields: Vec::new(),
            last_state: None,
        }
    }
}

impl Deref for Edit {
    type Target = DesiredObject;

    fn deref(&self) -> &DesiredObject {
        &self.object
    }
}

impl Edit {
    /// Creates an edit of these fields, with unknown old values.
    pub fn of(object: &DesiredObject, fields: Option<Vec<FieldPath>>) -> Self {
        Self::from(object.without_ownership()).restricted_to(fields)
    }

    /// Returns a user's edit from one state to another. Both must carry their ownership. The object stays its applier's.
    pub fn between(before: &DesiredObject, after: &DesiredObject) -> Self {
        let [old, new] = [before, after].map(DesiredObject::value_with_withheld);
        let fields = diff(&old, &new, &[&after.ownership(), &before.ownership()]).all();
        let fields = crate::fields::within_containers(fields, &after.id().type_id, [&old, &new]);

        let mut edit = Self::of(after, Some(fields)).observed(Some(before), after);
        let object = edit.object_mut();
        object.applier.clone_from(&before.applier);
        object.is_of_other_applier = before.is_of_other_applier;
        edit
    }

    /// Records what the states around the change show about it. Both must carry their ownership.
    pub(crate) fn observed(
        mut self,
        before: Option<&DesiredObject>,
        after: &DesiredObject,
    ) -> Self {
        let owners = after.ownership();
        let Some(before) = before else {
            self.write = Some(Box::new(Write::of_creation(after, &owners)));
            self.applied_by_kubectl
                .extend(owners.has_kubectl_apply().then(FieldPath::default));
            return self;
        };

        let earlier_owners = before.ownership();
        let [old, new] = [before, after].map(DesiredObject::value_with_withheld);
        let changed = self.changed.as_deref().unwrap_or_default();
        let write = Write::of_update(
            [before, after],
            [&old, &new],
            [&earlier_owners, &owners],
            changed,
        );

        self.reorders = self.find_reorders([&old, &new], &owners);
        let is_set_by_apply = |field: &FieldPath| {
            field.get(&new).is_some()
                && !self.reorders(field)
                && owners.is_applied_by_kubectl(field)
        };
        if owners.has_kubectl_apply_since(&earlier_owners) || changed.iter().any(is_set_by_apply) {
            self.applied_by_kubectl = changed.to_vec();
        }
        self.old = old::replaced_in(before, &old, &earlier_owners, changed);
        if !before.is_sensitive() {
            let place = |field: &FieldPath| Some((field.clone(), Place::of(field, &old, &new)?));
            self.places = changed.iter().filter_map(place).collect();
        }
        self.write = Some(Box::new(write));
        self
    }

    /// Returns where a changed field was, if its old value does not say it all.
    pub fn place_of(&self, field: &FieldPath) -> Option<Place> {
        self.places.iter().find(|it| it.0 == *field).map(|it| it.1)
    }

    /// Like [`Self::observed`] for an applier's write, of which only the reordered lists matter.
    pub(crate) fn applied(mut self, before: Option<&DesiredObject>, after: &DesiredObject) -> Self {
        if let Some(before) = before {
            let [old, new] = [before, after].map(DesiredObject::value_with_withheld);
            self.reorders = self.find_reorders([&old, &new], &after.ownership());
        }
        self
    }

    fn find_reorders(
        &self,
        states: [&Value; 2],
        owners: &crate::fields::Ownership,
    ) -> Vec<Reorder> {
        // The paths of a sensitive object end before list items.
        let changed = self.changed_fields().filter(|_| !self.is_sensitive());
        let lists = changed.unwrap_or_default().iter();
        lists
            .filter_map(|list| Reorder::of(list, states, owners))
            .collect()
    }

    /// Returns the live object.
    pub fn object(&self) -> &Arc<DesiredObject> {
        &self.object
    }

    pub fn object_mut(&mut self) -> &mut DesiredObject {
        Arc::make_mut(&mut self.object)
    }

    /// Returns the same edit with another form of the live object.
    #[must_use]
    pub fn map_object(&self, change: impl FnOnce(DesiredObject) -> DesiredObject) -> Self {
        Self {
            object: Arc::new(change(DesiredObject::clone(&self.object))),
            ..self.clone()
        }
    }

    /// Returns the only fields that are written to an existing document; `None` is the whole object.
    pub fn changed_fields(&self) -> Option<&[FieldPath]> {
        self.changed.as_deref()
    }

    /// Returns whether all of the object is written, as after its creation.
    pub fn is_whole(&self) -> bool {
        self.changed_fields()
            .is_none_or(|fields| fields.contains(&FieldPath::default()))
    }

    /// Returns a copy, without ownership, of which only these fields are written. The paths of a sensitive object stop
    /// at lists, because the keys of items are values.
    #[must_use]
    pub fn restricted_to(&self, mut fields: Option<Vec<FieldPath>>) -> Self {
        if let Some(fields) = &mut fields {
            if self.is_sensitive() {
                *fields = fields.drain(..).map(FieldPath::without_items).collect();
            }
            fields.sort();
            fields.dedup();
        }

        let mut edit = Self {
            changed: fields,
            ..self.clone()
        };
        if self.has_ownership() {
            edit.object = Arc::new(self.without_ownership());
        }
        edit
    }

    /// Returns the part that changes these fields.
    #[must_use]
    pub fn only(&self, fields: Vec<FieldPath>) -> Self {
        let mut part = self.clone();
        let is_part = |path: &FieldPath| fields.iter().any(|field| field.overlaps(path));
        part.old.retain(|old| is_part(&old.field));
        part.applied_by_kubectl.retain(is_part);
        part.reorders
            .retain(|reorder| fields.contains(&reorder.list));
        part.restricted_to(Some(fields))
    }

    /// Leaves out the fields that a target has excluded since the object was read. Returns `None` if there are none.
    pub fn excluding(&self, exclusions: &Exclusions) -> Option<Self> {
        let object = Arc::new(self.object.with_exclusions(exclusions)?);
        let edit = Self {
            object,
            ..self.clone()
        };
        let Some(changed) = self.changed_fields() else {
            return Some(edit);
        };

        let rest = changed
            .iter()
            .filter(|field| !edit.keeps(field) || self.keeps(field));
        Some(edit.only(rest.cloned().collect()))
    }

    /// Returns the changed fields that `kubectl apply` wrote last.
    pub fn applied_by_kubectl(&self) -> &[FieldPath] {
        &self.applied_by_kubectl
    }

    #[must_use]
    pub fn with_applied_by_kubectl(mut self, fields: Vec<FieldPath>) -> Self {
        self.applied_by_kubectl = fields;
        self
    }

    /// Returns whether a watch saw the change, as opposed to a comparison that found it.
    pub fn is_watched(&self) -> bool {
        self.write.is_some()
    }

    /// Returns whether only its author shows who made the change, because a removal records no field manager.
    pub fn has_only_its_author(&self) -> bool {
        self.write
            .as_ref()
            .is_some_and(|write| write.manager.is_none())
    }

    /// Returns whether a changed field is a list item that was removed and is back in `live`.
    pub fn adds_again(&self, field: &FieldPath, live: &Value) -> bool {
        self.is_watched() && field.is_item() && !self.adds(field) && field.get(live).is_some()
    }

    /// Returns whether a changed field stands only for the order of a list.
    pub fn reorders(&self, field: &FieldPath) -> bool {
        self.reorder_of(field).is_some()
    }

    /// Returns whether a reordered list has its common items in the same order in two states.
    pub fn has_same_order(&self, field: &FieldPath, one: &Value, other: &Value) -> Option<bool> {
        let (one, other) = (field.get(one)?.as_array()?, field.get(other)?.as_array()?);
        Some(self.reorder_of(field)?.positions(one, other).is_sorted())
    }

    /// Returns whether this edit gave a list the order that `document` has, and it had another before.
    pub fn restores_order(&self, field: &FieldPath, document: &Value) -> bool {
        let is_in_order =
            |state: &DesiredObject| self.has_same_order(field, &state.value().into(), document);
        self.reorders(field)
            && is_in_order(&self.before()) == Some(false)
            && is_in_order(self) == Some(true)
    }

    fn reorder_of(&self, field: &FieldPath) -> Option<&Reorder> {
        self.reorders.iter().find(|reorder| reorder.list == *field)
    }

    /// Makes the changes of this edit in `target`, with the values that `source` has.
    pub fn copy_changes(&self, target: &mut Value, source: &Value) {
        let Some(fields) = self.changed_fields() else {
            return target.clone_from(source);
        };

        // An item gets its position when it is inserted.
        for item in fields.iter().filter(|field| self.adds_again(field, source)) {
            remove_field(target, item);
        }
        for field in fields.iter().filter(|field| !self.reorders(field)) {
            copy_fields(target, source, std::slice::from_ref(field));
        }
        for reorder in fields.iter().filter_map(|field| self.reorder_of(field)) {
            reorder.apply(target, source);
        }
    }

    /// Re-evaluates whether the object is sensitive, and then forgets the old values that may be.
    pub fn classify(&mut self, sensitivity: &Sensitivity) {
        self.object_mut().classify(sensitivity);
        if self.is_sensitive() {
            self.old.retain(OldValue::is_public);
        }
    }

    /// Returns a copy for records that must hold no data of an object.
    #[must_use]
    pub fn without_content(&self) -> Self {
        Self {
            changed: self.changed.clone(),
            write: self
                .write
                .as_ref()
                .map(|write| Box::new(write.without_content())),
            timing: self.timing.clone(),
            ..Self::from(self.object.without_content())
        }
    }
}

impl fmt::Debug for Edit {
    /// Shows the identity only, because the values may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Edit({:?})", self.object)
    }
}
