//! Creation and maintenance of the operator's `.sops.yaml`.

#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]

use std::sync::Arc;

use manifests::plan::{EncryptReason, FileContent, Intent, Mode, Outcome, Policy};
use manifests::{Encryption, EncryptionContext, Folder, TypeCatalog};
use model::sanitize::sanitize;
use model::{FilesInMemory, FolderPath, LiveObject, RepoPath, ServedType, TypeId};
use serde_json::json;
use sops::NewIdentity;

const CONFIG: &str = "live/.sops.yaml";

fn served() -> ServedType {
    ServedType {
        type_id: TypeId::new("", "secrets"),
        version: "v1".to_owned(),
        kind: "Secret".to_owned(),
        namespaced: true,
        sensitive: true,
    }
}

fn secret(name: &str) -> Intent {
    let value = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "Opaque",
        "metadata": {"name": name, "namespace": "team"}, "data": {"password": "b3JjaGlk"},
    });
    let live = LiveObject {
        served: Arc::new(served()),
        value: value.as_object().unwrap().clone(),
    };
    Intent::whole(sanitize(&live).unwrap())
}

/// A repository that is written by one target after another.
#[derive(Default)]
struct Repository(FilesInMemory);

impl Repository {
    fn encrypt(&mut self, name: &str, keys: &[&NewIdentity]) -> Outcome {
        let types = [served()];
        let folder = FolderPath::new("live").unwrap();
        let mut policy = Policy::new(folder.clone(), types.iter().collect::<TypeCatalog>());
        policy.bootstrap = true;
        let encryption = Encryption {
            recipients: keys.iter().map(|key| key.recipient()).collect(),
            ..Encryption::default()
        };
        let mut next = 0_u8;
        let mut random = |bytes: &mut [u8]| {
            for byte in bytes {
                next = next.wrapping_mul(41).wrapping_add(7);
                *byte = next;
            }
        };
        let encryption_context = EncryptionContext {
            encryption: &encryption,
            random: &mut random,
            now: 0,
        };
        let mut folder = Folder::new(folder);
        let outcome = manifests::plan(
            &mut folder,
            self.0.tree(),
            &[secret(name)],
            &policy,
            Mode::Apply,
            Some(encryption_context),
        )
        .unwrap();
        for edit in &outcome.edits {
            match &edit.content {
                FileContent::Plain(bytes) => self.0.put(&edit.path, bytes.as_slice()),
                FileContent::Encrypted(bytes) => self.0.put(&edit.path, bytes.as_bytes()),
                FileContent::Removed => self.0.remove(&edit.path),
            }
        }
        outcome
    }

    fn config(&self) -> String {
        let bytes = self.0.bytes(&RepoPath::new(CONFIG).unwrap()).unwrap();
        String::from_utf8(bytes.to_vec()).unwrap()
    }
}

#[test]
fn the_bootstrapped_config_follows_the_recipients_of_the_target() {
    let (one, two) = (NewIdentity::generate(), NewIdentity::generate());
    let mut repository = Repository::default();
    repository.encrypt("first", &[&one]);
    assert!(repository.config().contains(&one.recipient().to_string()));
    repository.encrypt("second", &[&one, &two]);
    assert!(repository.config().contains(&two.recipient().to_string()));
    repository.encrypt("third", &[&two]);
    assert!(!repository.config().contains(&one.recipient().to_string()));
    let quiet = repository.encrypt("fourth", &[&two]);
    let reasons: Vec<_> = quiet.encrypted.iter().map(|one| one.reason).collect();
    assert_eq!(reasons, [EncryptReason::New]);
    assert!(quiet.edits.iter().all(|edit| edit.path.as_str() != CONFIG));
}

#[test]
fn a_user_edited_config_is_not_rewritten() {
    let (one, two) = (NewIdentity::generate(), NewIdentity::generate());
    let mut repository = Repository::default();
    repository.encrypt("first", &[&one]);
    let edited = format!("{}# ours now\n", repository.config());
    let path = RepoPath::new(CONFIG).unwrap();
    repository.0.put(&path, edited.as_bytes());
    let outcome = repository.encrypt("second", &[&one, &two]);
    let output: Vec<_> = outcome.refusals().map(ToString::to_string).collect();
    assert_eq!(output.len(), 1, "the rule lacks a recipient of the target");
    assert!(
        output[0].contains(&two.recipient().to_string()),
        "{output:?}"
    );
    assert_eq!(repository.config(), edited);
    let outcome = repository.encrypt("second", &[&one]);
    assert_eq!(outcome.refusals().count(), 0);
    assert_eq!(repository.config(), edited);
}

#[test]
fn the_reason_for_encrypting_again_is_reported() {
    let (one, two) = (NewIdentity::generate(), NewIdentity::generate());
    let mut repository = Repository::default();
    repository.encrypt("first", &[&one]);
    let again = repository.encrypt("first", &[&two]);
    let reasons: Vec<_> = again.encrypted.iter().map(|one| one.reason).collect();
    assert_eq!(
        reasons,
        [EncryptReason::Unproven],
        "neither a key nor a fingerprint"
    );
    assert_eq!(again.counts().encrypted, 1);
    let mut plain = Repository::default();
    let path = RepoPath::new("live/team/secrets/first.yaml").unwrap();
    let text = "apiVersion: v1\nkind: Secret\nmetadata: {name: first, namespace: team}\ndata: {password: b2xk}\n";
    plain.0.put(&path, text.as_bytes());
    let replaced = plain.encrypt("first", &[&one]);
    let reasons: Vec<_> = replaced.encrypted.iter().map(|one| one.reason).collect();
    assert_eq!(reasons, [EncryptReason::Replaced]);
}

#[test]
fn an_unreadable_config_refuses_the_secret() {
    let one = NewIdentity::generate();
    let texts: [&[u8]; 3] = [b"creation_rules: {}\n", b"creation_rules: [\n", &[0xff]];
    for text in texts {
        let mut repository = Repository::default();
        repository
            .0
            .put(&RepoPath::new(".sops.yaml").unwrap(), text);
        let outcome = repository.encrypt("first", &[&one]);
        let output: Vec<_> = outcome.refusals().map(ToString::to_string).collect();
        assert!(
            output.len() == 1 && output[0].contains(".sops.yaml"),
            "{output:?}"
        );
        assert!(outcome.edits.is_empty());
    }
}
