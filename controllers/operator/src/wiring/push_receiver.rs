//! The listener for push notices.

use receiver::{Handler, Metrics};
use reconcilers::ReceiverBackend;
use serving::Forwarder;
use tokio_util::sync::CancellationToken;

use crate::leader_election::Leadership;
use crate::servers::Bound;

/// Serves push notices until `shutdown` is cancelled. A standby forwards them to the leader, which knows no
/// webhook path until `loaded` is cancelled.
pub(super) async fn serve(
    bound: Bound,
    backend: ReceiverBackend,
    leadership: Option<Leadership>,
    loaded: CancellationToken,
    metrics: Metrics,
    shutdown: CancellationToken,
) {
    let forwarder = Forwarder {
        leader: leadership.map(|leadership| leadership.receiver),
        loaded: Some(loaded),
    };
    let handler = Handler::new(backend, forwarder, metrics);
    receiver::serve(bound.into_listener(), handler, shutdown).await;
}
