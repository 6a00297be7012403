//! Kustomizations that read one another, in the folder and outside of it.

use manifests::{Decision, Mode, Placement};
use model::{IssueKind, Sensitivity};

use crate::kustomize_folders::{ROOT, WEB, bare, config, folder, removal, web};
use crate::support::{TestRepo, decision};

/// A root over a base in the same folder.
fn own_base(more: &str) -> TestRepo {
    TestRepo::new()
        .with(
            ROOT,
            &format!("namespace: demo\nresources:\n- base\n{more}"),
        )
        .with(
            "apps/base/kustomization.yaml",
            "resources:\n- web.yaml\n- a.yaml\n",
        )
        .with("apps/base/web.yaml", WEB)
        .with("apps/base/a.yaml", &bare("a", "x"))
}

#[test]
fn a_base_of_the_same_folder_is_edited_itself() {
    let mut repo = own_base("");
    assert_eq!(repo.mirror(&web(4, "nginx:2")).len(), 4);
    assert_eq!(repo.text(ROOT), "namespace: demo\nresources:\n- base\n");
    repo.mirror(&config("new", "x"));
    assert!(repo.text(ROOT).ends_with("- base\n- new.yaml\n"));
    repo.apply(&[removal("a"), removal("new")]);
    assert_eq!(
        repo.text("apps/base/kustomization.yaml"),
        "resources:\n- web.yaml\n"
    );
    assert_eq!(repo.find("apps/base/a.yaml"), None);
    let mut repo = own_base("images:\n- name: nginx\n  newTag: '1'\n");
    assert_eq!(repo.mirror(&web(4, "nginx:2")).len(), 4);
    assert!(repo.text(ROOT).contains("newTag: '2'"));
}

#[test]
fn the_nearest_kustomization_lists_a_new_file() {
    let mut repo = own_base("");
    let read = Placement::read(
        [("v1/configmaps", "base/{name}.yaml")],
        None,
        None,
        &Sensitivity::default(),
    );
    repo.policy.placement = read.unwrap();
    repo.mirror(&config("new", "x"));
    // The base gives no namespace, so the document names its own.
    assert_eq!(repo.text("apps/base/new.yaml"), config("new", "x"));
    assert!(
        repo.text("apps/base/kustomization.yaml")
            .contains("new.yaml")
    );
}

#[test]
fn an_overlay_over_a_base_elsewhere_gets_objects_of_its_own() {
    let mut repo = TestRepo::new()
        .with(ROOT, "namespace: demo\nresources:\n- ../base\n")
        .with(
            "base/kustomization.yaml",
            "resources:\n- web.yaml\n- a.yaml\n",
        )
        .with("base/web.yaml", WEB)
        .with("base/a.yaml", &bare("a", "x"));
    let base = repo.clone();
    assert_eq!(repo.mirror(&config("a", "x")), Vec::<String>::new());
    let intents = [
        repo.upsert(&config("a", "z")),
        repo.upsert(&config("new", "x")),
        repo.upsert(&web(3, "nginx:1.0")),
    ];
    let outcome = repo.apply(&intents);
    assert_eq!(outcome.refusals().count(), 1);
    assert_eq!(
        outcome.refusals().next().unwrap().issue,
        Some(IssueKind::WriteEscapesScope)
    );
    let root = repo.text(ROOT);
    assert!(
        root.contains("- ../base\n- new.yaml\n") && root.contains("count: 3"),
        "{root}"
    );
    for path in ["base/kustomization.yaml", "base/web.yaml", "base/a.yaml"] {
        assert_eq!(base.text(path), repo.text(path));
    }
}

#[test]
fn a_removal_that_would_break_an_outside_build_is_refused() {
    // An overlay outside the folder patches one of its objects.
    let elsewhere = |repo: TestRepo, root: &str| {
        repo.with("prod/kustomization.yaml", root).with(
            "prod/patch.yaml",
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {extra: x}\n",
        )
    };
    let mut repo = elsewhere(
        folder("resources:\n- web.yaml\n- all.yaml\n"),
        "resources: [../apps]\npatches: [{path: patch.yaml}]\n",
    );
    repo.policy.serialize_namespace = Some(false);
    let outcome = repo.apply(&[removal("a")]);
    let refusal = outcome.refusals().next().unwrap();
    assert!(refusal.message.contains("prod/patch.yaml"), "{refusal}");
    let outcome = repo.apply(&[removal("b")]);
    assert!(matches!(decision(&outcome), Decision::Removed { .. }));
    // A file that only a kustomization elsewhere names.
    let mut repo = TestRepo::new()
        .with(
            "prod/kustomization.yaml",
            "namespace: demo\nresources: [../apps/a.yaml]\n",
        )
        .with("apps/a.yaml", &config("a", "x"));
    assert_eq!(repo.mirror(&config("a", "z")).len(), 2);
    let outcome = repo.apply(&[removal("a")]);
    let refusal = outcome.refusals().next().unwrap();
    assert!(refusal.message.contains("../apps/a.yaml"), "{refusal}");
}

