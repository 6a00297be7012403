//! Secrets reach Git encrypted for the configured recipients, and are rewritten only when they change.

use std::process::Command;

use e2e::env::{EnvOptions, FOLDER, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::{Kubectl, Workbench, network, wait};

use crate::leak_scanner::LeakScanner;

const USER: &str = "marigold-user-41c7";
const PASSWORD: &str = "heliotrope-password-8e02";
const NEXT_PASSWORD: &str = "cornflower-password-55d9";
const FILE: &str = "team-a/secrets/database.sops.yaml";

pub(crate) const MIRRORED: &str = r#"
apiVersion: configbutler.ai/v1alpha3
kind: WatchRule
metadata: {name: secrets, namespace: team-a}
spec:
  gitTargetRef: {name: demo}
  rules:
    - {apiGroups: [""], resources: [secrets], objectSelector: {matchLabels: {mirrored: "true"}}}
"#;

/// Returns the manifest of the Secret.
fn database(password: &str) -> String {
    json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "database", "namespace": TEAM, "labels": {"mirrored": "true"}},
        "stringData": {"user": USER, "password": password, "empty": ""},
    })
    .to_string()
}

pub(crate) fn encrypt_with(env: &TestEnv, recipients: Value) {
    let age = json!({"enabled": true, "recipients": recipients});
    let spec = json!({"encryption": {"secretRef": {"name": "sops-age-key"}, "age": age}});
    let patch = json!({"spec": spec}).to_string();
    let target = ["patch", "gittarget", "demo", "-n", TEAM, "--type=merge"];
    env.admin
        .run(&[&target[..], &["-p", &patch]].concat())
        .unwrap();
}

/// Returns the private key that the operator made.
pub(crate) fn private_key(admin: &Kubectl) -> String {
    let template = "go-template={{range $name, $value := .data}}{{$value | base64decode}}{{end}}";
    let get = ["get", "secret", "sops-age-key", "-n", TEAM, "-o", template];
    admin.run(&get).unwrap()
}

/// Decrypts with the real `sops`.
pub(crate) fn decrypted(text: &str, key: &str) -> Value {
    let workbench = Workbench::new("decrypted").unwrap();
    let file = workbench.write("database.sops.yaml", text).unwrap();
    let output = network::offline_sops()
        .unwrap()
        .args(["decrypt", "--output-type", "json"])
        .arg(&file)
        .env("SOPS_AGE_KEY", key)
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    serde_json::from_slice(&output.stdout).unwrap()
}

fn line<'a>(text: &'a str, key: &str) -> &'a str {
    let found = text.lines().find(|line| line.trim_start().starts_with(key));
    found.unwrap_or_else(|| panic!("no {key} in {text}"))
}

fn condition(env: &TestEnv, type_: &str) -> Value {
    let get = ["get", "gittarget", "demo", "-n", TEAM];
    let target = env.admin.json(&get).unwrap();
    let conditions = target["status"]["conditions"].as_array().unwrap();
    let found = conditions.iter().find(|one| one["type"] == type_);
    found.cloned().unwrap_or_default()
}

fn commits(env: &TestEnv) -> usize {
    env.repository.commits("main").unwrap().len()
}

