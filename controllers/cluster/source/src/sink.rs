//! The interface through which watches deliver changes.

use futures::future::BoxFuture;
use model::{Adoption, Collection, CommitId, Delivery, Gap, Snapshot, TargetKey};

/// The destination of a target's changes, implemented elsewhere on top of a branch handle.
///
/// If a future is dropped before it completes, the sink may or may not have the change. A watch only drops one when it
/// ends, and its successor starts with a replay.
pub trait Sink: Send + Sync + 'static {
    /// Delivers one change; waits until it is accepted.
    fn offer(&self, delivery: Delivery) -> BoxFuture<'_, Handover>;

    /// Enqueues a change and waits only until its order is fixed. The result resolves when the change is accepted, so
    /// that one watch can have several in flight.
    fn enqueue(&self, delivery: Delivery) -> BoxFuture<'_, Acceptance> {
        Box::pin(async move { Acceptance::of(std::future::ready(self.offer(delivery).await)) })
    }

    /// Delivers a complete object set; waits until it is accepted.
    fn snapshot(&self, snapshot: Snapshot) -> BoxFuture<'_, Handover>;

    /// Signals that the collection no longer feeds the target. Ordered after all its deliveries and before those of any
    /// replacement watch.
    fn forget(&self, target: TargetKey, collection: Collection) -> BoxFuture<'_, Handover>;

    /// Reports which objects a controller owns. Ordered after the changes that were accepted before.
    fn adoption(
        &self,
        _target: TargetKey,
        _collection: Collection,
        _adoption: Adoption,
    ) -> BoxFuture<'_, Handover> {
        Box::pin(std::future::ready(Handover::Accepted))
    }

    /// Reports the state of an object. Ordered after the changes that were enqueued before.
    fn state(&self, _state: model::ObjectState) -> BoxFuture<'_, Handover> {
        Box::pin(std::future::ready(Handover::Accepted))
    }

    /// Reports that everything which follows from the events up to a resourceVersion has been handed over.
    fn delivered_up_to(
        &self,
        _target: TargetKey,
        _collection: Collection,
        _version: u64,
    ) -> BoxFuture<'_, Handover> {
        Box::pin(std::future::ready(Handover::Accepted))
    }

    /// Returns whether the sink has paused intake; reported as the reason why a watch waits.
    fn intake_paused(&self) -> bool;

    /// Returns how much of what the sink has accepted is in Git, or `None` while it does not know the target.
    fn published(&self, _target: &TargetKey, _collection: &Collection) -> Option<Published> {
        None
    }

    /// Takes the commits of a new watch's checkpoint: the last that its collection matched, and the last that was known.
    fn resume(&self, _: &TargetKey, _: &Collection, _matched: &CommitId, _known: &CommitId) {}
}

/// How much of a collection's accepted changes is in Git.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Published {
    /// The branch's commit, once it is known.
    pub commit: Option<CommitId>,
    /// The last commit that the collection matched, if the cluster may lack later ones.
    pub matched: Option<CommitId>,
    /// The resourceVersion of the oldest deletion that is not in Git.
    pub oldest_deletion: Option<u64>,
    /// Empty unless people own the folder.
    pub edits: status_store::UnpublishedEdits,
    /// The target's other collections of the type that have such a deletion.
    pub others_with_deletions: Vec<Collection>,
    /// The gap that is still reported for the collection, or has yet to be.
    pub gap: Option<Gap>,
}

/// The pending result of a delivery.
pub struct Acceptance(pub(crate) BoxFuture<'static, Handover>);

impl Acceptance {
    /// Wraps the future that yields the result.
    pub fn of(answer: impl Future<Output = Handover> + Send + 'static) -> Self {
        Self(Box::pin(answer))
    }
}

/// The result of a delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Handover {
    /// The change is taken and will not be lost.
    Accepted,
    /// The sink is closed, so the watch ends.
    Closed,
}
