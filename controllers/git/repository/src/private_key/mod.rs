//! Parses PEM private keys in OpenSSH, PKCS#1, SEC1 or PKCS#8 format, encrypted or not.
//!
//! `block` extracts the key, and `cost` limits the work of decrypting it.

mod block;
mod cost;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use russh::keys::{PrivateKey, decode_secret_key};
use rustls::sign::SigningKey;
use rustls_pki_types::PrivateKeyDer;

use block::Block;
use cost::{is_too_slow, is_too_slow_pkcs8};

/// The form that `ssh-keygen` writes.
const OPENSSH: &str = "OPENSSH PRIVATE KEY";
/// The PKCS#8 labels, plain and encrypted.
const PKCS8: [&str; 2] = ["PRIVATE KEY", "ENCRYPTED PRIVATE KEY"];
/// The one encryption of PKCS#1 that is understood.
const KNOWN_ENCRYPTION: &str = "AES-128-CBC,";

/// Why a private key cannot be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyProblem {
    /// The key is missing or malformed.
    Unreadable,
    /// The key is encrypted and no passphrase was given.
    NeedsPassphrase,
    /// The passphrase is wrong.
    WrongPassphrase,
    /// The key derivation exceeds the cost limits.
    TooSlow,
    /// The encryption scheme is not supported.
    OldEncryption,
}

/// Parses a private key and decrypts it if needed. The passphrase of an unencrypted key is ignored.
pub(crate) fn read(text: &str, passphrase: Option<&str>) -> Result<PrivateKey, KeyProblem> {
    let passphrase = passphrase.filter(|one| !one.is_empty());
    let block = Block::of(text).ok_or(KeyProblem::Unreadable)?;
    let bytes = block.bytes().ok_or(KeyProblem::Unreadable)?;
    if block.label == OPENSSH {
        let key = PrivateKey::from_bytes(&bytes).map_err(|error| match error {
            // The library rejects more rounds than OpenSSH allows while it decodes the key.
            russh::keys::ssh_key::Error::Crypto if has_bcrypt(&bytes) => KeyProblem::TooSlow,
            _ => KeyProblem::Unreadable,
        })?;
        return open(key, passphrase);
    }
    let is_pkcs8 = PKCS8.contains(&block.label);
    let slow = is_too_slow_pkcs8(&bytes).filter(|_| is_pkcs8);
    let encryption = block.header("DEK-Info:");
    let is_encrypted = slow.is_some() || encryption.is_some();
    match (is_encrypted, passphrase) {
        // Labelled as encrypted, but without a recognizable scheme.
        (false, _) if block.label == PKCS8[1] => return Err(KeyProblem::Unreadable),
        (true, None) => return Err(KeyProblem::NeedsPassphrase),
        (true, Some(_)) if slow == Some(true) => return Err(KeyProblem::TooSlow),
        (true, Some(_)) if encryption.is_some_and(|it| !it.starts_with(KNOWN_ENCRYPTION)) => {
            return Err(KeyProblem::OldEncryption);
        }
        _ => {}
    }
    // The decoder would report an unneeded passphrase as wrong.
    let passphrase = passphrase.filter(|_| is_encrypted);
    decode_secret_key(&block.text(), passphrase).map_err(|_| match is_encrypted {
        true => KeyProblem::WrongPassphrase,
        false => KeyProblem::Unreadable,
    })
}

/// Parses an unencrypted PKCS#1, SEC1 or PKCS#8 key, for TLS or a JWT.
pub(crate) fn read_unencrypted(pem: &[u8]) -> Option<Arc<dyn SigningKey>> {
    let bytes = Block::of(std::str::from_utf8(pem).ok()?)?.bytes()?;
    let key = PrivateKeyDer::try_from(bytes.as_slice()).ok()?;
    rustls::crypto::ring::sign::any_supported_type(&key).ok()
}

fn has_bcrypt(key: &[u8]) -> bool {
    const KDF_NAME: &[u8] = b"\0\0\0\x06bcrypt";
    key.windows(KDF_NAME.len()).any(|part| part == KDF_NAME)
}

fn open(key: PrivateKey, passphrase: Option<&str>) -> Result<PrivateKey, KeyProblem> {
    match passphrase {
        _ if !key.is_encrypted() => Ok(key),
        None => Err(KeyProblem::NeedsPassphrase),
        Some(_) if is_too_slow(&key) => Err(KeyProblem::TooSlow),
        Some(passphrase) => key
            .decrypt(passphrase)
            .map_err(|_| KeyProblem::WrongPassphrase),
    }
}
