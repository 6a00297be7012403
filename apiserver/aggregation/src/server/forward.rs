//! Passes a resource request to the leader, which authorizes and answers it. During a handover the request waits.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt as _, future};
use http::header::{ACCEPT, CONTENT_LENGTH, CONTENT_TYPE, HeaderName, TRANSFER_ENCODING};
use http::request::Parts as Head;
use http::{Request, Response};
use http_body_util::{BodyExt as _, BodyStream, Full, StreamBody};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use super::ApiServer;
use super::body::{self, Body, RequestBody};
use super::handler::AUDIT_ID;
use crate::identity::UserInfo;
use crate::replica::{self, Leader};
use crate::status::Status;

/// The only headers that the leader gets, so that no credential is passed on.
const FORWARDED_HEADERS: [HeaderName; 3] = [ACCEPT, CONTENT_TYPE, AUDIT_ID];

/// An authenticated request for a resource.
#[derive(Clone, Copy)]
pub(super) struct ResourceRequest<'a> {
    pub(super) user: &'a UserInfo,
    pub(super) head: &'a Head,
    pub(super) is_watch: bool,
    /// Whether it comes from another replica.
    pub(super) is_forwarded: bool,
}

impl ApiServer {
    /// Returns the leader's response, or `None` if this process is to answer.
    pub(super) async fn forward_unless_leading(
        &self,
        request: ResourceRequest<'_>,
        body: &mut RequestBody,
        stop: &CancellationToken,
    ) -> Result<Option<Response<Body>>, Status> {
        let deadline = Instant::now() + self.limits.handover;
        loop {
            let waiting = timeout_at(deadline, self.wait_for_leader());
            let _expired = stop.run_until_cancelled(waiting).await;
            let leader = match self.leader_now() {
                Leader::ThisProcess if self.is_loaded() => return Ok(None),
                Leader::ThisProcess => {
                    return Err(Status::no_leader("the leader is still starting, try again"));
                }
                // A request is forwarded only once, so that replicas with an outdated view cannot form a loop.
                Leader::At(leader) if !request.is_forwarded => leader,
                Leader::At(_) | Leader::Unknown => {
                    return Err(Status::no_leader("no leader is available, try again"));
                }
            };
            let response = if request.is_watch {
                self.forward_watch(leader, request, stop).await
            } else {
                self.forward(leader, request, body.bytes().await?).await
            };
            // No request changes anything, so the next leader can get it again.
            let is_served = response
                .as_ref()
                .is_ok_and(|it| !it.status().is_server_error());
            if is_served || self.leader_now() == Leader::At(leader) {
                return response.map(Some);
            }
        }
    }

    fn leader_now(&self) -> Leader {
        let leader = self.leader.as_ref();
        leader.map_or(Leader::ThisProcess, |leader| *leader.borrow())
    }

    fn is_loaded(&self) -> bool {
        self.loaded
            .as_ref()
            .is_none_or(CancellationToken::is_cancelled)
    }

    /// Waits until a leader is known and, if it is this process, has loaded its state.
    async fn wait_for_leader(&self) {
        self.replaced(Leader::Unknown).await;
        if let (Leader::ThisProcess, Some(loaded)) = (self.leader_now(), &self.loaded) {
            loaded.cancelled().await;
        }
    }

    /// Forwards a request that has a single response.
    async fn forward(
        &self,
        leader: SocketAddr,
        request: ResourceRequest<'_>,
        body: Bytes,
    ) -> Result<Response<Body>, Status> {
        let exchange = async {
            let request = request.for_leader(body);
            let (response, _connection) = replica::send(leader, &self.certificate, request).await?;
            let (mut head, body) = response.into_parts();
            head.headers.remove(TRANSFER_ENCODING);
            let body = body.collect().await.map_err(io::Error::other)?;
            Ok(Response::from_parts(head, body.to_bytes()))
        };
        self.while_leading(leader, exchange).await.map(body::whole)
    }

    /// Forwards a watch. It ends when the leader changes, and the client then opens it again.
    async fn forward_watch(
        &self,
        leader: SocketAddr,
        request: ResourceRequest<'_>,
        stop: &CancellationToken,
    ) -> Result<Response<Body>, Status> {
        let permit = Arc::clone(&self.forwarded_watches).try_acquire_owned();
        let permit = permit.map_err(|_| Status::too_many_requests())?;
        let sent = replica::send(leader, &self.certificate, request.for_leader(Bytes::new()));
        let (response, connection) = self.while_leading(leader, sent).await?;
        let (mut head, body) = response.into_parts();
        head.headers.remove(TRANSFER_ENCODING);
        head.headers.remove(CONTENT_LENGTH);
        let (replaced, stop) = (self.replaced(Leader::At(leader)), stop.clone());
        let frames = BodyStream::new(body)
            .scan((permit, connection), |_, frame| future::ready(frame.ok()))
            .take_until(async move { stop.run_until_cancelled(replaced).await })
            .map(Ok);
        let body = StreamBody::new(frames).boxed_unsync();
        Ok(Response::from_parts(head, body))
    }

    /// Gives up when the leader changes, because one that hangs never closes its connections.
    async fn while_leading<T>(
        &self,
        leader: SocketAddr,
        exchange: impl Future<Output = io::Result<T>>,
    ) -> Result<T, Status> {
        tokio::select! {
            result = exchange => result.map_err(|error| {
                Status::no_leader(format!(
                    "cannot reach the leader at {leader}: {error}; if this persists, allow traffic between the replicas"
                ))
            }),
            () = self.replaced(Leader::At(leader)) => Err(Status::no_leader("the leader has changed, try again")),
        }
    }

    /// Returns once the leader is another one than `leader`.
    pub(super) fn replaced(&self, leader: Leader) -> impl Future<Output = ()> + Send + use<> {
        let current = self.leader.clone();
        async move {
            match current {
                Some(mut current) => drop(current.wait_for(|now| *now != leader).await),
                None if leader == Leader::ThisProcess => future::pending().await,
                None => {}
            }
        }
    }
}

impl ResourceRequest<'_> {
    fn for_leader(self, body: Bytes) -> Request<Full<Bytes>> {
        let mut request = Request::new(Full::new(body));
        *request.method_mut() = self.head.method.clone();
        if let Some(target) = self.head.uri.path_and_query() {
            *request.uri_mut() = target.clone().into();
        }
        for name in FORWARDED_HEADERS {
            for value in self.head.headers.get_all(&name) {
                request.headers_mut().append(&name, value.clone());
            }
        }
        replica::set_user(request.headers_mut(), self.user);
        request
    }
}
