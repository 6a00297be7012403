//! Bugs that users of encrypted manifests reported, each tested with the real `sops`.
#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

use std::sync::Arc;

use crate::support::real::RealSops;
use crate::support::{KeyHolder, NOW, fingerprint_key, map, secret_id, vault_id};
use manifests::folder::built_in_types;
use manifests::{
    Encryption, EncryptionContext, FileContent, Folder, Intent, Mode, Outcome, Policy, TypeCatalog,
    plan,
};
use model::sanitize::sanitize;
use model::{FilesInMemory, FolderPath, LiveObject, RepoPath, Sensitivity, ServedType};
use serde_json::{Map, Value, json};
use sops::EncryptedDocument;

/// A repository whose target encrypts for one key holder.
struct Fixture {
    files: FilesInMemory,
    encryption: Encryption,
    draws: u8,
}

impl Fixture {
    fn new(holder: &KeyHolder) -> Self {
        Self {
            files: FilesInMemory::default(),
            encryption: Encryption {
                recipients: holder.recipients(),
                identities: Arc::new(holder.identities()),
                fingerprint_key: Some(fingerprint_key()),
                key_service: None,
            },
            draws: 0,
        }
    }

    fn plan(&mut self, objects: &[Value]) -> Outcome {
        let types = built_in_types(&Sensitivity::default());
        let catalog = types.iter().collect::<TypeCatalog>();
        let policy = Policy::new(FolderPath::new("apps").unwrap(), catalog);
        let intents: Vec<Intent> = objects
            .iter()
            .map(|object| upsert(&types, object))
            .collect();
        let mut draws = self.draws;
        let mut random = |bytes: &mut [u8]| {
            for byte in bytes {
                draws = draws.wrapping_mul(37).wrapping_add(11);
                *byte = draws;
            }
        };
        let encryption_context = EncryptionContext {
            encryption: &self.encryption,
            random: &mut random,
            now: NOW,
        };
        let mut folder = Folder::new(policy.folder.clone());
        let tree = self.files.tree();
        let outcome = plan(
            &mut folder,
            tree,
            &intents,
            &policy,
            Mode::Apply,
            Some(encryption_context),
        );
        self.draws = draws;
        outcome.unwrap()
    }

    /// Plans and commits.
    fn apply(&mut self, objects: &[Value]) -> Outcome {
        let outcome = self.plan(objects);
        assert_eq!(outcome.refusals().count(), 0);
        for edit in &outcome.edits {
            match &edit.content {
                FileContent::Plain(bytes) => self.files.put(&edit.path, bytes.as_slice()),
                FileContent::Encrypted(bytes) => self.files.put(&edit.path, bytes.as_bytes()),
                FileContent::Removed => self.files.remove(&edit.path),
            }
        }
        outcome
    }

    fn put(&mut self, path: &str, text: &str) {
        self.files
            .put(&RepoPath::new(path).unwrap(), text.as_bytes());
    }

    fn text(&self, path: &str) -> String {
        let bytes = self.files.bytes(&RepoPath::new(path).unwrap()).unwrap();
        String::from_utf8(bytes.to_vec()).unwrap()
    }
}

fn upsert(types: &[ServedType], object: &Value) -> Intent {
    let served = types.iter().find(|served| served.kind == object["kind"]);
    let live = LiveObject {
        served: Arc::new(served.unwrap().clone()),
        value: object.as_object().unwrap().clone(),
    };
    Intent::whole(sanitize(&live).unwrap())
}

fn secret(name: &str, data: &Value) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Secret", "type": "Opaque",
        "metadata": {"name": name, "namespace": "team-a", "resourceVersion": "7"}, "data": data,
    })
}

fn path(name: &str) -> String {
    format!("apps/team-a/secrets/{name}.sops.yaml")
}

#[test]
fn sops_decrypts_every_planned_file() {
    let holder = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    let mut fixture = Fixture::new(&holder);
    let names = ["one", "two", "three"];
    let data = |name: &str| json!({"who": name});
    let objects = names.map(|name| secret(name, &data(name)));
    fixture.apply(&objects);
    for name in names {
        assert_eq!(sops.decrypt(&fixture.text(&path(name)))["data"], data(name));
    }
    // `sops` cannot decrypt the file either once a plain document is appended.
    let plain =
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: c, namespace: team-a}\ndata: {a: b}\n";
    let mixed = format!("{}---\n{plain}", fixture.text(&path("one")));
    sops.write("mixed.yaml", &mixed);
    assert!(!sops.succeeds(&["decrypt", "mixed.yaml"]));
    fixture.put(&path("one"), &mixed);
    let changed = secret("one", &json!({"who": "else"}));
    let outcome = fixture.plan(&[changed]);
    assert!(outcome.is_empty());
    assert_eq!(outcome.refusals().count(), 1);
}

/// A sensitive object with comments where they were seen to break the message authentication code.
const COMMENTED: &str = "\
apiVersion: example.org/v1
kind: Vault
metadata:
    name: login
    namespace: team-a
# Above what is encrypted.
spec:
    # Above a key.
    user: first-user # behind a value
    list:
        # Above the first item.
        - one-item
        # Above an item.
        - two-item
";

