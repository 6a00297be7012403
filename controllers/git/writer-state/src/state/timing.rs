//! Gives each change its base commit, and notes when it becomes late. The Git job decides conflicts by these.

use std::sync::Arc;

use model::{Change, Delay, Delivery, Millis, Now};
use status_store::PublicationErrorKind;

use super::{BranchState, Draft, DraftKind};
use crate::message::{BranchMessage, Event};

/// How long a closed window may wait for its cycle, beyond the push cooldown, and still be fresh.
const FRESH_FOR: Millis = 60_000;

impl BranchState {
    /// Sets the timing of the changes that an event brings.
    pub(super) fn time_changes(&self, event: &mut Event) {
        match event {
            Event::Recovered { deliveries, .. } => {
                for recovered in deliveries {
                    set_timing(&mut recovered.delivery, recovered.base.clone(), Delay::Late);
                }
            }
            Event::Received {
                message: BranchMessage::Deliver(accepted),
                ..
            } => {
                let base = self.base_of(&accepted.delivery.target);
                set_timing(&mut accepted.delivery, base, Delay::Fresh);
            }
            _ => {}
        }
    }

    /// Returns a test for whether a change that waits since some time is late. A lost race does not count.
    fn has_waited(&self, now: Millis) -> impl Fn(Millis) -> bool + use<> {
        let error = self.retry.as_ref().map(|retry| retry.cycle_error);
        let has_failed = error.is_some_and(|error| error != PublicationErrorKind::Contended);
        let longest = FRESH_FOR.saturating_add(self.settings.push_cooldown);
        move |since| has_failed || since.saturating_add(longest) < now
    }

    /// Marks the changes that wait for a Git job which fails or is slow, or for a long apply.
    pub(super) fn mark_late_parked(&mut self) {
        let has_waited = self.has_waited(self.step_time.monotonic);
        for (arrived, change) in self.applies.parked_changes() {
            if has_waited(arrived) {
                mark_late(change);
            }
        }
    }

    /// Marks the queued changes that have waited for more than their window and push.
    pub(super) fn mark_late_writes(&mut self, now: Now) {
        let has_waited = self.has_waited(now.monotonic);
        let becomes_late =
            |window: &Draft| has_waited(window.closed_at.monotonic) && !window.is_late();

        for draft in self
            .writes
            .drafts
            .iter_mut()
            .filter(|draft| becomes_late(draft))
        {
            Arc::make_mut(draft).mark_late();
        }
        for write in &mut self.writes.pending {
            if write.window.as_deref().is_some_and(becomes_late)
                && let Some(window) = &mut Arc::make_mut(write).window
            {
                Arc::make_mut(window).mark_late();
            }
        }
    }
}

impl Draft {
    /// Returns whether all of its changes are late, as those of a snapshot are.
    pub fn is_late(&self) -> bool {
        self.entries()
            .iter()
            .all(|entry| entry.change.timing().is_late())
    }

    pub(super) fn mark_late(&mut self) {
        if let DraftKind::Window { entries, .. } = &mut self.kind {
            for entry in entries {
                mark_late(&mut entry.change);
            }
        }
    }
}

pub(super) fn mark_late(change: &mut Change) {
    if !change.timing().is_late() {
        change.timing_mut().delay = Delay::Late;
    }
}

/// A change from the watch history is as old as its checkpoint.
fn set_timing(delivery: &mut Delivery, base: Option<model::CommitId>, delay: Delay) {
    *delivery.change.timing_mut() = match &delivery.recovered {
        Some(recovered) => model::Timing {
            base: recovered.since.clone(),
            delay: Delay::Recovered,
        },
        None => model::Timing { base, delay },
    };
}
