//! Credentials and Secret values never leak.

use e2e::env::{EnvOptions, GIT_PASSWORD, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::wait;

use crate::leak_scanner::LeakScanner;

const SECRET_VALUE: &str = "orchid-value-9d3b-nobody-may-see";
/// KubeProviders with their own kubeconfig: one with a token, one with a client certificate.
const OTHER_PROVIDERS: [&str; 2] = ["by-token", "by-key"];

#[test]
fn no_credential_or_secret_value_leaks_to_logs_status_metrics_or_git() {
    let options = EnvOptions::default();
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    env.apply_mirror(&options).unwrap();
    let record = env.logs().join("steps.jsonl");
    let verbose = [
        "--zap-log-level=debug".to_owned(),
        format!("--record-steps={}", record.display()),
    ];
    env.start_operator_with(&verbose).unwrap();
    let scanner = add_credentials(&env);
    env.wait_synced("demo").unwrap();
    for provider in OTHER_PROVIDERS {
        env.wait_synced(provider).unwrap();
    }
    mirror_secrets(&env);
    break_and_repair(&env);
    // A wrong credential of a source has a message of its own.
    break_a_provider(&env);
    for resource in [
        "events",
        "branchstatuses",
        "gitchanges",
        "gitproviders",
        "gitbranches",
        "gittargets",
        "kubeproviders",
        "watchrules",
        "configmaps",
        "leases",
    ] {
        let arguments = ["get", resource, "-A", "-o", "yaml"];
        let text = env.admin.run(&arguments).unwrap();
        scanner.check(&format!("kubectl get {resource}"), text.as_bytes());
    }
    let metrics = std::process::Command::new("curl")
        .args([
            "--silent",
            &format!("http://127.0.0.1:{}/metrics", env.metrics_port),
        ])
        .output()
        .unwrap();
    assert!(metrics.stdout.len() > 1_000, "metrics are served");
    scanner.check("the metrics", &metrics.stdout);
    scanner.check_folder(env.logs());
    env.stop_operator().unwrap();
    scanner.check_folder(env.logs());
    let stores = scanner.check_objects_below(&env.data_folder());
    assert!(stores > 0, "the operator keeps a store");
    scanner.check_objects(env.repository.path());
    check_record(&std::fs::read_to_string(&record).unwrap());
}

/// Adds mirrors through two more KubeProviders, and returns a scanner for all credentials in use.
fn add_credentials(env: &TestEnv) -> LeakScanner {
    env.admin
        .apply(&format!(
            r#"
apiVersion: v1
kind: ServiceAccount
metadata: {{name: mirror, namespace: {TEAM}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{name: mirror, namespace: {TEAM}}}
rules: [{{apiGroups: [""], resources: [configmaps], verbs: [get, list, watch]}}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{name: mirror, namespace: {TEAM}}}
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: Role, name: mirror}}
subjects:
  - {{kind: ServiceAccount, name: mirror, namespace: {TEAM}}}
  - {{kind: User, name: mirror, apiGroup: rbac.authorization.k8s.io}}
"#
        ))
        .unwrap();
    let cluster = &env.control_plane;
    let by_token = cluster.service_account(TEAM, "mirror", None).unwrap();
    let by_key = cluster.certificate_user("mirror", None).unwrap();
    let mut scanner = LeakScanner::default();
    scanner.add(GIT_PASSWORD);
    scanner.add(SECRET_VALUE);
    scanner.add_kubeconfig(env.operator_kubeconfig());
    for (name, kubeconfig) in OTHER_PROVIDERS.iter().zip([by_token, by_key]) {
        scanner.add_kubeconfig(&kubeconfig);
        apply_provider(env, name, &kubeconfig.text().unwrap());
    }
    scanner
}

fn apply_provider(env: &TestEnv, name: &str, kubeconfig: &str) {
    let kind = |kind: &str, spec: Value| {
        json!({
            "apiVersion": "configbutler.ai/v1alpha3", "kind": kind,
            "metadata": {"name": name, "namespace": TEAM}, "spec": spec,
        })
    };
    let items = json!({"apiVersion": "v1", "kind": "List", "items": [
        {
            "apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": name, "namespace": TEAM},
            "stringData": {"value": kubeconfig},
        },
        kind("KubeProvider", json!({"secretRef": {"name": name}})),
        kind("GitTarget", json!({
            "gitBranchRef": {"name": "main"},
            "kubeProviderRef": {"name": name},
            "path": format!("clusters/{name}"),
            "commit": {"window": {"idleTimeout": "1s"}},
        })),
        kind("WatchRule", json!({
            "gitTargetRef": {"name": name},
            "rules": [{"apiGroups": [""], "resources": ["configmaps"]}],
        })),
    ]});
    env.admin.apply(&items.to_string()).unwrap();
}

