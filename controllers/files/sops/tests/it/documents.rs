//! Encryption, decryption and re-encryption, without the `sops` binary.
#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

use crate::support;
use std::collections::BTreeSet;

use crate::support::{
    KeyHolder, ProductLayout, fingerprint_key, map, plaintexts, secret_id, vault_id,
};
use serde_json::{Map, Value, json};
use sops::{
    Creation, EncryptError, EncryptedDocument, Encryptor, FingerprintMatch, Identities, Layout,
    OpenError, RuleError,
};

fn secret() -> Map<String, Value> {
    map(json!({
        "apiVersion": "v1", "kind": "Secret", "type": "Opaque",
        "metadata": {"name": "login", "namespace": "team-a", "labels": {"app": "shop", "data": "hidden-label"}},
        "data": {"user": "YWRtaW4tdXNlcg==", "password": "aHVudGVyMi1odW50ZXIy", "empty": "", "none": null},
    }))
}

fn with(mut object: Map<String, Value>, pointer: &str, value: Value) -> Map<String, Value> {
    let mut whole = Value::Object(std::mem::take(&mut object));
    *whole.pointer_mut(pointer).unwrap() = value;
    map(whole)
}

/// The lines of the second text that the first one does not have.
fn new_lines<'a>(before: &str, after: &'a str) -> Vec<&'a str> {
    let known: BTreeSet<&str> = before.lines().collect();
    after.lines().filter(|line| !known.contains(line)).collect()
}

#[test]
fn a_new_document_has_the_canonical_layout_with_the_sops_block_last() {
    let mut holder = KeyHolder::new();
    let text = holder.encrypt_new(&secret_id(), &secret());
    let heads: Vec<&str> = text
        .lines()
        .filter(|line| !line.starts_with([' ', '-']))
        .collect();
    assert_eq!(
        heads,
        [
            "apiVersion: v1",
            "kind: Secret",
            "metadata:",
            "data:",
            "type: Opaque",
            "sops:"
        ]
    );
    assert!(text.contains("\n  name: login\n  namespace: team-a\n  labels:\n    app: shop\n"));
    assert!(text.contains("\n  empty: \"\"\n  none: null\n"));
    assert!(text.contains("\n  encrypted_regex: ^(data|stringData)$\n"));
    assert!(text.contains(&format!("recipient: {}\n", holder.key.recipient())));
}

#[test]
fn plaintext_never_appears_in_files_errors_or_debug_output() {
    let mut holder = KeyHolder::new();
    let object = secret();
    let text = holder.encrypt_new(&secret_id(), &object);
    let document = EncryptedDocument::read(&text).unwrap();
    let open = document.open(&holder.identities()).unwrap();
    let clear = with(object.clone(), "/metadata/labels/data", json!({"x": 1}));
    let refused = holder
        .encrypt(None, |encryptor| {
            encryptor.change(&vault_id(), &open, &clear)
        })
        .unwrap_err();
    let shown = format!(
        "{text} {document:?} {open:?} {:?} {refused} {refused:?} {}",
        open.plaintext(),
        refused.remedy()
    );
    let hidden = [&object["data"], &json!("hidden-label")];
    for secret in hidden.into_iter().flat_map(plaintexts) {
        assert!(!shown.contains(&secret), "{secret} is in {shown}");
    }
    assert_eq!(open.plaintext().expose(), &object);
}

#[test]
fn a_changed_value_leaves_the_data_key_and_all_other_ciphertext_alone() {
    let mut holder = KeyHolder::new();
    let before = holder.encrypt_new(&secret_id(), &secret());
    let wanted = with(secret(), "/data/password", json!("bmV3LXBhc3N3b3Jk"));
    let after = holder.change(&secret_id(), &before, &wanted).unwrap();
    let changed: Vec<&str> = new_lines(&before, &after)
        .into_iter()
        .map(|line| line.trim().split(':').next().unwrap())
        .collect();
    assert_eq!(
        changed,
        ["password", "gitops_reverser", "lastmodified", "mac"]
    );
    assert_eq!(holder.open(&after), wanted);
}

