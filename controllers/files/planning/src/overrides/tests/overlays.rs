//! Overrides in an overlay.

use model::overrides::OverrideState::{
    Lapsed, Needed, Orphaned, Redundant, Stale, Superseded, Unknown,
};

use super::{OVERLAY, RESOURCES, Repository};

pub(super) const BASE: &str = "base/web.yaml";
const PATCH: &str = "production/deployment-web-patch.yaml";
const ONLY_THE_BASE: &str = "# production/kustomization.yaml\nresources:\n- ../base\n";
const PROXY: &str = "      - name: proxy\n        image: proxy:1.0\n        workingDir: /one\n";

pub(super) const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: shop
  labels: {app: web, tier: front}
spec:
  replicas: 1
  template:
    spec:
      containers:
      - name: proxy
        image: proxy:1.0
        workingDir: /one
      - name: app
        image: example.com/web:1.0
        args: [--queue=a, --threads=4]
        env:
        - {name: MODE, value: fast}
        resources: {limits: {memory: 128Mi}}
";

pub(super) fn overlay() -> Repository {
    Repository::new(
        &[
            ("base/kustomization.yaml", "resources:\n- web.yaml\n"),
            (BASE, WEB),
        ],
        WEB,
    )
}

#[test]
fn a_fix_that_the_base_takes_over_leaves_nothing_behind() {
    for (old, new) in [
        ("web:1.0", "web:1.1"),
        ("replicas: 1", "replicas: 3"),
        ("128Mi", "512Mi"),
        ("value: fast", "value: slow"),
        (
            "value: fast",
            "valueFrom: {fieldRef: {apiVersion: v1, fieldPath: spec.nodeName}}",
        ),
        ("fast}\n", "fast}\n        - {name: TRACE, value: all}\n"),
        ("threads=4", "threads=8"),
        ("        resources: {limits: {memory: 128Mi}}\n", ""),
        (
            "128Mi}}\n",
            "128Mi}}\n        livenessProbe: {exec: {command: [check]}, periodSeconds: 5}\n",
        ),
        (
            "128Mi}}\n",
            "128Mi}}\n      - {name: logs, image: logs:1.0}\n",
        ),
        (", tier: front", ""),
        (PROXY, ""),
    ] {
        let mut repository = overlay();
        repository.fix(old, new);
        let written = repository.own_files();
        assert_eq!(repository.states(), [Needed], "{written}");
        assert_eq!(repository.release(BASE, old, new), [Redundant], "{written}");
        assert_eq!(repository.own_files(), ONLY_THE_BASE, "{written}");
    }
}

#[test]
fn another_value_of_the_base_is_reported_and_stays_hidden() {
    let mut repository = overlay();
    repository.fix("128Mi", "512Mi");
    let written = repository.own_files();
    assert_eq!(repository.release(BASE, "128Mi", "1Gi"), [Stale]);
    assert_eq!(repository.own_files(), written);
    assert_eq!(
        repository.found()[0].reports[0].to_string(),
        format!(
            "spec.template.spec.containers[app].resources.limits.memory of Deployment shop/web has changed in Git, but the \
             override from an earlier edit keeps that from being deployed; remove {PATCH} and lines 3 to 9 of {OVERLAY}, or \
             only the comment there to keep the override"
        )
    );

    // Another fix is made in view of that change.
    repository.fix("512Mi", "2Gi");
    assert_eq!(repository.states(), [Needed]);
}

#[test]
fn only_a_higher_version_in_the_base_supersedes_a_fix() {
    let mut repository = overlay();
    repository.fix("web:1.0", "web:2.0");
    assert_eq!(repository.release(BASE, "web:1.0", "web:1.1"), [Stale]);
    assert_eq!(repository.release(BASE, "web:1.1", "web:2.1"), [Superseded]);
    assert_eq!(repository.own_files(), ONLY_THE_BASE);
}

#[test]
fn any_tag_of_the_overlays_pipeline_supersedes_an_alias_or_a_digest() {
    for (fix, has_worker) in [("web:fix", true), ("web:b2c@sha256:aa", false)] {
        let mut repository = overlay();
        let worker = if has_worker { "- worker.yaml\n" } else { "" };
        let entry = format!("{RESOURCES}{worker}images:\n- name: example.com/web\n  newTag: b2c\n");
        repository.put(OVERLAY, &entry);
        repository.put(
            "production/worker.yaml",
            &WEB.replace("name: web", "name: worker"),
        );
        repository.live = WEB.replace("web:1.0", "web:b2c");
        repository.fix("web:b2c", fix);

        assert_eq!(
            repository.release(OVERLAY, "b2c\n", "a1f\n"),
            [Superseded],
            "{fix}"
        );
        assert_eq!(repository.text(OVERLAY), entry.replace("b2c", "a1f"));
        repository.assert_clean();
    }
}

