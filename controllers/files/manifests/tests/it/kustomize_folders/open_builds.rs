//! Builds with charts, remote files and bases, and generator plugins, whose objects are not rendered.

use manifests::Decision;
use manifests::plan::Omission;

use super::{WEB, bare, config, folder, reading, removal, shown, web};
use crate::support::decision;

#[test]
fn local_objects_are_edited_and_removed_and_no_other_object_is_placed() {
    for input in [
        "- https://example.com/release.yaml\n",
        "- https://example.com/org/repo//config?ref=v1\n",
        "bases: ['git@example.com:org/repo']\n",
        "- github.com/org/repo/config\n",
        "helmCharts:\n- {name: chart, repo: 'https://example.com'}\n",
        "generators: [plugin.yaml]\n",
    ] {
        let entries = "images:\n- {name: nginx, newTag: '1.0'}\nreplicas:\n- {name: of-the-chart, count: 2}\n";
        let mut repo = folder(&format!(
            "namespace: demo\nresources:\n- web.yaml\n- all.yaml\n{input}{entries}"
        ))
        .with(
            "apps/plugin.yaml",
            "apiVersion: viaduct.ai/v1\nkind: ksops\nmetadata: {name: secrets}\n",
        );
        assert_eq!(
            repo.mirror(&config("a", "z")),
            ["-  key: x", "+  key: z"],
            "{input}"
        );
        assert_eq!(repo.apply(&[removal("b")]).counts().removed, 1);
        for live in [
            config("new", "x"),
            config("new", "eA==").replace("ConfigMap", "Secret"),
        ] {
            let outcome = repo.apply(&[repo.upsert(&live)]);
            assert!(matches!(
                decision(&outcome),
                Decision::LeftOut {
                    why: Omission::UnknownOrigin { .. }
                }
            ));
        }
        // The entry may also set the image of an object that is not rendered.
        let refusal = repo.refused(&web(1, "nginx:2.0"));
        assert!(refusal.message.contains("may also apply"), "{refusal}");
    }
}

#[test]
fn no_patch_is_added_that_may_match_a_renamed_remote_object() {
    let remote = "resources: ['https://example.com/release.yaml']\n";
    let mut repo = folder("namespace: demo\nresources: [../base, ../vendor]\n")
        .with("base/kustomization.yaml", "resources: [c.yaml]\n")
        .with("base/c.yaml", &bare("c", "x"))
        .with(
            "vendor/kustomization.yaml",
            &format!("namePrefix: v-\n{remote}"),
        );
    repo.policy.kustomize.patches = kustomize::PatchMode::Author;
    let refusal = repo.refused(&config("c", "z"));
    assert!(refusal.message.contains("namePrefix"), "{refusal}");

    repo.put("vendor/kustomization.yaml", remote);
    assert!(
        repo.mirror(&config("c", "z"))
            .contains(&"+patches:".to_owned())
    );
}

const OVER_REMOTE_BASE: &str =
    "namespace: demo\nresources:\n- https://example.com/org/repo\n- web.yaml\n- all.yaml\n";

#[test]
fn patches_and_generators_may_name_the_objects_of_a_remote_base() {
    let mut repo = folder(&format!(
        "{OVER_REMOTE_BASE}patches:\n- path: patch.yaml\nconfigMapGenerator:\n- {{name: theirs, behavior: merge, literals: [key=x]}}\n"
    ))
    .with("apps/patch.yaml", &WEB.replace("web", "theirs"));
    assert_eq!(repo.mirror(&config("a", "z")), ["-  key: x", "+  key: z"]);
    for live in [
        config("theirs-6ct58987ht", "z"),
        web(2, "nginx:1.0").replace("web", "theirs"),
    ] {
        let outcome = repo.apply(&[repo.upsert(&live)]);
        assert!(matches!(
            decision(&outcome),
            Decision::LeftOut {
                why: Omission::UnknownOrigin { .. }
            }
        ));
    }
}

#[test]
fn a_reference_that_a_remote_base_may_rewrite_is_not_overwritten() {
    let mut repo = folder(OVER_REMOTE_BASE).with("apps/web.yaml", &reading(WEB, "settings"));
    let live = |name| reading(&web(2, "nginx:1.0"), name);
    assert_eq!(
        repo.mirror(&live("settings-6ct58987ht")),
        ["-  replicas: 1", "+  replicas: 2"]
    );
    let refusal = repo.refused(&live("vendor-settings-6ct58987ht"));
    assert!(refusal.message.contains("remote base"), "{refusal}");
    assert_eq!(repo.mirror(&live("other")).len(), 2);
}

#[test]
fn a_var_that_a_remote_base_may_define_is_not_overwritten() {
    let with = |deployment: &str, args: &str| {
        format!(
            "{deployment}        args: [{args}]\n        env:\n        - {{name: OWN, value: x}}\n"
        )
    };
    let mut repo = folder(OVER_REMOTE_BASE).with("apps/web.yaml", &with(WEB, "$(THEIRS), $(OWN)"));
    let refusal = repo.refused(&with(&web(1, "nginx:1.0"), "db, $(OWN)"));
    assert!(refusal.message.contains("remote base"), "{refusal}");
    repo.refused(&with(&web(1, "nginx:1.0"), "$(THEIRS), x"));
    let longer = with(&web(1, "nginx:1.0"), "$(THEIRS), $(OWN), x");
    assert_eq!(repo.mirror(&longer).len(), 2);
}

