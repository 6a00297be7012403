//! The routes at which the API server delivers admission reviews. They are absent from discovery.
//!
//! A review is answered or gets an HTTP error, which the webhook's failure policy ignores. A user's write waits for the
//! response, so nothing here waits for a leader or for memory.

use std::net::SocketAddr;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use http::header::{CONTENT_TYPE, RETRY_AFTER};
use http::request::Parts as Head;
use http::{HeaderValue, Method, Response};
use http_body_util::BodyExt as _;
use hyper::body::Body as _;
use rustls_pki_types::CertificateDer;
use serde_json::json;
use serving::{Incoming, Leader, NoLeader, send_to_replica};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use super::ApiServer;
use super::body::{self, Body};
use super::forward::ResourceRequest;
use crate::answer;
use crate::authorize::Attributes;
use crate::identity::MASTERS;
use crate::status::Status;

const API_SERVER: &str = "system:apiserver";
const MAX_BODY: usize = 16 << 20;
const MAX_IN_FLIGHT: usize = 32 << 20;
/// A larger review is parsed on a thread that may block.
const MAX_INLINE: usize = 64 << 10;
/// The API server itself gives up after a second.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long a standby that can answer by itself waits for the leader.
const LEADER_TIMEOUT: Duration = Duration::from_millis(600);
/// How long a review waits for its copies.
const COPY_DELAY: Duration = Duration::from_millis(300);

/// The response to a review.
pub enum Answer {
    Allow,
    /// Allows the request, with this warning for the user.
    Warn(String),
    /// The same, if this finds a warning. The user's write waits for it, so it needs a short deadline of its own.
    WarnLater(BoxFuture<'static, Option<String>>),
    /// Allows the request, changed by this JSON patch.
    Patch(Vec<u8>),
}

/// Takes the reviews that reach the leader.
pub trait ReviewSink: Send + Sync + 'static {
    /// Records a review, and returns its uid and the answer.
    ///
    /// # Errors
    /// Returns what is wrong with the body, without quoting it.
    fn receive(&self, body: &[u8]) -> Result<(String, Answer), String>;

    /// Notes a review that was not recorded. `outcome` is a metric label.
    fn refused(&self, outcome: &str, is_from_api_server: bool);

    /// Returns whether it also takes a review that no leader answers.
    fn answers_without_leader(&self) -> bool;

    /// Otherwise, keeps what it needs of such a review in case this process becomes the leader.
    fn remember(&self, _body: &[u8]) {}
}

pub(super) struct ReviewRoute {
    pub(super) path: String,
    sink: Arc<dyn ReviewSink>,
    /// One permit for each byte.
    in_flight: Arc<Semaphore>,
}

/// Reports a review as lost unless its outcome is cleared, also when the API server cancels the request.
struct LossGuard<'a> {
    sink: &'a dyn ReviewSink,
    outcome: Option<&'static str>,
}

impl Drop for LossGuard<'_> {
    fn drop(&mut self) {
        if let Some(outcome) = self.outcome {
            self.sink.refused(outcome, true);
        }
    }
}

impl ApiServer {
    /// Receives admission reviews at a path of the API group.
    #[must_use]
    pub fn with_reviews(mut self, path: String, sink: Arc<dyn ReviewSink>) -> Self {
        let in_flight = Arc::new(Semaphore::new(MAX_IN_FLIGHT));
        self.reviews.push(ReviewRoute {
            path,
            sink,
            in_flight,
        });
        self
    }

    /// Sends these replicas a copy of every later review, because this process may stop watching before its write.
    pub fn hand_over_to(&self, successors: Vec<SocketAddr>) {
        self.successors.get_or_init(|| successors);
    }

    /// A slow copy goes on after the review is answered or cancelled. The successor needs it only once it leads.
    async fn copy_to_successors(&self, request: ResourceRequest<'_>, body: &Bytes) {
        let Some(successors) = self.successors.get() else {
            return;
        };
        let copies = Vec::from_iter(successors.iter().map(|&successor| {
            let request = request.for_leader(body.clone());
            let certificate = Arc::clone(&self.certificate);
            async move {
                send_to_replica(successor, Some(&certificate), request)
                    .await
                    .is_ok()
            }
        }));

        let (done, is_done) = oneshot::channel();
        {
            let mut running = self.copies.lock().unwrap_or_else(PoisonError::into_inner);
            while running.try_join_next().is_some() {}
            running.spawn(async move {
                let _expired = tokio::time::timeout(TIMEOUT, join_all(copies)).await;
                let _answered = done.send(());
            });
        }
        let _expired = tokio::time::timeout(COPY_DELAY, is_done).await;
    }

