//! Reconnect delays for watches.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

/// The cap on a server's `Retry-After`.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(60);
const MAX_BACKOFF: Duration = Duration::from_secs(30);

/// Returns `delay`, doubled for each failure in a row after the first.
pub(super) fn backoff(delay: Duration, failures: u32) -> Duration {
    model::time::backoff(delay, MAX_BACKOFF, failures.saturating_sub(1))
}

/// Scales `delay` to 75-125%, so that watches that failed together do not reconnect together. `jitter` is in 0..=1.
pub(super) fn with_jitter(delay: Duration, jitter: f64) -> Duration {
    delay.mul_f64(0.75 + 0.5 * jitter.clamp(0.0, 1.0))
}

/// Returns how long to wait after an error; the server may ask for more than the usual delay.
pub(super) fn after_error(delay: Duration, jitter: f64, retry_after: Option<Duration>) -> Duration {
    let retry_after = retry_after.unwrap_or_default().min(MAX_RETRY_AFTER);
    with_jitter(delay, jitter).max(retry_after)
}

/// Returns the delay after the server closed a stream. That is routine, so only a short-lived stream causes one.
pub(super) fn after_close(delay: Duration, jitter: f64, lasted: Duration) -> Duration {
    if lasted >= delay {
        Duration::ZERO
    } else {
        with_jitter(delay, jitter)
    }
}

/// Returns a pseudo-random number in 0..=1, determined by the watch and the attempt.
pub(super) fn jitter(of: impl Hash, attempt: u64) -> f64 {
    let mut hasher = DefaultHasher::new();
    (of, attempt).hash(&mut hasher);
    let bits = u32::try_from(hasher.finish() >> 32).unwrap_or_default();
    f64::from(bits) / f64::from(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DELAY: Duration = Duration::from_secs(2);

    #[test]
    fn reconnect_delays_are_jittered_and_honour_retry_after() {
        assert_eq!(with_jitter(DELAY, 0.0), Duration::from_millis(1500));
        assert_eq!(with_jitter(DELAY, 1.0), Duration::from_millis(2500));
        let retry_after = Some(Duration::from_secs(9));
        assert_eq!(after_error(DELAY, 0.5, retry_after), Duration::from_secs(9));
        let too_long = Some(Duration::from_secs(9_000));
        assert_eq!(after_error(DELAY, 0.5, too_long), MAX_RETRY_AFTER);
        assert_eq!(after_error(DELAY, 0.5, None), DELAY);
        assert_eq!(after_close(DELAY, 0.5, DELAY), Duration::ZERO);
        assert_eq!(after_close(DELAY, 0.5, Duration::ZERO), DELAY);
    }

    #[test]
    fn jitter_is_the_same_for_the_same_attempt_only() {
        assert_eq!(jitter("a", 1).to_bits(), jitter("a", 1).to_bits());
        assert_ne!(jitter("a", 1).to_bits(), jitter("a", 2).to_bits());
        assert_ne!(jitter("a", 1).to_bits(), jitter("b", 1).to_bits());
        assert!((0..100).all(|attempt| (0.0..=1.0).contains(&jitter("a", attempt))));
    }
}
