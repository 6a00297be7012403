//! GitReceiver: the endpoint that a Git host notifies of a push.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::columns::Column;
use crate::references::LocalReference;
use crate::schema;
use crate::words::words;

/// The printer columns of `kubectl get`.
pub(crate) const COLUMNS: &[Column] = &[
    Column::text("Type", ".spec.type"),
    Column::READY,
    Column::REASON,
    Column::age("Rejected", ".status.lastRejectedDelivery.time"),
    Column::AGE,
    Column::text("Path", ".status.webhookPath").wide(),
    Column::MESSAGE,
];

/// Desired state of a GitReceiver.
#[derive(CustomResource, Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "configbutler.ai",
    version = "v1alpha3",
    kind = "GitReceiver",
    plural = "gitreceivers",
    namespaced,
    status = "GitReceiverStatus",
    derive = "PartialEq",
    doc = "GitReceiver defines a webhook that a Git host calls after a push."
)]
#[serde(rename_all = "camelCase")]
pub struct GitReceiverSpec {
    /// The Git host's payload and signature format. Use generic-hmac for your own relay.
    #[serde(rename = "type")]
    pub type_: ReceiverType,
    /// Secret in this namespace with the webhook secret in the key token. The webhook path is derived from it.
    pub secret_ref: LocalReference,
}

words! {
    /// Supported webhook formats.
    pub enum ReceiverType {
        /// GitHub.
        GitHub = "github",
        /// GitLab.
        GitLab = "gitlab",
        /// Gitea and Forgejo.
        Gitea = "gitea",
        /// Bitbucket Cloud.
        BitbucketCloud = "bitbucket-cloud",
        /// Bitbucket Data Center.
        BitbucketDataCenter = "bitbucket-data-center",
        /// Azure DevOps, with the token as the password of basic authentication.
        AzureDevOps = "azure-devops",
        /// A relay that signs the body with an HMAC.
        GenericHmac = "generic-hmac",
    }
}

/// Observed state of a GitReceiver.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GitReceiverStatus {
    /// Current conditions of the object.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The metadata.generation that this status reflects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// URL path of the webhook. Empty while there is no token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhook_path: Option<String>,
    /// The most recent rejected delivery, updated at most once a minute. It stays after later deliveries succeed, and does not affect Ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_rejected_delivery: Option<RejectedDelivery>,
    /// The last handled value of the annotation reconcile.configbutler.ai/requestedAt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
}

/// A delivery to the webhook path that was rejected.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RejectedDelivery {
    /// When it was rejected.
    #[schemars(with = "crate::schema::Timestamp")]
    pub time: Time,
    /// Why it was rejected.
    pub reason: RejectionReason,
    /// The cause and what to do about it. It never quotes the delivery.
    pub message: String,
}

words! {
    /// Why a delivery was rejected.
    pub enum RejectionReason {
        /// The signature or token is missing or wrong.
        InvalidSignature = "InvalidSignature",
        /// The path belongs to an earlier token.
        StalePath = "StalePath",
        /// The Secret could not be read.
        TokenUnavailable = "TokenUnavailable",
        /// The signature is right, but the body is no push event of this type.
        MalformedPayload = "MalformedPayload",
        /// The body is larger than 25 MiB.
        TooLarge = "TooLarge",
        /// The body was cut off or came too slowly.
        Incomplete = "Incomplete",
        /// Too many deliveries were in progress.
        Overloaded = "Overloaded",
    }
}
