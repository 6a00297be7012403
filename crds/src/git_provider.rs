//! GitProvider: a Git repository, its credential, and who may claim its branches.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::CustomResource;
use kube::core::Rule;
use schemars::{JsonSchema, Schema};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::columns::Column;
use crate::grants::GitBranchGrant;
use crate::references::{KnownHostsReference, SecretReference};
use crate::schema;
use crate::words::words;

/// The printer columns of `kubectl get`.
pub(crate) const COLUMNS: &[Column] = &[
    Column::text("URL", ".spec.url"),
    Column::READY,
    Column::REASON,
    Column::AGE,
    Column::age("Verified", ".status.lastVerifiedAt").wide(),
    Column::MESSAGE,
];

/// Desired state of a GitProvider.
#[derive(CustomResource, Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "configbutler.ai",
    version = "v1alpha3",
    kind = "GitProvider",
    plural = "gitproviders",
    namespaced,
    status = "GitProviderStatus",
    derive = "PartialEq",
    doc = "GitProvider defines a Git repository, its credential, and who may claim its branches."
)]
#[serde(rename_all = "camelCase")]
pub struct GitProviderSpec {
    /// URL of the repository, over SSH or HTTPS.
    #[schemars(
        length(min = 1, max = 2048),
        extend("x-kubernetes-validations" = [schema::immutable("url")])
    )]
    pub url: String,
    /// Grants that allow GitBranches to claim branches with this credential. If omitted or empty, nobody is
    /// allowed, not even this namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), extend("x-kubernetes-list-type" = "atomic"))]
    pub allowed_git_branches: Option<Vec<GitBranchGrant>>,
    /// Secret in this namespace with a credential that can push to the repository. If omitted, access is anonymous.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretReference>,
    /// ConfigMap or Secret in this namespace with SSH host keys. Host keys in the credential Secret take
    /// precedence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub known_hosts_ref: Option<KnownHostsReference>,
    /// Committer identity and commit signing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<CommitIdentity>,
    /// Lets GitBranches with spec.pullRequest use the API of the Git host. They report any problem with these
    /// settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_requests: Option<PullRequests>,
}

/// Access to the pull request API of a Git host.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [api_url_without_user()]))]
pub struct PullRequests {
    /// The kind of Git host; Gitea also stands for Forgejo. It is detected for their public services.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<GitHost>,
    /// The base URL of the API. By default it is derived from spec.url.
    #[serde(default, rename = "apiURL", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2048))]
    pub api_url: Option<String>,
    /// Secret in this namespace with a credential for the API. Defaults to spec.secretRef; required if that has an
    /// SSH key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretReference>,
    /// Labels to add to new pull requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), inner(length(min = 1, max = 255)), extend("x-kubernetes-list-type" = "atomic"))]
    pub labels: Option<Vec<String>>,
}

/// The rule belongs to the parent: on the field itself, the error would quote the password.
fn api_url_without_user() -> Rule {
    Rule::new("!has(self.apiURL) || !self.apiURL.matches('^[^/]*//[^/]*@')")
        .message("must not contain a user or password: use spec.pullRequests.secretRef")
        .field_path(".apiURL")
}

words! {
    /// A kind of Git host with a pull request API.
    pub enum GitHost {
        /// GitHub, including GitHub Enterprise.
        GitHub = "GitHub",
        /// GitLab.
        GitLab = "GitLab",
        /// Gitea or Forgejo.
        Gitea = "Gitea",
        /// Azure DevOps.
        AzureDevOps = "AzureDevOps",
        /// Bitbucket Cloud.
        BitbucketCloud = "BitbucketCloud",
    }
}

/// Committer identity and commit signing.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = forbid_message)]
pub struct CommitIdentity {
    /// The Git committer of every commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committer: Option<Committer>,
    /// Signs commits with an SSH key. If omitted, commits are not signed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing: Option<Signing>,
}

fn forbid_message(schema: &mut Schema) {
    schema::forbid(
        schema,
        "message",
        json!({
            "type": "object",
            "description": "Always refused: set spec.commit.message of the GitTarget instead.",
            "x-kubernetes-preserve-unknown-fields": true,
        }),
        Rule::new("!has(self.message)")
            .message("commit messages are configured per folder: use spec.commit.message of the GitTarget")
            .field_path(".message"),
    );
}

/// The Git committer of every commit.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Committer {
    /// Name of the committer. Defaults to GitOps Reverser.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub name: Option<String>,
    /// Email address of the committer. Defaults to noreply@configbutler.ai.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub email: Option<String>,
}

/// Commit signing settings.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Signing {
    /// Secret in this namespace with the private key in signing.key and, if it is encrypted, its passphrase in
    /// passphrase.
    pub secret_ref: SecretReference,
    /// Creates the Secret with a new key when it does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = false))]
    pub generate_when_missing: Option<bool>,
}

/// Observed state of a GitProvider.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GitProviderStatus {
    /// Current conditions of the object.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The metadata.generation that this status reflects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Time of the last successful connection to the repository. A failed check does not change it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<crate::schema::Timestamp>")]
    pub last_verified_at: Option<Time>,
    /// Public signing key, to register with the Git host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signing_public_key: Option<String>,
    /// With generateWhenMissing, the public halves of the signing keys that the Secret is expected to have.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub known_keys: Vec<String>,
    /// The last handled value of the annotation reconcile.configbutler.ai/requestedAt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
}
