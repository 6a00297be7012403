//! Credentials and addresses that kubectl can use.

use std::fs;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use k8s_openapi::api::authentication::v1::SelfSubjectReview;
use kube::api::PostParams;
use kube::client::Body;
use kube::{Api, Client, Config};
use rustls::SignatureScheme;
use rustls::crypto::ring::sign::any_ecdsa_type;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::{Value, json};
use testkit::pki::Authority;
use testkit::{ControlPlane, Person};
use tokio::net::{TcpSocket, TcpStream};

use super::super::connector::{Connector, Resolver};
use super::super::watch_pool::{Sent, WatchPool};
use super::super::{WriteFence, builder};
use super::{TIMEOUT, config, runtime, watch};

async fn client(control_plane: &ControlPlane, user: Value) -> Result<Client> {
    let mut config: Config = config(control_plane.admin()).await?;
    config.auth_info = serde_json::from_value(user)?;
    Ok(builder(&config, WriteFence::default()).await?.build())
}

/// Waits until the API server authenticates the client as this user.
async fn becomes(client: &Client, user: &str) -> Result<()> {
    let (api, review) = (Api::all(client.clone()), SelfSubjectReview::default());
    let poll = async {
        loop {
            let answer = api.create(&PostParams::default(), &review).await;
            let name = answer.ok().and_then(|it| it.status?.user_info?.username);
            if name.as_deref() == Some(user) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let found = tokio::time::timeout(TIMEOUT, poll).await;
    found.with_context(|| format!("the client is not {user}"))
}

fn token_of(control_plane: &ControlPlane, user: &str) -> Result<String> {
    let kubeconfig = control_plane.person(&Person::named(user))?.text()?;
    let token = &serde_json::from_str::<Value>(&kubeconfig)?["users"][0]["user"]["token"];
    Ok(token.as_str().context("no token")?.to_owned())
}

/// Returns a user whose plugin prints a file.
fn plugin(file: &Path) -> Value {
    json!({"exec": {"command": "cat", "args": [file]}})
}

#[test]
fn kubeconfigs_that_kubectl_accepts_work() -> Result<()> {
    let control_plane = ControlPlane::start()?;
    runtime()?.block_on(async {
        expired_and_rejected_credentials_are_renewed(&control_plane).await?;
        a_version_1_certificate_is_accepted(&control_plane).await?;
        a_watch_falls_back_from_a_silent_ipv6_address(&control_plane).await
    })
}

async fn expired_and_rejected_credentials_are_renewed(control_plane: &ControlPlane) -> Result<()> {
    let file = control_plane.folder().join("credential");
    let print = |status: Value| fs::write(&file, json!({"status": status}).to_string());
    let certificate = |user, group, expiry: &str| {
        let pair = control_plane.client_authority().issue_client(user, group)?;
        anyhow::Ok(print(json!({
            "clientCertificateData": pair.certificate, "clientKeyData": pair.key, "expirationTimestamp": expiry,
        }))?)
    };
    // Both pools hold a connection with the first certificate, which may not watch.
    certificate("first", None, "2000-01-01T00:00:00Z")?;
    let renewing = client(control_plane, plugin(&file)).await?;
    let config_maps = Api::namespaced(renewing.clone(), "default");
    becomes(&renewing, "first").await?;
    let _forbidden = watch(&config_maps).await;
    certificate("second", Some("system:masters"), "2100-01-01T00:00:00Z")?;
    becomes(&renewing, "second").await?;
    let mut events = watch(&config_maps).await?;
    super::create(&config_maps, "seen", 1).await?;
    assert_eq!(super::added(&mut events).await?, "seen");

    print(json!({"token": "revoked"}))?;
    let rejected = client(control_plane, plugin(&file)).await?;
    print(json!({"token": token_of(control_plane, "third")?}))?;
    becomes(&rejected, "third").await?;

    fs::write(&file, "revoked\n")?;
    let rotated = client(control_plane, json!({"tokenFile": file})).await?;
    fs::write(&file, token_of(control_plane, "fourth")? + "\n")?;
    becomes(&rotated, "fourth").await?;

    let id_token = token_of(control_plane, "fifth")? + "\n";
    let user = json!({"auth-provider": {"name": "oidc", "config": {"id-token": id_token}}});
    becomes(&client(control_plane, user).await?, "fifth").await
}

/// Reissues a certificate as X.509 version 1, which has neither the version field nor extensions. rcgen cannot make
/// one.
fn as_version_1(pem: &str, authority: &Authority) -> Result<String> {
    let element = |tag: u8, content: &[u8]| {
        let length = match content.len().to_be_bytes() {
            [.., 0, short @ 0..0x80] => vec![short],
            [.., 0, low] => vec![0x81, low],
            [.., high, low] => vec![0x82, high, low],
        };
        [&[tag], &length[..], content].concat()
    };
    const ECDSA_WITH_SHA256: &[u8] = b"\x30\x0a\x06\x08\x2a\x86\x48\xce\x3d\x04\x03\x02";
    let der = CertificateDer::from_pem_slice(pem.as_bytes())?;
    let (_, parsed) = x509_parser::parse_x509_certificate(&der)?;
    let validity = [b"200101000000Z", b"491231000000Z"].map(|time| element(0x17, time));
    let fields = [
        &element(0x02, &[1]),
        ECDSA_WITH_SHA256,
        parsed.issuer().as_raw(),
        &element(0x30, &validity.concat()),
        parsed.subject().as_raw(),
        parsed.public_key().raw,
    ];
    let signed = element(0x30, &fields.concat());
    let key = any_ecdsa_type(&PrivateKeyDer::from_pem_slice(authority.key().as_bytes())?)?;
    let signer = key.choose_scheme(&[SignatureScheme::ECDSA_NISTP256_SHA256]);
    let signature = [vec![0], signer.context("not a P-256 key")?.sign(&signed)?].concat();
    let parts = [&signed, ECDSA_WITH_SHA256, &element(0x03, &signature)];
    let encoded = BASE64_STANDARD.encode(element(0x30, &parts.concat()));
    Ok(format!(
        "-----BEGIN CERTIFICATE-----\n{encoded}\n-----END CERTIFICATE-----\n"
    ))
}

async fn a_version_1_certificate_is_accepted(control_plane: &ControlPlane) -> Result<()> {
    let authority = control_plane.client_authority();
    let pair = authority.issue_client("old", None)?;
    let certificate = as_version_1(&pair.certificate, authority)?;
    let [certificate, key] = [certificate, pair.key].map(|pem| BASE64_STANDARD.encode(pem) + "\n");
    let user = json!({"client-certificate-data": certificate, "client-key-data": key});
    becomes(&client(control_plane, user).await?, "old").await
}

async fn a_watch_falls_back_from_a_silent_ipv6_address(control_plane: &ControlPlane) -> Result<()> {
    let mut config = config(control_plane.admin()).await?;
    let port = config.cluster_url.port_u16().context("no port")?;
    // A listener whose queue is full drops further attempts.
    let silent = SocketAddr::from((Ipv6Addr::LOCALHOST, port));
    let socket = TcpSocket::new_v6()?;
    socket.bind(silent)?;
    let _listener = socket.listen(0)?;
    let _queued = TcpStream::connect(silent).await?;

    let addresses = vec![silent, (Ipv4Addr::LOCALHOST, port).into()];
    let resolver =
        tower::service_fn(move |_| std::future::ready(Ok(addresses.clone().into_iter())));
    config.cluster_url = format!("https://localhost:{port}").parse()?;
    let pool = WatchPool::new(&Connector::new(&config, Resolver::new(resolver))?);
    let request = http::Request::get(&config.cluster_url).body(Body::empty())?;
    let sent = pool
        .send(request)
        .await
        .map_err(anyhow::Error::from_boxed)?;
    ensure!(matches!(sent, Sent::Answered(_)), "HTTP/2 was not used");
    Ok(())
}
