//! Kustomizations that are legal and look unusual.

use crate::kustomize_folders::{ROOT, WEB, bare, config, folder, removal, web};
use crate::support::changed_lines;

/// Creates, edits and removes an object, changes and restores an image and a replica count, and asserts that the files
/// end up unchanged.
fn assert_round_trip(root: &str) {
    let mut repo = folder(root);
    let start = repo.clone();
    assert_eq!(
        repo.mirror(&web(1, "nginx:1.0")),
        Vec::<String>::new(),
        "{root}"
    );
    assert_eq!(
        repo.mirror(&config("a", "x")),
        Vec::<String>::new(),
        "{root}"
    );
    repo.mirror(&config("new", "x"));
    assert_eq!(repo.text("apps/new.yaml"), bare("new", "x"), "{root}");
    assert_eq!(repo.mirror(&config("new", "z")).len(), 2, "{root}");
    assert_eq!(repo.mirror(&web(4, "nginx:2.0")).len(), 4, "{root}");
    assert_eq!(repo.mirror(&web(1, "nginx:1.0")).len(), 4, "{root}");
    repo.apply(&[removal("new")]);
    assert_eq!(changed_lines(&start, &repo), Vec::<String>::new(), "{root}");
}

#[test]
fn edits_round_trip_in_every_yaml_style_of_a_kustomization() {
    for root in [
        "namespace: demo\nresources:\n- web.yaml\n- all.yaml\n",
        "namespace: demo\nresources:\n- web.yaml\n- all.yaml",
        "\u{feff}namespace: demo\nresources:\n- web.yaml\n- all.yaml\n",
        "---\nnamespace: demo\nresources:\n- web.yaml\n- all.yaml\n",
        "# head\n---\n# more\nnamespace: demo\nresources:\n- web.yaml\n- all.yaml\n...\n",
        "%YAML 1.1\n---\nnamespace: demo\nresources:\n- web.yaml\n- all.yaml\n",
        "namespace: demo\r\nresources:\r\n- web.yaml\r\n- all.yaml\r\n",
        "namespace: demo\nresources: [web.yaml, all.yaml]\n",
        "{namespace: demo, resources: [web.yaml, all.yaml]}\n",
        "{\"namespace\": \"demo\", \"resources\": [\"web.yaml\", \"all.yaml\"]}",
        "namespace: demo\nresources: [\n  web.yaml, # one\n  all.yaml, # two\n]\n",
        "namespace: demo\nresources:\n    - './web.yaml'\n    - \"./all.yaml\" # both\n",
        "namespace: demo\nresources:\n# one\n- web.yaml\n\n# two\n- ././all.yaml\n# end\n",
        "namespace: demo\nresources:\n- x/../web.yaml\n- all.yaml\n",
        "namespace: &n demo\nresources: &r\n- web.yaml\n- all.yaml\nmetadata: {name: *n}\n",
        "metadata: {name: &n demo}\nnamespace: *n\nresources:\n- web.yaml\n- all.yaml\n",
        "namespace: demo\nresources:\n- &w web.yaml\n- all.yaml\n",
        "namespace: demo\nbases: []\nresources:\n- web.yaml\n- all.yaml\n",
        "namespace: demo\n'resources':\n- web.yaml\n- all.yaml\n",
        "namespace: demo\nresources:\n- >-\n  web.yaml\n- all.yaml\n",
        "namespace: !!str demo\nresources:\n- web.yaml\n- !!str all.yaml\n",
    ] {
        assert_round_trip(root);
    }
}

#[test]
fn a_file_among_the_bases_goes_with_its_entry() {
    let mut repo = folder("namespace: demo\nbases: [all.yaml]\nresources: [web.yaml]\n");
    repo.apply(&[removal("a"), removal("b")]);
    assert_eq!(repo.find("apps/all.yaml"), None);
    assert_eq!(
        repo.text(ROOT),
        "namespace: demo\nbases: []\nresources: [web.yaml]\n"
    );
}

#[test]
fn entries_are_edited_in_every_spelling() {
    for (entries, tag) in [
        (
            "images:\n- name: nginx\n  newTag: '1.1'\nreplicas:\n- name: web\n  count: 2\n",
            "'1.2'",
        ),
        (
            "images: [{name: nginx, newTag: '1.1'}]\nreplicas: [{count: 2, name: web}]\n",
            "'1.2'",
        ),
        (
            "images:\r\n- newTag: \"1.1\"\r\n  name: nginx\r\nreplicas:\r\n- name: web\r\n  count: 2\r\n",
            "\"1.2\"",
        ),
        (
            "images:\n-   name: nginx\n    newTag: >-\n      1.1\nreplicas:\n  -\n    name: web\n    count: 2\n",
            "1.2",
        ),
        (
            "metadata: {name: &t '1.1'}\nimages:\n- name: nginx\n  newTag: *t\nreplicas:\n- &e {name: web, count: 2}\n",
            "1.2",
        ),
        (
            "images:\n- &i {name: nginx, newTag: &t '1.1'}\nreplicas:\n- name: web\n  count: 2\nmetadata: {name: *t}\n",
            "1.2",
        ),
    ] {
        let root = format!("namespace: demo\nresources:\n- web.yaml\n- all.yaml\n{entries}");
        let mut repo = folder(&root);
        assert_eq!(
            repo.mirror(&web(2, "nginx:1.1")),
            Vec::<String>::new(),
            "{root}"
        );
        repo.mirror(&web(5, "nginx:1.2"));
        let text = repo.text(ROOT);
        assert!(text.contains(tag), "{text}");
        assert_eq!(repo.text("apps/web.yaml"), WEB);
        if entries.contains("metadata: {name: &t") {
            assert!(text.contains("&t '1.1'"), "{text}");
        }
    }
}

