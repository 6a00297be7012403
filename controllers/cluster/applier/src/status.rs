//! The fields of a claim's status that the dispatcher writes. The reconciler writes the others.

use applier_api::operation::commit_of;
use crds::applier_claim::{Leftover, Operation, OperationPhase};
use model::CommitId;
use serde::Deserialize;
use serde_json::{Value, json};
use writer::applier::RecordedState;

use crate::leftover::{leftover_for_status, leftover_from_status};

/// The dispatcher's part of a claim's status.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ApplyStatus {
    pub operation: Option<Operation>,
    pub repair_pending: Option<bool>,
    pub base_commit: Option<String>,
    pub leftovers: Option<Vec<Leftover>>,
    pub applied_inputs: Option<String>,
}

impl ApplyStatus {
    /// Returns the operation unless it is complete.
    pub fn in_flight(&self) -> Option<&Operation> {
        self.operation.as_ref().filter(|operation| {
            !matches!(
                operation.phase,
                OperationPhase::Succeeded | OperationPhase::Failed
            )
        })
    }

    /// Returns what a branch writer needs in order to continue after an earlier process.
    pub fn recorded(&self) -> RecordedState {
        let operation = self.operation.as_ref();
        let requested = operation.and_then(|operation| commit_of(operation.commit.as_ref()?));
        let reported =
            operation.and_then(|operation| commit_of(operation.applied_revision.as_ref()?));
        let has_succeeded =
            operation.is_some_and(|operation| operation.phase == OperationPhase::Succeeded);
        let mut attempted: Vec<CommitId> = requested.into_iter().chain(reported.clone()).collect();
        attempted.dedup();
        let leftovers = self.leftovers.iter().flatten();
        RecordedState {
            base_commit: self.base_commit.as_deref().and_then(commit_of),
            repair_pending: self.repair_pending.unwrap_or(false),
            applied: reported.filter(|_| has_succeeded),
            attempted,
            leftovers: leftovers.filter_map(leftover_from_status).collect(),
            ..RecordedState::default()
        }
    }

    /// Takes over what the branch writer publishes. Returns the leftovers that are new.
    pub(crate) fn absorb(&mut self, view: &status_store::ApplierView) -> Vec<Leftover> {
        self.repair_pending = Some(view.repair_pending);
        if let Some(commit) = &view.base_commit {
            self.base_commit = Some(commit.to_string());
        }
        let leftovers: Vec<Leftover> = view.leftovers.iter().map(leftover_for_status).collect();
        let known = self.leftovers.take().unwrap_or_default();
        let new = leftovers.iter().filter(|one| !known.contains(one));
        let new = new.cloned().collect();
        self.leftovers = Some(leftovers).filter(|leftovers| !leftovers.is_empty());
        new
    }

    /// Returns a merge patch that sets every field, and removes those that are absent.
    pub(crate) fn patch(&self) -> Value {
        let operation = self.operation.as_ref().map(|operation| {
            json!({
                "phase": operation.phase,
                "reason": operation.reason,
                "commit": operation.commit,
                "token": operation.token,
                "suspendToken": operation.suspend_token,
                "appliedRevision": operation.applied_revision,
                "message": operation.message,
                "requestedAt": operation.requested_at,
                "finishedAt": operation.finished_at,
            })
        });
        json!({
            "operation": operation,
            "repairPending": self.repair_pending,
            "baseCommit": self.base_commit,
            "leftovers": self.leftovers,
            "appliedInputs": self.applied_inputs,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn apply_state_round_trips_through_the_claim_status() {
        let commit = |digit: &str| CommitId::new(digit.repeat(40)).unwrap();
        let view = status_store::ApplierView {
            repair_pending: true,
            base_commit: Some(commit("a")),
            leftovers: vec![status_store::Leftover {
                object: model::ResourceId::parse("configmaps team-a/web").unwrap(),
                field: "data.x".into(),
                kept_by: model::applier::KeptBy::Unknown,
            }],
            ..status_store::ApplierView::default()
        };
        let revision = format!("main@sha1:{}", commit("c"));
        let operation =
            json!({"phase": "Settling", "commit": commit("b"), "appliedRevision": revision});
        let mut status: ApplyStatus =
            serde_json::from_value(json!({"operation": operation})).unwrap();
        assert_eq!(status.absorb(&view).len(), 1);
        assert!(status.absorb(&view).is_empty(), "a leftover is new once");
        let stored: ApplyStatus = serde_json::from_value(status.patch()).unwrap();
        assert_eq!(stored, status);
        let expected = RecordedState {
            base_commit: view.base_commit,
            repair_pending: true,
            applied: None,
            attempted: vec![commit("b"), commit("c")],
            leftovers: view.leftovers,
            ..RecordedState::default()
        };
        assert_eq!(stored.recorded(), expected);
    }
}
