//! No chart value, flag or CRD field is accepted and then ignored.
//!
//! Each test follows a setting for one step, and so finds settings that were declared and never connected. Whether the
//! effect is the right one is left to the tests of each feature.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use e2e::chart::{folder, objects, overlay};
use e2e::helm::{Helm, Release};
use operator::environment::Environment;
use operator::flags::{self, Parsed};
use operator::settings::Settings;
use serde_json::{Value, json};
use testkit::Workbench;

use super::flags::paths;

/// Installations in which, between them, every value has an object to change.
fn installations() -> [Value; 4] {
    let on = json!({"enabled": true});
    let everything = json!({
        "attribution": {"enabled": true, "admission": on}, "networkPolicy": on, "persistence": on,
        "queue": {"redis": {"addr": "valkey:6379", "auth": {"existingSecret": "valkey"}}},
        "monitoring": {"serviceMonitor": on, "prometheusRule": on, "dashboard": on},
        "quickstart": {"enabled": true, "gitProvider": {"url": "https://git.example.org/demo.git"}},
        // In its default mode, the chart makes new audit certificates at every rendering.
        "servers": {"receiver": on, "metrics": {"tls": on}, "audit": {"tls": {"mode": "secret"}}},
        "tls": {"mode": "cert-manager", "issuerRef": {"name": "company"}},
    });
    let selected = [json!({"apiGroups": [""], "resources": ["pods"]})];
    let alternatives = json!({
        "service": {"type": "ExternalName", "externalName": "localhost"},
        "rbac": {"watchTypes": {"mode": "selected", "selected": selected}},
    });
    // Only a Pod without a volume of its own waits for its successor.
    let with_webhook = json!({"attribution": {"admission": on}});
    [everything, alternatives, json!({}), with_webhook]
}

/// Returns a value that differs from the present one and fits its schema.
fn another(path: &str, present: &Value, schema: &Value) -> Value {
    // Without a volume, the empty default means RollingUpdate.
    if path == "deploymentStrategy.type" {
        return json!("Recreate");
    }
    let choices = schema["enum"].as_array().into_iter().flatten();
    if let Some(choice) = choices.into_iter().find(|choice| *choice != present) {
        return choice.clone();
    }
    let name = path.rsplit('.').next().unwrap();
    match (name, present) {
        ("inClusterKubeProviders", _) => json!(["team/own"]),
        (
            "additionalSensitiveResources"
            | "appliers"
            | "controllers"
            | "drop"
            | "releaseNamespaces",
            _,
        ) => json!(["other"]),
        ("authorMapping", _) => json!([{"username": "a", "name": "b"}]),
        ("chartSources", _) => json!(["https://other"]),
        ("accessModes", _) => json!(["ReadWriteMany"]),
        ("disabled", _) => json!(["GitOpsReverserWatchDown"]),
        ("selected", _) => json!([{"apiGroups": [""], "resources": ["services"]}]),
        ("rollingUpdate", _) => json!({"maxSurge": 2}),
        ("digest", _) => json!(format!("sha256:{}", "0".repeat(64))),
        ("level", _) => json!("debug"),
        ("path", _) => json!("/other"),
        (_, Value::Bool(on)) => json!(!on),
        (_, Value::Number(number)) => json!(number.as_u64().unwrap() + 1),
        (_, Value::String(text)) => json!(format!("1{text}")),
        (_, Value::Array(_) | Value::Null) => json!([{"name": "other"}]),
        (_, Value::Object(_)) => json!({"other": "value"}),
    }
}

#[test]
fn changing_any_value_changes_what_the_chart_renders_or_is_refused() {
    let read = |name: &str| objects(&fs::read_to_string(folder().join(name)).unwrap()).unwrap();
    let (defaults, schema) = (&read("values.yaml")[0], &read("values.schema.json")[0]);
    let (helm, release) = (Helm::new().unwrap(), Release::default());
    let (workbench, chart) = (Workbench::new("values").unwrap(), folder());
    let template = |values: &Value| {
        let file = workbench.write("values.json", values.to_string()).unwrap();
        let (chart, file) = (chart.to_str().unwrap(), file.to_str().unwrap());
        // As an upgrade, which has the hook too.
        let options = ["--is-upgrade", "--kube-version=1.36.0", "--values", file];
        let command = ["template", release.name.as_str(), chart];
        helm.run(None, &[&command[..], &options].concat())
    };
    let installations = installations().map(|values| (template(&values).unwrap(), values));
    for (rendered, values) in &installations {
        assert_eq!(template(values).unwrap(), *rendered, "it is not repeatable");
    }
    let mut all = Vec::new();
    paths(defaults, "", &mut all);
    let has_effect = |path: &String| {
        let parts = || path.split('.');
        let schema = parts().fold(schema, |schema, part| &schema["properties"][part]);
        installations.iter().any(|(before, values)| {
            let present = overlay(defaults.clone(), values);
            let present = parts().fold(&present, |value, part| &value[part]);
            let changed = another(path, present, schema);
            let changed = parts().rfold(changed, |value, part| json!({part: value}));
            match template(&overlay(values.clone(), &changed)) {
                Ok(after) => after != *before,
                Err(error) => {
                    // Only the chart's own refusals count; not a malformed value or a broken template.
                    let error = error.to_string();
                    assert!(error.contains("execution error at"), "{changed}: {error}");
                    true
                }
            }
        })
    };
    let ignored: Vec<&String> = all.iter().filter(|path| !has_effect(path)).collect();
    assert!(ignored.is_empty(), "no effect: {ignored:?}");
}

