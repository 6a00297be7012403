//! The settings in `spec.keepLive`, and the holds in the status.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::duration::GoDuration;
use crate::schema;

/// How an edit is kept live until its applier has the commit.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct KeepLive {
    /// How long the edits of an object are kept live, from the first write that would have reverted one. 0s keeps
    /// nothing, and only requests the fetch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = KeepLive::DEFAULT_TIMEOUT, "x-kubernetes-validations" = [schema::at_most("24h")]))]
    pub timeout: Option<GoDuration>,
}

impl KeepLive {
    pub const DEFAULT_TIMEOUT: &str = "2m";

    /// Returns the timeout in milliseconds.
    pub fn timeout_millis(&self) -> u64 {
        let default = || GoDuration::new(Self::DEFAULT_TIMEOUT).ok();
        let timeout = self.timeout.clone().or_else(default);
        timeout.map_or(0, |timeout| timeout.millis())
    }
}

/// An applier with objects whose edits are kept live.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Hold {
    /// The Kustomization, HelmRelease or Application.
    pub applier: String,
    /// The object whose protection ends first, as RESOURCE.GROUP NAMESPACE/NAME.
    pub object: String,
    /// When that protection ends at the latest. Absent until a write would have reverted the edit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<crate::schema::Timestamp>")]
    pub deadline: Option<Time>,
    /// Whether the deadline has passed. The applier then writes the object once unhindered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expired: Option<bool>,
}
