//! Limits how many plans are computed at once, so that readers cannot take the CPU from commits.

use std::sync::Arc;

use aggregation::resource::Permits;
use aggregation::status::Status;
use model::TargetKey;
use tokio::sync::Semaphore;

use crate::plan_source::{Plan, PlanError, PlanRequest, PlanSource};

/// How many plans are computed at the same time.
const RUNNING: usize = 2;
/// The maximum number of queued requests; further ones are rejected and should be retried.
const WAITING: usize = 8;

pub(crate) struct Queue {
    admitted: Arc<Semaphore>,
    running: Arc<Semaphore>,
}

/// Permit to compute one plan.
pub(crate) struct Slot(pub(crate) Permits);

impl Queue {
    pub(crate) fn new() -> Self {
        Self {
            admitted: Arc::new(Semaphore::new(RUNNING + WAITING)),
            running: Arc::new(Semaphore::new(RUNNING)),
        }
    }

    pub(crate) async fn slot(&self) -> Result<Slot, Status> {
        let admitted = Arc::clone(&self.admitted).try_acquire_owned();
        let admitted = admitted.map_err(|_| Status::too_many_requests())?;
        let running = Arc::clone(&self.running).acquire_owned().await;
        let running = running.map_err(|_| Status::too_many_requests())?;
        Ok(Slot(vec![admitted, running]))
    }
}

impl Slot {
    /// Computes on a blocking thread. The slot stays taken until that ends, also if the caller has left.
    pub(crate) async fn plan(
        self,
        planner: &Arc<dyn PlanSource>,
        target: &TargetKey,
        request: PlanRequest,
    ) -> Result<Plan, PlanError> {
        let (planner, key, Self(permits)) = (Arc::clone(planner), target.clone(), self);
        let planning = tokio::task::spawn_blocking(move || {
            let _held = permits;
            planner.plan(&key, &request)
        });
        planning.await.unwrap_or_else(|_| {
            let message = "planning failed unexpectedly; see the operator's log";
            Err(PlanError::Unavailable(message.to_owned()))
        })
    }
}

/// Says which target has no answer, and why.
pub(crate) fn failure(target: &TargetKey, error: &PlanError) -> String {
    let (PlanError::Unavailable(why) | PlanError::InvalidManifest(why)) = error;
    format!("no preview for GitTarget {target}: {why}")
}
