//! The audit listener: its limits, and the names of its senders.

use std::sync::Arc;

use rustls_pki_types::CertificateDer;
use serving::{ClientChain, Limits, Server, ServingCertificate};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::endpoint::Endpoint;

const MAX_CONNECTIONS: usize = 512;

/// Serves the endpoint until `shutdown` is cancelled; as plain HTTP without a certificate. The certificate must require
/// client certificates, because their subjects are trusted.
pub async fn serve(
    listener: TcpListener,
    certificate: Option<Arc<ServingCertificate>>,
    endpoint: Endpoint,
    shutdown: CancellationToken,
) {
    let limits = Limits {
        connections: MAX_CONNECTIONS,
        idle: Some(endpoint.settings.idle_timeout),
        ..Limits::DEFAULT
    };
    let endpoint = Arc::new(endpoint);
    let observer = Arc::clone(&endpoint);
    let server =
        Server::new("audit", limits, certificate).on_handshake_error(move |peer, error| {
            observer.metrics.handshake_errors.with([]).inc();
            if observer.may_warn("handshake") {
                tracing::warn!(%peer, %error, "TLS handshake failed on the audit listener");
            }
        });
    let handler = move |request| {
        let sender = ClientChain::of(&request).0.first().map(subject_names);
        Arc::clone(&endpoint).answer(request, sender.unwrap_or_default().into())
    };
    server.serve(listener, shutdown, handler).await;
}

/// Returns the common names and organizations in the subject of a client certificate.
fn subject_names(certificate: &CertificateDer<'_>) -> Vec<String> {
    let Ok((_, certificate)) = x509_parser::parse_x509_certificate(certificate) else {
        return Vec::new();
    };
    let subject = certificate.subject();
    let names = subject
        .iter_common_name()
        .chain(subject.iter_organization());
    names
        .filter_map(|name| name.as_str().ok().map(str::to_owned))
        .collect()
}
