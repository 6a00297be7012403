//! Delays the first status of a new object, which usually becomes Ready at once.
//!
//! Each step on the way would otherwise cost a status update, and the API server's work on those delays the next step.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use tokio::time::Instant;

use crate::convert::conditions;

const MAX_DELAY: Duration = Duration::from_millis(500);

/// When an object that is not Ready gets its first status.
#[derive(Debug, Default)]
pub(crate) struct FirstStatus(Option<Instant>);

impl FirstStatus {
    /// Returns how much longer the status waits, if it does.
    pub(crate) fn delay(
        &mut self,
        before: &[Condition],
        after: &[Condition],
        now: Instant,
    ) -> Option<Duration> {
        let is_ready = conditions::ready(after).is_some_and(|it| it.status == "True");
        if is_ready || !before.is_empty() {
            return None;
        }
        let due = *self.0.get_or_insert(now + MAX_DELAY);
        (now < due).then(|| due - now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ready(status: &str) -> [Condition; 1] {
        let condition = serde_json::json!({
            "type": "Ready", "status": status, "reason": "", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z",
        });
        [serde_json::from_value(condition).unwrap()]
    }

    #[test]
    fn only_a_first_status_that_is_not_ready_waits_and_only_once() {
        let (mut first, start, failed) = (FirstStatus::default(), Instant::now(), ready("False"));
        assert_eq!(first.delay(&[], &failed, start), Some(MAX_DELAY));
        assert_eq!(first.delay(&[], &ready("True"), start), None);
        assert_eq!(first.delay(&ready("True"), &failed, start), None);
        assert_eq!(
            first.delay(&[], &failed, start + MAX_DELAY / 2),
            Some(MAX_DELAY / 2)
        );
        assert_eq!(first.delay(&[], &failed, start + MAX_DELAY), None);
    }
}
