//! Interoperability with the `sops` binary, in both directions.
#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

use std::collections::BTreeSet;

use crate::support::real::RealSops;
use crate::support::strategies;
use crate::support::{KeyHolder, fingerprint_key, map, plaintexts, secret_id, vault_id};
use model::ResourceId;
use proptest::prelude::*;
use serde_json::{Map, Value, json};
use sops::sops_config::bootstrap;
use sops::{EncryptedDocument, FingerprintMatch};

/// Every kind of value that a Secret can have.
fn secret() -> Map<String, Value> {
    map(json!({
        "apiVersion": "v1", "kind": "Secret", "type": "Opaque",
        "metadata": {
            "name": "login", "namespace": "team-a",
            "labels": {"data": "label-of-that-name", "app": "shop", "on": "yes"},
            "annotations": {"date": "2024-01-02", "octal": "0644", "octal-new": "0o17", "number": "1e3", "text": "two\nlines\n", "empty": ""},
        },
        "data": {"user": "YWRtaW4tdXNlcg==", "binary": "AAECAwT/gIGCg4SF", "empty": "", "none": null, "1": "b25lLWtleQ==", "true": "dHJ1ZS1rZXk="},
        "stringData": {
            "password": "hunter2-hunter2", "like-number": "0123456", "like-bool": "true", "like-null": "null",
            "text": "first line\n  second line\n\nlast line\n", "no-end": "one line\ntwo line", "unicode": "Grüße, 世界 😀",
            "quotes": "it's \"quoted\": yes #no", "spaces": "  around  ", "tab": "a\tb\r\nc",
        },
    }))
}

/// Every kind of value that another type can have.
fn vault() -> Map<String, Value> {
    map(json!({
        "apiVersion": "example.org/v1", "kind": "Vault", "metadata": {"name": "login", "namespace": "team-a", "labels": {"spec": "label-of-that-name"}},
        "spec": {
            "flag": true, "off": false, "count": -7, "ratio": 0.25, "whole": 3.0, "tiny": 1e-7, "huge": 1e21,
            "big": 9_007_199_254_740_993_i64, "none": null, "empty": "", "list": ["first-item", {"deep": [1, "second-item", [], {}]}, null, "", "first-item"],
            "kind": "hidden-kind", "metadata": {"name": "hidden-name"}, "emptyList": [], "emptyMap": {},
        },
        "extra": "hidden-extra",
    }))
}

fn objects() -> [(ResourceId, Map<String, Value>); 2] {
    [(secret_id(), secret()), (vault_id(), vault())]
}

/// Asserts that two objects are equal for Kubernetes.
#[track_caller]
fn assert_same(found: &Map<String, Value>, expected: &Map<String, Value>) {
    let (found, expected) = (
        Value::Object(found.clone()),
        Value::Object(expected.clone()),
    );
    assert!(yaml::same(&found, &expected), "{found:#}\n{expected:#}");
}

fn with(object: &Map<String, Value>, pointer: &str, value: Value) -> Map<String, Value> {
    let mut whole = Value::Object(object.clone());
    *whole.pointer_mut(pointer).unwrap() = value;
    map(whole)
}

#[test]
fn sops_decrypts_what_we_encrypt() {
    let mut holder = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    for (id, object) in objects() {
        let new = holder.encrypt_new(&id, &object);
        assert_same(&sops.decrypt(&new), &object);
        let wanted = with(&object, "/metadata/namespace", json!("team-b"));
        let changed = holder.change(&id, &new, &wanted).unwrap();
        assert_same(&sops.decrypt(&changed), &wanted);
        let rewritten = holder.rewrite(&id, &changed, &object);
        assert_same(&sops.decrypt(&rewritten), &object);
        for secret in ["data", "stringData", "spec", "extra"]
            .iter()
            .filter_map(|key| object.get(*key))
            .flat_map(plaintexts)
        {
            assert!(
                ![&new, &changed, &rewritten]
                    .iter()
                    .any(|text| text.contains(&secret))
            );
        }
    }
}

