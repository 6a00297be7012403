//! Connects a watch to a branch writer.

use std::sync::Arc;

use futures::future::BoxFuture;
use model::{Adoption, Collection, CommitId, Delivery, Snapshot, TargetKey};
use source::{Acceptance, Handover, Published, Sink};
use status_store::{BranchView, Reader};
use writer::cycle::Inspection;
use writer::{BranchHandle, BranchMessage};

/// The inbox and the published state of one branch writer, as a source sees it.
pub(crate) struct BranchSink(
    pub(crate) BranchHandle,
    pub(crate) Reader<BranchView>,
    pub(crate) Arc<Inspection>,
);

impl Sink for BranchSink {
    fn offer(&self, delivery: Delivery) -> BoxFuture<'_, Handover> {
        Box::pin(async move { answer(self.0.offer(delivery).await) })
    }

    fn enqueue(&self, delivery: Delivery) -> BoxFuture<'_, Acceptance> {
        Box::pin(async move {
            let enqueued = self.0.enqueue(delivery).await;
            Acceptance::of(async move {
                match enqueued {
                    Ok(acceptance) => answer(acceptance.await),
                    Err(closed) => answer(Err(closed)),
                }
            })
        })
    }

    fn snapshot(&self, snapshot: Snapshot) -> BoxFuture<'_, Handover> {
        Box::pin(async move { answer(self.0.snapshot(snapshot).await) })
    }

    fn forget(&self, target: TargetKey, collection: Collection) -> BoxFuture<'_, Handover> {
        let message = BranchMessage::ForgetCollection { target, collection };
        Box::pin(async move { answer(self.0.notify(message).await) })
    }

    fn adoption(
        &self,
        target: TargetKey,
        collection: Collection,
        adoption: Adoption,
    ) -> BoxFuture<'_, Handover> {
        let message = BranchMessage::Adoption {
            target,
            collection,
            adoption,
        };
        Box::pin(async move { answer(self.0.notify(message).await) })
    }

    fn state(&self, state: model::ObjectState) -> BoxFuture<'_, Handover> {
        let message = BranchMessage::State(Box::new(state));
        Box::pin(async move { answer(self.0.notify(message).await) })
    }

    fn delivered_up_to(
        &self,
        target: TargetKey,
        collection: Collection,
        version: u64,
    ) -> BoxFuture<'_, Handover> {
        let message = BranchMessage::DeliveredUpTo {
            target,
            collection,
            version,
        };
        Box::pin(async move { answer(self.0.notify(message).await) })
    }

    fn intake_paused(&self) -> bool {
        self.0.intake_paused()
    }

    fn resume(
        &self,
        target: &TargetKey,
        collection: &Collection,
        matched: &CommitId,
        known: &CommitId,
    ) {
        self.2.baselines.resume(target, collection, matched, known);
    }

    fn published(&self, target: &TargetKey, collection: &Collection) -> Option<Published> {
        let view = self.1.now();
        let matched = self.2.baselines.matched(target, collection);
        let target = view.targets.get(target)?;
        let base = view.base.as_ref();
        Some(Published {
            matched,
            commit: base.and_then(|base| {
                base.commit
                    .clone()
                    .or_else(|| base.parent.as_ref()?.commit.clone())
            }),
            oldest_deletion: target.unpublished_deletions.get(collection).copied(),
            edits: target
                .unpublished_edits
                .get(collection)
                .cloned()
                .unwrap_or_default(),
            others_with_deletions: (target.unpublished_deletions.keys())
                .filter(|other| other.type_id == collection.type_id && *other != collection)
                .cloned()
                .collect(),
            gap: target.gaps.get(collection).copied(),
        })
    }
}

fn answer(result: Result<(), writer::Closed>) -> Handover {
    match result {
        Ok(()) => Handover::Accepted,
        Err(writer::Closed) => Handover::Closed,
    }
}
