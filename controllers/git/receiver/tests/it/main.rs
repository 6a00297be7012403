//! The receiver over real sockets: its responses and its branch notifications.
#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hmac::{Hmac, KeyInit as _, Mac as _};
use receiver::{
    Backend, Endpoint, Handler, Metrics, Push, ReceiverName, Rejection, Routed, Sender, Token,
};
use serving::{Forwarder, Leader};
use status_store::metrics::Registrar;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

const TOKEN: &str = "hunter2";
const GITHUB_PUSH: &str =
    r#"{"ref":"refs/heads/main","repository":{"html_url":"https://git.test/a/b"}}"#;
const PUSH: &str = r#"{"ref":"refs/heads/main","project":{"web_url":"https://git.test/a/b"}}"#;

#[derive(Default)]
struct Counts {
    requests: AtomicUsize,
    token_reads: AtomicUsize,
    pushes: AtomicUsize,
    rejections: Mutex<Vec<Rejection>>,
}

/// A GitLab receiver at `/current`, which was at `/old` before, and `/github` and `/gitea` in another namespace.
struct Receivers(Arc<Counts>);

impl Backend for Receivers {
    fn receiver_of(&self, path: &str) -> Option<ReceiverName> {
        self.0.requests.fetch_add(1, Ordering::SeqCst);
        let namespace = match path {
            "/current" | "/old" => "platform",
            "/github" | "/gitea" => "shop",
            _ => return None,
        };
        Some(ReceiverName {
            namespace: namespace.to_owned(),
            name: "hook".to_owned(),
        })
    }

    async fn endpoint(&self, path: &str) -> Result<Endpoint, Rejection> {
        self.0.token_reads.fetch_add(1, Ordering::SeqCst);
        let sender = match path {
            "/old" => return Err(Rejection::StalePath),
            "/github" => Sender::GitHub,
            "/gitea" => Sender::Gitea,
            _ => Sender::GitLab,
        };
        let token = Token::new(TOKEN.as_bytes()).unwrap();
        Ok(Endpoint { sender, token })
    }

    async fn rejected(&self, _: &str, rejection: Rejection) {
        self.0.rejections.lock().unwrap().push(rejection);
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
        let handler = Handler::new(Receivers(Arc::clone(&counts)), forwarder, metrics);
        let handler = handler.with_timeout(timeout);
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

    /// Sends a body with the signature of `signed`, as GitHub and Gitea write it.
    async fn send_signed(&self, target: &str, signed: &str, body: &str) -> String {
        let mac = Hmac::<sha2::Sha256>::new_from_slice(TOKEN.as_bytes()).unwrap();
        let mac = mac.chain_update(signed).finalize().into_bytes();
        let hex: String = mac.iter().map(|byte| format!("{byte:02x}")).collect();
        let headers = format!(
            "X-Hub-Signature-256: sha256={hex}\r\nX-Gitea-Signature: {hex}\r\nContent-Length: {}",
            body.len()
        );
        finish(self.begin(target, "", &headers).await, body).await
    }

    fn rejections(&self) -> Vec<Rejection> {
        self.counts.rejections.lock().unwrap().clone()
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

fn following(leader: &watch::Sender<Leader>) -> Forwarder {
    Forwarder {
        leader: Some(leader.subscribe()),
        loaded: None,
    }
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
    let forged = Rejection::InvalidSignature(Sender::GitLab);
    let on_known_paths = [Rejection::StalePath, forged, forged, Rejection::Malformed];
    assert_eq!(server.rejections(), on_known_paths);
}

#[tokio::test]
async fn github_signs_the_form_and_gitea_the_json_in_it() {
    let server = Server::start(NEVER).await;
    let form = form();
    for (target, signed, expected) in [
        ("POST /github", form.as_str(), "202"),
        ("POST /github", GITHUB_PUSH, "404"),
        ("POST /gitea", GITHUB_PUSH, "202"),
        ("POST /gitea", &form, "404"),
    ] {
        let response = server.send_signed(target, signed, &form).await;
        assert_eq!(status(&response), expected, "{target} {signed}");
    }
    assert_eq!(server.pushes(), 2);
}

fn form() -> String {
    let encoded = GITHUB_PUSH.bytes().map(|byte| format!("%{byte:02X}"));
    format!("payload={}", encoded.collect::<String>())
}

/// Returns a push of this length, which is mostly one commit message.
fn padded(length: usize) -> String {
    let start = format!(r#"{},"message":""#, &PUSH[..PUSH.len() - 1]);
    format!(r#"{start}{}"}}"#, "m".repeat(length - start.len() - 2))
}

#[tokio::test]
async fn large_bodies_wait_for_each_other_and_small_ones_do_not() {
    let server = Server::start(NEVER).await;
    let body = padded(2 << 20);
    let (most, rest) = body.split_at(body.len() - 1);
    let length = format!("Content-Length: {}", body.len());
    let mut senders = JoinSet::new();
    let finishing = CancellationToken::new();
    for _ in 0..4 {
        let mut stream = server.begin("POST /current", TOKEN, &length).await;
        let (most, rest, finishing) = (most.to_owned(), rest.to_owned(), finishing.clone());
        senders.spawn(async move {
            stream.write_all(most.as_bytes()).await.unwrap();
            finishing.cancelled().await;
            finish(stream, &rest).await
        });
    }
    let small = server.send("POST /current", TOKEN, PUSH).await;
    assert_eq!((status(&small), server.pushes()), ("202", 1));
    finishing.cancel();
    senders.join_all().await;
    assert_eq!(server.pushes(), 5);
}

#[tokio::test]
async fn an_oversized_body_is_refused_before_its_signature_is_checked() {
    let server = Server::start(NEVER).await;
    let body = padded((25 << 20) + 1);
    let declared = server.send("POST /current", TOKEN, &body).await;
    let stream = server.begin("POST /current", TOKEN, "Transfer-Encoding: chunked");
    let chunks = format!("{:x}\r\n{body}\r\n0\r\n\r\n", body.len());
    let chunked = finish(stream.await, &chunks).await;
    assert_eq!((status(&declared), status(&chunked)), ("413", "413"));
    assert_eq!(server.counts.token_reads.load(Ordering::SeqCst), 0);
    assert_eq!(server.rejections(), [Rejection::TooLarge; 2]);
    let leader = watch::Sender::new(Leader::At(server.address));
    let standby = Server::start_replica(NEVER, following(&leader)).await;
    let largest = standby
        .send("POST /current", TOKEN, &padded(25 << 20))
        .await;
    assert_eq!((status(&largest), server.pushes()), ("202", 1));
}

#[tokio::test]
async fn the_ninth_concurrent_delivery_of_a_namespace_is_refused_and_unknown_paths_take_no_slot() {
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
    let neighbour = server.send_signed("POST /github", GITHUB_PUSH, GITHUB_PUSH);
    assert_eq!(status(&neighbour.await), "202");
    for stream in open {
        finish(stream, PUSH).await;
    }
    assert_eq!(server.pushes(), 9);
}

#[tokio::test]
async fn a_slow_body_times_out_and_frees_its_slot() {
    let server = Server::start(Duration::from_millis(20)).await;
    for _ in 0..=8 {
        let stream = server.begin("POST /current", TOKEN, "Content-Length: 100");
        assert_eq!(status(&finish(stream.await, "").await), "408");
    }
}

#[tokio::test]
async fn a_standby_forwards_a_delivery_once_and_the_leader_verifies_it() {
    let leader = Server::start(NEVER).await;
    let leaders = [Leader::At(leader.address), Leader::Unknown].map(watch::Sender::new);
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
