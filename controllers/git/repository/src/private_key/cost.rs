//! Limits the key derivation cost of encrypted private keys, so that a crafted key cannot block the operator.

use pkcs8::EncryptedPrivateKeyInfoRef;
use pkcs8::pkcs5::EncryptionScheme;
use pkcs8::pkcs5::pbes2::Kdf as Pbes2Kdf;
use russh::keys::PrivateKey;
use russh::keys::ssh_key::Kdf;

/// The maximum bcrypt rounds. `ssh-keygen` uses 24 by default, and each takes a few milliseconds.
const MAX_ROUNDS: u32 = 1024;
/// The maximum PBKDF2 iterations, a few seconds of work. OpenSSL uses 2,048, and 600,000 are recommended.
const MAX_ITERATIONS: u32 = 5_000_000;
/// The most memory that scrypt may take, in bytes; OpenSSL takes 16 MiB.
const MAX_MEMORY: u64 = 256 << 20;
/// The maximum scrypt parallelization parameter.
const MAX_PASSES: u16 = 16;

/// Returns whether decrypting the key would exceed the limits.
pub(super) fn is_too_slow(key: &PrivateKey) -> bool {
    matches!(key.kdf(), Kdf::Bcrypt { rounds, .. } if *rounds > MAX_ROUNDS)
}

/// The same check for an encrypted PKCS#8 key; `None` if the bytes are not one.
pub(super) fn is_too_slow_pkcs8(der: &[u8]) -> Option<bool> {
    let info = EncryptedPrivateKeyInfoRef::try_from(der).ok()?;
    let EncryptionScheme::Pbes2(parameters) = &info.encryption_algorithm else {
        // The older schemes have at most 2^16 rounds of one hash.
        return Some(false);
    };
    Some(match &parameters.kdf {
        Pbes2Kdf::Pbkdf2(pbkdf2) => pbkdf2.iteration_count > MAX_ITERATIONS,
        Pbes2Kdf::Scrypt(scrypt) => {
            let blocks = scrypt
                .cost_parameter
                .saturating_mul(scrypt.block_size.into());
            blocks.saturating_mul(128) > MAX_MEMORY || scrypt.parallelization > MAX_PASSES
        }
        // Unknown derivation functions are rejected.
        _ => true,
    })
}
