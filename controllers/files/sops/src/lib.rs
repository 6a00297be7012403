//! Reads and writes SOPS files. Only keys other than age need the `sops` program, which the caller runs.
//!
//! Only this crate can create [`EncryptedBytes`]. It is pure: time and randomness are arguments. The caller's
//! [`Layout`] formats the YAML and sees only encrypted values; the result is verified here.
//!
//! Start with [`document`] (parse and decrypt) and [`encrypt`] (create and update). They use:
//!
//! - `encryption`, `rule`, `metadata` and `ciphertext` for the SOPS format;
//! - [`age_keys`] and [`sops_config`] for recipients, `keys` and [`key_service`] for the other key types;
//! - [`fingerprint`] to detect changes without a private key;
//! - `reader`, `tree`, `scalar` and `timestamp` to read YAML as sops does.
//!
//! `journal_key` encrypts journal records.

pub mod age_keys;
mod ciphertext;
mod comments;
pub mod document;
pub mod encrypt;
mod encrypted_bytes;
mod encryption;
pub mod fingerprint;
mod journal_key;
pub mod key_service;
mod keys;
mod layout;
mod metadata;
mod plaintext;
mod random;
mod reader;
mod rule;
mod scalar;
pub mod sops_config;
mod timestamp;
mod tree;

pub use age_keys::{Identities, InvalidIdentity, InvalidRecipient, NewIdentity, Recipient};
pub use document::{EncryptedDocument, OpenDocument, OpenError, ReadError};
pub use encrypt::{EncryptError, Encryptor};
pub use encrypted_bytes::EncryptedBytes;
pub use fingerprint::{FingerprintKey, FingerprintMatch};
pub use journal_key::JournalKey;
pub use keys::{is_age_name, key_names};
pub use layout::Layout;
pub use metadata::MetadataError;
pub use plaintext::Plaintext;
pub use random::RandomSource;
pub use reader::SyntaxError;
pub use rule::RuleError;
pub use sops_config::{ConfigError, Creation, SopsConfig};
