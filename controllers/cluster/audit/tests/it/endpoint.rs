use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use attribution::{AuditSource, RouteStatus};
use audit::transport::{MemoryTransport, RedisTransport};
use audit::{Endpoint, Metrics, Settings, Transport};
use hyper_util::rt::{TokioExecutor, TokioIo};
use model::{TypeId, Uid};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::json;
use serving::{ClientAuth, ServingCertificate, TlsError, TlsFiles};
use status_store::metrics::Registrar;
use testkit::pki::{Authority, CertifiedKey};
use testkit::redis::Redis;
use testkit::{Workbench, wait};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::{created, event_list};

const MAX_BODY: u32 = 1 << 20;

fn settings() -> Settings {
    Settings {
        max_body_bytes: MAX_BODY,
        read_timeout: wait::GENEROUS,
        write_timeout: wait::GENEROUS,
        idle_timeout: wait::GENEROUS,
        route_annotation: None,
        bind_routes: false,
        collection_uid_cap: 10,
        author_mapping: attribution::AuthorMapping::default(),
    }
}

struct Server {
    address: SocketAddr,
    resolver: AuditSource,
    registry: prometheus::Registry,
    _tasks: JoinSet<()>,
}

impl Server {
    async fn start(
        settings: Settings,
        tls: Option<Arc<ServingCertificate>>,
        transport: impl Transport,
    ) -> Self {
        let mut registrar = Registrar::new("test");
        let metrics = Metrics::register(&mut registrar).unwrap();
        let resolver = AuditSource::new(
            attribution::Settings {
                ttl: Duration::from_secs(600),
                grace: wait::GENEROUS,
                max_facts_per_type: 100,
                max_facts: 100,
                collection_window: Duration::from_secs(30),
            },
            attribution::Metrics::register(&mut registrar).unwrap(),
        );
        let transport: Arc<dyn Transport> = Arc::new(transport);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let never = CancellationToken::new();
        let endpoint = Endpoint::new(
            settings,
            transport.clone(),
            resolver.clone(),
            metrics.clone(),
        );
        let mut tasks = JoinSet::new();
        tasks.spawn(audit::serve(listener, tls, endpoint, never.clone()));
        tasks.spawn(audit::follow(transport, resolver.clone(), metrics, never));
        Self {
            address,
            resolver,
            registry: registrar.finish().0,
            _tasks: tasks,
        }
    }

    async fn send(&self, line: &str, body: &str) -> Option<u16> {
        exchange(TcpStream::connect(self.address).await.unwrap(), line, body).await
    }

    async fn send_tls(
        &self,
        trusted: &Authority,
        client: Option<&CertifiedKey>,
        line: &str,
        body: &str,
    ) -> Option<u16> {
        let stream = self.connect_tls(trusted, client, b"http/1.1").await?;
        exchange(stream, line, body).await
    }

    async fn connect_tls(
        &self,
        trusted: &Authority,
        client: Option<&CertifiedKey>,
        protocol: &[u8],
    ) -> Option<tokio_rustls::client::TlsStream<TcpStream>> {
        let certificate = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
        let mut roots = rustls::RootCertStore::empty();
        roots.add(certificate(&trusted.certificate())).unwrap();
        let provider = Arc::new(tls_provider::provider());
        let config = rustls::ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots);
        let mut config = match client {
            None => config.with_no_client_auth(),
            Some(client) => {
                let key = PrivateKeyDer::from_pem_slice(client.key.as_bytes()).unwrap();
                let chain = vec![certificate(&client.certificate)];
                config.with_client_auth_cert(chain, key).unwrap()
            }
        };
        config.alpn_protocols = vec![protocol.to_vec()];
        let stream = TcpStream::connect(self.address).await.unwrap();
        let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
        let stream = connector.connect("localhost".try_into().unwrap(), stream);
        stream.await.ok()
    }

    async fn creator(&self, route: &str, uid: &str) -> String {
        let (secrets, uid) = (TypeId::new("", "secrets"), Uid::new(uid).unwrap());
        let creator = self.resolver.creator(route, &secrets, &uid).await;
        creator.unwrap().username
    }

    fn metrics(&self) -> String {
        let encoder = prometheus::TextEncoder::new();
        encoder.encode_to_string(&self.registry.gather()).unwrap()
    }
}

fn head(line: &str, length: usize) -> String {
    format!("{line} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n")
}

/// Returns the status code, or `None` when the connection fails.
async fn exchange(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    line: &str,
    body: &str,
) -> Option<u16> {
    let request = head(line, body.len()) + body;
    stream.write_all(request.as_bytes()).await.ok()?;
    let mut start = [0; 12];
    stream.read_exact(&mut start).await.ok()?;
    String::from_utf8_lossy(&start[9..]).parse().ok()
}

