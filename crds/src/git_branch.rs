//! GitBranch: the claim on one branch of a repository, shared by the GitTargets that write to it.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::CustomResource;
use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::columns::Column;
use crate::conditions::ConditionType;
use crate::grants::BranchWriterGrant;
use crate::references::NamespacedReference;
use crate::schema;
use crate::words::words;

/// The printer columns of `kubectl get`.
pub(crate) const COLUMNS: &[Column] = &[
    Column::text("Provider", ".spec.gitProviderRef.name"),
    Column::text("ProviderNamespace", ".spec.gitProviderRef.namespace"),
    Column::text("Branch", ".spec.branch"),
    Column::text("Commit", ".status.remote.commit"),
    Column::READY,
    Column::status("Journal", ConditionType::JournalWritten),
    Column::REASON.wide(),
    Column::text("Repository", ".status.repository").wide(),
    Column::number("Targets", ".status.gitTargetCount").wide(),
    Column::age("Verified", ".status.remote.lastVerifiedAt").wide(),
    Column::MESSAGE,
    Column::text("PullRequest", ".status.pullRequest.url"),
];

/// The longest title of a pull request. It leaves room for a draft's prefix within the hosts' 255 characters.
pub const MAX_TITLE_LENGTH: usize = 240;

/// The one change of the branches that keeps the unpushed edits: they are proposed to the branch that they were meant for.
const STARTS_PULL_REQUESTS: &str = "!has(oldSelf.pullRequest) && has(self.pullRequest) && has(self.parentBranch) && self.parentBranch == oldSelf.branch";

/// Desired state of a GitBranch.
#[derive(CustomResource, Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "configbutler.ai",
    version = "v1alpha3",
    kind = "GitBranch",
    plural = "gitbranches",
    namespaced,
    status = "GitBranchStatus",
    derive = "PartialEq",
    doc = "GitBranch claims one branch of a GitProvider's repository for the GitTargets that write to it."
)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    Rule::new(format!("self.branch == oldSelf.branch || ({STARTS_PULL_REQUESTS})"))
        .message("branch is immutable: delete this object and create a new one")
        .field_path(".branch"),
    Rule::new(format!("has(self.parentBranch) == has(oldSelf.parentBranch) && (!has(self.parentBranch) || self.parentBranch == oldSelf.parentBranch) || ({STARTS_PULL_REQUESTS})"))
        .message("parentBranch is immutable, adding or removing it included: delete this object and create a new one")
        .field_path(".parentBranch"),
    Rule::new("!has(self.pullRequest) || !has(self.parentBranch) || self.parentBranch != self.branch")
        .message("a pull request needs a branch other than parentBranch")
        .field_path(".pullRequest"),
]))]
pub struct GitBranchSpec {
    /// The GitProvider with the repository and credential. Its allowedGitBranches must allow this namespace and
    /// branch.
    #[schemars(extend("x-kubernetes-validations" = [schema::immutable("gitProviderRef")]))]
    pub git_provider_ref: NamespacedReference,
    /// The branch to write, without refs/heads/. Only one GitBranch can own a branch of a repository. It can
    /// change only together with a new pullRequest whose parentBranch is the old value.
    #[schemars(
        length(min = 1, max = 244),
        extend("x-kubernetes-validations" = [branch_name()])
    )]
    pub branch: String,
    /// The branch to start from if the branch does not exist yet, and the base of its pull requests. It is never
    /// written. Defaults to the remote's default branch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 244), extend("x-kubernetes-validations" = [branch_name()]))]
    pub parent_branch: Option<String>,
    /// Grants that allow GitTargets to write to this branch. By default, those in this namespace are allowed. An
    /// empty list allows nobody.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 64),
        extend(
            "x-kubernetes-list-type" = "atomic",
            "default" = json!([{"consumerNamespaces": {"from": "Same"}}])
        )
    )]
    pub allowed_git_targets: Option<Vec<BranchWriterGrant>>,
    /// Proposes the commits of the branch to its parent in pull requests; {} is enough. The GitProvider must have
    /// spec.pullRequests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_request: Option<PullRequestSettings>,
}

