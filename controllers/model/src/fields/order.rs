//! A new order of a keyed list, which is written without the values of its items.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::diff::{key_names, keys_of};
use super::ownership::{Ownership, child};
use super::{FieldPath, ItemKey, copy_fields, has_token_key, put};

/// A reordered list. What changed in its items has paths of its own.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Reorder {
    pub(crate) list: FieldPath,
    keys: Vec<String>,
}

impl Reorder {
    /// Returns `None` unless a changed field is a keyed list in both states.
    pub(crate) fn of(list: &FieldPath, states: [&Value; 2], owners: &Ownership) -> Option<Self> {
        let [old, new] = states.map(|it| list.get(it)?.as_array());
        let (old, new) = old.zip(new)?;
        let sets = owners
            .field_sets()
            .filter_map(|set| list.0.iter().try_fold(set, child));
        let keys = key_names(&Vec::from_iter(sets));
        keys_of(old, &keys).and(keys_of(new, &keys))?;
        Some(Self {
            list: list.clone(),
            keys,
        })
    }

    /// Orders the items of `target` as in `source`, or copies the list if they cannot be matched.
    pub(crate) fn apply(&self, target: &mut Value, source: &Value) {
        match self.sorted(target, source) {
            Some(items) => put(target, &self.list, items.into()),
            None => copy_fields(target, source, std::slice::from_ref(&self.list)),
        }
    }

    /// Returns the positions in `items` of those `wanted` items that it has.
    pub(crate) fn positions(&self, wanted: &[Value], items: &[Value]) -> Vec<usize> {
        let keys = ItemKey::of_each(wanted, &self.keys).into_iter();
        keys.filter_map(|key| key?.position(items)).collect()
    }

    /// Items that only `target` has keep their positions.
    fn sorted(&self, target: &Value, source: &Value) -> Option<Vec<Value>> {
        let (items, wanted) = (
            self.list.get(target)?.as_array()?,
            self.list.get(source)?.as_array()?,
        );
        let order = self.positions(wanted, items);
        let mut positions = order.clone();
        positions.sort_unstable();
        positions.dedup();
        // An unmatched item on each side may be the same one, with a token in its key.
        let has_other_key =
            order.len() < items.len().min(wanted.len()) && has_token_key(items, &self.keys);
        if positions.len() < order.len() || has_other_key {
            return None;
        }
        let mut sorted = items.clone();
        for (to, from) in positions.into_iter().zip(order) {
            sorted[to].clone_from(&items[from]);
        }
        Some(sorted)
    }
}
