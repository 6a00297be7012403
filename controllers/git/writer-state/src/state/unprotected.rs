//! Ends the commit window of an update that `spec.keepLive` cannot protect, because the applier reverts it until it has
//! the commit.

use model::keep_live::can_be_kept;
use model::{Delivery, Millis, Namespace, Operation};

use crate::message::TargetConfig;

/// The silence that ends a burst, such as one `kubectl apply` of many objects. If its first update were pushed alone,
/// the requested fetch would make the applier revert the others.
const BURST_GAP: Millis = 1_000;
/// How long a burst may delay an unprotected update.
const LONGEST_BURST: Millis = 5_000;

/// Returns whether a change is an update that its object's applier may revert in spite of `spec.keepLive`.
pub(super) fn is_unprotected_update(
    target: &TargetConfig,
    delivery: &Delivery,
    own_namespace: Option<&Namespace>,
) -> bool {
    let coordination = target.coordination.as_ref();
    let namespace = delivery.object_id().namespace.as_ref();
    coordination.is_some_and(|it| it.sharing.keeps_live)
        && delivery.change.operation() == Operation::Update
        && delivery.applier().is_some()
        && !can_be_kept(delivery.change.served(), namespace, own_namespace)
}

/// Returns when a window closes at the latest that has had an unprotected update since some time.
pub(super) fn closes_at(since: Millis, last_change_at: Millis) -> Millis {
    let silence = last_change_at.saturating_add(BURST_GAP);
    silence.min(since.saturating_add(LONGEST_BURST))
}
