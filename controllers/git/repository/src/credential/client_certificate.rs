//! The certificate for mutual TLS.

use std::sync::Arc;

use rustls::sign::CertifiedKey;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;

use super::{CredentialError, SecretData};
use crate::private_key;

/// The keys of certificate and private key: the Kubernetes type, Flux's older names and Argo CD's.
const PAIRS: [(&str, &str); 3] = [
    ("tls.crt", "tls.key"),
    ("certFile", "keyFile"),
    ("tlsClientCertData", "tlsClientCertKey"),
];

/// A certificate chain with its private key, which is never printed.
#[derive(Debug, Clone)]
pub struct ClientCertificate(Arc<CertifiedKey>);

impl PartialEq for ClientCertificate {
    fn eq(&self, other: &Self) -> bool {
        self.0.cert == other.0.cert
    }
}

impl Eq for ClientCertificate {}

impl ClientCertificate {
    /// Reads the first pair of which the Secret has a part.
    pub(super) fn read(data: &SecretData) -> Result<Option<Self>, CredentialError> {
        let value = |key: &str| data.get(key).map(Vec::as_slice).filter(|it| !it.is_empty());
        for (certificate, key) in PAIRS {
            let (found, missing) = match (value(certificate), value(key)) {
                (None, None) => continue,
                (Some(_), None) => (certificate, key),
                (None, Some(_)) => (key, certificate),
                (Some(chain), Some(pem)) => {
                    return Self::parse((certificate, chain), (key, pem)).map(Some);
                }
            };
            return Err(CredentialError::Incomplete { found, missing });
        }
        Ok(None)
    }

    fn parse(
        (certificate, chain): (&'static str, &[u8]),
        (key, pem): (&'static str, &[u8]),
    ) -> Result<Self, CredentialError> {
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain).collect();
        let chain = chain.unwrap_or_default();
        // The check in rustls is not used, because it cannot parse X.509 version 1.
        let (_, leaf) = chain
            .first()
            .and_then(|leaf| x509_parser::parse_x509_certificate(leaf).ok())
            .ok_or(CredentialError::BadCertificate { key: certificate })?;
        let invalid = |expected| CredentialError::Invalid { key, expected };
        let private = private_key::read_unencrypted(pem).ok_or(invalid(
            "an unencrypted PEM private key: RSA of 2048 to 4096 bits, ECDSA P-256 or P-384, or Ed25519",
        ))?;
        if (private.public_key()).is_some_and(|public| public.as_ref() != leaf.public_key().raw) {
            return Err(invalid("the private key of the client certificate"));
        }
        Ok(Self(Arc::new(CertifiedKey::new(chain, private))))
    }

    pub(crate) fn certified_key(&self) -> Arc<CertifiedKey> {
        Arc::clone(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use testkit::pki::Authority;

    use super::*;

    #[test]
    fn each_pair_is_read_and_a_broken_one_is_refused_by_name() {
        let authority = Authority::new("clients").unwrap();
        let ours = authority.issue_client("ours", None).unwrap();
        for (certificate, key) in PAIRS {
            let read = |chain: &str, pem: &str| {
                let pairs = [(certificate, chain), (key, pem)];
                let data = pairs.map(|(name, value)| (name.to_owned(), Vec::from(value)));
                ClientCertificate::read(&SecretData::from(data))
            };
            assert_eq!(read("", ""), Ok(None));
            assert!(read(&ours.certificate, &ours.key).unwrap().is_some());
            for (result, expected) in [
                (read(&ours.certificate, ""), format!("but no {key}")),
                (read("", &ours.key), format!("but no {certificate}")),
                (read("x", &ours.key), format!("{certificate} contains no")),
                (
                    read(&ours.certificate, "x"),
                    format!("{key} must be an unencrypted"),
                ),
                (
                    read(&ours.certificate, &authority.key()),
                    format!("{key} must be the private key of"),
                ),
            ] {
                let message = result.unwrap_err().to_string();
                assert!(message.contains(&expected), "{message}");
            }
        }
    }
}
