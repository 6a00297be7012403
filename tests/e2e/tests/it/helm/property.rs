//! Random edits of random charts: the written values render exactly the fields that are not refused.
//!
//! `HELM_SEED` is the first seed, and `HELM_CASES` the number of seeds.

use std::path::Path;

use serde::Deserialize;
use serde_json::{Value, json};
use testkit::Workbench;

use super::case::{command, write};
use crate::rng::{Rng, from_environment};

const WORKLOADS: [&str; 2] = ["api", "worker"];

/// Each field's key and parent, and values that it may have. Many are equal, or change their type when unquoted.
fn fields() -> [(&'static str, &'static str, Value); 7] {
    let container = "/spec/template/spec/containers/0";
    let variable = |name, value| json!({"name": name, "value": value});
    [
        ("replicas", "/spec", json!([0, 2, 3])),
        ("minReadySeconds", "/spec", json!([2, 3, 10_000_000])),
        (
            "annotations",
            "/spec/template/metadata",
            json!([{"a.b/c": "on"}, {"a.b/c": "1.10"}, {"a.b/c": "on", "d": "x: #y\nz\n"}]),
        ),
        (
            "image",
            container,
            json!(["web:2", "web:1.10", "example.com:5000/web:2"]),
        ),
        (
            "args",
            container,
            json!([["--level=2"], ["--level=3", "on"], ["on", "--level=2"]]),
        ),
        (
            "env",
            container,
            json!([
                [variable("A", "2")],
                [variable("A", "null")],
                [variable("A", "2"), variable("B", "010")]
            ]),
        ),
        (
            "resources",
            container,
            json!([{"limits": {"cpu": "2"}}, {"limits": {"cpu": "3", "memory": "1Gi"}}, {"limits": {"memory": "1Gi"}}]),
        ),
    ]
}

#[test]
fn written_values_render_the_edit_and_nothing_else() {
    let first = from_environment("HELM_SEED", 1);
    for seed in (first..).take(from_environment("HELM_CASES", 4) as usize) {
        eprintln!("HELM_SEED={seed}");
        check(
            &mut Rng(seed),
            Workbench::new("helm-property").unwrap().folder(),
        );
    }
}

fn check(rng: &mut Rng, home: &Path) {
    std::fs::create_dir(home.join("tmp")).unwrap();
    let independent = write_chart(rng, home);
    let before = render(home);
    let mut live = before.clone();
    for _ in 0..4 {
        let (key, parent, choices) = &fields()[rng.below(7) as usize];
        let object = &mut live[rng.below(2) as usize];
        object.pointer_mut(parent).unwrap()[key] = pick(rng, choices);
    }
    let refusals = plan(home, &before, &live);
    let after = render(home);
    let common: Value =
        serde_yaml::from_slice(&std::fs::read(home.join("common.yaml")).unwrap()).unwrap();
    for (at, name) in WORKLOADS.into_iter().enumerate() {
        for (key, parent, _) in fields() {
            let [before, live, after] =
                [&before, &live, &after].map(|it| &it[at].pointer(parent).unwrap()[key]);
            let is_refused = refusals
                .iter()
                .any(|it| it.contains(&format!(".{key}")) && it.ends_with(name));
            let context =
                format!("{key} of {name}: {before} to {live} gives {after}, {refusals:?}");
            assert_eq!(after != live, is_refused, "{context}");
            assert!(is_mixture(after, before, live), "{context}");
            // A null removes a chart's default, but may not remove the key of a lower file.
            let is_stuck = loses_key(&common[name][key], live);
            assert!(
                !is_refused || is_stuck || !independent.contains(&(name, key)),
                "{context}"
            );
        }
    }
}

fn loses_key(old: &Value, new: &Value) -> bool {
    old.as_object()
        .into_iter()
        .flatten()
        .any(|(key, it)| new.get(key).is_none_or(|new| loses_key(it, new)))
}

/// Returns whether every part of a value comes from one of two others.
fn is_mixture(value: &Value, a: &Value, b: &Value) -> bool {
    let all = [value, a, b];
    match value {
        Value::Object(_) => all
            .iter()
            .filter_map(|it| it.as_object())
            .flatten()
            .all(|(key, _)| is_mixture(&value[key], &a[key], &b[key])),
        Value::Array(_) => (0..3).all(|at| is_mixture(&value[at], &a[at], &b[at])),
        _ => value == a || value == b,
    }
}

fn pick(rng: &mut Rng, choices: &Value) -> Value {
    choices[rng.below(3) as usize].clone()
}

/// Makes each field hard-coded, shared or independent, and returns the independent ones. All have values, used or not.
fn write_chart(rng: &mut Rng, home: &Path) -> Vec<(&'static str, &'static str)> {
    write(
        &home.join("chart/Chart.yaml"),
        "{apiVersion: v2, name: web, version: 1.0.0}",
    );
    for file in ["chart/values.yaml", "common.yaml", "apps/values.yaml"] {
        let mut values = json!({"unused": 2});
        for section in ["api", "worker", "global"] {
            for (key, _, choices) in fields() {
                if file.starts_with("chart") || rng.below(3) == 0 {
                    values[section][key] = pick(rng, &choices);
                }
            }
        }
        // Helm reads YAML 1.1, in which this word is a boolean.
        write(
            &home.join(file),
            &serde_yaml::to_string(&values)
                .unwrap()
                .replace(" on\n", " 'on'\n"),
        );
    }
    let mut independent = Vec::new();
    for name in WORKLOADS {
        let annotations =
            json!({"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": "shop"});
        let mut object = json!({
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": name, "namespace": "shop", "annotations": annotations},
            "spec": {"template": {"metadata": {}, "spec": {"containers": [{"name": "main"}]}}},
        });
        for (key, parent, choices) in fields() {
            object.pointer_mut(parent).unwrap()[key] = match rng.below(5) {
                0 => pick(rng, &choices),
                1 | 2 => json!(format!("<global.{key}>")),
                _ => {
                    independent.push((name, key));
                    json!(format!("<{name}.{key}>"))
                }
            };
        }
        let template = object
            .to_string()
            .replace("\"<", " {{ toJson .Values.")
            .replace(">\"", " }} ");
        write(
            &home.join(format!("chart/templates/{name}.yaml")),
            &template,
        );
    }
    independent
}

fn render(home: &Path) -> Vec<Value> {
    let mut helm = command(&testkit::tools::helm::program().unwrap(), home);
    let output = helm
        .args("template web chart -f common.yaml -f apps/values.yaml".split(' '))
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_yaml::Deserializer::from_slice(&output.stdout)
        .map(|it| Value::deserialize(it).unwrap())
        .collect()
}

/// Writes the edit, and returns the field and object that each refusal names.
fn plan(home: &Path, before: &[Value], live: &[Value]) -> Vec<String> {
    for (file, items) in [("before.json", before), ("live.json", live)] {
        write(
            &home.join(file),
            &json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string(),
        );
    }
    let output = command(
        &e2e::operator::program()
            .unwrap()
            .with_file_name("kubectl-reverser"),
        home,
    )
    .args("plan --write -o json --path apps --before before.json --upsert live.json".split(' '))
    .args(
        "--helm-chart web=chart --helm-values web=common.yaml --helm-values web=apps/values.yaml"
            .split(' '),
    )
    .output()
    .unwrap();
    assert!(matches!(output.status.code(), Some(0 | 3)), "{output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let messages = report["refusals"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it["message"].as_str().unwrap());
    messages
        .map(|it| it.split(" is not written").next().unwrap().to_owned())
        .collect()
}
