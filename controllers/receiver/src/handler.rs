//! Handles one webhook delivery: checks the limits, then the signature, and only then parses the payload.

use std::net::SocketAddr;
use std::time::Duration;

use http::request::Parts;
use http::{HeaderName, HeaderValue, Method, Request, StatusCode};
use http_body_util::BodyExt as _;
use hyper::body::Body as _;
use serving::{Destination, Forwarder, Incoming, send_to_replica};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::metrics::Metrics;
use crate::payload::{self, Push};
use crate::signature::{Sender, Token};

/// Marks a delivery that must not be forwarded again. It grants nothing, so anybody may set it.
const FORWARDED: HeaderName = HeaderName::from_static("x-gitops-reverser-forwarded");

/// The GitReceivers and branch writers behind the endpoint.
pub trait Backend: Send + Sync + 'static {
    /// Says whether a path is, or recently was, a GitReceiver's. Must not wait.
    fn knows(&self, path: &str) -> bool;

    /// Returns the GitReceiver that serves a path, with its current token.
    fn endpoint(&self, path: &str) -> impl Future<Output = Result<Endpoint, Rejection>> + Send;

    /// Wakes the branch writers that the push concerns.
    fn notify(&self, push: &Push) -> impl Future<Output = Routed> + Send;
}

/// One GitReceiver.
pub struct Endpoint {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The kind of host that it expects.
    pub sender: Sender,
    /// Its token.
    pub token: Token,
}

/// Why no GitReceiver serves a path. Only the log and the metrics show the difference.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rejection {
    /// The path is unknown.
    UnknownPath,
    /// The path belongs to an earlier token of this GitReceiver.
    StalePath {
        /// `NAMESPACE/NAME` of the GitReceiver.
        receiver: String,
    },
    /// The token cannot be read.
    NoToken {
        /// `NAMESPACE/NAME` of the GitReceiver.
        receiver: String,
        /// The cause.
        cause: String,
    },
}

/// The result of routing a push.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Routed {
    /// At least one branch writer was woken.
    Woken,
    /// No GitProvider names the repository.
    UnknownRepository,
    /// A GitProvider names the repository, but no branch writer writes the branch.
    UnknownBranch,
}

/// Bounds on the work that senders can cause.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Deliveries that are handled at the same time.
    pub max_concurrent: usize,
    /// The largest body.
    pub max_body_bytes: usize,
    /// The longest time to receive a body, and the longest time to read a token.
    pub timeout: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            max_concurrent: 8,
            max_body_bytes: 2 << 20,
            timeout: Duration::from_secs(10),
        }
    }
}

/// The HTTP handler for webhook deliveries.
pub struct Handler<B> {
    backend: B,
    limits: Limits,
    slots: Semaphore,
    metrics: Metrics,
    forwarder: Forwarder,
}

