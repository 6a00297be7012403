//! Lets a request that changes the cluster pass only while this process is certain to hold the Lease.

use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use model::Fence;
use tokio::time::{Instant, sleep};
use tower::BoxError;

/// How long a write waits for a renewal. After an outage of the API server, it can be ready before the Lease is.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(5);
const RENEWAL_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The fence for the writes of a Kubernetes client. The default lets every write pass.
#[derive(Clone, Default)]
pub struct WriteFence(Option<Arc<dyn Fence>>);

#[derive(Debug, thiserror::Error)]
#[error("writes are paused because this process could not renew its leader election Lease")]
struct Fenced;

impl WriteFence {
    /// Lets writes pass while `fence` allows pushes.
    pub fn new(fence: Arc<dyn Fence>) -> Self {
        Self(Some(fence))
    }

    fn is_open(&self) -> bool {
        self.0.as_ref().is_none_or(|fence| fence.allows_push())
    }

    /// Runs a write. The fence is checked at every step of it, because it can close while the connection is opened.
    pub(super) async fn guard<T>(
        &self,
        write: impl Future<Output = Result<T, BoxError>>,
    ) -> Result<T, BoxError> {
        let give_up_at = Instant::now() + RENEWAL_TIMEOUT;
        while !self.is_open() && Instant::now() < give_up_at {
            sleep(RENEWAL_POLL_INTERVAL).await;
        }
        let mut write = pin!(write);
        poll_fn(|context| {
            if self.is_open() {
                write.as_mut().poll(context)
            } else {
                Poll::Ready(Err(Fenced.into()))
            }
        })
        .await
    }
}

impl fmt::Debug for WriteFence {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fence = formatter.debug_struct("WriteFence");
        fence.field("is_open", &self.is_open()).finish()
    }
}
