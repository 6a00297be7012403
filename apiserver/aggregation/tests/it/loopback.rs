//! A real server on loopback, over TLS.

use std::sync::Arc;
use std::time::Duration;

use aggregation::answer::VersionInfo;
use aggregation::authorize::{Attributes, Decision, ReviewError};
use aggregation::identity::BearerToken;
use aggregation::server::{Parts, serving_certificate};
use aggregation::{AccessReview, ApiServer, Limits, TokenReview, TrustPublisher, UserInfo};
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Response};
use http_body_util::{BodyExt, Empty};
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::ServerName;
use serving::{Bundle, Leader, ServingCertificate};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;
use tokio_util::sync::CancellationToken;

use crate::authority::{Authority, Identity, trust};
use crate::widgets::group;

/// `jane` may list in `red`, reviews for `slow` hang, and all other users are denied.
struct FakeAccess;

impl AccessReview for FakeAccess {
    fn review<'a>(
        &'a self,
        user: &'a UserInfo,
        attributes: &'a Attributes,
    ) -> BoxFuture<'a, Result<Decision, ReviewError>> {
        Box::pin(async move {
            if user.name == "slow" {
                std::future::pending::<()>().await;
            }
            let namespace = match attributes {
                Attributes::Resource(resource) => resource.namespace.as_deref(),
                Attributes::Path { .. } => None,
            };
            let allowed = user.name == "jane" && namespace == Some("red");
            Ok(if allowed {
                Decision::Allowed
            } else {
                Decision::Denied("no rule".to_owned())
            })
        })
    }
}

impl TokenReview for FakeAccess {
    fn review<'a>(
        &'a self,
        token: &'a BearerToken,
    ) -> BoxFuture<'a, Result<Option<UserInfo>, ReviewError>> {
        let jane = UserInfo {
            name: "jane".to_owned(),
            ..UserInfo::default()
        };
        Box::pin(std::future::ready(Ok(
            (token.expose() == "good").then_some(jane)
        )))
    }
}

struct TestServer {
    front: Authority,
    clients: Authority,
    serving: Arc<Authority>,
    certificate: Arc<ServingCertificate>,
    trust: TrustPublisher,
    server: Arc<ApiServer>,
    leaving: CancellationToken,
    stop: CancellationToken,
    port: u16,
    leader: watch::Sender<Leader>,
    loaded: CancellationToken,
    tasks: JoinSet<()>,
}

async fn start(limits: Limits) -> TestServer {
    let running = start_loading(limits, group()).await;
    running.loaded.cancel();
    running
}

async fn start_loading(limits: Limits, group: aggregation::ApiGroup) -> TestServer {
    let serving = Arc::new(Authority::new("serving-ca"));
    let certificate = Arc::new(serving_certificate());
    let identity = serving.server("server");
    certificate
        .install(Bundle::new(&identity.chain_pem, &identity.key_pem))
        .unwrap();
    let (front, clients) = (
        Authority::new("front-proxy-ca"),
        Authority::new("client-ca"),
    );
    let publisher = TrustPublisher::new();
    publisher.set(trust(&[&front], Some(&clients)));
    let leaving = CancellationToken::new();
    let leader = watch::Sender::new(Leader::ThisProcess);
    let server = ApiServer::new(Parts {
        group,
        version: VersionInfo {
            version: "1.2.3".to_owned(),
            source_revision: String::new(),
        },
        certificate: certificate.clone(),
        trust: publisher.reader(),
        access: Arc::new(FakeAccess),
        tokens: Arc::new(FakeAccess),
        leaving: leaving.clone(),
        limits,
    });
    let loaded = CancellationToken::new();
    let server = server.with_leader(leader.subscribe());
    let server = Arc::new(server.once_loaded(loaded.clone()));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let stop = CancellationToken::new();
    let mut tasks = JoinSet::new();
    let (running, stopped) = (server.clone(), stop.clone());
    tasks.spawn(running.serve(listener, stopped));
    TestServer {
        front,
        clients,
        serving,
        certificate,
        trust: publisher,
        server,
        leaving,
        stop,
        port,
        leader,
        loaded,
        tasks,
    }
}

