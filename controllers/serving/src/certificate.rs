//! The TLS configuration of a server, which is replaced when its certificate is renewed.

use std::io;
use std::pin::pin;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use futures::{Stream, StreamExt as _};
use rustls::crypto::CryptoProvider;
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{RootCertStore, ServerConfig};
use rustls_pki_types::CertificateDer;
use tokio_rustls::TlsAcceptor;

use crate::pem::{Bundle, TlsError};
use crate::verifiers::AnyClientCertificate;

/// The client certificates that a server accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientAuth {
    /// It asks for none.
    None,
    /// Any or none. The handshake proves only that the client has the key; the handler verifies the chain.
    Unverified,
    /// Only those that a CA in [`Bundle::client_ca`] has signed.
    Required,
}

/// The current serving certificate. New connections use the latest one installed; open connections keep theirs.
pub struct ServingCertificate {
    client_auth: ClientAuth,
    http2: bool,
    report_expiry: Box<dyn Fn(i64) + Send + Sync>,
    installed: ArcSwapOption<Installed>,
}

struct Installed {
    bundle: Bundle,
    key: Arc<CertifiedKey>,
    config: Arc<ServerConfig>,
}

impl ServingCertificate {
    /// Creates a holder without a certificate; handshakes fail until one is installed.
    pub fn new(client_auth: ClientAuth) -> Self {
        Self {
            client_auth,
            http2: false,
            report_expiry: Box::new(|_| {}),
            installed: ArcSwapOption::empty(),
        }
    }

    /// Sets whether HTTP/2 is offered.
    #[must_use]
    pub fn with_http2(mut self, http2: bool) -> Self {
        self.http2 = http2;
        self
    }

    /// Reports the expiry of each installed certificate, in seconds since 1970.
    #[must_use]
    pub fn reporting_expiry(mut self, report: impl Fn(i64) + Send + Sync + 'static) -> Self {
        self.report_expiry = Box::new(report);
        self
    }

    /// Installs a bundle.
    ///
    /// # Errors
    /// Returns the part that cannot be used. The previous bundle then stays in use.
    pub fn install(&self, bundle: Bundle) -> Result<(), TlsError> {
        let provider = Arc::new(tls_provider::provider());
        let chain = bundle.chain.certificates()?;
        let expiry = chain.first().and_then(expiry);
        let key = CertifiedKey::from_der(chain, bundle.key.private_key()?, &provider);
        let key = Arc::new(key.map_err(|error| bundle.chain.invalid(error))?);
        let verifier = self.client_verifier(&bundle, &provider)?;
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| bundle.chain.invalid(error))?
            .with_client_cert_verifier(verifier)
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&key))));
        let protocols = &mut config.alpn_protocols;
        protocols.extend(self.http2.then(|| b"h2".to_vec()));
        protocols.push(b"http/1.1".to_vec());
        self.installed.store(Some(Arc::new(Installed {
            bundle,
            key,
            config: Arc::new(config),
        })));
        expiry.into_iter().for_each(&self.report_expiry);
        Ok(())
    }

    /// Installs each bundle that differs from the one before. An unusable one, as in the middle of a rotation, is
    /// logged once and skipped.
    pub async fn reload(
        &self,
        server: &'static str,
        updates: impl Stream<Item = Result<Bundle, TlsError>>,
    ) {
        let mut last = self.installed.load_full().map(|it| Ok(it.bundle.clone()));
        let mut updates = pin!(updates);
        while let Some(update) = updates.next().await {
            if last.as_ref() == Some(&update) {
                continue;
            }
            last = Some(update.clone());
            match update.and_then(|bundle| self.install(bundle)) {
                Ok(()) => tracing::info!(server, "loaded the serving certificate"),
                Err(error) => tracing::warn!(server, %error, "keeping the previous certificate"),
            }
        }
    }

    /// Returns whether a certificate is installed.
    pub fn is_installed(&self) -> bool {
        self.installed.load().is_some()
    }

    /// Returns whether a client presented this very certificate, as the other replicas do.
    pub fn is_presented_in(&self, chain: &[CertificateDer<'_>]) -> bool {
        self.key().is_ok_and(|own| {
            chain
                .first()
                .is_some_and(|leaf| own.cert.first() == Some(leaf))
        })
    }

    pub(crate) fn key(&self) -> io::Result<Arc<CertifiedKey>> {
        Ok(Arc::clone(&self.current()?.key))
    }

    pub(crate) fn acceptor(&self) -> io::Result<TlsAcceptor> {
        Ok(TlsAcceptor::from(Arc::clone(&self.current()?.config)))
    }

    fn current(&self) -> io::Result<Arc<Installed>> {
        let installed = self.installed.load_full();
        installed.ok_or_else(|| io::Error::other("no serving certificate is loaded"))
    }

    fn client_verifier(
        &self,
        bundle: &Bundle,
        provider: &Arc<CryptoProvider>,
    ) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
        let algorithms = provider.signature_verification_algorithms;
        let ca = match (self.client_auth, &bundle.client_ca) {
            (ClientAuth::None, _) => return Ok(WebPkiClientVerifier::no_client_auth()),
            (ClientAuth::Unverified, _) => return Ok(Arc::new(AnyClientCertificate(algorithms))),
            (ClientAuth::Required, None) => {
                return Err(bundle.chain.invalid("no client CA is set"));
            }
            (ClientAuth::Required, Some(ca)) => ca,
        };
        let mut roots = RootCertStore::empty();
        for certificate in ca.certificates()? {
            roots.add(certificate).map_err(|error| ca.invalid(error))?;
        }
        WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::clone(provider))
            .build()
            .map_err(|error| ca.invalid(error))
    }
}

