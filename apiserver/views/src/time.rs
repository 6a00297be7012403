//! Timestamp conversion and formatting.

use jiff::Timestamp;
use model::Millis;

/// Converts a time; one that is out of range becomes the epoch.
pub(crate) fn timestamp(at: Millis) -> Timestamp {
    i64::try_from(at)
        .ok()
        .and_then(|at| Timestamp::from_millisecond(at).ok())
        .unwrap_or_default()
}

/// Formats a time to the second, as Kubernetes does.
pub(crate) fn text(at: Millis) -> String {
    timestamp(at).strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}
