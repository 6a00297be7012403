//! The listener for push notices.

use receiver::{Handler, Limits, Metrics};
use reconcilers::ReceiverBackend;
use tokio_util::sync::CancellationToken;

use crate::flags::value::Listen;
use crate::servers::{self, BindError};

/// Serves push notices until `shutdown` is cancelled. Returns at once if the listener is off.
pub(super) async fn serve(
    listen: Listen,
    backend: ReceiverBackend,
    metrics: Metrics,
    shutdown: CancellationToken,
) -> Result<(), BindError> {
    if let Some(bound) = servers::bind("receiver", &listen).await? {
        let handler = Handler::new(backend, Limits::default(), metrics);
        receiver::serve(bound.into_listener(), handler, shutdown).await;
    }
    Ok(())
}
