//! Whether a cycle is running or waiting for a host permit.
//!
//! A cycle is requested only after the permit is granted, so that it works on the latest state.

use model::{Millis, Now};

/// Time after which a wait for a permit is reported, in milliseconds.
const TIMEOUT: Millis = 10_000;

/// Scheduling state of the Git cycle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CycleState {
    /// No cycle is wanted, or not yet.
    Rests,
    /// A permit was requested.
    Waits {
        since: Now,
        /// Whether the wait is long enough to report.
        is_reported: bool,
    },
    /// A cycle runs.
    Runs,
}

impl CycleState {
    /// Starts waiting for a permit.
    pub(super) fn waits(since: Now) -> Self {
        Self::Waits {
            since,
            is_reported: false,
        }
    }

    /// Marks the wait as reported once it exceeds the timeout.
    pub(super) fn pass(&mut self, now: Now) {
        if self.report_at().is_some_and(|at| at <= now.monotonic)
            && let Self::Waits { is_reported, .. } = self
        {
            *is_reported = true;
        }
    }

    /// Returns the start of the wait, once it is reported.
    pub(super) fn reported_since(self) -> Option<Now> {
        match self {
            Self::Waits {
                since,
                is_reported: true,
            } => Some(since),
            Self::Waits { .. } | Self::Rests | Self::Runs => None,
        }
    }

    /// Returns when the wait is due to be reported; `None` once it has been.
    pub(super) fn report_at(self) -> Option<Millis> {
        match self {
            Self::Waits {
                since,
                is_reported: false,
            } => Some(since.monotonic.saturating_add(TIMEOUT)),
            Self::Waits { .. } | Self::Rests | Self::Runs => None,
        }
    }
}
