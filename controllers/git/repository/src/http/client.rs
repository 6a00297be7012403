//! The HTTP client: its settings, the `Authorization` header, and its errors.

use std::error::Error as _;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::header::HeaderValue;

use super::tls::client_config;
use crate::credential::{ClientCertificate, Credential};
use crate::endpoint::{Endpoint, ProxyPolicy};
use crate::error::RemoteError;
use crate::text;

/// How long an idle connection is kept; shorter than the usual limit of servers and their proxies.
const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Builds a client that follows no redirect. `tls` says whether it needs the system's root certificates.
pub(crate) fn build_client(
    endpoint: &Endpoint,
    certificate: Option<&ClientCertificate>,
    tls: bool,
) -> Result<reqwest::Client, RemoteError> {
    let mut builder = reqwest::Client::builder()
        .redirect(reqwest::redirect::Policy::none())
        .retry(reqwest::retry::never())
        .referer(false)
        .no_gzip()
        .http1_only()
        .tcp_nodelay(true)
        .pool_idle_timeout(POOL_IDLE_TIMEOUT)
        // A request can start before the previous connection is back in the pool, and then opens a second one. Keeping
        // both avoids a handshake each time.
        .pool_max_idle_per_host(2)
        .connect_timeout(endpoint.limits.connect_timeout);
    if endpoint.proxy == ProxyPolicy::Direct {
        builder = builder.no_proxy();
    }
    let bundle = endpoint.trust.bundle();
    if bundle.is_some() || certificate.is_some() {
        let config = client_config(bundle, certificate).map_err(|error| RemoteError::Tls {
            detail: text::shown(error.to_string().as_bytes()),
        })?;
        builder = builder.tls_backend_preconfigured(config);
    } else if !tls {
        // Plain HTTP needs no root certificates, and loading the system's is slow and can fail.
        builder = builder.tls_certs_only([]);
    }
    builder
        .build()
        .map_err(|error| from_reqwest(&error, "the client"))
}

pub(super) fn authorization(credential: &Credential) -> Result<Option<HeaderValue>, RemoteError> {
    let text = match credential {
        Credential::Anonymous => return Ok(None),
        Credential::Basic { username, password } => {
            let pair = STANDARD.encode(format!("{username}:{}", password.expose()));
            format!("Basic {pair}")
        }
        Credential::Bearer(token) => format!("Bearer {}", token.expose()),
        Credential::SshKey(_) | Credential::GitHubApp(_) => {
            return Err(RemoteError::Unsupported {
                what: "a private key cannot authenticate over HTTP",
            });
        }
    };
    let mut value = HeaderValue::from_str(&text).map_err(|_| RemoteError::Unsupported {
        what: "the token contains characters that are not valid in an HTTP header",
    })?;
    value.set_sensitive(true);
    Ok(Some(value))
}

/// Converts a client error. Only its causes are reported, because its own message contains the URL.
pub(super) fn from_reqwest(error: &reqwest::Error, phase: &'static str) -> RemoteError {
    let mut cause = error.source();
    let mut detail = None;
    while let Some(current) = cause {
        if let Some(tls) = tls_error(current) {
            return RemoteError::Tls {
                detail: text::shown(tls.to_string().as_bytes()),
            };
        }
        detail = Some(current.to_string());
        cause = current.source();
    }
    if error.is_timeout() {
        let phase = if error.is_connect() {
            "no connection"
        } else {
            phase
        };
        return RemoteError::TimedOut { phase };
    }
    RemoteError::Unreachable {
        detail: text::shown(detail.unwrap_or_else(|| phase.to_owned()).as_bytes()),
    }
}

/// Finds a rustls error, which I/O errors wrap without exposing it as their source.
fn tls_error<'a>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a rustls::Error> {
    let mut current = error;
    loop {
        if let Some(tls) = current.downcast_ref() {
            return Some(tls);
        }
        current = current.downcast_ref::<std::io::Error>()?.get_ref()?;
    }
}
