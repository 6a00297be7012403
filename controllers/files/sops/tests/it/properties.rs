//! Property tests of the encryption round trip.
#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

use crate::support::strategies::object;
use crate::support::{KeyHolder, fingerprint_key, map, vault_id};
use proptest::prelude::*;
use serde_json::{Map, Value, json};
use sops::{EncryptedDocument, FingerprintMatch};

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn any_object_round_trips_through_encryption(first in object(), second in object()) {
        let mut holder = KeyHolder::new();
        let id = vault_id();
        let new = holder.encrypt_new(&id, &first);
        prop_assert!(same(&holder.open(&new), &first));
        prop_assert_eq!(holder.change(&id, &new, &first), None);
        let document = EncryptedDocument::read(&new).unwrap();
        let key = fingerprint_key();
        prop_assert_eq!(document.fingerprint_match(&id, &first, &key), FingerprintMatch::Unchanged);
        let is_same = same(&first, &second);
        prop_assert_eq!(document.fingerprint_match(&id, &second, &key) == FingerprintMatch::Unchanged, is_same);

        let changed = holder.change(&id, &new, &second).unwrap_or_else(|| new.clone());
        prop_assert!(same(&holder.open(&changed), &second));
        let rewritten = holder.rewrite(&id, &changed, &first);
        prop_assert!(same(&holder.open(&rewritten), &first));
    }

    #[test]
    fn reading_arbitrary_input_never_panics(text in "\\PC{0,80}", at in any::<prop::sample::Index>()) {
        let mut holder = KeyHolder::new();
        let encrypted = holder.encrypt_new(&vault_id(), &map(json!({
            "apiVersion": "example.org/v1", "kind": "Vault", "metadata": {"name": "login"}, "spec": {"a": "b"},
        })));
        let mut mixed = encrypted;
        let at = at.index(mixed.len());
        mixed.insert_str(at, &text);
        if let Ok(document) = EncryptedDocument::read(&mixed) {
            let _opened = document.open(&holder.identities()).is_ok();
        }
        let _read = EncryptedDocument::read(&text).is_ok();
    }
}

fn same(a: &Map<String, Value>, b: &Map<String, Value>) -> bool {
    yaml::same(&Value::Object(a.clone()), &Value::Object(b.clone()))
}
