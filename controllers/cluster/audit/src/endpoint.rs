//! The HTTP handler of the audit webhook.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use attribution::event::{Dropped, Labels, Routing, is_route, read_list};
use attribution::{AuditSource, Fact};
use bytes::Bytes;
use http::{HeaderValue, Method, Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Full};
use hyper::body::Body;
use serving::Incoming;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};

use crate::metrics::Metrics;
use crate::transport::Transport;

const PATH: &str = "/audit-webhook";
/// Bytes of request bodies that are held at a time, unless one request may be larger.
const BODY_BUDGET: u32 = 32 << 20;
/// The minimum share of the budget per request, which bounds the number of concurrent requests.
const MIN_CHARGE: u32 = 1 << 20;
/// How long a request waits for its share of the budget before it is rejected.
const ADMISSION_TIMEOUT: Duration = Duration::from_millis(500);
/// Each kind of rejection is logged at most this often; metrics count all of them.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Settings of the audit endpoint.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The largest request body.
    pub max_body_bytes: u32,
    /// Time limit for reading a body.
    pub read_timeout: Duration,
    /// Time limit for answering once the body is read.
    pub write_timeout: Duration,
    /// How long a connection may wait for its next request.
    pub idle_timeout: Duration,
    /// The annotation that names an event's route; enables the path without a route.
    pub route_annotation: Option<String>,
    /// Whether a sender may post only to routes that the subject of its certificate names.
    pub bind_routes: bool,
    /// The most uids that the fact of a collection delete keeps.
    pub collection_uid_cap: usize,
    /// Gives users their names and emails.
    pub author_mapping: attribution::AuthorMapping,
}

/// Turns audit requests into facts.
pub struct Endpoint {
    pub(crate) settings: Settings,
    pub(crate) metrics: Metrics,
    transport: Arc<dyn Transport>,
    resolver: AuditSource,
    budget: Arc<Semaphore>,
    warned_at: Mutex<HashMap<&'static str, Instant>>,
}

/// Why a request was not processed.
#[derive(Debug, Clone, Copy, thiserror::Error)]
enum Rejection {
    #[error("only POST is allowed")]
    Method,
    #[error("the path must be /audit-webhook/ROUTE")]
    Path,
    #[error("post to /audit-webhook/ROUTE, or set --author-attribution-audit-route-annotation-key")]
    BareEndpointDisabled,
    #[error("the subject of the client certificate does not name this route")]
    RouteNotAllowed,
    #[error(
        "the body exceeds --audit-max-request-body-bytes; set --audit-webhook-truncate-enabled on the API server"
    )]
    TooLarge,
    #[error("too many audit requests at once; retry later")]
    Overloaded,
    #[error("the body was incomplete or did not arrive within --audit-read-timeout")]
    Incomplete,
    #[error("the body is not an audit.k8s.io/v1 EventList in JSON")]
    Undecodable,
    #[error("the facts could not be stored; retry later")]
    NotStored,
}

impl Rejection {
    fn status_and_outcome(self) -> (StatusCode, &'static str) {
        match self {
            Self::Method => (StatusCode::METHOD_NOT_ALLOWED, "bad_method"),
            Self::Path => (StatusCode::BAD_REQUEST, "bad_path"),
            Self::BareEndpointDisabled => (StatusCode::BAD_REQUEST, "bare_endpoint_disabled"),
            Self::RouteNotAllowed => (StatusCode::FORBIDDEN, "route_not_allowed"),
            Self::TooLarge => (StatusCode::PAYLOAD_TOO_LARGE, "too_large"),
            Self::Overloaded => (StatusCode::TOO_MANY_REQUESTS, "overloaded"),
            Self::Incomplete => (StatusCode::REQUEST_TIMEOUT, "read_error"),
            Self::Undecodable => (StatusCode::BAD_REQUEST, "decode_error"),
            Self::NotStored => (StatusCode::INTERNAL_SERVER_ERROR, "process_error"),
        }
    }
}

/// The facts of one request.
#[derive(Default)]
struct Extraction {
    events: usize,
    facts: Vec<Fact>,
    labels: Vec<Labels>,
}

