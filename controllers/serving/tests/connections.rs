//! Deadlines, eviction and shutdown, over real sockets.
#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use http::{Request, Response};
use http_body_util::{BodyExt as _, Full, StreamBody};
use hyper::body::Frame;
use serving::{Bundle, ClientAuth, Incoming, Limits, Server, ServingCertificate};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

const NEVER: Duration = Duration::from_secs(3600);
/// Limits under which only an eviction closes a connection.
const NO_TIMEOUTS: Limits = Limits {
    connections: 3,
    first_request: NEVER,
    idle: Some(NEVER),
    drain: NEVER,
    ..Limits::DEFAULT
};
const GET: &str = "GET / HTTP/1.1\r\nHost: x\r\n\r\n";
const HALF_A_HEAD: &str = "GET / HTTP/1.1\r\nHo";
const HALF_A_BODY: &str = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\nhalf";

/// A server that reads the body and answers `done`. `/slow` waits for `release` before its response, and `/watch` in
/// it.
struct TestServer {
    address: SocketAddr,
    slow_requests: Arc<Semaphore>,
    release: CancellationToken,
    stop: CancellationToken,
    task: JoinSet<()>,
}

async fn start(limits: Limits, certificate: Option<Arc<ServingCertificate>>) -> TestServer {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut running = TestServer {
        address: listener.local_addr().unwrap(),
        slow_requests: Arc::new(Semaphore::new(0)),
        release: CancellationToken::new(),
        stop: CancellationToken::new(),
        task: JoinSet::new(),
    };
    let shared = (running.release.clone(), running.slow_requests.clone());
    let handler = move |mut request: Request<Incoming>| {
        let (release, slow_requests) = shared.clone();
        async move {
            request.body_mut().discard(NEVER).await;
            if request.uri() == "/watch" {
                let frames = stream::once(release.cancelled_owned())
                    .map(|()| Ok::<_, Infallible>(Frame::data(Bytes::from("done"))));
                return Response::new(StreamBody::new(frames).boxed_unsync());
            }
            if request.uri() == "/slow" {
                slow_requests.add_permits(1);
                release.cancelled().await;
            }
            Response::new(Full::from("done").boxed_unsync())
        }
    };
    let server = Server::new("test", limits, certificate);
    let serving = server.serve(listener, running.stop.clone(), handler);
    running.task.spawn(serving);
    running
}

impl TestServer {
    async fn send(&self, text: &str) -> TcpStream {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        stream.write_all(text.as_bytes()).await.unwrap();
        stream
    }

    /// Opens a connection with a request that is being handled, and one with a watch.
    async fn busy(&self) -> [TcpStream; 2] {
        let slow = self.send("GET /slow HTTP/1.1\r\nHost: x\r\n\r\n").await;
        self.slow_requests.acquire().await.unwrap().forget();
        let mut watch = self.send("GET /watch HTTP/1.1\r\nHost: x\r\n\r\n").await;
        assert!(receives(&mut watch, "200 OK").await);
        [slow, watch]
    }

    async fn finish(&self, busy: [TcpStream; 2]) {
        self.release.cancel();
        for mut stream in busy {
            assert!(receives(&mut stream, "done").await);
        }
    }
}

/// Returns whether the text arrives before the server closes the connection.
async fn receives(stream: &mut TcpStream, text: &str) -> bool {
    let reading = async {
        let mut received = Vec::new();
        while stream.read_buf(&mut received).await.unwrap_or(0) > 0 {
            if String::from_utf8_lossy(&received).contains(text) {
                return true;
            }
        }
        false
    };
    let outcome = tokio::time::timeout(Duration::from_secs(60), reading).await;
    outcome.expect("the server answers or closes the connection")
}

#[tokio::test]
async fn a_full_server_evicts_a_stalled_client_and_never_a_request_or_a_watch() {
    for stalled in ["", HALF_A_HEAD, HALF_A_BODY, GET] {
        let running = start(NO_TIMEOUTS, None).await;
        let busy = running.busy().await;
        let mut victim = running.send(stalled).await;
        assert!(receives(&mut running.send(GET).await, "done").await);
        assert!(!receives(&mut victim, "never sent").await, "{stalled}");
        running.finish(busy).await;
    }
}

#[tokio::test]
async fn the_connection_that_was_idle_for_longest_is_evicted() {
    let running = start(NO_TIMEOUTS, None).await;
    let mut open = Vec::new();
    for _ in 0..=NO_TIMEOUTS.connections {
        let mut stream = running.send(GET).await;
        assert!(receives(&mut stream, "done").await);
        open.push(stream);
    }
    assert!(!receives(&mut open.remove(0), "done").await);
    for stream in &mut open {
        stream.write_all(GET.as_bytes()).await.unwrap();
        assert!(receives(stream, "done").await);
    }
}

#[tokio::test]
async fn the_handshake_and_the_first_request_have_a_deadline() {
    let limits = Limits {
        first_request: Duration::from_millis(50),
        ..NO_TIMEOUTS
    };
    let own = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let certificate = ServingCertificate::new(ClientAuth::None);
    let bundle = Bundle::new(&own.cert.pem(), &own.signing_key.serialize_pem());
    certificate.install(bundle).unwrap();
    let half_a_hello = "\x16\x03\x01";
    for (certificate, text) in [
        (None, HALF_A_HEAD),
        (Some(Arc::new(certificate)), half_a_hello),
    ] {
        let running = start(limits, certificate).await;
        for text in ["", text] {
            assert!(!receives(&mut running.send(text).await, "done").await);
        }
    }
}

#[tokio::test]
async fn the_idle_timeout_closes_an_incomplete_second_request_but_not_a_watch() {
    let limits = Limits {
        idle: Some(Duration::from_millis(500)),
        ..NO_TIMEOUTS
    };
    let running = start(limits, None).await;
    let busy = running.busy().await;
    let mut idle = running.send(&format!("{GET}{HALF_A_HEAD}")).await;
    assert!(receives(&mut idle, "done").await);
    assert!(!receives(&mut idle, "done").await);
    running.finish(busy).await;
}

#[tokio::test]
async fn shutdown_answers_requests_in_progress_and_waits_for_no_idle_client() {
    let limits = Limits {
        connections: 9,
        ..NO_TIMEOUTS
    };
    let mut running = start(limits, None).await;
    let mut idle = [running.send("").await, running.send(GET).await];
    let busy = running.busy().await;
    running.stop.cancel();
    for stream in &mut idle {
        assert!(!receives(stream, "never sent").await);
    }
    running.finish(busy).await;
    running.task.join_next().await.unwrap().unwrap();
    assert!(TcpStream::connect(running.address).await.is_err());
}
