//! HTTP/1.1 connections for everything but watches.
//!
//! HTTP/1.1 has no ping, so a silent connection shows only when a request on it is abandoned. The other idle
//! connections are probably silent too, and each would cost another request, so the whole pool is replaced.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use http::{Request, Response};
use http_body_util::BodyExt;
use hyper_util::client::legacy::{self, ResponseFuture};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use kube::Config;
use kube::client::{Body, ConfigExt};
use tokio::time::Instant;
use tower::BoxError;

use super::ResponseBody;

/// Shorter than the time in which a watch notices a silent connection, so that the requests after that get new ones.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// A request that is abandoned sooner says nothing about its connection.
const MIN_SILENCE: Duration = Duration::from_secs(2);

/// A hyper client, whose connector type belongs to the Kubernetes library.
type Client = Box<dyn Fn(Request<Body>) -> ResponseFuture + Send + Sync>;

/// The connections to one API server.
pub(super) struct RequestPool {
    client: ArcSwap<Client>,
    new_client: Box<dyn Fn() -> Client + Send + Sync>,
}

impl RequestPool {
    pub(super) fn new(config: &Config) -> kube::Result<Self> {
        let mut connector = hyper_timeout::TimeoutConnector::new(config.rustls_https_connector()?);
        connector.set_connect_timeout(config.connect_timeout);
        let new_client = move || -> Client {
            let client = legacy::Client::builder(TokioExecutor::new())
                .pool_timer(TokioTimer::new())
                .pool_idle_timeout(IDLE_TIMEOUT)
                .build(connector.clone());
            Box::new(move |request| client.request(request))
        };
        Ok(Self {
            client: ArcSwap::from_pointee(new_client()),
            new_client: Box::new(new_client),
        })
    }

    pub(super) async fn send(
        &self,
        request: Request<Body>,
    ) -> Result<Response<ResponseBody>, BoxError> {
        let mut unanswered = Unanswered {
            pool: self,
            since: Some(Instant::now()),
        };
        let response = self.client.load_full()(request).await?;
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
            self.pool.client.store(Arc::new((self.pool.new_client)()));
        }
    }
}