#[test]
fn a_file_keeps_its_own_line_breaks_and_comments() {
    let mut holder = KeyHolder::new();
    let new = holder.encrypt_new(&secret_id(), &secret());
    let before =
        format!("# ours\n{}", new.replace("  user:", "  # who\n  user:")).replace('\n', "\r\n");
    let wanted = with(secret(), "/data/password", json!("bmV3LXBhc3N3b3Jk"));
    let changed = holder.change(&secret_id(), &before, &wanted).unwrap();
    let rewritten = holder.rewrite(&secret_id(), &changed, &secret());
    for (text, object) in [(&changed, &wanted), (&rewritten, &secret())] {
        assert!(text.starts_with("# ours\r\n") && text.contains("  # who\r\n"));
        assert_eq!(text.matches('\n').count(), text.matches("\r\n").count());
        assert_eq!(&holder.open(text), object);
    }
}

#[test]
fn unchanged_content_is_not_encrypted_again() {
    let mut holder = KeyHolder::new();
    for (id, object) in [(secret_id(), secret()), (vault_id(), vault())] {
        let text = holder.encrypt_new(&id, &object);
        assert_eq!(holder.change(&id, &text, &object), None);
        let document = EncryptedDocument::read(&text).unwrap();
        let fingerprint_match = document.fingerprint_match(&id, &object, &fingerprint_key());
        assert_eq!(fingerprint_match, FingerprintMatch::Unchanged);
    }
}

fn vault() -> Map<String, Value> {
    map(json!({
        "apiVersion": "example.org/v1", "kind": "Vault", "metadata": {"name": "login", "namespace": "team-a"},
        "spec": {
            "kind": "hidden-kind", "metadata": {"name": "hidden-name"}, "flag": true, "off": false, "count": -7,
            "ratio": 0.25, "whole": 3.0, "big": 9_007_199_254_740_993_i64,
            "items": ["first-item", {"deep": [1, "second-item", [], {}]}, null, ""],
            "text": "line one\nline two\n", "like": ["1", "true", "null", "1e3", "0x10", "2024-01-01", "~"],
        },
        "extra": "hidden-extra",
    }))
}

#[test]
fn a_custom_type_encrypts_everything_but_its_identity() {
    let mut holder = KeyHolder::new();
    let object = vault();
    let text = holder.encrypt_new(&vault_id(), &object);
    for secret in [&object["spec"], &object["extra"]]
        .into_iter()
        .flat_map(plaintexts)
    {
        assert!(!text.contains(&secret), "{secret} is in {text}");
    }
    assert!(text.contains("encrypted_regex: ^(extra|spec)$"));
    assert_eq!(holder.open(&text)["spec"]["like"], object["spec"]["like"]);
}

#[test]
fn a_type_that_no_rule_fits_is_refused_by_name() {
    let mut holder = KeyHolder::new();
    let creation = Creation::for_recipients(holder.recipients());
    let object = map(
        json!({"apiVersion": "v1", "kind": "Vault", "metadata": {"name": "login"}, "labels": {"a": "b"}}),
    );
    let refused = holder.encrypt(None, |encryptor| {
        encryptor.new_document(&vault_id(), &object, &creation)
    });
    let expected = RuleError::ReservedKey {
        key: "labels".to_owned(),
    };
    assert_eq!(refused.unwrap_err(), EncryptError::Rule(expected));
}

#[test]
fn without_a_recipient_nothing_is_encrypted() {
    let mut holder = KeyHolder::new();
    let creation = Creation::for_recipients(BTreeSet::new());
    let refused = holder.encrypt(None, |encryptor| {
        encryptor.new_document(&secret_id(), &secret(), &creation)
    });
    assert_eq!(refused.unwrap_err(), EncryptError::NoRecipients);
}

