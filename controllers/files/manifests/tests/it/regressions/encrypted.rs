//! Secrets.

use manifests::{Decision, FileContent, Intent, Mode, Placement, PruneMode};
use model::{IssueKind, RefusalCode, RefusalScope, Sensitivity};
use serde_json::Value;
use sops::{EncryptedDocument, Identities, NewIdentity};

use crate::support::{TestRepo, changed_lines, decision, encryption, id, path_of};

const PLAIN: [&str; 3] = [
    "hunter2-hunter2",
    "aHVudGVyMi1odW50ZXIy",
    "c2Vjb25kLXZhbHVl",
];

fn secret(name: &str, data: &[(&str, &str)]) -> String {
    let data: String = data
        .iter()
        .map(|(key, value)| format!("  {key}: {value}\n"))
        .collect();
    format!(
        "apiVersion: v1\nkind: Secret\ntype: Opaque\nmetadata:\n  name: {name}\n  namespace: demo\ndata:\n{data}"
    )
}

fn login() -> String {
    secret("login", &[("password", PLAIN[1]), ("user", PLAIN[2])])
}

fn config_map(name: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: demo\ndata:\n  a: {value}\n"
    )
}

const LOGIN: &str = "apps/demo/secrets/login.sops.yaml";

#[test]
fn a_template_that_bundles_secrets_is_refused_with_its_text() {
    let secrets = Sensitivity::default();
    for template in [
        "secrets.sops.yaml",
        "{namespace}/secrets.sops.yaml",
        "{name}.sops.yaml",
    ] {
        let read = Placement::read([("v1/secrets", template)], None, None, &secrets);
        let problems = read.unwrap_err();
        assert_eq!(problems[0].field, "spec.placement.byType[v1/secrets]");
        assert!(problems[0].message.contains(template), "{}", problems[0]);
    }
    assert!(Placement::read([], Some("all.yaml"), None, &secrets).is_err());
    let route = [("v1/secrets", "{namespace}/{name}.sops.yaml")];
    assert!(Placement::read(route, Some("all.yaml"), None, &secrets).is_ok());
}

#[test]
fn an_annotation_that_repeats_a_value_is_left_out_and_reported_until_it_is_removed() {
    let annotated = |note: &str| {
        let annotations = format!("metadata:\n  annotations: {{note: {note}, team: red}}\n");
        login().replace("metadata:\n", &annotations)
    };
    let empty = TestRepo::new().encrypted_for(&NewIdentity::generate());
    let plain = empty.clone().with("apps/login.yaml", &annotated(PLAIN[0]));
    let mut encrypted = empty.clone();
    encrypted.mirror(&annotated("harmless"));
    for (mut repo, keeps_note) in [(empty, false), (plain, false), (encrypted, true)] {
        let outcome = repo.apply(&[repo.upsert(&annotated(PLAIN[0]))]);
        let refusal = outcome.refusals().next().unwrap();
        assert_eq!(refusal.code, RefusalCode::SecretInAnnotation);
        assert!(refusal.message.contains("annotation note,"), "{refusal}");
        assert_eq!(repo.paths(), [LOGIN]);
        let text = repo.text(LOGIN);
        assert!(
            text.contains("team: red") && !text.contains(PLAIN[0]),
            "{text}"
        );
        assert_eq!(text.contains("note: harmless"), keeps_note, "{text}");
        let rotated = secret("login", &[("password", "another-one")]).replace(
            "metadata:\n",
            &format!("metadata:\n  annotations: {{note: {}}}\n", PLAIN[0]),
        );
        for writes in [true, false] {
            let outcome = repo.apply(&[repo.upsert(&rotated)]);
            assert_eq!(outcome.edits.is_empty(), !writes);
            assert_eq!(outcome.refusals().count(), 1);
            assert!(!repo.text(LOGIN).contains(PLAIN[0]));
        }
        repo.mirror(&login());
        assert!(!repo.text(LOGIN).contains("annotations"));
        repo.mirror(&annotated("fixed"));
        assert!(repo.text(LOGIN).contains("note: fixed"));
    }
}

