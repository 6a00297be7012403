//! Overrides that we add go when the live change is undone; a person's stay.

use kustomize::PatchMode;

use super::{ROOT, WEB, config, web};
use crate::support::{TestRepo, changed_lines};

const OVERLAY: &str = "namespace: demo\nresources:\n- ../base\n";
const MARKER: &str = " # GitOps Reverser removes this when it is no longer needed";

fn overlay(base: &str, more: &str) -> TestRepo {
    TestRepo::new()
        .with("base/kustomization.yaml", "resources: [web.yaml]\n")
        .with("base/web.yaml", base)
        .with(ROOT, &format!("{OVERLAY}{more}"))
}

/// Mirrors some states, and asserts that the last one restores the files.
fn assert_restored(start: &TestRepo, states: &[String]) {
    let mut repo = start.clone();
    for state in states {
        assert_ne!(repo.mirror(state), [""; 0], "{state}");
    }
    assert_eq!(changed_lines(start, &repo), [""; 0], "{states:?}");
}

#[test]
fn new_entries_are_marked_and_start_with_their_name() {
    let mut repo = overlay(WEB, "");
    repo.mirror(&web(3, "nginx:v2"));
    assert_eq!(
        repo.text(ROOT),
        format!(
            "{OVERLAY}images:\n- name: nginx{MARKER}\n  newTag: v2\nreplicas:\n- name: web{MARKER}\n  count: 3\n"
        )
    );
}

#[test]
fn undo_removes_the_image_entry_that_we_added() {
    let images = ["nginx", "nginx:v1", "nginx@sha256:aa", "nginx:v1@sha256:aa"];
    let trials = [
        "nginx:v2",
        "nginx@sha256:bb",
        "nginx:v2@sha256:bb",
        "host:5000/other:v2",
    ];
    for more in ["", "images:\n- name: unrelated\n  newTag: v9 # pinned\n"] {
        for image in images {
            let start = overlay(&WEB.replace("nginx:1.0", image), more);
            for (first, second) in trials.iter().zip(trials.iter().rev()) {
                assert_restored(&start, &[web(1, first), web(1, image)]);
                assert_restored(&start, &[web(1, first), web(1, second), web(1, image)]);
            }
        }
    }
}

#[test]
fn undo_removes_the_replicas_entry_that_we_added() {
    let states = [web(3, "nginx:1.0"), web(1, "nginx:1.0")];
    assert_restored(&overlay(WEB, ""), &states);
    let without = |text: &str| text.replace("  replicas: 1\n", "");
    assert_restored(&overlay(&without(WEB), ""), &states);
    assert_restored(
        &overlay(&without(WEB), ""),
        &[states[0].clone(), without(&states[1])],
    );
}

#[test]
fn undo_keeps_a_user_entry_that_equals_the_base() {
    let pins = "images:\n- name: nginx\n  newTag: \"1.0\"\nreplicas:\n- name: web\n  count: 1\n";
    for trial in ["nginx:1.1", "nginx:1.0@sha256:aa", "other:1.0"] {
        assert_restored(&overlay(WEB, pins), &[web(2, trial), web(1, "nginx:1.0")]);
    }
}

#[test]
fn undo_keeps_an_entry_whose_marker_was_removed() {
    let mut repo = overlay(WEB, "");
    repo.mirror(&web(1, "nginx:1.1"));
    let taken_over = repo.text(ROOT).replace(MARKER, "");
    repo.put(ROOT, &taken_over);
    repo.mirror(&web(1, "nginx:1.0"));
    assert_eq!(repo.text(ROOT), taken_over.replace("1.1", "1.0"));
}

#[test]
fn undo_removes_the_tag_that_we_added_to_a_user_entry() {
    let start = overlay(WEB, "images:\n- name: nginx\n  newName: mirror/nginx\n");
    for trial in ["mirror/nginx:1.1", "mirror/nginx@sha256:aa"] {
        assert_restored(&start, &[web(1, trial), web(1, "mirror/nginx:1.0")]);
    }
}

