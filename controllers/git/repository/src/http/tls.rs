//! TLS with the certificates of the credential Secret.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::verify_server_name;
use rustls::server::ParsedCertificate;
use rustls::sign::SingleCertAndKey;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use crate::credential::{CaBundle, ClientCertificate};

/// Returns a configuration that trusts the system's roots and the bundle, and presents the certificate.
pub(super) fn client_config(
    bundle: Option<&CaBundle>,
    certificate: Option<&ClientCertificate>,
) -> Result<ClientConfig, Error> {
    let bundle = bundle
        .map(CaBundle::certificates)
        .unwrap_or_default()
        .to_vec();
    let builder = ClientConfig::builder_with_provider(Arc::new(tls_provider::provider()))
        .with_safe_default_protocol_versions()?;
    let roots = rustls_platform_verifier::Verifier::new_with_extra_roots(
        bundle.clone(),
        Arc::clone(builder.crypto_provider()),
    )?;
    let builder = builder
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Verifier { roots, bundle }));
    Ok(match certificate.map(ClientCertificate::certified_key) {
        Some(key) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key))),
        None => builder.with_no_client_auth(),
    })
}

/// The standard verification, with one addition: a server may present a certificate of the bundle itself even though
/// it is marked as a CA. `openssl req -x509` makes such certificates, and Git and Go accept them.
#[derive(Debug)]
struct Verifier {
    roots: rustls_platform_verifier::Verifier,
    bundle: Vec<CertificateDer<'static>>,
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
                ) && self.bundle.contains(certificate) =>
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
