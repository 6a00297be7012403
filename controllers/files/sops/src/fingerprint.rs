//! Detects without a private key whether an encrypted document is up to date.
//!
//! An extra key in the `sops` block stores a salt and an HMAC-SHA256 over the object's identity, its canonical
//! plaintext and the ciphertext. Without the HMAC key it reveals nothing, not even that two documents are equal.
//!
//! Covering the ciphertext ensures that a merge of two versions matches neither. A plain hash of the ciphertext
//! distinguishes such a merge from a changed object, and a tag of the key does the same for a lost key.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use model::ResourceId;
use model::keep_live::DigestKey;
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use std::fmt;
use zeroize::Zeroizing;

use crate::random::{RandomSource, draw};

type HmacSha256 = Hmac<Sha256>;

const PREFIX: &str = "HMAC_SHA256,salt:";
const DIGEST: &str = ",digest:";
const KEY: &str = ",key:";
const ENCRYPTED: &str = ",sealed:";
/// The input from which a key's tag is derived.
const TAGGED: &[u8] = b"gitops-reverser fingerprint key";
/// The input from which the key of the protections is derived.
const PROTECTIONS: &[u8] = b"gitops-reverser protections key";

/// The key of the fingerprints, kept in a Secret of the operator's namespace. Never printed.
#[derive(Clone)]
pub struct FingerprintKey(Zeroizing<[u8; 32]>);

impl FingerprintKey {
    /// The number of random bytes that make a key.
    pub const BYTES: usize = 32;

    /// Creates a key from random bytes; `None` if the length is wrong.
    pub fn new(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(|key| Self(Zeroizing::new(key)))
    }

    /// Returns a tag that identifies the key without revealing it.
    fn tag(&self) -> String {
        let mut mac = self.mac();
        mac.update(TAGGED);
        STANDARD.encode(&mac.finalize().into_bytes()[..9])
    }

    /// Derives the key of the digests in the stored protections.
    pub fn digest_key(&self) -> DigestKey {
        DigestKey::new(&self.derived(PROTECTIONS))
    }

    /// Derives an independent key for another purpose.
    pub(crate) fn derived(&self, purpose: &[u8]) -> Zeroizing<[u8; 32]> {
        let mut mac = self.mac();
        mac.update(purpose);
        Zeroizing::new(mac.finalize().into_bytes().into())
    }

    fn mac(&self) -> HmacSha256 {
        HmacSha256::new_from_slice(&*self.0).expect("because HMAC takes a key of any length")
    }
}

impl fmt::Debug for FingerprintKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FingerprintKey(***)")
    }
}

/// The result of checking a fingerprint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FingerprintMatch {
    /// The document matches the object.
    Unchanged,
    /// The document differs from the object.
    Changed,
    /// There is no fingerprint, as after any write by sops, or it has another format or key.
    Unknown,
}

/// What a fingerprint covers.
pub(crate) struct Covered<'a> {
    pub(crate) id: &'a ResourceId,
    pub(crate) object: &'a Map<String, Value>,
    /// The encrypted values and the encrypted message authentication code, in the order of the file.
    pub(crate) ciphertext: &'a [String],
}

/// Computes a fingerprint with a new salt.
pub(crate) fn make(
    key: &FingerprintKey,
    covered: &Covered<'_>,
    random: &mut dyn RandomSource,
) -> String {
    let salt: [u8; 16] = draw(random);
    let tag = authenticate(key, &salt, covered).finalize().into_bytes();
    format!(
        "{PREFIX}{}{DIGEST}{}{KEY}{}{ENCRYPTED}{}",
        STANDARD.encode(salt),
        STANDARD.encode(tag),
        key.tag(),
        STANDARD.encode(hash(covered.ciphertext))
    )
}

/// Checks a fingerprint's hash of the ciphertext, if it has one.
pub(crate) fn is_of(text: &str, ciphertext: &[String]) -> bool {
    text.rsplit_once(ENCRYPTED)
        .is_none_or(|(_, encrypted)| encrypted == STANDARD.encode(hash(ciphertext)))
}

fn hash(ciphertext: &[String]) -> [u8; 32] {
    let mut hash = Sha256::new();
    for text in ciphertext {
        hash.update((text.len() as u64).to_be_bytes());
        hash.update(text.as_bytes());
    }
    hash.finalize().into()
}

/// Checks a fingerprint against an object.
pub(crate) fn compare(
    key: &FingerprintKey,
    text: Option<&str>,
    covered: &Covered<'_>,
) -> FingerprintMatch {
    let parts = text
        .and_then(|text| text.strip_prefix(PREFIX)?.split_once(DIGEST))
        .and_then(|(salt, rest)| {
            let rest = rest
                .split_once(ENCRYPTED)
                .map_or(rest, |(before, _)| before);
            let (digest, tag) = match rest.split_once(KEY) {
                Some((digest, tag)) => (digest, Some(tag)),
                None => (rest, None),
            };
            if tag.is_some_and(|tag| tag != key.tag()) {
                return None;
            }
            Some((STANDARD.decode(salt).ok()?, STANDARD.decode(digest).ok()?))
        });
    match parts {
        None => FingerprintMatch::Unknown,
        Some((salt, digest)) => match authenticate(key, &salt, covered).verify_slice(&digest) {
            Ok(()) => FingerprintMatch::Unchanged,
            Err(_) => FingerprintMatch::Changed,
        },
    }
}