fn install(directory: &Workbench, authority: &Authority) -> TlsFiles {
    let keys = authority.issue_server(&["localhost"]).unwrap();
    TlsFiles {
        certificate: directory.write("tls.crt", keys.certificate).unwrap(),
        key: directory.write("tls.key", keys.key).unwrap(),
        client_ca: Some(directory.write("ca.crt", authority.certificate()).unwrap()),
    }
}

fn load(files: &TlsFiles, http2: bool) -> Result<Arc<ServingCertificate>, TlsError> {
    let certificate = ServingCertificate::new(ClientAuth::Required).with_http2(http2);
    certificate.install(files.read()?)?;
    Ok(Arc::new(certificate))
}

#[tokio::test]
async fn bad_requests_get_their_status_and_are_counted() {
    let server = Server::start(settings(), None, MemoryTransport::default()).await;
    let good = event_list(&[created("one")]);
    for (line, body, status) in [
        ("GET /audit-webhook/r", "", 405),
        ("POST /audit-webhook", good.as_str(), 400),
        ("POST /audit-webhook/", &good, 400),
        ("POST /audit-webhook/r/", &good, 400),
        ("POST /audit-webhookr", &good, 400),
        ("POST /audit-webhook/r", "{}", 400),
        ("POST /audit-webhook/r", &event_list(&[]), 200),
    ] {
        assert_eq!(server.send(line, body).await, Some(status), "{line}");
    }
    let mut oversized = TcpStream::connect(server.address).await.unwrap();
    let declared = head("POST /audit-webhook/r", MAX_BODY as usize + 1);
    oversized.write_all(declared.as_bytes()).await.unwrap();
    let mut start = [0; 12];
    oversized.read_exact(&mut start).await.unwrap();
    assert_eq!(&start, b"HTTP/1.1 413");
    let status = server.resolver.route_status("r");
    assert!(matches!(status, RouteStatus::RouteUnused { .. }));
    let counted = "duration_seconds_count{outcome=\"bare_endpoint_disabled\"} 1";
    assert!(server.metrics().contains(counted));

    let line = "POST /audit-webhook/r?timeout=30s";
    assert_eq!(server.send(line, &good).await, Some(200));
    assert_eq!(server.creator("r", "one").await, "ann");
}

#[tokio::test]
async fn invalid_utf8_fails_no_batch_and_a_long_url_makes_no_long_label() {
    let server = Server::start(settings(), None, MemoryTransport::default()).await;
    let mut events = [created("one"), created("two")];
    events[0]["requestObject"] = json!("~~é~");
    events[0]["user"]["username"] = json!("zoë");
    let long = "x".repeat(254);
    events[1]["objectRef"] = json!({"apiGroup": long, "apiVersion": long, "resource": long});
    let text = event_list(&events);
    let body: Vec<u8> = text
        .bytes()
        .map(|it| if it == b'~' { 0xe2 } else { it })
        .collect();
    let mut stream = TcpStream::connect(server.address).await.unwrap();
    let head = head("POST /audit-webhook/r", body.len());
    stream
        .write_all(&[head.as_bytes(), &body].concat())
        .await
        .unwrap();
    assert_eq!(server.creator("r", "one").await, "zoë");
    let metrics = server.metrics();
    assert!(metrics.contains("resource=\"invalid\"") && !metrics.contains(&long));
}

