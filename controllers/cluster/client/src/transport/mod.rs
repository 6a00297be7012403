//! The HTTP stack of every Kubernetes client: the library's own layers, a [`deadline`] and a [`fence`], over a
//! [`session`] that holds the current [`credential`] and two kinds of connection.
//!
//! Watches share the HTTP/2 connections of [`watch_pool`]. Every other request uses those of [`request_pool`], so that
//! it never queues behind the initial events of a watch.

mod connector;
mod credential;
mod deadline;
mod error;
mod fence;
mod plugin;
mod proxy;
mod request_pool;
mod session;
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

use connector::Connector;
use deadline::{Deadline, TimedBody};
pub use error::ClientError;
pub use fence::WriteFence;
use plugin::Attendance;
use session::Sessions;

type ResponseBody = UnsyncBoxBody<Bytes, hyper::Error>;
type Stack = BoxService<Request<Body>, Response<TimedBody>, BoxError>;

/// Returns the builder of a client for a configuration without a proxy. Runs its credential plugin, if it has one.
pub(crate) async fn builder(
    config: &Config,
    fence: WriteFence,
) -> Result<ClientBuilder<Stack>, ClientError> {
    let connector = Connector::new(config, connector::system_resolver())?;
    assemble(config, fence, connector, Attendance::Unattended).await
}

/// Returns the builder of a client for the command line, which uses `proxy_url` or the proxy of the environment.
pub(crate) async fn attended_builder(
    config: &Config,
    proxy_url: Option<&str>,
) -> Result<ClientBuilder<Stack>, ClientError> {
    let mut connector = Connector::new(config, connector::system_resolver())?;
    if let Some(proxy) = proxy::choose(&config.cluster_url, proxy_url, |name| {
        std::env::var(name).ok()
    })? {
        connector.tcp = proxy::through(&proxy, &connector)?;
    }
    assemble(
        config,
        WriteFence::default(),
        connector,
        Attendance::Attended,
    )
    .await
}

async fn assemble(
    config: &Config,
    fence: WriteFence,
    connector: Connector,
    attendance: Attendance,
) -> Result<ClientBuilder<Stack>, ClientError> {
    let impersonation = config.extra_headers_layer().map_err(|_| {
        ClientError::Config("the user that it impersonates contains a control character")
    })?;
    let sessions = Arc::new(Sessions::new(&config.auth_info, connector, attendance).await?);
    let auth_provider = plugin::auth_provider(config).await?;
    // The fence is below the retries and the renewal of the credential, both of which can take long.
    let send = move |request: Request<Body>| {
        let (sessions, fence) = (Arc::clone(&sessions), fence.clone());
        async move { sessions.current().await?.send(request, &fence).await }
    };
    let stack = ServiceBuilder::new()
        .layer_fn(Deadline)
        .layer(config.base_uri_layer())
        .retry(RetryPolicy::server_retry())
        .option_layer(auth_provider)
        .layer(impersonation)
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