#[test]
fn an_omitted_annotation_is_released_when_it_is_back_at_the_documents_text() {
    let annotated = |note: &str| {
        login().replace(
            "metadata:\n",
            &format!("metadata:\n  annotations: {{note: {note}}}\n"),
        )
    };
    let mut repo = TestRepo::new().encrypted_for(&NewIdentity::generate());
    for (note, refusals) in [("harmless", 0), (PLAIN[0], 1), ("harmless", 0)] {
        let outcome = repo.apply(&[repo.upsert(&annotated(note))]);
        assert_eq!(outcome.refusals().count(), refusals);
        assert_eq!(
            repo.text(LOGIN).matches("omitted-annotations").count(),
            refusals
        );
    }
}

#[test]
fn each_secret_has_a_file_of_its_own() {
    let key = NewIdentity::generate();
    let mut repo = TestRepo::new().encrypted_for(&key);
    let intents = [
        repo.upsert(&login()),
        repo.upsert(&secret("token", &[("t", PLAIN[2])])),
    ];
    repo.apply(&intents);
    assert_eq!(repo.paths(), [LOGIN, "apps/demo/secrets/token.sops.yaml"]);
    for path in repo.paths() {
        assert_eq!(repo.text(&path).matches("\nsops:").count(), 1);
        assert!(!repo.text(&path).contains("\n---\n"));
    }
}

#[test]
fn a_file_that_mixes_encrypted_and_plain_documents_is_left_as_it_is() {
    let key = NewIdentity::generate();
    let mut repo = TestRepo::new().encrypted_for(&key);
    repo.mirror(&login());
    let mixed = format!("{}---\n{}", repo.text(LOGIN), config_map("conf", "one"));
    repo.put(LOGIN, &mixed);
    // An unchanged object is not refused.
    assert_eq!(
        repo.mirror(&config_map("conf", "one")),
        Vec::<String>::new()
    );
    for live in [
        secret("login", &[("password", PLAIN[2])]),
        config_map("conf", "two"),
    ] {
        let refusal = repo.refused(&live);
        assert_eq!(refusal.scope, RefusalScope::Object, "{refusal}");
        assert_eq!(refusal.at.as_ref().unwrap().path.as_str(), LOGIN);
        assert!(refusal.message.contains("document"), "{refusal}");
        assert!(refusal.remedy.contains("file"), "{refusal}");
    }
    let removal = |group, resource, name| Intent::Remove {
        id: id(group, resource, name),
    };
    let outcome = repo.apply(&[removal("", "secrets", "login")]);
    assert!(matches!(decision(&outcome), Decision::Refused(_)));
    assert_eq!(repo.text(LOGIN), mixed);
    // Removing the plaintext document makes the file valid again.
    repo.apply(&[removal("", "configmaps", "conf")]);
    assert_eq!(repo.mirror(&login()), Vec::<String>::new());
}

#[test]
fn encrypted_documents_of_one_file_go_together_or_not_at_all() {
    let mut repo = TestRepo::new().encrypted_for(&NewIdentity::generate());
    repo.mirror(&login());
    let one = repo.text(LOGIN);
    let both = format!("{one}---\n{}", one.replace("name: login", "name: token"));
    repo.put(LOGIN, &both);
    let removals = ["login", "token"].map(|name| Intent::Remove {
        id: id("", "secrets", name),
    });
    for removal in removals.chunks(1) {
        assert!(matches!(
            decision(&repo.apply(removal)),
            Decision::Refused(_)
        ));
        assert_eq!(repo.text(LOGIN), both);
    }
    repo.apply(&removals);
    assert_eq!(repo.find(LOGIN), None);
}

#[test]
fn unchanged_secrets_are_not_encrypted_again() {
    let key = NewIdentity::generate();
    let mut repo = TestRepo::new().encrypted_for(&key);
    let lives: Vec<String> = (0..30)
        .map(|index| {
            secret(
                &format!("s{index}"),
                &[("password", PLAIN[1]), ("user", PLAIN[2])],
            )
        })
        .collect();
    let intents: Vec<Intent> = lives.iter().map(|live| repo.upsert(live)).collect();
    repo.apply(&intents);
    assert_eq!(repo.paths().len(), 30);
    // Restarts and resyncs, with the private key, and with the fingerprint key alone.
    for round in 0..4 {
        if round == 2 {
            let known = repo.encryption.as_mut().unwrap();
            known.identities = std::sync::Arc::default();
        }
        assert!(repo.plan(&intents, Mode::Apply).is_empty(), "round {round}");
    }
}

