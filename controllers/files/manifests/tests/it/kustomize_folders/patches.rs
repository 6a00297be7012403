//! Values that patches supply, and patches that override a base.

use kustomize::PatchMode;

use super::{ROOT, WEB, bare, config, web};
use crate::support::{TestRepo, changed_lines};

const OVERLAY: &str = "namespace: demo\nresources:\n- ../base\n";
const TARGET: &str = "  target:\n    kind: ConfigMap\n    name: a\n";
const HEADER: &str = "# Written by GitOps Reverser, which rewrites this patch and removes it when it is no longer needed.\n";
const WIDGET: &str = "apiVersion: example.org/v1\nkind: Widget\nmetadata:\n  name: w.1\n  namespace: demo\nspec:\n  rules:\n  - {host: a, image: a}\n  - {host: b, port: 1}\n";

fn overlay(mode: PatchMode, more: &str) -> TestRepo {
    let mut repo = TestRepo::new()
        .with("base/kustomization.yaml", "resources: [all.yaml]\n")
        .with(
            "base/all.yaml",
            &[WEB, &bare("a", "x"), &bare("b", "x"), WIDGET].join("---\n"),
        )
        .with(ROOT, &format!("{OVERLAY}{more}"));
    repo.policy.kustomize.patches = mode;
    repo
}

fn indented(text: &str) -> String {
    text.lines().map(|line| format!("    {line}\n")).collect()
}

#[test]
fn a_value_is_edited_in_the_patch_that_supplies_it_in_every_form() {
    let merge = bare("a", "old # why");
    let operations = "- op: replace\n  path: /data/key\n  value: old\n";
    let json = r#"[{"op": "replace", "path": "/data/key", "value": "old"}]"#;
    let target = "  target: {kind: ConfigMap, name: a}\n";
    for (entries, file) in [
        ("patches:\n- path: p.yaml\n".to_owned(), merge.as_str()),
        (
            "patchesStrategicMerge:\n- p.yaml\n".to_owned(),
            merge.as_str(),
        ),
        (format!("patches:\n- path: p.yaml\n{target}"), operations),
        (format!("patchesJson6902:\n- path: p.yaml\n{target}"), json),
        (format!("patches:\n- patch: |-\n{}", indented(&merge)), ""),
        (
            format!("patchesStrategicMerge:\n- |\n{}", indented(&merge)),
            "",
        ),
        (
            format!("patches:\n- patch: |\n{}{target}", indented(operations)),
            "",
        ),
        (format!("patches:\n- patch: '{json}'\n{target}"), ""),
    ] {
        let mut repo = overlay(PatchMode::ReadOnly, &entries).with("apps/p.yaml", file);
        assert_eq!(repo.mirror(&config("a", "old")), [""; 0], "{entries}");
        let refusal = repo.refused(&config("a", "new"));
        assert!(
            refusal.remedy.ends_with("spec.kustomize.patches: Edit"),
            "{refusal}"
        );
        repo.policy.kustomize.patches = PatchMode::Edit;
        repo.mirror(&config("a", "new"));
        assert_eq!(
            repo.text(ROOT),
            format!("{OVERLAY}{}", entries.replace("old", "new"))
        );
        assert_eq!(repo.text("apps/p.yaml"), file.replace("old", "new"));
    }
}

#[test]
fn a_mapping_that_a_patch_supplies_gains_and_loses_keys_there() {
    let patch = bare("a", "x").replace("  name: a\n", "  name: a\n  labels:\n    one: a\n");
    let mut repo =
        overlay(PatchMode::Edit, "patches:\n- path: p.yaml\n").with("apps/p.yaml", &patch);
    let live = config("a", "x").replace("  name: a\n", "  name: a\n  labels: {two: b}\n");
    assert_eq!(repo.mirror(&live), ["-    one: a", "+    two: b"]);
}