#[test]
fn credentials_of_a_remote_base_or_a_chart_are_never_shown() {
    for address in [
        "https://me:swordfish@example.com/org/repo",
        "https://swordfish@example.com/org/repo",
        "https://example.com/release.yaml?token=swordfish",
        "web.yaml\nhelmCharts:\n- {name: chart, valuesInline: {a: swordfish}}",
        "web.yaml\nhelmChartInflationGenerator:\n- {chartName: chart, valuesLocal: {a: swordfish}}",
        "web.yaml\ngenerators:\n- |\n  {apiVersion: builtin, kind: SecretGenerator, metadata: {name: s}, literals: [a=swordfish]}",
    ] {
        let mut repo = folder(&format!(
            "namespace: demo\nresources:\n- {address}\nconfigMapGenerator:\n- name: made\n  options: {{disableNameSuffixHash: true}}\n  literals:\n  - key=x\n"
        ));
        let shown = shown(&mut repo, &config("made", "z"));
        assert!(shown.contains("Content with a secret differs"), "{shown}");
        assert!(!shown.contains("swordfish"), "{shown}");
    }
}

#[test]
fn what_a_remote_base_may_fill_in_is_neither_written_nor_shown() {
    let root = "namespace: demo\nresources:\n- https://example.com/org/repo//base\n- web.yaml\nconfigMapGenerator:\n- name: gen\n";
    let variable =
        |value: &str| format!("        env:\n        - name: KEY\n          value: {value}\n");
    let with = |value: &str| {
        crate::support::TestRepo::new()
            .with(super::ROOT, root)
            .with(
                "apps/web.yaml",
                &format!("{}{}", super::WEB, variable(value)),
            )
    };
    let live = |value: &str| format!("{}{}", super::web(1, "nginx:1.0"), variable(value));
    for var in ["$(KEY)", "$(lower-case)"] {
        with(var).refused(&live("swordfish"));
        assert!(!super::shown(&mut with(var), &live("swordfish")).contains("swordfish"));
    }
    let rendered = super::rendered(&with("gen"));
    let generated = rendered
        .iter()
        .find(|it| it["kind"] == "ConfigMap")
        .unwrap();
    with("gen").refused(&live(generated["metadata"]["name"].as_str().unwrap()));
}

#[test]
fn a_patch_target_without_a_namespace_may_reach_a_remote_object() {
    let repo = |namespace: &str| {
        let mut repo = folder(&format!(
            "resources:\n- https://example.com/all.yaml\n- web.yaml\npatches:\n- path: p.yaml\n  target: {{kind: Deployment, name: web{namespace}}}\n"
        ))
        .with("apps/web.yaml", &web(1, "nginx:1.0"))
        .with("apps/p.yaml", "- op: replace\n  path: /spec/replicas\n  value: 2\n");
        repo.policy.kustomize.patches = kustomize::PatchMode::Author;
        repo
    };
    let live = web(3, "nginx:1.0");
    assert_eq!(
        repo(", namespace: demo").mirror(&live),
        ["-  value: 2", "+  value: 3"]
    );
    let mut vague = repo("");
    vague.apply(&[vague.upsert(&live)]);
    assert!(vague.text("apps/p.yaml").ends_with("value: 2\n"));
}

#[test]
fn an_entry_of_replicas_may_reach_a_remote_workload_of_another_kind() {
    let mut repo = folder(&format!(
        "{OVER_REMOTE_BASE}replicas:\n- {{name: web, count: 2}}\n"
    ));
    let refusal = repo.refused(&web(3, "nginx:1.0"));
    assert!(refusal.message.contains("entry of replicas"), "{refusal}");
}

#[test]
fn beside_a_remote_file_only_a_patch_for_the_current_name_is_edited() {
    let with = |patches: &str| {
        let mut repo = folder(&format!(
            "namespace: demo\nresources: [../base, 'https://example.com/release.yaml']\n{patches}"
        ))
        .with(
            "base/kustomization.yaml",
            "namePrefix: b-\nresources: [c.yaml]\n",
        )
        .with("base/c.yaml", &bare("c", "x"));
        repo.policy.kustomize.patches = kustomize::PatchMode::Author;
        repo
    };
    let patched = |name: &str| {
        with(&format!(
            "patches:\n- {{path: p.yaml, target: {{kind: ConfigMap, name: {name}}}}}\n"
        ))
        .with("apps/p.yaml", &bare("c", "p"))
    };
    let live = config("b-c", "z");
    assert_eq!(patched("b-c").mirror(&live), ["-  key: p", "+  key: z"]);
    let lines = patched("c").mirror(&live);
    assert!(lines.iter().all(|it| it.starts_with('+')), "{lines:?}");
    assert!(lines.contains(&"+  name: b-c".to_owned()), "{lines:?}");
    assert!(with("").mirror(&live).contains(&"+patches:".to_owned()));
}
