//! The accept loop and its limits.

use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response};
use hyper::body::Body;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::activity::Activity;
use crate::body::Incoming;
use crate::certificate::ServingCertificate;
use crate::connection::Connection;
use crate::pool::Pool;

/// The pause after a failed accept, which usually means too many open files.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The limits and timeouts of a server's connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Open connections. A further one evicts an idle one, or waits while all are serving requests.
    pub connections: usize,
    /// The size of a request's head, and of a connection's read buffer; at least 8 KiB.
    pub header_bytes: u32,
    /// The number of headers in an HTTP/1 request.
    pub headers: usize,
    /// The time for the TLS handshake and the head of the first request together.
    pub first_request: Duration,
    /// How long a connection may wait for its next request. `None` closes it after the first.
    pub idle: Option<Duration>,
    /// The time that open connections get to finish after the server stops accepting.
    pub drain: Duration,
}

impl Limits {
    /// The limits of a small server.
    pub const DEFAULT: Self = Self {
        connections: 64,
        header_bytes: 32 << 10,
        headers: 100,
        first_request: Duration::from_secs(10),
        idle: Some(Duration::from_secs(90)),
        drain: Duration::from_secs(5),
    };
}

type HandshakeObserver = Box<dyn Fn(SocketAddr, &io::Error) + Send + Sync>;

/// An HTTP server for one listener.
pub struct Server {
    pub(crate) name: &'static str,
    pub(crate) limits: Limits,
    pub(crate) certificate: Option<Arc<ServingCertificate>>,
    pub(crate) on_handshake_error: HandshakeObserver,
}

impl Server {
    /// Creates a server, which speaks plain HTTP/1 if it has no certificate. `name` appears in the log.
    pub fn new(
        name: &'static str,
        limits: Limits,
        certificate: Option<Arc<ServingCertificate>>,
    ) -> Self {
        Self {
            name,
            limits,
            certificate,
            on_handshake_error: Box::new(move |peer, error| {
                tracing::debug!(server = name, %peer, %error, "TLS handshake failed");
            }),
        }
    }

    /// Reports failed TLS handshakes to `observer` instead of the debug log.
    #[must_use]
    pub fn on_handshake_error(
        mut self,
        observer: impl Fn(SocketAddr, &io::Error) + Send + Sync + 'static,
    ) -> Self {
        self.on_handshake_error = Box::new(observer);
        self
    }

    /// Serves until `stop` is cancelled, then drains the open connections. The handler must limit the time that it
    /// spends on a request, including its body. Each request has a [`crate::ClientChain`] among its extensions.
    pub async fn serve<H, F, B>(self, listener: TcpListener, stop: CancellationToken, handler: H)
    where
        H: Fn(Request<Incoming>) -> F + Clone + Send + Sync + 'static,
        F: Future<Output = Response<B>> + Send + 'static,
        B: Body<Data = Bytes> + Send + 'static,
        B::Error: Into<Box<dyn Error + Send + Sync>>,
    {
        let server = Arc::new(self);
        let mut pool = Pool::new(server.name);
        let accepting = async {
            loop {
                let (stream, peer) = match listener.accept().await {
                    Ok(accepted) => accepted,
                    Err(error) => {
                        tracing::warn!(server = server.name, %error, "cannot accept a connection");
                        pool.evict();
                        tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                        continue;
                    }
                };
                pool.make_room(server.limits.connections).await;
                let activity = Activity::new();
                let connection = Connection::new(&server, &activity, &stop);
                pool.spawn(activity, connection.run(stream, peer, handler.clone()));
            }
        };
        stop.run_until_cancelled(accepting).await;
        drop(listener);
        pool.drain(server.limits.drain).await;
    }
}