/// Returns the settings that the components get for a command line, as text; `None` if it is refused.
fn settings_of(words: &[String]) -> Option<String> {
    let environment = Environment::read(|name| match name {
        "POD_NAMESPACE" => Some("ops".to_owned()),
        "POD_IP" => Some("127.0.0.1".to_owned()),
        _ => None,
    });
    let Parsed::Act(line) = flags::parse(words.iter().cloned(), &environment) else {
        return None;
    };
    let settings = Settings::new(&line.flags, &environment).unwrap();
    // The logger takes its flags as they are, so this shows nothing about them; its own tests do.
    Some(format!("{settings:?} {:?}", line.flags.logging))
}

#[test]
fn changing_any_flag_changes_the_settings_of_a_component() {
    let words = |line: &str| Vec::from_iter(line.split_whitespace().map(str::to_owned));
    let command_lines = [
        "--leader-elect --redis-addr=valkey:6379 --author-attribution --audit-cert-path=/audit \
         --metrics-bind-address=:8443 --metrics-cert-path=/metrics",
        "--metrics-bind-address=:8080 --helm-program=/helm",
    ];
    let samples = r#"true false 7 7s 7m 70000 other team/other :7 other:7 debug https://other [{"username":"a","name":"b"}]"#;
    let mut ignored = Vec::new();
    let command = flags::command();
    let arguments = command.get_arguments();
    for argument in arguments.filter(|argument| argument.get_help_heading().is_some()) {
        let flag = argument.get_long().unwrap();
        let choices = argument.get_possible_values();
        let choices = choices.iter().map(|choice| choice.get_name());
        let values: Vec<&str> = choices.chain(samples.split(' ')).collect();
        let has_effect = command_lines.map(words).iter().any(|line| {
            let before = settings_of(line).unwrap();
            values.iter().any(|value| {
                let line = [line.clone(), vec![format!("--{flag}={value}")]].concat();
                settings_of(&line).is_some_and(|after| after != before)
            })
        });
        // Its documented effect is to refuse settings that work with one replica only.
        let refuses = flag == "replica-count" && settings_of(&words("--replica-count=2")).is_none();
        if !has_effect && !refuses {
            ignored.push(flag);
        }
    }
    assert!(ignored.is_empty(), "no effect: {ignored:?}");
}

/// Collects the identifiers in the Rust files below a folder, without comments and tests.
fn identifiers(folder: &Path, found: &mut BTreeSet<String>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy();
        if name.contains("tests") || name.contains("fixture") {
            continue;
        }
        if path.is_dir() {
            identifiers(&path, found);
        } else if name.ends_with(".rs") {
            let text = fs::read_to_string(&path).unwrap();
            let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
            let code = product.lines().filter(|it| !it.trim().starts_with("//"));
            let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '_';
            let words = code.flat_map(|line| line.split(is_separator));
            found.extend(words.map(|word| word.replace('_', "")));
        }
    }
}

/// Collects the paths of the fields in a schema, except for those of Kubernetes' own types.
fn fields(schema: &Value, path: &str, found: &mut Vec<String>) {
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let description = field["description"].as_str().unwrap_or_default();
        if description.starts_with("Always refused") {
            continue;
        }
        let path = format!("{path}.{name}");
        if name != "conditions" && field["properties"].get("matchLabels").is_none() {
            fields(field, &path, found);
            fields(&field["items"], &path, found);
        }
        found.push(path);
    }
}

/// Compares names only: a field passes if the reconcilers use another one of the same name.
#[test]
fn the_reconcilers_name_every_field_of_every_crd() {
    let mut used = BTreeSet::new();
    for name in [
        "reconcilers",
        "target-config",
        "cluster/applier",
        "cluster/client",
    ] {
        let sources = folder().join(format!("../../controllers/{name}/src"));
        identifiers(&sources, &mut used);
    }
    let mut all = Vec::new();
    for file in fs::read_dir(folder().join("crds")).unwrap() {
        let text = fs::read_to_string(file.unwrap().path()).unwrap();
        let crd = &objects(&text).unwrap()[0]["spec"];
        let kind = crd["names"]["kind"].as_str().unwrap();
        let schema = &crd["versions"][0]["schema"]["openAPIV3Schema"];
        for part in ["spec", "status"] {
            let path = format!("{kind}.{part}");
            fields(&schema["properties"][part], &path, &mut all);
        }
    }
    assert!(all.len() > 150, "{all:?}");
    all.retain(|path| !used.contains(&path.rsplit('.').next().unwrap().to_lowercase()));
    assert!(all.is_empty(), "never used: {all:#?}");
}
