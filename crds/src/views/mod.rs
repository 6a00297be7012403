//! The wire types of the views that both the operator and the plugin use. Their comments are what `kubectl explain`
//! prints.

pub mod change;
pub mod overrides;
pub mod placement;
pub mod refusal;

use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub type GitChange = View<change::Spec, change::Status>;
pub type GitOverride = View<overrides::Spec, overrides::Status>;
pub type PlacementPreview = View<Subject, placement::PlacementStatus>;
pub type RefusalExplanation = View<refusal::Spec, refusal::Status>;

/// A view, as a client reads it.
#[derive(Debug, Clone, Deserialize)]
pub struct View<Spec, Status> {
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}

/// The target and object that the view describes.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Subject {
    /// The name of the GitTarget.
    pub git_target: String,
    /// The object in the source cluster; absent for a refusal of the whole folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub object: Option<ObjectRef>,
}

/// An object in the source cluster.
#[derive(
    Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub struct ObjectRef {
    /// Its API group and version, such as apps/v1; empty if the cluster no longer serves the type.
    pub api_version: String,
    /// Its kind, such as Deployment.
    pub kind: String,
    /// Its namespace; absent if it is cluster-scoped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Its name.
    pub name: String,
}

impl ObjectRef {
    /// Returns an empty namespace for a cluster-scoped object.
    pub fn namespace(&self) -> &str {
        self.namespace.as_deref().unwrap_or_default()
    }

    /// Returns its name as kubectl takes it.
    pub fn operand(&self) -> String {
        format!("{}/{}", self.kind.to_lowercase(), self.name)
    }
}

impl fmt::Display for ObjectRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, name, .. } = self;
        match self.namespace() {
            "" => write!(f, "{kind} {name}"),
            namespace => write!(f, "{kind} {namespace}/{name}"),
        }
    }
}
