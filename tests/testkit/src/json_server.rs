//! An HTTPS server on loopback that answers JSON with JSON, for webhooks and issuers that an API server calls.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use anyhow::Result;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use rustls::ServerConfig;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::Value;
use tokio_rustls::TlsAcceptor;

use crate::background::{Handler, HttpServer, Request, Response};
use crate::pki::{Authority, CertifiedKey};

/// A server that listens until it is dropped.
#[derive(Debug)]
pub struct JsonServer {
    server: HttpServer,
    authority: String,
}

struct JsonHandler<F>(F);

impl JsonServer {
    /// Answers each request with a function of its URL and body (`null` when it has none). It may block.
    pub fn start(answer: impl Fn(&str, Value) -> Value + Send + Sync + 'static) -> Result<Self> {
        let authority = Authority::new("json-server-ca")?;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let tls = loopback_acceptor(&authority)?;
        Ok(Self {
            server: HttpServer::start(address, Some(tls), Arc::new(JsonHandler(answer)))?,
            authority: authority.certificate(),
        })
    }

    /// Returns the URL without a path.
    pub fn url(&self) -> String {
        format!("https://{}", self.server.address())
    }

    /// Returns the CA of the server's certificate as PEM.
    pub fn authority(&self) -> &str {
        &self.authority
    }

    /// Returns the same in base64, as `caBundle` fields take it.
    pub fn ca_bundle(&self) -> String {
        base64::Engine::encode(&base64::engine::general_purpose::STANDARD, &self.authority)
    }
}

/// Returns a TLS acceptor with a certificate for 127.0.0.1 from that CA.
pub(crate) fn loopback_acceptor(authority: &Authority) -> Result<TlsAcceptor> {
    acceptor(&authority.issue_server(&["127.0.0.1"])?)
}

pub(crate) fn acceptor(keys: &CertifiedKey) -> Result<TlsAcceptor> {
    let provider = Arc::new(tls_provider::provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(
            vec![CertificateDer::from_pem_slice(keys.certificate.as_bytes())?],
            PrivateKeyDer::from_pem_slice(keys.key.as_bytes())?,
        )?;
    Ok(TlsAcceptor::from(Arc::new(config)))
}

impl<F: Fn(&str, Value) -> Value + Send + Sync + 'static> Handler for JsonHandler<F> {
    fn answer(self: Arc<Self>, request: Request) -> BoxFuture<'static, Response> {
        Box::pin(async move {
            let host = request.headers().get(http::header::HOST);
            let host = host.and_then(|host| host.to_str().ok()).unwrap_or_default();
            let url = format!("https://{host}{}", request.uri().path());
            let body = request.into_body().collect().await;
            let body = body.map(|body| body.to_bytes()).unwrap_or_default();
            let body = serde_json::from_slice(&body).unwrap_or_default();
            let answer = tokio::task::block_in_place(|| self.0(&url, body));
            let mut response = Response::new(Full::from(answer.to_string()));
            response.headers_mut().insert(
                http::header::CONTENT_TYPE,
                http::HeaderValue::from_static("application/json"),
            );
            response
        })
    }
}