#[test]
fn changing_one_value_keeps_other_ciphertexts_and_the_data_key() {
    let key = NewIdentity::generate();
    let names = ["a", "b", "c", "d", "e"];
    let live = |c: &str| {
        let data = names.map(|name| (name, if name == "c" { c } else { PLAIN[1] }));
        secret("login", &data)
    };
    for fingerprint in [false, true] {
        let mut repo = TestRepo::new().encrypted_for(&key);
        if !fingerprint {
            repo.encryption.as_mut().unwrap().fingerprint_key = None;
        }
        repo.mirror(&live(PLAIN[1]));
        let lines = repo.mirror(&live(PLAIN[2]));
        let mut keys: Vec<&str> = lines
            .iter()
            .map(|line| line[1..].trim().split(':').next().unwrap())
            .collect();
        keys.sort_unstable();
        keys.dedup();
        let own: &[&str] = if fingerprint {
            &["gitops_reverser"]
        } else {
            &[]
        };
        assert_eq!(keys, [&["c"], own, &["lastmodified", "mac"]].concat());
        assert_eq!(lines.len(), 2 * keys.len());
    }
}

#[test]
fn a_key_file_may_have_several_keys_comments_and_crlf() {
    let [first, second] = [(); 2].map(|()| NewIdentity::generate());
    let entry = |key: &NewIdentity| key.entry().expose().to_string();
    let text = format!(
        "# created by somebody\n\n{}# the older one\n{}",
        entry(&first),
        entry(&second)
    );
    for text in [text.clone(), text.replace('\n', "\r\n")] {
        let identities = Identities::parse(&text).unwrap();
        let recipients = identities.recipients();
        assert_eq!(recipients, [first.recipient(), second.recipient()].into());
        // A file encrypted for either key is decrypted, and no other recipient is added.
        let mut repo = TestRepo::new().encrypted_for(&second);
        repo.encryption.as_mut().unwrap().identities = std::sync::Arc::new(identities);
        repo.mirror(&login());
        let document = EncryptedDocument::read(repo.text(LOGIN)).unwrap();
        let found: Vec<&str> = document.recipients().collect();
        assert_eq!(found, [second.recipient().as_str()]);
        assert_eq!(repo.mirror(&login()), Vec::<String>::new());
    }
    for broken in ["", "# nothing\n", "age1abc\n", "AGE-SECRET-KEY-1BROKEN\n"] {
        let error = Identities::parse(broken).unwrap_err().to_string();
        assert!(!error.contains("BROKEN") && !error.is_empty());
    }
}

#[test]
fn the_first_matching_creation_rule_sets_the_recipients_or_refuses() {
    let [team, everybody, target] = [(); 3].map(|()| NewIdentity::generate());
    let rules = |first: &str, second: &str| {
        format!(
            "creation_rules:\n  - path_regex: apps/.*\\.sops\\.yaml$\n    age: {first}\n  - age: {second}\n"
        )
    };
    let name = |key: &NewIdentity| key.recipient().as_str().to_owned();
    let both = format!("{},{}", name(&team), name(&target));
    let mut repo = TestRepo::new()
        .encrypted_for(&target)
        .with(".sops.yaml", &rules(&both, &name(&everybody)));
    repo.mirror(&login());
    let text = repo.text(LOGIN);
    assert!(text.contains(&name(&team)) && text.contains(&name(&target)));
    assert!(!text.contains(&name(&everybody)));

    let mut repo = TestRepo::new()
        .encrypted_for(&target)
        .with(".sops.yaml", &rules(&name(&team), &name(&everybody)));
    let refusal = repo.refused(&login());
    assert_eq!(refusal.code, RefusalCode::EncryptionNotConfigured);
    for part in [".sops.yaml", "rule 1", &name(&target)] {
        assert!(refusal.message.contains(part), "{refusal}");
    }
}