#[test]
fn a_secret_is_encrypted_with_a_generated_key_and_rewritten_only_on_change() {
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_synced("demo").unwrap();
    let plain = [
        "create",
        "configmap",
        "plain",
        "-n",
        TEAM,
        "--from-literal=a=b",
    ];
    env.admin.run(&plain).unwrap();
    env.admin.apply(&database(PASSWORD)).unwrap();
    env.admin.apply(MIRRORED).unwrap();
    wait::until("the refusal Event", wait::GENEROUS, || {
        let events = env
            .admin
            .json(&["get", "events", "-n", TEAM])
            .ok()?
            .to_string();
        (events.contains("EncryptionNotConfigured") && events.contains("database")).then_some(())
    })
    .unwrap();
    let files = env.repository.files("main").unwrap();
    assert!(
        !files.iter().any(|file| file.contains("database")),
        "{files:?}"
    );

    // Enabling encryption writes the Secret without another edit.
    let made = json!({"extractFromSecret": true, "generateWhenMissing": true});
    encrypt_with(&env, made);
    let encrypted = env.wait_file(FILE, |text| text.contains("ENC[")).unwrap();
    env.wait_ready("demo").unwrap();
    let configured = condition(&env, "EncryptionConfigured");
    assert_eq!(configured["status"], "True", "{configured}");
    assert!(
        configured["message"]
            .as_str()
            .unwrap()
            .contains("only copy"),
        "{configured}"
    );
    let rules = env
        .repository
        .file("main", &format!("{FOLDER}/.sops.yaml"))
        .unwrap();
    assert!(rules.contains("age1"), "{rules}");
    let key = private_key(&env.admin);
    let opened = decrypted(&encrypted, &key);
    let base64 = |value: &Value| value.as_str().unwrap().to_owned();
    assert_eq!(base64(&opened["data"]["user"]), "bWFyaWdvbGQtdXNlci00MWM3");
    assert_eq!(opened["data"]["empty"], "");
    assert_eq!(opened["metadata"]["labels"]["mirrored"], "true");

    // One value changes, and the others keep their ciphertext.
    env.admin.apply(&database(NEXT_PASSWORD)).unwrap();
    let before = line(&encrypted, "password:").to_owned();
    let changed = env
        .wait_file(FILE, |text| line(text, "password:") != before)
        .unwrap();
    assert_eq!(line(&changed, "user:"), line(&encrypted, "user:"));
    let opened = decrypted(&changed, &key);
    assert_ne!(
        opened["data"]["password"],
        decrypted(&encrypted, &key)["data"]["password"]
    );

    check_counted(&env);
    // A restart does not rewrite the file, with or without the private key.
    let quiet = commits(&env);
    env.stop_operator().unwrap();
    env.start_operator().unwrap();
    env.wait_synced("demo").unwrap();
    assert_eq!(commits(&env), quiet);
    let recipient = line(&rules, "- \"age1").trim_matches([' ', '-', '"']);
    let off = json!([{"op": "remove", "path": "/spec/encryption/secretRef"},
        {"op": "replace", "path": "/spec/encryption/age/recipients", "value": {"publicKeys": [recipient]}}]);
    let target = [
        "patch",
        "gittarget",
        "demo",
        "-n",
        TEAM,
        "--type=json",
        "-p",
    ];
    env.admin
        .run(&[&target[..], &[off.to_string().as_str()]].concat())
        .unwrap();
    env.stop_operator().unwrap();
    env.start_operator().unwrap();
    env.wait_synced("demo").unwrap();
    assert_eq!(
        commits(&env),
        quiet,
        "the fingerprint says that nothing changed"
    );

    check_nothing_leaked(&mut env, &key);
}

#[test]
fn a_pipeline_that_applies_each_commit_of_a_secret_causes_none() {
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    let edits = json!({"spec": {"capture": "Edits"}}).to_string();
    let target = ["patch", "gittarget", "demo", "-n", TEAM, "--type=merge"];
    env.admin
        .run(&[&target[..], &["-p", &edits]].concat())
        .unwrap();
    encrypt_with(
        &env,
        json!({"extractFromSecret": true, "generateWhenMissing": true}),
    );
    env.admin.apply(MIRRORED).unwrap();
    env.wait_synced("demo").unwrap();

    env.admin.apply(&database(PASSWORD)).unwrap();
    let first = env.wait_file(FILE, |text| text.contains("ENC[")).unwrap();
    env.admin.apply(&database(NEXT_PASSWORD)).unwrap();
    env.wait_file(FILE, |text| text != first).unwrap();
    let quiet = commits(&env);

    for (password, in_sync) in [(PASSWORD, "False"), (NEXT_PASSWORD, "True")] {
        env.admin.apply(&database(password)).unwrap();
        wait::until(format!("InSync={in_sync}"), wait::GENEROUS, || {
            (condition(&env, "InSync")["status"] == in_sync).then_some(())
        })
        .unwrap_or_else(|error| panic!("{error}: {}", env.explain("demo")));
    }
    assert_eq!(commits(&env), quiet);

    let key = private_key(&env.admin);
    check_nothing_leaked(&mut env, &key);
}

/// Each encryption is counted once, by its reason.
fn check_counted(env: &TestEnv) {
    let metrics = Command::new("curl")
        .args([
            "--silent",
            &format!("http://127.0.0.1:{}/metrics", env.metrics_port),
        ])
        .output()
        .unwrap();
    let metrics = String::from_utf8(metrics.stdout).unwrap();
    let counted: Vec<&str> = metrics
        .lines()
        .filter(|line| line.starts_with("gitopsreverser_secret_encryptions_total"))
        .collect();
    let is_one = |reason: &str| {
        let label = format!("reason=\"{reason}\"");
        counted
            .iter()
            .any(|line| line.contains(&label) && line.ends_with(" 1"))
    };
    assert!(
        is_one("new") && is_one("changed") && counted.len() == 2,
        "{counted:#?}"
    );
}