#[test]
fn a_field_of_a_base_becomes_a_patch_that_goes_when_the_value_returns() {
    let refusal = overlay(PatchMode::Edit, "").refused(&config("a", "z"));
    assert!(
        refusal.remedy.ends_with("spec.kustomize.patches: Author"),
        "{refusal}"
    );
    let mut repo = overlay(PatchMode::Author, "");
    let before = repo.clone();
    repo.mirror(&config("a", "z"));
    assert_eq!(
        repo.text(ROOT),
        format!("{OVERLAY}patches:\n- path: configmap-a-patch.yaml\n{TARGET}")
    );
    assert_eq!(
        repo.text("apps/configmap-a-patch.yaml"),
        format!("{HEADER}{}", bare("a", "z"))
    );
    repo.mirror(&config("b", "z"));
    assert_eq!(repo.mirror(&config("a", "w")), ["-  key: z", "+  key: w"]);
    repo.apply(&[
        repo.upsert(&config("a", "x")),
        repo.upsert(&config("b", "x")),
    ]);
    assert_eq!(changed_lines(&before, &repo), [""; 0]);
    assert_eq!(repo.paths(), before.paths());
}

#[test]
fn a_container_is_patched_by_its_name_and_its_image_still_goes_to_an_entry() {
    let mut repo = overlay(PatchMode::Author, "");
    repo.mirror(&format!(
        "{}        workingDir: /srv\n",
        web(1, "nginx:2.0")
    ));
    let patch = repo.text("apps/deployment-web-patch.yaml");
    assert!(
        patch.contains("- name: web\n          workingDir: /srv\n"),
        "{patch}"
    );
    assert!(
        !patch.contains("nginx") && repo.text(ROOT).contains("newTag"),
        "{patch}"
    );
}

#[test]
fn an_unkeyed_list_with_an_image_is_patched_by_tested_operations() {
    let mut repo = overlay(PatchMode::Author, "");
    let before = repo.clone();
    repo.mirror(&format!(
        "{}  - {{host: c}}\n",
        WIDGET.replace("b, port: 1", "b, port: 2")
    ));
    let operations = "\
- op: test
  path: /spec/rules/1/host
  value: b
- op: replace
  path: /spec/rules/1/port
  value: 2
- op: add
  path: /spec/rules/-
  value:
    host: c
";
    assert_eq!(
        repo.text("apps/widget-w.1-ops.yaml"),
        format!("{HEADER}{operations}")
    );
    assert!(
        repo.text(ROOT).contains(r"name: w\.1"),
        "{}",
        repo.text(ROOT)
    );
    repo.mirror(WIDGET);
    assert_eq!(changed_lines(&before, &repo), [""; 0]);
}

#[test]
fn operations_leave_earlier_edits_in_the_strategic_patch() {
    let mut repo = overlay(PatchMode::Author, "");
    let paused = format!("{WIDGET}  paused: true\n");
    repo.mirror(&paused);
    let merged = repo.clone();

    let added = repo.mirror(&paused.replace("port: 1", "port: 2"));
    assert!(
        added
            .iter()
            .all(|line| line.starts_with('+') && !line.contains("paused")),
        "{added:?}"
    );

    repo.mirror(&paused);
    assert_eq!(changed_lines(&merged, &repo), [""; 0]);
}

#[test]
fn a_short_unkeyed_list_is_replaced_with_its_tokens_and_supersedes_our_operations() {
    let with_args = |object: &str, args: &str| format!("{object}        args: [{args}]\n");
    let operations = "- {op: replace, path: /spec/template/spec/containers/0/args/1, value: b}\n";
    let entry = "patches:\n- path: deployment-web-ops.yaml\n  target: {group: apps, kind: Deployment, name: web}\n";
    let mut repo = overlay(PatchMode::Author, entry)
        .with("base/all.yaml", &with_args(WEB, "'--key=${KEY}', a"))
        .with(
            "apps/deployment-web-ops.yaml",
            &format!("{HEADER}{operations}"),
        );
    repo.policy.kustomize.keep_substitutions = true;

    repo.mirror(&with_args(&web(1, "nginx:1.0"), "--key=hunter2, b, c"));
    let patch = &yaml::values(repo.text("apps/deployment-web-patch.yaml")).unwrap()[0];
    assert_eq!(
        patch["spec"]["template"]["spec"]["containers"][0]["args"],
        serde_json::json!(["--key=${KEY}", "b", "c"])
    );
    assert_eq!(repo.find("apps/deployment-web-ops.yaml"), None);
}