#[test]
fn conflict_markers_refuse_the_folder_and_leave_the_file() {
    let key = NewIdentity::generate();
    let mut repo = TestRepo::new().encrypted_for(&key);
    repo.mirror(&login());
    let text = repo.text(LOGIN);
    let line = text
        .lines()
        .find(|line| line.contains("password:"))
        .unwrap();
    let conflict = format!("<<<<<<< HEAD\n{line}\n=======\n{line}x\n>>>>>>> theirs");
    let broken = text.replace(line, &conflict);
    repo.put(LOGIN, &broken);
    let refusal = repo.refused(&secret("login", &[("password", PLAIN[2])]));
    assert_eq!(refusal.scope, RefusalScope::Folder);
    assert_eq!(refusal.issue, Some(IssueKind::InvalidYaml));
    let at = refusal.at.as_ref().unwrap();
    assert_eq!(at.path.as_str(), LOGIN);
    assert!(at.line.is_some());
    let removal = Intent::Remove {
        id: id("", "secrets", "login"),
    };
    assert!(repo.plan(&[removal], Mode::Apply).is_empty());
}

#[test]
fn a_file_with_merged_ciphertexts_is_refused_until_deleted() {
    let key = NewIdentity::generate();
    let mut repo = TestRepo::new().encrypted_for(&key);
    repo.mirror(&login());
    let ours = repo.text(LOGIN).to_owned();
    repo.mirror(&secret(
        "login",
        &[("password", PLAIN[2]), ("user", PLAIN[1])],
    ));
    let theirs = repo.text(LOGIN).to_owned();
    let value = |text: &str| {
        let found = text.lines().find(|line| line.contains("password:"));
        found.unwrap().to_owned()
    };
    let mixed = ours.replace(&value(&ours), &value(&theirs));
    assert_ne!(mixed, ours);
    repo.put(LOGIN, &mixed);
    let mut known = vec![encryption(&key); 3];
    known[1].identities = std::sync::Arc::default();
    known[2] = known[1].clone();
    known[2].fingerprint_key = None;
    for encryption in known {
        repo.encryption = Some(encryption);
        let live = secret("login", &[("password", PLAIN[2]), ("user", PLAIN[2])]);
        let refusal = repo.refused(&live);
        assert_eq!(refusal.at.as_ref().unwrap().path.as_str(), LOGIN);
        assert!(
            refusal.message.contains("changed without sops"),
            "{refusal}"
        );
        let remedy = "delete it so that it is written again";
        assert!(refusal.remedy.contains(remedy), "{refusal}");
    }
    // After a user deletes the file, it is written again from the cluster.
    repo.encryption = Some(encryption(&key));
    repo.remove(LOGIN);
    repo.mirror(&login());
    assert!(
        EncryptedDocument::read(repo.text(LOGIN))
            .unwrap()
            .open(&key.identities())
            .is_ok()
    );
}

#[test]
fn without_a_key_secrets_are_refused_and_kept_while_other_objects_are_written() {
    let key = NewIdentity::generate();
    let mut repo = TestRepo::new().encrypted_for(&key);
    repo.mirror(&login());
    let encrypted = repo.text(LOGIN).to_owned();
    repo.encryption = None;
    repo.policy.prune = PruneMode::Always;
    let changed = secret("login", &[("password", PLAIN[2])]);
    let intents = [
        repo.upsert(&changed),
        repo.upsert(&secret("fresh", &[("p", PLAIN[1])])),
        repo.upsert(&config_map("z", "one")),
    ];
    let outcome = repo.apply(&intents);
    assert_eq!(outcome.refusals().count(), 2);
    for refusal in outcome.refusals() {
        assert_eq!(refusal.code, RefusalCode::EncryptionNotConfigured);
        assert_eq!(refusal.issue, Some(IssueKind::PlaintextSensitive));
        assert!(
            refusal.message.contains("no encryption is configured"),
            "{refusal}"
        );
    }
    assert_eq!(repo.text(LOGIN), encrypted);
    assert_eq!(repo.paths(), ["apps/demo/configmaps/z.yaml", LOGIN]);
    for path in repo.paths() {
        assert!(!PLAIN.iter().any(|plain| repo.text(&path).contains(plain)));
    }
    // Once the key is back, the refused Secrets are written.
    repo.encryption = Some(encryption(&key));
    let before = repo.clone();
    repo.apply(&intents);
    assert_eq!(repo.paths().len(), 3);
    assert!(!changed_lines(&before, &repo).is_empty());
    let opened = EncryptedDocument::read(repo.text(LOGIN)).unwrap();
    let opened = opened.open(&key.identities()).unwrap();
    assert_eq!(opened.plaintext().expose()["data"]["password"], PLAIN[2]);
}

