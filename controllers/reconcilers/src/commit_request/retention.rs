//! Annotates finished requests with a deletion time, and deletes them when it has passed.

use std::time::Duration;

use crds::{CommitRequest, DELETE_AFTER};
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

impl Server {
    /// Adds the annotation unless the request has one. Called once, just before the outcome is written, so that an
    /// annotation that a user removes from a finished request stays removed.
    pub(super) async fn stamp(&self, request: &mut CommitRequest) -> kube::Result<()> {
        let ttl = self.context.settings.commit_request_ttl;
        if !self.cluster.deletes_finished
            || ttl.is_zero()
            || request.annotations().contains_key(DELETE_AFTER)
        {
            return Ok(());
        }
        let ttl = u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX);
        let patch = Patch::Merge(json!({"metadata": {
            "resourceVersion": request.resource_version(),
            "annotations": {DELETE_AFTER: times::text(self.context.wall().saturating_add(ttl))},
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
