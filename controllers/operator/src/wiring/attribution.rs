//! The audit listener and the fact follower. They run on every replica.

use std::sync::Arc;

use anyhow::{Context as _, anyhow};
use attribution::Resolver;
use audit::transport::{MemoryTransport, RedisTransport};
use audit::{Endpoint, Transport};
use serving::{ClientAuth, ServingCertificate, TlsFiles};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::certificates;
use crate::metrics::Metrics;
use crate::servers;
use crate::settings::Settings;

/// The tasks of author attribution; none when it is off.
#[derive(Default)]
pub(super) struct Attribution {
    tasks: JoinSet<()>,
    resolver: Option<Resolver>,
    shutdown: CancellationToken,
}

impl Attribution {
    /// Starts the tasks and puts the resolver into `settings`. Does not wait for Redis.
    pub(super) async fn start(settings: &mut Settings, metrics: &Metrics) -> anyhow::Result<Self> {
        let mut running = Self::default();
        if settings.unused_redis {
            tracing::warn!(
                "--redis-addr has no effect: only the redis attribution transport and --journal=redis use it"
            );
        }
        let Some(own) = &settings.attribution else {
            tracing::info!(
                "author attribution is off; the configured committer authors every commit"
            );
            return Ok(running);
        };
        let transport: Arc<dyn Transport> = match &own.redis {
            None => Arc::new(MemoryTransport::default()),
            Some(redis) => Arc::new(RedisTransport::new(&redis.load()?, own.resolver.ttl)?),
        };
        tracing::info!(transport = transport.name(), "author attribution is on");
        let resolver = Resolver::new(own.resolver, metrics.attribution.clone());
        running.tasks.spawn(audit::follow(
            Arc::clone(&transport),
            resolver.clone(),
            metrics.audit.clone(),
            running.shutdown.clone(),
        ));
        if let Some(bound) = servers::bind("audit", &own.listen).await? {
            let load = |files| running.load_certificate(files, settings.servers.http2, metrics);
            let tls = own.tls.as_ref().map(load).transpose()?;
            if tls.is_none() {
                tracing::warn!(
                    "--audit-insecure: anybody who reaches the audit port can set commit authors"
                );
            }
            let endpoint = Endpoint::new(
                own.endpoint.clone(),
                transport,
                resolver.clone(),
                metrics.audit.clone(),
            );
            let shutdown = running.shutdown.clone();
            let serve = audit::serve(bound.into_listener(), tls, endpoint, shutdown);
            running.tasks.spawn(serve);
        }
        settings.resolver = Some(resolver.clone());
        running.resolver = Some(resolver);
        Ok(running)
    }

    fn load_certificate(
        &mut self,
        files: &TlsFiles,
        http2: bool,
        metrics: &Metrics,
    ) -> anyhow::Result<Arc<ServingCertificate>> {
        let certificate = ServingCertificate::new(ClientAuth::Required).with_http2(http2);
        let certificate = certificates::measured("audit", certificate, &metrics.certificate_expiry);
        let reloader =
            certificates::load_files("audit", &certificate, files, self.shutdown.clone());
        self.tasks
            .spawn(reloader.context("cannot load the certificates of the audit listener")?);
        Ok(certificate)
    }

    /// Returns once a task has ended before the shutdown.
    pub(super) async fn failed(&mut self) -> anyhow::Error {
        match self.tasks.join_next().await {
            None => std::future::pending().await,
            Some(Ok(())) => anyhow!("the audit listener or the fact follower ended unexpectedly"),
            Some(Err(_)) => anyhow!("author attribution panicked"),
        }
    }

    /// Lets the changes that wait for their author get it, while watches and listener still run.
    pub(super) async fn drain(&self) {
        if let Some(resolver) = &self.resolver {
            resolver.drain().await;
        }
    }

    pub(super) async fn stop(&mut self) {
        self.shutdown.cancel();
        while self.tasks.join_next().await.is_some() {}
    }
}
