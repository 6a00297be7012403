//! CommitRequest: commits its author's pending changes on demand.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::CustomResource;
use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::columns::Column;
use crate::conditions::ConditionType;
use crate::duration::GoDuration;
use crate::references::NamespacedReference;
use crate::schema;
use crate::words::words;

/// The printer columns of `kubectl get`.
pub(crate) const COLUMNS: &[Column] = &[
    Column::READY,
    Column::REASON,
    Column::text("Author", ".status.author"),
    Column::text("Commit", ".status.commit"),
    Column::status("Pushed", ConditionType::Pushed).wide(),
    Column::status("Applied", ConditionType::Applied).wide(),
    Column::MESSAGE,
    Column::text("PullRequest", ".status.pullRequestURL"),
];

/// Desired state of a CommitRequest.
#[derive(CustomResource, Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "configbutler.ai",
    version = "v1alpha3",
    kind = "CommitRequest",
    plural = "commitrequests",
    namespaced,
    status = "CommitRequestStatus",
    derive = "PartialEq",
    doc = "CommitRequest commits its author's pending changes to a GitTarget now, with its own message."
)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    Rule::new("self == oldSelf")
        .message("spec is immutable: create a new CommitRequest for each save"),
    Rule::new("!has(self.whenNothingToCommit) || self.whenNothingToCommit != 'CommitEmpty' || has(self.message)")
        .message("whenNothingToCommit: CommitEmpty needs a message to record")
        .field_path(".whenNothingToCommit"),
]))]
pub struct CommitRequestSpec {
    /// The GitTarget to commit to. In a source cluster, the namespace is required.
    pub git_target_ref: NamespacedReference,
    /// The commit message, used literally. If omitted, the target's templates apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(min = 1, max = 1024),
        extend("x-kubernetes-validations" = [
            Rule::new(r"!self.matches('[\\x00-\\x09\\x0b-\\x1f\\x7f]')")
                .message("message must not contain control characters except newline"),
            Rule::new(r"self.matches('[^\\s\\p{Z}\\x{85}]')")
                .message("message must contain more than whitespace"),
        ])
    )]
    pub message: Option<String>,
    /// Which commit window to attach to, and when to close it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window: Option<RequestWindow>,
    /// What to do if there is nothing to commit. CommitEmpty records the message in an empty commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "Resolve"))]
    pub when_nothing_to_commit: Option<WhenNothingToCommit>,
    /// What to do with the creator's edits of a Helm release that Flux has rolled back. If omitted, they wait. Retry
    /// commits them, also those that wait already, so that Flux tries the failed upgrade again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when_release_failed: Option<WhenReleaseFailed>,
    /// When to ask the applier of the GitTarget to apply the commit. AfterPush asks at once, and reports the result
    /// in the Applied condition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "AsDefinedOnClaim"))]
    pub catch_up: Option<CatchUp>,
}

/// Which window a request attaches to, and when that window closes.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    schema::idle_within_max(),
    schema::duration_rule(
        "self.attachTimeout",
        "!has(self.attachTimeout) || !has(self.attach) || self.attach != 'Next' || \
         duration(self.attachTimeout) > duration('0s')",
    )
    .message("attach: Next waits for a window that does not exist yet, so attachTimeout has to be positive")
    .field_path(".attachTimeout"),
]))]
pub struct RequestWindow {
    /// CurrentOrNext takes the author's open window, or else the next one. Next closes an open one first and
    /// takes the one after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "CurrentOrNext"))]
    pub attach: Option<Attach>,
    /// How long to wait for a window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "5s", "x-kubernetes-validations" = [schema::at_most("5m")]))]
    pub attach_timeout: Option<GoDuration>,
    /// Closes the window after this long without a change. If omitted, only maxDuration applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-kubernetes-validations" = [schema::at_most("5m")]))]
    pub idle_timeout: Option<GoDuration>,
    /// Closes the window this long after attaching, even if changes keep arriving.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("default" = "2s", "x-kubernetes-validations" = [schema::at_most("5m")]))]
    pub max_duration: Option<GoDuration>,
}

words! {
    /// Which window a request attaches to.
    pub enum Attach {
        /// The author's open window, or else the next one.
        CurrentOrNext = "CurrentOrNext",
        /// The next one.
        Next = "Next",
    }
}

words! {
    /// The action when there is nothing to commit.
    pub enum WhenNothingToCommit {
        /// The request ends without a commit.
        Resolve = "Resolve",
        /// The message is recorded in an empty commit.
        CommitEmpty = "CommitEmpty",
    }
}

words! {
    /// The action for edits of a Helm release that Flux has rolled back.
    pub enum WhenReleaseFailed {
        /// They wait until its values change in Git, or it succeeds.
        Wait = "Wait",
        /// They are committed.
        Retry = "Retry",
    }
}

words! {
    /// When the applier is asked to apply a save.
    pub enum CatchUp {
        /// When the claim says so.
        AsDefinedOnClaim = "AsDefinedOnClaim",
        /// Right after the push.
        AfterPush = "AfterPush",
    }
}

/// Observed state of a CommitRequest.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CommitRequestStatus {
    /// Current conditions of the object.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The metadata.generation that this status reflects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The user who created the request, according to its admission review or audit event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// The branch that the commit is on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    /// The commit that contains the saved changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The revision that the applier reports as applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_revision: Option<String>,
    /// The pull request that contains the commit, if the GitBranch has spec.pullRequest. It appears after Pushed.
    #[serde(
        default,
        rename = "pullRequestURL",
        skip_serializing_if = "Option::is_none"
    )]
    pub pull_request_url: Option<String>,
}
