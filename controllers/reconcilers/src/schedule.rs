//! The reconcile queue of one kind. Pure: times are arguments.

use std::collections::{BTreeMap, BTreeSet};

use model::Millis;

/// What is due and what is being worked on. One object is never worked on twice at once.
#[derive(Debug)]
pub(crate) struct Schedule<K> {
    due: BTreeMap<K, Millis>,
    running: BTreeSet<K>,
}

impl<K> Default for Schedule<K> {
    fn default() -> Self {
        Self {
            due: BTreeMap::new(),
            running: BTreeSet::new(),
        }
    }
}

impl<K: Ord + Clone> Schedule<K> {
    /// Schedules a reconcile at `at`. The earliest request wins and also serves later ones.
    pub(crate) fn wake(&mut self, object_key: K, at: Millis) {
        let due = self.due.entry(object_key).or_insert(at);
        *due = (*due).min(at);
    }

    /// Takes an object that is due and marks it as being worked on.
    pub(crate) fn take(&mut self, now: Millis) -> Option<K> {
        let (object_key, _) = self
            .waiting()
            .filter(|(_, at)| **at <= now)
            .min_by_key(|(_, at)| **at)?;
        let object_key = object_key.clone();
        self.due.remove(&object_key);
        self.running.insert(object_key.clone());
        Some(object_key)
    }

    /// Records that a reconcile finished, and its requeue time.
    pub(crate) fn done(&mut self, object_key: K, again_at: Option<Millis>) {
        self.running.remove(&object_key);
        if let Some(at) = again_at {
            self.wake(object_key, at);
        }
    }

    /// Returns when the next object is due that can be worked on.
    pub(crate) fn next_due(&self) -> Option<Millis> {
        self.waiting().map(|(_, at)| *at).min()
    }

    fn waiting(&self) -> impl Iterator<Item = (&K, &Millis)> {
        self.due
            .iter()
            .filter(|(object_key, _)| !self.running.contains(*object_key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::object_key::NamespacedName;

    fn object_key(name: &str) -> NamespacedName {
        NamespacedName::named("team-a", name).unwrap()
    }

    #[test]
    fn wakeups_coalesce_into_one_at_the_earliest_time() {
        let mut schedule = Schedule::default();
        schedule.wake(object_key("a"), 50);
        schedule.wake(object_key("a"), 10);
        schedule.wake(object_key("a"), 90);
        assert_eq!(schedule.next_due(), Some(10));
        assert_eq!(schedule.take(9), None);
        assert_eq!(schedule.take(10), Some(object_key("a")));
        assert_eq!(schedule.take(99), None);
    }

    #[test]
    fn a_wakeup_during_a_reconcile_is_deferred_and_not_lost() {
        let mut schedule = Schedule::default();
        schedule.wake(object_key("a"), 0);
        schedule.take(0);
        schedule.wake(object_key("a"), 5);
        assert_eq!((schedule.take(9), schedule.next_due()), (None, None));
        schedule.done(object_key("a"), Some(300));
        assert_eq!(
            schedule.take(9),
            Some(object_key("a")),
            "the request made meanwhile comes first"
        );
        schedule.done(object_key("a"), None);
        assert_eq!(schedule.next_due(), None);
    }

    #[test]
    fn the_longest_waiting_object_is_reconciled_first() {
        let mut schedule = Schedule::default();
        schedule.wake(object_key("a"), 7);
        schedule.wake(object_key("b"), 3);
        assert_eq!(schedule.take(9), Some(object_key("b")));
        assert_eq!(schedule.take(9), Some(object_key("a")));
    }
}