#[test]
fn encrypted_comments_survive_an_edit_and_a_new_data_key() {
    let mut holder = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    let recipient = holder.key.recipient();
    sops.write("vault.yaml", COMMENTED);
    let rule = ["--age", recipient.as_str(), "--encrypted-regex", "^spec$"];
    let theirs = sops.run(&[&["encrypt"], &rule[..], &["vault.yaml"]].concat());
    assert!(theirs.contains("#ENC["), "{theirs}");
    let object = holder.open(&theirs);
    assert_eq!(object["spec"]["list"], json!(["one-item", "two-item"]));
    assert_eq!(holder.change(&vault_id(), &theirs, &object), None);

    let mut wanted = object.clone();
    wanted["spec"]["list"] = json!(["one-item", "other-item"]);
    let ours = holder.change(&vault_id(), &theirs, &wanted).unwrap();
    assert_eq!(
        Value::Object(sops.decrypt(&ours)),
        Value::Object(wanted.clone())
    );
    let document = sops::EncryptedDocument::read(&theirs).unwrap();
    let open = document.open(&holder.identities()).unwrap();
    let rekeyed = holder.encrypt(None, |it| {
        let key = it.new_key(&[recipient].into())?;
        it.change_for(&vault_id(), &open, &wanted, key)
    });
    sops.write("theirs.yaml", &theirs);
    let expected = sops
        .run(&["decrypt", "theirs.yaml"])
        .replace("two-item", "other-item");
    assert_eq!(expected.matches("# ").count(), 5);
    for text in [crate::support::text(rekeyed.unwrap()), ours] {
        sops.write("ours.yaml", &text);
        assert_eq!(sops.run(&["decrypt", "ours.yaml"]), expected);
    }
    // Run `sops` again on our output.
    sops.run(&["set", "ours.yaml", "[\"spec\"][\"user\"]", "\"third-user\""]);
    let again = holder.open(&sops.read("ours.yaml"));
    assert_eq!(again["spec"]["user"], "third-user");
    assert_eq!(again["spec"]["list"], wanted["spec"]["list"]);
}

#[test]
fn an_unchanged_secret_is_not_rewritten_after_a_sops_edit() {
    let holder = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    let mut fixture = Fixture::new(&holder);
    let five = |c: &str| json!({"a": "QQ==", "b": "Qg==", "c": c, "d": "RA==", "e": "RQ=="});
    fixture.apply(&[secret("s", &five("Qw=="))]);
    sops.write("s.yaml", &fixture.text(&path("s")));
    sops.run(&["set", "s.yaml", "[\"data\"][\"c\"]", "\"ZWxzZQ==\""]);
    let edited = sops.read("s.yaml");
    fixture.put(&path("s"), &edited);
    assert!(fixture.plan(&[secret("s", &five("ZWxzZQ=="))]).is_empty());
    fixture.apply(&[secret("s", &five("TmV3"))]);
    let after = fixture.text(&path("s"));
    assert_eq!(sops.decrypt(&after)["data"], five("TmV3"));
    for key in ["  a:", "  b:", "  d:", "  e:", "enc: |"] {
        let line = |text: &str| {
            text.lines()
                .find(|line| line.contains(key))
                .map(str::to_owned)
        };
        assert_eq!(line(&edited), line(&after), "{key}");
    }
}

#[test]
fn secret_values_round_trip_byte_for_byte() {
    let holder = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    let mut fixture = Fixture::new(&holder);
    let data = json!({
        // A Java keystore header, a base64 string, an empty value and a line with its newline.
        "k.jks": "/u3+7QAAAAIAAAAB", "b": "YUdWc2JHOD0=", "e": "", "line": "b25lIGxpbmUK", "n": "MDA3",
    });
    let live = secret("b", &data);
    fixture.apply(std::slice::from_ref(&live));
    let opened = sops.decrypt(&fixture.text(&path("b")));
    assert_eq!(opened["data"], data);
    assert_eq!(opened.get("stringData"), None);
    assert!(fixture.plan(&[live]).is_empty());
}

#[test]
fn a_file_keeps_its_use_of_string_data() {
    let mut holder = KeyHolder::new();
    let sops = RealSops::new(&holder.key);
    let mut fixture = Fixture::new(&holder);
    let written: Map<String, Value> = map(json!({
        "apiVersion": "v1", "kind": "Secret", "type": "Opaque",
        "metadata": {"name": "login", "namespace": "team-a"},
        "data": {"binary": "/u3+7Q=="}, "stringData": {"password": "aGVsbG8=", "line": "one\n"},
    }));
    let text = holder.encrypt_new(&secret_id(), &written);
    fixture.put(&path("login"), &text);
    // The API server returns all values under `data`.
    let live = |password: &str| {
        secret(
            "login",
            &json!({"binary": "/u3+7Q==", "password": password, "line": "b25lCg=="}),
        )
    };
    assert!(fixture.plan(&[live("YUdWc2JHOD0=")]).is_empty());
    fixture.apply(&[live("b3RoZXI=")]);
    let opened = sops.decrypt(&fixture.text(&path("login")));
    assert_eq!(opened["stringData"]["line"], "one\n");
    let mut held = opened["data"].as_object().unwrap().clone();
    let stated = opened["stringData"].as_object().unwrap();
    assert_eq!(held.remove("binary"), Some(json!("/u3+7Q==")));
    let password = stated.get("password").cloned();
    assert_eq!(password, Some(json!("other")), "{opened:?}");
    assert!(held.is_empty(), "{held:?}");
    let document = fixture.text(&path("login"));
    assert!(EncryptedDocument::read(&document).is_ok());
}