fn expiry(certificate: &CertificateDer<'_>) -> Option<i64> {
    let (_, certificate) = x509_parser::parse_x509_certificate(certificate).ok()?;
    Some(certificate.validity().not_after.timestamp())
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    /// Returns a certificate that expires on the first of January, and its key.
    fn issue(year: i32) -> (rcgen::Certificate, String) {
        let key = rcgen::KeyPair::generate().unwrap();
        let mut parameters = rcgen::CertificateParams::default();
        parameters.not_after = rcgen::date_time_ymd(year, 1, 1);
        (parameters.self_signed(&key).unwrap(), key.serialize_pem())
    }

    #[tokio::test]
    async fn a_reload_installs_changed_files_and_skips_an_incomplete_rotation() {
        let [(old, old_key), (new, new_key)] = [2030, 2040].map(issue);
        let (sender, expiries) = mpsc::channel();
        let certificate = ServingCertificate::new(ClientAuth::None)
            .reporting_expiry(move |expiry| sender.send(expiry).unwrap());
        let reload = async |updates: &[(&rcgen::Certificate, &str)]| {
            let bundles = updates
                .iter()
                .map(|(it, key)| Ok(Bundle::new(&it.pem(), key)));
            certificate
                .reload("test", futures::stream::iter(bundles))
                .await;
        };
        reload(&[
            (&old, &old_key),
            (&old, &old_key),
            (&new, &old_key),
            (&new, ""),
        ])
        .await;
        assert!(certificate.is_presented_in(&[old.der().clone()]));
        reload(&[(&old, &old_key), (&new, &new_key)]).await;
        assert!(certificate.is_presented_in(&[new.der().clone()]));
        assert!(!certificate.is_presented_in(&[old.der().clone(), new.der().clone()]));
        assert!(!certificate.is_presented_in(&[]));
        let expiries: Vec<_> = expiries.try_iter().collect();
        assert_eq!(expiries, [1_893_456_000, 2_208_988_800]);
    }

    #[test]
    fn a_server_that_requires_client_certificates_does_not_start_without_a_ca() {
        let (own, key) = issue(2030);
        let certificate = ServingCertificate::new(ClientAuth::Required);
        assert!(certificate.install(Bundle::new(&own.pem(), &key)).is_err());
        assert!(!certificate.is_installed());
    }
}
