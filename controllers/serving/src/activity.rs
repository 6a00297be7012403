//! Tracks the requests of a connection, to decide when it is idle and when it may be evicted.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// How long a connection is safe from eviction after it was opened or answered.
const IDLE_GRACE: Duration = Duration::from_millis(100);
/// How long a request body may take before [`MIN_BYTES_PER_SECOND`] applies.
const BODY_GRACE: Duration = Duration::from_secs(1);
/// A client that sends or reads a body at least this fast is not evicted.
const MIN_BYTES_PER_SECOND: u64 = 256 << 10;

/// The requests of one connection.
#[derive(Debug)]
pub(crate) struct Activity(Mutex<State>);

#[derive(Debug)]
struct State {
    is_used: bool,
    requests: usize,
    /// The requests that wait for the client to send more of their body.
    waiting: usize,
    /// The end of the grace period.
    protected_until: Instant,
}

/// A request in progress. Dropping it ends the request, also if the client disconnected.
#[derive(Debug)]
pub(crate) struct InFlight(Arc<Activity>);

/// The progress of one request body.
#[derive(Debug)]
pub(crate) struct Upload {
    activity: Arc<Activity>,
    /// When the next byte is due.
    due: Instant,
    is_waiting: bool,
}

impl Activity {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self(Mutex::new(State {
            is_used: false,
            requests: 0,
            waiting: 0,
            protected_until: Instant::now() + IDLE_GRACE,
        })))
    }

    /// Begins a request whose head has arrived.
    pub(crate) fn begin(self: &Arc<Self>) -> (InFlight, Upload) {
        let mut state = self.state();
        state.is_used = true;
        state.requests += 1;
        let upload = Upload {
            activity: Arc::clone(self),
            due: Instant::now() + BODY_GRACE,
            is_waiting: false,
        };
        (InFlight(Arc::clone(self)), upload)
    }

    /// Returns whether the head of a request has ever arrived.
    pub(crate) fn is_used(&self) -> bool {
        self.state().is_used
    }

    /// Returns from when the connection may be evicted, or `None` while it serves a request.
    pub(crate) fn evictable_at(&self) -> Option<Instant> {
        let state = self.state();
        (state.waiting >= state.requests).then_some(state.protected_until)
    }

    /// Returns once there was no request for this long.
    pub(crate) async fn idle_for(&self, limit: Duration) {
        loop {
            let idle_since = {
                let state = self.state();
                (state.requests == 0).then_some(state.protected_until)
            };
            match idle_since.map(|since| since + limit) {
                Some(deadline) if deadline <= Instant::now() => return,
                Some(deadline) => tokio::time::sleep_until(deadline).await,
                None => tokio::time::sleep(limit).await,
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn protect(&mut self, until: Instant) {
        self.protected_until = self.protected_until.max(until);
    }
}

impl InFlight {
    /// Ends the request with a complete response of this size, which the client gets the time to read.
    pub(crate) fn answered(self, bytes: u64) {
        let until = Instant::now() + transfer_time(bytes);
        self.0.state().protect(until);
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        let mut state = self.0.state();
        state.protect(Instant::now() + IDLE_GRACE);
        state.requests -= 1;
    }
}

impl Upload {
    pub(crate) fn wait(&mut self) {
        if !std::mem::replace(&mut self.is_waiting, true) {
            let mut state = self.activity.state();
            state.protect(self.due);
            state.waiting += 1;
        }
    }

    pub(crate) fn received(&mut self, bytes: usize) {
        self.due += transfer_time(bytes as u64);
        if std::mem::take(&mut self.is_waiting) {
            self.activity.state().waiting -= 1;
        }
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        self.received(0);
    }
}

fn transfer_time(bytes: u64) -> Duration {
    Duration::from_micros(bytes.saturating_mul(1_000_000) / MIN_BYTES_PER_SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_is_evictable_only_while_all_its_requests_wait_for_the_client() {
        let activity = Activity::new();
        assert!(activity.evictable_at().is_some());
        let (_request, mut upload) = activity.begin();
        assert_eq!(activity.evictable_at(), None);
        upload.wait();
        upload.wait();
        let due = activity.evictable_at().unwrap();

        let watch = activity.begin();
        assert_eq!(activity.evictable_at(), None);
        upload.received(60 * 256 * 1024);
        drop(watch);
        assert_eq!(activity.evictable_at(), None);

        upload.wait();
        let extended = due + Duration::from_secs(60);
        assert!(activity.evictable_at().unwrap() >= extended);
        drop(upload);
        assert_eq!(activity.evictable_at(), None);
    }

    #[test]
    fn a_large_response_protects_its_connection_while_it_is_read() {
        let (activity, before) = (Activity::new(), Instant::now());
        activity.begin().0.answered(60 * MIN_BYTES_PER_SECOND);
        assert!(activity.evictable_at().unwrap() >= before + Duration::from_secs(60));
    }
}
