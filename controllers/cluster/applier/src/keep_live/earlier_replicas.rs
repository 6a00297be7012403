//! Decides whether a replica may run that reads the protections only with their values in plain text. Pure.

use model::Millis;

/// How long a rolling update is assumed to last where the replicas do not list themselves.
const ROLLOUT_TIME: Millis = 600_000;

#[derive(Debug, Default)]
pub(super) struct EarlierReplicas {
    /// Whether the APIService lists one that is ready. `None` if the operator does not register it.
    pub(super) is_listed: Option<bool>,
    /// When the store was last found as an earlier release writes it.
    last_led_at: Option<Millis>,
}

impl EarlierReplicas {
    pub(super) fn note_earlier_leader(&mut self, now: Millis) {
        self.last_led_at = Some(now);
    }

    pub(super) fn may_run(&self, now: Millis) -> bool {
        let is_rolling_out = self.last_led_at.is_some_and(|led| now < led + ROLLOUT_TIME);
        self.is_listed.unwrap_or(is_rolling_out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_of_replicas_decides_and_otherwise_the_time_since_an_earlier_leader() {
        let mut replicas = EarlierReplicas::default();
        assert!(!replicas.may_run(0));
        replicas.note_earlier_leader(0);
        assert!(replicas.may_run(1) && !replicas.may_run(ROLLOUT_TIME));

        replicas.is_listed = Some(false);
        assert!(!replicas.may_run(1));
        replicas.is_listed = Some(true);
        assert!(replicas.may_run(ROLLOUT_TIME));
    }
}
