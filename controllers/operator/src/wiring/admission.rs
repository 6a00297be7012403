//! Connects the admission source to the extension API and to the keeper of the webhook configuration.

use std::sync::Arc;

use aggregation::server::{Answer, ApiServer, ReviewSink};
use apiservice::WebhookKeeper;
use applier::keep_live::KeepLive;
use attribution::AdmissionSource;
use reconcilers::Reconcilers;
use supervisor::Mirrors;

use crate::admission::answer;
use crate::settings::Settings;

fn path() -> String {
    format!("/apis/{}/{}/admissionreviews", views::GROUP, views::VERSION)
}

/// Returns the admission source, if it is on and attribution has been started.
pub(super) fn source(settings: &Settings) -> Option<AdmissionSource> {
    settings.resolver.as_ref()?.admission().cloned()
}

/// Adds the route for reviews, if there is a source.
pub(super) fn serve(
    server: ApiServer,
    source: Option<AdmissionSource>,
    mirrors: Mirrors,
    keep_live: KeepLive,
) -> ApiServer {
    match source {
        Some(source) => server.with_reviews(
            path(),
            Arc::new(Sink {
                source,
                mirrors,
                keep_live,
            }),
        ),
        None => server,
    }
}

/// Returns the leader's keeper.
pub(super) fn keeper(
    settings: &Settings,
    client: kube::Client,
    reconcilers: &Reconcilers,
) -> Option<WebhookKeeper> {
    Some(WebhookKeeper {
        client,
        name: settings.admission_webhook.clone()?,
        path: path(),
        source: source(settings)?,
        needs_run_reviews: reconcilers.keep_live().needs_run_reviews(),
        provider: Box::new(reconcilers.in_cluster_provider()),
    })
}

struct Sink {
    source: AdmissionSource,
    mirrors: Mirrors,
    keep_live: KeepLive,
}

impl ReviewSink for Sink {
    fn receive(&self, body: &[u8]) -> Result<(String, Answer), String> {
        let (uid, write) = self
            .source
            .receive(body)
            .map_err(|error| error.to_string())?;
        Ok((
            uid,
            write.map_or(Answer::Allow, |write| {
                answer(&self.mirrors, &self.keep_live, write)
            }),
        ))
    }

    fn refused(&self, outcome: &str, is_from_api_server: bool) {
        self.source.refused(outcome, is_from_api_server);
    }
}
