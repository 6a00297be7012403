//! Encrypts the journal records that may have secrets.
//!
//! The key is derived from the fingerprint key, so only one Secret is needed. Each record is bound to a context
//! given by the caller and cannot be decrypted in another.

use std::fmt;

use aes_gcm::Aes256Gcm;
use aes_gcm::aead::{Aead, KeyInit, Nonce, Payload};
use hmac::{Hmac, Mac as _};
use model::keep_live::DigestKey;
use sha2::Sha256;
use zeroize::Zeroizing;

use crate::fingerprint::FingerprintKey;
use crate::random::{RandomSource, draw};

/// What the key is derived over.
const PURPOSE: &[u8] = b"gitops-reverser journal key";
const DIGESTS: &[u8] = b"gitops-reverser ledger digests";
const NONCE_BYTES: usize = 12;

/// The key of the records. Never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct JournalKey(Zeroizing<[u8; 32]>);

impl JournalKey {
    /// Derives the key.
    pub fn derive(from: &FingerprintKey) -> Self {
        Self(from.derived(PURPOSE))
    }

    /// Derives the key of the digests in the records of edits.
    #[expect(clippy::missing_panics_doc, reason = "no length is rejected")]
    pub fn digest_key(&self) -> DigestKey {
        let mac = <Hmac<Sha256> as hmac::KeyInit>::new_from_slice(&*self.0)
            .expect("because HMAC takes a key of any length");
        DigestKey::new(&mac.chain_update(DIGESTS).finalize().into_bytes().into())
    }

    /// Encrypts a record and binds it to `place`.
    pub fn encrypt(&self, record: &[u8], place: &[u8], random: &mut dyn RandomSource) -> Vec<u8> {
        let nonce: [u8; NONCE_BYTES] = draw(random);
        let payload = Payload {
            msg: record,
            aad: place,
        };
        let encrypted = self
            .cipher()
            .encrypt(&Nonce::<Aes256Gcm>::from(nonce), payload)
            .expect("because no record reaches the 64 GiB that AES-GCM can take");
        [nonce.as_slice(), &encrypted].concat()
    }

    /// Decrypts a record. Returns `None` if it is damaged or belongs to another key or `place`.
    pub fn open(&self, encrypted: &[u8], place: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let (nonce, ciphertext) = encrypted.split_first_chunk::<NONCE_BYTES>()?;
        let payload = Payload {
            msg: ciphertext,
            aad: place,
        };
        let opened = self
            .cipher()
            .decrypt(&Nonce::<Aes256Gcm>::from(*nonce), payload);
        opened.ok().map(Zeroizing::new)
    }

    fn cipher(&self) -> Aes256Gcm {
        Aes256Gcm::new((&*self.0).into())
    }
}

impl fmt::Debug for JournalKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JournalKey(***)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::tests::counting;

    fn key(byte: u8) -> JournalKey {
        JournalKey::derive(&FingerprintKey::new(&[byte; FingerprintKey::BYTES]).unwrap())
    }

    #[test]
    fn a_record_decrypts_only_with_its_key_and_associated_data() {
        let mut random = counting();
        let encrypted = key(1).encrypt(b"the password", b"7", &mut random);
        assert!(!encrypted.windows(8).any(|part| part == b"password"));
        assert_eq!(&**key(1).open(&encrypted, b"7").unwrap(), b"the password");
        assert_eq!(key(1).open(&encrypted, b"8"), None);
        assert_eq!(key(2).open(&encrypted, b"7"), None);
        assert_eq!(key(1).open(&encrypted[..11], b"7"), None);
        for at in 0..encrypted.len() {
            let mut damaged = encrypted.clone();
            damaged[at] ^= 1;
            assert_eq!(key(1).open(&damaged, b"7"), None, "byte {at}");
        }
        assert_ne!(
            key(1).encrypt(b"the password", b"7", &mut random),
            encrypted
        );
        assert_eq!(format!("{:?}", key(1)), "JournalKey(***)");
    }
}
