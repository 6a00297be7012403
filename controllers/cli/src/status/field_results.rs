//! The results of an edit's fields in the JSON of `status`, which unlike a GitChange always has the flags.

use crds::views::change::{EditResult, FieldStatus, State};
use schemars::JsonSchema;
use serde::Serialize;

/// What has become of one field of an edit. The keys mean the same as those of the edit.
#[derive(Serialize, JsonSchema)]
pub(super) struct FieldResult {
    /// Empty for a created or deleted object.
    field: String,
    #[schemars(with = "String")]
    state: State,
    #[schemars(with = "String")]
    result: EditResult,
    #[serde(skip_serializing_if = "Option::is_none")]
    commit: Option<String>,
    deployed: bool,
    reverted: bool,
    lost: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    remedy: Option<String>,
}

impl FieldResult {
    pub(super) fn of(status: &FieldStatus) -> Self {
        Self {
            field: status.field.clone(),
            state: status.state,
            result: status.result,
            commit: status.commit.clone(),
            deployed: status.deployed == Some(true),
            reverted: status.reverted == Some(true),
            lost: status.lost == Some(true),
            reason: status.reason.clone(),
            message: status.message.clone(),
            remedy: status.remedy.clone(),
        }
    }
}