#[tokio::test]
async fn only_clients_of_the_ca_get_in_and_rotated_files_apply_without_a_restart() {
    let directory = Workbench::new("audit").unwrap();
    let [old, new] = ["old", "new"].map(|name| Authority::new(name).unwrap());
    let [old_client, new_client] = [&old, &new].map(|ca| ca.issue_client("api", None).unwrap());
    let files = install(&directory, &old);
    let tls = load(&files, false).unwrap();
    let (reloaded, updates) = (Arc::clone(&tls), files.clone().poll());
    let mut reloader = JoinSet::new();
    reloader.spawn(async move { reloaded.reload("audit", updates).await });
    let server = Server::start(settings(), Some(tls), MemoryTransport::default()).await;
    let (line, body) = ("POST /audit-webhook/r", event_list(&[]));
    let post = async |trusted, client| server.send_tls(trusted, client, line, &body).await;
    assert_eq!(post(&old, Some(&old_client)).await, Some(200));
    assert_eq!(post(&old, Some(&new_client)).await, None);
    assert_eq!(post(&old, None).await, None);
    assert_eq!(server.send(line, &body).await, None);

    directory.write("tls.key", "half written").unwrap();
    let error = load(&files, false).err().unwrap().to_string();
    assert!(
        error.contains("tls.key") && !error.contains("half"),
        "{error}"
    );
    install(&directory, &new);
    let rotated = async {
        while post(&new, Some(&new_client)).await != Some(200) {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(wait::GENEROUS, rotated).await.unwrap();
    assert_eq!(post(&new, Some(&old_client)).await, None);
}

#[tokio::test]
async fn a_bound_sender_reaches_only_the_routes_in_its_subject() {
    let directory = Workbench::new("audit").unwrap();
    let ca = Authority::new("ca").unwrap();
    let client = ca.issue_client("mine", Some("also-mine")).unwrap();
    let settings = Settings {
        route_annotation: Some("cluster".to_owned()),
        bind_routes: true,
        ..settings()
    };
    let tls = load(&install(&directory, &ca), false).unwrap();
    let server = Server::start(settings, Some(tls), MemoryTransport::default()).await;
    let mut events = [created("one"), created("two"), created("three")];
    events[0]["annotations"] = json!({"cluster": "theirs"});
    events[2]["annotations"] = json!({"cluster": "also-mine"});
    let body = event_list(&events);
    let post = async |line| server.send_tls(&ca, Some(&client), line, &body).await;
    assert_eq!(post("POST /audit-webhook/theirs").await, Some(403));
    assert_eq!(post("POST /audit-webhook/mine").await, Some(200));
    assert_eq!(post("POST /audit-webhook").await, Some(200));
    assert_eq!(server.creator("also-mine", "three").await, "ann");
    let status = server.resolver.route_status("theirs");
    assert!(matches!(status, RouteStatus::RouteUnused { .. }));
    assert!(server.metrics().contains("missing_cluster_annotation"));
}

#[tokio::test]
async fn requests_beyond_the_memory_budget_are_rejected_and_counted() {
    let server = Server::start(settings(), None, MemoryTransport::default()).await;
    let (line, body) = ("POST /audit-webhook/r", event_list(&[]));
    // The budget holds 32 such bodies. They never arrive, so the other 288 must be answered.
    let mut senders = JoinSet::new();
    for _ in 0..320 {
        let mut stream = TcpStream::connect(server.address).await.unwrap();
        let declared = head(line, MAX_BODY as usize);
        stream.write_all(declared.as_bytes()).await.unwrap();
        senders.spawn(async move {
            let mut start = [0; 12];
            stream.read_exact(&mut start).await.unwrap();
            start
        });
    }
    for _ in 0..288 {
        assert_eq!(
            &senders.join_next().await.unwrap().unwrap(),
            b"HTTP/1.1 429"
        );
    }
    assert!(
        server
            .metrics()
            .contains("count{outcome=\"overloaded\"} 288")
    );
    senders.shutdown().await;
    let recovered = async { while server.send(line, &body).await != Some(200) {} };
    tokio::time::timeout(wait::GENEROUS, recovered)
        .await
        .unwrap();
}

#[tokio::test]
async fn without_redis_the_sender_is_asked_to_retry_and_this_replica_still_knows_the_author() {
    let mut redis = Redis::start().unwrap();
    let transport = RedisTransport::new(
        &crate::transports::settings(&redis),
        Duration::from_secs(600),
    )
    .unwrap();
    redis.stop();
    let server = Server::start(settings(), None, transport).await;
    let body = event_list(&[created("one")]);
    assert_eq!(server.send("POST /audit-webhook/r", &body).await, Some(500));
    assert_eq!(server.creator("r", "one").await, "ann");
    let status = server.resolver.route_status("other");
    assert!(matches!(status, RouteStatus::TransportUnavailable { .. }));
}

#[tokio::test]
async fn http2_is_served_only_when_it_is_enabled() {
    let directory = Workbench::new("audit").unwrap();
    let authority = Authority::new("ca").unwrap();
    let client = authority.issue_client("api", None).unwrap();
    let files = install(&directory, &authority);
    let connect = async |http2| {
        let tls = load(&files, http2).unwrap();
        let server = Server::start(settings(), Some(tls), MemoryTransport::default()).await;
        (
            server.connect_tls(&authority, Some(&client), b"h2").await,
            server,
        )
    };
    assert!(connect(false).await.0.is_none());
    let (stream, server) = connect(true).await;
    let stream = TokioIo::new(stream.unwrap());
    let handshake = hyper::client::conn::http2::handshake(TokioExecutor::new(), stream);
    let (mut sender, connection) = handshake.await.unwrap();
    let mut tasks = JoinSet::new();
    tasks.spawn(connection);
    let body = http_body_util::Full::<bytes::Bytes>::from(event_list(&[created("one")]));
    let request = http::Request::post("https://localhost/audit-webhook/r").body(body);
    assert_eq!(
        sender
            .send_request(request.unwrap())
            .await
            .unwrap()
            .status(),
        200
    );
    assert_eq!(server.creator("r", "one").await, "ann");
}
