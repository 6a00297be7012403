//! Starts the components in order and stops them in reverse.
//!
//! Metrics start first, then the fleet supervisor, the reconcilers and the served APIs. Probes and metrics stay up
//! until exit, so that a long drain can be observed. [`control`] runs the actors and reconcilers, and [`extension_api`]
//! the aggregated API.

pub(crate) mod api_availability;
mod attribution;
mod control;
mod extension_api;
mod push_receiver;

use std::sync::Arc;

use anyhow::Context;
use board::DirectoryWriter;
use prometheus::Registry;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use self::attribution::Attribution;
use crate::flags::value::Listen;
use crate::leader_election::Election;
use crate::metrics::Metrics;
use crate::servers::{self, Readiness, health, scrape};
use crate::settings::Settings;
use control::Control;
use extension_api::ExtensionApi;

/// Runs the operator until `shutdown` is cancelled or a part that everything needs has failed.
///
/// # Errors
/// Returns why a part could not be started, or which part ended on its own.
pub async fn run(mut settings: Settings, shutdown: CancellationToken) -> anyhow::Result<()> {
    let readiness = match settings.api.listen {
        Listen::Off => Readiness::without_api(),
        Listen::At(_) => Readiness::waiting_for_api(),
    };
    let directory = DirectoryWriter::new();
    let directory_reader = directory.reader();
    let mut metrics = Metrics::register(&readiness, &directory_reader)?;
    let mut attribution = Attribution::start(&mut settings, &metrics).await?;
    let client = reconcilers::own_client(settings.source.kubeconfig.as_deref())
        .await
        .context(
            "cannot load the cluster configuration; run in a Pod, or use --kubeconfig or KUBECONFIG",
        )?;
    let mut election = Election::start(&settings, client.clone());
    let leadership = election.leadership.clone();
    let mirrors = fleet::Mirrors::default();
    let mut control = Control::start(
        &settings,
        client.clone(),
        directory,
        leadership,
        &mirrors,
        &mut metrics,
    )?;
    let (registry, _) = metrics.registrar.finish();
    let last = CancellationToken::new();
    let mut servers = serve_beside(&settings, &readiness, registry, &last).await?;
    let mut api = ExtensionApi::start(
        &settings.api,
        client.clone(),
        directory_reader,
        mirrors,
        election.leadership.clone(),
        &readiness,
    )
    .await?;
    api.publish_availability(client, settings.identity.clone(), metrics.availability);

    let failed = tokio::select! {
        () = shutdown.cancelled() => None,
        error = control.failed() => Some(error),
        error = api.failed() => Some(error),
        error = attribution.failed() => Some(error),
        error = election.failed() => Some(error),
    };
    if failed.is_none() {
        attribution.drain().await;
    }
    readiness.shut_down();
    api.deregister().await;
    control.stop().await;
    election.release().await;
    api.stop().await;
    attribution.stop().await;
    last.cancel();
    while let Some(ended) = servers.join_next().await {
        ended?;
    }
    failed.map_or(Ok(()), Err)
}

/// Starts the servers for probes and metrics.
async fn serve_beside(
    settings: &Settings,
    readiness: &Readiness,
    registry: Registry,
    last: &CancellationToken,
) -> anyhow::Result<JoinSet<()>> {
    let mut servers = JoinSet::new();
    if let Some(bound) = servers::bind("health", &settings.servers.health).await? {
        let readiness = readiness.clone();
        let answer = Arc::new(move |path: &str, query: Option<&str>| {
            health::answer(path, query, &readiness)
        });
        servers.spawn(servers::serve(bound, answer, last.clone()));
    }
    if let Some(bound) = servers::bind("metrics", &settings.servers.metrics).await? {
        let answer = Arc::new(move |path: &str, _: Option<&str>| scrape::answer(path, &registry));
        servers.spawn(servers::serve(bound, answer, last.clone()));
    }
    Ok(servers)
}
