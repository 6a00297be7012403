//! Lists a collection again while it has a count that is reported as `Autoscaled`. Pure.
//!
//! The writes of an autoscaler reach no branch writer, so only a snapshot shows that it has replaced the count.

use std::time::Duration;

use model::{Collection, Millis, RefusalCode};

use super::gates;
use super::observe::Observed;

const INTERVAL: Millis = 120_000;

/// The time of the next snapshots.
#[derive(Debug, Default)]
pub(super) struct Recheck(Option<Millis>);

impl Recheck {
    /// Returns the collections to list now.
    pub(super) fn due(&mut self, observed: &Observed) -> Vec<Collection> {
        let entries = gates::target_view(observed)
            .into_iter()
            .flat_map(|view| view.unwritten.entries.iter());
        let reports = entries
            .map(|entry| &entry.refusal)
            .filter(|report| report.code == RefusalCode::Autoscaled);
        let objects = Vec::from_iter(reports.filter_map(|report| report.object.as_ref()));
        if !self.advance(!objects.is_empty(), observed.now) {
            return Vec::new();
        }

        let watched = gates::current_streams(observed)
            .into_iter()
            .flat_map(|target| target.streams.keys());
        watched
            .filter(|collection| objects.iter().any(|id| collection.holds(id)))
            .cloned()
            .collect()
    }

    pub(super) fn remaining(&self, now: Millis) -> Duration {
        self.0.map_or(Duration::MAX, |at| {
            Duration::from_millis(at.saturating_sub(now))
        })
    }

    fn advance(&mut self, has_reports: bool, now: Millis) -> bool {
        let is_due = self.0.take_if(|at| *at <= now).is_some();
        self.0 = has_reports.then(|| self.0.unwrap_or(now + INTERVAL));
        is_due && has_reports
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_checked_once_in_each_interval_until_it_ends() {
        let mut recheck = Recheck::default();
        let due = [0, INTERVAL - 1, INTERVAL, INTERVAL + 1].map(|now| recheck.advance(true, now));
        assert_eq!(due, [false, false, true, false]);

        assert!(!recheck.advance(false, 2 * INTERVAL));
        assert_eq!(recheck.remaining(0), Duration::MAX);
    }
}
