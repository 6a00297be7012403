//! Handles one webhook delivery: checks the limits, then the signature, and only then parses the payload.

use std::net::SocketAddr;
use std::time::Duration;

use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, StatusCode};
use hyper::body::Body as _;
use serving::{Destination, Forwarder, Incoming, send_to_replica};
use tokio::time::timeout;

use crate::backend::{Backend, Endpoint, ReceiverName, Routed};
use crate::buffers::{Buffer, Buffers, MAX_BODY_BYTES};
use crate::metrics::Metrics;
use crate::payload::{self, Push};
use crate::rejection::Rejection;
use crate::signature::Sender;

/// Marks a delivery that must not be forwarded again. It grants nothing, so anybody may set it.
const FORWARDED: HeaderName = HeaderName::from_static("x-gitops-reverser-forwarded");
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

/// The HTTP handler for webhook deliveries.
pub struct Handler<B> {
    backend: B,
    forwarder: Forwarder,
    metrics: Metrics,
    buffers: Buffers,
    timeout: Duration,
}

impl<B: Backend> Handler<B> {
    /// Creates a handler.
    pub fn new(backend: B, forwarder: Forwarder, metrics: Metrics) -> Self {
        Self {
            backend,
            forwarder,
            metrics,
            buffers: Buffers::new(),
            timeout: DEFAULT_TIMEOUT,
        }
    }

    /// Sets the longest time to receive a body, and the longest time to read a token.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    pub(crate) async fn handle(&self, request: Request<Incoming>) -> StatusCode {
        let is_forwarded = request.headers().contains_key(FORWARDED);
        let (head, mut body) = request.into_parts();
        let rejection = match self.forwarder.destination(is_forwarded) {
            Ok(Destination::Leader(leader)) => {
                return self.forward(leader, Request::from_parts(head, body)).await;
            }
            Ok(Destination::Local) => match self.handle_locally(&head, &mut body).await {
                Ok(()) => return StatusCode::ACCEPTED,
                Err(rejection) => rejection,
            },
            Err(_) => self.count(None, Rejection::NoLeader),
        };
        if rejection != Rejection::Incomplete {
            body.discard(self.timeout).await;
        }
        rejection.status_and_outcome().0
    }

    /// Streams the delivery to the leader, which verifies it like any other.
    async fn forward(&self, leader: SocketAddr, mut request: Request<Incoming>) -> StatusCode {
        let headers = request.headers_mut();
        headers.insert(FORWARDED, HeaderValue::from_static("true"));
        // The leader has one timeout for the body and one for the token.
        let limit = self.timeout * 2;
        let exchange = async { timeout(limit, send_to_replica(leader, None, request)).await? };
        match self.forwarder.while_leading(leader, exchange).await {
            Ok(response) => response.status(),
            Err(error) => {
                tracing::debug!(%error, "cannot forward a push delivery");
                self.count(None, Rejection::NoLeader).status_and_outcome().0
            }
        }
    }

    async fn handle_locally(&self, head: &Parts, body: &mut Incoming) -> Result<(), Rejection> {
        let path = head.uri.path();
        let is_too_large = body.size_hint().lower() > MAX_BODY_BYTES as u64;
        let receiver = self.backend.receiver_of(path);
        // A sender that knows no path gets no buffer, so it cannot crowd out real deliveries.
        let Some(receiver) = receiver.filter(|_| head.method == Method::POST) else {
            let rejection = match is_too_large {
                true => Rejection::TooLarge,
                false => Rejection::UnknownPath,
            };
            return Err(self.count(None, rejection));
        };
        let delivered = match is_too_large {
            true => Err(Rejection::TooLarge),
            false => self.deliver(&receiver, head, body).await,
        };
        match delivered {
            Ok(outcome) => {
                self.metrics.count(Some(&receiver), outcome);
                Ok(())
            }
            Err(rejection) => {
                tracing::warn!(%receiver, "push delivery rejected: {rejection}");
                self.backend.rejected(path, rejection).await;
                let receiver = rejection.is_verified().then_some(&receiver);
                Err(self.count(receiver, rejection))
            }
        }
    }

    /// Returns the metric's outcome of an accepted delivery.
    async fn deliver(
        &self,
        receiver: &ReceiverName,
        head: &Parts,
        body: &mut Incoming,
    ) -> Result<&'static str, Rejection> {
        let reading = self.buffers.read(&receiver.namespace, body, self.timeout);
        let buffer = reading.await?;
        let lookup = timeout(self.timeout, self.backend.endpoint(head.uri.path())).await;
        let endpoint = lookup.unwrap_or(Err(Rejection::TokenUnavailable))?;
        let headers = head.headers.clone();
        let opening = tokio::task::spawn_blocking(move || open(&endpoint, &headers, buffer));
        let opened = opening.await.unwrap_or_else(|_| {
            tracing::error!(%receiver, "internal error while reading a push delivery");
            Err(Rejection::Malformed)
        });
        let Some(push) = opened? else {
            return Ok("ignored");
        };
        let outcome = match self.backend.notify(&push).await {
            Routed::Woken => "woken",
            Routed::UnknownRepository => "unknown_repository",
            Routed::UnknownBranch => "unknown_branch",
        };
        tracing::debug!(%receiver, ?push, outcome, "push delivery");
        Ok(outcome)
    }

    fn count(&self, receiver: Option<&ReceiverName>, rejection: Rejection) -> Rejection {
        self.metrics
            .count(receiver, rejection.status_and_outcome().1);
        rejection
    }
}

/// Verifies and parses a delivery. It takes the buffer with its permits, because it goes on when the request is dropped.
fn open(
    Endpoint { sender, token }: &Endpoint,
    headers: &HeaderMap,
    mut buffer: Buffer,
) -> Result<Option<Push>, Rejection> {
    let body = &mut buffer.bytes;
    // Gitea signs the JSON inside a form; GitHub signs the form.
    let signs_json = *sender == Sender::Gitea;
    if signs_json {
        payload::unwrap_form(body);
    }
    if !sender.verifies(token, headers, body) {
        return Err(Rejection::InvalidSignature(*sender));
    }
    if !signs_json {
        payload::unwrap_form(body);
    }
    payload::parse(*sender, headers, body)
}
