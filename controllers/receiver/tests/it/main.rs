//! The listener over real sockets: what a sender is answered, and what wakes a branch.
#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use board::metrics::Registrar;
use receiver::{
    Backend, Endpoint, Handler, Limits, Metrics, Push, Rejection, Routed, Sender, Token,
};
use serving::{Forwarder, Leader};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

const TOKEN: &str = "hunter2";
const PUSH: &str = r#"{"ref":"refs/heads/main","project":{"web_url":"https://git.test/a/b"}}"#;

#[derive(Default)]
struct Counts {
    requests: AtomicUsize,
    token_reads: AtomicUsize,
    pushes: AtomicUsize,
}

/// One GitLab receiver at `/current`, which was at `/old` before.
struct OneReceiver(Arc<Counts>);

impl Backend for OneReceiver {
    fn knows(&self, path: &str) -> bool {
        self.0.requests.fetch_add(1, Ordering::SeqCst);
        path == "/current" || path == "/old"
    }

    async fn endpoint(&self, path: &str) -> Result<Endpoint, Rejection> {
        self.0.token_reads.fetch_add(1, Ordering::SeqCst);
        if path == "/old" {
            let receiver = "platform/hook".to_owned();
            return Err(Rejection::StalePath { receiver });
        }
        Ok(Endpoint {
            namespace: "platform".to_owned(),
            name: "hook".to_owned(),
            sender: Sender::GitLab,
            token: Token::new(TOKEN.as_bytes()).unwrap(),
        })
    }

    async fn notify(&self, _: &Push) -> Routed {
        self.0.pushes.fetch_add(1, Ordering::SeqCst);
        Routed::Woken
    }
}

struct Server {
    address: SocketAddr,
    counts: Arc<Counts>,
    _task: JoinSet<()>,
}

impl Server {
    /// Starts a server that times out no sooner than `timeout`.
    async fn start(timeout: Duration) -> Self {
        Self::start_replica(timeout, Forwarder::default()).await
    }

    async fn start_replica(timeout: Duration, forwarder: Forwarder) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let counts = Arc::new(Counts::default());
        let metrics = Metrics::register(&mut Registrar::new("test")).unwrap();
        let limits = Limits {
            timeout,
            ..Limits::default()
        };
        let handler = Handler::new(OneReceiver(Arc::clone(&counts)), limits, forwarder, metrics);
        let mut task = JoinSet::new();
        task.spawn(receiver::serve(listener, handler, CancellationToken::new()));
        Self {
            address,
            counts,
            _task: task,
        }
    }

    async fn begin(&self, target: &str, token: &str, framing: &str) -> TcpStream {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        let head =
            format!("{target} HTTP/1.1\r\nHost: x\r\nX-Gitlab-Token: {token}\r\n{framing}\r\n\r\n");
        stream.write_all(head.as_bytes()).await.unwrap();
        stream
    }

    async fn send(&self, target: &str, token: &str, body: &str) -> String {
        let length = format!("Content-Length: {}", body.len());
        finish(self.begin(target, token, &length).await, body).await
    }

    fn pushes(&self) -> usize {
        self.counts.pushes.load(Ordering::SeqCst)
    }
}

