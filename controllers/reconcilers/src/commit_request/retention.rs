//! Annotates finished requests, recognizes their restored copies, and deletes them when their time has passed.

use std::collections::BTreeMap;
use std::time::Duration;

use crds::{CommitRequest, DELETE_AFTER, FINISHED_UID};
use kube::ResourceExt;
use kube::api::{DeleteParams, Patch, PatchParams, Preconditions};
use serde_json::json;

use super::server::{Server, Verb};
use crate::convert::times;
use crate::failure::has_code;

/// The longest sleep before a deletion, so that a clock that was corrected meanwhile is noticed.
const MAX_WAIT: Duration = Duration::from_secs(3600);
/// When a forbidden deletion is tried again.
const FORBIDDEN_RETRY: Duration = Duration::from_secs(300);

/// Label that Velero puts on every object that it restores.
const VELERO_RESTORE: &str = "velero.io/restore-name";

/// Returns whether the request is a copy of an earlier one. The label also covers requests that were never annotated.
pub(super) fn is_restored(request: &CommitRequest) -> bool {
    let finished = request.annotations().get(FINISHED_UID);
    finished.is_some_and(|uid| Some(uid) != request.metadata.uid.as_ref())
        || request.labels().contains_key(VELERO_RESTORE)
}

impl Server {
    /// Adds the annotations that the request lacks. Called once, just before the outcome is written, so that an
    /// annotation that a user removes from a finished request stays removed.
    pub(super) async fn stamp(&self, request: &mut CommitRequest) -> kube::Result<()> {
        let ttl = self.context.settings.commit_request_ttl;
        let ttl = u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX);
        let due = (ttl > 0).then(|| times::text(self.context.wall().saturating_add(ttl)));
        let mut annotations = BTreeMap::from([(FINISHED_UID, request.uid()), (DELETE_AFTER, due)]);
        annotations
            .retain(|key, value| value.is_some() && !request.annotations().contains_key(*key));
        // Only a credential that deletes finished requests is asked to have the verb `patch`.
        if !self.cluster.deletes_finished || annotations.is_empty() {
            return Ok(());
        }
        let patch = Patch::Merge(json!({"metadata": {
            "resourceVersion": request.resource_version(),
            "annotations": annotations,
        }}));
        let (api, name) = (self.api(request), request.name_any());
        let patched = api.patch(&name, &PatchParams::default(), &patch).await;
        self.note_permission(Verb::Patch, request, &patched).await;
        match patched {
            Ok(patched) => *request = patched,
            // The outcome matters more than the clean-up.
            Err(error) if has_code(&error, 403) => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Deletes a finished request whose time has passed. Returns when to check again, if ever.
    pub(super) async fn delete_if_due(
        &self,
        request: &CommitRequest,
    ) -> kube::Result<Option<Duration>> {
        let annotation = request.annotations().get(DELETE_AFTER);
        let due = annotation.and_then(|time| time.parse::<jiff::Timestamp>().ok());
        let Some(due) = due.filter(|_| self.cluster.deletes_finished) else {
            return Ok(None);
        };
        let due = u64::try_from(due.as_millisecond()).unwrap_or(0);
        if let Some(wait @ 1..) = due.checked_sub(self.context.wall()) {
            return Ok(Some(Duration::from_millis(wait).min(MAX_WAIT)));
        }
        let params = DeleteParams::default().preconditions(Preconditions {
            uid: request.uid(),
            resource_version: request.resource_version(),
        });
        let deleted = self.api(request).delete(&request.name_any(), &params).await;
        self.note_permission(Verb::Delete, request, &deleted).await;
        match deleted {
            Err(error) if has_code(&error, 403) => Ok(Some(FORBIDDEN_RETRY)),
            Err(error) if !has_code(&error, 404) && !has_code(&error, 409) => Err(error),
            Ok(_) | Err(_) => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_restored_if_it_finished_under_another_uid_or_velero_created_it() {
        let is = |mut metadata: serde_json::Value| {
            metadata["uid"] = json!("own");
            let (spec, more) = (
                json!({"gitTargetRef": {"name": "t"}}),
                json!({"metadata": metadata}),
            );
            is_restored(&crate::fixtures::object(
                "CommitRequest",
                "team-a/s",
                spec,
                more,
            ))
        };
        assert!(is(json!({"annotations": {FINISHED_UID: "other"}})));
        assert!(is(json!({"labels": {VELERO_RESTORE: "monday"}})));
        assert!(!is(json!({"annotations": {FINISHED_UID: "own"}})));
        assert!(!is(
            json!({"annotations": {DELETE_AFTER: "2030-01-01T00:00:00Z"}})
        ));
    }
}
