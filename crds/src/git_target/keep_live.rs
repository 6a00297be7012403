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
    /// The longest delay of an applier's run, from its first denial. 0s delays nothing, and only requests the fetch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = KeepLive::DEFAULT_TIMEOUT, "x-kubernetes-validations" = [schema::at_most("1h")]))]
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

/// An applier whose runs wait for a commit.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Hold {
    /// The Kustomization, HelmRelease or Application.
    pub applier: String,
    /// The first edited object that it would revert, as RESOURCE.GROUP NAMESPACE/NAME.
    pub object: String,
    /// When the hold ends at the latest. Absent until a run is denied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<crate::schema::Timestamp>")]
    pub deadline: Option<Time>,
    /// Whether the deadline has passed. The applier then runs, and is not held for another timeout.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expired: Option<bool>,
}
