//! Certificates and keys in PEM, and the files that they are read from.

use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::Stream;
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use zeroize::Zeroizing;

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// A certificate or key that cannot be used. Never quotes its content.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot use {origin}: {problem}")]
pub struct TlsError {
    origin: String,
    problem: String,
}

/// PEM data and its origin. It cannot be printed.
#[derive(Clone, PartialEq, Eq)]
pub struct Pem {
    origin: String,
    contents: Zeroizing<Vec<u8>>,
}

/// The certificates and the key of a server.
#[derive(Clone, PartialEq, Eq)]
pub struct Bundle {
    /// The serving certificate chain.
    pub chain: Pem,
    /// Its private key.
    pub key: Pem,
    /// The CAs that sign client certificates, for [`crate::ClientAuth::Required`].
    pub client_ca: Option<Pem>,
}

/// The files of a [`Bundle`], which may be replaced at any time.
#[derive(Debug, Clone)]
pub struct TlsFiles {
    /// The serving certificate chain.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
    /// The CAs that sign client certificates.
    pub client_ca: Option<PathBuf>,
}

impl Pem {
    fn new(origin: impl ToString, contents: impl Into<Vec<u8>>) -> Self {
        Self {
            origin: origin.to_string(),
            contents: Zeroizing::new(contents.into()),
        }
    }

    fn read(path: &Path) -> Result<Self, TlsError> {
        let contents = std::fs::read(path).map_err(|error| TlsError {
            origin: path.display().to_string(),
            problem: error.to_string(),
        })?;
        Ok(Self::new(path.display(), contents))
    }

    pub(crate) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let parsed: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&self.contents).collect();
        let certificates = parsed.ok().filter(|all| !all.is_empty());
        certificates.ok_or_else(|| self.invalid("it contains no PEM certificate"))
    }

    pub(crate) fn private_key(&self) -> Result<PrivateKeyDer<'static>, TlsError> {
        // The parser's error could quote the key.
        PrivateKeyDer::from_pem_slice(&self.contents)
            .map_err(|_| self.invalid("it contains no PEM private key"))
    }

    pub(crate) fn invalid(&self, problem: impl ToString) -> TlsError {
        TlsError {
            origin: self.origin.clone(),
            problem: problem.to_string(),
        }
    }
}

impl Bundle {
    /// Creates a bundle without client CAs.
    pub fn new(chain: &str, key: &str) -> Self {
        Self {
            chain: Pem::new("the serving certificate", chain),
            key: Pem::new("the serving key", key),
            client_ca: None,
        }
    }
}

impl TlsFiles {
    /// Reads the files.
    ///
    /// # Errors
    /// Returns the file that cannot be read.
    pub fn read(&self) -> Result<Bundle, TlsError> {
        Ok(Bundle {
            chain: Pem::read(&self.certificate)?,
            key: Pem::read(&self.key)?,
            client_ca: self.client_ca.as_deref().map(Pem::read).transpose()?,
        })
    }

    /// Reads the files every two seconds.
    pub fn poll(self) -> impl Stream<Item = Result<Bundle, TlsError>> {
        futures::stream::unfold(self, |files| async {
            tokio::time::sleep(POLL_INTERVAL).await;
            Some((files.read(), files))
        })
    }
}
