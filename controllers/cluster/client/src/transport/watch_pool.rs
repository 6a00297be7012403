//! HTTP/2 connections that watches share.
//!
//! Hyper's own pool keeps one HTTP/2 connection for each host and queues what exceeds the server's stream limit, where
//! a watch would wait for minutes. This pool opens another connection instead, and closes one with its last watch.

use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use http::{Request, Response, Uri};
use http_body_util::BodyExt;
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::client::legacy::connect::Connection as _;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use kube::client::Body;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tower::{BoxError, ServiceExt};

use super::ResponseBody;
use super::connector::{Connector, Https};

/// The most watches on one connection. It is also the API server's default limit.
const MAX_STREAMS: u32 = 100;
/// How many bytes may arrive for a watch that is not being read, as when its branch has paused intake.
const STREAM_WINDOW: u32 = 256 * 1024;
/// Has room for all streams, so that watches that are not being read cannot stall the others.
const CONNECTION_WINDOW: u32 = STREAM_WINDOW * MAX_STREAMS;
/// A connection is pinged after this much silence.
const PING_INTERVAL: Duration = Duration::from_secs(30);
const PING_TIMEOUT: Duration = Duration::from_secs(15);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// The connections to one API server.
pub(super) struct WatchPool {
    server: Uri,
    connector: Https,
    /// Stays locked while a connection is opened, so that watches that start together share it.
    state: Mutex<State>,
}

enum State {
    Http2(Vec<Weak<Connection>>),
    /// The server, or a proxy in front of it, does not offer HTTP/2.
    Http1Only,
}

/// One connection. Each watch holds a strong reference, so their count is the number of streams in use.
struct Connection {
    sender: SendRequest<Body>,
    capacity: usize,
    _dispatch: JoinSet<hyper::Result<()>>,
}

/// What became of a request.
pub(super) enum Sent {
    Answered(Response<ResponseBody>),
    /// It needs an HTTP/1.1 connection.
    NoHttp2(Request<Body>),
}

impl WatchPool {
    pub(super) fn new(connector: &Connector) -> Self {
        let state = match connector.server.scheme_str() {
            Some("https") => State::Http2(Vec::new()),
            _ => State::Http1Only,
        };
        Self {
            server: connector.server.clone(),
            connector: connector.offering(&["h2", "http/1.1"]),
            state: Mutex::new(state),
        }
    }

    /// Sends a request over a connection with a free stream, which stays taken until the response is dropped.
    pub(super) async fn send(&self, mut request: Request<Body>) -> Result<Sent, BoxError> {
        loop {
            let Some((connection, is_new)) = self.take_stream().await? else {
                return Ok(Sent::NoHttp2(request));
            };
            let mut failure = match connection.sender.clone().try_send_request(request).await {
                Ok(response) => {
                    return Ok(Sent::Answered(response.map(|body| {
                        let body = body.map_frame(move |frame| {
                            let _held = &connection;
                            frame
                        });
                        body.boxed_unsync()
                    })));
                }
                Err(failure) => failure,
            };
            // An older connection may have begun to close before the request was written.
            match failure.take_message() {
                Some(unsent) if !is_new => request = unsent,
                _ => return Err(failure.into_error().into()),
            }
        }
    }

    /// Returns a connection with a free stream and whether it was just opened, or nothing without HTTP/2.
    async fn take_stream(&self) -> Result<Option<(Arc<Connection>, bool)>, BoxError> {
        let mut state = self.state.lock().await;
        let State::Http2(connections) = &mut *state else {
            return Ok(None);
        };
        connections.retain(|weak| weak.upgrade().is_some_and(|it| !it.sender.is_closed()));
        let mut open = connections.iter().filter_map(Weak::upgrade);
        // The count includes the reference that was just made.
        if let Some(connection) = open.find(|it| Arc::strong_count(it) <= it.capacity) {
            return Ok(Some((connection, false)));
        }
        // Boxed, because a TLS handshake would otherwise be most of every request's future.
        let connecting = tokio::time::timeout(CONNECT_TIMEOUT, Box::pin(self.connect())).await;
        let Some(connection) =
            connecting.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))??
        else {
            tracing::info!(server = %self.host(), "the API server does not offer HTTP/2; each watch needs its own connection");
            *state = State::Http1Only;
            return Ok(None);
        };
        let connection = Arc::new(connection);
        connections.push(Arc::downgrade(&connection));
        Ok(Some((connection, true)))
    }

    fn host(&self) -> &str {
        let host = self.server.host().unwrap_or_default();
        host.trim_matches(['[', ']'])
    }

    async fn connect(&self) -> Result<Option<Connection>, BoxError> {
        let stream = self.connector.clone().oneshot(self.server.clone()).await?;
        if !stream.connected().is_negotiated_h2() {
            return Ok(None);
        }
        let (sender, mut dispatch) = http2::Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(PING_TIMEOUT)
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .max_concurrent_reset_streams(MAX_STREAMS as usize)
            .initial_max_send_streams(0)
            .handshake(stream)
            .await?;
        // The server's limit comes with its first frame, for which hyper has no notification.
        while dispatch.current_max_send_streams() == 0 {
            if let Ok(closed) = tokio::time::timeout(Duration::from_millis(1), &mut dispatch).await
            {
                closed?;
                return Err(io::Error::from(io::ErrorKind::ConnectionAborted).into());
            }
        }
        let capacity = dispatch.current_max_send_streams();
        let mut task = JoinSet::new();
        task.spawn(dispatch);
        Ok(Some(Connection {
            sender,
            capacity: capacity.min(MAX_STREAMS as usize),
            _dispatch: task,
        }))
    }
}
