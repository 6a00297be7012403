//! Starts the components in order and stops them in reverse.
//!
//! Metrics start first, then the supervisor, the reconcilers and the served APIs. Probes and metrics stay up
//! until exit. [`control`] runs the actors and reconcilers, [`extension_api`] the aggregated API, and [`shutdown`]
//! stops them.

mod admission;
pub(crate) mod api_availability;
mod attribution;
mod certificates;
mod control;
mod extension_api;
mod push_receiver;
mod shutdown;

use std::sync::Arc;

use anyhow::Context;
use prometheus::{IntGauge, Registry};
use serving::{ClientAuth, ServingCertificate};
use status_store::DirectoryWriter;
use status_store::metrics::Family;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use self::attribution::Attribution;
use crate::flags::value::Listen;
use crate::leader_election::{Addresses, Election};
use crate::metrics::Metrics;
use crate::servers::security::{Security, self_signed};
use crate::servers::{self, Bound, Readiness, health, scrape};
use crate::settings::{MetricsSecurity, Settings};
use control::Control;
use extension_api::{Backend, ExtensionApi, Listener};
use shutdown::Running;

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
    let attribution = Attribution::start(&mut settings, &metrics).await?;
    let client = client::own_client(settings.source.kubeconfig.as_deref())
        .await
        .context(
            "cannot load the cluster configuration; run in a Pod, or use --kubeconfig or KUBECONFIG",
        )?;
    let api_bound = servers::bind("api", &settings.api.listen).await?;
    let receiver_bound = servers::bind("receiver", &settings.servers.receiver).await?;
    let addresses = Addresses {
        api: advertise(&settings, api_bound.as_ref()),
        receiver: advertise(&settings, receiver_bound.as_ref()),
    };
    let election = Election::start(&settings, client.clone(), addresses, metrics.leader.clone());
    let leadership = election.leadership.clone();
    let mirrors = supervisor::RunningTargets::default();
    let control = Control::start(
        &settings,
        directory,
        leadership,
        receiver_bound,
        &mirrors,
        &mut metrics,
    )
    .await?;
    let (registry, _) = metrics.registrar.finish();
    let last = CancellationToken::new();
    let expiry = metrics.certificate_expiry;
    let mut servers =
        serve_beside(&settings, &readiness, registry, &client, &expiry, &last).await?;
    let listener = api_bound.map(|bound| Listener {
        bound,
        advertised: addresses.api,
        certificate_expiry: expiry,
    });
    let backend = Backend {
        directory: directory_reader,
        mirrors,
        leadership: election.leadership.clone(),
        admission: admission::source(&settings),
        keep_live: control.keep_live.clone(),
        edits_helm_values: settings.helm.is_some(),
        own_namespace: settings.identity.namespace.clone(),
        loaded: control.loaded.clone(),
    };
    let mut api =
        ExtensionApi::start(&settings.api, listener, client.clone(), backend, &readiness).await;
    api.publish_availability(client, settings.identity.clone(), metrics.availability);

    let running = Running {
        control,
        api,
        attribution,
        election,
        readiness,
        successor_timeout: settings.successor_timeout,
    };
    let ended = running.until(shutdown).await;
    last.cancel();
    while let Some(ended) = servers.join_next().await {
        ended?;
    }
    ended
}

/// Returns the address at which other replicas reach a listener.
fn advertise(settings: &Settings, bound: Option<&Bound>) -> Option<std::net::SocketAddr> {
    let bound = bound?.address();
    let advertised = settings.identity.advertised(bound);
    if advertised.is_none() && settings.lease.is_some() {
        tracing::warn!(address = %bound, "POD_IP is not set, so other replicas cannot forward requests to this listener");
    }
    advertised
}

/// Starts the servers for probes and metrics.
async fn serve_beside(
    settings: &Settings,
    readiness: &Readiness,
    registry: Registry,
    client: &kube::Client,
    certificate_expiry: &Family<IntGauge, 1>,
    last: &CancellationToken,
) -> anyhow::Result<JoinSet<()>> {
    let mut servers = JoinSet::new();
    if let Some(bound) = servers::bind("health", &settings.servers.health).await? {
        let readiness = readiness.clone();
        let answer = Arc::new(move |path: &str, query: Option<&str>| {
            health::answer(path, query, &readiness)
        });
        servers.spawn(servers::serve(bound, answer, None, last.clone()));
    }
    if let Some(bound) = servers::bind("metrics", &settings.servers.metrics).await? {
        let scraper = scrape::Scraper::new(registry);
        let answer = Arc::new(move |path: &str, _: Option<&str>| scraper.answer(path));
        let certificate = ServingCertificate::new(ClientAuth::None);
        let certificate = certificate.with_http2(settings.servers.http2);
        let certificate = match &settings.servers.metrics_security {
            MetricsSecurity::Insecure => None,
            MetricsSecurity::SelfSigned => {
                certificate.install(self_signed()?)?;
                Some(Arc::new(certificate))
            }
            MetricsSecurity::Files(files) => {
                let certificate =
                    certificates::measured("metrics", certificate, certificate_expiry);
                let reloader =
                    certificates::load_files("metrics", &certificate, files, last.clone());
                servers
                    .spawn(reloader.context("cannot load the certificate in --metrics-cert-path")?);
                Some(certificate)
            }
        };
        let security = certificate.map(|it| Arc::new(Security::new(it, client.clone())));
        servers.spawn(servers::serve(bound, answer, security, last.clone()));
    }
    Ok(servers)
}
