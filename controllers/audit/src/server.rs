//! The audit listener: connections, TLS and shutdown.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use crate::endpoint::Endpoint;
use crate::tls::{Tls, subject_names};

/// Further connections wait in the kernel's queue.
const MAX_CONNECTIONS: usize = 512;
const READ_BUFFER_BYTES: usize = 32 * 1024;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
const RELOAD_INTERVAL: Duration = Duration::from_secs(2);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause after a failed accept, for instance when file descriptors run out.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Serves the endpoint until `shutdown` is cancelled; as plain HTTP without `tls`.
pub async fn serve(
    listener: TcpListener,
    mut tls: Option<Tls>,
    endpoint: Endpoint,
    shutdown: CancellationToken,
) {
    let endpoint = Arc::new(endpoint);
    let mut connections = JoinSet::new();
    let mut reload = tokio::time::interval(RELOAD_INTERVAL);
    loop {
        tokio::select! {
            biased;
            () = shutdown.cancelled() => break,
            Some(ended) = connections.join_next() => if let Err(error) = ended {
                tracing::error!(%error, "an audit connection ended with an internal error");
            },
            _ = reload.tick(), if tls.is_some() => tls.iter_mut().for_each(Tls::reload),
            accepted = listener.accept(), if connections.len() < MAX_CONNECTIONS => match accepted {
                Ok((stream, peer)) => {
                    let acceptor = tls.as_ref().map(Tls::acceptor);
                    connections.spawn(connect(stream, peer, acceptor, Arc::clone(&endpoint), shutdown.clone()));
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept an audit connection");
                    tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                }
            },
        }
    }
    drop(listener);
    let finished = async { while connections.join_next().await.is_some() {} };
    if timeout(SHUTDOWN_TIMEOUT, finished).await.is_err() {
        connections.shutdown().await;
    }
}

async fn connect(
    stream: TcpStream,
    peer: SocketAddr,
    acceptor: Option<TlsAcceptor>,
    endpoint: Arc<Endpoint>,
    shutdown: CancellationToken,
) {
    let Some(acceptor) = acceptor else {
        return serve_http(stream, &[], false, &endpoint, &shutdown).await;
    };
    let handshake = timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await;
    match handshake.unwrap_or_else(|elapsed| Err(elapsed.into())) {
        Ok(stream) => {
            let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
            let sender = chain.first().map(subject_names).unwrap_or_default();
            let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
            serve_http(stream, &sender, is_http2, &endpoint, &shutdown).await;
        }
        Err(error) => {
            endpoint.metrics.handshake_errors.with([]).inc();
            if endpoint.may_warn("handshake") {
                tracing::warn!(%peer, %error, "TLS handshake failed on the audit listener");
            }
        }
    }
}

async fn serve_http(
    stream: impl AsyncRead + AsyncWrite + Unpin + 'static,
    sender: &[String],
    is_http2: bool,
    endpoint: &Arc<Endpoint>,
    shutdown: &CancellationToken,
) {
    let sender: Arc<[String]> = sender.into();
    let served = Arc::clone(endpoint);
    let service = service_fn(move |request| {
        let answer = Arc::clone(&served).answer(request, Arc::clone(&sender));
        async move { Ok::<_, Infallible>(answer.await) }
    });
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(endpoint.settings.idle_timeout)
        .max_buf_size(READ_BUFFER_BYTES);
    builder
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(endpoint.settings.idle_timeout);
    let builder = if is_http2 {
        builder.http2_only()
    } else {
        builder.http1_only()
    };
    let connection = builder.serve_connection(TokioIo::new(stream), service);
    let mut connection = pin!(connection);
    let ended = tokio::select! {
        ended = connection.as_mut() => ended,
        () = shutdown.cancelled() => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "an audit connection was closed");
    }
}
