//! The status of `PlacementPreview` and `PlacementReview`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::refusal::RefusalStatus;

/// What the target would do.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlacementStatus {
    /// What happens to the object's document: Create, Update, Delete, None (Git already matches), Refused,
    /// LeftOut (not mirrored, wholly or in part) or Retained (the object is gone and the prune mode keeps the
    /// document). Unknown means that some values cannot be compared or, in a review, that you may not see the content.
    pub action: Action,
    /// The commit that the result is based on; absent in an empty repository.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The main file, from the root of the repository.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The files that change. A list shows only the main file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<File>,
    /// The rule that chose the path of a new document.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placement: Option<Placement>,
    /// The machine-readable reason why nothing is written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// A human-readable explanation of why nothing is written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The unified diff for this object alone. Not in lists, and never with the content of a sensitive object.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub diff: String,
    /// The details of a refusal. Not in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<RefusalStatus>,
    /// True if fields are left out because you may not see the content of the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content_hidden: Option<bool>,
}

/// A file that changes.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct File {
    /// The path from the root of the repository.
    pub path: String,
    /// What happens to it: create, modify or delete.
    pub action: FileAction,
}

/// The rule that chose a path.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Placement {
    /// One of by_type, default, kustomize_root and builtin.
    pub source: String,
    /// The template from spec.placement of the GitTarget, if one was used.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template: Option<String>,
}

/// What happens to the document of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Action {
    Create,
    Update,
    Delete,
    None,
    Refused,
    LeftOut,
    Retained,
    Unknown,
}

/// What happens to a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FileAction {
    Create,
    Modify,
    Delete,
}
