//! KubeProvider: a cluster to mirror, its credential, and who may use it.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::CustomResource;
use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::columns::Column;
use crate::conditions::ConditionType;
use crate::grants::{ApplierGrant, SourceGrant};
use crate::schema;
use crate::words::words;

/// The printer columns of `kubectl get`.
pub(crate) const COLUMNS: &[Column] = &[
    Column::READY,
    Column::REASON,
    Column::status("FactsReceived", ConditionType::AuditFactsReceived),
    Column::AGE,
    Column::text("Route", ".status.auditRoute").wide(),
    Column::reason("Saves", ConditionType::CommitRequestsServed).wide(),
    Column::status("Validated", ConditionType::Validated).wide(),
    Column::MESSAGE,
];

/// Desired state of a KubeProvider.
#[derive(CustomResource, Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "configbutler.ai",
    version = "v1alpha3",
    kind = "KubeProvider",
    plural = "kubeproviders",
    namespaced,
    status = "KubeProviderStatus",
    derive = "PartialEq",
    doc = "KubeProvider defines a cluster to mirror, its credential, and who may use it."
)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    Rule::new("has(self.secretRef) != has(self.inCluster)")
        .message("set exactly one of secretRef and inCluster"),
    schema::immutable_optional("secretRef"),
    schema::immutable_optional("inCluster"),
    Rule::new("!has(self.client) || !has(self.inCluster)")
        .message("client cannot be set together with inCluster: the operator's own client is shared")
        .field_path(".client"),
    Rule::new("!has(self.inCluster) || !has(self.commitRequests) || self.commitRequests == 'Ignore'")
        .message("an inCluster provider takes only Ignore: the requests of the operator's own cluster are always served")
        .field_path(".commitRequests"),
]))]
pub struct KubeProviderSpec {
    /// Secret in this namespace with a kubeconfig for the cluster. Set either this or inCluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<KubeConfigReference>,
    /// Uses the operator's own ServiceAccount in its own cluster. The provider must be listed in
    /// --in-cluster-kube-providers. Set either this or secretRef.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_cluster: Option<InCluster>,
    /// Grants that allow GitTargets to mirror through this provider. By default, GitTargets in this namespace may
    /// mirror the source namespace of the same name. An empty list allows nobody.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 64),
        extend(
            "x-kubernetes-list-type" = "atomic",
            "default" = json!([{
                "consumerNamespaces": {"from": "Same"},
                "sourceNamespaces": ["{consumer.namespace}"],
            }])
        )
    )]
    pub allowed_git_targets: Option<Vec<SourceGrant>>,
    /// Grants that allow FluxClaims and ArgoCDClaims to control an applier through this provider. By default,
    /// claims in this namespace may control appliers in the namespace of the same name. An empty list allows
    /// nobody. The same grants apply to GitTargets with keepLive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 64),
        extend(
            "x-kubernetes-list-type" = "atomic",
            "default" = json!([{
                "applierNamespaces": ["{consumer.namespace}"],
                "consumerNamespaces": {"from": "Same"},
            }])
        )
    )]
    pub allowed_applier_claims: Option<Vec<ApplierGrant>>,
    /// Client rate limits for this cluster. Not allowed with inCluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<ClientLimits>,
    /// Author attribution settings for this cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attribution: Option<Attribution>,
    /// Whether CommitRequests created in this cluster are served, and whether finished ones are deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Ignore"))]
    pub commit_requests: Option<ServeCommitRequests>,
}

/// Reference to a kubeconfig in a Secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct KubeConfigReference {
    /// Name of the Secret, in this object's own namespace.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Key in the Secret. Defaults to value, then value.yaml.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub key: Option<String>,
}

/// Selects the operator's own identity. It has no settings.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct InCluster {}

/// Client rate limits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClientLimits {
    /// Sustained requests per second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1), extend("default" = 20))]
    pub qps: Option<i32>,
    /// Maximum burst of requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1), extend("default" = 30))]
    pub burst: Option<i32>,
}

/// Author attribution settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Attribution {
    /// The route on which this cluster's audit events arrive. A route belongs to one namespace. Defaults to
    /// NAMESPACE.NAME of this object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 253),
        extend("x-kubernetes-validations" = [
            Rule::new(r"self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')")
                .message("an audit route is lower-case labels joined by dots, as in a DNS name"),
        ])
    )]
    pub audit_route: Option<String>,
}

words! {
    /// Handling of the CommitRequests in a source cluster.
    pub enum ServeCommitRequests {
        /// They are ignored.
        Ignore = "Ignore",
        /// They are served and kept.
        Reconcile = "Reconcile",
        /// They are served, and finished ones are deleted when they expire.
        ReconcileAndDeleteFinished = "ReconcileAndDeleteFinished",
    }
}

/// Observed state of a KubeProvider.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct KubeProviderStatus {
    /// Current conditions of the object.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The metadata.generation that this status reflects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The audit route in use, which AuditFactsReceived refers to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audit_route: Option<String>,
    /// Where this cluster's CommitRequests are watched. Absent while they are ignored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit_requests: Option<CommitRequestsServing>,
    /// The last handled value of the annotation reconcile.configbutler.ai/requestedAt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
}

/// Where the CommitRequests of a source cluster are watched.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CommitRequestsServing {
    /// The watched namespaces; * is a single cluster-wide watch.
    #[serde(default)]
    pub namespaces: Vec<String>,
}