#[test]
fn another_name_beside_a_persons_tag_is_only_reported() {
    let mut repository = overlay();
    repository.put(
        OVERLAY,
        &format!("{RESOURCES}images:\n- name: example.com/web\n  newTag: v2\n"),
    );
    repository.live = WEB.replace("web:1.0", "web:v2");
    repository.fix("example.com/web:v2", "other:v2");
    assert_eq!(
        repository.release(OVERLAY, "newTag: v2", "newTag: v3"),
        [Stale]
    );
}

#[test]
fn an_unrelated_edit_leaves_the_release_that_a_fix_hides() {
    let mut repository = overlay();
    repository.put(
        OVERLAY,
        "resources: [../base, worker.yaml]\nimages:\n- {name: example.com/web, newTag: v1}\n",
    );
    repository.put(
        "production/worker.yaml",
        &WEB.replace("name: web", "name: worker"),
    );
    repository.live = WEB.replace("web:1.0", "web:v1");
    repository.fix("web:v1", "web:fix");

    // Now nothing else shares the entry, so it could take the fix.
    repository.push(OVERLAY, ", worker.yaml", "");
    repository.push(OVERLAY, "newTag: v1}", "newTag: v2}");
    repository.fix("fast", "careful");
    assert!(repository.text(OVERLAY).contains("newTag: v2}"));
    assert_eq!(
        repository.states(),
        [Superseded, Needed],
        "{}",
        repository.own_files()
    );
}

#[test]
fn a_cleanup_leaves_the_other_fixes_of_a_patch_and_the_order_of_containers() {
    let mut repository = overlay();
    repository.fix("/one", "/two");
    repository.fix("128Mi", "512Mi");
    repository.fix("fast}\n", "fast}\n        - {name: TRACE, value: all}\n");
    assert_eq!(
        repository.release(BASE, "/one", "/two"),
        [Redundant, Needed, Needed]
    );
    assert!(repository.text(PATCH).contains("- name: proxy\n"));

    repository.release(
        BASE,
        "fast}\n",
        "fast}\n        - {name: TRACE, value: all}\n",
    );
    assert!(!repository.own_files().contains("TRACE"));
    assert_eq!(repository.release(BASE, "128Mi", "512Mi"), [Redundant]);
    assert_eq!(repository.own_files(), ONLY_THE_BASE);
}

#[test]
fn what_makes_the_apply_fail_is_removed_and_other_orphans_are_reported() {
    let mut repository = overlay();
    repository.fix("/one", "/two");
    assert_eq!(repository.release(BASE, PROXY, ""), [Orphaned]);
    assert_eq!(repository.own_files(), ONLY_THE_BASE);

    // The patch names the proxy only to keep it first.
    let mut repository = overlay();
    repository.fix("128Mi", "512Mi");
    assert_eq!(repository.release(BASE, PROXY, ""), [Needed, Orphaned]);
    assert!(!repository.own_files().contains("proxy"));

    repository.live = repository.live.replace(PROXY, "");
    repository.fix("replicas: 1", "replicas: 3");
    assert_eq!(
        repository.release(BASE, "name: web", "name: shop"),
        [Unknown, Orphaned]
    );
    assert_eq!(repository.states(), [Orphaned]);
    assert!(!repository.own_files().contains("replicas"));
}

#[test]
fn an_operation_follows_its_container_when_an_earlier_one_is_dropped() {
    let traced = "fast}\n        - {name: TRACE, value: all}\n";
    let mut repository = overlay();
    repository.fix("fast}\n", traced);
    assert_eq!(repository.release(BASE, PROXY, ""), [Needed, Orphaned]);
    assert!(repository.text(OVERLAY).contains("/containers/0/env/-"));
    assert_eq!(repository.release(BASE, "fast}\n", traced), [Redundant]);
    assert_eq!(repository.own_files(), ONLY_THE_BASE);
}

