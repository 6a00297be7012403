//! Planning of creations and removals in kustomize folders.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test reports a failure by panicking"
)]

use crate::support::{TestRepo, changed_lines, decision, id};
use manifests::{Decision, Intent, Placement, PruneMode};
use model::{IssueKind, RefusalCode, ResourceId, Sensitivity};

const WEB: &str = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web # the shop\nspec:\n  replicas: 1\n  selector: {matchLabels: {app: web}}\n  template:\n    metadata: {labels: {app: web}}\n    spec:\n      containers:\n      - name: web\n        image: nginx:1.0\n";

/// The live Deployment.
fn web(replicas: u32, image: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\n  namespace: demo\nspec:\n  replicas: {replicas}\n  selector: {{matchLabels: {{app: web}}}}\n  template:\n    metadata: {{labels: {{app: web}}}}\n    spec:\n      containers:\n      - name: web\n        image: {image}\n"
    )
}

fn config(name: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: demo\ndata:\n  key: {value}\n"
    )
}

/// A folder that is one kustomization with one Deployment.
fn root(more: &str) -> TestRepo {
    let kustomization = format!("# of the shop\nnamespace: demo\nresources:\n- web.yaml\n{more}");
    TestRepo::new()
        .with("apps/kustomization.yaml", &kustomization)
        .with("apps/web.yaml", WEB)
}

/// An overlay over a base that is outside of the folder.
fn overlay(more: &str) -> TestRepo {
    let kustomization = format!("namespace: demo\nresources:\n- ../base\n{more}");
    TestRepo::new()
        .with("apps/kustomization.yaml", &kustomization)
        .with("base/kustomization.yaml", "resources: [web.yaml]\n")
        .with("base/web.yaml", WEB)
}

fn removal(id: ResourceId) -> Intent {
    Intent::Remove { id }
}

fn deployment() -> ResourceId {
    id("apps", "deployments", "web")
}

#[test]
fn a_folder_with_several_roots_takes_edits_and_no_object_of_another_namespace() {
    let mut repo = TestRepo::new();
    for (name, namespace) in [("dev", "dev"), ("prod", "demo")] {
        repo.put(
            &format!("apps/{name}/kustomization.yaml"),
            &format!("namespace: {namespace}\nresources: [web.yaml]\n"),
        );
        repo.put(&format!("apps/{name}/web.yaml"), WEB);
    }
    assert_eq!(
        repo.mirror(&web(3, "nginx:1.0")),
        ["-  replicas: 1", "+  replicas: 3"]
    );
    assert!(repo.text("apps/dev/web.yaml").contains("replicas: 1"));
    let refusal = repo.refused(&config("settings", "a").replace("demo", "other"));
    assert_eq!(refusal.code, RefusalCode::AmbiguousLayout);
}

#[test]
fn a_path_outside_the_root_is_refused_only_with_use_kustomize() {
    let repo = |use_kustomize| {
        let mut repo = TestRepo::new()
            .with("apps/sub/kustomization.yaml", "resources: [a.yaml]\n")
            .with("apps/sub/a.yaml", &config("a", "x"));
        let templates = [("v1/configmaps", "{name}.yaml")];
        let read = Placement::read(templates, None, use_kustomize, &Sensitivity::default());
        repo.policy.placement = read.unwrap();
        repo
    };
    let refusal = repo(Some(true)).refused(&config("b", "y"));
    assert_eq!(refusal.code, RefusalCode::UnrenderedPlacement);
    let mut repo = repo(None);
    repo.mirror(&config("b", "y"));
    assert!(repo.find("apps/b.yaml").is_some());
    assert_eq!(
        repo.text("apps/sub/kustomization.yaml"),
        "resources: [a.yaml]\n"
    );
}

