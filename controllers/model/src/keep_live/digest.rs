//! The form in which the values of an edit are compared and stored.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::fields::{DEFAULT_PROTOCOL, FieldPath};

/// A longer string is recorded as its digest. Names, which identify list items, are shorter.
const MAX_STRING_BYTES: usize = 256;
const KEYED_DIGEST_BYTES: usize = 12;
const TAG_LENGTH: usize = 4;

/// The key without which a stored digest cannot be tested against a guess. It is never printed.
#[derive(Clone)]
pub struct DigestKey(Arc<Hmac<Sha256>>);

/// Stands for a value that may not be stored: the start of its key's tag, and a keyed digest.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct KeyedDigest(String, String);

impl KeyedDigest {
    /// Returns whether both stand for the same value; `None` if their keys differ.
    pub fn is(&self, other: &Self) -> Option<bool> {
        (self.0 == other.0).then(|| self.1 == other.1)
    }
}

impl std::fmt::Debug for DigestKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("DigestKey")
    }
}

impl DigestKey {
    /// Returns the digest of a value of an object. It cannot be compared with one of another object.
    pub fn digest_in(&self, object: &crate::ResourceId, value: &Value) -> KeyedDigest {
        let (mut tag, mut value) = (self.tag(), value.clone());
        tag.truncate(TAG_LENGTH);
        value.sort_all_objects();
        KeyedDigest(tag, self.digest(&format!("{object} {value}")))
    }

    #[expect(clippy::missing_panics_doc, reason = "no length is rejected")]
    pub fn new(bytes: &[u8; 32]) -> Self {
        let mac = Hmac::new_from_slice(bytes).expect("because HMAC takes a key of any length");
        Self(Arc::new(mac))
    }

    /// Returns a text that identifies the key without revealing it.
    pub fn tag(&self) -> String {
        // No value has an empty JSON text.
        self.digest("")
    }

    /// Replaces each scalar of an [`abridged`] value by its keyed digest.
    pub(super) fn conceal(&self, value: &Value) -> Value {
        map_scalars(value, &|scalar| match scalar {
            // It has to match a port that names no protocol.
            Value::String(text) if text == DEFAULT_PROTOCOL => scalar.clone(),
            _ => self.digest(&scalar.to_string()).into(),
        })
    }

    fn digest(&self, text: &str) -> String {
        let mac = Hmac::clone(&self.0).chain_update(text).finalize();
        STANDARD_NO_PAD.encode(&mac.into_bytes()[..KEYED_DIGEST_BYTES])
    }
}

/// Replaces long strings by their digests, so that the edits of a large file take little room.
pub(super) fn abridged(value: &Value) -> Value {
    map_scalars(value, &|scalar| match scalar {
        Value::String(text) if text.len() > MAX_STRING_BYTES => {
            format!("sha256:{}", STANDARD.encode(Sha256::digest(text))).into()
        }
        _ => scalar.clone(),
    })
}

/// Returns a live value in the form of the fields that have this key, or none.
pub(super) fn comparable(value: &Value, key: Option<&DigestKey>) -> Value {
    let value = abridged(value);
    match key {
        Some(key) => key.conceal(&value),
        None => value,
    }
}

/// Returns the path of a field in an object that is [`comparable`].
pub(super) fn comparable_path(path: &FieldPath, key: Option<&DigestKey>) -> FieldPath {
    path.with_converted_items(|value| comparable(value, key))
}

fn map_scalars(value: &Value, convert: &impl Fn(&Value) -> Value) -> Value {
    match value {
        Value::Array(items) => items
            .iter()
            .map(|item| map_scalars(item, convert))
            .collect(),
        Value::Object(fields) => fields
            .iter()
            .map(|(key, field)| (key.clone(), map_scalars(field, convert)))
            .collect(),
        Value::Null => Value::Null,
        scalar => convert(scalar),
    }
}
