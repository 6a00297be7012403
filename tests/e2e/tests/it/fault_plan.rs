//! Scripted faults for a relay.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use testkit::relay::Fate;

/// A queue of faults, each with the request that triggers it.
#[derive(Clone, Default)]
pub(crate) struct FaultPlan(Arc<Mutex<VecDeque<(&'static str, Fate)>>>);

impl FaultPlan {
    /// Queues a fault for the next request whose request line contains this string.
    pub(crate) fn inject(&self, pattern: &'static str, fate: Fate) {
        self.0.lock().unwrap().push_back((pattern, fate));
    }

    pub(crate) fn of(&self, line: &str) -> Fate {
        let mut plan = self.0.lock().unwrap();
        match plan.front() {
            Some((pattern, _)) if line.contains(pattern) => {
                plan.pop_front().map_or(Fate::Pass, |(_, fate)| fate)
            }
            _ => Fate::Pass,
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.0.lock().unwrap().is_empty()
    }
}
