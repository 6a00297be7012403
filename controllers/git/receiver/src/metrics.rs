//! Counts deliveries by outcome.

use prometheus::IntCounter;
use status_store::metrics::{Family, FamilySpec, RegisterError, Registrar};

use crate::backend::ReceiverName;

const DELIVERIES: FamilySpec<3> = FamilySpec {
    name: "receiver_deliveries_total",
    labels: ["receiver_namespace", "receiver_name", "outcome"],
    meaning: "Push deliveries by outcome. Verified ones name their GitReceiver: woken, ignored, unknown_repository, \
              unknown_branch, malformed. The others do not: rejected, stale_path, too_large, overloaded, incomplete, no_leader (a standby could not forward it).",
    act: "rejected or stale_path grows: the webhook's URL or secret is out of date. unknown_repository grows: the host \
          uses another URL than the GitProvider.",
};

/// The receiver's metrics.
#[derive(Clone)]
pub struct Metrics(Family<IntCounter, 3>);

impl Metrics {
    /// Registers the metrics.
    ///
    /// # Errors
    /// Fails if they are registered already.
    pub fn register(registrar: &mut Registrar) -> Result<Self, RegisterError> {
        registrar.counter(DELIVERIES).map(Self)
    }

    pub(crate) fn count(&self, receiver: Option<&ReceiverName>, outcome: &str) {
        let (namespace, name) = receiver.map_or(("", ""), |it| (&it.namespace, &it.name));
        self.0.with([namespace, name, outcome]).inc();
    }
}
