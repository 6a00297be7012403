//! A proxy that makes a host's API fail while Git keeps working.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use anyhow::{Context, Result};
use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::sync::watch;

use crate::background::{Handler, HttpServer, Request, Response};
use crate::https;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// 503.
    Unavailable,
    /// 429, with `Retry-After`.
    RateLimited,
    /// 200, with a web page.
    Nonsense,
    /// No response until the fault ends.
    Hung,
}

/// Serves until it is dropped.
pub struct ApiProxy {
    route: Arc<Route>,
    url: String,
    _server: HttpServer,
}

struct Route {
    backend: SocketAddr,
    fault: watch::Sender<Option<Fault>>,
}

impl ApiProxy {
    /// Starts in front of the API at an `http://IP:PORT` URL, which may have a path.
    pub fn to(api_url: &str) -> Result<Self> {
        let backend = api_url.split('/').nth(2).context("not a URL")?;
        let route = Arc::new(Route {
            backend: backend.parse()?,
            fault: watch::Sender::new(None),
        });
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let server = HttpServer::start(address, None, Arc::<Route>::clone(&route))?;
        Ok(Self {
            route,
            url: api_url.replace(backend, &server.address().to_string()),
            _server: server,
        })
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    pub fn fail(&self, fault: Fault) {
        self.route.fault.send_replace(Some(fault));
    }

    pub fn repair(&self) {
        self.route.fault.send_replace(None);
    }
}

impl Route {
    async fn respond(&self, request: Request) -> Result<Response> {
        let fault = *self.fault.borrow();
        let response = http::Response::builder().header("content-type", "text/html");
        let response = match fault {
            None => return self.forward(request).await,
            Some(Fault::Unavailable) => response.status(503),
            Some(Fault::RateLimited) => response.status(429).header("retry-after", "3"),
            Some(Fault::Nonsense) => response.status(200),
            Some(Fault::Hung) => {
                let mut faults = self.fault.subscribe();
                faults.changed().await?;
                response.status(504)
            }
        };
        Ok(response.body(Full::from("<html>\n<h1>Back soon</h1>\n</html>"))?)
    }

    async fn forward(&self, request: Request) -> Result<Response> {
        let (head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let stream = TokioIo::new(TcpStream::connect(self.backend).await?);
        let (mut sender, connection) = http1::handshake::<_, Full<Bytes>>(stream).await?;
        // Ends when the sender is dropped.
        tokio::spawn(connection);
        let mut response = https::send(&mut sender, http::Request::from_parts(head, body)).await?;
        response.headers_mut().remove("transfer-encoding");
        Ok(response.map(Full::new))
    }
}

impl Handler for Route {
    fn answer(self: Arc<Self>, request: Request) -> BoxFuture<'static, Response> {
        Box::pin(async move {
            self.respond(request).await.unwrap_or_else(|error| {
                let mut response = Response::new(Full::from(format!("{error:#}")));
                *response.status_mut() = http::StatusCode::BAD_GATEWAY;
                response
            })
        })
    }
}
