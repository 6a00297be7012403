//! Publishes the last changes of targets that are about to stop.
//!
//! Until a change is pushed, it needs its target: for its author, the applier's state and its chart.

use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use model::TargetKey;
use status_store::{BranchView, Publication};
use tokio::time::timeout;
use writer::BranchMessage;

use super::Supervisor;
use crate::order::{Leaving, MirrorOrder};

/// How long the watches may take to deliver what they have read, which mostly waits for its author.
const DELIVERY_TIMEOUT: Duration = Duration::from_mins(1);
/// How long the branch writer may take after that. A host that hangs blocks the caller meanwhile.
const PUSH_TIMEOUT: Duration = Duration::from_secs(15);
const TAKEN_OVER: &str = "another target has the folder; any unplanned changes are dropped";

impl Supervisor {
    /// Stops the watches from reading, and returns a future for each target, so that the supervisor does not wait.
    pub(super) async fn drain_targets(&mut self, leaving: &Leaving) -> Vec<BoxFuture<'static, ()>> {
        let targets = match leaving {
            Leaving::Target(target) => {
                self.placements.mark_draining(target);
                vec![target.clone()]
            }
            Leaving::Branch(branch) => self
                .placements
                .iter()
                .filter(|(_, placement)| placement.order.branch == *branch)
                .map(|(target, _)| target.clone())
                .collect(),
        };
        let mut drains = Vec::new();
        for target in targets {
            drains.extend(self.drain_target(target).await);
        }
        drains
    }

    /// Ends the drains in the folder of a new order, whose older changes would overwrite its snapshot.
    pub(super) async fn evict_predecessors(&mut self, order: &MirrorOrder) {
        let draining = self
            .placements
            .overlapping(order)
            .filter(|it| it.is_draining);
        let targets: Vec<TargetKey> = draining.map(|it| it.order.config.key.clone()).collect();
        for target in targets {
            tracing::warn!(git_target = %target, "{TAKEN_OVER}");
            self.evict(&target).await;
        }
    }

    async fn drain_target(&self, target: TargetKey) -> Option<BoxFuture<'static, ()>> {
        let order = &self.placements.get(&target)?.order;

        let slot = self
            .branches
            .get(&order.branch)
            .filter(|slot| !slot.retiring)?;
        let delivered = self.source_of(&target)?.drain(target.clone()).await;
        if self.placements.overlapping(order).next().is_some() {
            tracing::warn!(git_target = %target, "{TAKEN_OVER}");
            return None;
        }
        let (writer, mut view) = (slot.handle.clone(), slot.view.clone());
        let drain = async move {
            let delivery = timeout(DELIVERY_TIMEOUT, delivered).await;
            let pushed = async {
                let _gone = writer
                    .notify(BranchMessage::DrainTarget(target.clone()))
                    .await;
                while is_publishing(&view.now(), &target) && view.changed().await {}
            };
            if timeout(PUSH_TIMEOUT, pushed).await.and(delivery).is_err() {
                tracing::warn!(git_target = %target, "stopping before its last changes are published");
            }
        };
        Some(drain.boxed())
    }
}

fn is_publishing(view: &BranchView, target: &TargetKey) -> bool {
    !matches!(view.publication, Publication::Failing { .. })
        && view.targets.get(target).is_some_and(|it| it.is_publishing)
}