fn authenticate(key: &FingerprintKey, salt: &[u8], covered: &Covered<'_>) -> HmacSha256 {
    let mut mac = key.mac();
    let id = covered.id;
    feed(&mut mac, salt);
    feed(&mut mac, id.type_id.group.as_bytes());
    feed(&mut mac, id.type_id.resource.as_bytes());
    let namespace = id.namespace.as_ref().map_or("", |name| name.as_str());
    feed(&mut mac, namespace.as_bytes());
    feed(&mut mac, id.name.as_str().as_bytes());
    feed_object(&mut mac, covered.object);
    for text in covered.ciphertext {
        feed(&mut mac, text.as_bytes());
    }
    mac
}

/// Feeds a part with its length before it, so that no two lists of parts look the same.
fn feed(mac: &mut HmacSha256, part: &[u8]) {
    mac.update(&(part.len() as u64).to_be_bytes());
    mac.update(part);
}

/// Feeds a value in one form only: keys sorted by byte, numbers by value.
fn feed_value(mac: &mut HmacSha256, value: &Value) {
    match value {
        Value::Null => mac.update(b"n"),
        Value::Bool(flag) => mac.update(if *flag { b"t" } else { b"f" }),
        Value::Number(number) => {
            mac.update(b"#");
            let whole = number.as_f64().filter(|_| number.is_f64());
            // A float that is whole comes back from a file as an integer.
            let text = whole.map_or_else(|| number.to_string(), |float| float.to_string());
            feed(mac, Zeroizing::new(text).as_bytes());
        }
        Value::String(text) => {
            mac.update(b"s");
            feed(mac, text.as_bytes());
        }
        Value::Array(items) => {
            mac.update(b"[");
            mac.update(&(items.len() as u64).to_be_bytes());
            items.iter().for_each(|item| feed_value(mac, item));
        }
        Value::Object(map) => {
            mac.update(b"{");
            feed_object(mac, map);
        }
    }
}

fn feed_object(mac: &mut HmacSha256, object: &Map<String, Value>) {
    let mut keys: Vec<&String> = object.keys().collect();
    keys.sort_unstable();
    mac.update(&(keys.len() as u64).to_be_bytes());
    for key in keys {
        feed(mac, key.as_bytes());
        feed_value(mac, &object[key]);
    }
}

#[cfg(test)]
mod tests {
    use model::{Namespace, ObjectName, TypeId};
    use serde_json::json;

    use super::*;
    use crate::random::tests::counting;

    fn id(name: &str) -> ResourceId {
        ResourceId {
            type_id: TypeId::new("", "secrets"),
            namespace: Some(Namespace::new("team-a").unwrap()),
            name: ObjectName::new(name).unwrap(),
        }
    }

    #[test]
    fn a_fingerprint_matches_only_the_same_content_and_key() {
        let key = FingerprintKey::new(&[1; 32]).unwrap();
        let object = json!({"a": 1.0, "b": {"c": "x", "d": [true, null]}});
        let other = json!({"a": 1, "b": {"c": "y", "d": [true, null]}});
        let encrypted = ["ENC[1]".to_owned()];
        let merged = ["ENC[2]".to_owned()];
        let (here, there) = (id("a"), id("b"));
        let covered = |id, object: &Value, ciphertext| Covered {
            id,
            object: Box::leak(Box::new(object.as_object().unwrap().clone())),
            ciphertext,
        };
        let wanted = covered(&here, &object, &encrypted);
        let text = make(&key, &wanted, &mut counting());
        let checked =
            |key: &FingerprintKey, covered: &Covered<'_>| compare(key, Some(&text), covered);
        assert_eq!(checked(&key, &wanted), FingerprintMatch::Unchanged);
        let reread = json!({"b": {"d": [true, null], "c": "x"}, "a": 1});
        assert_eq!(
            checked(&key, &covered(&here, &reread, &encrypted)),
            FingerprintMatch::Unchanged
        );
        for changed in [
            covered(&here, &other, &encrypted),
            covered(&there, &object, &encrypted),
            covered(&here, &object, &merged),
        ] {
            assert_eq!(checked(&key, &changed), FingerprintMatch::Changed);
            let is_merged = changed.ciphertext != encrypted;
            assert_eq!(is_of(&text, changed.ciphertext), !is_merged);
        }
        let stranger = FingerprintKey::new(&[2; 32]).unwrap();
        assert_eq!(checked(&stranger, &wanted), FingerprintMatch::Unknown);
        let tag = format!("{KEY}{}", key.tag());
        assert!(text.contains(&tag));
        let untagged = text.replace(&tag, "");
        assert_eq!(
            compare(&key, Some(&untagged), &wanted),
            FingerprintMatch::Unchanged
        );
        assert_eq!(
            compare(&stranger, Some(&untagged), &wanted),
            FingerprintMatch::Changed
        );
        for text in [None, Some(""), Some("HMAC_SHA256,salt:?,digest:?")] {
            assert_eq!(compare(&key, text, &wanted), FingerprintMatch::Unknown);
        }
    }

    #[test]
    fn each_fingerprint_has_a_new_salt() {
        let key = FingerprintKey::new(&[1; 32]).unwrap();
        let (here, object) = (id("a"), Map::new());
        let covered = Covered {
            id: &here,
            object: &object,
            ciphertext: &[],
        };
        let mut random = counting();
        assert_ne!(
            make(&key, &covered, &mut random),
            make(&key, &covered, &mut random)
        );
        assert!(FingerprintKey::new(&[1; 31]).is_none());
        assert_eq!(format!("{key:?}"), "FingerprintKey(***)");
    }
}
