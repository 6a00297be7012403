//! The receiver's listener: its limits and its responses.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{HeaderValue, RETRY_AFTER};
use http::{Response, StatusCode};
use http_body_util::Empty;
use serving::{Limits, Server};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::backend::Backend;
use crate::handler::Handler;

const LIMITS: Limits = Limits {
    connections: 256,
    idle: None,
    // A delivery may be dropped at shutdown: the next process reads every branch when it starts.
    drain: Duration::from_secs(1),
    ..Limits::DEFAULT
};

/// Serves deliveries until `shutdown` is cancelled.
pub async fn serve<B: Backend>(
    listener: TcpListener,
    handler: Handler<B>,
    shutdown: CancellationToken,
) {
    let handler = Arc::new(handler);
    let respond = move |request| {
        let handler = Arc::clone(&handler);
        async move {
            let mut response = Response::new(Empty::<Bytes>::new());
            *response.status_mut() = handler.handle(request).await;
            if response.status() == StatusCode::SERVICE_UNAVAILABLE {
                let delay = HeaderValue::from_static("1");
                response.headers_mut().insert(RETRY_AFTER, delay);
            }
            response
        }
    };
    let server = Server::new("receiver", LIMITS, None);
    server.serve(listener, shutdown, respond).await;
}
