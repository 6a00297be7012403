//! Authenticates, authorizes and answers one request.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use http::header::{HeaderMap, HeaderName};
use http::request::Parts as Head;
use http::{Method, Response};
use jiff::Timestamp;
use rustls_pki_types::{CertificateDer, UnixTime};
use serving::{Incoming, Leader, Permit};
use tokio_util::sync::CancellationToken;

use super::ApiServer;
use super::body::{self, Body, RequestBody};
use super::forward::ResourceRequest;
use crate::answer::{self, Request};
use crate::authenticate::{
    Authentication, CredentialError, Presented, authenticate, strip_identity,
};
use crate::authorize::{Attributes, Decision, ResourceAttributes, decide_locally};
use crate::caller::Caller;
use crate::health::{self, Check};
use crate::identity::{MASTERS, UserInfo};
use crate::list_options::ListOptions;
use crate::negotiation::{self, Shape};
use crate::replica;
use crate::resource::Verb;
use crate::route::{HealthPath, Route};
use crate::status::Status;
use crate::watch::{Watch, WatchRequest};

pub(super) const AUDIT_ID: HeaderName = HeaderName::from_static("audit-id");
/// Seconds between two log lines about refused credentials.
const REJECTION_LOG_INTERVAL: u64 = 60;

impl ApiServer {
    /// Answers one request of a connection on which this chain was shown.
    pub(super) async fn handle(
        &self,
        chain: &[CertificateDer<'static>],
        request: http::Request<Incoming>,
        stop: &CancellationToken,
    ) -> Response<Body> {
        let (mut head, body) = request.into_parts();
        let path = head.uri.path().to_owned();
        if let Some(reviews) = self.reviews.iter().find(|it| it.path == path) {
            return Box::pin(self.handle_review(reviews, chain, head, body)).await;
        }
        let query = head.uri.query().unwrap_or_default().to_owned();
        let route = Route::parse(&self.group, &path);
        if let Route::Health(asked) = &route {
            return body::whole(self.health(*asked, &path, &query, &head.method));
        }
        let audit_id = head.headers.get(AUDIT_ID).cloned();
        let pretty = query.contains("pretty=true");
        let answered = tokio::time::timeout(
            self.limits.answer,
            self.decide(chain, &mut head, &route, &query, body, stop),
        );
        let outcome = answered.await.unwrap_or_else(|_| Err(Status::timed_out()));
        let mut response =
            outcome.unwrap_or_else(|status| body::whole(answer::rejection(&status, pretty)));
        tracing::debug!(
            method = %head.method, path, code = response.status().as_u16(),
            audit_id = audit_id.as_ref().and_then(|id| id.to_str().ok()), "answered"
        );
        if let Some(audit_id) = audit_id {
            response.headers_mut().insert(AUDIT_ID, audit_id);
        }
        response
    }

    async fn decide(
        &self,
        chain: &[CertificateDer<'static>],
        head: &mut Head,
        route: &Route<'_>,
        query: &str,
        body: Incoming,
        stop: &CancellationToken,
    ) -> Result<Response<Body>, Status> {
        let (user, is_forwarded) = self
            .caller(chain, &mut head.headers, self.limits.direct_access)
            .await?;
        let request = Request {
            method: &head.method,
            query,
            headers: &head.headers,
            body: &[],
        };
        let options = answer::check(&self.group, route, request)?;
        let attributes = self.attributes(head, route, &options);
        let _permit = self.admit(&user, route)?;
        let is_post = head.method == Method::POST;
        if is_post {
            // Before the body, also on a standby: a caller without rights must not hold one of the few permits.
            self.authorize(&user, &attributes).await?;
        }
        let submit = || {
            self.submitted
                .try_acquire(user.flow())
                .ok_or_else(Status::too_many_requests)
        };
        let _submitted = is_post.then(submit).transpose()?;
        let mut body = RequestBody::new(&head.method, body);
        // Every replica serves the static documents.
        if matches!(route, Route::Collection { .. } | Route::Object { .. }) {
            let request = ResourceRequest {
                user: &user,
                head,
                is_watch: options.watch,
                is_forwarded,
            };
            if let Some(response) = self
                .forward_unless_leading(request, &mut body, stop)
                .await?
            {
                return Ok(response);
            }
        }
        if !is_post {
            self.authorize(&user, &attributes).await?;
        }
        let access = Arc::clone(&self.access);
        let caller = Caller { user, access };
        if let Route::Collection {
            resource,
            namespace,
        } = route
            && options.watch
        {
            let permit = self.watches.try_acquire(caller.user.flow());
            let permit = permit.ok_or_else(Status::too_many_requests)?;
            let resource = self.group.shared_resource(resource.definition().plural);
            let accept = request.accept();
            let watch = WatchRequest {
                group: self.group.clone(),
                resource: resource.ok_or_else(Status::unknown_path)?,
                namespace: namespace.clone(),
                options,
                representation: negotiation::representation(accept.as_deref(), Shape::Object)?,
                caller,
                stop: stop.clone(),
            };
            let replaced = self.forwarder.replaced(Leader::ThisProcess);
            return Ok(body::stream(Watch::open(watch).await?, permit, replaced));
        }
        let body = body.bytes().await?;
        let request = Request {
            body: &body,
            ..request
        };
        let (group, documents, now) = (&self.group, &self.documents, Timestamp::now());
        let answer = answer::answer(group, documents, route, request, &options, &caller, now);
        answer.await.map(body::whole)
    }

    /// Returns the caller, and whether another replica has forwarded its request. Without `direct`, it must have come
    /// through the front proxy.
    pub(super) async fn caller(
        &self,
        chain: &[CertificateDer<'static>],
        headers: &mut HeaderMap,
        direct: bool,
    ) -> Result<(UserInfo, bool), Status> {
        let forwarded = replica::take_user(headers, chain, &self.certificate);
        match forwarded.filter(|_| self.forwarder.leader.is_some()) {
            Some(user) => Ok((user, true)),
            None => Ok((self.identify(chain, headers, direct).await?, false)),
        }
    }

    /// Authenticates the caller and removes the identity headers.
    async fn identify(
        &self,
        chain: &[CertificateDer<'static>],
        headers: &mut HeaderMap,
        direct: bool,
    ) -> Result<UserInfo, Status> {
        let trust = self.trust.now().config;
        let presented = Presented { chain, headers };
        let found = authenticate(presented, trust.as_deref(), direct, UnixTime::now());
        strip_identity(headers, trust.as_deref());
        match found {
            Authentication::Identified(user) => Ok(user),
            Authentication::Anonymous => Err(Status::unauthorized()),
            Authentication::Refused(errors) => {
                self.log_rejection(&errors);
                Err(Status::unauthorized())
            }
            Authentication::TokenPresented(token) => match self.tokens.review(&token).await {
                Ok(Some(user)) => Ok(user.authenticated()),
                Ok(None) => Err(Status::unauthorized()),
                Err(error) => {
                    tracing::warn!(
                        error = &error as &dyn std::error::Error,
                        "token review failed"
                    );
                    Err(Status::internal("token review failed, try again"))
                }
            },
        }
    }

    fn attributes(&self, head: &Head, route: &Route<'_>, options: &ListOptions) -> Attributes {
        match ResourceAttributes::of_read(&self.group, route, options) {
            Some(mut resource) => {
                if head.method == Method::POST {
                    resource.verb = Verb::Create.as_str();
                }
                Attributes::Resource(Box::new(resource))
            }
            None => {
                let verb = if head.method == Method::HEAD {
                    "head"
                } else {
                    "get"
                };
                Attributes::Path {
                    verb,
                    path: head.uri.path().to_owned(),
                }
            }
        }
    }

    /// Acquires a permit for an in-flight request. Static documents and administrators are exempt, because the
    /// cluster's own health checks are among them.
    fn admit(&self, user: &UserInfo, route: &Route<'_>) -> Result<Option<Permit>, Status> {
        let is_read = matches!(route, Route::Collection { .. } | Route::Object { .. });
        if !is_read || user.is_in(MASTERS) {
            return Ok(None);
        }
        let permit = self.in_flight.try_acquire(user.flow());
        permit.map(Some).ok_or_else(Status::too_many_requests)
    }

    async fn authorize(&self, user: &UserInfo, attributes: &Attributes) -> Result<(), Status> {
        let decision = match decide_locally(user, attributes) {
            Some(decision) => decision,
            None => self
                .access
                .review(user, attributes)
                .await
                .map_err(|error| {
                    tracing::warn!(
                        error = &error as &dyn std::error::Error,
                        "access review failed"
                    );
                    Status::internal("access review failed, try again")
                })?,
        };
        match decision {
            Decision::Allowed => Ok(()),
            Decision::Denied(words) => Err(Status::forbidden(&user.name, attributes, &words)),
        }
    }

    fn health(
        &self,
        asked: HealthPath<'_>,
        path: &str,
        query: &str,
        method: &Method,
    ) -> Response<Bytes> {
        if ![Method::GET, Method::HEAD].contains(method) {
            return answer::rejection(&Status::method_not_allowed("GET, HEAD"), false);
        }
        let checks = if asked.readiness {
            self.readiness()
        } else {
            vec![Check::new("ping", true, "")]
        };
        let shown = path.trim_matches('/').split('/').next().unwrap_or_default();
        health::render(shown, asked.check, query, &checks)
    }

    fn log_rejection(&self, errors: &[CredentialError]) {
        let now = UnixTime::now().as_secs();
        let last = self.last_rejection_logged.load(Ordering::Relaxed);
        if now.saturating_sub(last) < REJECTION_LOG_INTERVAL {
            return;
        }
        self.last_rejection_logged.store(now, Ordering::Relaxed);
        let reasons: Vec<String> = errors.iter().map(ToString::to_string).collect();
        tracing::warn!(
            ?reasons,
            "rejected the credentials of an extension API request; logged at most once a minute"
        );
    }
}
