//! Chooses the cryptography of every TLS connection.

use rustls::crypto::CryptoProvider;

/// Returns the provider for a configuration that is built here.
#[must_use]
#[expect(
    deprecated,
    reason = "`ring` has no post-quantum key exchange, but SSH and certificates use it too, and it is the only C library"
)]
pub fn provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// Makes [`provider`] that of the libraries which build their own configuration. Later calls change nothing.
pub fn install() {
    let _already_installed = provider().install_default();
}
