//! An HTTP, HTTPS or SOCKS5 proxy that tunnels to one server, whichever is asked for.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::{Result, ensure};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};

use crate::json_server::loopback_acceptor;
use crate::pki::Authority;

/// Serves until it is dropped. Not for use inside an async runtime.
pub struct Tunnel {
    /// The value for `proxy-url`.
    pub url: String,
    /// The PEM certificate of the authority of an `https` proxy.
    pub authority: String,
    _runtime: Runtime,
}

impl Tunnel {
    /// Starts an `http`, `https` or `socks5` proxy in front of the server at that `https://` URL.
    pub fn start(scheme: &'static str, server: &str) -> Result<Self> {
        let server: SocketAddr = server.trim_start_matches("https://").parse()?;
        let authority = Authority::new("tunnel-ca")?;
        let acceptor = loopback_acceptor(&authority)?;
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        let listener = runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)))?;
        let url = format!("{scheme}://{}", listener.local_addr()?);
        runtime.spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let acceptor = acceptor.clone();
                tokio::spawn(async move {
                    match scheme {
                        "socks5" => serve_socks(client, server).await,
                        "https" => serve_connect(acceptor.accept(client).await?, server).await,
                        _ => serve_connect(client, server).await,
                    }
                });
            }
        });
        Ok(Self {
            url,
            authority: authority.certificate(),
            _runtime: runtime,
        })
    }
}

async fn serve_connect(
    mut client: impl AsyncRead + AsyncWrite + Unpin,
    server: SocketAddr,
) -> Result<()> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(client.read_u8().await?);
    }
    ensure!(head.starts_with(b"CONNECT "));
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
    client.flush().await?;
    copy_bidirectional(&mut client, &mut TcpStream::connect(server).await?).await?;
    Ok(())
}

/// Accepts a request for an IPv4 address, without authentication (RFC 1928).
async fn serve_socks(mut client: TcpStream, server: SocketAddr) -> Result<()> {
    let (mut greeting, mut request) = ([0; 3], [0; 10]);
    client.read_exact(&mut greeting).await?;
    ensure!(greeting == [5, 1, 0]);
    client.write_all(&[5, 0]).await?;
    client.read_exact(&mut request).await?;
    ensure!(request.starts_with(&[5, 1, 0, 1]));
    client.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await?;
    copy_bidirectional(&mut client, &mut TcpStream::connect(server).await?).await?;
    Ok(())
}
