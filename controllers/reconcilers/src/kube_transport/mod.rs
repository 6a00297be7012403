//! The HTTP stack of a Kubernetes client: the library's own layers, over two kinds of connection.
//!
//! Watches share the HTTP/2 connections of [`watch_pool`]. Every other request uses HTTP/1.1, so that a Lease renewal
//! never queues behind the initial events of a watch.

#[cfg(test)]
mod tests;
mod watch_pool;

use std::sync::Arc;

use http::{Request, Response};
use http_body_util::BodyExt;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Bytes;
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use kube::Config;
use kube::client::retry::RetryPolicy;
use kube::client::{Body, ClientBuilder, ConfigExt};
use tower::util::BoxService;
use tower::{BoxError, ServiceBuilder, ServiceExt};

use watch_pool::{Sent, WatchPool};

type ResponseBody = UnsyncBoxBody<Bytes, hyper::Error>;
type Stack = BoxService<Request<Body>, Response<ResponseBody>, BoxError>;

/// Returns the builder of a client for a configuration without a proxy.
pub(crate) fn builder(config: &Config) -> kube::Result<ClientBuilder<Stack>> {
    let authentication = config.auth_layer()?;
    let mut connector = TimeoutConnector::new(config.rustls_https_connector()?);
    connector.set_connect_timeout(config.connect_timeout);
    connector.set_write_timeout(config.write_timeout);
    let http1 = legacy::Client::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .build(connector);
    let pool = Arc::new(WatchPool::new(config)?);

    let send = move |mut request: Request<Body>| {
        let (http1, pool) = (http1.clone(), Arc::clone(&pool));
        async move {
            if is_watch(&request) {
                match pool.send(request).await? {
                    Sent::Answered(response) => return Ok(response),
                    Sent::NoHttp2(unsent) => request = unsent,
                }
            }
            let response = http1.request(request).await?;
            Ok::<_, BoxError>(response.map(BodyExt::boxed_unsync))
        }
    };
    let stack = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .retry(RetryPolicy::server_retry())
        .option_layer(authentication)
        .layer(config.extra_headers_layer()?)
        .service_fn(send);
    Ok(ClientBuilder::new(stack.boxed(), &config.default_namespace))
}

fn is_watch(request: &Request<Body>) -> bool {
    let query = request.uri().query().unwrap_or_default();
    query.split('&').any(|pair| pair == "watch=true")
}