fn tenant_secret(version: &str, password: &str) -> String {
    format!(
        "apiVersion: core.cozystack.io/{version}\nkind: TenantSecret\nmetadata:\n  name: t\n  namespace: demo\ndata:\n  password: {password}\n"
    )
}

const LISTED: [&str; 1] = ["core.cozystack.io/tenantsecrets"];

#[test]
fn a_listed_kind_is_encrypted_in_every_version() {
    let key = NewIdentity::generate();
    for version in ["v1alpha1", "v1"] {
        let mut repo = TestRepo::with_sensitive(&LISTED).encrypted_for(&key);
        let intent = repo.upsert(&tenant_secret(version, PLAIN[1]));
        let outcome = repo.apply(&[intent]);
        let [edit] = &outcome.edits[..] else {
            panic!("{outcome:?}");
        };
        assert!(matches!(edit.content, FileContent::Encrypted(_)));
        let path = "apps/demo/core.cozystack.io/tenantsecrets/t.sops.yaml";
        assert_eq!(edit.path, path_of(path));
        assert!(!PLAIN.iter().any(|plain| repo.text(path).contains(plain)));
    }
    for typo in ["core.cozystack.io/tenant/secrets", "/tenantsecrets", ""] {
        assert_eq!(Sensitivity::parse([typo]).unwrap_err(), [typo]);
    }
}

#[test]
fn a_kind_that_is_no_longer_listed_is_not_decrypted() {
    let key = NewIdentity::generate();
    let mut listed = TestRepo::with_sensitive(&LISTED).encrypted_for(&key);
    listed.mirror(&tenant_secret("v1", PLAIN[1]));
    let mut repo = TestRepo::new().encrypted_for(&key);
    repo.files = listed.files;
    for password in [PLAIN[1], PLAIN[2]] {
        let refusal = repo.refused(&tenant_secret("v1", password));
        assert!(refusal.message.contains("encrypted"), "{refusal}");
        assert!(refusal.remedy.contains("sensitive"), "{refusal}");
    }
    // A removal needs no key.
    let removal = Intent::Remove {
        id: id("core.cozystack.io", "tenantsecrets", "t"),
    };
    let outcome = repo.apply(&[removal]);
    assert!(matches!(decision(&outcome), Decision::Removed { .. }));
}

/// Returns the Secret `login` with more lines of metadata, and its values.
fn login_with(metadata: &str, values: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Secret\ntype: Opaque\nmetadata:\n  name: login\n  namespace: demo\n{metadata}{values}\n"
    )
}

#[test]
fn last_applied_annotations_of_other_tools_are_not_written() {
    for name in [
        "kapp.k14s.io/original",
        "kapp.k14s.io/original-diff",
        "objectset.rio.cattle.io/applied",
        "banzaicloud.com/last-applied",
    ] {
        let mut repo = TestRepo::new().encrypted_for(&NewIdentity::generate());
        let copy = format!("  annotations: {{{name}: hunter2}}\n");
        repo.mirror(&login_with(&copy, "data: {p: YQ==}"));
        assert!(!repo.text(LOGIN).contains("hunter2"), "{name}");
    }
}

#[test]
fn the_diff_of_a_removed_encrypted_file_is_withheld() {
    let mut repo = TestRepo::new().encrypted_for(&NewIdentity::generate());
    repo.mirror(&login());
    let id = id("", "secrets", "login");
    let outcome = repo.plan(&[Intent::Remove { id }], Mode::Preview);
    assert_eq!(
        outcome.diff(repo.files.tree()).unwrap(),
        format!("--- a/{LOGIN}\n+++ /dev/null\nContent with a secret differs\n")
    );
}

const OWN_METADATA: &str =
    "  finalizers: [a.b/c]\n  labels: {kustomize.toolkit.fluxcd.io/prune: disabled}\n";

