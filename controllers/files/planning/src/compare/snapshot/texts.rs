//! Finds the texts of a snapshot that differ from the tip only in lines that wait for an apply.

use manifests::plan::{RenderedFolder, merge_lines};
use model::{DesiredObject, FieldPath, ReadError, ResourceId};
use serde_json::Value;

use super::Reduction;

/// A multi-line text that would be written.
pub(super) struct Text {
    id: ResourceId,
    field: FieldPath,
    live: String,
    at_tip: String,
}

impl Text {
    pub(super) fn among(
        fields: &[FieldPath],
        object: &DesiredObject,
        tip: &mut RenderedFolder<'_>,
    ) -> Result<Vec<Self>, ReadError> {
        if fields.is_empty() || object.is_sensitive() {
            return Ok(Vec::new());
        }
        let (live, at_tip) = (
            object.value().into(),
            tip.value(object.id())?.unwrap_or_default(),
        );
        let text = |field: &FieldPath| {
            Some(Self {
                live: field
                    .get(&live)?
                    .as_str()
                    .filter(|it| it.contains('\n'))?
                    .to_owned(),
                at_tip: field.get(&at_tip)?.as_str()?.to_owned(),
                id: object.id().clone(),
                field: field.clone(),
            })
        };
        Ok(fields.iter().filter_map(text).collect())
    }
}

impl Reduction<'_> {
    /// Returns whether a multi-line text would be written.
    pub fn has_texts(&self) -> bool {
        !self.texts.is_empty()
    }

    /// Leaves out the texts whose edits since an applied commit are in the tip. Its other lines wait for an apply.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn excuse_merged(&mut self, applied: &mut RenderedFolder<'_>) -> Result<(), ReadError> {
        for text in std::mem::take(&mut self.texts) {
            let document = applied.value(&text.id)?.unwrap_or_default();
            let base = text.field.get(&document).and_then(Value::as_str);
            let merged = base.and_then(|base| merge_lines(base, &text.live, &text.at_tip));
            if merged.as_ref() == Some(&text.at_tip) {
                self.skip(&text.id, &text.field);
            } else {
                self.texts.push(text);
            }
        }
        Ok(())
    }
}
