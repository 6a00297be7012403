//! Accepts connections and passes their requests to the handler.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{HeaderValue, RETRY_AFTER};
use http::{Response, StatusCode};
use http_body_util::Empty;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::handler::{Backend, Handler};

/// Most open connections; further ones wait in the kernel's queue.
const MAX_CONNECTIONS: usize = 256;
/// Most bytes buffered for one connection, which also limits the size of the headers.
const MAX_BUFFER_BYTES: usize = 32 * 1024;
/// Longest time to send the headers of a request.
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause after a failed `accept`, such as when file descriptors run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Serves deliveries until `shutdown` is cancelled. Deliveries in flight are dropped then: the next process reads every
/// branch when it starts.
pub async fn serve<B: Backend>(
    listener: TcpListener,
    handler: Handler<B>,
    shutdown: CancellationToken,
) {
    let handler = Arc::new(handler);
    let mut connections = JoinSet::new();
    loop {
        tokio::select! { biased;
            () = shutdown.cancelled() => break,
            Some(ended) = connections.join_next() => {
                if let Err(error) = ended {
                    tracing::error!(%error, "a push delivery panicked");
                }
            }
            accepted = listener.accept(), if connections.len() < MAX_CONNECTIONS => match accepted {
                Ok((stream, _)) => {
                    connections.spawn(serve_connection(stream, Arc::clone(&handler)));
                }
                Err(error) => {
                    tracing::warn!(%error, "the push receiver cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            },
        }
    }
    connections.shutdown().await;
}

async fn serve_connection<B: Backend>(stream: TcpStream, handler: Arc<Handler<B>>) {
    let service = service_fn(move |request| {
        let handler = Arc::clone(&handler);
        async move {
            let mut response = Response::new(Empty::<Bytes>::new());
            *response.status_mut() = handler.handle(request).await;
            if response.status() == StatusCode::SERVICE_UNAVAILABLE {
                response
                    .headers_mut()
                    .insert(RETRY_AFTER, HeaderValue::from_static("1"));
            }
            Ok::<_, Infallible>(response)
        }
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .max_buf_size(MAX_BUFFER_BYTES)
        .keep_alive(false)
        .serve_connection(TokioIo::new(stream), service);
    if let Err(error) = connection.await {
        tracing::debug!(%error, "a push delivery ended early");
    }
}