#[test]
fn a_variable_that_moves_to_a_reference_keeps_one_source() {
    let mut repository = overlay();
    repository.fix("fast", "slow");
    assert_eq!(
        repository.release(
            BASE,
            "value: fast",
            "valueFrom: {secretKeyRef: {name: a, key: b}}"
        ),
        [Stale]
    );

    let root = model::FolderPath::new("production").unwrap();
    let render = kustomize::build(repository.files.tree(), &root).unwrap();
    let variable =
        &render.objects[0].node.to_value()["spec"]["template"]["spec"]["containers"][1]["env"][0];
    assert_eq!(
        *variable,
        serde_json::json!({"name": "MODE", "value": "slow"})
    );
}

#[test]
fn a_line_that_a_person_has_touched_is_never_cleaned() {
    for (file, old, new) in [
        (PATCH, "memory: 512Mi", "memory: 1Gi"),
        (
            PATCH,
            "              memory:",
            "              # For the sale.\n              memory:",
        ),
        (PATCH, "# Written by GitOps Reverser", "# Written by us"),
        (
            OVERLAY,
            "patch.yaml\n",
            "patch.yaml # Ask before you remove this.\n",
        ),
    ] {
        let mut repository = overlay();
        repository.fix("128Mi", "512Mi");
        repository.push(file, old, new);
        let written = repository.own_files();
        let value = if new.contains("1Gi") { "1Gi" } else { "512Mi" };
        assert_eq!(
            repository.release(BASE, "128Mi", value),
            [Redundant],
            "{new}"
        );
        assert_eq!(repository.own_files(), written);
    }
}

#[test]
fn an_override_that_another_cluster_reads_by_now_is_never_cleaned() {
    let mut repository = overlay();
    repository.fix("web:1.0", "web:1.1");
    repository.put("canary/kustomization.yaml", "resources:\n- ../production\n");
    let written = repository.own_files();
    assert_eq!(repository.release(BASE, "web:1.0", "web:2.0"), [Superseded]);
    assert_eq!(repository.own_files(), written);
}

#[test]
fn a_reverted_cleanup_stays_reverted_until_the_next_release() {
    let mut repository = overlay();
    repository.fix("web:1.0", "web:1.1");
    let fixed = repository.text(OVERLAY);
    repository.release(BASE, "web:1.0", "web:2.0");

    assert_eq!(repository.release(OVERLAY, RESOURCES, &fixed), [Superseded]);
    assert_eq!(repository.release(BASE, "128Mi", "1Gi"), [Superseded]);
    assert_eq!(repository.text(OVERLAY), fixed);
    repository.release(BASE, "web:2.0", "web:3.0");
    repository.assert_clean();
}

#[test]
fn a_copied_list_stays_stale_through_later_edits_until_its_comment_goes() {
    let mut repository = overlay();
    let notes = repository.fix("threads=4", "threads=8");
    assert!(notes[0].starts_with("All of args is copied"), "{notes:?}");
    repository.push(BASE, "queue=a", "queue=b");
    repository.fix("fast", "careful");
    repository.fix("threads=8", "threads=9");
    assert_eq!(
        repository.states(),
        [Stale, Needed],
        "{}",
        repository.own_files()
    );

    let patch = repository.text(PATCH);
    let record = patch.split_once("args:").unwrap().1.lines().next().unwrap();
    repository.push(PATCH, record, "");
    repository.fix("careful", "slow");
    assert_eq!(repository.states(), [Needed]);
}

#[test]
fn an_edit_names_the_redundant_override_that_it_takes_along() {
    let mut repository = overlay();
    repository.fix("128Mi", "512Mi");
    repository.push(BASE, "128Mi", "512Mi");
    assert_eq!(
        repository.fix("fast", "slow"),
        ["The override of memory is removed too, because it no longer has an effect."]
    );
}

#[test]
fn a_fix_goes_into_the_teams_own_patch_and_leaves_it_as_it_was() {
    let theirs = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\n  namespace: shop\nspec:\n  replicas: 1\n";
    for (old, new) in [
        ("fast", "slow"),
        ("threads=4", "threads=8"),
        ("fast}\n", "fast}\n        - {name: TRACE, value: all}\n"),
    ] {
        let mut repository = overlay();
        repository.put(OVERLAY, &format!("{RESOURCES}patches:\n- path: web.yaml\n"));
        repository.put("production/web.yaml", theirs);
        let before = repository.own_files();

        repository.fix(old, new);
        assert_eq!(
            repository.text(OVERLAY),
            format!("{RESOURCES}patches:\n- path: web.yaml\n")
        );
        repository.fix(new, old);
        assert_eq!(repository.own_files(), before);
        repository.fix(old, new);
        repository.release(BASE, old, new);
        assert_eq!(repository.own_files(), before);
    }
}