impl Endpoint {
    /// Creates an endpoint that appends to `transport`, and reports deliveries and errors to `resolver`.
    pub fn new(
        settings: Settings,
        transport: Arc<dyn Transport>,
        resolver: AuditSource,
        metrics: Metrics,
    ) -> Self {
        let budget = BODY_BUDGET.max(settings.max_body_bytes);
        Self {
            settings,
            metrics,
            transport,
            resolver,
            budget: Arc::new(Semaphore::new(budget as usize)),
            warned_at: Mutex::default(),
        }
    }

    /// Answers a request. `sender` holds the subject names of the client certificate.
    pub(crate) async fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
        sender: Arc<[String]>,
    ) -> Response<Full<Bytes>> {
        let started = Instant::now();
        let (head, mut body) = request.into_parts();
        let (status, outcome, text) = match self.process(&head, &mut body, sender).await {
            Ok(0) => (StatusCode::OK, "empty", "ok".to_owned()),
            Ok(_) => (StatusCode::OK, "processed", "ok".to_owned()),
            Err(rejection) => {
                let (status, outcome) = rejection.status_and_outcome();
                if self.may_warn(outcome) {
                    tracing::warn!(outcome, path = head.uri.path(), reason = %rejection, "rejected an audit request");
                }
                body.discard(ADMISSION_TIMEOUT).await;
                (status, outcome, rejection.to_string())
            }
        };
        let took = started.elapsed().as_secs_f64();
        self.metrics.requests.with([outcome]).observe(took);
        let mut response = Response::new(Full::from(format!("{text}\n")));
        *response.status_mut() = status;
        if status == StatusCode::TOO_MANY_REQUESTS {
            let delay = HeaderValue::from_static("1");
            response.headers_mut().insert(header::RETRY_AFTER, delay);
        }
        response
    }

    /// Returns the number of events.
    async fn process(
        self: &Arc<Self>,
        head: &http::request::Parts,
        body: &mut Incoming,
        sender: Arc<[String]>,
    ) -> Result<usize, Rejection> {
        if head.method != Method::POST {
            return Err(Rejection::Method);
        }
        self.resolver.record_delivery();
        let route = self.route(head.uri.path(), &sender)?;
        let (permit, size) = self.admit(body).await?;
        let read = timeout(self.settings.read_timeout, read(body, size)).await;
        let bytes = read.map_err(|_| Rejection::Incomplete)??;
        let endpoint = Arc::clone(self);
        // The permit goes with the bytes: the thread keeps running when the request is dropped.
        let extract = move || (endpoint.extract(bytes, route.as_deref(), &sender), permit);
        let store = async {
            let extracted = tokio::task::spawn_blocking(extract).await;
            let (extraction, _permit) = extracted.map_err(|_| Rejection::NotStored)?;
            self.store(extraction?).await
        };
        let stored = timeout(self.settings.write_timeout, store).await;
        stored.map_err(|_| Rejection::NotStored)?
    }

    /// Returns the route in the path, or `None` when each event names its own.
    fn route(&self, path: &str, sender: &[String]) -> Result<Option<String>, Rejection> {
        let rest = path.strip_prefix(PATH).ok_or(Rejection::Path)?;
        match rest.strip_prefix('/') {
            Some(route) if !is_route(route) => Err(Rejection::Path),
            Some(route) if !self.allows(sender, route) => Err(Rejection::RouteNotAllowed),
            Some(route) => Ok(Some(route.to_owned())),
            None if !rest.is_empty() => Err(Rejection::Path),
            None if self.settings.route_annotation.is_some() => Ok(None),
            None => Err(Rejection::BareEndpointDisabled),
        }
    }

    fn allows(&self, sender: &[String], route: &str) -> bool {
        !self.settings.bind_routes || sender.iter().any(|name| name == route)
    }

    /// Reserves memory for the body, and returns how many bytes may be read.
    async fn admit(&self, body: &Incoming) -> Result<(OwnedSemaphorePermit, u32), Rejection> {
        let limit = self.settings.max_body_bytes;
        let declared = body.size_hint().exact().unwrap_or(limit.into());
        let size = u32::try_from(declared).ok().filter(|size| *size <= limit);
        let size = size.ok_or(Rejection::TooLarge)?;
        let reserve = Arc::clone(&self.budget).acquire_many_owned(size.max(MIN_CHARGE));
        match timeout(ADMISSION_TIMEOUT, reserve).await {
            Ok(Ok(permit)) => Ok((permit, size)),
            Ok(Err(_)) | Err(_) => Err(Rejection::Overloaded),
        }
    }

    fn extract(
        &self,
        body: Vec<u8>,
        route: Option<&str>,
        sender: &[String],
    ) -> Result<Extraction, Rejection> {
        let annotation = self.settings.route_annotation.as_deref();
        let routing = match route {
            Some(route) => Routing::Named(route),
            None => Routing::Annotation(annotation.unwrap_or_default()),
        };
        // Patches are embedded as clients sent them, so invalid UTF-8 must not fail the batch.
        let body = into_text(body);
        let events = read_list(
            &body,
            routing,
            self.settings.collection_uid_cap,
            &self.settings.author_mapping,
        );
        let mut extraction = Extraction::default();
        for event in events.map_err(|_| Rejection::Undecodable)? {
            extraction.events += 1;
            if let Some(reason) = event.without_uids {
                self.metrics.without_uids.with([reason]).inc();
            }
            let outcome = match event.fact {
                Ok(fact) if self.allows(sender, &fact.route) => {
                    extraction.facts.push(fact);
                    extraction.labels.push(event.labels);
                    continue;
                }
                Ok(_) => "route_not_allowed",
                Err(dropped) => {
                    if dropped == Dropped::MissingRoute && self.may_warn(dropped.label()) {
                        tracing::warn!(
                            annotation,
                            "dropped an audit event without a valid route annotation"
                        );
                    }
                    dropped.label()
                }
            };
            self.metrics.event(outcome, "dropped", &event.labels);
        }
        Ok(extraction)
    }

    async fn store(&self, extraction: Extraction) -> Result<usize, Rejection> {
        if extraction.facts.is_empty() {
            return Ok(extraction.events);
        }
        let error = self.transport.append(&extraction.facts).await.err();
        let (outcome, category) = match error {
            None => ("queued", "stored"),
            Some(_) => ("write_error", "error"),
        };
        for labels in &extraction.labels {
            self.metrics.event(outcome, category, labels);
        }
        self.resolver
            .record_transport_error(error.as_ref().map(ToString::to_string));
        let Some(error) = error else {
            return Ok(extraction.events);
        };
        if self.may_warn(outcome) {
            tracing::warn!(%error, "cannot append to the fact transport");
        }
        // This replica's watches can still use them. The API server retries, for the sake of the others.
        self.resolver.insert(extraction.facts);
        Err(Rejection::NotStored)
    }

    pub(crate) fn may_warn(&self, kind: &'static str) -> bool {
        let mut warned_at = self
            .warned_at
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let due = warned_at
            .get(kind)
            .is_none_or(|at| at.elapsed() >= WARNING_INTERVAL);
        if due {
            warned_at.insert(kind, Instant::now());
        }
        due
    }
}

/// Replaces invalid UTF-8 with question marks, in place: replacement characters would triple the size.
fn into_text(mut bytes: Vec<u8>) -> String {
    let mut rest = &mut bytes[..];
    while let Err(error) = std::str::from_utf8(rest) {
        rest = &mut rest[error.valid_up_to()..];
        rest[0] = b'?';
    }
    String::from_utf8(bytes).unwrap_or_default()
}

async fn read(body: &mut Incoming, limit: u32) -> Result<Vec<u8>, Rejection> {
    let mut bytes = Vec::with_capacity(limit as usize);
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|_| Rejection::Incomplete)?;
        let data = frame.into_data().unwrap_or_default();
        if bytes.len() + data.len() > limit as usize {
            return Err(Rejection::TooLarge);
        }
        bytes.extend_from_slice(&data);
    }
    Ok(bytes)
}
