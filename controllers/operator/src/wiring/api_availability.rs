//! Publishes the availability of the APIService as metrics and Events.

use apiservice::Availability;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use prometheus::{IntCounter, IntGauge};
use status_store::metrics::{Family, FamilySpec, RegisterError, Registrar};
use tokio::sync::mpsc::Receiver;

use crate::settings::IdentitySettings;

/// The API server refuses an Event with a longer note.
const MAX_NOTE_BYTES: usize = 1024;

const AVAILABLE: FamilySpec<1> = FamilySpec {
    name: "apiservice_available",
    labels: ["apiservice"],
    meaning: "1 while the API server reports the APIService of the extension API as available, else 0.",
    act: "It stays 0: the API server cannot reach the operator, so the views are gone. The Event APIServiceUnreachable in the operator's namespace has the cause.",
};

const WITHDRAWALS: FamilySpec<1> = FamilySpec {
    name: "apiservice_withdrawals_total",
    labels: ["apiservice"],
    meaning: "How often the operator deleted its APIService because the API server could not reach it.",
    act: "It rises: allow traffic from the control plane to the port of the extension API.",
};

/// The metric families of the registration.
#[derive(Clone)]
pub struct AvailabilityMetrics {
    available: Family<IntGauge, 1>,
    withdrawals: Family<IntCounter, 1>,
}

impl AvailabilityMetrics {
    pub(crate) fn register(registrar: &mut Registrar) -> Result<Self, RegisterError> {
        Ok(Self {
            available: registrar.gauge(AVAILABLE)?,
            withdrawals: registrar.counter(WITHDRAWALS)?,
        })
    }
}

/// Publishes every change until the sender is dropped. The Events are about the operator's Pod, because a withdrawn
/// APIService no longer exists.
pub(super) async fn publish(
    mut changes: Receiver<Availability>,
    client: kube::Client,
    identity: IdentitySettings,
    metrics: AvailabilityMetrics,
) {
    let name = format!("{}.{}", views::VERSION, views::GROUP);
    let pod = ObjectReference {
        api_version: Some("v1".to_owned()),
        kind: Some("Pod".to_owned()),
        namespace: Some(identity.namespace.to_string()),
        name: Some(identity.pod_name.clone()),
        ..ObjectReference::default()
    };
    let reporter = Reporter {
        controller: "gitops-reverser".to_owned(),
        instance: Some(identity.pod_name),
    };
    let recorder = Recorder::new(client, reporter);
    while let Some(change) = changes.recv().await {
        let is_available = change == Availability::Available;
        metrics.available.with([&name]).set(is_available.into());
        let Availability::Unreachable {
            mut message,
            withdrawn,
        } = change
        else {
            continue;
        };
        metrics.withdrawals.with([&name]).inc_by(withdrawn.into());
        message.truncate(message.floor_char_boundary(MAX_NOTE_BYTES));
        let event = Event {
            type_: EventType::Warning,
            reason: "APIServiceUnreachable".to_owned(),
            note: Some(message),
            action: "Register".to_owned(),
            secondary: None,
        };
        if let Err(error) = recorder.publish(&event, &pod).await {
            tracing::warn!(%error, "cannot create the Event about the unreachable APIService");
        }
    }
}