#[test]
fn a_document_keeps_its_own_recipients_and_rule() {
    let mut holder = KeyHolder::new();
    let mut other = KeyHolder::new();
    let both: BTreeSet<_> = [holder.key.recipient(), other.key.recipient()].into();
    let creation = Creation {
        recipients: both.clone(),
        mac_only_encrypted: true,
        rule_for_sops: None,
    };
    let encrypted = holder.encrypt(None, |encryptor| {
        encryptor.new_document(&secret_id(), &secret(), &creation)
    });
    let before = support::text(encrypted.unwrap());
    let wanted = with(secret(), "/data/password", json!("bmV3LXBhc3N3b3Jk"));
    let changed = holder.change(&secret_id(), &before, &wanted).unwrap();
    let rewritten = holder.rewrite(&secret_id(), &changed, &wanted);
    for text in [&before, &changed, &rewritten] {
        let document = EncryptedDocument::read(text).unwrap();
        let expected: Vec<&str> = both.iter().map(sops::Recipient::as_str).collect();
        assert_eq!(document.recipients().collect::<Vec<_>>(), expected);
        assert!(text.contains("mac_only_encrypted: true"));
    }
    assert_eq!(other.open(&rewritten), wanted);
    let again = other.change(&secret_id(), &rewritten, &secret()).unwrap();
    assert_eq!(holder.open(&again), secret());
}

#[test]
fn an_unsupported_recipient_fails_only_when_a_new_data_key_is_needed() {
    let mut holder = KeyHolder::new();
    let text = holder.encrypt_new(&secret_id(), &secret()).replacen(
        "  age:\n",
        "  age:\n    - enc: x\n      recipient: ssh-ed25519 AAAA\n",
        1,
    );
    let wanted = with(secret(), "/data/password", json!("bmV3LXBhc3N3b3Jk"));
    let changed = holder.change(&secret_id(), &text, &wanted).unwrap();
    assert!(changed.contains("ssh-ed25519 AAAA"));
    let document = EncryptedDocument::read(&changed).unwrap();
    let refused = holder.encrypt(None, |encryptor| {
        encryptor.rewrite(&secret_id(), &document, &wanted)
    });
    assert_eq!(
        refused.unwrap_err().to_string(),
        "the SSH key ssh-ed25519 … is not supported; use a recipient of the form age1…"
    );
}

#[test]
fn the_fingerprint_detects_changes_without_a_private_key() {
    let mut holder = KeyHolder::new();
    let text = holder.encrypt_new(&secret_id(), &secret());
    let key = fingerprint_key();
    let fingerprint_match = |text: &str, object: &Map<String, Value>| {
        let document = EncryptedDocument::read(text).unwrap();
        document.fingerprint_match(&secret_id(), object, &key)
    };
    assert_eq!(
        fingerprint_match(&text, &secret()),
        FingerprintMatch::Unchanged
    );
    let wanted = with(secret(), "/data/password", json!("bmV3LXBhc3N3b3Jk"));
    assert_eq!(fingerprint_match(&text, &wanted), FingerprintMatch::Changed);
    let relabelled = with(secret(), "/metadata/labels/app", json!("other"));
    assert_eq!(
        fingerprint_match(&text, &relabelled),
        FingerprintMatch::Changed
    );

    let rewritten = holder.rewrite(&secret_id(), &text, &wanted);
    assert_eq!(
        fingerprint_match(&rewritten, &wanted),
        FingerprintMatch::Unchanged
    );
    let salt = |text: &str| {
        text.lines()
            .find(|line| line.contains("gitops_reverser"))
            .unwrap()
            .to_owned()
    };
    assert_ne!(salt(&text), salt(&rewritten));

    let dropped: String = text
        .lines()
        .filter(|line| !line.contains("gitops_reverser"))
        .map(|line| format!("{line}\n"))
        .collect();
    assert_eq!(
        fingerprint_match(&dropped, &secret()),
        FingerprintMatch::Unknown
    );
    let relabelled = text.replace("app: shop", "app: else");
    assert_eq!(
        fingerprint_match(&relabelled, &secret()),
        FingerprintMatch::Changed
    );
    let password = |text: &str| {
        text.lines()
            .find(|line| line.starts_with("  password:"))
            .unwrap()
            .to_owned()
    };
    let merged = rewritten.replace(&password(&rewritten), &password(&text));
    assert_eq!(
        fingerprint_match(&merged, &wanted),
        FingerprintMatch::Changed
    );
}