#[test]
fn a_sweep_removes_files_and_their_resources_entries() {
    let mut repo = root("");
    repo.put(
        "apps/kustomization.yaml",
        "namespace: demo\nresources:\n- web.yaml\n- all.yaml\n",
    );
    let bare = |name: &str| config(name, "x").replace("  namespace: demo\n", "");
    repo.put("apps/all.yaml", &format!("{}---\n{}", bare("a"), bare("b")));
    repo.policy.prune = PruneMode::Always;
    let kept = config("b", "x");
    let sweep = repo.sweep(model::TypeId::new("", "configmaps"), &[&kept], Vec::new());
    repo.apply(&[sweep]);
    assert_eq!(repo.text("apps/all.yaml"), bare("b"));
    let sweep = repo.sweep(model::TypeId::new("", "configmaps"), &[], Vec::new());
    repo.apply(&[sweep]);
    assert_eq!(repo.find("apps/all.yaml"), None);
    assert_eq!(
        repo.text("apps/kustomization.yaml"),
        "namespace: demo\nresources:\n- web.yaml\n"
    );
}

#[test]
fn an_inherited_object_is_removed_by_a_patch_and_restored() {
    let mut repo = overlay("");
    let before = repo.clone();
    let outcome = repo.apply(&[removal(deployment())]);
    assert!(matches!(decision(&outcome), Decision::Removed { .. }));
    assert_eq!(repo.text("base/web.yaml"), WEB);
    let patch = repo.text("apps/deployment-web-delete.yaml");
    assert!(
        patch.starts_with('#') && patch.contains("$patch: delete"),
        "{patch}"
    );
    // The object is restored with its current live image.
    repo.mirror(&web(1, "nginx:2"));
    assert_eq!(repo.find("apps/deployment-web-delete.yaml"), None);
    assert_eq!(
        changed_lines(&before, &repo),
        [
            "+images:",
            "+- name: nginx # GitOps Reverser removes this when it is no longer needed",
            "+  newTag: \"2\""
        ]
    );
}

#[test]
fn an_edited_delete_patch_refuses_the_recreated_object() {
    let mut repo = overlay("");
    repo.apply(&[removal(deployment())]);
    let path = "apps/deployment-web-delete.yaml";
    let edited = format!("{}# mine\n", repo.text(path));
    repo.put(path, &edited);
    let refusal = repo.refused(&web(1, "nginx:1.0"));
    assert_eq!(refusal.code, RefusalCode::WriteBoundaryRefused);
    assert_eq!(refusal.at.unwrap().path.as_str(), path);
}

#[test]
fn a_restore_that_needs_a_base_edit_is_refused() {
    let mut repo = overlay("");
    repo.apply(&[removal(deployment())]);
    let refusal = repo.refused(&web(1, "nginx:1.0").replace("app: web", "app: shop"));
    assert_eq!(refusal.issue, Some(IssueKind::WriteEscapesScope));
}

#[test]
fn removal_deletes_an_orphaned_replicas_entry_but_refuses_an_orphaned_patch() {
    let count = "replicas:\n- name: web\n  count: 2\n";
    let more = |entries: &str| {
        let mut repo = root(entries);
        repo.put("apps/a.yaml", &config("a", "x"));
        let text = repo
            .text("apps/kustomization.yaml")
            .replace("- web.yaml\n", "- web.yaml\n- a.yaml\n");
        repo.put("apps/kustomization.yaml", &text);
        repo
    };
    let mut repo = more(count);
    let outcome = repo.apply(&[removal(deployment())]);
    assert!(matches!(decision(&outcome), Decision::Removed { .. }));
    assert!(!repo.text("apps/kustomization.yaml").contains("count"));
    let patch =
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec: {paused: true}\n";
    let mut repo = more("patches: [{path: patch.yaml}]\n").with("apps/patch.yaml", patch);
    let before = repo.clone();
    let outcome = repo.apply(&[removal(deployment()), removal(id("", "configmaps", "a"))]);
    let refusal = outcome.refusals().next().unwrap();
    assert_eq!(refusal.issue, Some(IssueKind::OrphansBuildEntry));
    assert_eq!(refusal.object, Some(deployment()));
    assert!(changed_lines(&before, &repo).contains(&"-- a.yaml".to_owned()));
}