/// The status code and the metric's outcome of a delivery that was not verified.
type Unverified = (StatusCode, &'static str);

const REJECTED: Unverified = (StatusCode::NOT_FOUND, "rejected");
const STALE_PATH: Unverified = (StatusCode::NOT_FOUND, "stale_path");
const TOO_LARGE: Unverified = (StatusCode::PAYLOAD_TOO_LARGE, "too_large");
const OVERLOADED: Unverified = (StatusCode::TOO_MANY_REQUESTS, "overloaded");
const INCOMPLETE: Unverified = (StatusCode::REQUEST_TIMEOUT, "incomplete");
const NO_LEADER: Unverified = (StatusCode::SERVICE_UNAVAILABLE, "no_leader");

impl<B: Backend> Handler<B> {
    /// Creates a handler.
    pub fn new(backend: B, limits: Limits, forwarder: Forwarder, metrics: Metrics) -> Self {
        Self {
            backend,
            limits,
            slots: Semaphore::new(limits.max_concurrent),
            metrics,
            forwarder,
        }
    }

    pub(crate) async fn handle(&self, request: Request<Incoming>) -> StatusCode {
        let is_forwarded = request.headers().contains_key(FORWARDED);
        let (head, mut body) = request.into_parts();
        let delivered = match self.forwarder.destination(is_forwarded) {
            Ok(Destination::Local) => self.deliver(&head, &mut body).await,
            Ok(Destination::Leader(leader)) => {
                return self.forward(leader, Request::from_parts(head, body)).await;
            }
            Err(_) => Err(NO_LEADER),
        };
        let unverified = match delivered {
            Ok(status) => return status,
            Err(unverified) => unverified,
        };
        self.metrics.count("", "", unverified.1);
        if unverified != INCOMPLETE {
            body.discard(self.limits.timeout).await;
        }
        unverified.0
    }

    /// Streams the delivery to the leader, which verifies it like any other.
    async fn forward(&self, leader: SocketAddr, mut request: Request<Incoming>) -> StatusCode {
        let headers = request.headers_mut();
        headers.insert(FORWARDED, HeaderValue::from_static("true"));
        // The leader has one timeout for the body and one for the token.
        let limit = self.limits.timeout * 2;
        let exchange = async { timeout(limit, send_to_replica(leader, None, request)).await? };
        match self.forwarder.while_leading(leader, exchange).await {
            Ok(response) => response.status(),
            Err(error) => {
                tracing::debug!(%error, "cannot forward a push delivery");
                self.metrics.count("", "", NO_LEADER.1);
                NO_LEADER.0
            }
        }
    }

    async fn deliver(&self, head: &Parts, body: &mut Incoming) -> Result<StatusCode, Unverified> {
        let limit = self.limits.max_body_bytes;
        if !usize::try_from(body.size_hint().lower()).is_ok_and(|length| length <= limit) {
            return Err(TOO_LARGE);
        }
        // A sender that does not know a path takes no slot, so it cannot crowd out real deliveries.
        if head.method != Method::POST || !self.backend.knows(head.uri.path()) {
            return Err(REJECTED);
        }
        let _slot = self.slots.try_acquire().map_err(|_| OVERLOADED)?;
        let mut bytes = Vec::new();
        self.read(body, limit, |chunk| bytes.extend_from_slice(chunk))
            .await?;
        let endpoint = self.verify(head, &bytes).await?;
        let (status, outcome) = self.route(&endpoint, head, &bytes).await;
        self.metrics
            .count(&endpoint.namespace, &endpoint.name, outcome);
        Ok(status)
    }

    async fn read(
        &self,
        body: &mut Incoming,
        mut limit: usize,
        mut consume: impl FnMut(&[u8]),
    ) -> Result<(), Unverified> {
        let reading = async {
            while let Some(frame) = body.frame().await {
                if let Some(chunk) = frame.map_err(|_| INCOMPLETE)?.data_ref() {
                    limit = limit.checked_sub(chunk.len()).ok_or(TOO_LARGE)?;
                    consume(chunk);
                }
            }
            Ok(())
        };
        let read = timeout(self.limits.timeout, reading).await;
        read.unwrap_or(Err(INCOMPLETE))
    }

    async fn verify(&self, head: &Parts, body: &[u8]) -> Result<Endpoint, Unverified> {
        let lookup = self.backend.endpoint(head.uri.path());
        let endpoint = match timeout(self.limits.timeout, lookup).await {
            Ok(Ok(endpoint)) => endpoint,
            Ok(Err(Rejection::UnknownPath)) => return Err(REJECTED),
            Ok(Err(Rejection::StalePath { receiver })) => {
                tracing::warn!(
                    receiver,
                    "push delivery rejected: its path is from before a token rotation; point the webhook at status.webhookPath"
                );
                return Err(STALE_PATH);
            }
            Ok(Err(Rejection::NoToken { receiver, cause })) => {
                tracing::warn!(receiver, "push delivery rejected: {cause}");
                return Err(REJECTED);
            }
            Err(_) => {
                tracing::warn!("push delivery rejected: timed out reading the token's Secret");
                return Err(REJECTED);
            }
        };
        if !endpoint
            .sender
            .verifies(&endpoint.token, &head.headers, body)
        {
            tracing::warn!(
                receiver = endpoint.key(),
                "push delivery rejected: {} is missing or wrong; check the webhook's secret and spec.type",
                endpoint.sender.signature_header()
            );
            return Err(REJECTED);
        }
        Ok(endpoint)
    }

    async fn route(
        &self,
        endpoint: &Endpoint,
        head: &Parts,
        body: &[u8],
    ) -> (StatusCode, &'static str) {
        let push = match payload::parse(endpoint.sender, &head.headers, body) {
            Ok(Some(push)) => push,
            Ok(None) => return (StatusCode::ACCEPTED, "ignored"),
            Err(invalid) => {
                let receiver = endpoint.key();
                tracing::warn!(receiver, "push delivery rejected: {invalid}");
                return (StatusCode::BAD_REQUEST, "malformed");
            }
        };
        let outcome = match self.backend.notify(&push).await {
            Routed::Woken => "woken",
            Routed::UnknownRepository => "unknown_repository",
            Routed::UnknownBranch => "unknown_branch",
        };
        tracing::debug!(receiver = endpoint.key(), ?push, outcome, "push delivery");
        (StatusCode::ACCEPTED, outcome)
    }
}

impl Endpoint {
    fn key(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }
}
