//! A proxy that terminates TLS in front of a plain server.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::Result;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};

use crate::json_server::acceptor;
use crate::pki::CertifiedKey;

/// Serves until it is dropped. Not for use inside an async runtime.
#[derive(Debug)]
pub struct TlsProxy {
    _runtime: Runtime,
}

impl TlsProxy {
    /// Listens at an address with that certificate, and forwards to `server`.
    pub fn at(address: (Ipv4Addr, u16), keys: &CertifiedKey, server: SocketAddr) -> Result<Self> {
        let acceptor = acceptor(keys)?;
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        let listener = runtime.block_on(TcpListener::bind(address))?;
        runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let acceptor = acceptor.clone();
                tokio::spawn(async move {
                    let mut client = acceptor.accept(client).await?;
                    copy_bidirectional(&mut client, &mut TcpStream::connect(server).await?).await
                });
            }
        });
        Ok(Self { _runtime: runtime })
    }
}
