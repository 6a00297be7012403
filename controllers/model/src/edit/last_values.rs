//! Reduces the changes of one object to the last value of each field, which stays with the change that set it.

use std::sync::Arc;

use serde_json::Value;

use super::{Edit, OldValue};
use crate::Change;
use crate::fields::{FieldPath, copy_fields, diff_by_name};

/// Returns what is left of each change, oldest first. The last one is always left.
pub fn last_values(changes: &[&Change]) -> Vec<Option<Change>> {
    let mut left = vec![None; changes.len()];
    let start = changes.windows(2).rposition(|it| !continues(it[0], it[1]));
    let start = start.map_or(0, |at| at + 1);
    let mut first_values = first_old_values(&changes[start..]);

    // The fields of the later changes, and a state with their last values.
    let (mut fields, mut values) = (Vec::<FieldPath>::new(), Value::Null);
    for at in (start..changes.len()).rev() {
        let Change::Upsert { object, operation } = changes[at] else {
            left[at] = Some(changes[at].clone());
            continue;
        };

        let mut reduced = Edit::clone(object);
        reduced.old = std::mem::take(&mut first_values[at - start]);
        if !fields.is_empty() {
            reduced = reduced.leaving(&fields, &values);
        }
        values = reduced.value().into();
        if fields.is_empty() || reduced.changed_fields().is_none_or(|it| !it.is_empty()) {
            left[at] = Some(Change::Upsert {
                object: Arc::new(reduced),
                operation: *operation,
            });
        }
        match (
            object.changed_fields(),
            changes[start..at]
                .iter()
                .rev()
                .find_map(|change| state(change)),
        ) {
            (Some(changed), _) => {
                fields.extend(changed.iter().filter(|it| !object.reorders(it)).cloned());
            }
            (None, Some(before)) => {
                fields.extend(diff_by_name(&before.value().into(), &object.value().into()));
            }
            (None, None) => {}
        }
        // The other values are encrypted, and a document cannot keep one of those without its key.
        fields.retain(|it| {
            !object.is_sensitive() || it.starts_with(&FieldPath::of_keys(&["metadata"]))
        });
        fields.sort();
        fields.dedup();
    }
    left
}

/// Makes each edit of a field start where its first edit did, because Git gets none of the values in between.
fn first_old_values(changes: &[&Change]) -> Vec<Vec<OldValue>> {
    let mut joined: Option<Edit> = None;
    let first_values = |change: &&Change| {
        let Some(edit) = state(change).filter(|edit| edit.changed.is_some()) else {
            joined = state(change).cloned();
            return Vec::new();
        };

        let all = joined
            .take()
            .map_or_else(|| edit.clone(), |first| first.join(edit));
        let own = edit.changed_fields().unwrap_or_default();
        let is_own = |old: &&OldValue| {
            own.iter().any(|field| {
                old.field == *field || (old.field.starts_with(field) && !edit.reorders(field))
            })
        };
        joined
            .insert(all)
            .old
            .iter()
            .filter(is_own)
            .cloned()
            .collect()
    };
    changes.iter().map(first_values).collect()
}

fn state(change: &Change) -> Option<&Edit> {
    match change {
        Change::Upsert { object, .. } => Some(object),
        Change::Remove { .. } => None,
    }
}

/// Returns whether a change leaves anything of the one before it.
fn continues(before: &Change, after: &Change) -> bool {
    state(before)
        .zip(state(after))
        .is_some_and(|(before, after)| match after.changed_fields() {
            Some(fields) => !fields.contains(&FieldPath::default()),
            None => before.uid == after.uid && before.changed.is_none(),
        })
}

impl Edit {
    /// Leaves some fields to later changes. It takes their `values` too, so that it has no replaced one anywhere.
    fn leaving(mut self, fields: &[FieldPath], values: &Value) -> Self {
        let mut value = Value::Object(self.value());
        copy_fields(&mut value, values, fields);
        let is_own = |field: &FieldPath| !fields.iter().any(|later| field.starts_with(later));

        self.old.retain(|old| is_own(&old.field));
        self.applied_by_kubectl.retain(is_own);
        if let Some(changed) = &mut self.changed {
            changed.retain(is_own);
        }

        let object = self.object_mut();
        object.kept.controllers.retain(is_own);
        object.kept.controllers.extend_from_slice(fields);
        *object = object.with_value(&value);
        self
    }
}
