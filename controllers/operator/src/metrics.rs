//! The operator's own metric families, and the one place where every crate's families are registered.

use prometheus::IntGauge;
use status_store::metrics::{Family, FamilyRow, FamilySpec, RegisterError, Registrar};
use status_store::{DirectoryReader, DirectoryWriter};

use crate::build_info;
use crate::servers::{Check, Readiness};
use crate::wiring::api_availability::AvailabilityMetrics;

/// The first part of the name of every family.
pub const PREFIX: &str = "gitopsreverser";

const BUILD_INFO: FamilySpec<2> = FamilySpec {
    name: "build_info",
    labels: ["version", "commit"],
    meaning: "Always 1; the labels identify the running build.",
    act: "Never; join it to other series to see which build they come from.",
};

const READY: FamilySpec<1> = FamilySpec {
    name: "readiness_check",
    labels: ["check"],
    meaning: "1 while the readiness check is met, else 0.",
    act: "A check stays 0 for minutes: the extension API has no endpoint, and namespaces cannot be deleted.",
};

const LEADER: FamilySpec<0> = FamilySpec {
    name: "leader",
    labels: [],
    meaning: "1 on the replica that reconciles and pushes, 0 on a standby.",
    act: "No replica has 1 for a minute: nothing is mirrored; read the Lease and the logs.",
};

const CERTIFICATE_EXPIRY: FamilySpec<1> = FamilySpec {
    name: "certificate_expiry_timestamp_seconds",
    labels: ["server"],
    meaning: "When the serving certificate of a listener (`api`, `metrics`, `audit`) expires; absent for the self-signed one of metrics.",
    act: "It is less than a week away: the certificate is not being renewed; see docs/operations/certificates.md.",
};

/// The metrics of all crates, during registration.
pub struct Metrics {
    /// Registers the metrics of the remaining components.
    pub registrar: Registrar,
    /// Whether this process leads.
    pub leader: IntGauge,
    /// The expiry of each listener's certificate.
    pub certificate_expiry: Family<IntGauge, 1>,
    /// The availability of the APIService.
    pub availability: AvailabilityMetrics,
    /// Metrics of the branch writers.
    pub branch: writer::metrics::Metrics,
    /// Metrics of the push receiver.
    pub receiver: receiver::Metrics,
    /// Metrics of the fact index and the resolver.
    pub attribution: attribution::Metrics,
    /// Metrics of the audit endpoint and the fact transport.
    pub audit: audit::Metrics,
    /// Metrics of the sources.
    pub source: source::Metrics,
}

impl Metrics {
    /// Registers the metrics of every crate except the reconcilers, which register their own.
    ///
    /// # Errors
    /// Fails on a duplicate or invalid metric name, which is a bug.
    pub fn register(
        readiness: &Readiness,
        directory: &DirectoryReader,
    ) -> Result<Self, RegisterError> {
        let mut registrar = Registrar::new(PREFIX);
        own(&mut registrar, readiness.clone())?;
        let availability = AvailabilityMetrics::register(&mut registrar)?;
        let branch = writer::metrics::Metrics::register(&mut registrar, directory)?;
        let receiver = receiver::Metrics::register(&mut registrar)?;
        let source = source::Metrics::register(&mut registrar, directory)?;
        Ok(Self {
            leader: registrar.gauge(LEADER)?.with([]),
            certificate_expiry: registrar.gauge(CERTIFICATE_EXPIRY)?,
            attribution: attribution::Metrics::register(&mut registrar)?,
            audit: audit::Metrics::register(&mut registrar)?,
            registrar,
            availability,
            branch,
            receiver,
            source,
        })
    }

    /// Registers every family without anything to read, for the reference.
    ///
    /// # Errors
    /// As [`register`](Self::register).
    pub fn describe() -> Result<Vec<FamilyRow>, RegisterError> {
        let mut metrics =
            Self::register(&Readiness::without_api(), &DirectoryWriter::new().reader())?;
        reconcilers::describe_metrics(&mut metrics.registrar)?;
        Ok(metrics.registrar.finish().1)
    }
}

fn own(registrar: &mut Registrar, readiness: Readiness) -> Result<(), RegisterError> {
    let build = registrar.gauge(BUILD_INFO)?;
    build.with([build_info::VERSION, build_info::COMMIT]).set(1);
    registrar.observe(READY, move |observations| {
        for check in Check::ALL {
            let met = if readiness.is_met(check) { 1.0 } else { 0.0 };
            observations.add([check.name()], met);
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_metric_family_documents_its_meaning_and_when_to_act() {
        let rows = Metrics::describe().unwrap();
        assert!(rows.len() > 20, "{}", rows.len());
        for row in &rows {
            assert!(row.name.starts_with("gitopsreverser_"), "{row:?}");
            for text in [row.meaning, row.act] {
                assert!(text.ends_with('.') && text.len() > 10, "{row:?}");
            }
        }
    }

    #[test]
    fn readiness_is_read_at_the_scrape() {
        let readiness = Readiness::waiting_for_api();
        let metrics = Metrics::register(&readiness, &DirectoryWriter::new().reader()).unwrap();
        let (registry, _) = metrics.registrar.finish();
        let text = || {
            prometheus::TextEncoder::new()
                .encode_to_string(&registry.gather())
                .unwrap()
        };
        assert!(text().contains("gitopsreverser_readiness_check{check=\"discovery\"} 0"));
        readiness.meet(Check::Discovery);
        assert!(text().contains("gitopsreverser_readiness_check{check=\"discovery\"} 1"));
    }
}