fn check_nothing_leaked(env: &mut TestEnv, key: &str) {
    let mut scanner = LeakScanner::default();
    for secret in [USER, PASSWORD, NEXT_PASSWORD] {
        scanner.add(secret);
    }
    let private = line(key, "AGE-SECRET-KEY-").trim().to_owned();
    scanner.add(&private);
    for resource in [
        "events",
        "branchstatuses",
        "gitchanges",
        "gittargets",
        "gitbranches",
    ] {
        let get = ["get", resource, "-A", "-o", "yaml"];
        let text = env.admin.run(&get).unwrap();
        scanner.check(&format!("kubectl get {resource}"), text.as_bytes());
    }
    env.stop_operator().unwrap();
    scanner.check_folder(env.logs());
    let stores = scanner.check_objects_below(&env.data_folder());
    assert!(stores > 0, "the operator keeps a store");
    scanner.check_objects(env.repository.path());
}

#[test]
fn an_unusable_key_secret_is_reported_until_it_is_fixed() {
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_synced("demo").unwrap();
    encrypt_with(&env, json!({"extractFromSecret": true}));
    let reason = |wanted: &str| {
        wait::until(format!("the reason {wanted}"), wait::GENEROUS, || {
            let configured = condition(&env, "EncryptionConfigured");
            (configured["reason"] == wanted).then_some(configured)
        })
        .unwrap_or_else(|error| panic!("{error}: {}", env.explain("demo")))
    };
    let missing = reason("SecretCreateDisabled");
    let message = missing["message"].as_str().unwrap();
    assert!(
        message.contains("team-a/sops-age-key does not exist"),
        "{message}"
    );
    let entry = ["create", "secret", "generic", "sops-age-key", "-n", TEAM];
    let bad = ["--from-literal=age.agekey=hunter2-is-no-key"];
    env.admin.run(&[&entry[..], &bad].concat()).unwrap();
    let malformed = reason("InvalidConfig");
    let message = malformed["message"].as_str().unwrap();
    assert!(
        message.contains("age.agekey") && !message.contains("hunter2"),
        "{message}"
    );
    let delete = ["delete", "secret", "sops-age-key", "-n", TEAM];
    env.admin.run(&delete).unwrap();
    let unrelated = ["--from-literal=password=x"];
    env.admin.run(&[&entry[..], &unrelated].concat()).unwrap();
    let generated = json!({"extractFromSecret": true, "generateWhenMissing": true});
    encrypt_with(&env, generated);
    let wanted = ["False", "InvalidConfig", "allow-key-generation"];
    let target = env.conditions(TEAM, "gittarget/demo");
    target.wait_for("EncryptionConfigured", wanted).unwrap();
    env.admin.run(&delete).unwrap();
    reason("Succeeded");
    env.wait_ready("demo").unwrap();

    // The generated key is deleted while the operator is down, and a sensitive type is misspelt.
    env.stop_operator().unwrap();
    env.admin.run(&delete).unwrap();
    env.start_operator_with(&["--additional-sensitive-resources=confgmaps".to_owned()])
        .unwrap();
    let provider = env.conditions(e2e::env::OPERATOR_NAMESPACE, "kubeprovider/local");
    provider
        .wait_for(
            "SensitiveTypesServed",
            ["False", "SensitiveTypeNotServed", "confgmaps"],
        )
        .unwrap();
    let target = env.conditions(TEAM, "gittarget/demo");
    target
        .wait_for("KeyPreserved", ["False", "KeyReplaced", "age1"])
        .unwrap();
    check_ungranted_target(&env);
}

/// A target whose own GitBranch admits it, while the GitProvider does not admit that GitBranch.
fn check_ungranted_target(env: &TestEnv) {
    let object = |kind: &str, spec: Value| {
        let object = json!({
            "apiVersion": "configbutler.ai/v1alpha3", "kind": kind,
            "metadata": {"name": "stranger", "namespace": "default"}, "spec": spec,
        });
        let create = ["create", "--validate=false", "-f", "-"];
        env.admin.run_with_input(&create, &object.to_string())
    };
    let provider = json!({"name": "platform", "namespace": TEAM});
    object(
        "GitBranch",
        json!({"gitProviderRef": provider, "branch": "b"}),
    )
    .unwrap();
    let recipients = json!({"extractFromSecret": true, "generateWhenMissing": true});
    let target = json!({
        "gitBranchRef": {"name": "stranger"}, "path": "apps",
        "kubeProviderRef": {"name": "local", "namespace": e2e::env::OPERATOR_NAMESPACE},
        "encryption": {"secretRef": {"name": "stranger"}, "age": {"enabled": true, "recipients": recipients}},
    });
    object("GitTarget", target).unwrap();
    let target = env.conditions("default", "gittarget/stranger");
    let wanted = ["False", "GitBranchNotReady", "is not admitted"];
    target.wait_for("Ready", wanted).unwrap();
    let kinds = "gitbranches,gittargets,secrets,events";
    let all = env
        .admin
        .run(&["get", kinds, "-n", "default", "-o", "yaml"]);
    let (all, host) = (all.unwrap(), env.git.address().ip().to_string());
    assert!(
        !all.contains("\n  kind: Secret") && !all.contains(&host),
        "{all}"
    );
}
