//! Adopting a hand-written folder: no duplicate documents, Secrets join its kustomization, stale recipients are reported.

use e2e::env::{EnvOptions, FOLDER, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::wait;

const OLD: &str = "age10h93jpx3vf07ec27chkdmz7hxq0ugjy67gpfpjuut7nffhz56ceqt2jld3";
const NEW: &str = "age1d8yp9l3u3g96nnf20xtq0z6kntf9pw628llu54p9udd8ywe3y3vqhv0mnh";
const BARE: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: bare\ndata:\n  level: info\n---\n";
const JSON: &str = r#"{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "json", "namespace": "team-a"}, "data": {"level": "info"}}"#;

fn apply(env: &TestEnv, kind: &str, name: &str, data: Value) {
    let metadata = json!({"name": name, "namespace": TEAM, "labels": {"mirrored": "true"}});
    let object = json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, "data": data});
    env.admin.apply(&object.to_string()).unwrap();
}

fn configure(env: &TestEnv, spec: Value) {
    let patch = json!({"spec": spec}).to_string();
    let words = [
        "patch",
        "gittarget",
        "demo",
        "-n",
        TEAM,
        "--type=merge",
        "-p",
        &patch,
    ];
    env.admin.run(&words).unwrap();
}

fn encrypt_for(env: &TestEnv, recipient: &str) {
    let age = json!({"enabled": true, "recipients": {"publicKeys": [recipient]}});
    configure(env, json!({"encryption": {"age": age}}));
}

fn wait_stale(env: &TestEnv, count: &str) {
    let get = [
        "get",
        "gittarget",
        "demo",
        "-n",
        TEAM,
        "-o",
        "jsonpath={.status.staleRecipientFiles}",
    ];
    wait::until("the count of stale recipients", wait::GENEROUS, || {
        (env.admin.run(&get).ok()?.trim() == count).then_some(())
    })
    .unwrap();
}

#[test]
fn adoption_adds_no_duplicates_registers_secrets_and_reports_stale_recipients() {
    let seed = [
        (
            "kustomization.yaml",
            "resources:\n- bare.yaml\n- map.json\n",
        ),
        ("bare.yaml", BARE),
        ("map.json", JSON),
    ];
    let seed = seed.map(|(name, text)| (format!("{FOLDER}/{name}"), text.to_owned()));
    let env = TestEnv::start(EnvOptions {
        seed: seed.into(),
        ..EnvOptions::default()
    })
    .unwrap();
    env.wait_synced("demo").unwrap();
    let target = env.conditions(TEAM, "gittarget/demo");

    apply(&env, "ConfigMap", "json", json!({"level": "debug"}));
    let edited = env
        .wait_file("map.json", |text| text.contains("debug"))
        .unwrap();
    serde_json::from_str::<Value>(&edited).unwrap();

    apply(&env, "ConfigMap", "bare", json!({"level": "debug"}));
    target
        .wait_for(
            "Ready",
            ["False", "WriteBoundaryRefused", "serializeNamespace: false"],
        )
        .unwrap();
    assert_eq!(env.repository.files("main").unwrap().len(), 3);
    configure(&env, json!({"serializeNamespace": false}));
    env.wait_file("bare.yaml", |text| text.contains("debug"))
        .unwrap();

    encrypt_for(&env, OLD);
    target
        .wait_for(
            "EncryptionConfigured",
            ["True", "Succeeded", "one recipient"],
        )
        .unwrap();
    apply(&env, "Secret", "login", json!({"password": "b25l"}));
    let selected = json!({"apiGroups": [""], "resources": ["secrets"], "objectSelector": {"matchLabels": {"mirrored": "true"}}});
    let rule = json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": "WatchRule",
        "metadata": {"name": "secrets", "namespace": TEAM},
        "spec": {"gitTargetRef": {"name": "demo"}, "rules": [selected]},
    });
    env.admin.apply(&rule.to_string()).unwrap();
    env.wait_file("login.sops.yaml", |text| text.contains(OLD))
        .unwrap();
    env.wait_file("kustomization.yaml", |text| {
        text.contains("- login.sops.yaml")
    })
    .unwrap();

    encrypt_for(&env, NEW);
    wait_stale(&env, "1");
    target
        .wait_for(
            "EncryptionConfigured",
            ["True", "Succeeded", "login.sops.yaml"],
        )
        .unwrap();
    // The .sops.yaml that came with the Secret follows the target, so the next write drops the old recipient.
    apply(&env, "Secret", "login", json!({"password": "dHdv"}));
    env.wait_file("login.sops.yaml", |text| {
        text.contains(NEW) && !text.contains(OLD)
    })
    .unwrap();
    wait_stale(&env, "");
    env.wait_ready("demo").unwrap();
}

#[test]
fn an_overlay_edits_its_patches_and_overrides_its_base_once_the_target_allows_it() {
    let map = |data: &str| {
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: app\n  labels: {{mirrored: \"true\"}}\ndata:\n{data}"
        )
    };
    let root = "namespace: team-a\nresources:\n- ../../base\ncomponents:\n- part\n";
    let component = "kind: Component\npatches:\n- target: {kind: ConfigMap}\n  patch: |-\n    - op: replace\n      path: /data/level\n      value: info\n";
    let seed = vec![
        (
            "base/kustomization.yaml".to_owned(),
            "resources: [app.yaml]\n".to_owned(),
        ),
        (
            "base/app.yaml".to_owned(),
            map("  level: quiet\n  interval: 5m\n"),
        ),
        (format!("{FOLDER}/kustomization.yaml"), root.to_owned()),
        (
            format!("{FOLDER}/part/kustomization.yaml"),
            component.to_owned(),
        ),
    ];
    let env = TestEnv::start(EnvOptions {
        seed,
        ..EnvOptions::default()
    })
    .unwrap();
    env.wait_synced("demo").unwrap();
    apply(
        &env,
        "ConfigMap",
        "app",
        json!({"level": "debug", "interval": "5m"}),
    );
    let target = env.conditions(TEAM, "gittarget/demo");
    target
        .wait_for(
            "Ready",
            ["False", "WriteBoundaryRefused", "spec.kustomize.patches"],
        )
        .unwrap();

    configure(&env, json!({"kustomize": {"patches": "Author"}}));
    let edited = component.replace("info", "debug");
    env.wait_file("part/kustomization.yaml", |text| {
        text.trim_end() == edited.trim_end()
    })
    .unwrap();
    apply(
        &env,
        "ConfigMap",
        "app",
        json!({"level": "debug", "interval": "1m"}),
    );
    env.wait_file("configmap-app-patch.yaml", |text| {
        text.contains("interval: 1m")
    })
    .unwrap();
    apply(
        &env,
        "ConfigMap",
        "app",
        json!({"level": "debug", "interval": "5m"}),
    );
    env.wait_file("kustomization.yaml", |text| {
        text.trim_end() == root.trim_end()
    })
    .unwrap();
    assert_eq!(env.repository.files("main").unwrap().len(), 4);
    env.wait_ready("demo").unwrap();
}