/// Selects a Secret, which is refused without encryption.
fn mirror_secrets(env: &TestEnv) {
    env.admin
        .apply(&format!(
            r#"
apiVersion: v1
kind: Secret
metadata: {{name: database, namespace: {TEAM}}}
stringData: {{password: {SECRET_VALUE}}}
---
apiVersion: configbutler.ai/v1alpha3
kind: WatchRule
metadata: {{name: secrets, namespace: {TEAM}}}
spec:
  gitTargetRef: {{name: demo}}
  rules: [{{apiGroups: [""], resources: [secrets]}}]
"#
        ))
        .unwrap();
    wait::until("the refusal Event", wait::GENEROUS, || {
        let text = env
            .admin
            .json(&["get", "events", "-n", TEAM])
            .ok()?
            .to_string();
        text.contains("database").then_some(())
    })
    .unwrap();
    // A watch event takes another code path than the snapshot.
    let patch = json!({"stringData": {"more": SECRET_VALUE}}).to_string();
    env.admin
        .run(&["patch", "secret", "database", "-n", TEAM, "-p", &patch])
        .unwrap();
}

/// Causes a push failure, whose error could include the credential.
fn break_and_repair(env: &TestEnv) {
    env.git.stop();
    let create = ["create", "configmap", "waits", "-n", TEAM];
    env.admin
        .run(&[create.as_slice(), &["--from-literal=a=b"]].concat())
        .unwrap();
    wait::until("a failed attempt", wait::GENEROUS, || {
        let arguments = ["get", "branchstatuses", "-A"];
        let text = env.admin.json(&arguments).ok()?.to_string();
        text.contains("Unreachable").then_some(())
    })
    .unwrap();
    env.git.resume().unwrap();
    let path = "team-a/configmaps/waits.yaml";
    env.wait_file(path, |text| text.contains("a: b")).unwrap();
    for provider in OTHER_PROVIDERS {
        let path = format!("clusters/{provider}/{path}");
        wait::until(format!("{path} on the branch"), wait::GENEROUS, || {
            env.repository.file("main", &path).ok()
        })
        .unwrap();
    }
}

/// Revokes the access of the other KubeProviders.
fn break_a_provider(env: &TestEnv) {
    env.admin
        .run(&["delete", "serviceaccount", "mirror", "-n", TEAM])
        .unwrap();
    env.admin
        .run(&["delete", "rolebinding", "mirror", "-n", TEAM])
        .unwrap();
    let name = OTHER_PROVIDERS[0];
    let secret = json!({"stringData": {"value": "no kubeconfig"}}).to_string();
    env.admin
        .run(&["patch", "secret", name, "-n", TEAM, "-p", &secret])
        .unwrap();
    wait::until("the target to fail", wait::GENEROUS, || {
        let arguments = ["get", "gittarget", name, "-n", TEAM, "-o", "wide"];
        let text = env.admin.run(&arguments).ok()?;
        text.contains(" False ").then_some(())
    })
    .unwrap();
}

/// Checks that the recorded steps have no digest of a Secret, which could confirm a guessed value.
fn check_record(record: &str) {
    let (mut secrets, mut others) = (0, 0);
    for line in record.lines() {
        let line: Value = serde_json::from_str(line).unwrap();
        visit(&line, &mut |object| {
            let Some(digest) = object.get("digest").and_then(Value::as_str) else {
                return;
            };
            if object["value"]["kind"] == "Secret" {
                secrets += 1;
                assert_eq!(digest, "", "a Secret has a digest: {}", object["id"]);
                assert_eq!(object["content_digest"], "", "a Secret has a digest");
            } else if object["value"]["kind"] == "ConfigMap" {
                others += 1;
                assert_ne!(digest, "", "a ConfigMap has no digest");
            }
        });
    }
    assert!(secrets > 0 && others > 0, "{secrets} and {others} objects");
}

fn visit(value: &Value, seen: &mut impl FnMut(&Value)) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| visit(item, seen)),
        Value::Object(fields) => {
            seen(value);
            fields.values().for_each(|field| visit(field, seen));
        }
        _ => {}
    }
}
