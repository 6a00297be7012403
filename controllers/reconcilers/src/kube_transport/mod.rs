//! The HTTP stack of every Kubernetes client: the library's own layers, a [`deadline`] and a [`fence`], over two kinds
//! of connection.
//!
//! Watches share the HTTP/2 connections of [`watch_pool`]. Every other request uses those of [`request_pool`], so that
//! it never queues behind the initial events of a watch.

mod deadline;
mod fence;
mod request_pool;
#[cfg(test)]
mod tests;
mod watch_pool;

use std::sync::Arc;

use http::{Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Bytes;
use kube::Config;
use kube::client::retry::RetryPolicy;
use kube::client::{Body, ClientBuilder, ConfigExt};
use tower::util::BoxService;
use tower::{BoxError, ServiceBuilder, ServiceExt};

use deadline::{Deadline, TimedBody};
pub use fence::WriteFence;
use request_pool::RequestPool;
use watch_pool::{Sent, WatchPool};

type ResponseBody = UnsyncBoxBody<Bytes, hyper::Error>;
type Stack = BoxService<Request<Body>, Response<TimedBody>, BoxError>;

/// Returns the builder of a client for a configuration without a proxy.
pub(crate) fn builder(config: &Config, fence: WriteFence) -> kube::Result<ClientBuilder<Stack>> {
    let authentication = config.auth_layer()?;
    let pools = Arc::new((RequestPool::new(config)?, WatchPool::new(config)?));
    // Below the retries and the authentication, both of which can take long.
    let send = move |mut request: Request<Body>| {
        let (pools, fence) = (Arc::clone(&pools), fence.clone());
        async move {
            let (requests, watches) = pools.as_ref();
            if !request.method().is_safe() {
                return fence.guard(requests.send(request)).await;
            }
            if is_watch(&request) {
                match watches.send(request).await? {
                    Sent::Answered(response) => return Ok(response),
                    Sent::NoHttp2(unsent) => request = unsent,
                }
            }
            requests.send(request).await
        }
    };
    let stack = ServiceBuilder::new()
        .layer_fn(Deadline)
        .layer(config.base_uri_layer())
        .retry(RetryPolicy::server_retry())
        .option_layer(authentication)
        .layer(config.extra_headers_layer()?)
        .service_fn(send);
    Ok(ClientBuilder::new(stack.boxed(), &config.default_namespace))
}

fn is_watch(request: &Request<Body>) -> bool {
    parameter(request, "watch") == Some("true")
}

fn parameter<'a>(request: &'a Request<Body>, name: &str) -> Option<&'a str> {
    let mut pairs = request.uri().query()?.split('&');
    pairs.find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
}