#[test]
fn a_new_object_with_an_overridden_label_is_refused_with_the_field() {
    let mut repo = root("labels:\n- pairs: {team: shop}\n");
    let other = config("settings", "a").replace("  name:", "  labels: {team: bank}\n  name:");
    let refusal = repo.refused(&other);
    let at = refusal.at.unwrap();
    assert_eq!(at.field.as_deref(), Some("metadata.labels.team"));
    assert!(
        refusal
            .message
            .contains("metadata.labels.team of configmaps demo/settings")
    );
    let labelled = config("settings", "a").replace(
        "  name: settings\n",
        "  name: settings\n  labels: {team: shop}\n",
    );
    assert!(!repo.mirror(&labelled).is_empty());
}

#[test]
fn removing_a_document_shared_by_two_builds_is_refused() {
    let mut repo = TestRepo::new()
        .with(
            "apps/base/kustomization.yaml",
            "resources: [web.yaml, a.yaml]\n",
        )
        .with(
            "apps/base/a.yaml",
            &config("a", "x").replace("  namespace: demo\n", ""),
        )
        .with("apps/base/web.yaml", WEB);
    let overlay = |namespace: &str| format!("namespace: {namespace}\nresources: [../base]\n");
    repo.put("apps/prod/kustomization.yaml", &overlay("demo"));
    let mut alone = repo.clone();
    repo.put("apps/dev/kustomization.yaml", &overlay("dev"));
    let outcome = repo.apply(&[removal(id("", "configmaps", "a"))]);
    let refusal = outcome.refusals().next().unwrap();
    assert_eq!(refusal.issue, Some(IssueKind::WriteFanIn));
    let outcome = alone.apply(&[removal(id("", "configmaps", "a"))]);
    assert!(matches!(decision(&outcome), Decision::Removed { .. }));
}

#[test]
fn removing_an_object_from_an_ignored_file_is_refused() {
    let mut repo = root("");
    repo.put(
        "apps/kustomization.yaml",
        "namespace: demo\nresources:\n- web.yaml\n- hidden.yaml\n",
    );
    repo.put("apps/hidden.yaml", &config("a", "x"));
    let mut shown = repo.clone();
    repo.put("apps/.gittargetignore", "/hidden.yaml\n");
    let before = repo.clone();
    let outcome = repo.apply(&[removal(id("", "configmaps", "a"))]);
    let refusal = outcome.refusals().next().unwrap();
    assert_eq!(refusal.issue, Some(IssueKind::NonEditableDocument));
    assert_eq!(
        refusal.at.as_ref().unwrap().path.as_str(),
        "apps/hidden.yaml"
    );
    assert_eq!(changed_lines(&before, &repo), Vec::<String>::new());
    let outcome = shown.apply(&[removal(id("", "configmaps", "a"))]);
    assert!(matches!(decision(&outcome), Decision::Removed { .. }));
}

#[test]
fn a_shared_document_is_removed_when_both_objects_are_deleted() {
    let bare = |name: &str| config(name, "x").replace("  namespace: demo\n", "");
    let mut repo = TestRepo::new()
        .with(
            "apps/base/kustomization.yaml",
            "resources: [a.yaml, b.yaml]\n",
        )
        .with("apps/base/a.yaml", &bare("a"))
        .with("apps/base/b.yaml", &bare("b"));
    for namespace in ["dev", "demo"] {
        repo.put(
            &format!("apps/{namespace}/kustomization.yaml"),
            &format!("namespace: {namespace}\nresources: [../base]\n"),
        );
    }
    let demo = id("", "configmaps", "a");
    let dev = ResourceId {
        namespace: Some(model::Namespace::new("dev").unwrap()),
        ..demo.clone()
    };
    let outcome = repo.apply(&[removal(demo), removal(dev)]);
    assert_eq!(outcome.refusals().count(), 0);
    assert_eq!(repo.find("apps/base/a.yaml"), None);
    assert_eq!(
        repo.text("apps/base/kustomization.yaml"),
        "resources: [b.yaml]\n"
    );
}
