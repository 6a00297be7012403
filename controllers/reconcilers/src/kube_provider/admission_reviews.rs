//! The `AdmissionReviewsReceived` condition. It is never part of `Ready`.

use std::sync::Arc;
use std::time::Duration;

use attribution::admission::{Coverage, WebhookStatus};
use crds::KubeProvider;
use crds::conditions::{ConditionType, Reason};
use policy::{ConditionSet, ConditionStatus};
use tokio::sync::watch;

use crate::context::{Context, object_keys};
use crate::routes::Wake;

/// How many uncovered types a message names.
const MAX_NAMED_TYPES: usize = 20;

/// Adds the condition.
pub(super) fn note(
    provider: &KubeProvider,
    route: &str,
    coverage: &Coverage,
    set: &mut ConditionSet,
) {
    use ConditionStatus::{False, True, Unknown};
    let (status, reason, message) = match &coverage.status {
        _ if provider.spec.secret_ref.is_some() => (
            False,
            Reason::RemoteCluster,
            "only the operator's own cluster sends admission reviews; set up audit events to name authors here".to_owned(),
        ),
        WebhookStatus::Pending => (Unknown, Reason::NotRegistered, "the webhook has not been checked yet".to_owned()),
        WebhookStatus::NotRegistered(cause) => (False, Reason::NotRegistered, cause.clone()),
        WebhookStatus::ProbeFailed(cause) => (False, Reason::ProbeFailed, cause.clone()),
        WebhookStatus::Received => (True, Reason::Received, received(coverage, route)),
    };
    set.note(
        ConditionType::AdmissionReviewsReceived.as_str(),
        status,
        reason.as_str(),
        message,
    );
}

fn received(coverage: &Coverage, route: &str) -> String {
    let mut uncovered = Vec::from_iter(coverage.uncovered(route));
    if uncovered.is_empty() {
        return "admission reviews arrive".to_owned();
    }
    if uncovered.len() > MAX_NAMED_TYPES {
        let more = uncovered.split_off(MAX_NAMED_TYPES).len();
        uncovered.push(format!("and {more} more"));
    }
    format!(
        "admission reviews arrive; not covered: {}",
        uncovered.join(", ")
    )
}

/// Wakes the in-cluster providers, and the targets with `spec.keepLive`, whenever the state of the webhook changes.
pub(crate) async fn follow(context: Arc<Context>, mut coverage: watch::Receiver<Coverage>) {
    while coverage.changed().await.is_ok() {
        let providers = &context.stores.kube_providers;
        for name in object_keys(providers.state_filter(|it| it.spec.secret_ref.is_none())) {
            context
                .wakes
                .send(Wake::KubeProvider(name), Duration::ZERO)
                .await;
        }
        let targets = &context.stores.git_targets;
        for name in object_keys(targets.state_filter(|it| it.spec.keep_live.is_some())) {
            context
                .wakes
                .send(Wake::GitTarget(name), Duration::ZERO)
                .await;
        }
    }
}
