//! Reduces the changes of one object to the last value of each field, which stays with the change that set it.

use std::sync::Arc;

use serde_json::Value;

use crate::fields::{FieldPath, copy_fields, diff_by_name};
use crate::object::text_of;
use crate::{Change, DesiredObject};

/// Returns what is left of each change, oldest first. The last one is always left.
pub fn last_values(changes: &[&Change]) -> Vec<Option<Change>> {
    let mut left = vec![None; changes.len()];
    let start = changes.windows(2).rposition(|it| !continues(it[0], it[1]));
    let start = start.map_or(0, |at| at + 1);
    // The fields of the later changes, and a state with their last values.
    let (mut fields, mut values) = (Vec::<FieldPath>::new(), Value::Null);
    for at in (start..changes.len()).rev() {
        let Change::Upsert { object, operation } = changes[at] else {
            left[at] = Some(changes[at].clone());
            continue;
        };
        let earlier = changes[start..at].iter().filter_map(|it| state(it));
        let mut reduced = object.with_first_texts(&earlier);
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
        match (object.changed_fields(), earlier.clone().next_back()) {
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

fn state(change: &Change) -> Option<&DesiredObject> {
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

impl DesiredObject {
    /// Makes each edit of a text start where its first edit did, because Git gets none of the versions in between.
    fn with_first_texts<'a>(&self, earlier: &(impl Iterator<Item = &'a Self> + Clone)) -> Self {
        let mut object = self.clone();
        if let Some(write) = &mut object.write {
            let texts = std::mem::take(&mut write.texts).into_iter();
            write.texts.extend(texts.filter_map(|text| {
                let edits_it = |it: &&Self| {
                    it.changed_fields()
                        .is_none_or(|all| all.iter().any(|it| text.field.starts_with(it)))
                };
                match earlier.clone().find(edits_it) {
                    Some(first) => first
                        .write
                        .as_ref()?
                        .texts
                        .iter()
                        .find(|it| it.field == text.field)
                        .cloned(),
                    None => Some(text),
                }
            }));
        }
        object
    }

    /// Leaves some fields to later changes. It takes their `values` too, so that it has no replaced one anywhere.
    fn leaving(mut self, fields: &[FieldPath], values: &Value) -> Self {
        let mut value = Value::Object(self.value());
        copy_fields(&mut value, values, fields);
        self.content = value.as_object().map(text_of).unwrap_or_default();
        let is_own = |field: &FieldPath| !fields.iter().any(|it| field.starts_with(it));
        self.replaced.retain(|it| is_own(&it.field));
        if let Some(changed) = &mut self.changed {
            changed.retain(is_own);
        }
        if let Some(write) = &mut self.write {
            write.texts.retain(|it| is_own(&it.field));
        }
        self.kept.controllers.retain(is_own);
        self.kept.controllers.extend_from_slice(fields);
        self.finish()
    }
}