#[test]
fn a_new_file_is_listed_in_a_kustomization_with_anchors() {
    for root in [
        "namespace: demo\nresources: &r\n- web.yaml\n- all.yaml\nvars: &v []\ncrds: *v\n",
        "namespace: demo\ncommonLabels: &l {}\ncommonAnnotations: *l\nresources: [web.yaml, all.yaml]\n",
    ] {
        let mut repo = folder(root);
        repo.mirror(&config("new", "x"));
        assert!(repo.text(ROOT).contains("new.yaml"));
    }
}

#[test]
fn special_file_names_are_quoted_or_escaped_in_resources() {
    for (name, entry) in [
        ("system:node", "- system%3Anode.yaml"),
        ("x #y", "- 'x #y.yaml'"),
        ("- x", "- '- x.yaml'"),
        ("{x}", "- '{x}.yaml'"),
        ("&x", "- '&x.yaml'"),
        ("~", "- ~.yaml"),
        ("1e3", "- 1e3.yaml"),
        ("github.com", "- github.com.yaml"),
        ("git@x", "- git@x.yaml"),
        ("x?ref=1", "- x%3Fref=1.yaml"),
        ("kustomization", "- '%6Bustomization.yaml'"),
    ] {
        let role = format!(
            "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {{name: '{name}'}}\nrules: []\n"
        );
        let mut repo = folder("namespace: demo\nresources:\n- web.yaml\n- all.yaml\n");
        repo.mirror(&role);
        assert_eq!(repo.text(ROOT).lines().last(), Some(entry));
    }
}

#[test]
fn a_value_in_a_quoted_inline_patch_without_an_api_version_is_edited() {
    let patch = r#"- {target: {name: a}, patch: "kind: ConfigMap\nmetadata: {name: any}\ndata: {key: one}"}"#;
    let mut repo = folder(&format!(
        "namespace: demo\nResources: [web.yaml, all.yaml]\npatches:\n{patch}\n"
    ));
    repo.policy.kustomize.patches = kustomize::PatchMode::Edit;
    let changed = repo.mirror(&config("a", "two"));
    assert_eq!(
        changed,
        [
            format!("-{patch}"),
            format!("+{}", patch.replace("one", "two"))
        ]
    );
}

#[test]
fn a_kustomization_with_a_duplicate_key_is_rendered_but_not_edited() {
    let mut repo = folder("namespace: old\nresources: [all.yaml]\nnamespace: demo\n");
    assert_eq!(repo.mirror(&config("a", "z")), ["-  key: x", "+  key: z"]);
    let refusal = repo.refused(&config("new", "x"));
    assert!(refusal.to_string().contains("duplicate key"), "{refusal}");
}

#[test]
fn origin_annotations_are_no_edit() {
    let mut repo =
        folder("namespace: demo\nresources: [all.yaml]\nbuildMetadata: [originAnnotations]\n");
    let origin = "  annotations: {config.kubernetes.io/origin: 'path: all.yaml'}\ndata:";
    let live = config("a", "z").replace("data:\n  key", &format!("{origin}\n  key"));
    assert_eq!(repo.mirror(&live), ["-  key: x", "+  key: z"]);
}

#[test]
fn deleting_a_generator_that_is_spelled_in_another_case_is_refused() {
    let root = "namespace: demo\nconfigmapGenerator:\n- name: g\n  options: {disableNameSuffixHash: true}\n";
    let outcome = crate::support::TestRepo::new()
        .with(super::ROOT, root)
        .apply(&[super::removal("g")]);
    assert_eq!(outcome.refusals().count(), 1);
}

#[test]
fn repeated_annotations_and_aliases_as_keys_are_read_as_in_kustomize() {
    let odd = "  annotations: {&k a: one, b: one, b: two}\n  annotations: {*k : two, c: *k}\nspec:\n  replicas";
    let mut repo = folder("namespace: demo\nresources: [web.yaml, all.yaml]\n").with(
        "apps/web.yaml",
        &super::WEB.replace("spec:\n  replicas", odd),
    );
    let built = super::rendered(&repo);
    let web = built.iter().find(|it| it["kind"] == "Deployment").unwrap();
    assert_eq!(
        web["metadata"]["annotations"],
        serde_json::json!({"a": "one", "b": "two", "c": "a"})
    );
    assert_eq!(repo.mirror(&config("a", "z")), ["-  key: x", "+  key: z"]);
}
