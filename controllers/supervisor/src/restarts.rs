//! Restart backoff for actors that exited unexpectedly or failed to start. Independent of the actor type.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{GitBranchKey, KubeProviderKey};
use tokio::time::Instant;

/// The first and the longest wait before an actor is started again.
const FIRST_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(60);
/// How long an actor has to run before its earlier failures are forgotten.
const STEADY: Duration = Duration::from_secs(600);

/// The object that an actor serves.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ActorKey {
    Branch(GitBranchKey),
    Source(KubeProviderKey),
}

/// Scheduled restarts, each with the value to start.
#[derive(Debug)]
pub(crate) struct Restarts<T> {
    waiting: BTreeMap<ActorKey, (Instant, T)>,
    failures: BTreeMap<ActorKey, u32>,
}

impl<T> Default for Restarts<T> {
    fn default() -> Self {
        Self {
            waiting: BTreeMap::new(),
            failures: BTreeMap::new(),
        }
    }
}

impl<T> Restarts<T> {
    /// Schedules a restart with a delay that grows with consecutive failures. `ran` is the duration of the last run.
    pub(crate) fn later(&mut self, who: ActorKey, what: T, ran: Duration, now: Instant) {
        let failures = self.failures.entry(who.clone()).or_default();
        *failures = if ran >= STEADY {
            1
        } else {
            failures.saturating_add(1)
        };
        let wait = model::time::backoff(FIRST_DELAY, MAX_DELAY, *failures - 1);
        self.waiting.insert(who, (now + wait, what));
    }

    /// Replaces the value to start without changing its time. Returns the value if no restart is scheduled.
    pub(crate) fn replace(&mut self, who: &ActorKey, what: T) -> Option<T> {
        match self.waiting.get_mut(who) {
            None => Some(what),
            Some((_, waiting)) => {
                *waiting = what;
                None
            }
        }
    }

    /// Clears the failure history and cancels the scheduled restart, returning its value.
    pub(crate) fn forget(&mut self, who: &ActorKey) -> Option<T> {
        self.failures.remove(who);
        self.waiting.remove(who).map(|(_, what)| what)
    }

    /// Returns when the next start is due.
    pub(crate) fn next(&self) -> Option<Instant> {
        self.waiting.values().map(|(at, _)| *at).min()
    }

    /// Removes and returns the restarts that are due.
    pub(crate) fn due(&mut self, now: Instant) -> Vec<T> {
        let due = self.waiting.extract_if(.., |_, (at, _)| *at <= now);
        due.map(|(_, (_, what))| what).collect()
    }

    /// Iterates over the scheduled restarts.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.waiting.values().map(|(_, what)| what)
    }
}

#[cfg(test)]
mod tests {
    use model::{Namespace, ObjectName};

    use super::*;

    fn live() -> ActorKey {
        ActorKey::Branch(GitBranchKey::new(
            Namespace::new("team-a").unwrap(),
            ObjectName::new("live").unwrap(),
        ))
    }

    /// Returns the restart delay after each of a series of failed runs with these durations.
    fn waits(runs: &[Duration]) -> Vec<u64> {
        let mut restarts = Restarts::default();
        let now = Instant::now();
        let wait = |ran: &Duration| {
            restarts.later(live(), (), *ran, now);
            restarts.next().map(|at| (at - now).as_secs())
        };
        runs.iter().filter_map(wait).collect()
    }

    #[test]
    fn each_failure_in_a_row_doubles_the_wait_up_to_a_minute() {
        assert_eq!(waits(&[Duration::ZERO; 8]), [1, 2, 4, 8, 16, 32, 60, 60]);
    }

    #[test]
    fn a_long_run_resets_the_backoff() {
        let short = Duration::from_secs(599);
        assert_eq!(waits(&[short, short, STEADY, short]), [1, 2, 1, 2]);
    }

    #[test]
    fn a_new_order_does_not_shorten_the_backoff() {
        let mut restarts = Restarts::default();
        let now = Instant::now();
        assert_eq!(restarts.replace(&live(), "new"), Some("new"));
        restarts.later(live(), "old", Duration::ZERO, now);
        let at = restarts.next();
        assert_eq!(restarts.replace(&live(), "new"), None);
        assert_eq!(restarts.next(), at);
        assert!(restarts.due(now).is_empty());
        assert_eq!(restarts.due(now + FIRST_DELAY), ["new"]);
        assert_eq!(restarts.next(), None);
    }

    #[test]
    fn forgetting_an_actor_cancels_its_restart_and_resets_its_backoff() {
        let mut restarts = Restarts::default();
        let now = Instant::now();
        restarts.later(live(), "one", Duration::ZERO, now);
        restarts.later(live(), "two", Duration::ZERO, now);
        assert_eq!(restarts.forget(&live()), Some("two"));
        assert_eq!(restarts.next(), None);
        restarts.later(live(), "three", Duration::ZERO, now);
        assert_eq!(restarts.next(), Some(now + FIRST_DELAY));
    }
}