#[test]
fn undo_removes_the_fields_that_we_added_to_a_user_patch() {
    let base = format!("{WEB}        resources:\n          limits: {{cpu: 0.5, memory: 1Gi}}\n");
    let live = |cpu: &str, memory: &str, policy: &str| {
        let limits =
            format!("        resources:\n          limits: {{cpu: '{cpu}', memory: {memory}}}\n");
        format!(
            "{}{limits}        imagePullPolicy: {policy}\n",
            web(2, "nginx:1.0")
        )
    };
    let states = [
        live("1", "2Gi", "Always"),
        live("500m", "2Gi", "IfNotPresent"),
        live("500m", "1Gi", "IfNotPresent"),
    ];
    let patch =
        "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\nspec:\n  replicas: 2\n";
    let inline = format!(
        "patches:\n- patch: |\n    {}\n",
        patch.trim_end().replace('\n', "\n    ")
    );
    for more in [
        "patches:\n- path: p.yaml\n",
        &inline,
        "replicas:\n- {name: web, count: 2}\n",
    ] {
        let mut start = overlay(&base, more);
        if more.contains("p.yaml") {
            start.put("apps/p.yaml", patch);
        }
        start.policy.kustomize.patches = PatchMode::Author;
        assert_restored(&start, &states);
    }
}

#[test]
fn undo_removes_the_merging_generator_that_we_added() {
    let base = "configMapGenerator:\n- name: a\n  literals: [key=x]\ngeneratorOptions: {disableNameSuffixHash: true}\n";
    let mut start = overlay(WEB, "").with("base/kustomization.yaml", base);
    start.policy.kustomize.patches = PatchMode::Author;
    assert_restored(&start, &[config("a", "other"), config("a", "x")]);
}

#[test]
fn undo_keeps_lines_with_a_user_comment() {
    let states = [web(1, "nginx:1.1"), web(1, "nginx:1.0")];
    assert_restored(&overlay(WEB, "images: [] # filled by CI\n"), &states);

    for (plain, commented) in [
        ("1\"", "1\" # policy"),
        ("1\"", "1\"\t# policy"),
        ("- name", "# policy\n- name"),
    ] {
        let mut repo = overlay(WEB, "");
        repo.mirror(&states[0]);
        let pinned = repo.text(ROOT).replace(plain, commented);
        repo.put(ROOT, &pinned);
        repo.mirror(&states[1]);
        assert_eq!(repo.text(ROOT), pinned.replace("1.1", "1.0"));
    }
}

#[test]
fn earlier_comments_do_not_pin_our_entry() {
    for comment in ["# - name: old\n", "  # newName: old\n"] {
        let start = overlay(
            WEB,
            &format!("images:\n- name: other\n  newTag: v9\n{comment}"),
        );
        assert_restored(&start, &[web(1, "nginx:1.1"), web(1, "nginx:1.0")]);
    }
}

#[test]
fn a_pin_keeps_its_comment_when_it_turns_into_a_digest_and_back() {
    let start = overlay(WEB, "images:\n- name: nginx\n  newTag: v1 # hold\n");
    assert_restored(&start, &[web(1, "nginx@sha256:aa"), web(1, "nginx:v1")]);
}

#[test]
fn an_image_policy_comment_is_inactive_until_its_key_returns() {
    let policy = r#" # {"$imagepolicy": "flux:nginx:tag"}"#;
    let states = |versions: &[&str]| -> Vec<String> {
        versions
            .iter()
            .map(|it| web(1, &format!("nginx{it}")))
            .collect()
    };
    for rest in ["", "- name: other\n  newTag: v9\n"] {
        let start = overlay(
            WEB,
            &format!("images:\n- name: nginx\n  newTag: v1{policy}\n{rest}"),
        );
        let mut repo = start.clone();
        repo.mirror(&web(1, "nginx@sha256:aa"));
        assert_eq!(
            repo.text(ROOT),
            format!(
                "{OVERLAY}images:\n- name: nginx\n  digest: sha256:aa # newTag:{policy}\n{rest}"
            )
        );
        assert_restored(&start, &states(&["@sha256:aa", "@sha256:bb", ":v1"]));
        let scaled = [
            web(1, "nginx@sha256:aa"),
            web(3, "nginx@sha256:aa"),
            web(3, "nginx:v1"),
            web(1, "nginx:v1"),
        ];
        assert_restored(&start, &scaled);
        assert_restored(
            &start,
            &states(&[":v1@sha256:aa", "@sha256:aa", ":v2@sha256:aa", ":v1"]),
        );
    }
    let both = format!("images:\n- name: nginx\n  newTag: v1{policy}\n  digest: sha256:aa # why\n");
    assert_restored(
        &overlay(WEB, &both),
        &states(&["@sha256:bb", ":v2", ":v1@sha256:aa"]),
    );
}

