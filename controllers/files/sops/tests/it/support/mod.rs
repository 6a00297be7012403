//! Shared fixtures: the product's layout, deterministic randomness and sample objects.
#![allow(dead_code, reason = "each test file uses a part")]

pub(crate) mod real;
pub(crate) mod strategies;

use std::collections::BTreeSet;

use model::{Namespace, ObjectName, ResourceId, TypeId};
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use sops::{
    Creation, EncryptedBytes, EncryptedDocument, Encryptor, FingerprintKey, Identities, Layout,
    NewIdentity, Recipient,
};

/// 2026-11-30, in milliseconds.
pub(crate) const NOW: u64 = 1_795_996_800_000;

/// The layout that the product uses.
pub(crate) struct ProductLayout;

impl Layout for ProductLayout {
    fn write(&self, mapping: &Map<String, Value>) -> String {
        yaml::canonical(mapping)
    }

    fn edit(&self, text: &str, value: &Value) -> Option<String> {
        yaml::edit(text, &[(0, value)]).ok()
    }
}

/// A private key with helpers to encrypt and decrypt.
pub(crate) struct KeyHolder {
    pub(crate) key: NewIdentity,
    seed: u64,
}

impl KeyHolder {
    pub(crate) fn new() -> Self {
        Self {
            key: NewIdentity::generate(),
            seed: 0,
        }
    }

    pub(crate) fn identities(&self) -> Identities {
        self.key.identities()
    }

    pub(crate) fn recipients(&self) -> BTreeSet<Recipient> {
        [self.key.recipient()].into()
    }

    /// Runs the encryptor with fresh random bytes.
    pub(crate) fn encrypt<T>(
        &mut self,
        fingerprint_key: Option<&FingerprintKey>,
        work: impl FnOnce(&mut Encryptor<'_>) -> T,
    ) -> T {
        self.seed += 1;
        let mut draws = 0_u64;
        let seed = self.seed;
        let mut random = move |bytes: &mut [u8]| {
            for chunk in bytes.chunks_mut(32) {
                draws += 1;
                let digest = Sha256::digest([seed.to_be_bytes(), draws.to_be_bytes()].concat());
                chunk.copy_from_slice(&digest[..chunk.len()]);
            }
        };
        work(&mut Encryptor {
            layout: &ProductLayout,
            random: &mut random,
            now: NOW + self.seed * 1000,
            fingerprint_key,
        })
    }

    pub(crate) fn encrypt_new(&mut self, id: &ResourceId, object: &Map<String, Value>) -> String {
        let creation = Creation::for_recipients(self.recipients());
        let encrypted = self.encrypt(Some(&fingerprint_key()), |encryptor| {
            encryptor.new_document(id, object, &creation)
        });
        text(encrypted.unwrap())
    }

    /// Updates a document using the private key. Returns `None` if it is unchanged.
    pub(crate) fn change(
        &mut self,
        id: &ResourceId,
        before: &str,
        object: &Map<String, Value>,
    ) -> Option<String> {
        let document = EncryptedDocument::read(before).unwrap();
        let open = document.open(&self.identities()).unwrap();
        let changed = self.encrypt(Some(&fingerprint_key()), |encryptor| {
            encryptor.change(id, &open, object)
        });
        changed.unwrap().map(text)
    }

    /// Re-encrypts a document without a private key.
    pub(crate) fn rewrite(
        &mut self,
        id: &ResourceId,
        before: &str,
        object: &Map<String, Value>,
    ) -> String {
        let document = EncryptedDocument::read(before).unwrap();
        let encrypted = self.encrypt(Some(&fingerprint_key()), |encryptor| {
            encryptor.rewrite(id, &document, object)
        });
        text(encrypted.unwrap())
    }

    pub(crate) fn open(&self, text: &str) -> Map<String, Value> {
        let document = EncryptedDocument::read(text).unwrap();
        let open = document.open(&self.identities()).unwrap();
        open.plaintext().expose().clone()
    }
}

pub(crate) fn fingerprint_key() -> FingerprintKey {
    FingerprintKey::new(&[42; FingerprintKey::BYTES]).unwrap()
}

pub(crate) fn text(encrypted: EncryptedBytes) -> String {
    String::from_utf8(encrypted.into_bytes()).unwrap()
}

pub(crate) fn map(value: Value) -> Map<String, Value> {
    value.as_object().unwrap().clone()
}

pub(crate) fn secret_id() -> ResourceId {
    id(TypeId::new("", "secrets"))
}

pub(crate) fn vault_id() -> ResourceId {
    id(TypeId::new("example.org", "vaults"))
}

fn id(type_id: TypeId) -> ResourceId {
    ResourceId {
        type_id,
        namespace: Some(Namespace::new("team-a").unwrap()),
        name: ObjectName::new("login").unwrap(),
    }
}

/// Returns the strings in a value that are long enough to search for.
pub(crate) fn plaintexts(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) => text
            .lines()
            .filter(|line| line.len() > 5)
            .map(str::to_owned)
            .collect(),
        Value::Array(items) => items.iter().flat_map(plaintexts).collect(),
        Value::Object(map) => map.values().flat_map(plaintexts).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}
