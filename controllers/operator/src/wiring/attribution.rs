//! The sources of authors, the audit listener and the fact follower. They run on every replica.

use std::sync::Arc;

use anyhow::{Context as _, anyhow};
use attribution::{AdmissionSource, AuditSource, Resolver};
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
        let audit = running.start_audit(settings, metrics).await?;
        let new_source = |_| {
            AdmissionSource::new(
                settings.attribution_limits,
                settings.author_mapping.clone(),
                metrics.attribution.clone(),
            )
        };
        let admission = settings.admission_webhook.as_ref().map(new_source);
        running.resolver = Resolver::new(audit, admission, metrics.attribution.clone());
        if running.resolver.is_none() {
            tracing::info!(
                "author attribution is off; the configured committer authors every commit"
            );
        }
        settings.resolver.clone_from(&running.resolver);
        Ok(running)
    }

    async fn start_audit(
        &mut self,
        settings: &Settings,
        metrics: &Metrics,
    ) -> anyhow::Result<Option<AuditSource>> {
        let Some(own) = &settings.attribution else {
            return Ok(None);
        };
        let transport: Arc<dyn Transport> = match &own.redis {
            None => Arc::new(MemoryTransport::default()),
            Some(redis) => Arc::new(RedisTransport::new(
                &redis.load()?,
                settings.attribution_limits.ttl,
            )?),
        };
        tracing::info!(transport = transport.name(), "author attribution is on");
        let source = AuditSource::new(settings.attribution_limits, metrics.attribution.clone());
        self.tasks.spawn(audit::follow(
            Arc::clone(&transport),
            source.clone(),
            metrics.audit.clone(),
            self.shutdown.clone(),
        ));
        if let Some(bound) = servers::bind("audit", &own.listen).await? {
            let load = |files| self.load_certificate(files, settings.servers.http2, metrics);
            let tls = own.tls.as_ref().map(load).transpose()?;
            if tls.is_none() {
                tracing::warn!(
                    "--audit-insecure: anybody who reaches the audit port can set commit authors"
                );
            }
            let endpoint = Endpoint::new(
                own.endpoint.clone(),
                transport,
                source.clone(),
                metrics.audit.clone(),
            );
            let shutdown = self.shutdown.clone();
            let serve = audit::serve(bound.into_listener(), tls, endpoint, shutdown);
            self.tasks.spawn(serve);
        }
        Ok(Some(source))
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
