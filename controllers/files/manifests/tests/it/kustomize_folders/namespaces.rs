//! When `metadata.namespace` is written in kustomize folders.

use manifests::Decision;
use model::IssueKind;

use crate::kustomize_folders::{ROOT, WEB, bare, config, folder, web};
use crate::support::{TestRepo, decision};

const ROLE: &str = "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata:\n  name: reader\nrules: []\n";

fn named(root: &str, written: Option<bool>) -> TestRepo {
    let mut repo = TestRepo::new().with(ROOT, root);
    repo.policy.serialize_namespace = written;
    repo
}

#[test]
fn a_new_document_follows_serialize_namespace() {
    for (given, written, names) in [
        ("demo", None, false),
        ("demo", Some(true), true),
        ("demo", Some(false), false),
        ("", None, true),
        ("", Some(true), true),
        ("", Some(false), false),
    ] {
        let root = match given {
            "" => "resources: []\n".to_owned(),
            given => format!("namespace: {given}\nresources: []\n"),
        };
        let mut repo = named(&root, written);
        repo.mirror(&config("conf", "x"));
        let text = repo.text("apps/conf.yaml").to_owned();
        assert_eq!(
            text == config("conf", "x"),
            names,
            "{root} {written:?} {text}"
        );
        assert_eq!(repo.mirror(&config("conf", "x")), Vec::<String>::new());
        assert_eq!(
            repo.mirror(&config("conf", "z")).len(),
            2,
            "{root} {written:?}"
        );
        repo.mirror(ROLE);
        assert!(!repo.text("apps/reader.yaml").contains("namespace"));
    }
}

#[test]
fn an_edit_neither_adds_nor_removes_the_namespace_by_default() {
    for text in [bare("conf", "x"), config("conf", "x")] {
        let mut repo = named("namespace: demo\nresources: [conf.yaml]\n", None);
        repo.put("apps/conf.yaml", &text);
        assert_eq!(repo.mirror(&config("conf", "x")), Vec::<String>::new());
        assert_eq!(
            repo.mirror(&config("conf", "z")),
            ["-  key: x", "+  key: z"]
        );
    }
}

#[test]
fn serialize_namespace_alone_changes_no_file() {
    for written in [Some(true), Some(false)] {
        for text in [bare("conf", "x"), config("conf", "x")] {
            let mut repo = named("namespace: demo\nresources: [conf.yaml]\n", written);
            repo.put("apps/conf.yaml", &text);
            assert_eq!(repo.mirror(&config("conf", "x")), Vec::<String>::new());
        }
    }
}

#[test]
fn an_edit_applies_serialize_namespace() {
    for (written, before, after) in [
        (true, bare("conf", "x"), config("conf", "z")),
        (false, config("conf", "x"), bare("conf", "z")),
    ] {
        let mut repo = named("namespace: demo\nresources: [conf.yaml]\n", Some(written));
        repo.put("apps/conf.yaml", &before);
        repo.mirror(&config("conf", "z"));
        assert_eq!(repo.text("apps/conf.yaml"), after);
    }
    // Without `namespace:` in the kustomization, the rendered namespace changes but the object is the same.
    let text = format!("{}---\n{}", config("conf", "x"), config("more", "x"));
    let mut repo = named("resources: [conf.yaml]\n", Some(false)).with("apps/conf.yaml", &text);
    repo.mirror(&config("conf", "z"));
    let text = format!("{}---\n{}", bare("conf", "z"), config("more", "x"));
    assert_eq!(repo.text("apps/conf.yaml"), text);
    // A patch that targets the object without a namespace prevents adding one, but not the edit.
    let root = "namespace: demo\nresources: [conf.yaml]\npatches: [{path: patch.yaml}]\n";
    let mut repo = named(root, Some(true))
        .with("apps/conf.yaml", &bare("conf", "x"))
        .with(
            "apps/patch.yaml",
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: conf}\ndata: {more: x}\n",
        );
    repo.mirror(&config("conf", "z\n  more: x"));
    assert_eq!(repo.text("apps/conf.yaml"), bare("conf", "z"));
    // Editing a `replicas:` entry leaves the document unchanged.
    let root = "namespace: demo\nresources: [web.yaml]\nreplicas: [{name: web, count: 1}]\n";
    let mut repo = named(root, Some(true)).with("apps/web.yaml", WEB);
    repo.mirror(&web(3, "nginx:1.0"));
    assert_eq!(repo.text("apps/web.yaml"), WEB);
}

#[test]
fn a_namespace_overridden_by_the_root_is_refused_under_every_setting() {
    for written in [None, Some(true), Some(false)] {
        let mut repo = named("namespace: shop\nresources: [conf.yaml]\n", written);
        repo.put("apps/conf.yaml", &config("conf", "x"));
        let refusal = repo.refused(&config("conf", "z"));
        assert_eq!(
            refusal.issue,
            Some(IssueKind::KustomizeRenderRefused),
            "{refusal}"
        );
    }
}

#[test]
fn cluster_scoped_objects_are_written_under_a_namespace_transformer() {
    let mut repo = folder("namespace: demo\nresources:\n- web.yaml\n- all.yaml\n");
    repo.mirror(ROLE);
    repo.mirror(&ROLE.replace(
        "rules: []",
        "rules:\n- {apiGroups: [''], resources: [pods], verbs: [get]}",
    ));
    let namespace = "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: demo\n";
    repo.mirror(namespace);
    let other = repo.refused(&namespace.replace("name: demo", "name: shop"));
    assert_eq!(other.issue, Some(IssueKind::KustomizeRenderRefused));
    // Kustomize adds a namespace to cluster-scoped kinds that it does not know. That is not a difference.
    let flow = "apiVersion: flowcontrol.apiserver.k8s.io/v1\nkind: FlowSchema\nmetadata:\n  name: all\nspec:\n  matchingPrecedence: 100\n";
    repo.mirror(flow);
    assert!(repo.text(ROOT).ends_with("- flowschema-all.yaml\n"));
    assert!(!repo.text("apps/flowschema-all.yaml").contains("namespace"));
    repo.mirror(&flow.replace("100", "200"));
    assert_eq!(
        repo.mirror(&flow.replace("100", "200")),
        Vec::<String>::new()
    );
}

#[test]
fn a_build_without_a_namespace_matches_only_if_serialize_namespace_is_false() {
    let mut repo = folder("resources:\n- web.yaml\n- all.yaml\n");
    repo.policy.serialize_namespace = Some(false);
    assert_eq!(repo.mirror(&web(1, "nginx:1.0")), Vec::<String>::new());
    assert_eq!(repo.mirror(&web(2, "nginx:1.1")).len(), 4);
    let outcome = repo.apply(&[crate::kustomize_folders::removal("a")]);
    assert!(matches!(decision(&outcome), Decision::Removed { .. }));
    assert_eq!(repo.text("apps/all.yaml"), bare("b", "x"));
    // Without `serializeNamespace: false` the document's namespace is unknown, so the object is refused.
    let mut repo = folder("resources:\n- web.yaml\n- all.yaml\n");
    let outcome = repo.apply(&[repo.upsert(&web(2, "nginx:1.1"))]);
    assert!(matches!(decision(&outcome), Decision::Refused(_)));
    assert_eq!(repo.text("apps/web.yaml"), WEB);
}