fn without_private_key(mut repo: TestRepo) -> TestRepo {
    repo.encryption.as_mut().unwrap().identities = std::sync::Arc::default();
    repo
}

fn opened(repo: &TestRepo, key: &NewIdentity) -> Value {
    let document = EncryptedDocument::read(repo.text(LOGIN)).unwrap();
    let open = document.open(&key.identities()).unwrap();
    Value::Object(open.plaintext().expose().clone())
}

fn value_of(text: &str) -> Value {
    yaml::values(text).unwrap().remove(0)
}

#[test]
fn a_token_in_a_secret_is_not_overwritten_and_no_value_is_shown() {
    let template = login_with(
        "  labels: {env: '${ENV}'}\n",
        "stringData: {p: '${HIDDEN}'}",
    );
    let mut encrypted = TestRepo::new().encrypted_for(&NewIdentity::generate());
    let plain = encrypted.clone().with("apps/x.yaml", &template);
    encrypted.mirror(&template);
    let live = |env: &str, p: &str| {
        login_with(
            &format!("  labels: {{env: '{env}'}}\n"),
            &format!("data: {{p: {p}}}"),
        )
    };
    for (mut repo, env, field) in [
        (plain, "${ENV}", "stringData.p"),
        (encrypted.clone(), "${ENV}", "stringData.p"),
        (encrypted.clone(), "prod", "metadata.labels.env"),
        (
            without_private_key(encrypted),
            "prod",
            "metadata.labels.env",
        ),
    ] {
        let refusal = repo.refused(&live(env, PLAIN[1]));
        assert_eq!(refusal.code, RefusalCode::RenderDoesNotMatchLive);
        assert_eq!(refusal.at.unwrap().field.as_deref(), Some(field));
        let intent = repo.upsert(&live(env, PLAIN[1]));
        let output = format!("{:?}", repo.plan(&[intent], Mode::Explain));
        assert!(
            output.contains("expected: Withheld, live: Withheld") && output.contains("fix: None")
        );
        assert!(!output.contains("HIDDEN") && !PLAIN.iter().any(|plain| output.contains(plain)));
        // The object is written if the live values contain both tokens literally.
        repo.mirror(&live("${ENV}", "JHtISURERU59IQ=="));
    }
}

#[test]
fn without_a_private_key_a_file_keeps_its_form_and_its_metadata() {
    let key = NewIdentity::generate();
    let mut repo = without_private_key(TestRepo::new().encrypted_for(&key));
    repo.mirror(&login_with("", "stringData: {p: a}"));
    assert_eq!(repo.mirror(&login_with("", "data: {p: YQ==}")), [""; 0]);
    let text = repo
        .text(LOGIN)
        .replace("^(data|stringData)$", "^stringData$");
    repo.put(
        LOGIN,
        &text.replace("metadata:\n", &format!("metadata:\n{OWN_METADATA}")),
    );
    repo.mirror(&login_with(OWN_METADATA, "data: {p: Yg==, q: Yw==}"));
    assert_eq!(
        opened(&repo, &key),
        value_of(&login_with(OWN_METADATA, "stringData: {p: b, q: c}"))
    );
}

#[test]
fn without_a_private_key_no_ciphertext_is_taken_for_a_value() {
    let key = NewIdentity::generate();
    let mut repo = without_private_key(TestRepo::new().encrypted_for(&key));
    let label = "  labels: {data: x}\n";
    repo.mirror(&login_with(
        label,
        "stringData: {p: a}\ndata: {p: Yg==, q: Yg==}",
    ));
    repo.mirror(&login_with(label, "data: {p: Yw==, q: Yg==}"));
    assert_eq!(
        opened(&repo, &key),
        value_of(&login_with(label, "stringData: {p: c}\ndata: {q: Yg==}"))
    );
}

#[test]
fn a_replaced_secret_keeps_its_metadata_but_not_the_copy_of_its_values() {
    let key = NewIdentity::generate();
    let copy = "  annotations: {kubectl.kubernetes.io/last-applied-configuration: hunter2}\n";
    let plain = login_with(&format!("{OWN_METADATA}{copy}"), "data: {p: YQ==}");
    let repo = TestRepo::new()
        .encrypted_for(&key)
        .with("apps/x.yaml", &plain);
    for mut repo in [repo.clone(), without_private_key(repo)] {
        repo.mirror(&plain);
        assert_eq!(opened(&repo, &key), value_of(&plain.replace(copy, "")));
    }
}

