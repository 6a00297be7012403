//! Mutual TLS from files that may be replaced at any time.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use prometheus::IntGauge;
use rustls::crypto::ring;
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::TlsAcceptor;

/// The PEM files of the listener.
#[derive(Debug, Clone)]
pub struct TlsFiles {
    /// The serving certificate chain.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// The CAs that sign client certificates.
    pub client_ca: PathBuf,
}

/// A file that cannot be used. Never quotes the file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot use {} for the audit listener: {problem}", path.display())]
pub struct TlsError {
    path: PathBuf,
    problem: String,
}

/// The TLS configuration, with the file contents that it was built from.
pub struct Tls {
    files: TlsFiles,
    contents: Result<[Vec<u8>; 3], TlsError>,
    loaded: Loaded,
    http2: bool,
    expiry: Option<IntGauge>,
}

/// A usable set of files.
struct Loaded {
    config: ServerConfig,
    /// The expiry of the serving certificate, in seconds since 1970.
    expires: Option<i64>,
}

impl Tls {
    /// Loads the files.
    ///
    /// # Errors
    /// Returns the file that is missing or invalid.
    pub fn load(files: TlsFiles) -> Result<Self, TlsError> {
        let contents = files.read()?;
        Ok(Self {
            loaded: files.parse(&contents)?,
            contents: Ok(contents),
            files,
            http2: false,
            expiry: None,
        })
    }

    /// Sets whether HTTP/2 is offered.
    #[must_use]
    pub fn with_http2(mut self, http2: bool) -> Self {
        self.http2 = http2;
        self
    }

    /// Keeps the gauge at the expiry of the certificate that is served.
    #[must_use]
    pub fn reporting_expiry_to(mut self, gauge: IntGauge) -> Self {
        self.expiry = Some(gauge);
        self.report_expiry();
        self
    }

    fn report_expiry(&self) {
        if let (Some(gauge), Some(expires)) = (&self.expiry, self.loaded.expires) {
            gauge.set(expires);
        }
    }

    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        let mut config = self.loaded.config.clone();
        config
            .alpn_protocols
            .extend(self.http2.then(|| b"h2".to_vec()));
        config.alpn_protocols.push(b"http/1.1".to_vec());
        TlsAcceptor::from(Arc::new(config))
    }

    /// Picks up changed files. While they are unusable, as in the middle of a rotation, the previous ones stay in use.
    pub(crate) fn reload(&mut self) {
        let contents = self.files.read();
        if contents == self.contents {
            return;
        }
        let read = contents.as_ref().map_err(TlsError::clone);
        match read.and_then(|contents| self.files.parse(contents)) {
            Ok(loaded) => {
                self.loaded = loaded;
                self.report_expiry();
                tracing::info!("reloaded the certificates of the audit listener");
            }
            Err(error) => tracing::warn!(%error, "keeping the previous audit certificates"),
        }
        self.contents = contents;
    }
}

impl TlsFiles {
    fn read(&self) -> Result<[Vec<u8>; 3], TlsError> {
        let read = |path| std::fs::read(path).map_err(|error| invalid(path, error));
        Ok([
            read(&self.certificate)?,
            read(&self.key)?,
            read(&self.client_ca)?,
        ])
    }

    fn parse(&self, [chain, key, ca]: &[Vec<u8>; 3]) -> Result<Loaded, TlsError> {
        let provider = Arc::new(ring::default_provider());
        let chain = certificates(&self.certificate, chain)?;
        let leaf = chain
            .first()
            .and_then(|leaf| x509_parser::parse_x509_certificate(leaf).ok());
        let expires = leaf.map(|(_, leaf)| leaf.validity().not_after.timestamp());
        let key = PrivateKeyDer::from_pem_slice(key)
            .map_err(|_| invalid(&self.key, "it holds no PEM private key"))?;
        let mut roots = RootCertStore::empty();
        for certificate in certificates(&self.client_ca, ca)? {
            let added = roots.add(certificate);
            added.map_err(|error| invalid(&self.client_ca, error))?;
        }
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), provider.clone())
            .build()
            .map_err(|error| invalid(&self.client_ca, error))?;
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .and_then(|builder| {
                let builder = builder.with_client_cert_verifier(verifier);
                builder.with_single_cert(chain, key)
            })
            .map_err(|error| invalid(&self.certificate, error))?;
        Ok(Loaded { config, expires })
    }
}

/// Returns the common names and organizations in the subject of a client certificate.
pub(crate) fn subject_names(certificate: &CertificateDer<'_>) -> Vec<String> {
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

fn certificates(path: &Path, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let parsed: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let certificates = parsed.ok().filter(|all| !all.is_empty());
    certificates.ok_or_else(|| invalid(path, "it holds no PEM certificate"))
}

fn invalid(path: impl Into<PathBuf>, problem: impl ToString) -> TlsError {
    TlsError {
        path: path.into(),
        problem: problem.to_string(),
    }
}