/// The settings of new pull requests.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PullRequestSettings {
    /// The title of new pull requests. By default the title names the change, and follows later edits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = MAX_TITLE_LENGTH),
        extend("x-kubernetes-validations" = [
            Rule::new(r"self.matches('[^\\p{Z}]') && !self.matches('[\\p{Cc}\\p{Zl}\\p{Zp}]')")
                .message("title must be one line of text"),
        ])
    )]
    pub title: Option<String>,
    /// Opens new pull requests as drafts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = false))]
    pub draft: Option<bool>,
    /// Who is asked to review a new pull request: usernames, or ORGANIZATION/TEAM on GitHub and Gitea. Azure DevOps
    /// and Bitbucket Cloud take IDs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), inner(length(min = 1, max = 255)), extend("x-kubernetes-list-type" = "atomic"))]
    pub reviewers: Option<Vec<String>>,
}

/// Adds Git's rules for branch names, so that an invalid name is rejected at admission with a clear message.
fn branch_name() -> Rule {
    Rule::new(
        concat!(
            "self != '@' && self != 'HEAD' && !self.startsWith('-') && !self.endsWith('.') && ",
            r"!self.matches('[\\x00-\\x20\\x7f~^:?*\\[\\\\]|\\.\\.|@\\{|//|^/|/$|(^|/)\\.|\\.lock(/|$)')",
        ),
    )
    .message("not a name that Git accepts for a branch")
}

/// Observed state of a GitBranch.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GitBranchStatus {
    /// Current conditions of the object.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The metadata.generation that this status reflects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The normalized repository URL, used to detect conflicting GitBranches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// The last verified state of the branch on the remote.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remote: Option<Remote>,
    /// Number of GitTargets, in any namespace, that refer to this GitBranch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0))]
    pub git_target_count: Option<i32>,
    /// Whether the branch is only read, for previews: the credential cannot push, and every GitTarget is suspended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_only: Option<bool>,
    /// When a GitReceiver last received a push notification for this branch, or for the base of its pull requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<crate::schema::Timestamp>")]
    pub last_push_notice_at: Option<Time>,
    /// The last handled value of the annotation reconcile.configbutler.ai/requestedAt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
    /// The open pull request, or else the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_request: Option<PullRequest>,
    /// The state of the branch that the operator needs after a restart. Set only with spec.pullRequest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pull_request_branch: Option<PullRequestBranch>,
}

/// A pull request from the branch to its parent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PullRequest {
    /// Its number at the Git host.
    pub number: i64,
    /// Its web page.
    pub url: String,
    /// Open, Merged, or Closed without a merge.
    pub state: PullRequestState,
}

words! {
    /// The state of a pull request.
    pub enum PullRequestState {
        /// It awaits review.
        Open = "Open",
        /// It was merged, by any method.
        Merged = "Merged",
        /// It was closed without a merge.
        Closed = "Closed",
    }
}

/// The state of a branch that neither the host nor the refs record.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PullRequestBranch {
    /// Whether the operator created the branch, and so may delete it.
    pub created: bool,
    /// Whether somebody rewrote the operator's branch, and the host has yet to confirm that the pull request continues.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rewritten: Option<bool>,
    /// The last decisions of reviewers, newest first, as two commits `PROPOSED..DECIDED`. A resync of a shared folder does not propose again what only the first has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overruled: Vec<String>,
    /// The last known tip. It outlasts the branch until its commits are known to be merged or closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
}

/// The state of a branch on the remote.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Remote {
    /// The tip of the branch. Empty if the branch does not exist on the remote.
    pub commit: String,
    /// When the tip was last verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<crate::schema::Timestamp>")]
    pub last_verified_at: Option<Time>,
    /// How the tip was verified: by a successful Push, or by reading the remote (Fetch).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verified_by: Option<VerifiedBy>,
    /// The branch to start from. Set only while the branch does not exist on the remote.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<Parent>,
}

words! {
    /// How the tip of a branch was verified.
    pub enum VerifiedBy {
        /// The server accepted a ref update of ours.
        Push = "Push",
        /// The remote's refs were read.
        Fetch = "Fetch",
    }
}

/// What a branch that does not exist yet would be created from.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Parent {
    /// Found if the parent exists, Missing if it does not, or Unborn if the repository is empty.
    pub state: ParentState,
    /// The parent branch: the configured one, or the remote's default branch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    /// The commit that the first commit would build on; only when Found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
}

words! {
    /// Whether a parent branch can be built on.
    pub enum ParentState {
        /// It is on the remote.
        Found = "Found",
        /// It is not on the remote.
        Missing = "Missing",
        /// The repository has no refs at all.
        Unborn = "Unborn",
    }
}
