//! WatchRule: which namespaced resources reach a GitTarget.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, LabelSelector};
use kube::CustomResource;
use kube::core::Rule;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use crate::columns::Column;
use crate::conditions::ConditionType;
use crate::references::{LocalReference, label_selector};
use crate::schema;

/// The printer columns of `kubectl get`.
pub(crate) const COLUMNS: &[Column] = &[
    Column::text("Target", ".spec.gitTargetRef.name"),
    Column::READY,
    Column::REASON,
    Column::text("Streams", ".status.streams.summary"),
    Column::AGE,
    Column::status("GitTargetReady", ConditionType::GitTargetReady).wide(),
    Column::status("StreamsRunning", ConditionType::StreamsRunning).wide(),
    Column::status("SourceAuthorized", ConditionType::SourceNamespaceAuthorized).wide(),
    Column::MESSAGE,
];

/// Desired state of a WatchRule.
#[derive(CustomResource, Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "configbutler.ai",
    version = "v1alpha3",
    kind = "WatchRule",
    plural = "watchrules",
    namespaced,
    status = "WatchRuleStatus",
    derive = "PartialEq",
    doc = "WatchRule selects namespaced resources of a source cluster and writes them to a GitTarget."
)]
#[serde(rename_all = "camelCase")]
pub struct WatchRuleSpec {
    /// The GitTarget in this namespace that these rules feed.
    pub git_target_ref: LocalReference,
    /// Resources to watch. An object is mirrored if any rule selects it.
    #[schemars(length(min = 1, max = 64))]
    pub rules: Vec<ResourceRule>,
}

/// One selection of namespaced resources.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ResourceRule {
    /// Plural names of the resources, such as configmaps, or * for all. Subresources cannot be watched.
    #[schemars(schema_with = "resources")]
    pub resources: Vec<String>,
    /// API groups; "" is the core group and * is every group. If omitted, the group is inferred from the resource
    /// name, and an ambiguous name selects nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), inner(length(max = 253)))]
    pub api_groups: Option<Vec<String>>,
    /// API versions; * is every served version. Defaults to the preferred version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), inner(length(max = 63)))]
    pub api_versions: Option<Vec<String>>,
    /// The source namespace to watch, or * for all that the credential can read. Defaults to this rule's namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 63),
        extend("x-kubernetes-validations" = [
            Rule::new("self == '*' || self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')")
                .message("not a namespace name: lower-case letters, digits and inner dashes, or * alone"),
        ])
    )]
    pub source_namespace: Option<String>,
    /// Label selector for the objects to mirror. If omitted, all objects are selected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "label_selector")]
    pub object_selector: Option<LabelSelector>,
}

/// Describes a list of plural resource names.
pub(crate) fn resources(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        "minItems": 1,
        "maxItems": 64,
        "items": {
            "type": "string",
            "minLength": 1,
            "maxLength": 63,
            "x-kubernetes-validations": [
                Rule::new("!self.contains('/')")
                    .message("subresources cannot be watched: name the resource itself"),
            ],
        },
    })
}

/// Observed state of a WatchRule or a ClusterWatchRule.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WatchRuleStatus {
    /// Current conditions of the object.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The metadata.generation that this status reflects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// This rule's watches, counted by state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub streams: Option<RuleStreams>,
    /// The last handled value of the annotation reconcile.configbutler.ai/requestedAt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
}

/// The watches of a rule, counted by state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RuleStreams {
    /// Number of watches.
    #[schemars(range(min = 0))]
    pub total: i32,
    /// Watches that have finished their initial replay.
    #[schemars(range(min = 0))]
    pub ready: i32,
    /// Watches that are replaying existing objects.
    #[schemars(range(min = 0))]
    pub replaying: i32,
    /// Watches that cannot run.
    #[schemars(range(min = 0))]
    pub blocked: i32,
    /// READY/TOTAL, for kubectl get.
    pub summary: String,
    /// Names of up to five watches that are not ready.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 5))]
    pub pending_sample: Vec<String>,
}
