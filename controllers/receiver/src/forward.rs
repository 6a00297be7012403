//! Passes a delivery from a standby to the leader, which verifies it like any other.

use std::io;
use std::net::SocketAddr;

use http::header::{EXPECT, HeaderName, HeaderValue};
use http::{Request, StatusCode, Version};
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::task::JoinSet;

/// Marks a delivery that must not be forwarded again. It grants nothing, so anybody may set it.
pub(crate) const FORWARDED: HeaderName = HeaderName::from_static("x-gitops-reverser-forwarded");

/// The replica that handles deliveries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Destination {
    /// This process.
    Local,
    /// The leader, which listens at this address.
    Leader(SocketAddr),
    /// No leader is known, or it is still starting.
    Nowhere,
}

/// Streams the delivery to the leader and returns its status code.
pub(crate) async fn forward(
    leader: SocketAddr,
    mut request: Request<Incoming>,
) -> io::Result<StatusCode> {
    *request.version_mut() = Version::HTTP_11;
    let headers = request.headers_mut();
    headers.remove(EXPECT);
    headers.insert(FORWARDED, HeaderValue::from_static("true"));
    let stream = TokioIo::new(TcpStream::connect(leader).await?);
    let handshake = hyper::client::conn::http1::handshake(stream);
    let (mut sender, driver) = handshake.await.map_err(io::Error::other)?;
    let mut connection = JoinSet::new();
    connection.spawn(driver);
    let response = sender.send_request(request).await;
    Ok(response.map_err(io::Error::other)?.status())
}
