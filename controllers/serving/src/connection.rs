//! One connection: the TLS handshake, HTTP/1 or HTTP/2, and its timeouts.

use std::convert::Infallible;
use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Either};
use hyper::body::Body;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use rustls_pki_types::CertificateDer;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either as Transport;
use tokio_util::sync::CancellationToken;

use crate::activity::{Activity, InFlight};
use crate::body::Incoming;
use crate::server::{Limits, Server};

const PING_INTERVAL: Duration = Duration::from_secs(30);
const PING_TIMEOUT: Duration = Duration::from_secs(20);
const MAX_STREAMS: u32 = 250;
const STREAM_WINDOW: u32 = 256 << 10;
/// How long a client without a request gets to acknowledge that its connection is closing.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The certificates that the client presented, its own first; empty if there were none.
#[derive(Debug, Clone, Default)]
pub struct ClientChain(pub Arc<[CertificateDer<'static>]>);

impl ClientChain {
    /// Returns the chain of a request that a [`Server`] received.
    pub fn of<B>(request: &Request<B>) -> Self {
        request.extensions().get().cloned().unwrap_or_default()
    }
}

type Stream = Transport<TcpStream, TlsStream<TcpStream>>;

pub(crate) struct Connection {
    server: Arc<Server>,
    activity: Arc<Activity>,
    stop: CancellationToken,
    first_request_due: Instant,
}

impl Connection {
    pub(crate) fn new(
        server: &Arc<Server>,
        activity: &Arc<Activity>,
        stop: &CancellationToken,
    ) -> Self {
        Self {
            server: Arc::clone(server),
            activity: Arc::clone(activity),
            stop: stop.clone(),
            first_request_due: Instant::now() + server.limits.first_request,
        }
    }

    /// Serves the connection until it ends, times out or the server stops. Requests in progress are still answered.
    pub(crate) async fn run<H, F, B>(self, stream: TcpStream, peer: SocketAddr, handler: H)
    where
        H: Fn(Request<Incoming>) -> F + Send + Sync + 'static,
        F: Future<Output = Response<B>> + Send + 'static,
        B: Body<Data = Bytes> + Send + 'static,
        B::Error: Into<Box<dyn Error + Send + Sync>>,
    {
        let stream = match self.stop.run_until_cancelled(self.handshake(stream)).await {
            Some(Ok(stream)) => stream,
            Some(Err(error)) => return (self.server.on_handshake_error)(peer, &error),
            None => return,
        };
        let (chain, is_http2) = negotiated(&stream);
        let activity = Arc::clone(&self.activity);
        let service = service_fn(move |request: Request<hyper::body::Incoming>| {
            let (in_flight, upload) = activity.begin();
            let mut request = request.map(|body| Incoming { body, upload });
            request.extensions_mut().insert(chain.clone());
            handler(request).map(|response| {
                let response = response.map(|body| track(body, in_flight));
                Ok::<_, Infallible>(response)
            })
        });
        let builder = builder(&self.server.limits, is_http2);
        let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
        let log = |ended: Result<(), Box<dyn Error + Send + Sync>>| {
            if let Err(error) = ended {
                tracing::debug!(server = self.server.name, %peer, error, "a connection ended");
            }
        };
        tokio::select! {
            ended = connection.as_mut() => return log(ended),
            _ = self.stop.run_until_cancelled(self.timed_out()) => {}
        }
        if !self.activity.is_used() {
            return;
        }
        connection.as_mut().graceful_shutdown();
        let ignored = sleep(CLOSE_TIMEOUT).then(|()| self.activity.idle_for(CLOSE_TIMEOUT));
        tokio::select! {
            ended = connection => log(ended),
            () = ignored => {}
        }
    }

    async fn handshake(&self, stream: TcpStream) -> io::Result<Stream> {
        // This fails only if the client has gone, which the first read reports.
        let _closed = stream.set_nodelay(true);
        let Some(certificate) = &self.server.certificate else {
            return Ok(Transport::Left(stream));
        };
        let handshake = certificate.acceptor()?.accept(stream);
        let stream = timeout_at(self.first_request_due, handshake).await??;
        Ok(Transport::Right(stream))
    }

    /// Returns once the first request or the next one is overdue. Half a head is no request.
    async fn timed_out(&self) {
        let idle = self.server.limits.idle;
        let idle = idle.unwrap_or(self.server.limits.first_request);
        let unused = async {
            sleep_until(self.first_request_due).await;
            if self.activity.is_used() {
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            () = unused => {}
            () = self.activity.idle_for(idle) => {}
        }
    }
}

/// Returns the client's certificates, and whether it chose HTTP/2.
fn negotiated(stream: &Stream) -> (ClientChain, bool) {
    let Transport::Right(stream) = stream else {
        return (ClientChain::default(), false);
    };
    let session = stream.get_ref().1;
    let chain = session.peer_certificates().unwrap_or_default();
    let is_http2 = session.alpn_protocol() == Some(b"h2");
    (ClientChain(chain.into()), is_http2)
}

/// Keeps the request of a streamed response in progress until the stream ends. A complete response ends its request at
/// once, so that a client cannot keep the connection by not reading.
fn track<B>(
    body: B,
    in_flight: InFlight,
) -> impl Body<Data = Bytes, Error = Box<dyn Error + Send + Sync>> + Send
where
    B: Body<Data = Bytes> + Send,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    if let Some(bytes) = body.size_hint().exact() {
        in_flight.answered(bytes);
        return Either::Left(body);
    }
    Either::Right(body.map_err(move |error| {
        let _held = &in_flight;
        error
    }))
}

fn builder(limits: &Limits, is_http2: bool) -> auto::Builder<TokioExecutor> {
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder
        .http1()
        .header_read_timeout(None)
        .keep_alive(limits.idle.is_some())
        .max_headers(limits.headers)
        .max_buf_size(limits.header_bytes as usize);
    builder
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .max_concurrent_streams(MAX_STREAMS)
        .initial_stream_window_size(STREAM_WINDOW)
        .max_header_list_size(limits.header_bytes);
    if is_http2 {
        builder.http2_only()
    } else {
        builder.http1_only()
    }
}
