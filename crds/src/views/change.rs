//! `GitChange`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::ObjectRef;

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Spec {
    /// The name of the GitTarget.
    pub git_target: String,
    /// The namespace of the GitTarget, if this is a copy in the namespace of the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub git_target_namespace: Option<String>,
    /// Create, Update, Delete, or Snapshot for a comparison of a whole collection with Git.
    pub operation: String,
    /// The object in the source cluster; absent for a snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub object: Option<ObjectRef>,
    /// The type, namespace and selector of a snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub collection: Option<String>,
    /// The resourceVersion of the change in the source cluster.
    pub resource_version: String,
    /// The username of whoever made the change, if it is known and you may see the content of the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// The names of the first changed fields; absent for a whole object, or until they are known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<String>,
    /// The old and new values of an edit's fields, if you may see the content of the object. Only with capture: Edits,
    /// and never for a sensitive object or a withheld credential.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<FieldValues>,
    /// True if values has every field of the edit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub has_all_fields: Option<bool>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FieldValues {
    /// The path of the field.
    pub field: String,
    /// Its value before the edit, as JSON. Absent if it had none, or that is masked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old: Option<String>,
    /// The same after the edit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new: Option<String>,
    /// True if the old value may be secret, is too large, or is not known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_masked: Option<bool>,
    /// The same for the new one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_masked: Option<bool>,
    /// The position that a removed list item had, from 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_position: Option<usize>,
    /// How many of the maps and lists above an added field are new too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new_parents: Option<usize>,
    /// Why a value is masked: Credential, MayBeSecret, Intermediate (set again before its plan), NotChecked (until the edit is
    /// planned), TooLarge or Unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub masked_because: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    /// Pending (not pushed yet), Pushed (on the branch; with pull requests, merged), Proposed (waits for a merge),
    /// Withdrawn (its pull request ended without a merge), Unchanged (Git already matched) or NotWritten.
    pub state: State,
    /// Where an edit is now: Waits, WaitsForReview, Committed, NotDeployed (its applier fails on the commit), Deployed,
    /// Reverted (by its applier), Undone (by a person), Replaced, NotCommitted or PartlyCommitted. Only with capture: Edits.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub result: Option<EditResult>,
    /// The result of each field of an edit, which the other keys here summarize. Only with capture: Edits, and if you
    /// may see the content of the object.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<FieldStatus>,
    /// The full id of the commit that the operator pushed. With NotWritten, it has the part that could be written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// True once the object's applier has applied that commit or a later one. For the output of a HelmRelease, only
    /// with spec.keepLive.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deployed: Option<bool>,
    /// Until when spec.keepLive keeps the edit live at least, unless Git changes its fields or its commit is deployed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_until: Option<String>,
    /// True while a field has lost its edited value in the cluster, whether or not Git gets the edit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reverted: Option<bool>,
    /// True if the edit was reverted before it reached Git, or its object is not watched.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost: Option<bool>,
    /// The lines that an edit has changed, once it is no longer pending, if you may see the content of the object. Never for a sensitive
    /// object or a withheld credential.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub diff: String,
    /// For an edit of a chart's output, the file in which the commit changes the Helm values.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub values_file: Option<String>,
    /// The objects in its namespace that those values change too, as KIND/NAME, if you may see the content of the
    /// object. One that they add is followed by (new). Only with capture: Edits.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub side_effects: Vec<String>,
    /// The ImagePolicy, as NAMESPACE/NAME, from which Flux's image automation will set the committed line again, if you may
    /// see the content of the object. Only with capture: Edits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_policy: Option<String>,
    /// The pull request that has the commit, once the Git host has confirmed that.
    #[serde(rename = "pullRequestURL", skip_serializing_if = "Option::is_none")]
    pub pull_request_url: Option<String>,
    /// The machine-readable reason why it is not written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The exact problem, such as helm-release-failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub issue: Option<String>,
    /// A human-readable explanation of why it is not written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// How to get it written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// True if fields are left out because you may not see the content of the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content_hidden: Option<bool>,
}

/// What has become of one field of an edit. The keys mean the same as those of the whole edit.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FieldStatus {
    /// The path of the field, in which a name that may be secret is masked. Empty for a created or deleted object.
    pub field: String,
    /// How far it has come on its way through Git.
    pub state: State,
    /// Where it is now. PartlyCommitted only if it has parts, as a new object has.
    #[schemars(with = "String")]
    pub result: EditResult,
    /// The full id of the commit that has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// True once the object's applier has applied that commit or a later one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deployed: Option<bool>,
    /// True if its applier has put an old value back, whether or not Git gets the field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reverted: Option<bool>,
    /// True if it was reverted before it reached Git, or its object is not watched.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost: Option<bool>,
    /// The machine-readable reason why it waits or is not written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The exact problem, such as helm-release-failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub issue: Option<String>,
    /// A human-readable explanation of that reason.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// How to get it written.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum State {
    Pending,
    Pushed,
    Proposed,
    Withdrawn,
    Unchanged,
    #[default]
    NotWritten,
}

/// The values of [`Status::result`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EditResult {
    Waits,
    WaitsForReview,
    Committed,
    NotDeployed,
    Deployed,
    Reverted,
    Undone,
    Replaced,
    NotCommitted,
    PartlyCommitted,
}

impl FieldValues {
    /// Returns the old and the new value.
    pub fn parsed(&self) -> [Option<Value>; 2] {
        [&self.old, &self.new].map(|text| serde_json::from_str(text.as_ref()?).ok())
    }

    /// Returns whether a list has the same items as before.
    pub fn is_reorder(&self) -> bool {
        let [Some(Value::Array(old)), Some(Value::Array(new))] = self.parsed() else {
            return false;
        };
        let is_item = |item: &Value| item.is_object() && new.contains(item);
        old.len() == new.len() && old.iter().all(is_item)
    }
}
