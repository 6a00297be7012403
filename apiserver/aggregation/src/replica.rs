//! Requests between the replicas of one server.
//!
//! All replicas serve the same certificate, and each proves to the other that it holds its key: the caller accepts no
//! other server certificate, and presents the same one as its client certificate. Only on such a connection is the
//! header with the forwarded user trusted.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response, Uri};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{
    WebPkiSupportedAlgorithms, ring, verify_tls12_signature, verify_tls13_signature,
};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;

use crate::identity::UserInfo;
use crate::tls::ServingCertificate;

/// The authenticated user of a forwarded request, as JSON in base64.
const USER: HeaderName = HeaderName::from_static("x-replica-user");
/// The timeout for connecting to another replica, including the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout of a readiness probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);

/// The replica that has the state behind the resources.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leader {
    /// This process.
    ThisProcess,
    /// The replica at this address.
    At(SocketAddr),
    /// There is no leader, or its address is not known.
    Unknown,
}

/// Keeps the connection of a response open until it is dropped.
pub(crate) type Connection = JoinSet<hyper::Result<()>>;

/// Returns whether the server at the address is a replica of this one, and ready.
pub async fn is_ready(address: SocketAddr, certificate: &ServingCertificate) -> bool {
    let mut request = Request::new(Full::default());
    *request.uri_mut() = Uri::from_static("/readyz");
    let probe = tokio::time::timeout(PROBE_TIMEOUT, send(address, certificate, request));
    matches!(probe.await, Ok(Ok((response, _))) if response.status().is_success())
}

/// Sends one request to another replica, on a new connection.
pub(crate) async fn send(
    address: SocketAddr,
    certificate: &ServingCertificate,
    request: Request<Full<Bytes>>,
) -> io::Result<(Response<Incoming>, Connection)> {
    let own = certificate.current();
    let own = own.ok_or_else(|| io::Error::other("no serving certificate is loaded"))?;
    let connector = TlsConnector::from(Arc::new(client_config(own).map_err(io::Error::other)?));
    let connect = async {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        connector.connect(address.ip().into(), stream).await
    };
    let stream = tokio::time::timeout(CONNECT_TIMEOUT, connect).await??;
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream));
    let (mut sender, driver) = handshake.await.map_err(io::Error::other)?;
    let mut connection = JoinSet::new();
    connection.spawn(driver);
    let response = sender.send_request(request).await;
    Ok((response.map_err(io::Error::other)?, connection))
}

/// Names the user on whose behalf a request is forwarded.
pub(crate) fn set_user(headers: &mut HeaderMap, user: &UserInfo) {
    let json = serde_json::to_vec(user).expect("because strings can be written as JSON");
    let value = HeaderValue::try_from(STANDARD.encode(json));
    headers.insert(USER, value.expect("because base64 is a valid header value"));
}

/// Removes the forwarded user from the headers, and returns it if the client is another replica.
pub(crate) fn take_user(
    headers: &mut HeaderMap,
    chain: &[CertificateDer<'static>],
    certificate: &ServingCertificate,
) -> Option<UserInfo> {
    let value = headers.remove(USER)?;
    if chain.first()? != certificate.current()?.cert.first()? {
        return None;
    }
    serde_json::from_slice(&STANDARD.decode(value.as_bytes()).ok()?).ok()
}

fn client_config(own: Arc<CertifiedKey>) -> Result<ClientConfig, rustls::Error> {
    let provider = Arc::new(ring::default_provider());
    let verifier = SameCertificate {
        own: own.end_entity_cert()?.clone().into_owned(),
        algorithms: provider.signature_verification_algorithms,
    };
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own)));
    config.resumption = Resumption::disabled();
    Ok(config)
}

/// Accepts only a server that presents our own certificate and holds its key.
#[derive(Debug)]
struct SameCertificate {
    own: CertificateDer<'static>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for SameCertificate {
    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if presented.as_ref() == self.own.as_ref() {
            Ok(ServerCertVerified::assertion())
        } else {
            Err(CertificateError::ApplicationVerificationFailure.into())
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
