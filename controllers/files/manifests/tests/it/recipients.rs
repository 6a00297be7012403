//! Encrypted files whose recipients are no longer the wanted ones.

use std::collections::BTreeSet;

use manifests::folder::RecipientSource;
use manifests::{Folder, Mode, plan};
use sops::{EncryptedDocument, NewIdentity};

use crate::support::{Bed, path_of};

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
fn rotated(old: &NewIdentity, new: &NewIdentity) -> Bed {
    let mut bed = Bed::new().encrypted_for(old);
    bed.mirror(&secret("b25l"));
    bed.encryption.as_mut().unwrap().recipients = BTreeSet::from([new.recipient()]);
    bed
}

fn stale(bed: &Bed, folder: &mut Folder) -> Vec<RecipientSource> {
    let tree = bed.files.tree();
    plan(folder, tree, &[], &bed.policy, Mode::Inspect, None).unwrap();
    let recipients = &bed.encryption.as_ref().unwrap().recipients;
    folder
        .stale_recipients(tree, recipients)
        .unwrap()
        .values()
        .cloned()
        .collect()
}

fn opens(bed: &Bed, key: &NewIdentity) -> bool {
    let document = EncryptedDocument::read(bed.text(FILE)).unwrap();
    document.open(&key.identities()).is_ok()
}

#[test]
fn without_a_rule_the_file_keeps_its_recipients_and_is_reported() {
    let (old, new) = (NewIdentity::generate(), NewIdentity::generate());
    let mut bed = rotated(&old, &new);
    let mut folder = Folder::new(bed.policy.folder.clone());
    bed.mirror(&secret("dHdv"));
    assert!(opens(&bed, &old));
    assert_eq!(stale(&bed, &mut folder), [RecipientSource::Target]);
    // A rule comes before the target, wherever it appears, and so does a changed target.
    for config in [".sops.yaml", "apps/demo/.sops.yaml"] {
        bed.put(config, &rule(&old));
        assert_eq!(stale(&bed, &mut folder), []);
        bed.remove(config);
        assert_eq!(stale(&bed, &mut folder), [RecipientSource::Target]);
    }
    assert_eq!(stale(&bed.encrypted_for(&old), &mut folder), []);
}

#[test]
fn a_write_follows_the_matching_rule_with_a_new_data_key() {
    let (old, new) = (NewIdentity::generate(), NewIdentity::generate());
    let ours = sops::sops_config::bootstrap(&BTreeSet::from([old.recipient()]));
    for (config, has_key) in [(rule(&new), true), (rule(&new), false), (ours, true)] {
        let mut bed = rotated(&old, &new).with(".sops.yaml", &config);
        if !has_key {
            bed.encryption.as_mut().unwrap().identities = Default::default();
        }
        let mut folder = Folder::new(bed.policy.folder.clone());
        assert_eq!(
            stale(&bed, &mut folder),
            [RecipientSource::Rule(path_of(".sops.yaml"))]
        );
        assert_eq!(bed.mirror(&secret("b25l")), [""; 0]);
        let changed = bed.mirror(&secret("dHdv"));
        assert!(
            changed.iter().any(|line| line.starts_with("+  b: ENC[")),
            "{changed:?}"
        );
        assert!(opens(&bed, &new) && !opens(&bed, &old));
        assert_eq!(stale(&bed, &mut folder), []);
    }
}

#[test]
fn a_changed_rule_that_lacks_a_recipient_of_the_target_refuses_the_write() {
    let mut bed = rotated(&NewIdentity::generate(), &NewIdentity::generate())
        .with(".sops.yaml", &rule(&NewIdentity::generate()));
    let refusal = bed.refused(&secret("dHdv"));
    assert!(
        refusal.message.contains("creation rule 1 lacks"),
        "{refusal}"
    );
}