    pub(super) async fn handle_review(
        &self,
        route: &ReviewRoute,
        chain: &[CertificateDer<'static>],
        mut head: Head,
        body: Incoming,
    ) -> Response<Body> {
        let caller =
            self.caller(chain, &mut head.headers, false)
                .await
                .and_then(|(user, is_forwarded)| {
                    if user.name != API_SERVER || !user.is_in(MASTERS) {
                        let attributes = Attributes::Path {
                            verb: "post",
                            path: route.path.clone(),
                        };
                        return Err(Status::forbidden(
                            &user.name,
                            &attributes,
                            "only the API server may send admission reviews",
                        ));
                    }
                    if head.method != Method::POST {
                        return Err(Status::method_not_allowed("POST"));
                    }
                    Ok((user, is_forwarded))
                });
        let (user, is_forwarded) = match caller {
            Ok(caller) => caller,
            Err(status) => {
                route.sink.refused("forbidden", false);
                return refusal(&status);
            }
        };
        let mut guard = LossGuard {
            sink: &*route.sink,
            outcome: Some("failed"),
        };
        let request = ResourceRequest {
            user: &user,
            head: &head,
            is_watch: false,
            is_forwarded,
        };
        let result = tokio::time::timeout(TIMEOUT, self.deliver_review(route, request, body)).await;
        let result = result.unwrap_or_else(|_| Err(Status::timed_out()));
        guard.outcome = result.as_ref().err().map(|status| match status.code() {
            400 => "malformed",
            413 => "too_large",
            429 => "overloaded",
            _ => "failed",
        });
        result.unwrap_or_else(|status| refusal(&status))
    }

    async fn deliver_review(
        &self,
        route: &ReviewRoute,
        request: ResourceRequest<'_>,
        body: Incoming,
    ) -> Result<Response<Body>, Status> {
        let read = route.read(body).await;
        let leader = self.forwarder.current();
        let is_last_stop =
            leader == Leader::ThisProcess || (leader == Leader::Unknown && !request.is_forwarded);
        if let Ok((body, _)) = &read
            && is_last_stop
            && !route.sink.answers_without_leader()
        {
            self.copy_to_successors(request, body).await;
        }

        match leader {
            Leader::ThisProcess => route.record(read?).await,
            leader if route.sink.answers_without_leader() => {
                let read = read?;
                if let Leader::At(leader) = leader
                    && !request.is_forwarded
                {
                    let forwarded = self.forward(leader, request, read.0.clone());
                    if let Ok(Ok(response)) = tokio::time::timeout(LEADER_TIMEOUT, forwarded).await
                        && response.status().is_success()
                    {
                        return Ok(response);
                    }
                }
                route.record(read).await
            }
            Leader::At(leader) if !request.is_forwarded => {
                // An empty body makes the leader refuse the review too, so that it knows of the loss.
                let body = read
                    .as_ref()
                    .map(|(body, _)| body.clone())
                    .unwrap_or_default();
                let response = self.forward(leader, request, body).await;
                read.and(response)
            }
            Leader::At(_) | Leader::Unknown => {
                let ((body, _permit), sink) = (read?, Arc::clone(&route.sink));
                let _panicked = tokio::task::spawn_blocking(move || sink.remember(&body)).await;
                Err(NoLeader::Unknown.into())
            }
        }
    }
}

impl ReviewRoute {
    async fn read(&self, mut body: Incoming) -> Result<(Bytes, OwnedSemaphorePermit), Status> {
        let reserve = |held: usize, needed: usize| {
            let more = u32::try_from(needed.saturating_sub(held))
                .ok()
                .filter(|_| needed <= MAX_BODY);
            let more = more.ok_or_else(|| Status::body_too_large(MAX_BODY))?;
            Arc::clone(&self.in_flight)
                .try_acquire_many_owned(more)
                .map_err(|_| Status::too_many_requests())
        };
        let announced = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
        let mut permit = reserve(0, announced)?;
        let mut bytes = Vec::with_capacity(announced);
        while let Some(frame) = body.frame().await {
            let frame = frame
                .map_err(|error| Status::unavailable(format!("cannot read the review: {error}")))?;
            let data = frame.into_data().unwrap_or_default();
            permit.merge(reserve(permit.num_permits(), bytes.len() + data.len())?);
            bytes.extend_from_slice(&data);
        }
        Ok((bytes.into(), permit))
    }

    async fn record(
        &self,
        (body, permit): (Bytes, OwnedSemaphorePermit),
    ) -> Result<Response<Body>, Status> {
        let received = if body.len() <= MAX_INLINE {
            self.sink.receive(&body)
        } else {
            let sink = Arc::clone(&self.sink);
            let received = tokio::task::spawn_blocking(move || (sink.receive(&body), permit)).await;
            received
                .map_err(|_| Status::internal("cannot process the review"))?
                .0
        };
        let (uid, answer) = received.map_err(Status::bad_request)?;
        let allow = |warning: Option<String>| match warning {
            None => json!({"uid": uid, "allowed": true}),
            Some(warning) => json!({"uid": uid, "allowed": true, "warnings": [warning]}),
        };
        let response = match answer {
            Answer::Allow => allow(None),
            Answer::Warn(warning) => allow(Some(warning)),
            Answer::WarnLater(warning) => allow(warning.await),
            Answer::Patch(patch) => {
                json!({"uid": uid, "allowed": true, "patchType": "JSONPatch", "patch": STANDARD.encode(patch)})
            }
        };
        let review = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response});
        let mut response = Response::new(Bytes::from(review.to_string()));
        response
            .headers_mut()
            .insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        Ok(body::whole(response))
    }
}

/// With `Retry-After`, the API server would hold the user's write until the webhook's timeout.
fn refusal(status: &Status) -> Response<Body> {
    let mut response = answer::rejection(status, false);
    response.headers_mut().remove(RETRY_AFTER);
    body::whole(response)
}