#[test]
fn a_flipped_byte_fails_decryption() {
    let mut holder = KeyHolder::new();
    let text = holder.encrypt_new(&secret_id(), &secret());
    let opens = |text: &str| {
        let document = EncryptedDocument::read(text).ok();
        document.is_some_and(|document| document.open(&holder.identities()).is_ok())
    };
    assert!(opens(&text));
    let mut line_start = 0;
    for line in text.split_inclusive('\n') {
        let encrypted = line
            .find("ENC[")
            .map(|at| line_start + at..line_start + line.len() - 1);
        for at in encrypted.into_iter().flatten().step_by(5) {
            let mut broken = text.clone().into_bytes();
            broken[at] = if broken[at] == b'q' { b'r' } else { b'q' };
            let broken = String::from_utf8(broken).unwrap();
            assert!(!opens(&broken), "byte {at} of {line}");
        }
        line_start += line.len();
    }
    for (before, after) in [
        ("app: shop", "app: else"),
        ("type: Opaque", "type: Other"),
        ("  user:", "  other:"),
        ("empty: \"\"", "empty: more"),
        ("lastmodified: \"2026", "lastmodified: \"2025"),
    ] {
        assert!(text.contains(before));
        assert!(!opens(&text.replace(before, after)), "{before}");
    }
    let relabelled = text.replace("app: shop", "app: else");
    let document = EncryptedDocument::read(&relabelled).unwrap();
    assert_eq!(
        document.open(&holder.identities()).unwrap_err(),
        OpenError::MacMismatch
    );
}

#[test]
fn an_unrelated_key_cannot_decrypt() {
    let mut holder = KeyHolder::new();
    let text = holder.encrypt_new(&secret_id(), &secret());
    let document = EncryptedDocument::read(&text).unwrap();
    for identities in [Identities::default(), KeyHolder::new().identities()] {
        assert_eq!(
            document.open(&identities).unwrap_err(),
            OpenError::NoIdentity
        );
    }
}

#[test]
fn a_number_out_of_range_for_sops_is_rejected_with_its_path() {
    let mut holder = KeyHolder::new();
    let creation = Creation::for_recipients(holder.recipients());
    let object = with(vault(), "/spec/count", json!(u64::MAX));
    let refused = holder.encrypt(None, |encryptor| {
        encryptor.new_document(&vault_id(), &object, &creation)
    });
    let expected = EncryptError::Number {
        path: "spec.count".to_owned(),
    };
    assert_eq!(refused.unwrap_err(), expected);
}

/// A layout that corrupts its output.
struct CorruptingLayout(fn(String) -> String);

impl Layout for CorruptingLayout {
    fn write(&self, mapping: &Map<String, Value>) -> String {
        (self.0)(ProductLayout.write(mapping))
    }

    fn edit(&self, text: &str, value: &Value) -> Option<String> {
        ProductLayout.edit(text, value).map(self.0)
    }
}

#[test]
fn encryption_fails_if_the_output_does_not_parse_back() {
    let holder = KeyHolder::new();
    let creation = Creation::for_recipients(holder.recipients());
    let encrypt = |layout: &dyn Layout| {
        let mut encryptor = Encryptor {
            layout,
            random: &mut |bytes: &mut [u8]| bytes.fill(1),
            now: support::NOW,
            fingerprint_key: None,
        };
        encryptor.new_document(&secret_id(), &secret(), &creation)
    };
    assert!(encrypt(&ProductLayout).is_ok());
    for wrong in [
        |_| String::new(),
        |text: String| text.replace("app: shop", "app: else"),
        |text: String| text.replace("  user:", "  other:"),
        |text: String| text.replace("type: Opaque", "type: &anchor Opaque"),
        |text: String| text.replace("^(data|stringData)$", "^stringData$"),
        |text: String| text.replace("AGE ENCRYPTED FILE", "FILE"),
        |text: String| text.replace("data:\n", "data:\n  added: cleartext\n"),
        |text: String| format!("{text}---\n"),
    ] {
        assert_eq!(
            encrypt(&CorruptingLayout(wrong)).unwrap_err(),
            EncryptError::NotExpressible
        );
    }
}
