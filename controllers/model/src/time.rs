//! Time as a value, so that pure code can take it as an argument.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A span of time in milliseconds.
pub type Millis = u64;

/// One moment on both clocks. It can be written to a file and read back, so a recorded run can be replayed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Now {
    /// Milliseconds since the process started; never goes back. Deadlines are computed from it.
    pub monotonic: Millis,
    /// Milliseconds since 1970 UTC; shown to people and written into commits.
    pub wall: Millis,
}

impl Now {
    /// Returns the moment `by` milliseconds later on both clocks.
    pub fn after(self, by: Millis) -> Self {
        Self {
            monotonic: self.monotonic.saturating_add(by),
            wall: self.wall.saturating_add(by),
        }
    }
}

/// Returns the delay before a retry: `first`, doubled for each earlier retry, and at most `max`.
pub fn backoff(first: Duration, max: Duration, retries: u32) -> Duration {
    first.saturating_mul(2_u32.saturating_pow(retries)).min(max)
}

/// [`backoff`] in milliseconds.
pub fn backoff_millis(first: Millis, max: Millis, retries: u32) -> Millis {
    let delay = backoff(
        Duration::from_millis(first),
        Duration::from_millis(max),
        retries,
    );
    delay.as_millis().try_into().unwrap_or(max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_up_to_its_limit() {
        let delays = [0, 1, 2, 3, 4, u32::MAX].map(|retries| backoff_millis(2, 30, retries));
        assert_eq!(delays, [2, 4, 8, 16, 30, 30]);
    }
}