const H1: &[u8] = b"http/1.1";
const H2: &[u8] = b"h2";
const RED: &str = "/apis/example.test/v1/namespaces/red/widgets";
const ALL: &str = "/apis/example.test/v1/widgets";

impl TestServer {
    async fn connect(
        &self,
        who: Option<&Identity>,
        protocol: &[u8],
    ) -> tokio_rustls::client::TlsStream<TcpStream> {
        let mut roots = RootCertStore::empty();
        roots.add(self.serving.der()).unwrap();
        let provider = Arc::new(tls_provider::provider());
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots);
        let mut config = match who {
            Some(who) => builder
                .with_client_auth_cert(who.chain.clone(), who.key())
                .unwrap(),
            None => builder.with_no_client_auth(),
        };
        config.alpn_protocols = vec![protocol.to_vec()];
        let stream = TcpStream::connect(("127.0.0.1", self.port)).await.unwrap();
        let name = ServerName::try_from("localhost").unwrap();
        TlsConnector::from(Arc::new(config))
            .connect(name, stream)
            .await
            .unwrap()
    }

    async fn ask(
        &self,
        who: Option<&Identity>,
        protocol: &[u8],
        target: &str,
        headers: &[(&str, String)],
    ) -> (u16, String) {
        let io = TokioIo::new(self.connect(who, protocol).await);
        let mut tasks = JoinSet::new();
        let uri = format!("https://localhost:{}{target}", self.port);
        let mut request = Request::builder().uri(if protocol == H2 { &uri } else { target });
        if protocol == H1 {
            request = request.header("host", "localhost");
        }
        for (name, value) in headers {
            request = request.header(*name, value);
        }
        let request = request.body(Empty::<Bytes>::new()).unwrap();
        let response = if protocol == H2 {
            let (mut sender, connection) =
                hyper::client::conn::http2::Builder::new(TokioExecutor::new())
                    .max_header_list_size(1 << 20)
                    .handshake(io)
                    .await
                    .unwrap();
            tasks.spawn(async move { connection.await.unwrap_or_default() });
            sender.send_request(request).await.unwrap()
        } else {
            let (mut sender, connection) = hyper::client::conn::http1::handshake(io).await.unwrap();
            tasks.spawn(async move { connection.await.unwrap_or_default() });
            sender.send_request(request).await.unwrap()
        };
        read(response).await
    }
}

async fn read(response: Response<hyper::body::Incoming>) -> (u16, String) {
    let code = response.status().as_u16();
    let body = response.into_body().collect().await.unwrap().to_bytes();
    (code, String::from_utf8(body.to_vec()).unwrap())
}

fn jane() -> Vec<(&'static str, String)> {
    vec![
        ("x-remote-user", "jane".to_owned()),
        ("x-remote-group", "dev".to_owned()),
    ]
}

#[tokio::test]
async fn only_the_front_proxy_may_set_identity_headers() {
    let running = start(Limits::STANDARD).await;
    let proxy = running.front.client("front-proxy-client", &[]);
    let wrong_name = running.front.client("somebody", &[]);
    let evil = Authority::new("evil").client("front-proxy-client", &[]);
    for protocol in [H1, H2] {
        assert_eq!(running.ask(None, protocol, RED, &jane()).await.0, 401);
        assert_eq!(
            running
                .ask(Some(&wrong_name), protocol, RED, &jane())
                .await
                .0,
            401
        );
        assert_eq!(
            running.ask(Some(&evil), protocol, RED, &jane()).await.0,
            401
        );
        let (code, body) = running.ask(Some(&proxy), protocol, RED, &jane()).await;
        assert_eq!(code, 200, "{body}");
        assert!(body.contains("\"kind\":\"WidgetList\""));
        let (code, body) = running.ask(Some(&proxy), protocol, ALL, &jane()).await;
        assert_eq!(code, 403);
        assert!(
            body.contains(
                r#"User \"jane\" cannot list resource \"widgets\" in API group \"example.test\" at the cluster scope: no rule"#
            ),
            "{body}"
        );
    }
}

