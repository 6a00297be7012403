//! The listener for push notices.

use aggregation::Leader;
use receiver::{Destination, Handler, Limits, Metrics};
use reconcilers::ReceiverBackend;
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
    let handler = Handler::new(backend, Limits::default(), metrics).routed_by(move || {
        let leadership = leadership.as_ref();
        let leader = leadership.map_or(Leader::ThisProcess, |it| *it.receiver.borrow());
        destination(leader, loaded.is_cancelled())
    });
    receiver::serve(bound.into_listener(), handler, shutdown).await;
}

fn destination(leader: Leader, is_loaded: bool) -> Destination {
    match leader {
        Leader::ThisProcess if is_loaded => Destination::Local,
        Leader::At(address) => Destination::Leader(address),
        Leader::ThisProcess | Leader::Unknown => Destination::Nowhere,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_takes_no_delivery_before_it_knows_the_webhook_paths() {
        let destinations =
            [false, true].map(|is_loaded| destination(Leader::ThisProcess, is_loaded));
        assert_eq!(destinations, [Destination::Nowhere, Destination::Local]);
    }
}
