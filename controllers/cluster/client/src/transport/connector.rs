//! Opens TCP and TLS connections to one API server, for both pools.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http::Uri;
use hyper_rustls::{
    DefaultServerNameResolver, FixedServerNameResolver, HttpsConnector, MaybeHttpsStream,
};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::dns::{GaiResolver, Name};
use hyper_util::rt::TokioIo;
use kube::Config;
use kube::client::ConfigExt;
use kube::config::AuthInfo;
use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio::net::TcpStream;
use tower::ServiceExt;
use tower::util::BoxCloneSyncService;

use super::ClientError;

/// Resolves a host name.
pub(super) type Resolver = BoxCloneSyncService<Name, std::vec::IntoIter<SocketAddr>, io::Error>;

/// Opens a TCP connection, directly or through a proxy. It is encrypted if the proxy is an HTTPS one.
pub(super) type Dialer = BoxCloneSyncService<Uri, MaybeHttpsStream<TokioIo<TcpStream>>, io::Error>;

/// Returns the system's resolver.
pub(super) fn system_resolver() -> Resolver {
    Resolver::new(GaiResolver::new().map_response(|found| Vec::from_iter(found).into_iter()))
}

fn tcp_connector(resolver: Resolver, timeout: Option<Duration>) -> HttpConnector<Resolver> {
    let mut tcp = HttpConnector::new_with_resolver(resolver);
    tcp.enforce_http(false);
    tcp.set_nodelay(true);
    tcp.set_connect_timeout(timeout);
    tcp
}

/// The address of an API server and the TLS settings for it.
#[derive(Clone)]
pub(super) struct Connector {
    pub(super) server: Uri,
    /// Limits the lookup, the connection and its handshake together.
    pub(super) timeout: Option<Duration>,
    /// Tries the other address family after 300 ms, and divides the timeout among the addresses of one family.
    pub(super) tcp: Dialer,
    tls: ClientConfig,
    server_name: ServerName<'static>,
}

impl Connector {
    /// Creates a connector without a client certificate.
    pub(super) fn new(config: &Config, resolver: Resolver) -> Result<Self, ClientError> {
        let mut anonymous = config.clone();
        anonymous.auth_info = AuthInfo::default();
        let tls = anonymous.rustls_client_config().map_err(|_| {
            ClientError::Config("the certificate authority of its cluster cannot be used")
        })?;
        let host = config.cluster_url.host().unwrap_or_default();
        let name = config.tls_server_name.as_deref();
        let name = name.filter(|name| !name.is_empty()).unwrap_or(host);
        let server_name = name.trim_matches(['[', ']']).to_owned().try_into();
        let server_name = server_name.map_err(|_| {
            ClientError::Config("the server or tls-server-name of its cluster is not a host name")
        })?;
        let tcp = tcp_connector(resolver, config.connect_timeout);
        Ok(Self {
            server: config.cluster_url.clone(),
            timeout: config.connect_timeout,
            tcp: Dialer::new(
                tcp.map_response(MaybeHttpsStream::Http)
                    .map_err(io::Error::other),
            ),
            tls,
            server_name,
        })
    }

    /// Returns a connector that presents this client certificate.
    pub(super) fn with_certificate(&self, certificate: Option<Arc<CertifiedKey>>) -> Self {
        let mut connector = self.clone();
        // A resumed TLS session would keep the certificate with which it began.
        connector.tls.resumption = Resumption::default();
        if let Some(certificate) = certificate {
            connector.tls.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(certificate));
        }
        connector
    }

    /// Returns the dialer of an HTTP or HTTPS proxy. As in kubectl, the cluster's authorities verify the proxy too.
    pub(super) fn proxy_dialer(&self) -> Dialer {
        let tcp = tcp_connector(system_resolver(), self.timeout);
        let name = Arc::new(DefaultServerNameResolver::default());
        let https = HttpsConnector::new(tcp, self.tls.clone(), false, name);
        Dialer::new(https.map_err(io::Error::other))
    }

    /// Returns the service that connects and offers these ALPN protocols.
    pub(super) fn offering(&self, protocols: &[&str]) -> Https {
        let mut tls = self.tls.clone();
        tls.alpn_protocols = protocols.iter().map(|name| Vec::from(*name)).collect();
        let name = Arc::new(FixedServerNameResolver::new(self.server_name.clone()));
        HttpsConnector::new(self.tcp.clone(), tls, false, name)
    }
}

/// The service that opens a connection.
pub(super) type Https = HttpsConnector<Dialer>;
