//! New objects in builds that add labels or annotations.

use std::sync::Arc;

use manifests::Intent;
use model::FieldPath;
use sops::NewIdentity;

use crate::kustomize_folders::{ROOT, bare, config};
use crate::support::{TestRepo, line_of};

const LABEL: &str = "labels:\n- pairs: {team: red}\n";
const TEMPLATES: &str = "labels:\n- pairs: {team: red}\n  includeTemplates: true\n";
const SELECTORS: &str = "commonLabels: {team: red}\n";
const NOTE: &str = "commonAnnotations: {note: x}\n";

fn adding(settings: &str) -> TestRepo {
    TestRepo::new().with(ROOT, &format!("namespace: demo\nresources: []\n{settings}"))
}

fn with_metadata(object: &str, line: &str) -> String {
    object.replacen("metadata:\n", &format!("metadata:\n  {line}\n"), 1)
}

/// A live workload whose selector and template have these labels.
fn workload(api_version: &str, kind: &str, labels: &str) -> String {
    format!(
        "apiVersion: {api_version}\nkind: {kind}\nmetadata:\n  name: web\n  namespace: demo\nspec:\n  \
         selector:\n    matchLabels: {{{labels}}}\n  template:\n    metadata:\n      labels: {{{labels}}}\n    \
         spec:\n      containers:\n      - name: web\n        image: nginx:1.0\n"
    )
}

fn deployment(labels: &str) -> String {
    workload("apps/v1", "Deployment", labels)
}

#[test]
fn an_object_without_the_added_metadata_is_written_and_edited_before_it_is_applied() {
    for settings in [LABEL, TEMPLATES, NOTE, &format!("{TEMPLATES}{NOTE}")] {
        let mut repo = adding(settings);
        let live = deployment("app: web");
        repo.mirror(&live);
        let text = repo.text("apps/web.yaml");
        assert!(!text.contains("team") && !text.contains("note"), "{text}");
        assert_eq!(repo.mirror(&live), Vec::<String>::new());
        assert_eq!(repo.mirror(&live.replace("1.0", "1.1")).len(), 2);
    }
}

#[test]
fn a_secret_without_the_added_metadata_is_written() {
    let mut repo = adding(&format!("{SELECTORS}{NOTE}")).encrypted_for(&NewIdentity::generate());
    let live = config("login", "YQ==").replace("ConfigMap", "Secret");
    assert!(!repo.mirror(&live).is_empty());
    assert_eq!(repo.mirror(&live), Vec::<String>::new());
}

#[test]
fn an_object_with_a_part_of_the_added_metadata_is_written_and_stays_in_sync() {
    let mut repo = adding(&format!("{LABEL}{NOTE}"));
    let live = with_metadata(&config("new", "x"), "labels: {team: red}");
    assert!(!repo.mirror(&live).is_empty());
    assert_eq!(repo.mirror(&live), Vec::<String>::new());
    let applied = with_metadata(&live, "annotations: {note: x}");
    assert_eq!(repo.mirror(&applied), Vec::<String>::new());
    repo.refused(&config("new", "x"));
}

#[test]
fn a_new_object_whose_selector_or_immutable_template_would_change_is_refused() {
    let claims = "  volumeClaimTemplates:\n  - metadata: {name: data}\n";
    let set = workload("apps/v1", "StatefulSet", "app: web") + claims;
    let job = workload("batch/v1", "Job", "app: web");
    for (settings, live, words) in [
        (SELECTORS, deployment("app: web"), "a selector"),
        (TEMPLATES, set, "an immutable template"),
        (TEMPLATES, job, "an immutable template"),
    ] {
        let mut repo = adding(settings);
        let refusal = repo.refused(&live);
        assert!(refusal.message.contains(words), "{refusal}");
        let line = line_of(repo.text(ROOT), "team: red");
        assert_eq!(refusal.at.unwrap().line, Some(line));
    }
}

#[test]
fn removing_added_metadata_from_an_applied_object_is_refused() {
    let document = |settings: &str| {
        let root = format!("namespace: demo\nresources: [a.yaml]\n{settings}");
        TestRepo::new()
            .with(ROOT, &root)
            .with("apps/a.yaml", &bare("a", "x"))
    };
    let live = config("a", "x");
    document(&format!("{LABEL}{NOTE}")).refused(&with_metadata(&live, "annotations: {note: x}"));

    document(LABEL).refused(&live);

    let mut repo = adding(LABEL);
    repo.mirror(&live);
    let of_flux = "labels: {kustomize.toolkit.fluxcd.io/name: apps, kustomize.toolkit.fluxcd.io/namespace: flux}";
    repo.refused(&with_metadata(&live, of_flux));

    let removed = vec![FieldPath::of_keys(&["metadata", "labels", "team"])];
    let edit = repo.desired(&live).restricted_to(Some(removed));
    let outcome = repo.apply(&[Intent::Upsert(Arc::new(edit))]);
    assert_eq!(outcome.refusals().count(), 1);
}

#[test]
fn a_new_document_does_not_repeat_what_the_build_adds() {
    let mut repo = adding(&format!("{SELECTORS}{NOTE}"));
    let live = with_metadata(
        &config("new", "x"),
        "labels: {team: red}\n  annotations: {note: x}",
    );
    repo.mirror(&live);
    assert_eq!(repo.text("apps/new.yaml"), bare("new", "x"));
    assert_eq!(repo.mirror(&live), Vec::<String>::new());
}

#[test]
fn a_selector_loses_the_added_label_unless_it_has_no_other() {
    for (labels, repeats) in [("app: web, team: red", 0), ("team: red", 2)] {
        let mut repo = adding(SELECTORS);
        let live = with_metadata(&deployment(labels), "labels: {team: red}");
        repo.mirror(&live);
        let text = repo.text("apps/web.yaml");
        assert_eq!(text.matches("team: red").count(), repeats, "{text}");
        assert_eq!(repo.mirror(&live), Vec::<String>::new());
    }
}

#[test]
fn a_server_default_below_what_a_patch_adds_does_not_refuse_a_new_object() {
    let patch = "patches:\n- target: {kind: Deployment}\n  patch: |\n    \
                 - {op: add, path: /spec/strategy, value: {type: RollingUpdate}}\n";
    let mut repo = adding(patch);
    let strategy = "  strategy:\n    type: RollingUpdate\n    rollingUpdate: {maxSurge: 25%, maxUnavailable: 25%}\n";
    let live = deployment("app: web") + strategy;
    assert!(!repo.mirror(&live).is_empty());
    assert_eq!(repo.mirror(&live), Vec::<String>::new());
}
