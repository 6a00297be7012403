//! `GitOverride`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Spec {
    /// The name of the GitTarget.
    pub git_target: String,
    /// The namespace of the GitTarget, if this is a copy in the namespace of the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub git_target_namespace: Option<String>,
    /// The object, or the Helm release.
    pub object: Owner,
    /// The Argo CD Application of a Helm release, as the tracking id of its objects names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application: Option<String>,
    /// The path of the field, or of the Helm value.
    pub field: String,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Owner {
    /// Its kind, or release. Empty, like the name, if only the override's text is left of it.
    pub kind: String,
    /// Its namespace; absent if it has none, or that is not known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Its name.
    pub name: String,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    /// Needed, Redundant (Git has the same value without it), Superseded (it hides a release), Stale (it hides another
    /// change), Orphaned (its object or list item is gone), Moved (its list item has another index), Lapsed (it names an
    /// earlier tag), Dropped (a cleanup has removed it, and nothing has replaced its fix) or Unknown.
    pub state: String,
    /// True if it keeps a later commit from being deployed, or if its applier fails.
    pub blocking: bool,
    /// The file, from the root of the repository.
    pub file: String,
    /// The line of its comment.
    pub line: u32,
    /// What a Needed, Stale or Superseded override hides, if that is a version, a replica count or a resource quantity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hidden: Option<Hidden>,
    /// What has become of it.
    pub message: String,
    /// What to do.
    pub remedy: String,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Hidden {
    /// The value that it hid when it was written, as its comment spells it. Empty if it hid several.
    pub recorded: String,
    /// The value that Git has without it, as JSON.
    pub current: String,
    /// Its own value, as JSON. Empty if it removes the field.
    #[serde(default)]
    pub own: String,
}
