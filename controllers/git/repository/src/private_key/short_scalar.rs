//! Reads the OpenSSH P-256 keys that `ssh-key` rejects.
//!
//! OpenSSH stores the private scalar without leading zeros, so in one key of 512 it has fewer than the 32 bytes that
//! the library requires.

use russh::keys::PrivateKey;
use russh::keys::ssh_key::encoding::Decode;
use russh::keys::ssh_key::private::KeypairData;
use zeroize::Zeroizing;

/// The start of an encoded key: algorithm, curve and the length of the point.
const PREFIX: &[u8] = b"\0\0\0\x13ecdsa-sha2-nistp256\0\0\0\x08nistp256\0\0\0\x41";
const POINT_BYTES: usize = 65;
const SCALAR_BYTES: u8 = 32;

/// Reads such a key from an unencrypted file or a decrypted private section.
pub(super) fn read(bytes: &[u8]) -> Option<PrivateKey> {
    let start = bytes.windows(PREFIX.len()).rposition(|it| it == PREFIX)?;
    let (public, rest) = bytes[start..].split_at_checked(PREFIX.len() + POINT_BYTES)?;
    let [0, 0, 0, length @ 1..SCALAR_BYTES, rest @ ..] = rest else {
        return None;
    };
    let zeros = vec![0; usize::from(SCALAR_BYTES - length)];
    let scalar = rest.get(..usize::from(*length))?;
    let padded = Zeroizing::new([public, &[0, 0, 0, SCALAR_BYTES], &zeros, scalar].concat());
    PrivateKey::new(KeypairData::decode(&mut &padded[..]).ok()?, "").ok()
}

/// Decrypts such a key. `file` is its encoded form, which ends with the authentication tag if there is one.
pub(super) fn decrypt(key: &PrivateKey, file: &[u8], passphrase: &str) -> Option<PrivateKey> {
    key.public_key().key_data().ecdsa()?;
    let cipher = key.cipher();
    let (secret, iv) = key.kdf().derive_key_and_iv(cipher, passphrase).ok()?;
    let tag = file.last_chunk::<16>().filter(|_| cipher.has_tag());
    let mut section = Zeroizing::new(key.key_data().encrypted()?.to_vec());
    cipher
        .decrypt(&secret, &iv, &mut section, tag.map(|tag| (*tag).into()))
        .ok()?;
    read(&section)
}
