//! Refusals to encrypt a sensitive object.

use model::{IssueKind, RefusalCode};
use sops::NewIdentity;

use crate::refusals::case::Case;
use crate::support::{TestRepo, encryption};

const FILE: &str = "apps/demo/secrets/login.sops.yaml";
const KEPT: &str = "age1t7rxyev2z3rw82stdlrrepyc39nvn86l5078zqkf5uasdy86jp6svpy7pa";

fn login(password: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Secret\nmetadata:\n  name: login\n  namespace: demo\ndata:\n  password: {password}\n"
    )
}

pub(crate) fn cases() -> Vec<Case> {
    let parts = [keys(), configurations(), files(), kinds()];
    parts.into_iter().flatten().collect()
}

fn not_encrypted(reason: &str) -> Case {
    let code = RefusalCode::EncryptionNotConfigured;
    Case::object(code, IssueKind::PlaintextSensitive, reason).live([&login("cGxhaW4=")])
}

fn with_key(repo: &mut TestRepo) {
    repo.encryption = Some(encryption(&NewIdentity::generate()));
}

fn keys() -> Vec<Case> {
    vec![
        not_encrypted("no encryption and no document").repaired(with_key),
        not_encrypted("no encryption and an encrypted document")
            .given(|repo| {
                encrypted_before(repo);
                repo.encryption = None;
            })
            .at(FILE)
            .line("apiVersion")
            .repaired(with_key),
        not_encrypted("encryption without a recipient")
            .given(|repo| repo.encryption = Some(manifests::Encryption::default()))
            .repaired(with_key),
    ]
}

/// Unusable `.sops.yaml` files. The repair lists the target's recipient.
fn configurations() -> Vec<Case> {
    let cases: [(&str, &str); 6] = [
        (
            "a configuration of SOPS that is no YAML",
            "creation_rules: [\n",
        ),
        (
            "a configuration of SOPS of another form",
            "creation_rules:\n  - age: {}\n",
        ),
        (
            "a rule for an unsupported key type",
            "creation_rules:\n  - pgp: AB12\n",
        ),
        (
            "a rule that splits the key",
            "creation_rules:\n  - shamir_threshold: 2\n    key_groups:\n      - age: [KEPT]\n      - age: [KEPT]\n",
        ),
        (
            "a rule with a recipient of another kind",
            "creation_rules:\n  - age: ssh-ed25519 AAAA\n",
        ),
        (
            "a rule without a recipient of the target",
            "creation_rules:\n  - age: KEPT\n",
        ),
    ];
    cases
        .into_iter()
        .map(|(reason, text)| {
            not_encrypted(reason)
                .given(move |repo| {
                    with_key(repo);
                    repo.put(".sops.yaml", &text.replace("KEPT", KEPT));
                })
                .at(".sops.yaml")
                .repaired(|repo| {
                    let recipients = &repo.encryption.as_ref().unwrap().recipients;
                    let ours = recipients.first().unwrap().to_string();
                    repo.put(
                        ".sops.yaml",
                        &format!("creation_rules:\n  - age: {ours},{KEPT}\n"),
                    );
                })
        })
        .collect()
}

/// Encrypts the Secret with its previous value and keeps the private key.
fn encrypted_before(repo: &mut TestRepo) {
    with_key(repo);
    repo.mirror(&login("b2xk"));
}

fn written_otherwise(from: &'static str, to: &'static str) -> impl Fn(&mut TestRepo) {
    move |repo| {
        encrypted_before(repo);
        let text = repo.text(FILE).to_owned();
        assert!(text.contains(from), "{from}");
        repo.put(FILE, &text.replacen(from, to, 1));
    }
}

/// Encrypted files that cannot be updated. The repair encrypts the file again.
fn files() -> Vec<Case> {
    let cases: [(&str, &str, &str); 13] = [
        (
            "a file for an unsupported key type",
            "  age:\n",
            "  pgp:\n    - fp: AB\n      enc: x\n  former:\n",
        ),
        (
            "a file whose key is split",
            "  age:\n",
            "  key_groups: [{pgp: [{fp: AB}]}, {pgp: [{fp: CD}]}]\n  former:\n",
        ),
        ("a file without a date", "  lastmodified:", "  last:"),
        (
            "a file whose rule leaves values clear",
            "encrypted_regex: ^(data|stringData)$",
            "encrypted_regex: ^none$",
        ),
        (
            "a file whose rule hides the identity",
            "encrypted_regex: ^(data|stringData)$",
            "encrypted_regex: .*",
        ),
        (
            "a file with two rules",
            "  encrypted_regex:",
            "  encrypted_suffix: x\n  encrypted_regex:",
        ),
        (
            "a file whose values were changed without sops",
            "name: login\n",
            "name: login\n  labels: {a: b}\n",
        ),
        (
            "a file with a value in clear that must not be",
            "password: ENC[",
            "other: clear\n  password: ENC[",
        ),
        (
            "a file whose rule is no expression",
            "encrypted_regex: ^(data|stringData)$",
            "encrypted_regex: \"(\"",
        ),
        (
            "a file whose rule goes by comments",
            "encrypted_regex: ^(data|stringData)$",
            "encrypted_comment_regex: secret",
        ),
        (
            "a file with a damaged value",
            "password: ENC[AES256_GCM,data:",
            "password: ENC[AES256_GCM,data:AAAA",
        ),
        (
            "a file with a damaged key",
            "-----BEGIN AGE",
            "-----BEGIN AGX",
        ),
        (
            "a file with an anchor",
            "kind: Secret",
            "kind: &kind Secret",
        ),
    ];
    let mut cases: Vec<Case> = cases
        .into_iter()
        .map(|(reason, from, to)| {
            not_encrypted(reason)
                .given(written_otherwise(from, to))
                .at(FILE)
                .line("apiVersion")
                .repaired(encrypted_anew)
        })
        .collect();
    cases.extend([mixed(), several(), unsupported_recipient()]);
    cases
}

