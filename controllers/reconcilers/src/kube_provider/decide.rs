//! Decides the conditions of a KubeProvider and whether its source runs. Pure.

use std::time::Duration;

use attribution::Resolver;
use crds::conditions::{ConditionType, Reason};
use crds::kube_provider::KubeProviderStatus;
use policy::{ConditionSet, ConditionStatus, Summary, Verdict};

use super::observe::{Connection, Observed};
use super::{admission_reviews, audit_facts, authors, route};
use crate::convert::conditions;
use crate::settings::Settings;

/// Secrets are not watched, so a kubeconfig is re-read this often: a rotation is seen within 30 seconds.
const KUBECONFIG_POLL_INTERVAL: Duration = Duration::from_secs(25);

/// The result of the decide step.
#[derive(Debug, PartialEq)]
pub(super) struct Decision {
    pub(super) status: KubeProviderStatus,
    /// Whether a source may run.
    pub(super) usable: bool,
    pub(super) next: Duration,
}

pub(super) fn decide(observed: &Observed, settings: &Settings) -> Decision {
    let before = observed.object.status.clone().unwrap_or_default();
    let generation = observed.object.metadata.generation;
    let mut set = ConditionSet::new("the connection is valid");
    validated(observed, settings, &mut set);
    sensitive_types(observed, &mut set);
    let route = audit_route(observed, &mut set);
    let resolver = settings.attribution.as_ref();
    if let (Some(source), Some(route)) = (resolver.and_then(Resolver::admission), &route) {
        admission_reviews::note(
            &observed.object,
            route,
            &source.coverage().borrow(),
            &mut set,
        );
    }
    if let (Some(resolver), Some(route)) = (resolver, &route) {
        authors::note(&resolver.unresolved().tiers(route), &mut set);
    }
    let awaits_facts = match (resolver.and_then(Resolver::audit), &route) {
        (Some(audit), Some(route)) => {
            !audit_facts::note(observed, route, audit.route_status(route), &mut set)
        }
        _ => false,
    };
    let summary = set.summary();
    let mut status = KubeProviderStatus {
        conditions: conditions::finish(&set, &before.conditions, generation, observed.now),
        observed_generation: generation,
        audit_route: route,
        ..before
    };
    if let Some(request) = &observed.request {
        status.last_handled_reconcile_at = Some(request.clone());
    }
    Decision {
        status,
        usable: summary == Summary::Ready,
        next: match summary {
            Summary::Ready if awaits_facts => settings.converging,
            Summary::Ready if observed.object.spec.secret_ref.is_some() => {
                settings.steady.min(KUBECONFIG_POLL_INTERVAL)
            }
            Summary::Ready => settings.steady,
            Summary::Reconciling | Summary::Stalled => settings.converging,
        },
    }
}

fn validated(observed: &Observed, settings: &Settings, set: &mut ConditionSet) {
    let (verdict, reason, message) = match &observed.connection {
        Connection::InCluster { .. } if settings.in_cluster.allows(&observed.key) => (
            Verdict::Met,
            Reason::InCluster,
            "the operator's own identity is used".to_owned(),
        ),
        Connection::InCluster { .. } => (
            Verdict::Stalled,
            Reason::InClusterNotAuthorized,
            format!(
                "{} is not listed in --in-cluster-kube-providers; have the installer list it, or set \
                 secretRef",
                observed.key
            ),
        ),
        Connection::KubeConfig { .. } => (
            Verdict::Met,
            Reason::Succeeded,
            "the kubeconfig can be used".to_owned(),
        ),
        Connection::Unusable(error) => (Verdict::Stalled, error.reason(), error.to_string()),
    };
    set.gate(
        ConditionType::Validated.as_str(),
        verdict,
        reason.as_str(),
        message,
    );
}

/// An unserved type does not stop mirroring, because it may be meant for another cluster or be installed later.
fn sensitive_types(observed: &Observed, set: &mut ConditionSet) {
    let unserved = &observed.source.unserved_sensitive;
    if unserved.is_empty() {
        return;
    }
    let message = format!(
        "--additional-sensitive-resources names types that this cluster does not serve: {}; compare them with kubectl \
         api-resources, because a misspelt entry leaves the intended type in plain text",
        Vec::from_iter(unserved.iter().map(ToString::to_string)).join(", ")
    );
    set.note(
        ConditionType::SensitiveTypesServed.as_str(),
        ConditionStatus::False,
        Reason::SensitiveTypeNotServed.as_str(),
        message,
    );
}

/// A route conflict does not change `Validated`, which reflects only the credential.
fn audit_route(observed: &Observed, set: &mut ConditionSet) -> Option<String> {
    let route = match route::of(&observed.object_key, &observed.object) {
        Ok(route) => route,
        Err(too_long) => {
            let reason = Reason::AuditRouteTooLong.as_str();
            set.contribute(Verdict::Stalled, reason, too_long.to_string());
            return None;
        }
    };
    let providers = observed.providers.iter().map(AsRef::as_ref);
    if let Some(holder) = route::held_elsewhere(&observed.object_key, &route, providers) {
        let message = format!(
            "namespace \"{holder}\" holds audit route {route}; give this provider another one in \
             spec.attribution.auditRoute"
        );
        set.contribute(
            Verdict::Stalled,
            Reason::AuditRouteConflict.as_str(),
            message,
        );
    }
    Some(route.to_string())
}