#[test]
fn a_variable_of_the_teams_patch_is_removed_there_with_its_list() {
    let theirs = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web, namespace: shop}\nspec:\n  template:\n    spec:\n      \
        containers:\n      - name: proxy\n      - name: app\n        workingDir: /two\n";
    let variable = "        - {name: TRACE, value: all}\n";
    let mut repository = overlay();
    repository.put(OVERLAY, &format!("{RESOURCES}patches:\n- path: web.yaml\n"));
    repository.put(
        "production/web.yaml",
        &format!("{theirs}        env:\n{variable}"),
    );
    repository.live = WEB.replace(
        "        env:\n",
        &format!("        workingDir: /two\n        env:\n{variable}"),
    );
    repository.fix(variable, "");
    assert_eq!(repository.text("production/web.yaml"), theirs);
}

#[test]
fn two_patches_of_one_fix_are_adjacent_entries() {
    let mut repository = overlay();
    repository.fix("fast}\n", "fast}\n        - {name: TRACE, value: all}\n");
    assert_eq!(repository.own_files().matches("# production/").count(), 1);
    assert_eq!(repository.text(OVERLAY).matches("- patch: |").count(), 2);
}

#[test]
fn a_fix_of_an_automated_image_lapses_with_the_next_release() {
    let automated = || {
        let mut repository = overlay();
        repository.push(
            BASE,
            "web:1.0",
            r#"web:1.0 # {"$imagepolicy": "flux-system:web"}"#,
        );
        repository
    };
    let mut repository = automated();
    repository.policy.kustomize.cleans_overrides = false;
    assert!(
        repository
            .try_fix("web:1.0", "web:1.0-fix")
            .unwrap_err()
            .contains("image automation")
    );

    let mut repository = automated();
    repository.fix("web:1.0", "web:1.0-fix");
    assert!(
        repository
            .text(OVERLAY)
            .contains(r"- name: example\.com/web:1\.0 # ")
    );
    repository.fix("web:1.0-fix", "web:1.0-again");
    assert_eq!(repository.states(), [Needed]);

    assert_eq!(repository.release(BASE, "web:1.0", "web:1.1"), [Lapsed]);
    assert_eq!(repository.release(BASE, "web:1.1", "web:1.0"), [Needed]);
    repository.release(BASE, "web:1.0", "web:1.1");
    assert!(repository.text(OVERLAY).contains("1.0-again"));
    repository.release(BASE, "web:1.1", "web:1.2");
    assert_eq!(repository.own_files(), ONLY_THE_BASE);

    let mut repository = automated();
    repository.fix("web:1.0", "web:1.0-fix");
    repository.fix("web:1.0-fix", "web:2.0");
    assert_eq!(repository.release(BASE, "web:1.0", "web:1.1"), [Stale]);
    assert_eq!(repository.release(BASE, "web:1.1", "web:2.1"), [Superseded]);
    assert_eq!(repository.own_files(), ONLY_THE_BASE);
}

#[test]
fn an_orphan_is_not_shown_in_the_namespace_of_its_neighbours() {
    let mut repository = overlay();
    let other = WEB
        .replace("name: web", "name: payroll")
        .replace("shop", "staff");
    repository.put(BASE, &format!("{WEB}---\n{other}"));
    repository.live.clone_from(&other);
    repository.fix("128Mi", "512Mi");
    repository.push(BASE, &other, "");
    let report = &repository.found()[0].reports[0];
    assert_eq!((report.state, &report.namespace), (Orphaned, &None));
}

#[test]
fn a_record_repeats_no_password_and_a_change_cause_is_no_override() {
    let mut repository = overlay();
    repository.push(
        BASE,
        "name: MODE, value: fast",
        "name: DB_PASSWORD, value: tiger",
    );
    repository.live = repository.text(BASE);
    repository.fix(
        "  labels:",
        "  annotations: {kubernetes.io/change-cause: a leak}\n  labels:",
    );
    assert_eq!(repository.own_files(), ONLY_THE_BASE);

    repository.fix(
        "value: tiger",
        "valueFrom: {secretKeyRef: {name: a, key: b}}",
    );
    assert_eq!(repository.states(), [Needed]);
    assert!(!repository.own_files().contains("tiger"));
}