#[test]
fn an_ignored_resource_is_rendered_but_never_written() {
    for pattern in ["/base/", "a.yaml"] {
        let mut repo = own_base("").with("apps/.gittargetignore", &format!("{pattern}\n"));
        assert_eq!(repo.mirror(&config("a", "x")), Vec::<String>::new());
        let refusal = repo.refused(&config("a", "z"));
        assert_eq!(refusal.issue, Some(IssueKind::IgnoreShadowsManaged));
        assert!(refusal.message.contains(pattern), "{refusal}");
    }
}

#[test]
fn a_created_kustomization_lists_the_existing_manifests() {
    let mut repo = TestRepo::new()
        .with("apps/one.yaml", &config("one", "x"))
        .with(
            "apps/deep/two.yaml",
            &format!("{}---\n{}", config("two", "x"), config("three", "x")),
        )
        .with("apps/README.md", "# x\n")
        .with("apps/old/hidden.yaml", &config("hidden", "x"))
        .with("apps/.gittargetignore", "/old/\n")
        .with("apps/.sops.yaml", "creation_rules: []\n");
    let none: [(&str, &str); 0] = [];
    repo.policy.placement =
        Placement::read(none, None, Some(true), &Sensitivity::default()).unwrap();
    assert_eq!(repo.mirror(&config("one", "x")), Vec::<String>::new());
    assert_eq!(repo.mirror(&config("one", "z")).len(), 2);
    assert_eq!(repo.find(ROOT), None);
    let intents = [
        repo.upsert(&config("new", "x")),
        removal("two"),
        removal("one"),
        repo.upsert(&config("three", "z")),
    ];
    repo.apply(&intents);
    assert!(
        repo.text(ROOT)
            .ends_with("resources:\n  - deep/two.yaml\n  - new.yaml\n")
    );
    assert_eq!(repo.text("apps/deep/two.yaml"), config("three", "z"));
}

#[test]
fn the_whole_repository_may_be_the_folder() {
    let mut repo = TestRepo::new()
        .with(
            "kustomization.yaml",
            "namespace: demo\nresources:\n- a.yaml\n- sub\n",
        )
        .with("a.yaml", &bare("a", "x"))
        .with("sub/kustomization.yaml", "resources: [b.yaml]\n")
        .with("sub/b.yaml", &bare("b", "x"));
    repo.policy.folder = model::FolderPath::root();
    assert_eq!(repo.mirror(&config("b", "z")).len(), 2);
    repo.mirror(&config("new", "x"));
    repo.apply(&[removal("a"), removal("new")]);
    assert_eq!(
        repo.text("kustomization.yaml"),
        "namespace: demo\nresources:\n- sub\n"
    );
}

#[test]
fn a_generator_with_several_inputs_takes_edits_but_no_new_key() {
    let mut repo = TestRepo::new()
        .with(ROOT, "namespace: demo\ngeneratorOptions: {disableNameSuffixHash: true}\nconfigMapGenerator:\n- name: conf\n  envs: [a.env, b.env]\n  literals: [c=3]\n  files: [d=d.txt]\n")
        .with("apps/a.env", "# a\r\na=1\r\n")
        .with("apps/b.env", "b=2")
        .with("apps/d.txt", "4\n");
    let live = |data: &str| {
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: conf, namespace: demo}}\ndata: {{{data}}}\n"
        )
    };
    assert_eq!(
        repo.mirror(&live("a: '1', b: '2', c: '3', d: \"4\\n\"")),
        Vec::<String>::new()
    );
    let lines = repo.mirror(&live("a: '10', b: '20', c: '30', d: \"40\\n\""));
    assert_eq!(lines.len(), 8, "{lines:?}");
    assert_eq!(repo.text("apps/a.env"), "# a\r\na=10\r\n");
    assert_eq!(repo.text("apps/b.env"), "b=20");
    repo.mirror(&live("b: '20', d: \"40\\n\""));
    assert_eq!(repo.text("apps/a.env"), "# a\r\n");
    assert!(repo.text(ROOT).contains("literals: []"));
    let refusal = repo.refused(&live("b: '20', d: \"40\\n\", new: x"));
    assert_eq!(refusal.issue, Some(IssueKind::UnplaceableEdit));
}

#[test]
fn every_refusal_of_a_build_is_explained() {
    let mut repo = folder("namespace: demo\nresources:\n- web.yaml\n- all.yaml\n- ../base\ncommonLabels: {t: x}\nimages: [{name: busybox, newTag: '1'}]\n")
        .with("base/kustomization.yaml", "resources: [c.yaml]\n")
        .with("base/c.yaml", &bare("c", "x"));
    let intents = [
        repo.upsert(&config("c", "z")),
        repo.upsert(&config("a", "z")),
        repo.upsert(&config("new", "z")),
        removal("b"),
        repo.upsert(&web(3, "nginx:9").replace(
            "  name: web\n  namespace",
            "  labels: {t: x}\n  name: web\n  namespace",
        )),
    ];
    let plain = repo.plan(&intents, Mode::Apply);
    let explained = repo.plan(&intents, Mode::Explain);
    assert_eq!(plain.decisions, explained.decisions);
    assert_ne!(plain.refusals().count(), 0);
    let refused = plain
        .decisions
        .iter()
        .filter(|one| matches!(one.decision, Decision::Refused(_)));
    for one in refused {
        assert!(
            explained.explanations.objects.contains_key(&one.id),
            "{}",
            one.id
        );
    }
}
