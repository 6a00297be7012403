//! The metrics of applies. A claim has its series while its dispatcher runs.

use std::time::Duration;

use crds::applier_claim::OperationReason;
use model::ClaimKey;
use prometheus::{Histogram, IntCounter, IntGauge};
use status_store::metrics::{Family, FamilySpec, RegisterError, Registrar};

const CLAIM: [&str; 3] = ["claim_kind", "claim_namespace", "claim_name"];

const REQUESTS: FamilySpec<5> = FamilySpec {
    name: "apply_requests_total",
    labels: [CLAIM[0], CLAIM[1], CLAIM[2], "reason", "result"],
    meaning: "Attempts to apply. The reason is ForeignCommit, Refusal, Repair, CatchUp, or Discovered for an apply that \
              somebody else started. The result is succeeded, failed, undelivered (the applier could not be asked) or \
              declined (the branch moved first, or a dependency was not ready).",
    act: "failed or undelivered grows: read the claim's Ready message and status.operation.",
};

const PENDING: FamilySpec<3> = FamilySpec {
    name: "apply_pending_seconds",
    labels: CLAIM,
    meaning: "How long an apply has been due or running without a success; 0 if none is.",
    act: "Above a few minutes: commits do not reach the cluster. BranchStatus shows what holds the apply back.",
};

const REPAIR_PENDING: FamilySpec<3> = FamilySpec {
    name: "apply_repair_pending",
    labels: CLAIM,
    meaning: "1 while an apply has overwritten a newer live edit that no later apply has restored.",
    act: "When it stays 1: Git has the edit and the cluster does not. Find out why applies fail.",
};

const WITHHELD: FamilySpec<4> = FamilySpec {
    name: "apply_withheld_total",
    labels: [CLAIM[0], CLAIM[1], CLAIM[2], "class"],
    meaning: "Writes of the applier that were kept out of Git: an echo touched no newer edit, an overwrite reverted one.",
    act: "overwrite grows steadily: users or a controller edit the objects during most applies.",
};

const DURATION: FamilySpec<3> = FamilySpec {
    name: "apply_duration_seconds",
    labels: CLAIM,
    meaning: "Time from a request to the completion of its apply.",
    act: "When it grows: health checks or hooks of the applier are slow, and every later commit waits for them.",
};

const DURATION_BUCKETS: &[f64] = &[0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 300.0, 900.0];
const DISCOVERED: &str = "Discovered";
const CLASSES: [&str; 2] = ["echo", "overwrite"];

/// How an attempt ended.
#[derive(Debug, Clone, Copy)]
pub(crate) enum RequestResult {
    Succeeded,
    Failed,
    Undelivered,
    Declined,
}

impl RequestResult {
    const ALL: [Self; 4] = [
        Self::Succeeded,
        Self::Failed,
        Self::Undelivered,
        Self::Declined,
    ];

    fn as_str(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Undelivered => "undelivered",
            Self::Declined => "declined",
        }
    }
}

/// The families of all claims.
#[derive(Clone)]
pub struct Metrics {
    requests: Family<IntCounter, 5>,
    pending: Family<IntGauge, 3>,
    repair_pending: Family<IntGauge, 3>,
    withheld: Family<IntCounter, 4>,
    duration: Family<Histogram, 3>,
}

impl Metrics {
    /// Registers the families.
    ///
    /// # Errors
    /// Returns the family that is registered already.
    pub fn register(registrar: &mut Registrar) -> Result<Self, RegisterError> {
        Ok(Self {
            requests: registrar.counter(REQUESTS)?,
            pending: registrar.gauge(PENDING)?,
            repair_pending: registrar.gauge(REPAIR_PENDING)?,
            withheld: registrar.counter(WITHHELD)?,
            duration: registrar.histogram(DURATION, DURATION_BUCKETS)?,
        })
    }

    /// Counts an attempt; one without a reason was discovered.
    pub(crate) fn count(&self, claim: &ClaimKey, reason: Option<&str>, result: RequestResult) {
        let [kind, namespace, name] = labels(claim);
        let reason = reason.unwrap_or(DISCOVERED);
        self.requests
            .with([kind, namespace, name, reason, result.as_str()])
            .inc();
    }

    pub(crate) fn observe_duration(&self, claim: &ClaimKey, duration: Duration) {
        self.duration
            .with(labels(claim))
            .observe(duration.as_secs_f64());
    }

    pub(crate) fn set_pending(&self, claim: &ClaimKey, seconds: i64, is_repair: bool) {
        self.pending.with(labels(claim)).set(seconds);
        self.repair_pending
            .with(labels(claim))
            .set(is_repair.into());
    }

    pub(crate) fn add_withheld(&self, claim: &ClaimKey, echoes: u64, overwrites: u64) {
        let [kind, namespace, name] = labels(claim);
        for (class, count) in CLASSES.into_iter().zip([echoes, overwrites]) {
            self.withheld
                .with([kind, namespace, name, class])
                .inc_by(count);
        }
    }

    pub(crate) fn forget(&self, claim: &ClaimKey) {
        let [kind, namespace, name] = labels(claim);
        let reasons = OperationReason::ALL.iter().map(|reason| reason.as_str());
        for reason in reasons.chain([DISCOVERED]) {
            for result in RequestResult::ALL {
                self.requests
                    .forget([kind, namespace, name, reason, result.as_str()]);
            }
        }
        for class in CLASSES {
            self.withheld.forget([kind, namespace, name, class]);
        }
        self.pending.forget(labels(claim));
        self.repair_pending.forget(labels(claim));
        self.duration.forget(labels(claim));
    }
}

fn labels(claim: &ClaimKey) -> [&str; 3] {
    [
        claim.kind.claim_kind(),
        claim.namespace.as_str(),
        claim.name.as_str(),
    ]
}