#[test]
fn undo_removes_an_override_whose_value_looks_like_a_comment() {
    let with = |text: &str, value: &str| format!("{text}        workingDir: '{value}'\n");
    let mut start =
        overlay(&with(WEB, "a #b"), "patches:\n- path: p.yaml\n").with("apps/p.yaml", WEB);
    start.policy.kustomize.patches = PatchMode::Author;
    assert_restored(
        &start,
        &["c", "a #b"].map(|value| with(&web(1, "nginx:1.0"), value)),
    );
}

#[test]
fn undo_keeps_a_user_field_below_a_key_that_we_added() {
    let patch = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\n";
    let mut repo = overlay(WEB, "patches:\n- path: p.yaml\n").with("apps/p.yaml", patch);
    repo.policy.kustomize.patches = PatchMode::Author;
    repo.mirror(&format!(
        "{}        workingDir: /tmp\n",
        web(1, "nginx:1.0")
    ));
    let pinned = format!("{}  replicas: 1\n", repo.text("apps/p.yaml"));
    repo.put("apps/p.yaml", &pinned);
    repo.mirror(&web(1, "nginx:1.0"));
    assert_eq!(
        repo.text("apps/p.yaml"),
        format!("{patch}spec:{MARKER}\n  replicas: 1\n")
    );
}

#[test]
fn extending_a_user_patch_keeps_values_that_only_kustomize_reads_as_strings() {
    let env = |name: &str, value: &str| {
        format!("        env:\n        - name: {name}\n          value: {value}\n")
    };
    let mut start = overlay(WEB, "patches:\n- path: p.yaml\n")
        .with("apps/p.yaml", &(WEB.to_owned() + &env("y", "on")));
    start.policy.kustomize.patches = PatchMode::Author;
    let live = web(1, "nginx:1.0") + &env("'y'", "'on'");
    assert_restored(&start, &[format!("{live}        workingDir: /srv\n"), live]);
}

#[test]
fn a_new_tag_in_a_patch_keeps_the_name_that_an_entry_replaces() {
    let more = "images:\n- {name: nginx, newName: mirror/nginx}\npatches:\n- path: p.yaml\n";
    let mut start = overlay(WEB, more).with("apps/p.yaml", &WEB.replace("1.0", "v1"));
    start.policy.kustomize.patches = PatchMode::Author;
    for version in ["", ":v2", ":v2@sha256:aa", "@sha256:aa"] {
        assert_restored(
            &start,
            &[version, ":v1"].map(|it| web(1, &format!("mirror/nginx{it}"))),
        );
    }
}

#[test]
fn a_comment_above_our_key_does_not_pin_it() {
    let entry = "images:\n- name: nginx\n  newTag: v1\n  # left over\n";
    let mut repo = overlay(WEB, &format!("{entry}  newName: other{MARKER}\n"));
    repo.mirror(&web(1, "nginx:v1"));
    assert_eq!(repo.text(ROOT), format!("{OVERLAY}{entry}"));
}

#[test]
fn one_of_two_workloads_gets_an_alias_for_its_image_until_both_agree() {
    let other = |text: &str| text.replace("name: web", "name: other");
    let both = format!("{WEB}---\n{}", other(WEB));
    let mut start = overlay(&both, "images:\n- name: nginx\n  newTag: v1\n");
    start.policy.kustomize.patches = PatchMode::Author;

    let mut repo = start.clone();
    repo.mirror(&web(1, "nginx:v2"));
    let entry = format!(
        "- name: zz.alias.invalid/deployment/web/web{MARKER}\n  newName: nginx\n  newTag: v2\n"
    );
    assert!(
        repo.text(ROOT).contains(&format!("  newTag: v1\n{entry}")),
        "{}",
        repo.text(ROOT)
    );

    repo.mirror(&other(&web(1, "nginx:v2")));
    assert_eq!(repo.text(ROOT), start.text(ROOT).replace("v1", "v2"));
    assert_restored(
        &start,
        &[web(1, "nginx:v2"), web(2, "nginx:v3"), web(1, "nginx:v1")],
    );
}
