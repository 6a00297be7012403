//! The values of an edit in the JSON of `status`, which unlike a GitChange always has both flags.

use crds::views::change::FieldValues;
use schemars::JsonSchema;
use serde::{Serialize, Serializer};

/// What an edit has done to one field.
#[derive(Serialize, JsonSchema)]
#[serde(rename = "FieldValues", rename_all = "camelCase")]
pub(super) struct ReportedValues {
    field: String,
    /// As JSON. Absent if it had no value, or that is masked.
    #[serde(skip_serializing_if = "Option::is_none")]
    old: Option<String>,
    /// The same, after the edit.
    #[serde(skip_serializing_if = "Option::is_none")]
    new: Option<String>,
    /// Whether the old value may be secret, is too large, or is not known.
    #[serde(default)]
    old_masked: bool,
    /// The same for the new one.
    #[serde(default)]
    new_masked: bool,
}

pub(super) fn serialize<S: Serializer>(
    all: &[FieldValues],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(all.iter().map(|values| ReportedValues {
        field: values.field.clone(),
        old: values.old.clone(),
        new: values.new.clone(),
        old_masked: values.old_masked == Some(true),
        new_masked: values.new_masked == Some(true),
    }))
}
