//! A proxy for an API server that can delay watch events while every other request passes.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Result;
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, ServerName};
use tokio::io::{AsyncReadExt, AsyncWriteExt, split};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::json_server::loopback_acceptor;
use crate::kubeconfig::{Endpoint, token_user};
use crate::pki::Authority;
use crate::{ControlPlane, Kubeconfig, Workbench};

/// Serves until it is dropped. Not for use inside an async runtime.
pub struct WatchProxy {
    delayed: watch::Sender<bool>,
    kubeconfig: Kubeconfig,
    _runtime: Runtime,
    _workbench: Workbench,
}

#[derive(Clone)]
struct Route {
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    server: SocketAddr,
    delayed: watch::Receiver<bool>,
}

impl WatchProxy {
    /// Starts a proxy, with a kubeconfig that reaches the control plane through it with this bearer token.
    pub fn start(control_plane: &ControlPlane, token: &str) -> Result<Self> {
        let authority = Authority::new("watch-proxy-ca")?;
        let mut roots = RootCertStore::empty();
        let trusted = control_plane.serving_authority();
        roots.add(CertificateDer::from_pem_slice(trusted.as_bytes())?)?;
        let provider = Arc::new(tls_provider::provider());
        let client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let (delayed, receiver) = watch::channel(false);
        let route = Route {
            acceptor: loopback_acceptor(&authority)?,
            connector: TlsConnector::from(Arc::new(client)),
            server: control_plane.url().trim_start_matches("https://").parse()?,
            delayed: receiver,
        };
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        let listener = runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)))?;
        let endpoint = Endpoint {
            url: &format!("https://{}", listener.local_addr()?),
            authority: Some(&authority.certificate()),
        };
        runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(route.clone().forward(client));
            }
        });
        let workbench = Workbench::new("watch-proxy")?;
        let path = workbench.path("kubeconfig");
        Ok(Self {
            delayed,
            kubeconfig: Kubeconfig::write(path, &endpoint, token_user(token))?,
            _runtime: runtime,
            _workbench: workbench,
        })
    }

    /// Returns the kubeconfig that leads through the proxy.
    pub fn kubeconfig(&self) -> &Kubeconfig {
        &self.kubeconfig
    }

    /// Keeps watch events back from now on.
    pub fn delay(&self) {
        self.delayed.send_replace(true);
    }

    /// Delivers the events that were kept back, and later ones at once.
    pub fn deliver(&self) {
        self.delayed.send_replace(false);
    }
}

impl Route {
    /// Copies one connection. No protocol is negotiated, so it is HTTP/1.1 and carries one request at a time.
    async fn forward(mut self, client: TcpStream) -> Result<()> {
        let (mut from_client, mut to_client) = split(self.acceptor.accept(client).await?);
        let server = TcpStream::connect(self.server).await?;
        let name = ServerName::from(self.server.ip());
        let (mut from_server, mut to_server) = split(self.connector.connect(name, server).await?);
        let is_watch = AtomicBool::new(false);
        let requests = async {
            let mut buffer = vec![0; 1 << 16];
            while let count @ 1.. = from_client.read(&mut buffer).await? {
                let text = String::from_utf8_lossy(&buffer[..count]);
                let first_line = text.lines().next().unwrap_or_default();
                is_watch.store(first_line.contains("watch=true"), Ordering::SeqCst);
                to_server.write_all(&buffer[..count]).await?;
                to_server.flush().await?;
            }
            anyhow::Ok(())
        };
        let responses = async {
            let mut buffer = vec![0; 1 << 16];
            while let count @ 1.. = from_server.read(&mut buffer).await? {
                if is_watch.load(Ordering::SeqCst) {
                    self.delayed.wait_for(|delayed| !delayed).await?;
                }
                to_client.write_all(&buffer[..count]).await?;
                to_client.flush().await?;
            }
            anyhow::Ok(())
        };
        tokio::select! {
            ended = requests => ended,
            ended = responses => ended,
        }
    }
}