#[tokio::test]
async fn a_client_certificate_identifies_the_user_and_identity_headers_are_ignored() {
    let running = start(Limits::STANDARD).await;
    let bob = running.clients.client("bob", &["ops"]);
    let (code, body) = running.ask(Some(&bob), H2, RED, &jane()).await;
    assert_eq!(code, 403);
    assert!(body.contains(r#"User \"bob\""#), "{body}");
    let masters = [("x-remote-group", "system:masters".to_owned())];
    assert_eq!(running.ask(Some(&bob), H1, RED, &masters).await.0, 403);
    let root = running.clients.client("root", &["system:masters"]);
    assert_eq!(running.ask(Some(&root), H1, ALL, &[]).await.0, 200);
}

#[tokio::test]
async fn tokens_are_reviewed() {
    let running = start(Limits::STANDARD).await;
    let bearer = |token: &str| [("authorization", format!("Bearer {token}"))];
    assert_eq!(running.ask(None, H2, RED, &bearer("good")).await.0, 200);
    assert_eq!(running.ask(None, H2, RED, &bearer("bad")).await.0, 401);
}

#[tokio::test]
async fn a_person_in_four_hundred_groups_is_served() {
    let running = start(Limits::STANDARD).await;
    let proxy = running.front.client("front-proxy-client", &[]);
    let mut headers = jane();
    for number in 0..400 {
        let group = format!("CN=group-{number:04},OU=department,OU=directory,DC=example,DC=test");
        headers.push(("x-remote-group", group));
    }
    for protocol in [H1, H2] {
        let (code, body) = running.ask(Some(&proxy), protocol, RED, &headers).await;
        assert_eq!(code, 200, "{body}");
    }
}

#[tokio::test]
async fn discovery_documents_need_no_access_review() {
    let running = start(Limits::STANDARD).await;
    let proxy = running.front.client("front-proxy-client", &[]);
    let as_user = |name: &str| [("x-remote-user", name.to_owned())];
    for target in [
        "/",
        "/apis",
        "/apis/example.test/v1",
        "/openapi/v2",
        "/openapi/v3",
        "/version",
    ] {
        assert_eq!(
            running
                .ask(Some(&proxy), H2, target, &as_user("system:aggregator"))
                .await
                .0,
            200
        );
        assert_eq!(running.ask(None, H2, target, &[]).await.0, 401, "{target}");
        let anonymous = as_user("system:anonymous");
        assert_eq!(
            running.ask(Some(&proxy), H2, target, &anonymous).await.0,
            403,
            "{target}"
        );
    }
    for target in ["/healthz", "/livez", "/readyz"] {
        assert_eq!(
            running.ask(None, H1, target, &[]).await,
            (200, "ok".to_owned()),
            "{target}"
        );
    }
}

#[tokio::test]
async fn trust_is_replaced_and_revoked_while_connections_live() {
    let running = start(Limits::STANDARD).await;
    let old = running.front.client("front-proxy-client", &[]);
    let next = Authority::new("front-proxy-ca");
    let new = next.client("front-proxy-client", &[]);
    let io = TokioIo::new(running.connect(Some(&old), H1).await);
    let (mut living, connection) = hyper::client::conn::http1::handshake(io).await.unwrap();
    let mut tasks = JoinSet::new();
    tasks.spawn(async move { connection.await.unwrap_or_default() });
    let request = || {
        Request::builder()
            .uri(RED)
            .header("host", "localhost")
            .header("x-remote-user", "jane")
            .body(Empty::<Bytes>::new())
            .unwrap()
    };
    assert_eq!(
        read(living.send_request(request()).await.unwrap()).await.0,
        200
    );

    running.trust.set(trust(&[&running.front, &next], None));
    assert_eq!(
        read(living.send_request(request()).await.unwrap()).await.0,
        200
    );
    assert_eq!(running.ask(Some(&new), H1, RED, &jane()).await.0, 200);

    running.trust.set(trust(&[&next], None));
    assert_eq!(
        read(living.send_request(request()).await.unwrap()).await.0,
        401
    );
    assert_eq!(running.ask(Some(&new), H1, RED, &jane()).await.0, 200);

    running.trust.revoke();
    assert_eq!(running.ask(Some(&new), H1, RED, &jane()).await.0, 401);
    assert!(
        running.server.is_ready(),
        "readiness is about having been able to serve"
    );
}

#[tokio::test]
async fn a_new_serving_certificate_is_used_by_the_next_connection() {
    let mut running = start(Limits::STANDARD).await;
    let next = Authority::new("serving-ca");
    let identity = next.server("server");
    running
        .certificate
        .install(Bundle::new(&identity.chain_pem, &identity.key_pem))
        .unwrap();
    running.serving = Arc::new(next);
    assert_eq!(running.ask(None, H2, "/livez", &[]).await.0, 200);
    let other = Authority::new("other").server("server");
    assert!(
        running
            .certificate
            .install(Bundle::new(&identity.chain_pem, &other.key_pem))
            .is_err()
    );
    assert!(
        running
            .certificate
            .install(Bundle::new("", &other.key_pem))
            .is_err()
    );
    assert_eq!(running.ask(None, H2, "/livez", &[]).await.0, 200);
}

#[tokio::test]
async fn shutdown_fails_readiness_first_and_then_drains_requests() {
    let mut running = start(Limits::STANDARD).await;
    let proxy = running.front.client("front-proxy-client", &[]);
    running.leaving.cancel();
    let (code, body) = running.ask(None, H1, "/readyz", &[]).await;
    assert_eq!(code, 500);
    assert!(body.contains("[-]not-shutting-down failed"), "{body}");
    assert_eq!(running.ask(Some(&proxy), H2, RED, &jane()).await.0, 200);
    let io = TokioIo::new(running.connect(Some(&proxy), H2).await);
    let (idle, connection) =
        hyper::client::conn::http2::handshake::<_, _, Empty<Bytes>>(TokioExecutor::new(), io)
            .await
            .unwrap();
    let mut clients = JoinSet::new();
    clients.spawn(async move { connection.await.unwrap_or_default() });
    let silent = running.connect(None, H2).await;
    running.stop.cancel();
    tokio::time::timeout(Duration::from_secs(60), running.tasks.join_next())
        .await
        .expect("the server ends")
        .unwrap()
        .unwrap();
    drop((idle, silent));
    assert!(
        TcpStream::connect(("127.0.0.1", running.port))
            .await
            .is_err()
    );
}

#[tokio::test]
async fn the_concurrency_limit_rejects_reads_but_exempts_discovery_and_administrators() {
    let limits = Limits {
        requests: 1,
        answer: Duration::from_secs(5),
        ..Limits::STANDARD
    };
    let running = Arc::new(start(limits).await);
    let proxy = Arc::new(running.front.client("front-proxy-client", &[]));
    let mut tasks = JoinSet::new();
    let (asking, with) = (running.clone(), proxy.clone());
    tasks.spawn(async move {
        let slow = [("x-remote-user", "slow".to_owned())];
        asking.ask(Some(&with), H2, RED, &slow).await
    });
    let refused = async {
        loop {
            let (code, body) = running.ask(Some(&proxy), H2, RED, &jane()).await;
            if code == 429 {
                return body;
            }
        }
    };
    let body = tokio::time::timeout(Duration::from_secs(60), refused)
        .await
        .expect("the place is taken");
    assert!(body.contains("TooManyRequests"));
    assert_eq!(
        running
            .ask(Some(&proxy), H2, "/apis/example.test/v1", &jane())
            .await
            .0,
        200
    );
    let mut administrator = jane();
    administrator.push(("x-remote-group", "system:masters".to_owned()));
    assert_eq!(
        running.ask(Some(&proxy), H2, ALL, &administrator).await.0,
        200
    );
    let (code, body) = tasks.join_next().await.unwrap().unwrap();
    assert_eq!(code, 504, "{body}");
}

impl TestServer {
    fn address(&self) -> std::net::SocketAddr {
        ([127, 0, 0, 1], self.port).into()
    }
}

const NO_WAIT: Limits = Limits {
    handover: Duration::ZERO,
    ..Limits::STANDARD
};

/// Makes two servers a standby and its leader, which serve the same certificate. Each trusts another front proxy.
fn replicas(standby: TestServer, mut leader: TestServer) -> (TestServer, TestServer) {
    leader.serving = Arc::clone(&standby.serving);
    let shared = standby.serving.server("shared");
    for replica in [&standby, &leader] {
        let certificate = &replica.certificate;
        certificate
            .install(Bundle::new(&shared.chain_pem, &shared.key_pem))
            .unwrap();
    }
    standby.leader.send_replace(Leader::At(leader.address()));
    (standby, leader)
}

#[tokio::test]
async fn a_standby_forwards_resource_requests_with_the_user_and_serves_discovery_itself() {
    let (standby, leader) = replicas(start(NO_WAIT).await, start(NO_WAIT).await);
    let proxy = standby.front.client("front-proxy-client", &[]);
    let jane = jane();
    let ask = |target| standby.ask(Some(&proxy), H2, target, &jane);
    let (code, body) = ask(RED).await;
    assert!(code == 200 && body.contains("WidgetList"), "{code} {body}");
    let (code, body) = ask(ALL).await;
    assert!(code == 403 && body.contains("jane"), "{code} {body}");
    assert_eq!(standby.ask(None, H2, RED, &jane).await.0, 401);
    assert!(aggregation::replica::is_ready(leader.address(), &standby.certificate).await);
    leader.leaving.cancel();
    assert!(!aggregation::replica::is_ready(leader.address(), &standby.certificate).await);

    // Each takes the other for the leader.
    leader.leader.send_replace(Leader::At(standby.address()));
    assert_eq!(ask(RED).await.0, 503);
    standby.leader.send_replace(Leader::Unknown);
    let (code, body) = ask(RED).await;
    assert!(
        code == 503 && body.contains("retryAfterSeconds"),
        "{code} {body}"
    );
    assert_eq!(ask("/apis/example.test/v1").await.0, 200);
    assert_eq!(ask("/openapi/v3").await.0, 200);
}

#[tokio::test]
async fn only_a_holder_of_the_serving_key_forwards_or_is_forwarded_to() {
    let (standby, leader) = replicas(start(NO_WAIT).await, start(NO_WAIT).await);
    let proxy = standby.front.client("front-proxy-client", &[]);
    let root = r#"{"name":"root","groups":["system:masters"],"extra":{}}"#;
    let root = base64::Engine::encode(&base64::engine::general_purpose::STANDARD, root);
    let mut headers = jane();
    headers.push(("x-replica-user", root));
    assert_eq!(standby.ask(Some(&proxy), H2, ALL, &headers).await.0, 403);
    let same_authority = standby.serving.server("shared");
    for who in [None, Some(&same_authority)] {
        assert_eq!(standby.ask(who, H2, ALL, &headers).await.0, 401);
    }
    let (chain, key) = (&same_authority.chain_pem, &same_authority.key_pem);
    leader.certificate.install(Bundle::new(chain, key)).unwrap();
    let (code, body) = standby.ask(Some(&proxy), H2, RED, &jane()).await;
    assert!(code == 503 && body.contains("certificate"), "{code} {body}");
}

#[tokio::test]
async fn a_leader_serves_no_resources_before_it_has_loaded_them() {
    let running = start_loading(NO_WAIT, group()).await;
    let proxy = running.front.client("front-proxy-client", &[]);
    let jane = jane();
    let ask = |target| running.ask(Some(&proxy), H2, target, &jane);
    let (code, body) = ask(RED).await;
    assert!(
        code == 503 && body.contains("retryAfterSeconds"),
        "{code} {body}"
    );
    assert_eq!(ask("/apis/example.test/v1").await.0, 200);
    running.loaded.cancel();
    assert_eq!(ask(RED).await.0, 200);
}

#[tokio::test]
async fn a_request_waits_through_a_handover() {
    let limits = Limits {
        handover: Duration::from_secs(40),
        ..Limits::STANDARD
    };
    let standby = start_loading(limits, group()).await;
    let proxy = standby.front.client("front-proxy-client", &[]);
    let hung = TcpListener::bind("127.0.0.1:0").await.unwrap();
    standby
        .leader
        .send_replace(Leader::At(hung.local_addr().unwrap()));
    let take_over = async {
        let _forwarded = hung.accept().await.unwrap();
        for leader in [Leader::Unknown, Leader::ThisProcess] {
            standby.leader.send_replace(leader);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        standby.loaded.cancel();
    };
    let jane = jane();
    let ((code, body), ()) = tokio::join!(standby.ask(Some(&proxy), H2, RED, &jane), take_over);
    assert_eq!(code, 200, "{body}");
}

const WATCH_LIMITS: Limits = Limits {
    watches_per_user: 1,
    ..NO_WAIT
};

impl TestServer {
    /// Opens a watch, which lasts while its connection's task is kept.
    async fn watch(&self, user: &str) -> (Response<hyper::body::Incoming>, JoinSet<()>) {
        let proxy = self.front.client("front-proxy-client", &[]);
        let io = TokioIo::new(self.connect(Some(&proxy), H1).await);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(io).await.unwrap();
        let mut tasks = JoinSet::new();
        tasks.spawn(async move { connection.await.unwrap_or_default() });
        let request = Request::get("/apis/example.test/v1/widgets?watch=true")
            .header("x-remote-user", user)
            .header("x-remote-group", "system:masters");
        let request = request.body(Empty::<Bytes>::new()).unwrap();
        (sender.send_request(request).await.unwrap(), tasks)
    }
}

#[tokio::test]
async fn a_watch_ends_when_its_server_stops_leading() {
    let running = start_loading(NO_WAIT, crate::verbs::watchable_group()).await;
    running.loaded.cancel();
    let (response, _connection) = running.watch("root").await;
    running.leader.send_replace(Leader::Unknown);
    let ended = tokio::time::timeout(Duration::from_secs(60), read(response)).await;
    assert_eq!(ended.unwrap().0, 200);
}

#[tokio::test]
async fn a_user_or_a_namespace_gets_only_its_share_of_the_watches_on_either_replica() {
    let start = || start_loading(WATCH_LIMITS, crate::verbs::watchable_group());
    let (standby, leader) = replicas(start().await, start().await);
    leader.loaded.cancel();
    let mut open = Vec::new();
    for (replica, user, code) in [
        (&leader, "oidc:ann", 200),
        (&leader, "oidc:ann", 429),
        (&standby, "oidc:ann", 429),
        (&standby, "oidc:bob", 200),
        (&standby, "oidc:bob", 429),
        (&leader, "system:serviceaccount:red:one", 200),
        (&leader, "system:serviceaccount:red:two", 429),
        (&leader, "system:serviceaccount:blue:one", 200),
    ] {
        let watch = replica.watch(user).await;
        assert_eq!(watch.0.status(), code, "{user}");
        open.push(watch);
    }
    drop(open);
    let returned = async { while standby.watch("oidc:bob").await.0.status() != 200 {} };
    let returned = tokio::time::timeout(Duration::from_secs(60), returned).await;
    returned.expect("a closed watch returns its permits");
}
