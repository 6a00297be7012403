//! The listener for push notices.

use aggregation::Leader;
use receiver::{Destination, Handler, Limits, Metrics};
use reconcilers::ReceiverBackend;
use tokio_util::sync::CancellationToken;

use crate::leader_election::Leadership;
use crate::servers::Bound;

/// Serves push notices until `shutdown` is cancelled. A standby forwards them to the leader.
pub(super) async fn serve(
    bound: Bound,
    backend: ReceiverBackend,
    leadership: Option<Leadership>,
    metrics: Metrics,
    shutdown: CancellationToken,
) {
    let mut handler = Handler::new(backend, Limits::default(), metrics);
    if let Some(leadership) = leadership {
        handler = handler.routed_by(move || match *leadership.receiver.borrow() {
            Leader::ThisProcess => Destination::Local,
            Leader::At(address) => Destination::Leader(address),
            Leader::Unknown => Destination::Nowhere,
        });
    }
    receiver::serve(bound.into_listener(), handler, shutdown).await;
}
