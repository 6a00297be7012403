//! The HTTPS server.
//!
//! [`handler`] authenticates, authorizes and answers one request, and [`forward`] finds the replica for it.
//! [`admission`] has the routes for admission reviews.

mod admission;
mod body;
mod forward;
mod handler;

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use serving::{
    ClientAuth, ClientChain, Forwarder, Incoming, Leader, Server, ServingCertificate, Shares,
};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

pub use self::admission::{Answer, ReviewSink};
use crate::answer::{Documents, VersionInfo};
use crate::authorize::{AccessReview, TokenReview};
use crate::health::Check;
use crate::resource::ApiGroup;
use crate::trust::TrustReader;

/// A replica forwards at most this fraction of the watches, because each takes one of the leader's connections.
const FORWARDED_WATCHES_DIVISOR: usize = 4;

/// Returns an empty certificate holder for [`Parts`]. It offers HTTP/2 and leaves client certificates to be verified
/// for each request, because the trusted CAs may change while a connection is open.
pub fn serving_certificate() -> ServingCertificate {
    ServingCertificate::new(ClientAuth::Unverified).with_http2(true)
}

/// The configuration and dependencies of a server.
pub struct Parts {
    /// The API group to serve.
    pub group: ApiGroup,
    /// The content of `/version`.
    pub version: VersionInfo,
    /// The holder from [`serving_certificate`], which the issuer fills.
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
const MAX_SUBMITTED: usize = 16;
const MAX_SUBMITTED_PER_USER: usize = 10;

/// The concurrency limits and timeouts of a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Whether callers may bypass the front proxy with their own certificate or token.
    pub direct_access: bool,
    /// The maximum number of concurrent reads; further ones get HTTP 429.
    pub requests: usize,
    /// One user's share of them. The service accounts of a namespace count as one user.
    pub requests_per_user: usize,
    /// The maximum number of open watches; further ones get HTTP 429.
    pub watches: usize,
    /// One user's share of them.
    pub watches_per_user: usize,
    /// The limits and timeouts of connections.
    pub connections: serving::Limits,
    /// The timeout of one request.
    pub answer: Duration,
    /// How long a resource request waits for a leader that has loaded its state, before it gets HTTP 503.
    pub handover: Duration,
}

impl Limits {
    /// The default limits for production.
    pub const STANDARD: Self = Self {
        direct_access: true,
        requests: 200,
        requests_per_user: 100,
        watches: 1000,
        watches_per_user: 250,
        connections: serving::Limits {
            connections: 1024,
            // A user in hundreds of directory groups arrives with hundreds of headers.
            headers: 4096,
            header_bytes: 256 << 10,
            idle: Some(Duration::from_secs(600)),
            drain: Duration::from_secs(30),
            ..serving::Limits::DEFAULT
        },
        answer: Duration::from_secs(50),
        handover: Duration::from_secs(5),
    };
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
    in_flight: Shares,
    submitted: Shares,
    watches: Shares,
    forwarded_watches: Shares,
    forwarder: Forwarder,
    reviews: Vec<admission::ReviewRoute>,
    /// The replicas that get a copy of each review, once this process is stopping.
    successors: std::sync::OnceLock<Vec<std::net::SocketAddr>>,
    /// The copies that are on their way to them.
    copies: std::sync::Mutex<tokio::task::JoinSet<()>>,
    // When a refused credential was last logged, so that a stranger cannot fill the log.
    last_rejection_logged: AtomicU64,
}

impl ApiServer {
    /// Creates a server and renders its static documents.
    pub fn new(parts: Parts) -> Self {
        let limits = parts.limits;
        Self {
            documents: Documents::new(&parts.group, &parts.version),
            group: parts.group,
            certificate: parts.certificate,
            trust: parts.trust,
            access: parts.access,
            tokens: parts.tokens,
            leaving: parts.leaving,
            in_flight: Shares::new(limits.requests, limits.requests_per_user),
            submitted: Shares::new(MAX_SUBMITTED, MAX_SUBMITTED_PER_USER),
            watches: Shares::new(limits.watches, limits.watches_per_user),
            forwarded_watches: Shares::new(
                limits.watches.div_ceil(FORWARDED_WATCHES_DIVISOR),
                limits.watches_per_user.div_ceil(FORWARDED_WATCHES_DIVISOR),
            ),
            forwarder: Forwarder::default(),
            reviews: Vec::new(),
            successors: std::sync::OnceLock::new(),
            copies: std::sync::Mutex::default(),
            limits,
            last_rejection_logged: AtomicU64::new(0),
        }
    }

    /// Makes the server one of several replicas: it passes resource requests to the leader, and accepts those of
    /// others.
    #[must_use]
    pub fn with_leader(mut self, leader: watch::Receiver<Leader>) -> Self {
        self.forwarder.leader = Some(leader);
        self
    }

    /// Serves resources only after `loaded` is cancelled, because clients take an incomplete list for deletions.
    #[must_use]
    pub fn once_loaded(mut self, loaded: CancellationToken) -> Self {
        self.forwarder.loaded = Some(loaded);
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
    pub async fn serve(self: Arc<Self>, listener: TcpListener, stop: CancellationToken) {
        let certificate = Some(Arc::clone(&self.certificate));
        let server = Server::new("api", self.limits.connections, certificate);
        let stopping = stop.clone();
        let service = tower::service_fn(move |request: http::Request<Incoming>| {
            let (api, stop) = (Arc::clone(&self), stopping.clone());
            async move {
                let is_head = request.method() == http::Method::HEAD;
                let chain = ClientChain::of(&request);
                let mut response = api.handle(&chain.0, request, &stop).await;
                if is_head {
                    response = body::headers_only(response);
                }
                Ok::<_, Infallible>(response)
            }
        });
        let handler = move |request| {
            let responding = body::compressed(service.clone()).oneshot(request);
            async move {
                let Ok(response) = responding.await;
                response
            }
        };
        server.serve(listener, stop, handler).await;
    }
}
