//! Connects the admission source to the extension API and to the keeper of the webhook configurations.

use std::sync::Arc;

use aggregation::server::ApiServer;
use apiservice::{Protection, WebhookKeeper};
use applier::keep_live::KeepLive;
use attribution::AdmissionSource;
use model::Namespace;
use reconcilers::Reconcilers;
use supervisor::RunningTargets;

use crate::admission::{Reviewer, UnwatchedSink, UpdateSink};
use crate::settings::Settings;

/// The routes of the validating and the mutating webhook.
const REVIEWS: &str = "admissionreviews";
const UPDATES: &str = "applierupdates";
/// The route of the validating entries that only warn.
const UNWATCHED: &str = "unwatchededits";

fn path(route: &str) -> String {
    format!("/apis/{}/{}/{route}", views::GROUP, views::VERSION)
}

/// Returns the admission source, if it is on and attribution has been started.
pub(super) fn source(settings: &Settings) -> Option<AdmissionSource> {
    settings.resolver.as_ref()?.admission().cloned()
}

/// Adds the routes for reviews, if there is a source.
pub(super) fn serve(
    server: ApiServer,
    source: Option<AdmissionSource>,
    mirrors: RunningTargets,
    keep_live: KeepLive,
    rollbacks: applier::Rollbacks,
    own_namespace: Namespace,
) -> ApiServer {
    let Some(source) = source else {
        return server;
    };
    let unwatched = UnwatchedSink {
        source: source.clone(),
        mirrors: mirrors.clone(),
    };
    let updates = UpdateSink {
        keep_live: keep_live.clone(),
        named_appliers: source.named_appliers().clone(),
    };
    let reviewer = Reviewer {
        source,
        mirrors,
        keep_live,
        rollbacks,
        own_namespace,
    };
    server
        .with_reviews(path(REVIEWS), Arc::new(reviewer))
        .with_reviews(path(UNWATCHED), Arc::new(unwatched))
        .with_reviews(path(UPDATES), Arc::new(updates))
}

/// Returns the leader's keeper.
pub(super) fn keeper(
    settings: &Settings,
    client: kube::Client,
    reconcilers: &Reconcilers,
    mirrors: &RunningTargets,
) -> Option<WebhookKeeper> {
    let keep_live = reconcilers.keep_live().clone();
    Some(WebhookKeeper {
        client,
        name: settings.admission_webhook.clone()?,
        path: path(REVIEWS),
        source: source(settings)?,
        protection: Protection {
            path: path(UPDATES),
            namespace: settings.identity.namespace.clone(),
            is_needed: keep_live.needs_webhook(),
            objects: Box::new(move || keep_live.protected()),
        },
        unwatched_path: path(UNWATCHED),
        edit_scopes: mirrors.edit_scopes(),
        provider: Box::new(reconcilers.in_cluster_provider()),
    })
}
