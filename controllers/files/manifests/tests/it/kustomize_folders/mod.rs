//! Planning in kustomize folders.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test reports a failure by panicking"
)]

mod added_metadata;
mod batches;
mod copied;
mod encrypted;
mod foreign_inputs;
mod generations;
mod hidden;
mod keyed_lists;
mod namespaces;
mod nested;
mod open_builds;
mod patches;
mod prefixes;
mod several_builds;
mod spelling;
mod substitutions;
mod undo;
mod unread;

use crate::support::{TestRepo, id};
use manifests::Intent;

const ROOT: &str = "apps/kustomization.yaml";

const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 1
  template:
    spec:
      containers:
      - name: web
        image: nginx:1.0
";

/// The live Deployment.
fn web(replicas: u32, image: &str) -> String {
    let text = WEB.replace("  name: web\nspec", "  name: web\n  namespace: demo\nspec");
    let text = text.replace("replicas: 1", &format!("replicas: {replicas}"));
    text.replace("nginx:1.0", image)
}

/// A live ConfigMap.
fn config(name: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: demo\ndata:\n  key: {value}\n"
    )
}

/// The same ConfigMap without `metadata.namespace`.
fn bare(name: &str, value: &str) -> String {
    config(name, value).replace("  namespace: demo\n", "")
}

/// Returns the rendered objects of the folder.
fn rendered(repo: &TestRepo) -> Vec<serde_json::Value> {
    let render = kustomize::build(repo.files.tree(), &repo.policy.folder).unwrap();
    render
        .objects
        .iter()
        .map(|object| object.node.to_value())
        .collect()
}

/// Returns the Deployment, which reads a ConfigMap.
fn reading(deployment: &str, name: &str) -> String {
    format!("{deployment}        envFrom:\n        - configMapRef:\n            name: {name}\n")
}

/// Returns everything that a plan for one object shows.
fn shown(repo: &mut TestRepo, live: &str) -> String {
    let outcome = repo.plan(&[repo.upsert(live)], manifests::Mode::Explain);
    let mut text = format!("{outcome:?}{}", outcome.diff(repo.files.tree()).unwrap());
    for explanation in outcome.explanations.objects.values() {
        for value in explanation
            .differences
            .iter()
            .flat_map(|it| [&it.expected, &it.live])
        {
            if let manifests::plan::ShownValue::Value(value) = value {
                text += &value.to_string();
            }
        }
        if let Some(manifests::plan::Change::File(edit)) =
            explanation.fix.as_ref().map(|fix| &fix.change)
        {
            text += &manifests::preview::diff_file(repo.files.tree(), edit).unwrap();
        }
    }
    text
}

fn removal(name: &str) -> Intent {
    Intent::Remove {
        id: id("", "configmaps", name),
    }
}

/// A folder that is one kustomization of this text, over a Deployment and two ConfigMaps in one file.
fn folder(root: &str) -> TestRepo {
    TestRepo::new()
        .with(ROOT, root)
        .with("apps/web.yaml", WEB)
        .with(
            "apps/all.yaml",
            &format!("{}---\n{}", bare("a", "x"), bare("b", "x")),
        )
}