#[test]
fn an_encrypted_document_keeps_its_version() {
    let mut repo = TestRepo::with_sensitive(&LISTED).encrypted_for(&NewIdentity::generate());
    repo.mirror(&tenant_secret("v1alpha1", PLAIN[1]));
    for mut repo in [repo.clone(), without_private_key(repo)] {
        assert_eq!(repo.mirror(&tenant_secret("v1", PLAIN[1])), [""; 0]);
        let refusal = repo.refused(&tenant_secret("v1", PLAIN[2]));
        assert!(refusal.message.contains("version"), "{refusal}");
    }
}

#[test]
fn an_encrypted_document_loses_its_namespace_only_with_another_change() {
    let root = "namespace: demo\nresources:\n- demo/secrets/login.sops.yaml\n";
    let mut repo = TestRepo::new().encrypted_for(&NewIdentity::generate());
    repo.mirror(&login());
    repo.put("apps/kustomization.yaml", root);
    repo.policy.serialize_namespace = Some(false);
    let closed = without_private_key(repo.clone());
    repo.encryption.as_mut().unwrap().fingerprint_key = None;
    for mut repo in [repo, closed] {
        assert_eq!(repo.mirror(&login()), [""; 0]);
        repo.mirror(&secret("login", &[("password", PLAIN[2])]));
        assert!(!repo.text(LOGIN).contains("namespace:"));
    }
}

#[test]
fn a_plaintext_secret_alone_at_its_template_path_is_encrypted_in_place() {
    const PLACE: &str = "apps/demo/login.yaml";
    let beside = format!("{}---\n{}", login(), config_map("conf", "one"));
    let mut repo = TestRepo::new()
        .placed([("v1/secrets", "{namespace}/{name}.yaml")])
        .encrypted_for(&NewIdentity::generate());
    for other in [beside, secret("token", &[("t", PLAIN[2])])] {
        repo.put(PLACE, &other);
        assert_eq!(repo.refused(&login()).scope, RefusalScope::Placement);
    }
    repo.put(PLACE, &login());
    let preview = repo.plan(&[repo.upsert(&login())], Mode::Preview);
    assert!(!preview.diff(repo.files.tree()).unwrap().contains(PLAIN[1]));
    repo.mirror(&login());
    assert_eq!(repo.paths(), [PLACE]);
    assert!(EncryptedDocument::read(repo.text(PLACE)).is_ok());
    assert!(!repo.text(PLACE).contains(PLAIN[1]));
    assert_eq!(repo.mirror(&login()), Vec::<String>::new());
}

#[test]
fn a_rule_that_leaves_a_value_in_clear_is_refused_although_nothing_changed() {
    let mut repo = TestRepo::new().encrypted_for(&NewIdentity::generate());
    repo.encryption.as_mut().unwrap().fingerprint_key = None;
    let live = secret("login", &[("password", PLAIN[1])]);
    repo.mirror(&live);
    // The MAC is computed from the plaintext, so it is still valid.
    let text = repo.text(LOGIN);
    let line = text.lines().find(|line| line.contains("password")).unwrap();
    let clear = text
        .replace(line, &format!("  password: {}", PLAIN[1]))
        .replace("data|stringData", "stringData");
    repo.put(LOGIN, &clear);
    let refusal = repo.refused(&live);
    assert!(refusal.message.contains("unencrypted"), "{refusal}");
}

#[test]
fn what_controllers_copy_into_annotations_is_not_written() {
    let copies = format!(
        "metadata:\n  annotations:\n    kopf.zalando.org/last-handled-configuration: {0}\n    openshift.io/token-secret.value: {0}\n",
        PLAIN[0]
    );
    let mut repo = TestRepo::new().encrypted_for(&NewIdentity::generate());
    repo.mirror(&login().replace("metadata:\n", &copies));
    assert!(!repo.text(LOGIN).contains(PLAIN[0]));
}
