//! Reads the bodies of deliveries into a bounded amount of memory: 14 small and two large bodies, or 64 MiB.

use std::sync::Arc;
use std::time::Duration;

use http_body_util::BodyExt as _;
use serving::{Incoming, Permit, Shares};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

use crate::rejection::Rejection;

/// The largest body. GitHub sends none above 25 MB.
pub(crate) const MAX_BODY_BYTES: usize = 25 << 20;
const MAX_DELIVERIES: usize = 16;
const MAX_DELIVERIES_PER_NAMESPACE: usize = 8;
/// A body is large once more than this has arrived. Its declared length reserves nothing, because that costs no sender
/// anything.
const SMALL_BODY_BYTES: usize = 1 << 20;
const MAX_LARGE_BODIES: usize = 2;

pub(crate) struct Buffers {
    deliveries: Shares,
    large_bodies: Arc<Semaphore>,
}

/// A complete body, with the permits for its memory.
pub(crate) struct Buffer {
    pub(crate) bytes: Vec<u8>,
    _delivery: Permit,
    large: Option<OwnedSemaphorePermit>,
}

impl Buffers {
    pub(crate) fn new() -> Self {
        Self {
            deliveries: Shares::new(MAX_DELIVERIES, MAX_DELIVERIES_PER_NAMESPACE),
            large_bodies: Arc::new(Semaphore::new(MAX_LARGE_BODIES)),
        }
    }

    /// Reads a delivery to a GitReceiver in this namespace. A large body waits for one of the others to finish.
    pub(crate) async fn read(
        &self,
        namespace: &str,
        body: &mut Incoming,
        timeout: Duration,
    ) -> Result<Buffer, Rejection> {
        let deadline = Instant::now() + timeout;
        let delivery = self.deliveries.try_acquire(namespace);
        let mut buffer = Buffer {
            bytes: Vec::new(),
            _delivery: delivery.ok_or(Rejection::Overloaded)?,
            large: None,
        };
        loop {
            let chunk = match timeout_at(deadline, body.frame()).await {
                Ok(Some(Ok(frame))) => frame.into_data().unwrap_or_default(),
                Ok(None) => return Ok(buffer),
                Ok(Some(Err(_))) | Err(_) => return Err(Rejection::Incomplete),
            };
            let length = buffer.bytes.len() + chunk.len();
            if length > MAX_BODY_BYTES {
                return Err(Rejection::TooLarge);
            }
            if length > SMALL_BODY_BYTES && buffer.large.is_none() {
                let permit = Arc::clone(&self.large_bodies).acquire_owned();
                let Ok(Ok(permit)) = timeout_at(deadline, permit).await else {
                    return Err(Rejection::Overloaded);
                };
                buffer.large = Some(permit);
                // Growing in steps would copy the body.
                let rest = MAX_BODY_BYTES - buffer.bytes.len();
                buffer.bytes.reserve_exact(rest);
            }
            buffer.bytes.extend_from_slice(&chunk);
        }
    }
}
