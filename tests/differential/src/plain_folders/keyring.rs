//! Test keys, and encryption and decryption without the planner.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use manifests::Encryption;
use model::{Millis, ResourceId};
use serde_json::{Map, Value};
use sops::{
    Creation, EncryptedDocument, Encryptor, FingerprintKey, Identities, Layout, NewIdentity,
    RandomSource,
};

use super::case::Keys;
use crate::rng::Rng;

/// The timestamp of every encrypted file.
pub(super) const NOW: Millis = 1_800_000_000_000;

static KEY: OnceLock<NewIdentity> = OnceLock::new();

/// The lazily generated key. No expected result depends on its value.
fn key() -> &'static NewIdentity {
    KEY.get_or_init(NewIdentity::generate)
}

/// Returns the encryption settings of a target.
pub fn encryption(keys: Keys) -> Option<Encryption> {
    let identities = match keys {
        Keys::None => return None,
        Keys::Both => key().identities(),
        Keys::Fingerprint => Identities::default(),
    };
    Some(Encryption {
        recipients: BTreeSet::from([key().recipient()]),
        identities: Arc::new(identities),
        fingerprint_key: (keys == Keys::Fingerprint).then(fingerprint_key).flatten(),
        key_service: None,
    })
}

pub fn identities() -> Identities {
    key().identities()
}

/// Returns the private key in the format of an age key file.
pub fn entry() -> String {
    key().entry().expose().to_string()
}

fn fingerprint_key() -> Option<FingerprintKey> {
    FingerprintKey::new(&[7; 32])
}

/// Returns random bytes that are the same in every run.
pub(super) fn random(seed: u64) -> impl RandomSource {
    let mut rng = Rng::new(seed);
    move |bytes: &mut [u8]| {
        for byte in bytes {
            *byte = rng.number().to_le_bytes()[0];
        }
    }
}

/// The product's layout for new encrypted documents.
struct Canonical;

impl Layout for Canonical {
    fn write(&self, mapping: &Map<String, Value>) -> String {
        yaml::canonical(mapping)
    }

    fn edit(&self, _: &str, _: &Value) -> Option<String> {
        None
    }
}

/// Encrypts an object for the initial folder of a case.
pub(super) fn encrypt(id: &ResourceId, value: &Value, fingerprint: bool, seed: u64) -> String {
    let key_of_operator = fingerprint.then(fingerprint_key).flatten();
    let mut random = random(seed);
    let mut encryptor = Encryptor {
        layout: &Canonical,
        random: &mut random,
        now: NOW,
        fingerprint_key: key_of_operator.as_ref(),
    };
    let creation = Creation::for_recipients(BTreeSet::from([key().recipient()]));
    let object = value.as_object().cloned().unwrap_or_default();
    let encrypted = encryptor.new_document(id, &object, &creation);
    let bytes = encrypted
        .expect("generated objects can be encrypted")
        .into_bytes();
    String::from_utf8(bytes).expect("an encrypted document is UTF-8")
}

/// Decrypts a document; `None` if it is not encrypted for the test key.
pub(super) fn open(text: &str) -> Option<Value> {
    let document = EncryptedDocument::read(text).ok()?;
    let open = document.open(&key().identities()).ok()?;
    Some(Value::Object(open.plaintext().expose().clone()))
}

pub(super) fn recipient() -> String {
    key().recipient().as_str().to_owned()
}
