//! HTTP/1.1 connections for everything but watches.
//!
//! HTTP/1.1 has no ping, so a silent connection shows only when a request on it is abandoned. The other idle
//! connections are probably silent too, and each would cost another request, so the whole pool is replaced.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use http::{Request, Response};
use http_body_util::BodyExt;
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use kube::client::Body;
use tokio::time::Instant;
use tower::BoxError;

use super::ResponseBody;
use super::connector::{Connector, Https};

/// Shorter than the time in which a watch notices a silent connection, so that the requests after that get new ones.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// A request that is abandoned sooner says nothing about its connection.
const MIN_SILENCE: Duration = Duration::from_secs(2);

type Client = legacy::Client<TimeoutConnector<Https>, Body>;

/// The connections to one API server.
pub(super) struct RequestPool {
    client: ArcSwap<Client>,
    connector: TimeoutConnector<Https>,
}

fn new_client(connector: &TimeoutConnector<Https>) -> Arc<Client> {
    let client = legacy::Client::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .pool_idle_timeout(IDLE_TIMEOUT)
        .build(connector.clone());
    Arc::new(client)
}

impl RequestPool {
    pub(super) fn new(connector: &Connector) -> Self {
        let mut limited = TimeoutConnector::new(connector.offering(&[]));
        limited.set_connect_timeout(connector.timeout);
        Self {
            client: ArcSwap::new(new_client(&limited)),
            connector: limited,
        }
    }

    pub(super) async fn send(
        &self,
        request: Request<Body>,
    ) -> Result<Response<ResponseBody>, BoxError> {
        let mut unanswered = Unanswered {
            pool: self,
            since: Some(Instant::now()),
        };
        let response = self.client.load_full().request(request).await?;
        unanswered.since = None;
        Ok(response.map(BodyExt::boxed_unsync))
    }
}

/// Replaces the pool's connections if a request ends without a response.
struct Unanswered<'a> {
    pool: &'a RequestPool,
    since: Option<Instant>,
}

impl Drop for Unanswered<'_> {
    fn drop(&mut self) {
        if self
            .since
            .is_some_and(|since| since.elapsed() >= MIN_SILENCE)
        {
            self.pool.client.store(new_client(&self.pool.connector));
        }
    }
}