/// An operation on a file with the `sops` binary.
struct SopsOperation {
    name: &'static str,
    act: fn(&RealSops, &str),
    /// The JSON pointer and new value, if the operation changes one.
    changes: Option<(&'static str, Value)>,
}

fn operations() -> Vec<SopsOperation> {
    let operation = |name, act, changes| SopsOperation { name, act, changes };
    vec![
        operation(
            "set",
            |sops, file| {
                sops.run(&[
                    "set",
                    file,
                    r#"["stringData"]["password"]"#,
                    r#""set-by-hand""#,
                ]);
            },
            Some(("/stringData/password", json!("set-by-hand"))),
        ),
        operation(
            "edit",
            |sops, file| sops.edit(file, "s/hunter2-hunter2/edited-by-hand/"),
            Some(("/stringData/password", json!("edited-by-hand"))),
        ),
        operation(
            "rotate",
            |sops, file| {
                sops.run(&["rotate", "--in-place", file]);
            },
            None,
        ),
        operation(
            "updatekeys",
            |sops, file| {
                sops.run(&["updatekeys", "--yes", file]);
            },
            None,
        ),
    ]
}

#[test]
fn unchanged_plaintext_is_not_rewritten_after_any_sops_operation() {
    for operation in operations() {
        for (id, object) in objects() {
            let expected = match &operation.changes {
                Some((pointer, value)) if object.contains_key("stringData") => {
                    with(&object, pointer, value.clone())
                }
                Some(_) => continue,
                None => object.clone(),
            };
            check_operation(&operation, &id, &object, &expected);
        }
    }
}

fn check_operation(
    operation: &SopsOperation,
    id: &ResourceId,
    object: &Map<String, Value>,
    expected: &Map<String, Value>,
) {
    let mut holder = KeyHolder::new();
    let friend = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    let both: BTreeSet<_> = [holder.key.recipient(), friend.key.recipient()].into();
    sops.write(".sops.yaml", &bootstrap(&both));
    sops.write("login.sops.yaml", &holder.encrypt_new(id, object));
    (operation.act)(&sops, "login.sops.yaml");
    let after = sops.read("login.sops.yaml");
    assert_same(&holder.open(&after), expected);
    let name = operation.name;
    assert_eq!(holder.change(id, &after, expected), None, "{name}");

    let fingerprint_match = |text: &str| {
        let document = EncryptedDocument::read(text).unwrap();
        document.fingerprint_match(id, expected, &fingerprint_key())
    };
    assert_eq!(
        fingerprint_match(&after),
        FingerprintMatch::Unknown,
        "{name}"
    );
    let rewritten = holder.rewrite(id, &after, expected);
    assert_eq!(
        fingerprint_match(&rewritten),
        FingerprintMatch::Unchanged,
        "{name}"
    );
    assert_same(&sops.decrypt(&rewritten), expected);

    let wanted = with(expected, "/metadata/namespace", json!("team-b"));
    let changed = holder.change(id, &after, &wanted).unwrap();
    assert_same(&sops.decrypt(&changed), &wanted);
    if name == "updatekeys" {
        assert_same(&friend.open(&changed), &wanted);
    }
}

/// A handwritten file: custom key order, comments, quotes, four-space indentation and ambiguous scalars.
const HANDWRITTEN: &str = "\
# Owned by the shop team.
kind: Secret
apiVersion: v1
metadata:
    namespace: team-a # the shop
    name: login
    annotations:
        since: 2024-01-02
        mode: 0644
        rate: 1e3
        flag: yes
        sure: True
        hex: 0x1F
        big: 1_000
        nothing: ~
        when: 2024-01-02T03:04:05.250+02:00
stringData:
    # The password of the database.
    password: \"hunter2-hunter2\"
    user: 'admin-user' # never root
    text: |
        first line
        second line
    empty: \"\"
    folded: >-
        folded
        together
type: Opaque
";

/// Encrypts the file with `sops`, given the fields of a creation rule.
fn encrypted_by_sops(sops: &RealSops, holder: &KeyHolder, rule: &str) -> String {
    let recipient = holder.key.recipient();
    let config = format!("creation_rules:\n  - age: {recipient}\n{rule}");
    sops.write(".sops.yaml", &config);
    sops.write("human.yaml", HANDWRITTEN);
    sops.run(&["encrypt", "human.yaml"])
}

const RULE: &str = "    encrypted_regex: ^(data|stringData)$\n";

#[test]
fn we_decrypt_sops_output_under_every_rule() {
    let holder = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    for rule in [
        RULE,
        "    encrypted_regex: ^(data|stringData)$\n    mac_only_encrypted: true\n",
        "    unencrypted_regex: ^(metadata|kind|apiVersion)$\n",
        "    encrypted_suffix: Data\n",
        "    unencrypted_suffix: _clear\n",
        "",
    ] {
        let text = encrypted_by_sops(&sops, &holder, rule);
        let opened = holder.open(&text);
        assert_eq!(
            opened["stringData"]["password"], "hunter2-hunter2",
            "{rule}"
        );
        assert_eq!(opened["stringData"]["folded"], "folded together");
        assert_eq!(opened["metadata"]["annotations"]["mode"], 420);
        assert_eq!(opened["metadata"]["annotations"]["flag"], "yes");
    }
}

fn lines_that_differ(before: &str, after: &str) -> Vec<String> {
    let known: BTreeSet<&str> = before.lines().collect();
    let new = after.lines().filter(|line| !known.contains(line));
    new.map(|line| line.trim().split(':').next().unwrap().to_owned())
        .collect()
}

#[test]
fn a_handwritten_file_keeps_its_order_and_comments() {
    let mut holder = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    let before = encrypted_by_sops(&sops, &holder, RULE);
    let object = holder.open(&before);
    assert_eq!(holder.change(&secret_id(), &before, &object), None);

    let wanted = with(&object, "/stringData/user", json!("other-user"));
    let after = holder.change(&secret_id(), &before, &wanted).unwrap();
    assert_eq!(
        lines_that_differ(&before, &after),
        ["user", "gitops_reverser", "lastmodified", "mac"]
    );
    sops.write("after.yaml", &after);
    let plain = sops.run(&["decrypt", "after.yaml"]);
    for kept in [
        "# Owned by the shop team.\nkind: Secret\n",
        "# the shop",
        "# The password of the database.",
        "# never root",
    ] {
        assert!(plain.contains(kept), "{plain}");
    }
    assert!(plain.contains("user: other-user"));

    let mut grown = wanted.clone();
    grown["stringData"]["added"] = json!("added-value");
    grown["stringData"].as_object_mut().unwrap().remove("text");
    let after = holder.change(&secret_id(), &after, &grown).unwrap();
    assert!(after.contains("# Owned by the shop team.\nkind: Secret\n"));
    let found = sops.decrypt(&after);
    assert_eq!(found["stringData"]["added"], "added-value");
    assert_eq!(found["stringData"].get("text"), None);
}

#[test]
fn a_handwritten_file_is_reencrypted_without_a_private_key() {
    let mut holder = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    let before = encrypted_by_sops(&sops, &holder, RULE);
    let mut object = holder.open(&before);
    object["stringData"]["user"] = json!("other-user");
    let after = holder.rewrite(&secret_id(), &before, &object);
    sops.write("after.yaml", &after);
    let plain = sops.run(&["decrypt", "after.yaml"]);
    assert!(
        plain.contains("# Owned by the shop team.\nkind: Secret\n"),
        "{plain}"
    );
    assert!(plain.contains("user: other-user") && plain.contains("hunter2-hunter2"));
    assert!(!plain.contains("ENC["), "{plain}");
    assert_eq!(holder.open(&after), object);
}

#[test]
fn we_and_sops_reject_a_file_with_a_flipped_byte() {
    let mut holder = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    let text = holder.encrypt_new(&secret_id(), &secret());
    let flips = [
        text.find("password: ENC[AES256_GCM,data:").unwrap() + 31,
        text.find("app: shop").unwrap() + 6,
        text.find("type: Opaque").unwrap() + 8,
        text.find("mac: ENC[AES256_GCM,data:").unwrap() + 26,
        text.find("lastmodified: \"2026").unwrap() + 18,
    ];
    for at in flips {
        let mut broken = text.clone().into_bytes();
        broken[at] = if broken[at] == b'5' { b'4' } else { b'5' };
        let broken = String::from_utf8(broken).unwrap();
        sops.write("broken.yaml", &broken);
        assert!(!sops.succeeds(&["decrypt", "broken.yaml"]), "byte {at}");
        let document = EncryptedDocument::read(&broken).unwrap();
        assert!(document.open(&holder.identities()).is_err(), "byte {at}");
    }
}

#[test]
fn sops_uses_the_generated_configuration() {
    let holder = KeyHolder::new();
    let friend = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    let both: BTreeSet<_> = [holder.key.recipient(), friend.key.recipient()].into();
    sops.write(".sops.yaml", &bootstrap(&both));
    sops.write("human.sops.yaml", HANDWRITTEN);
    sops.run(&["encrypt", "--in-place", "human.sops.yaml"]);
    let text = sops.read("human.sops.yaml");
    let document = EncryptedDocument::read(&text).unwrap();
    let found: BTreeSet<&str> = document.recipients().collect();
    assert_eq!(found, both.iter().map(sops::Recipient::as_str).collect());
    assert!(text.contains("namespace: team-a"));
    assert_eq!(friend.open(&text), holder.open(&text));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), cases: 12, ..ProptestConfig::default() })]

    #[test]
    fn any_object_round_trips_through_sops(object in strategies::object(), other in strategies::object()) {
        let mut holder = KeyHolder::new();
        let sops = RealSops::new(&holder.key);
        let id = vault_id();
        let new = holder.encrypt_new(&id, &object);
        assert_same(&sops.decrypt(&new), &object);
        sops.run(&["rotate", "--in-place", "decrypt.yaml"]);
        let rotated = sops.read("decrypt.yaml");
        assert_eq!(holder.change(&id, &rotated, &object), None);
        if let Some(changed) = holder.change(&id, &rotated, &other) {
            assert_same(&sops.decrypt(&changed), &other);
        }
    }

    #[test]
    fn any_plain_scalar_resolves_as_in_sops(tokens in prop::collection::vec(strategies::token(), 20)) {
        let holder = KeyHolder::new();
        let sops = RealSops::new(&holder.key);
        let lines: String = tokens
            .iter()
            .enumerate()
            .map(|(index, token)| format!("  k{index}: {token}\n"))
            .collect();
        sops.write("plain.yaml", &format!("clear:\n{lines}data:\n{lines}"));
        let recipient = holder.key.recipient();
        let rule = ["--age", recipient.as_str(), "--encrypted-regex", "^data$"];
        let text = sops.run(&[&["encrypt"], &rule[..], &["plain.yaml"]].concat());
        // `sops` cannot decrypt its own output for a negative zero.
        sops.write("sealed.yaml", &text);
        let document = EncryptedDocument::read(&text).unwrap();
        let opened = document.open(&holder.identities());
        assert_eq!(opened.is_ok(), sops.succeeds(&["decrypt", "sealed.yaml"]), "{text}");
        if let Ok(opened) = opened {
            let opened = opened.plaintext().expose();
            assert!(yaml::same(&opened["clear"], &opened["data"]), "{text}");
        }
    }
}

/// The planner's removal mark is such a comment.
#[test]
fn sops_keeps_a_comment_after_the_api_version_readable() {
    const COMMENT: &str = "\n# Added by somebody.\n";
    let mut holder = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    for (id, object) in objects() {
        let marked = holder.encrypt_new(&id, &object).replacen('\n', COMMENT, 1);
        assert!(marked.starts_with("apiVersion:"), "{marked}");
        assert_same(&sops.decrypt(&marked), &object);

        sops.write("marked.yaml", &marked);
        sops.edit("marked.yaml", "s/team-a/edited/");
        let edited = sops.read("marked.yaml");
        assert!(
            edited.contains(COMMENT) && edited.contains("edited"),
            "{edited}"
        );
    }
}
