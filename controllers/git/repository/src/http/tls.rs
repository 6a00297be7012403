//! TLS towards a Git host whose certificate, or certificate authority, comes from the credential Secret.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use crate::credential::CaBundle;

/// Returns a configuration that trusts the system's roots and the bundle.
pub(super) fn client_config(bundle: &CaBundle) -> Result<ClientConfig, Error> {
    let builder = ClientConfig::builder();
    let roots = rustls_platform_verifier::Verifier::new_with_extra_roots(
        bundle.certificates().iter().cloned(),
        Arc::clone(builder.crypto_provider()),
    )?;
    let verifier = Verifier {
        roots,
        bundle: bundle.clone(),
    };
    Ok(builder
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth())
}

/// The standard verification, with one addition: a server may present a certificate of the bundle itself even though
/// it is marked as a CA. `openssl req -x509` makes such certificates, and Git and Go accept them.
#[derive(Debug)]
struct Verifier {
    roots: rustls_platform_verifier::Verifier,
    bundle: CaBundle,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified = self
            .roots
            .verify_server_cert(certificate, intermediates, name, ocsp, now);
        match verified {
            // The validity period is checked before the CA flag, so only the name remains to be checked.
            Err(Error::InvalidCertificate(CertificateError::Other(error)))
                if matches!(
                    error.0.downcast_ref(),
                    Some(webpki::Error::CaUsedAsEndEntity)
                ) && self.bundle.certificates().contains(certificate) =>
            {
                verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            other => other,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.roots
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.roots
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.roots.supported_verify_schemes()
    }
}
