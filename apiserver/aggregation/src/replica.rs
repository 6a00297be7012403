//! Requests between the replicas of one server.
//!
//! The header with the forwarded user is trusted only from a client that presents our own serving certificate.

use std::net::SocketAddr;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Uri};
use http_body_util::Empty;
use rustls_pki_types::CertificateDer;
use serving::{ServingCertificate, send_to_replica};

use crate::identity::UserInfo;

/// The authenticated user of a forwarded request, as JSON in base64.
const USER: HeaderName = HeaderName::from_static("x-replica-user");
/// The timeout of a readiness probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);

/// Returns whether the server at the address is a replica of this one, and ready.
pub async fn is_ready(address: SocketAddr, certificate: &ServingCertificate) -> bool {
    let mut request = Request::new(Empty::<Bytes>::new());
    *request.uri_mut() = Uri::from_static("/readyz");
    let probe = tokio::time::timeout(
        PROBE_TIMEOUT,
        send_to_replica(address, Some(certificate), request),
    );
    matches!(probe.await, Ok(Ok(response)) if response.status().is_success())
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
    if !certificate.is_presented_in(chain) {
        return None;
    }
    serde_json::from_slice(&STANDARD.decode(value.as_bytes()).ok()?).ok()
}
