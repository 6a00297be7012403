//! What a change has replaced, which decides the marks that it ends.

use model::{Change, FieldName, FieldPath};

use super::edits::fields_of;

/// A new order of a list replaces no value of its items.
pub(in crate::state) struct Replaced {
    pub(super) values: Vec<FieldPath>,
    orders: Vec<FieldPath>,
}

impl Replaced {
    pub(in crate::state) fn by(change: &Change) -> Self {
        let is_order = |field: &FieldPath| matches!(change, Change::Upsert { object, .. } if object.reorders(field));
        let (orders, values) = fields_of(change).into_iter().partition(is_order);
        Self { values, orders }
    }

    pub(super) fn only_values(values: Vec<FieldPath>) -> Self {
        Self {
            values,
            orders: Vec::new(),
        }
    }

    /// Returns whether any part of a field is replaced.
    pub(super) fn overlaps(&self, field: &FieldPath) -> bool {
        self.values.iter().any(|value| value.overlaps(field))
            || self.orders.iter().any(|list| list.starts_with(field))
    }

    /// Returns whether a mark names a reordered list, or `reaches` a replaced value.
    pub(in crate::state) fn ends(
        &self,
        mark: &FieldName,
        reaches: fn(&FieldName, &FieldPath) -> bool,
    ) -> bool {
        self.values.iter().any(|field| reaches(mark, field))
            || self.orders.iter().any(|list| mark.path() == Some(list))
    }
}