#[test]
fn an_automated_version_is_edited_on_its_line_and_never_overridden() {
    let marker = r#" # {"$imagepolicy": "flux:nginx"}"#;
    let entry = format!("images:\n- name: nginx\n  newTag: '1.0'{marker}\n");
    let patch = indented(&WEB.replace("nginx:1.0", &format!("nginx:1.0{marker}")));
    for (file, text) in [
        (
            "base/all.yaml",
            WEB.replace("nginx:1.0", &format!("nginx:1.0{marker}")),
        ),
        (
            "base/kustomization.yaml",
            format!("resources: [all.yaml]\n{entry}"),
        ),
        (
            "base/kustomization.yaml",
            format!("resources: [all.yaml]\npatches:\n- patch: |\n{patch}"),
        ),
    ] {
        let mut repo = overlay(PatchMode::Author, "").with(file, &text);
        repo.policy.is_working_copy = true;
        let refusal = repo.refused(&web(1, "nginx:1.1"));
        assert!(refusal.message.contains("image automation"), "{refusal}");
        assert_eq!(refusal.at.unwrap().path.as_str(), file);

        repo.refused(&web(1, "nginx:1.1").replace("- name: web", "- name: renamed"));
        assert_ne!(repo.clone().mirror(&web(2, "nginx:1.0")), [""; 0]);
        let mut marked = repo.with(ROOT, &format!("{OVERLAY}{entry}"));
        marked.refused(&web(1, "nginx:1.0@sha256:aa"));
        assert_eq!(
            marked.mirror(&web(1, "nginx:1.1"))[1],
            format!("+  newTag: '1.1'{marker}")
        );
    }
}

#[test]
fn an_existing_patch_of_the_object_is_extended() {
    let patch =
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a # ours\n  labels: {team: a}\n";
    let mut repo =
        overlay(PatchMode::Author, "patches:\n- path: p.yaml\n").with("apps/p.yaml", patch);
    let live = config("a", "z").replace("  name: a\n", "  name: a\n  labels: {team: a}\n");
    assert_eq!(
        repo.mirror(&live),
        [
            "+data: # GitOps Reverser removes this when it is no longer needed",
            "+  key: z"
        ]
    );
}

#[test]
fn a_shared_patch_is_overridden_for_one_object_in_the_style_of_the_list() {
    let shared = "patches:\n- target: {kind: ConfigMap}\n  patch: |-\n    - {op: replace, path: /data/key, value: all}\n";
    let refusal = overlay(PatchMode::Edit, shared).refused(&config("a", "z"));
    assert!(
        refusal.remedy.ends_with("spec.kustomize.patches: Author"),
        "{refusal}"
    );
    let mut repo = overlay(PatchMode::Author, shared);
    repo.mirror(&config("a", "z"));
    let inline = indented(&format!("{HEADER}{}", bare("a", "z")));
    assert_eq!(
        repo.text(ROOT),
        format!("{OVERLAY}{shared}- patch: |-\n{inline}{TARGET}")
    );
    repo.mirror(&config("a", "all"));
    assert_eq!(repo.text(ROOT), format!("{OVERLAY}{shared}"));
}

#[test]
fn a_component_in_the_folder_is_edited_and_new_objects_go_to_the_root() {
    let component =
        "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nresources: [c.yaml]\n";
    let mut repo = overlay(PatchMode::ReadOnly, "components:\n- part\n")
        .with("apps/part/kustomization.yaml", component)
        .with("apps/part/c.yaml", &bare("c", "x"))
        .with(
            "apps/unused/kustomization.yaml",
            "kind: Component\ncrds: [x]\n",
        );
    assert_eq!(repo.mirror(&config("c", "z")), ["-  key: x", "+  key: z"]);
    repo.mirror(&config("new", "z"));
    assert!(repo.text(ROOT).contains("- new.yaml"));
}

#[test]
fn a_tag_that_holds_a_digest_takes_both() {
    let images = "images:\n- name: nginx\n  newTag: v1@sha256:aa\n";
    let changed = overlay(PatchMode::ReadOnly, images).mirror(&web(1, "nginx:v2@sha256:bb"));
    assert_eq!(
        changed,
        ["-  newTag: v1@sha256:aa", "+  newTag: v2@sha256:bb"]
    );
}
