//! A folder that people wrote: no object gets a twin, Secrets enter its kustomization, and old recipients are reported.

use e2e::stage::{FOLDER, Setting, Stage, TEAM};
use serde_json::{Value, json};
use testkit::wait;

const OLD: &str = "age10h93jpx3vf07ec27chkdmz7hxq0ugjy67gpfpjuut7nffhz56ceqt2jld3";
const NEW: &str = "age1d8yp9l3u3g96nnf20xtq0z6kntf9pw628llu54p9udd8ywe3y3vqhv0mnh";
const BARE: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: bare\ndata:\n  level: info\n---\n";
const JSON: &str = r#"{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "json", "namespace": "team-a"}, "data": {"level": "info"}}"#;

fn apply(stage: &Stage, kind: &str, name: &str, data: Value) {
    let metadata = json!({"name": name, "namespace": TEAM, "labels": {"mirrored": "true"}});
    let object = json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, "data": data});
    stage.admin.apply(&object.to_string()).unwrap();
}

fn configure(stage: &Stage, spec: Value) {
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
    stage.admin.run(&words).unwrap();
}

fn encrypt_for(stage: &Stage, recipient: &str) {
    let age = json!({"enabled": true, "recipients": {"publicKeys": [recipient]}});
    configure(stage, json!({"encryption": {"age": age}}));
}

fn wait_stale(stage: &Stage, count: &str) {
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
        (stage.admin.run(&get).ok()?.trim() == count).then_some(())
    })
    .unwrap();
}

#[test]
fn an_adopted_folder_gets_no_twins_takes_secrets_and_reports_old_recipients() {
    let seed = [
        (
            "kustomization.yaml",
            "resources:\n- bare.yaml\n- map.json\n",
        ),
        ("bare.yaml", BARE),
        ("map.json", JSON),
    ];
    let seed = seed.map(|(name, text)| (format!("{FOLDER}/{name}"), text.to_owned()));
    let stage = Stage::start(Setting {
        seed: seed.into(),
        ..Setting::default()
    })
    .unwrap();
    stage.wait_current("demo").unwrap();
    let target = stage.conditions(TEAM, "gittarget/demo");

    apply(&stage, "ConfigMap", "json", json!({"level": "debug"}));
    let edited = stage
        .wait_file("map.json", |text| text.contains("debug"))
        .unwrap();
    serde_json::from_str::<Value>(&edited).unwrap();

    apply(&stage, "ConfigMap", "bare", json!({"level": "debug"}));
    target
        .wait_for(
            "Ready",
            ["False", "WriteBoundaryRefused", "serializeNamespace: false"],
        )
        .unwrap();
    assert_eq!(stage.repository.files("main").unwrap().len(), 3);
    configure(&stage, json!({"serializeNamespace": false}));
    stage
        .wait_file("bare.yaml", |text| text.contains("debug"))
        .unwrap();

    encrypt_for(&stage, OLD);
    target
        .wait_for(
            "EncryptionConfigured",
            ["True", "Succeeded", "one recipient"],
        )
        .unwrap();
    apply(&stage, "Secret", "login", json!({"password": "b25l"}));
    let selected = json!({"apiGroups": [""], "resources": ["secrets"], "objectSelector": {"matchLabels": {"mirrored": "true"}}});
    let rule = json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": "WatchRule",
        "metadata": {"name": "secrets", "namespace": TEAM},
        "spec": {"gitTargetRef": {"name": "demo"}, "rules": [selected]},
    });
    stage.admin.apply(&rule.to_string()).unwrap();
    stage
        .wait_file("login.sops.yaml", |text| text.contains(OLD))
        .unwrap();
    stage
        .wait_file("kustomization.yaml", |text| {
            text.contains("- login.sops.yaml")
        })
        .unwrap();

    encrypt_for(&stage, NEW);
    wait_stale(&stage, "1");
    target
        .wait_for(
            "EncryptionConfigured",
            ["True", "Succeeded", "login.sops.yaml"],
        )
        .unwrap();
    // The .sops.yaml that came with the Secret follows the target, so the next write drops the old recipient.
    apply(&stage, "Secret", "login", json!({"password": "dHdv"}));
    stage
        .wait_file("login.sops.yaml", |text| {
            text.contains(NEW) && !text.contains(OLD)
        })
        .unwrap();
    wait_stale(&stage, "");
    stage.wait_ready("demo").unwrap();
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
    let stage = Stage::start(Setting {
        seed,
        ..Setting::default()
    })
    .unwrap();
    stage.wait_current("demo").unwrap();
    apply(
        &stage,
        "ConfigMap",
        "app",
        json!({"level": "debug", "interval": "5m"}),
    );
    let target = stage.conditions(TEAM, "gittarget/demo");
    target
        .wait_for(
            "Ready",
            ["False", "WriteBoundaryRefused", "spec.kustomize.patches"],
        )
        .unwrap();

    configure(&stage, json!({"kustomize": {"patches": "Author"}}));
    let edited = component.replace("info", "debug");
    stage
        .wait_file("part/kustomization.yaml", |text| {
            text.trim_end() == edited.trim_end()
        })
        .unwrap();
    apply(
        &stage,
        "ConfigMap",
        "app",
        json!({"level": "debug", "interval": "1m"}),
    );
    stage
        .wait_file("configmap-app-patch.yaml", |text| {
            text.contains("interval: 1m")
        })
        .unwrap();
    apply(
        &stage,
        "ConfigMap",
        "app",
        json!({"level": "debug", "interval": "5m"}),
    );
    stage
        .wait_file("kustomization.yaml", |text| {
            text.trim_end() == root.trim_end()
        })
        .unwrap();
    assert_eq!(stage.repository.files("main").unwrap().len(), 4);
    stage.wait_ready("demo").unwrap();
}
