//! Schedules the connection checks against a Git server. Pure.

use std::time::Duration;

use model::Millis;

/// The result of a connection check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Proof {
    /// Identifies the URL and the credential version that were checked.
    pub(crate) stamp: String,
    /// When, in wall time.
    pub(crate) at: Millis,
    /// What came out.
    pub(crate) result: Result<(), ProofError>,
    /// Consecutive failures, including this one.
    pub(crate) failures: u32,
    /// Random number for jitter, so that checks do not all reach a host at once.
    pub(crate) rng: u64,
}

/// Why a check failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ProofError {
    /// The error message; contains no secrets.
    pub(crate) message: String,
    /// Whether the failure needs user action.
    pub(crate) needs_change: bool,
    /// The earliest retry that the server allows, in wall time.
    pub(crate) not_before: Option<Millis>,
}

/// The longest wait after failures.
const MAX_BACKOFF: Duration = Duration::from_secs(300);

/// Maximum jitter added to a delay that the server requested.
const MAX_JITTER: Duration = Duration::from_secs(30);

impl Proof {
    /// Returns the time until the next check: the steady interval after a success, or an exponential backoff from
    /// `first` up to five minutes after failures, with 10% jitter. A delay that the server requested is never
    /// shortened.
    pub(crate) fn valid_for(&self, steady: Duration, first: Duration) -> Duration {
        let Err(error) = &self.result else {
            return steady;
        };
        let retries = self.failures.saturating_sub(1);
        let wait = model::time::backoff(first, MAX_BACKOFF.max(first), retries);
        let wait = wait - self.part_of(wait / 10);
        let asked = error.not_before.map_or(Duration::ZERO, |until| {
            let asked = Duration::from_millis(until.saturating_sub(self.at));
            asked + self.part_of((asked / 10).min(MAX_JITTER))
        });
        wait.max(asked)
    }

    /// Returns a random fraction of a duration.
    fn part_of(&self, whole: Duration) -> Duration {
        let millis = u64::try_from(whole.as_millis()).unwrap_or(u64::MAX);
        Duration::from_millis(self.rng.checked_rem(millis).unwrap_or(0))
    }

    /// Builds a result, continuing the failure count of the previous one. `rng` is a random number.
    pub(crate) fn after(
        before: Option<&Self>,
        stamp: String,
        at: Millis,
        result: Result<(), ProofError>,
        rng: u64,
    ) -> Self {
        let earlier = before
            .filter(|before| before.stamp == stamp)
            .map_or(0, |before| before.failures);
        let failures = if result.is_ok() { 0 } else { earlier + 1 };
        Self {
            stamp,
            at,
            result,
            failures,
            rng,
        }
    }

    /// Returns the earliest retry that the server allows, if it set one.
    fn not_before(&self) -> Option<Millis> {
        self.result.as_ref().err()?.not_before
    }
}

/// Returns whether a new check is due: the credential changed, a reconcile was requested, or the result expired. A
/// delay that the server requested overrides a reconcile request.
pub(crate) fn is_due(
    last: &Proof,
    stamp: &str,
    asked: bool,
    now: Millis,
    steady: Duration,
    first: Duration,
) -> bool {
    let valid_for = u64::try_from(last.valid_for(steady, first).as_millis()).unwrap_or(u64::MAX);
    // Reconciles are requeued at exactly the interval, so slightly early counts as due.
    let due_at = last.at.saturating_add(valid_for.saturating_sub(500));
    let left_alone = last.not_before().is_some_and(|until| now < until);
    let is_valid = now < due_at && !asked || left_alone;
    last.stamp != stamp || now < last.at || !is_valid
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEADY: Duration = Duration::from_secs(300);
    const FIRST: Duration = Duration::from_secs(10);

    fn failed(failures: u32) -> Proof {
        let error = ProofError {
            message: String::new(),
            needs_change: true,
            not_before: None,
        };
        Proof {
            stamp: "a".to_owned(),
            at: 1_000,
            result: Err(error),
            failures,
            rng: 0,
        }
    }

    fn proved() -> Proof {
        Proof {
            stamp: "a".to_owned(),
            at: 1_000,
            result: Ok(()),
            failures: 0,
            rng: 0,
        }
    }

    #[test]
    fn a_success_is_cached_for_the_steady_interval_unless_an_input_changes() {
        let due = |stamp, asked, now| is_due(&proved(), stamp, asked, now, STEADY, FIRST);
        assert!(!due("a", false, 200_000));
        assert!(due("a", false, 301_000));
        assert!(due("b", false, 2_000), "another credential");
        assert!(due("a", true, 2_000), "somebody asks");
    }

    #[test]
    fn failures_back_off_up_to_five_minutes() {
        let waits: Vec<u64> = (1..=7)
            .map(|failures| failed(failures).valid_for(STEADY, FIRST).as_secs())
            .collect();
        assert_eq!(waits, [10, 20, 40, 80, 160, 300, 300]);
        let another = Proof::after(Some(&failed(3)), "a".to_owned(), 5, failed(1).result, 0);
        assert_eq!(another.failures, 4);
        let new_credential = Proof::after(Some(&failed(3)), "b".to_owned(), 5, failed(1).result, 0);
        assert_eq!(new_credential.failures, 1);
    }

    #[test]
    fn retry_delays_are_jittered() {
        let wait = |rng| Proof { rng, ..failed(6) }.valid_for(STEADY, FIRST);
        assert_eq!(wait(29_999), Duration::from_millis(270_001));
        assert_eq!(wait(30_000), Duration::from_secs(300));
    }

    /// A failure at second 1 with a `Retry-After` of ten minutes.
    fn rate_limited(rng: u64) -> Proof {
        let mut proof = failed(1);
        if let Err(error) = &mut proof.result {
            error.not_before = Some(601_000);
        }
        Proof { rng, ..proof }
    }

    #[test]
    fn retry_after_is_honoured() {
        let due = |stamp, asked, now| is_due(&rate_limited(0), stamp, asked, now, STEADY, FIRST);
        assert!(!due("a", false, 590_000));
        assert!(!due("a", true, 590_000), "also when somebody asks");
        assert!(!due("a", false, 600_900), "not even a little earlier");
        assert!(due("a", false, 601_000));
        assert!(due("b", false, 2_000), "another credential");
        let wait = |rng| rate_limited(rng).valid_for(STEADY, FIRST);
        assert_eq!(wait(0), Duration::from_secs(600));
        assert_eq!(wait(29_999), Duration::from_millis(629_999));
    }
}