fn several() -> Case {
    not_encrypted("a file with two encrypted documents")
        .given(|repo| {
            encrypted_before(repo);
            let text = repo.text(FILE).to_owned();
            repo.put(
                FILE,
                &format!("{text}---\n{}", text.replace("login", "other")),
            );
        })
        .at(FILE)
        .line("apiVersion")
        .repaired(encrypted_anew)
}

fn unsupported_recipient() -> Case {
    not_encrypted("an unsupported recipient and no private key")
        .given(|repo| {
            written_otherwise("recipient: age1", "recipient: age1yubikey1")(repo);
            let known = repo.encryption.as_mut().unwrap();
            known.identities = std::sync::Arc::default();
        })
        .at(FILE)
        .line("apiVersion")
        .repaired(encrypted_anew)
}

fn mixed() -> Case {
    let plain = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: conf\n  namespace: demo\ndata:\n  a: one\n";
    Case::object(
        RefusalCode::WriteBoundaryRefused,
        IssueKind::NonEditableDocument,
        "a plain document in a file with an encrypted one",
    )
    .given(move |repo| {
        encrypted_before(repo);
        let text = repo
            .text(FILE)
            .replace("apiVersion: v1", "apiVersion: 'v1'");
        repo.put(FILE, &format!("{text}---\n{plain}"));
    })
    .at(FILE)
    .line("apiVersion: v1")
    .repaired(move |repo| {
        encrypted_anew(repo);
        repo.put("apps/conf.yaml", plain);
    })
}

/// Replaces the file with a valid encrypted one.
fn encrypted_anew(repo: &mut TestRepo) {
    repo.remove(FILE);
    encrypted_before(repo);
}

fn kinds() -> Vec<Case> {
    let tenant = |more: &str| {
        format!(
            "apiVersion: core.cozystack.io/v1\nkind: TenantSecret\nmetadata:\n  name: t\n  namespace: demo\n{more}"
        )
    };
    let listed = |repo: &mut TestRepo| {
        *repo = TestRepo::with_sensitive(&["core.cozystack.io/tenantsecrets"]);
        with_key(repo);
    };
    let unlisted = |repo: &mut TestRepo| {
        let files = repo.files.clone();
        *repo = TestRepo::new();
        repo.files = files;
    };
    let data = tenant("data:\n  p: cGxhaW4=\n");
    let before = tenant("data:\n  p: b2xk\n");
    vec![
        not_encrypted("a sensitive kind with a field that hides which object it is")
            .live([&tenant("labels: {p: cGxhaW4=}\n")])
            .given(listed)
            .repaired(unlisted),
        not_encrypted("a sensitive kind with a field where sops keeps its own data")
            .live([&tenant("sops: {p: cGxhaW4=}\n")])
            .given(listed)
            .repaired(unlisted),
        not_encrypted("a number that SOPS cannot hold")
            .live([&tenant("data:\n  p: 18446744073709551615\n")])
            .given(listed)
            .repaired(unlisted),
        Case::object(
            RefusalCode::EncryptionNotConfigured,
            IssueKind::NonEditableDocument,
            "an encrypted document of a kind that is not sensitive",
        )
        .live([&data])
        .given(move |repo| {
            listed(repo);
            repo.mirror(&before);
            let (files, encryption) = (repo.files.clone(), repo.encryption.clone());
            *repo = TestRepo::new();
            repo.files = files;
            repo.encryption = encryption;
        })
        .at("apps/demo/core.cozystack.io/tenantsecrets/t.sops.yaml")
        .line("apiVersion")
        .repaired(move |repo| {
            let (files, encryption) = (repo.files.clone(), repo.encryption.clone());
            listed(repo);
            repo.files = files;
            repo.encryption = encryption;
        }),
    ]
}
