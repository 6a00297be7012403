//! Encrypted files whose recipients are no longer the wanted ones.

use std::collections::BTreeSet;

use manifests::folder::RecipientSource;
use manifests::{Folder, Mode, plan};
use sops::{EncryptedDocument, NewIdentity};

use crate::support::{TestRepo, path_of};

const FILE: &str = "apps/demo/secrets/s.sops.yaml";

fn secret(value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: s, namespace: demo}}\ndata: {{a: {value}, b: a2VwdA==}}\n"
    )
}

fn rule(key: &NewIdentity) -> String {
    format!("creation_rules:\n- age: {}\n", key.recipient())
}

/// A Secret that is encrypted for `old`, under a target that names `new`.
fn rotated(old: &NewIdentity, new: &NewIdentity) -> TestRepo {
    let mut repo = TestRepo::new().encrypted_for(old);
    repo.mirror(&secret("b25l"));
    repo.encryption.as_mut().unwrap().recipients = BTreeSet::from([new.recipient()]);
    repo
}

fn stale(repo: &TestRepo, folder: &mut Folder) -> Vec<RecipientSource> {
    let tree = repo.files.tree();
    plan(folder, tree, &[], &repo.policy, Mode::Inspect, None).unwrap();
    let recipients = &repo.encryption.as_ref().unwrap().recipients;
    folder
        .stale_recipients(tree, recipients)
        .unwrap()
        .values()
        .cloned()
        .collect()
}

fn opens(repo: &TestRepo, key: &NewIdentity) -> bool {
    let document = EncryptedDocument::read(repo.text(FILE)).unwrap();
    document.open(&key.identities()).is_ok()
}

#[test]
fn without_a_rule_the_file_keeps_its_recipients_and_is_reported() {
    let (old, new) = (NewIdentity::generate(), NewIdentity::generate());
    let mut repo = rotated(&old, &new);
    let mut folder = Folder::new(repo.policy.folder.clone());
    repo.mirror(&secret("dHdv"));
    assert!(opens(&repo, &old));
    assert_eq!(stale(&repo, &mut folder), [RecipientSource::Target]);
    // A rule comes before the target, wherever it appears, and so does a changed target.
    for config in [".sops.yaml", "apps/demo/.sops.yaml"] {
        repo.put(config, &rule(&old));
        assert_eq!(stale(&repo, &mut folder), []);
        repo.remove(config);
        assert_eq!(stale(&repo, &mut folder), [RecipientSource::Target]);
    }
    assert_eq!(stale(&repo.encrypted_for(&old), &mut folder), []);
}

#[test]
fn a_write_follows_the_matching_rule_with_a_new_data_key() {
    let (old, new) = (NewIdentity::generate(), NewIdentity::generate());
    let ours = sops::sops_config::bootstrap(&BTreeSet::from([old.recipient()]));
    for (config, has_key) in [(rule(&new), true), (rule(&new), false), (ours, true)] {
        let mut repo = rotated(&old, &new).with(".sops.yaml", &config);
        if !has_key {
            repo.encryption.as_mut().unwrap().identities = Default::default();
        }
        let mut folder = Folder::new(repo.policy.folder.clone());
        assert_eq!(
            stale(&repo, &mut folder),
            [RecipientSource::Rule(path_of(".sops.yaml"))]
        );
        assert_eq!(repo.mirror(&secret("b25l")), [""; 0]);
        let changed = repo.mirror(&secret("dHdv"));
        assert!(
            changed.iter().any(|line| line.starts_with("+  b: ENC[")),
            "{changed:?}"
        );
        assert!(opens(&repo, &new) && !opens(&repo, &old));
        assert_eq!(stale(&repo, &mut folder), []);
    }
}

#[test]
fn a_changed_rule_that_lacks_a_recipient_of_the_target_refuses_the_write() {
    let mut repo = rotated(&NewIdentity::generate(), &NewIdentity::generate())
        .with(".sops.yaml", &rule(&NewIdentity::generate()));
    let refusal = repo.refused(&secret("dHdv"));
    assert!(
        refusal.message.contains("creation rule 1 lacks"),
        "{refusal}"
    );
}

#[test]
fn an_age_key_beside_others_edits_the_file_and_drops_none() {
    const PGP: &str = "sops:\n  pgp:\n    - fp: AB\n      enc: x\n";
    let key = NewIdentity::generate();
    for (config, expected) in [
        (
            sops::sops_config::bootstrap(&[key.recipient()].into()),
            None,
        ),
        (
            "creation_rules:\n- encrypted_regex: data\n".to_owned(),
            None,
        ),
        (rule(&key) + "  pgp: AB\n", None),
        (
            rule(&key) + "  pgp: CD\n",
            Some(RecipientSource::SopsRule(path_of(".sops.yaml"))),
        ),
    ] {
        let mut repo = rotated(&key, &key).with(".sops.yaml", &config);
        let mixed = repo.text(FILE).replace("sops:\n", PGP);
        repo.put(FILE, &mixed);
        assert!(!repo.mirror(&secret("dHdv")).is_empty());
        assert!(opens(&repo, &key) && repo.text(FILE).contains(PGP));
        let mut folder = Folder::new(repo.policy.folder.clone());
        assert_eq!(stale(&repo, &mut folder).pop(), expected);
        repo.encryption.as_mut().unwrap().identities = Default::default();
        assert!(repo.refused(&secret("b25l")).message.contains("PGP"));
    }
}
