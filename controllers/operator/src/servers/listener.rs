//! Binds an address, and serves the GET requests of probes and scrapes on it.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use http::request::Parts;
use http::{Method, Request, Response, StatusCode};
use http_body_util::Full;
use serving::{Incoming, Limits, Server};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::security::Security;
use crate::flags::value::{Listen, ListenAddress};

/// Answers a path and a query, or `None` for "not found".
pub type Answer = Arc<dyn Fn(&str, Option<&str>) -> Option<Response<Full<Bytes>>> + Send + Sync>;

/// An address that cannot be listened on.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen for {server} on {address}; free the address or choose another one")]
pub struct BindError {
    server: &'static str,
    address: ListenAddress,
    #[source]
    source: io::Error,
}

/// A listener that holds its address.
#[derive(Debug)]
pub struct Bound {
    server: &'static str,
    listener: TcpListener,
    address: SocketAddr,
}

impl Bound {
    /// The address with the port that was chosen.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Gives the listener to a server of another kind, such as the extension API's.
    pub fn into_listener(self) -> TcpListener {
        self.listener
    }
}

/// Binds the address and logs it, because the OS may have chosen the port. Returns `None` if the server is off.
///
/// # Errors
/// Returns the address and the OS error if binding fails.
pub async fn bind(server: &'static str, listen: &Listen) -> Result<Option<Bound>, BindError> {
    let Listen::At(address) = listen else {
        return Ok(None);
    };
    let bound = async {
        let listener = take(address).await?;
        let address = listener.local_addr()?;
        Ok(Bound {
            server,
            listener,
            address,
        })
    };
    let bound = bound.await.map_err(|source| BindError {
        server,
        address: address.clone(),
        source,
    })?;
    tracing::info!(server, address = %bound.address, "listening");
    Ok(Some(bound))
}

async fn take(address: &ListenAddress) -> io::Result<TcpListener> {
    match &address.host {
        Some(host) => TcpListener::bind((host.as_str(), address.port)).await,
        // The IPv6 wildcard takes IPv4 along, except on a machine that has no IPv6.
        None => match TcpListener::bind(("::", address.port)).await {
            Ok(listener) => Ok(listener),
            Err(_) => TcpListener::bind(("0.0.0.0", address.port)).await,
        },
    }
}

/// Serves until cancelled, then lets open connections finish. Without `security` it serves plain HTTP to everybody.
pub async fn serve(
    bound: Bound,
    answer: Answer,
    security: Option<Arc<Security>>,
    shutdown: CancellationToken,
) {
    let certificate = security.as_ref().map(|it| Arc::clone(&it.certificate));
    // Keep-alive saves only a TLS handshake here, and without it no client can keep a connection by asking often.
    let limits = Limits {
        idle: Limits::DEFAULT.idle.filter(|_| certificate.is_some()),
        ..Limits::DEFAULT
    };
    let handler = move |request: Request<Incoming>| {
        let (answer, security) = (Arc::clone(&answer), security.clone());
        let (head, _) = request.into_parts();
        async move { respond(&head, &answer, security.as_deref()).await }
    };
    let server = Server::new(bound.server, limits, certificate);
    server.serve(bound.listener, shutdown, handler).await;
}

async fn respond(
    request: &Parts,
    answer: &Answer,
    security: Option<&Security>,
) -> Response<Full<Bytes>> {
    if request.method != Method::GET && request.method != Method::HEAD {
        return plain(
            StatusCode::METHOD_NOT_ALLOWED,
            "only GET and HEAD are allowed\n",
        );
    }
    if let Some(security) = security
        && let Err((status, text)) = security.check(request).await
    {
        return plain(status, text);
    }
    answer(request.uri.path(), request.uri.query())
        .unwrap_or_else(|| plain(StatusCode::NOT_FOUND, "nothing is served under this path\n"))
}

fn plain(status: StatusCode, text: &'static str) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from_static(text.as_bytes())));
    *response.status_mut() = status;
    response
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;
    use tokio::task::JoinSet;

    use super::*;
    use crate::flags::value::listen;

    async fn ask(address: SocketAddr, head: &str) -> String {
        let mut stream = TcpStream::connect(("127.0.0.1", address.port()))
            .await
            .unwrap();
        stream
            .write_all(format!("{head}\r\nConnection: close\r\n\r\n").as_bytes())
            .await
            .unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).await.unwrap();
        text
    }

    #[tokio::test]
    async fn a_listener_binds_serves_and_releases_a_free_port() {
        let bound = bind("test", &listen("127.0.0.1:0").unwrap())
            .await
            .unwrap()
            .unwrap();
        let address = bound.address();
        assert_ne!(address.port(), 0);
        let answer: Answer = Arc::new(|path, query| {
            (path == "/hello").then(|| Response::new(Full::new(format!("{query:?}").into())))
        });
        let shutdown = CancellationToken::new();
        let mut servers = JoinSet::new();
        servers.spawn(serve(bound, answer, None, shutdown.clone()));
        let text = ask(address, "GET /hello?x=1 HTTP/1.1\r\nHost: t").await;
        assert!(text.starts_with("HTTP/1.1 200"), "{text}");
        assert!(text.ends_with("Some(\"x=1\")"), "{text}");
        assert!(
            ask(address, "GET /other HTTP/1.1\r\nHost: t")
                .await
                .starts_with("HTTP/1.1 404")
        );
        assert!(
            ask(address, "POST /hello HTTP/1.1\r\nHost: t")
                .await
                .starts_with("HTTP/1.1 405")
        );
        shutdown.cancel();
        servers.join_next().await.unwrap().unwrap();
        assert!(
            bind("test", &listen(&address.to_string()).unwrap())
                .await
                .unwrap()
                .is_some()
        );
    }

    #[tokio::test]
    async fn an_address_without_a_host_takes_ipv4_and_ipv6() {
        let bound = bind("test", &listen(":0").unwrap()).await.unwrap().unwrap();
        let port = bound.address().port();
        assert!(TcpStream::connect(("127.0.0.1", port)).await.is_ok());
        let has_ipv6 = TcpListener::bind("[::1]:0").await.is_ok();
        assert_eq!(TcpStream::connect(("::1", port)).await.is_ok(), has_ipv6);
    }

    #[tokio::test]
    async fn a_bind_error_names_the_address() {
        let bound = bind("test", &listen("127.0.0.1:0").unwrap())
            .await
            .unwrap()
            .unwrap();
        let again = listen(&bound.address().to_string()).unwrap();
        let error = bind("health", &again).await.unwrap_err().to_string();
        assert!(
            error.starts_with("cannot listen for health on 127.0.0.1:"),
            "{error}"
        );
        assert!(bind("health", &Listen::Off).await.unwrap().is_none());
    }
}
