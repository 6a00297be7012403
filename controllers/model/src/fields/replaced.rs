//! The applier's values that a user's edit replaced. They show whether Git or something else supplied a field.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{FieldPath, diff, merge};
use crate::object::DesiredObject;

/// A field that the applier's field manager owned before a user changed it.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Replaced {
    pub field: FieldPath,
    /// The applier's value. `None` if an earlier edit has shown that Git does not supply it.
    pub value: Option<Value>,
}

impl Replaced {
    pub(crate) fn restore(&self, object: &mut Value) {
        if let Some(value) = &self.value {
            merge::put(object, &self.field, value.clone());
        }
    }
}

/// Returns the applier's values that `after` has changed or removed. `before` must carry its ownership. A list whose
/// items were reordered counts as one value.
///
/// Of a sensitive object only labels count, because its other values cannot be compared with an encrypted document.
pub fn replaced_values(before: &DesiredObject, after: &DesiredObject) -> Vec<Replaced> {
    let owners = before.ownership();
    if !owners.has_applier() {
        return Vec::new();
    }
    let [old, new] = [before, after].map(|object| {
        let mut value = Value::Object(object.value());
        object.kept.restore_excluded(&Value::Null, &mut value);
        value
    });
    let labels = FieldPath::of_keys(&["metadata", "labels"]);
    let fields = diff(&old, &new, &[&after.ownership(), &owners])
        .all()
        .into_iter();
    fields
        .filter(|field| {
            owners.applier_owns(field) && (!after.is_sensitive() || field.overlaps(&labels))
        })
        .filter_map(|field| {
            let value = Some(field.get(&old)?.clone());
            Some(Replaced { field, value })
        })
        .collect()
}

/// Returns `after` as a user's edit of `before`, which must carry its ownership. The object stays its applier's.
pub fn as_edit(before: &DesiredObject, after: &DesiredObject) -> DesiredObject {
    let [old, new] = [before, after].map(DesiredObject::value_with_withheld);
    let fields = diff(&old, &new, &[&after.ownership(), &before.ownership()]).all();
    DesiredObject {
        applier: before.applier.clone(),
        is_of_other_applier: before.is_of_other_applier,
        replaced: replaced_values(before, after),
        ..after
            .restricted_to(Some(fields))
            .with_write(Some(before), after)
    }
}

impl fmt::Debug for Replaced {
    /// Shows the path only, because the value may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Replaced({})", self.field)
    }
}
