//! The source of time for a branch writer.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use model::Now;

/// Source of the current time. Tests advance it manually.
pub trait Clock: Send + Sync {
    fn now(&self) -> Now;
}

/// The system's wall and monotonic clocks.
#[derive(Debug)]
pub struct SystemClock {
    started: Instant,
}

impl SystemClock {
    /// Starts the monotonic clock at zero.
    pub fn start() -> Self {
        Self {
            started: Instant::now(),
        }
    }
}

impl Clock for SystemClock {
    fn now(&self) -> Now {
        let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let wall = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        Now {
            monotonic: millis(self.started.elapsed()),
            wall: millis(wall),
        }
    }
}
