use serde_json::json;

use super::key_secret::{empty, lacks_key, read, with_new_key};
use super::*;

fn object_key() -> NamespacedName {
    NamespacedName::named("ns", "signing").unwrap()
}

fn secret(entries: &[(&str, &str)]) -> Secret {
    let mut secret = empty(&object_key());
    let entries = entries.iter().map(|(name, text)| {
        let bytes = k8s_openapi::ByteString(text.as_bytes().to_vec());
        ((*name).to_owned(), bytes)
    });
    secret.data = Some(entries.collect());
    secret
}

fn public_key(secret: &Secret) -> String {
    read(secret).unwrap().unwrap().public_key()
}

#[test]
fn a_generated_key_is_stored_with_its_public_key_and_keeps_other_entries() {
    let (made, public) = with_new_key(secret(&[("other", "kept")])).unwrap();
    let text = |name: &str| String::from_utf8(made.data.as_ref().unwrap()[name].0.clone()).unwrap();
    assert_eq!(public_key(&made), public);
    assert_eq!(text("signing.pub"), format!("{public}\n"));
    assert!(text("signing.key").starts_with("-----BEGIN OPENSSH PRIVATE KEY-----\n"));
    assert_eq!(text("other"), "kept");
    assert_eq!(made.type_.as_deref(), Some("Opaque"));
}

#[test]
fn a_generated_key_is_encrypted_if_the_secret_has_a_passphrase() {
    let (mut made, public) = with_new_key(secret(&[("passphrase", "open sesame\n")])).unwrap();
    assert_eq!(public_key(&made), public);
    let data = made.data.as_mut().unwrap();
    data.remove("passphrase");
    let (entry, error) = read(&made).unwrap_err();
    assert_eq!(
        (entry, error),
        ("signing.key", SigningKeyError::NeedsPassphrase)
    );
}

#[test]
fn a_key_counts_as_missing_only_if_the_secret_has_none() {
    for (entries, lacks) in [
        (&[][..], true),
        (&[("signing.pub", "ssh-ed25519 A")], true),
        (&[("signing.key", " \n")], true),
        (&[("signing.key", "nonsense")], false),
    ] {
        assert_eq!(lacks_key(&secret(entries)), lacks, "{entries:?}");
    }
}

#[test]
fn an_invalid_key_error_does_not_quote_the_key() {
    let text = "-----BEGIN OPENSSH PRIVATE KEY-----\nhunter2\n-----END OPENSSH PRIVATE KEY-----\n";
    let (entry, error) = read(&secret(&[("signing.key", text)])).unwrap_err();
    let error = SigningError::Unusable {
        secret: object_key(),
        entry,
        problem: error.to_string(),
    };
    let message = error.to_string();
    assert!(
        message.contains("entry signing.key of Secret ns/signing"),
        "{message}"
    );
    assert!(!message.contains("hunter2"), "{message}");
}

#[tokio::test]
async fn a_key_is_parsed_once_per_secret_version() {
    let (mut made, _) = with_new_key(secret(&[])).unwrap();
    made.metadata.uid = Some("u".to_owned());
    made.metadata.resource_version = Some("1".to_owned());
    let first = super::read(&object_key(), Some(made.clone()), None)
        .await
        .unwrap();
    let again = super::read(&object_key(), Some(made.clone()), Some(&first))
        .await
        .unwrap();
    assert!(Arc::ptr_eq(&first.key, &again.key));
    made.metadata.resource_version = Some("2".to_owned());
    let newer = super::read(&object_key(), Some(made), Some(&first))
        .await
        .unwrap();
    assert!(!Arc::ptr_eq(&first.key, &newer.key));
    let gone = super::read(&object_key(), None, Some(&first))
        .await
        .unwrap_err();
    assert_eq!(gone, SigningError::SecretNotFound(object_key()));
}

#[test]
fn a_secret_of_another_namespace_cannot_be_named() {
    let provider: GitProvider = serde_json::from_value(json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": "GitProvider",
        "metadata": {"name": "p", "namespace": "ns"},
        "spec": {"url": "https://git.example.com/o/r", "commit": {"signing": {"secretRef": {"name": "signing"}}}},
    }))
    .unwrap();
    assert_eq!(secret_of(&object_key(), &provider), Some(object_key()));
}
