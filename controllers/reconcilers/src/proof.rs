//! When a proof against a Git server is made anew. Pure.

use std::time::Duration;

use model::Millis;

/// What a proof found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Proof {
    /// What was proved: the URL and the incarnation of the credential.
    pub(crate) stamp: String,
    /// When, in wall time.
    pub(crate) at: Millis,
    /// What came out.
    pub(crate) result: Result<(), ProofError>,
    /// How many in a row failed, this one included.
    pub(crate) failures: u32,
    /// A random number, by which waits differ so that not everybody asks a host at the same moment.
    pub(crate) rng: u64,
}

/// Why a proof failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ProofError {
    /// What happened, safe to show.
    pub(crate) message: String,
    /// Whether it fails until somebody changes something.
    pub(crate) needs_change: bool,
    /// Until when the server asks to be left alone, in wall time (D35).
    pub(crate) not_before: Option<Millis>,
}

/// The longest wait after failures.
const LONGEST_WAIT: Duration = Duration::from_secs(300);

/// By how much a wait that a server asked for is exceeded at the most.
const LONGEST_DELAY: Duration = Duration::from_secs(30);

impl Proof {
    /// Returns how long the proof stands before it is made anew: the steady interval while it succeeds, and
    /// from `first` on twice as long each time while it fails, up to five minutes, so that a server is not hammered.
    /// A tenth of a wait is left to chance. A wait that the server asked for is never cut short.
    pub(crate) fn valid_for(&self, steady: Duration, first: Duration) -> Duration {
        let Err(fault) = &self.result else {
            return steady;
        };
        let doublings = self.failures.saturating_sub(1).min(8);
        let doubled = first.saturating_mul(1 << doublings);
        let wait = doubled.min(LONGEST_WAIT).max(first);
        let wait = wait - self.part_of(wait / 10);
        let asked = fault.not_before.map_or(Duration::ZERO, |until| {
            let asked = Duration::from_millis(until.saturating_sub(self.at));
            asked + self.part_of((asked / 10).min(LONGEST_DELAY))
        });
        wait.max(asked)
    }

    /// Returns as much of a time as the dice say.
    fn part_of(&self, whole: Duration) -> Duration {
        let millis = u64::try_from(whole.as_millis()).unwrap_or(u64::MAX);
        Duration::from_millis(self.rng.checked_rem(millis).unwrap_or(0))
    }

    /// Counts a failure on top of the proof before it. `rng` is a random number.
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

    /// Until when the server asks not to be asked, if it does.
    fn not_before(&self) -> Option<Millis> {
        self.result.as_ref().err()?.not_before
    }
}

/// Says whether a proof has to be made anew: the credential is another one, somebody asks, or it no longer
/// stands. A server that asks to be left alone is, also when somebody asks.
pub(crate) fn is_due(
    last: &Proof,
    stamp: &str,
    asked: bool,
    now: Millis,
    steady: Duration,
    first: Duration,
) -> bool {
    let stands = u64::try_from(last.valid_for(steady, first).as_millis()).unwrap_or(u64::MAX);
    // A look comes back on the interval itself, so a little earlier counts as on time.
    let due_at = last.at.saturating_add(stands.saturating_sub(500));
    let left_alone = last.not_before().is_some_and(|until| now < until);
    let stands = now < due_at && !asked || left_alone;
    last.stamp != stamp || now < last.at || !stands
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEADY: Duration = Duration::from_secs(300);
    const FIRST: Duration = Duration::from_secs(10);

    fn failed(failures: u32) -> Proof {
        let fault = ProofError {
            message: String::new(),
            needs_change: true,
            not_before: None,
        };
        Proof {
            stamp: "a".to_owned(),
            at: 1_000,
            result: Err(fault),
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
    fn a_success_stands_for_the_steady_interval_unless_something_changed() {
        let due = |stamp, asked, now| is_due(&proved(), stamp, asked, now, STEADY, FIRST);
        assert!(!due("a", false, 200_000));
        assert!(due("a", false, 301_000));
        assert!(due("b", false, 2_000), "another credential");
        assert!(due("a", true, 2_000), "somebody asks");
    }

    #[test]
    fn failures_wait_longer_each_time_up_to_five_minutes() {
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
    fn failures_do_not_all_wait_equally_long() {
        let wait = |rng| Proof { rng, ..failed(6) }.valid_for(STEADY, FIRST);
        assert_eq!(wait(29_999), Duration::from_millis(270_001));
        assert_eq!(wait(30_000), Duration::from_secs(300));
    }

    /// A server asked at second 1 to be left alone for ten minutes.
    fn asked_for_patience(rng: u64) -> Proof {
        let mut proof = failed(1);
        if let Err(fault) = &mut proof.result {
            fault.not_before = Some(601_000);
        }
        Proof { rng, ..proof }
    }

    #[test]
    fn a_server_that_names_a_time_is_left_alone_until_then() {
        let due =
            |stamp, asked, now| is_due(&asked_for_patience(0), stamp, asked, now, STEADY, FIRST);
        assert!(!due("a", false, 590_000));
        assert!(!due("a", true, 590_000), "also when somebody asks");
        assert!(!due("a", false, 600_900), "not even a little earlier");
        assert!(due("a", false, 601_000));
        assert!(due("b", false, 2_000), "another credential");
        let wait = |rng| asked_for_patience(rng).valid_for(STEADY, FIRST);
        assert_eq!(wait(0), Duration::from_secs(600));
        assert_eq!(wait(29_999), Duration::from_millis(629_999));
    }
}
