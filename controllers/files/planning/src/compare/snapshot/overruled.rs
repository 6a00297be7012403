//! Keeps a snapshot from proposing again what a reviewer has closed or corrected, and the cluster still has.

use manifests::plan::{RenderedFolder, merge_lines};
use model::{DesiredObject, FieldPath, ReadError};
use serde_json::Value;

use super::{Reduction, Write};
use crate::doubts::Reason;

/// What a snapshot would change in one object. The empty path stands for a new document.
pub struct Difference<'s> {
    object: &'s DesiredObject,
    fields: Vec<FieldPath>,
    at_tip: Value,
}

impl<'s> Reduction<'s> {
    /// Returns what would be written and may differ from the tip.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn differences(
        &self,
        tip: &mut RenderedFolder<'_>,
    ) -> Result<Vec<Difference<'s>>, ReadError> {
        let mut found = Vec::new();
        for object in &self.snapshot.objects {
            let mut fields = match self.writes.get(object.id()) {
                Some(Write::Fields(fields)) if !fields.is_empty() => fields.clone(),
                Some(Write::Whole) if !tip.contains(object.id()) => vec![FieldPath::default()],
                _ => continue,
            };
            let at_tip = tip.value(object.id())?.unwrap_or_default();
            if !at_tip.is_null() && !is_opaque(object, &at_tip) {
                let live = tip.matching(&at_tip, object);
                fields.retain(|field| field.get(&live) != field.get(&at_tip));
            }
            if !fields.is_empty() {
                found.push(Difference {
                    object,
                    fields,
                    at_tip,
                });
            }
        }
        Ok(found)
    }

    /// Reports the differences that were `proposed` and not `decided`, instead of writing them.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn yield_to_review(
        &mut self,
        differences: &mut Vec<Difference<'_>>,
        proposed: &mut RenderedFolder<'_>,
        decided: &mut RenderedFolder<'_>,
    ) -> Result<(), ReadError> {
        self.limit_sweep(|id| proposed.contains(id) || !decided.contains(id));
        for Difference {
            object,
            fields,
            at_tip,
        } in differences.iter_mut()
        {
            let after = decided.value(object.id())?.unwrap_or_default();
            let Some(before) = proposed.value(object.id())?.filter(|it| *it != after) else {
                continue;
            };
            let live = proposed.matching(&before, object);
            let is_overruled = |field: &mut FieldPath| {
                // These cannot be compared by value, so the decision stands until Git changes the document.
                if *field == FieldPath::default() || is_opaque(object, &before) {
                    return *at_tip == after;
                }
                let change = [field.get(&after), field.get(&before)];
                change[0] != change[1]
                    && has_change(field.get(&live), change)
                    && !has_change(field.get(at_tip), change)
            };
            for field in fields.extract_if(.., is_overruled) {
                self.skip(object.id(), &field);
                self.doubt(object, field, Reason::Overruled);
            }
        }
        differences.retain(|it| !it.fields.is_empty());
        Ok(())
    }
}

fn is_opaque(object: &DesiredObject, document: &Value) -> bool {
    object.is_sensitive() || document.get("sops").is_some()
}

/// Whether a value is the new one, or a text with its changed lines.
fn has_change(value: Option<&Value>, [old, new]: [Option<&Value>; 2]) -> bool {
    match [old, new, value].map(|it| it.and_then(Value::as_str)) {
        [Some(old), Some(new), Some(text)] => merge_lines(old, new, text).as_deref() == Some(text),
        _ => value == new,
    }
}
