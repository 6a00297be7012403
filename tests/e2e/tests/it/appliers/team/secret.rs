//! The shop's Secret, which Git has encrypted with age. The record has its decrypted fields.

use std::collections::BTreeMap;
use std::sync::Mutex;

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use e2e::env::{FOLDER, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::oracle::record::{FILE, Key, Record};
use testkit::{GitClone, network};

use crate::appliers::client::{Client, SECRET};
use crate::encrypted::{MIRRORED, decrypted, encrypt_with};

pub(super) const NAME: &str = "login";
pub(super) const FIELDS: [&str; 2] = ["data.user", "data.password"];
const AGE_KEY: &str = include_str!("../../../../data/formats-1/age-key.txt");

/// Creates the Secret, and has the target of the default mirror encrypt it.
pub(in crate::appliers) fn mirror(env: &TestEnv, client: &Client) {
    let key = json!({"stringData": {"team.agekey": AGE_KEY}});
    client.create(SECRET, TEAM, "sops-age-key", key);
    encrypt_with(env, json!({"extractFromSecret": true}));

    env.admin.apply_all(&[document()]).unwrap();
    env.admin.apply(MIRRORED).unwrap();
}

/// Adds the Secret to a working tree, encrypted by the real sops.
pub(super) fn create(clone: &GitClone) -> Result<()> {
    let mut words = AGE_KEY.split_whitespace();
    let recipient = words.find(|word| word.starts_with("age1"));
    let rules = json!({"creation_rules": [{"age": recipient, "encrypted_regex": "^data$"}]});
    clone.write(".sops.yaml", &serde_yaml::to_string(&rules)?)?;

    let path = format!("{FOLDER}/{NAME}.sops.yaml");
    clone.write(&path, &serde_yaml::to_string(&document())?)?;
    let output = network::offline_sops()?
        .args(["encrypt", "--in-place", &path])
        .current_dir(clone.path())
        .output()?;
    ensure!(output.status.success(), "{output:?}");
    Ok(())
}

fn document() -> Value {
    let first = STANDARD.encode("first");
    let fields = json!({
        "metadata": {"labels": {"mirrored": "true"}},
        "type": "Opaque",
        "data": {"user": first, "password": first},
    });
    SECRET.object(TEAM, NAME, fields)
}

/// Returns a value for `data`, and has rule 7 look for it in both of its forms.
pub(super) fn hide(record: &mut Record, value: &str) -> String {
    // With the suffix, no value is part of another.
    let plain = format!("{value}-in-confidence");
    let encoded = STANDARD.encode(&plain);
    record.secrets.extend([plain, encoded.clone()]);
    encoded
}

/// Decrypts a file. Most commits have the same text as their parent, so sops runs once for each text.
pub(super) fn decrypt(text: &str) -> Value {
    static KNOWN: Mutex<BTreeMap<String, Value>> = Mutex::new(BTreeMap::new());
    let mut known = KNOWN.lock().unwrap();
    let entry = known.entry(text.to_owned());
    entry.or_insert_with(|| decrypted(text, AGE_KEY)).clone()
}

/// Requires the last edit at the tip, because rule 2 excuses a hidden value that is not written.
pub(super) fn check_last_edit(record: &Record) -> Option<String> {
    let edits = record.edits().filter(|(_, key)| key.object == NAME);
    let Some((number, key)) = edits.last() else {
        return Some("nobody has edited the Secret".to_owned());
    };

    let is_in_git = record.git().get(key) == record.actions[number].writes[key].as_ref();
    (!is_in_git).then(|| format!("#{number}, the last edit of the Secret, is not in Git"))
}

/// Drops the texts of the Secret's file, in which each write also changes the lines that belong to sops.
pub(super) fn forget_ciphertexts(record: &mut Record) {
    for commit in &mut record.commits {
        if let Some(path) = commit.fields.get(&Key::new(NAME, FILE)) {
            commit.files.remove(path);
        }
    }
}
