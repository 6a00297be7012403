//! The TLS settings of a Secret: certificate authorities in addition to the system's, and a client certificate.

use std::sync::Arc;

use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;

use super::dialect::first_present;
use super::{ClientCertificate, CredentialError, SecretData};

/// The key that Kubernetes and Flux use, then Flux's older one.
const CA_KEYS: [&str; 2] = ["ca.crt", "caFile"];

/// The certificate authorities trusted for a Git host, and the certificate presented to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TlsTrust {
    /// The authorities of the system.
    System,
    /// The system's authorities, and those from a Secret.
    SystemAnd(CaBundle),
    /// Either of these, with a client certificate.
    Mutual(Option<CaBundle>, ClientCertificate),
}

/// Certificate authorities from a Secret, at least one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CaBundle(Arc<[CertificateDer<'static>]>);

impl TlsTrust {
    /// Reads the certificate authorities and the client certificate from a Secret.
    ///
    /// # Errors
    /// Names the key whose value is missing or unusable.
    pub fn from_secret_data(data: &SecretData) -> Result<Self, CredentialError> {
        let bundle = first_present(data, &CA_KEYS)
            .map(|key| {
                CaBundle::from_pem(&data[key]).ok_or(CredentialError::BadCertificate { key })
            })
            .transpose()?;
        Ok(Self::new(bundle, ClientCertificate::read(data)?))
    }

    /// Takes the authorities and the client certificate from `fallback`, each if there is none.
    #[must_use]
    pub fn or(&self, fallback: &Self) -> Self {
        let bundle = self.bundle().or(fallback.bundle());
        let certificate = self.client_certificate().or(fallback.client_certificate());
        Self::new(bundle.cloned(), certificate.cloned())
    }

    pub(crate) fn bundle(&self) -> Option<&CaBundle> {
        match self {
            Self::System => None,
            Self::SystemAnd(bundle) => Some(bundle),
            Self::Mutual(bundle, _) => bundle.as_ref(),
        }
    }

    pub(crate) fn client_certificate(&self) -> Option<&ClientCertificate> {
        match self {
            Self::System | Self::SystemAnd(_) => None,
            Self::Mutual(_, certificate) => Some(certificate),
        }
    }

    fn new(bundle: Option<CaBundle>, certificate: Option<ClientCertificate>) -> Self {
        match certificate {
            Some(certificate) => Self::Mutual(bundle, certificate),
            None => bundle.map_or(Self::System, Self::SystemAnd),
        }
    }
}

impl CaBundle {
    /// Parses PEM text; `None` when it holds no certificate or a broken one.
    pub fn from_pem(pem: &[u8]) -> Option<Self> {
        let certificates: Vec<_> = CertificateDer::pem_slice_iter(pem)
            .collect::<Result<_, _>>()
            .ok()?;
        let readable = |certificate: &CertificateDer<'static>| {
            rustls::RootCertStore::empty()
                .add(certificate.clone())
                .is_ok()
        };
        if certificates.is_empty() || !certificates.iter().all(readable) {
            return None;
        }
        Some(Self(certificates.into()))
    }

    pub(crate) fn certificates(&self) -> &[CertificateDer<'static>] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_without_a_certificate_is_refused_by_name() {
        let data = |key: &str, value: &str| {
            SecretData::from([(key.to_owned(), value.as_bytes().to_vec())])
        };
        let broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        for key in CA_KEYS {
            for value in ["hello", broken] {
                assert_eq!(
                    TlsTrust::from_secret_data(&data(key, value)),
                    Err(CredentialError::BadCertificate { key })
                );
            }
            assert_eq!(
                TlsTrust::from_secret_data(&data(key, "")),
                Ok(TlsTrust::System)
            );
        }
    }
}
