//! Passes requests from a standby to the leader.
//!
//! The replicas of a TLS server serve the same certificate, and each proves to the other that it has its key: the
//! caller accepts no other server certificate, and presents the same one as its client certificate.

use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future;
use http::header::{EXPECT, TRANSFER_ENCODING};
use http::{Request, Response, Version};
use http_body_util::BodyExt as _;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Body;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;

use crate::certificate::ServingCertificate;
use crate::verifiers::replica_config;

/// The timeout for connecting to another replica, including the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The replica that has the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leader {
    /// This process.
    ThisProcess,
    /// The replica at this address.
    At(SocketAddr),
    /// There is no leader, or its address is not known.
    Unknown,
}

/// The replica that handles a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Destination {
    /// This process.
    Local,
    /// The leader at this address.
    Leader(SocketAddr),
}

/// Why no replica handles a request.
#[derive(Debug, thiserror::Error)]
pub enum NoLeader {
    /// This process leads, but has not loaded its state.
    #[error("the leader is still starting, try again")]
    Starting,
    /// No leader is known.
    #[error("no leader is available, try again")]
    Unknown,
    /// The leader changed during the request.
    #[error("the leader has changed, try again")]
    Replaced,
    /// The request to the leader failed.
    #[error(
        "cannot reach the leader at {0}: {1}; if this persists, allow traffic between the replicas"
    )]
    Unreachable(SocketAddr, io::Error),
}

/// Finds the replica for a request. The default is a server without replicas that has its state from the start.
#[derive(Debug, Clone, Default)]
pub struct Forwarder {
    /// The current leader; `None` for a server without replicas.
    pub leader: Option<watch::Receiver<Leader>>,
    /// Cancelled once this process has loaded its state; `None` if it has it from the start.
    pub loaded: Option<CancellationToken>,
}

impl Forwarder {
    /// Returns the current leader.
    pub fn current(&self) -> Leader {
        let leader = self.leader.as_ref();
        leader.map_or(Leader::ThisProcess, |leader| *leader.borrow())
    }

    /// Returns the replica for a request. A request is forwarded only once, so that replicas with an outdated view
    /// cannot form a loop.
    ///
    /// # Errors
    /// Returns why there is none.
    pub fn destination(&self, is_forwarded: bool) -> Result<Destination, NoLeader> {
        let loaded = self.loaded.as_ref();
        match self.current() {
            Leader::ThisProcess if loaded.is_none_or(CancellationToken::is_cancelled) => {
                Ok(Destination::Local)
            }
            Leader::ThisProcess => Err(NoLeader::Starting),
            Leader::At(leader) if !is_forwarded => Ok(Destination::Leader(leader)),
            Leader::At(_) | Leader::Unknown => Err(NoLeader::Unknown),
        }
    }

    /// Waits until a leader is known and, if it is this process, has loaded its state.
    pub async fn wait_for_leader(&self) {
        self.replaced(Leader::Unknown).await;
        if let (Leader::ThisProcess, Some(loaded)) = (self.current(), &self.loaded) {
            loaded.cancelled().await;
        }
    }

    /// Runs an exchange with the leader.
    ///
    /// # Errors
    /// Fails with the exchange, and when the leader changes, because one that hangs never closes its connections.
    pub async fn while_leading<T>(
        &self,
        leader: SocketAddr,
        exchange: impl Future<Output = io::Result<T>>,
    ) -> Result<T, NoLeader> {
        tokio::select! {
            result = exchange => result.map_err(|error| NoLeader::Unreachable(leader, error)),
            () = self.replaced(Leader::At(leader)) => Err(NoLeader::Replaced),
        }
    }

    /// Returns once the leader is another one than `leader`.
    pub fn replaced(&self, leader: Leader) -> impl Future<Output = ()> + Send + use<> {
        let current = self.leader.clone();
        async move {
            match current {
                Some(mut current) => drop(current.wait_for(|now| *now != leader).await),
                None if leader == Leader::ThisProcess => future::pending().await,
                None => {}
            }
        }
    }
}

/// Sends one request to another replica, over TLS if the server has a certificate. Both bodies are streamed. The
/// connection is new, and closes when the response is dropped.
///
/// # Errors
/// Fails if the replica cannot be reached or has another certificate.
pub async fn send_to_replica<B>(
    address: SocketAddr,
    certificate: Option<&ServingCertificate>,
    mut request: Request<B>,
) -> io::Result<Response<UnsyncBoxBody<Bytes, io::Error>>>
where
    B: Body<Data = Bytes> + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    *request.version_mut() = Version::HTTP_11;
    request.headers_mut().remove(EXPECT);
    let connect = async {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let Some(certificate) = certificate else {
            return Ok(Either::Left(stream));
        };
        let config = replica_config(certificate.key()?).map_err(io::Error::other)?;
        let handshake = TlsConnector::from(Arc::new(config)).connect(address.ip().into(), stream);
        handshake.await.map(Either::Right)
    };
    let stream = tokio::time::timeout(CONNECT_TIMEOUT, connect).await??;
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream));
    let (mut sender, driver) = handshake.await.map_err(io::Error::other)?;
    let mut connection = JoinSet::new();
    connection.spawn(driver);
    let response = sender.send_request(request).await;
    let mut response = response.map_err(io::Error::other)?;
    response.headers_mut().remove(TRANSFER_ENCODING);
    Ok(response.map(|body| {
        let body = body.map_err(move |error| {
            let _open = &connection;
            io::Error::other(error)
        });
        body.boxed_unsync()
    }))
}
