//! The metrics of `spec.keepLive`. A target has its series while it has that field.

use model::TargetKey;
use prometheus::{IntCounter, IntGauge};
use status_store::metrics::{Family, FamilySpec, RegisterError, Registrar};

const TARGET: [&str; 2] = ["gittarget_namespace", "gittarget_name"];

const HOLDS: FamilySpec<2> = FamilySpec {
    name: "keep_live_holds",
    labels: TARGET,
    meaning: "Appliers with objects whose edits are kept live.",
    act: "When it stays above 0: an edit waits for its push, merge or fetch. The GitTarget's status.holds names each applier.",
};

const EVENTS: FamilySpec<3> = FamilySpec {
    name: "keep_live_events_total",
    labels: [TARGET[0], TARGET[1], "event"],
    meaning: "The event is write_kept (also on a dry run), hold_expired, fetched (an applier has got a commit) or \
              request_failed. run_denied is always 0.",
    act: "hold_expired grows: edits are reverted, because a push, merge or fetch takes longer than the timeout. \
          request_failed grows: read the GitTarget's Events.",
};

/// A value of the label `event`.
#[derive(Debug, Clone, Copy)]
pub(super) enum Counted {
    /// Never counted. The series is released.
    RunDenied,
    WriteKept,
    HoldExpired,
    Fetched,
    RequestFailed,
}

impl Counted {
    const ALL: [Self; 5] = [
        Self::RunDenied,
        Self::WriteKept,
        Self::HoldExpired,
        Self::Fetched,
        Self::RequestFailed,
    ];

    fn as_str(self) -> &'static str {
        match self {
            Self::RunDenied => "run_denied",
            Self::WriteKept => "write_kept",
            Self::HoldExpired => "hold_expired",
            Self::Fetched => "fetched",
            Self::RequestFailed => "request_failed",
        }
    }
}

/// The families of all targets.
pub struct Metrics {
    holds: Family<IntGauge, 2>,
    events: Family<IntCounter, 3>,
}

impl Metrics {
    /// Registers the families.
    ///
    /// # Errors
    /// Returns the family that is registered already.
    pub fn register(registrar: &mut Registrar) -> Result<Self, RegisterError> {
        Ok(Self {
            holds: registrar.gauge(HOLDS)?,
            events: registrar.counter(EVENTS)?,
        })
    }

    /// Starts the series at zero, so that their first increase shows.
    pub(super) fn add(&self, target: &TargetKey) {
        self.set_holds(target, 0);
        for event in Counted::ALL {
            self.events.with(labels(target, event)).inc_by(0);
        }
    }

    pub(super) fn forget(&self, target: &TargetKey) {
        self.holds
            .forget([target.namespace.as_str(), target.name.as_str()]);
        for event in Counted::ALL {
            self.events.forget(labels(target, event));
        }
    }

    pub(super) fn set_holds(&self, target: &TargetKey, count: usize) {
        let gauge = self
            .holds
            .with([target.namespace.as_str(), target.name.as_str()]);
        gauge.set(i64::try_from(count).unwrap_or(i64::MAX));
    }

    pub(super) fn count(&self, target: &TargetKey, event: Counted) {
        self.events.with(labels(target, event)).inc();
    }
}

fn labels(target: &TargetKey, event: Counted) -> [&str; 3] {
    [
        target.namespace.as_str(),
        target.name.as_str(),
        event.as_str(),
    ]
}
