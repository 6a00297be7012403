//! `RefusalExplanation`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Subject;

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Spec {
    #[serde(flatten)]
    pub subject: Subject,
    /// The namespace of the GitTarget, if this is a copy in the namespace of the object.
    #[serde(rename = "gitTargetNamespace", skip_serializing_if = "Option::is_none")]
    pub git_target_namespace: Option<String>,
    /// The username of whoever made the change, if it is known and you may see the content of the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Period {
    /// When it began.
    pub from: String,
    /// When it ended.
    pub to: String,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    #[serde(flatten)]
    pub refusal: RefusalStatus,
    /// The names of the first fields that are not written; absent for a whole object, or if they are not known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<String>,
    /// The period in which changes may have been missed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub period: Option<Period>,
    /// The commit that it was last refused on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// When it was first recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// True if fields are left out because you may not see the content of the object or folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content_hidden: Option<bool>,
}

/// Why something is not written, and what to do.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RefusalStatus {
    /// The reason, as in conditions and Events.
    pub reason: String,
    /// The exact problem, such as invalid-yaml.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub issue: Option<String>,
    /// What is refused: folder, object, placement or target.
    pub scope: String,
    /// Who can fix it: author (in Git), platform (in the configuration) or nobody.
    pub actor: String,
    /// The file with the cause, from the root of the repository.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The line in that file, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// The field, such as spec.replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// The value in Git of the first field that differs. Anything but a string is shown as JSON.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected: Option<String>,
    /// The value in the cluster of the first field that differs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub live: Option<String>,
    /// The first ten fields that differ, if there are several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub differences: Vec<Difference>,
    /// The line in Git that gives the field its value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub supplier: Option<Supplier>,
    /// A human-readable description of the refusal.
    pub message: String,
    /// How to resolve the refusal.
    pub remedy: String,
    /// A change that ends the refusal, if one is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fix: Option<Fix>,
}

/// A field that differs between Git and the cluster.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Difference {
    /// The field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// The file that sets it, if that is not the object's document.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The line, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u32>,
    /// The value in Git.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected: Option<String>,
    /// The value in the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub live: Option<String>,
}

/// The line that supplies a value.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Supplier {
    /// What it is: a document, an ignore rule or a part of a kustomization.
    pub kind: String,
    /// The file, from the root of the repository.
    pub file: String,
    /// The line, counted from 1.
    pub line: u32,
    /// The field that it sets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
}

/// A change of a file or a setting.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Fix {
    /// A description of the change.
    pub action: String,
    /// The file to change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The change of that file, for git apply --unidiff-zero.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub diff: Option<String>,
    /// The field of the GitTarget or the flag to change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub setting: Option<String>,
    /// The new value of that setting; absent if it is to be removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
}
