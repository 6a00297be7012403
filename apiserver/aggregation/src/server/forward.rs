//! Passes a resource request to the leader, which authorizes and answers it.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt as _, future};
use http::header::{ACCEPT, CONTENT_LENGTH, CONTENT_TYPE, HeaderName, TRANSFER_ENCODING};
use http::request::Parts as Head;
use http::{Method, Request, Response};
use http_body_util::{BodyExt as _, BodyStream, Full, StreamBody};
use hyper::body::Incoming;
use tokio_util::sync::CancellationToken;

use super::ApiServer;
use super::body::{self, Body};
use super::handler::AUDIT_ID;
use crate::identity::UserInfo;
use crate::replica::{self, Leader};
use crate::status::Status;

/// The only headers that the leader gets, so that no credential is passed on.
const FORWARDED_HEADERS: [HeaderName; 3] = [ACCEPT, CONTENT_TYPE, AUDIT_ID];

impl ApiServer {
    /// Forwards a request that has a single response.
    pub(super) async fn forward(
        &self,
        leader: SocketAddr,
        user: &UserInfo,
        head: &Head,
        body: Incoming,
    ) -> Result<Response<Body>, Status> {
        let body = match head.method {
            Method::POST => body::read(body).await?,
            _ => Bytes::new(),
        };
        let exchange = async {
            let request = request(user, head, body);
            let (response, _connection) = replica::send(leader, &self.certificate, request).await?;
            let (mut head, body) = response.into_parts();
            head.headers.remove(TRANSFER_ENCODING);
            let body = body.collect().await.map_err(io::Error::other)?;
            Ok(Response::from_parts(head, body.to_bytes()))
        };
        self.while_leading(leader, exchange).await.map(body::whole)
    }

    /// Forwards a watch. It ends when the leader changes, and the client then opens it again.
    pub(super) async fn forward_watch(
        &self,
        leader: SocketAddr,
        user: &UserInfo,
        head: &Head,
        stop: &CancellationToken,
    ) -> Result<Response<Body>, Status> {
        let permit = Arc::clone(&self.forwarded_watches).try_acquire_owned();
        let permit = permit.map_err(|_| Status::too_many_requests())?;
        let sent = replica::send(leader, &self.certificate, request(user, head, Bytes::new()));
        let (response, connection) = self.while_leading(leader, sent).await?;
        let (mut head, body) = response.into_parts();
        head.headers.remove(TRANSFER_ENCODING);
        head.headers.remove(CONTENT_LENGTH);
        let (replaced, stop) = (self.replaced(leader), stop.clone());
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
            () = self.replaced(leader) => Err(Status::no_leader("the leader has changed, try again")),
        }
    }

    fn replaced(&self, leader: SocketAddr) -> impl Future<Output = ()> + Send + use<> {
        let current = self.leader.clone();
        async move {
            if let Some(mut current) = current {
                let changed = current.wait_for(|now| *now != Leader::At(leader));
                changed.await.map(drop).ok();
            }
        }
    }
}

fn request(user: &UserInfo, head: &Head, body: Bytes) -> Request<Full<Bytes>> {
    let mut request = Request::new(Full::new(body));
    *request.method_mut() = head.method.clone();
    if let Some(target) = head.uri.path_and_query() {
        *request.uri_mut() = target.clone().into();
    }
    for name in FORWARDED_HEADERS {
        for value in head.headers.get_all(&name) {
            request.headers_mut().append(&name, value.clone());
        }
    }
    replica::set_user(request.headers_mut(), user);
    request
}