/// Sends the body and returns the whole response, without its date.
async fn finish(mut stream: TcpStream, body: &str) -> String {
    stream.write_all(body.as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    let lines = response.lines().filter(|line| !line.starts_with("date:"));
    lines.collect::<Vec<_>>().join("\n")
}

fn status(response: &str) -> &str {
    &response[9..12]
}

const NEVER: Duration = Duration::from_secs(600);

#[tokio::test]
async fn every_unverified_request_gets_the_same_404_and_is_not_parsed() {
    let server = Server::start(NEVER).await;
    let unknown = server.send("POST /other", TOKEN, PUSH).await;
    assert_eq!(status(&unknown), "404");
    for (target, token, body) in [
        ("POST /old", TOKEN, PUSH),
        ("POST /current", "wrong", PUSH),
        ("POST /current", "wrong", "not JSON"),
        ("GET /current", TOKEN, PUSH),
    ] {
        assert_eq!(server.send(target, token, body).await, unknown, "{target}");
    }
    let malformed = server.send("POST /current", TOKEN, "not JSON").await;
    assert_eq!((status(&malformed), server.pushes()), ("400", 0));
    let accepted = server.send("POST /current", TOKEN, PUSH).await;
    assert_eq!((status(&accepted), server.pushes()), ("202", 1));
}

#[tokio::test]
async fn an_oversized_body_is_refused_before_its_signature_is_checked() {
    let server = Server::start(NEVER).await;
    let padded = |length: usize| format!("{PUSH}{}", " ".repeat(length - PUSH.len()));
    let body = padded((2 << 20) + 1);
    let declared = server.send("POST /current", TOKEN, &body).await;
    let stream = server.begin("POST /current", TOKEN, "Transfer-Encoding: chunked");
    let chunks = format!("{:x}\r\n{body}\r\n0\r\n\r\n", body.len());
    let chunked = finish(stream.await, &chunks).await;
    assert_eq!((status(&declared), status(&chunked)), ("413", "413"));
    assert_eq!(server.counts.token_reads.load(Ordering::SeqCst), 0);
    let largest = server.send("POST /current", TOKEN, &padded(2 << 20)).await;
    assert_eq!(status(&largest), "202");
}

#[tokio::test]
async fn the_ninth_concurrent_delivery_is_refused_and_unknown_paths_take_no_slot() {
    let server = Server::start(NEVER).await;
    let length = format!("Content-Length: {}", PUSH.len());
    let mut open = Vec::new();
    for target in ["POST /other"; 8].into_iter().chain(["POST /current"; 8]) {
        open.push(server.begin(target, TOKEN, &length).await);
    }
    while server.counts.requests.load(Ordering::SeqCst) < open.len() {
        tokio::task::yield_now().await;
    }
    let ninth = server.send("POST /current", TOKEN, PUSH).await;
    assert_eq!((status(&ninth), server.pushes()), ("429", 0));
    for stream in open {
        finish(stream, PUSH).await;
    }
    assert_eq!(server.pushes(), 8);
}

#[tokio::test]
async fn a_slow_body_times_out_and_frees_its_slot() {
    let server = Server::start(Duration::from_millis(20)).await;
    for _ in 0..=Limits::default().max_concurrent {
        let stream = server.begin("POST /current", TOKEN, "Content-Length: 100");
        assert_eq!(status(&finish(stream.await, "").await), "408");
    }
}

#[tokio::test]
async fn a_standby_forwards_a_delivery_once_and_the_leader_verifies_it() {
    let leader = Server::start(NEVER).await;
    let leaders = [Leader::At(leader.address), Leader::Unknown].map(watch::Sender::new);
    let following = |leader: &watch::Sender<Leader>| Forwarder {
        leader: Some(leader.subscribe()),
        loaded: None,
    };
    let standby = Server::start_replica(NEVER, following(&leaders[0])).await;
    assert_eq!(
        status(&standby.send("POST /current", TOKEN, PUSH).await),
        "202"
    );
    assert_eq!(
        status(&standby.send("POST /current", "wrong", PUSH).await),
        "404"
    );
    let outdated = watch::Sender::new(Leader::At(standby.address));
    let loading = Forwarder {
        leader: None,
        loaded: Some(CancellationToken::new()),
    };
    for forwarder in [following(&outdated), following(&leaders[1]), loading] {
        let other = Server::start_replica(NEVER, forwarder).await;
        assert_eq!(
            status(&other.send("POST /current", TOKEN, PUSH).await),
            "503"
        );
    }
    assert_eq!((standby.pushes(), leader.pushes()), (0, 1));
}
