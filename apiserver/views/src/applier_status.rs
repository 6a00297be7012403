//! The apply state of an applier claim, as part of a `BranchStatus`.

use model::ClaimKey;
use schemars::JsonSchema;
use serde::Serialize;
use status_store::ApplierView;

use crate::time::text;

/// The apply state of one FluxClaim or ArgoCDClaim.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Applier {
    /// FluxClaim or ArgoCDClaim.
    kind: &'static str,
    /// The claim, as namespace/name.
    claim: String,
    /// Whether the claim holds its applier.
    in_control: bool,
    /// Idle, Flushing, Preparing, Applying, Classifying or Released.
    phase: &'static str,
    /// The reasons that no apply has answered yet: Repair, ForeignCommit, Refusal or CatchUp.
    due: Vec<&'static str>,
    /// Since when those reasons have been waiting.
    #[serde(skip_serializing_if = "Option::is_none")]
    due_since: Option<String>,
    /// What keeps a due apply from starting.
    #[serde(skip_serializing_if = "Option::is_none")]
    held_by: Option<String>,
    /// Why the last attempt failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    /// When the next attempt is made.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_retry_at: Option<String>,
    /// The commit of the last apply, if it succeeded.
    #[serde(skip_serializing_if = "Option::is_none")]
    applied_commit: Option<String>,
    /// The last commit that the cluster is known to have matched.
    #[serde(skip_serializing_if = "Option::is_none")]
    base_commit: Option<String>,
}

impl Applier {
    pub(crate) fn of(claim: &ClaimKey, view: &ApplierView) -> Self {
        Self {
            kind: claim.kind.claim_kind(),
            claim: format!("{}/{}", claim.namespace, claim.name),
            in_control: view.in_control,
            phase: view.phase.as_str(),
            due: view.due.iter().map(|reason| reason.as_str()).collect(),
            due_since: view.due_since.map(text),
            held_by: view.held_by.clone(),
            message: view.failure.as_ref().map(|failure| failure.message.clone()),
            next_retry_at: view.failure.as_ref().map(|failure| text(failure.retry_at)),
            applied_commit: view.applied.as_ref().map(ToString::to_string),
            base_commit: view.base_commit.as_ref().map(ToString::to_string),
        }
    }
}
