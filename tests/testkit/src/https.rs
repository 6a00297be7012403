//! An HTTPS client with a client certificate, for servers on loopback.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Result, ensure};
use bytes::Bytes;
use http::header::{CONTENT_TYPE, HOST};
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};
use tokio_rustls::TlsConnector;

use crate::ControlPlane;
use crate::pki::CertifiedKey;

/// One connection to an API server, for timing requests without a proxy or a handshake. Not for use inside an async
/// runtime.
pub struct Connection {
    sender: SendRequest<Full<Bytes>>,
    runtime: Runtime,
}

impl Connection {
    /// Connects as that member of `system:masters`.
    pub fn open(control_plane: &ControlPlane, user: &str) -> Result<Self> {
        let clients = control_plane.client_authority();
        let keys = clients.issue_client(user, Some("system:masters"))?;
        let tls = connector(&control_plane.serving_authority(), &keys)?;
        let address = control_plane.url().trim_start_matches("https://").parse()?;
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let sender = runtime.block_on(connect(&tls, address))?;
        Ok(Self { sender, runtime })
    }

    /// Merges a patch into the object at that path.
    pub fn merge(&mut self, path: &str, patch: &Value) -> Result<()> {
        let request = http::Request::patch(path)
            .header(HOST, "localhost")
            .header(CONTENT_TYPE, "application/merge-patch+json")
            .body(Bytes::from(patch.to_string()))?;
        let response = self.runtime.block_on(send(&mut self.sender, request))?;
        ensure!(response.status().is_success(), "PATCH {path}: {response:?}");
        Ok(())
    }
}

pub(crate) fn connector(authority: &str, keys: &CertifiedKey) -> Result<TlsConnector> {
    Ok(Arc::new(client_config(authority, Some(keys))?).into())
}

pub(crate) fn client_config(authority: &str, keys: Option<&CertifiedKey>) -> Result<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(authority.as_bytes())?)?;
    let provider = Arc::new(tls_provider::provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots);
    Ok(match keys {
        None => config.with_no_client_auth(),
        Some(keys) => config.with_client_auth_cert(
            vec![CertificateDer::from_pem_slice(keys.certificate.as_bytes())?],
            PrivateKeyDer::from_pem_slice(keys.key.as_bytes())?,
        )?,
    })
}

pub(crate) async fn connect(
    tls: &TlsConnector,
    address: SocketAddr,
) -> Result<SendRequest<Full<Bytes>>> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    let name = ServerName::IpAddress(address.ip().into());
    let stream = tls.connect(name, stream).await?;
    let (sender, connection) = http1::handshake::<_, Full<Bytes>>(TokioIo::new(stream)).await?;
    // Ends when the sender is dropped.
    tokio::spawn(connection);
    Ok(sender)
}

pub(crate) async fn send(
    sender: &mut SendRequest<Full<Bytes>>,
    request: http::Request<Bytes>,
) -> Result<http::Response<Bytes>> {
    sender.ready().await?;
    let response = sender.send_request(request.map(Full::new)).await?;
    let (head, body) = response.into_parts();
    let body = body.collect().await?.to_bytes();
    Ok(http::Response::from_parts(head, body))
}
