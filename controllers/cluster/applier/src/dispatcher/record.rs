//! Writes the dispatcher's part of a claim's status.

use std::time::Duration;

use applier_api::client::{Api, ApiError, Reference};
use model::ClaimKey;
use serde_json::json;
use tokio::time::Instant;

use crate::status::ApplyStatus;

/// The pause after a write before one that only moves `baseCommit` or `leftovers`, and before any retry.
const WRITE_INTERVAL: Duration = Duration::from_secs(2);

/// The status as the dispatcher knows it, and as it is stored.
pub(super) struct Record {
    api: Api,
    claim: Reference,
    uid: String,
    pub(super) status: ApplyStatus,
    /// `None` after a failed write, which may or may not have been stored.
    stored: Option<ApplyStatus>,
    written_at: Option<Instant>,
}

impl Record {
    pub(super) fn new(client: kube::Client, claim: &ClaimKey, uid: &str) -> Self {
        Self {
            api: Api(Some(client)),
            claim: Reference::of_claim(claim),
            uid: uid.to_owned(),
            status: ApplyStatus::default(),
            stored: Some(ApplyStatus::default()),
            written_at: None,
        }
    }

    /// Reads the status from the API server, because a cache may lack the last write of an earlier dispatcher.
    pub(super) async fn load(&mut self) {
        loop {
            match self.api.get(&self.claim).await {
                Ok(mut claim) => {
                    self.status =
                        serde_json::from_value(claim["status"].take()).unwrap_or_default();
                    self.stored = Some(self.status.clone());
                    return;
                }
                Err(error) => tracing::warn!(%error, "cannot read an applier claim; retrying"),
            }
            tokio::time::sleep(WRITE_INTERVAL).await;
        }
    }

    pub(super) fn is_dirty(&self) -> bool {
        self.stored.as_ref() != Some(&self.status)
    }

    /// Stores the status now, if it has changed.
    pub(super) async fn write(&mut self) -> Result<(), ApiError> {
        if !self.is_dirty() {
            return Ok(());
        }
        let patch = json!({"metadata": {"uid": self.uid}, "status": self.status.patch()});
        self.stored = None;
        let result = self.api.patch_status(&self.claim, patch).await;
        self.written_at = Some(Instant::now());
        result.map(|_| self.stored = Some(self.status.clone()))
    }

    /// Stores the status now. After a failure, [`Self::write_if_due`] tries again.
    pub(super) async fn write_or_warn(&mut self) {
        if let Err(error) = self.write().await {
            tracing::warn!(%error, "cannot write the status of an applier claim");
        }
    }

    pub(super) async fn write_if_due(&mut self) {
        let is_urgent = self.stored.as_ref().is_some_and(|stored| {
            stored.operation != self.status.operation
                || stored.repair_pending != self.status.repair_pending
        });
        if is_urgent
            || self
                .written_at
                .is_none_or(|at| at.elapsed() >= WRITE_INTERVAL)
        {
            self.write_or_warn().await;
        }
    }
}
