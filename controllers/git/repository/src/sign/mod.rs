//! Commit signatures: SSHSIG with namespace `git` and SHA-512, as `ssh-keygen -Y sign` makes them.
//!
//! A [`SigningKey`] makes a test signature when it is loaded, so a bad key fails early. Signatures are
//! deterministic: ed25519 by definition, ECDSA through RFC 6979, and RSA through PKCS#1 v1.5 padding.

#[cfg(test)]
mod tests;

use std::fmt;

use model::Secret;
use rand::CryptoRng;
use russh::keys::ssh_key::{HashAlg, LineEnding, SshSig};
use russh::keys::{Algorithm, PrivateKey, PublicKey};

use crate::private_key::{self, KeyProblem};

/// The SSHSIG namespace that Git requires.
const NAMESPACE: &str = "git";
/// The content of the test signature.
const TRIAL: &[u8] = b"trial";

/// A private key that signs commits. The key is wiped from memory when it is dropped, and never shown.
pub struct SigningKey {
    key: PrivateKey,
}

/// A generated private key, with its serialized form.
#[derive(Debug)]
pub struct NewSigningKey {
    pub key: SigningKey,
    /// The key as OpenSSH writes it, encrypted if a passphrase was given.
    pub pem: Secret<String>,
}

/// Why a private key cannot be used. The texts show nothing of the key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SigningKeyError {
    /// The text is no private key.
    #[error(
        "it is not a private key in PEM form (OpenSSH, PKCS#1 or PKCS#8), or is cut short; \
         make one with ssh-keygen -t ed25519"
    )]
    Unreadable,
    /// The key is encrypted and no passphrase was given.
    #[error(
        "it is encrypted and there is no passphrase; add the passphrase, or give a key without one"
    )]
    NeedsPassphrase,
    /// The passphrase is wrong, or the key is damaged.
    #[error("the passphrase does not decrypt it")]
    WrongPassphrase,
    /// The key derivation exceeds the cost limits.
    #[error("it takes too many rounds to decrypt; re-encrypt it with ssh-keygen -p -a 100")]
    TooSlow,
    /// The encryption scheme is not supported.
    #[error("it uses a legacy encryption that is not supported; rewrite it with ssh-keygen -p")]
    OldEncryption,
    /// The key type is not supported.
    #[error("keys of type {kind} are not supported; use an ed25519, ECDSA or RSA key")]
    Unsupported {
        /// The key type.
        kind: String,
    },
    /// The test signature does not verify.
    #[error("its signatures cannot be verified with its own public key; generate a new key")]
    DoesNotVerify,
}

impl From<KeyProblem> for SigningKeyError {
    fn from(problem: KeyProblem) -> Self {
        match problem {
            KeyProblem::Unreadable => Self::Unreadable,
            KeyProblem::NeedsPassphrase => Self::NeedsPassphrase,
            KeyProblem::WrongPassphrase => Self::WrongPassphrase,
            KeyProblem::TooSlow => Self::TooSlow,
            KeyProblem::OldEncryption => Self::OldEncryption,
        }
    }
}

/// A commit could not be signed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the signing key did not produce a valid signature; set another key in spec.commit.signing"
)]
pub struct SigningFailed;

impl SigningKey {
    /// Parses a private key and makes a test signature. The passphrase of an unencrypted key is ignored.
    ///
    /// # Errors
    /// Returns why the key is unusable.
    pub fn read(
        text: &Secret<String>,
        passphrase: Option<&Secret<String>>,
    ) -> Result<Self, SigningKeyError> {
        let passphrase = passphrase.map(|one| one.expose().as_str());
        Self::tried(private_key::read(text.expose(), passphrase)?)
    }

    /// Generates an ed25519 key, encrypted if a passphrase is given.
    ///
    /// # Errors
    /// Fails if the key cannot be serialized, which is not expected.
    pub fn generate<R: CryptoRng>(
        random: &mut R,
        passphrase: Option<&Secret<String>>,
    ) -> Result<NewSigningKey, SigningKeyError> {
        let unreadable = |_| SigningKeyError::Unreadable;
        let key = PrivateKey::random(random, Algorithm::Ed25519).map_err(unreadable)?;
        let kept = match passphrase {
            None => key.to_openssh(LineEnding::LF),
            Some(passphrase) => key
                .encrypt(random, passphrase.expose())
                .and_then(|encrypted| encrypted.to_openssh(LineEnding::LF)),
        };
        let pem = Secret::new(kept.map_err(unreadable)?.to_string());
        Ok(NewSigningKey {
            key: Self::tried(key)?,
            pem,
        })
    }

    fn tried(mut key: PrivateKey) -> Result<Self, SigningKeyError> {
        let kind = key.algorithm();
        if !matches!(
            kind,
            Algorithm::Ed25519 | Algorithm::Ecdsa { .. } | Algorithm::Rsa { .. }
        ) {
            return Err(SigningKeyError::Unsupported {
                kind: kind.to_string(),
            });
        }
        // The comment often contains an email address, and the public key is published.
        key.set_comment("");
        let key = Self { key };
        match key.sign(TRIAL) {
            Ok(_) => Ok(key),
            Err(SigningFailed) => Err(SigningKeyError::DoesNotVerify),
        }
    }

    /// Returns the public key as a line of an `authorized_keys` file, without a comment.
    pub fn public_key(&self) -> String {
        let line = self.key.public_key().to_openssh();
        line.expect("because a key that was read can be written")
            .trim_end()
            .to_owned()
    }

    /// Signs the bytes and verifies the signature.
    ///
    /// # Errors
    /// Fails if signing or verification fails.
    pub fn sign(&self, bytes: &[u8]) -> Result<String, SigningFailed> {
        let signature = self
            .key
            .sign(NAMESPACE, HashAlg::Sha512, bytes)
            .map_err(|_| SigningFailed)?;
        verify(self.key.public_key(), bytes, &signature)?;
        let text = signature
            .to_pem(LineEnding::LF)
            .map_err(|_| SigningFailed)?;
        Ok(text.trim_end().to_owned())
    }
}

fn verify(public: &PublicKey, bytes: &[u8], signature: &SshSig) -> Result<(), SigningFailed> {
    public
        .verify(NAMESPACE, bytes, signature)
        .map_err(|_| SigningFailed)
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SigningKey")
            .field(&self.public_key())
            .finish()
    }
}
