//! Decides what to do when the API server cannot reach the extension API. Pure.
//!
//! While an APIService is registered and unavailable, no namespace of the cluster can be deleted. After a timeout the
//! outage is reported, and a registration of our own is withdrawn and tried again with exponential backoff.

use std::time::{Duration, Instant};

use k8s_openapi::kube_aggregator::pkg::apis::apiregistration::v1::APIService;

/// The longest time between a withdrawal and the next attempt, as a multiple of the timeout.
const MAX_BACKOFF_FACTOR: u32 = 16;
/// A further attempt gets this fraction of the timeout, because it blocks namespace deletions while it lasts.
const RETRY_DIVISOR: u32 = 4;

/// A change of availability, for the metrics and Events of the process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Availability {
    /// The API server reaches the extension API.
    Available,
    /// It does not, and the timeout has not passed yet.
    Pending,
    /// It has not for the whole timeout.
    Unreachable {
        /// The cause, the consequence and the remedy.
        message: String,
        /// Whether the registration was withdrawn.
        withdrawn: bool,
    },
}

/// What the keeper does after it has read the APIService.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// Wait for the next change.
    Wait,
    /// Wait for the next change, but not beyond this moment.
    WaitUntil(Instant),
    /// Report the outage. If the registration is ours, withdraw it for this long.
    TimedOut { backoff: Duration },
}

/// The history of the `Available` condition.
#[derive(Debug)]
pub(crate) struct Tracker {
    timeout: Duration,
    unavailable_since: Option<Instant>,
    /// How often the timeout has passed since the API was last available.
    timeouts: u32,
}

impl Tracker {
    pub(crate) fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            unavailable_since: None,
            timeouts: 0,
        }
    }

    pub(crate) fn observe(&mut self, available: bool, now: Instant) -> Step {
        if available {
            *self = Self::new(self.timeout);
            return Step::Wait;
        }
        let allowed = match self.timeouts {
            0 => self.timeout,
            _ => self.timeout / RETRY_DIVISOR,
        };
        let deadline = *self.unavailable_since.get_or_insert(now) + allowed;
        if now < deadline {
            return Step::WaitUntil(deadline);
        }
        let max = self.timeout.saturating_mul(MAX_BACKOFF_FACTOR);
        let backoff = model::time::backoff(self.timeout, max, self.timeouts);
        self.timeouts = self.timeouts.saturating_add(1);
        self.unavailable_since = None;
        Step::TimedOut { backoff }
    }
}

/// Returns the API server's reason why the APIService is not available; `None` when it is.
pub(crate) fn why_unavailable(service: &APIService) -> Option<String> {
    let status = service.status.as_ref();
    let mut conditions = status
        .into_iter()
        .flat_map(|status| &status.conditions)
        .flatten();
    match conditions.find(|condition| condition.type_ == "Available") {
        Some(condition) if condition.status == "True" => None,
        Some(condition) => Some(format!(
            "{}: {}",
            condition.reason.as_deref().unwrap_or("Unknown"),
            condition.message.as_deref().unwrap_or("no message")
        )),
        None => Some("it has no Available condition".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_times_out_then_backs_off_and_recovery_resets_both() {
        let seconds = Duration::from_secs;
        let start = Instant::now();
        let at = |offset| start + seconds(offset);
        let timed_out = |backoff| Step::TimedOut {
            backoff: seconds(backoff),
        };
        let mut tracker = Tracker::new(seconds(60));
        assert_eq!(tracker.observe(false, at(0)), Step::WaitUntil(at(60)));
        assert_eq!(tracker.observe(false, at(59)), Step::WaitUntil(at(60)));
        assert_eq!(tracker.observe(false, at(60)), timed_out(60));
        let mut now = 120;
        for backoff in [120, 240, 480, 960, 960] {
            let deadline = at(now + 15);
            assert_eq!(tracker.observe(false, at(now)), Step::WaitUntil(deadline));
            assert_eq!(tracker.observe(false, deadline), timed_out(backoff));
            now += 15 + backoff;
        }
        assert_eq!(tracker.observe(true, at(now)), Step::Wait);
        let again = tracker.observe(false, at(now));
        assert_eq!(again, Step::WaitUntil(at(now + 60)));
    }
}
