//! The HTTPS server.
//!
//! [`handler`] authenticates, authorizes and answers one request; [`forward`] finds the replica for it, and
//! [`connection`] accepts and drains connections.

mod activity;
mod body;
mod connection;
mod forward;
mod handler;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;

use crate::answer::{Documents, VersionInfo};
use crate::authorize::{AccessReview, TokenReview};
use crate::health::Check;
use crate::replica::Leader;
use crate::resource::ApiGroup;
use crate::tls::{ServingCertificate, server_config};
use crate::trust::TrustReader;

/// A replica forwards at most this fraction of [`Limits::watches`], because each takes one of the leader's connections.
const FORWARDED_WATCHES_DIVISOR: usize = 4;

/// The configuration and dependencies of a server.
pub struct Parts {
    /// The API group to serve.
    pub group: ApiGroup,
    /// The content of `/version`.
    pub version: VersionInfo,
    /// The serving certificate, which its issuer installs.
    pub certificate: Arc<ServingCertificate>,
    /// The trusted CAs and identity headers.
    pub trust: TrustReader,
    /// The authorizer.
    pub access: Arc<dyn AccessReview>,
    /// The authenticator for bearer tokens.
    pub tokens: Arc<dyn TokenReview>,
    /// Cancelled when shutdown begins: readiness fails, but requests are still served.
    pub leaving: CancellationToken,
    /// The concurrency limits and timeouts.
    pub limits: Limits,
}

/// How many request bodies are held at once, including those that are forwarded; further ones get HTTP 429.
const MAX_SUBMITTED: usize = 12;

/// The concurrency limits and timeouts of a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Whether callers may bypass the front proxy with their own certificate or token.
    pub direct_access: bool,
    /// The maximum number of concurrent reads; further ones get HTTP 429.
    pub requests: usize,
    /// The maximum number of open watches; further ones get HTTP 429.
    pub watches: usize,
    /// Connections at the same time; more wait to be accepted.
    pub connections: usize,
    /// The timeout of one request.
    pub answer: Duration,
    /// How long a resource request waits for a leader that has loaded its state, before it gets HTTP 503.
    pub handover: Duration,
    /// The timeout of a TLS handshake.
    pub handshake: Duration,
    /// The time that open connections get to finish after the server stops accepting.
    pub drain: Duration,
}

impl Limits {
    /// The default limits for production.
    pub const STANDARD: Self = Self {
        direct_access: true,
        requests: 200,
        watches: 1000,
        connections: 1024,
        answer: Duration::from_secs(50),
        handover: Duration::from_secs(5),
        handshake: Duration::from_secs(10),
        drain: Duration::from_secs(30),
    };
}

/// The server could not start.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// TLS cannot be set up.
    #[error("cannot set up TLS for the extension API")]
    Tls(#[source] rustls::Error),
}

/// An aggregated API server. Cheap to share; [`ApiServer::serve`] runs it on one listener.
pub struct ApiServer {
    group: ApiGroup,
    documents: Documents,
    certificate: Arc<ServingCertificate>,
    trust: TrustReader,
    access: Arc<dyn AccessReview>,
    tokens: Arc<dyn TokenReview>,
    leaving: CancellationToken,
    limits: Limits,
    in_flight: Semaphore,
    submitted: Semaphore,
    watches: Arc<Semaphore>,
    forwarded_watches: Arc<Semaphore>,
    /// `None` for a server without replicas.
    leader: Option<watch::Receiver<Leader>>,
    /// `None` if the resources are complete from the start.
    loaded: Option<CancellationToken>,
    // When a refused credential was last logged, so that a stranger cannot fill the log.
    last_rejection_logged: AtomicU64,
}

impl ApiServer {
    /// Creates a server and renders its static documents.
    pub fn new(parts: Parts) -> Self {
        Self {
            documents: Documents::new(&parts.group, &parts.version),
            group: parts.group,
            certificate: parts.certificate,
            trust: parts.trust,
            access: parts.access,
            tokens: parts.tokens,
            leaving: parts.leaving,
            in_flight: Semaphore::new(parts.limits.requests),
            submitted: Semaphore::new(MAX_SUBMITTED),
            watches: Arc::new(Semaphore::new(parts.limits.watches)),
            forwarded_watches: Arc::new(Semaphore::new(
                parts.limits.watches.div_ceil(FORWARDED_WATCHES_DIVISOR),
            )),
            leader: None,
            loaded: None,
            limits: parts.limits,
            last_rejection_logged: AtomicU64::new(0),
        }
    }

    /// Makes the server one of several replicas: it passes resource requests to the leader, and accepts those of others.
    #[must_use]
    pub fn with_leader(mut self, leader: watch::Receiver<Leader>) -> Self {
        self.leader = Some(leader);
        self
    }

    /// Serves resources only after `loaded` is cancelled, because clients take an incomplete list for deletions.
    #[must_use]
    pub fn once_loaded(mut self, loaded: CancellationToken) -> Self {
        self.loaded = Some(loaded);
        self
    }

    /// Returns the readiness checks. They cover only what serving discovery needs and no external dependency, because
    /// an unready aggregated API affects the whole cluster.
    pub fn readiness(&self) -> Vec<Check> {
        let trusted = self.trust.now().loaded_once;
        vec![
            Check::new(
                "tls-loaded",
                self.certificate.is_installed(),
                "no serving certificate yet",
            ),
            Check::new(
                "auth-config-loaded-once",
                trusted,
                "the authentication ConfigMap has not been read yet",
            ),
            Check::new("discovery", true, ""),
            Check::new(
                "not-shutting-down",
                !self.leaving.is_cancelled(),
                "shutting down",
            ),
        ]
    }

    /// Returns whether all checks of [`Self::readiness`] pass.
    pub fn is_ready(&self) -> bool {
        self.readiness().iter().all(|check| check.failure.is_none())
    }

    /// Serves until `stop` is cancelled, then drains open connections within the drain timeout.
    pub async fn serve(
        self: Arc<Self>,
        listener: TcpListener,
        stop: CancellationToken,
    ) -> Result<(), ServeError> {
        let config = server_config(self.certificate.clone()).map_err(ServeError::Tls)?;
        connection::accept(self, listener, Arc::new(config), stop).await;
        Ok(())
    }
}
