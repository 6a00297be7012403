//! Changes to values that a document supplies.

use super::*;

#[test]
fn only_changed_fields_are_written_to_the_document() {
    let files = own("namespace: shop\ncommonLabels: {team: a}\n");
    assert_eq!(edits(&files, &[("web", REPLICAS, json!(1))]), [""; 0]);
    for (pointer, value, expected) in [
        (
            REPLICAS,
            json!(3),
            vec!["d.yaml -replicas: 1", "d.yaml +replicas: 3"],
        ),
        ("/spec/paused", json!(true), vec!["d.yaml +paused: true"]),
        (
            "/metadata/annotations",
            json!({"a": "b"}),
            vec!["d.yaml +annotations:", "d.yaml +a: b"],
        ),
        (
            "/metadata/labels/own",
            json!("x"),
            vec!["d.yaml +labels:", "d.yaml +own: x"],
        ),
        (REPLICAS, json!(null), vec!["d.yaml -replicas: 1"]),
        (
            "/spec/template/spec/containers/new",
            json!({"name": "side", "image": "s:1"}),
            vec!["d.yaml +- name: side", "d.yaml +image: s:1"],
        ),
        (
            "/spec/template/spec/containers/0/args",
            json!(["a", "b"]),
            vec!["d.yaml +args:", "d.yaml +- a", "d.yaml +- b"],
        ),
    ] {
        let found = edits(&files, &[("web", pointer, value)]);
        assert_eq!(found, expected, "{pointer}");
    }
}

#[test]
fn other_fields_of_a_base_are_refused() {
    let files = overlay("", "");
    for (pointer, value, line) in [
        ("/spec/template/metadata/labels/app", json!("x"), 9),
        ("/spec/paused", json!(true), 6),
        ("/metadata/labels", json!({"a": "b"}), 4),
    ] {
        assert_eq!(
            refusals(&files, &[("web", pointer, value)]),
            [format!("web: write-escapes-scope base/d.yaml:{line}")],
            "{pointer}"
        );
    }
}

#[test]
fn only_fields_supplied_by_a_patch_are_refused() {
    let mut files =
        own("patches: [{path: p.yaml}]\nimages: [{name: nginx, newTag: '2'}, {name: p}]\n");
    let patch = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec:\n  replicas: 9\n  template:\n    spec:\n      containers:\n        - name: side\n          image: p:1\n";
    files.push(("app/p.yaml", patch.to_owned()));
    assert_eq!(
        refusals(&files, &[("web", REPLICAS, json!(5))]),
        ["web: kustomize-render-refused app/p.yaml:5"]
    );
    assert_eq!(
        refusals(&files, &[("web", IMAGE, json!("p:2"))]),
        ["web: kustomize-render-refused app/p.yaml:10"]
    );
    assert_eq!(
        edits(&files, &[("web", "/spec/paused", json!(true))]),
        ["d.yaml +paused: true"]
    );
    let second = "/spec/template/spec/containers/1/image";
    let both = [
        ("web", second, json!("nginx:5")),
        ("other", IMAGE, json!("nginx:5")),
    ];
    assert_eq!(edits(&files, &both).len(), 2);
}

#[test]
fn labels_and_annotations_from_a_transformer_are_refused() {
    let files =
        own("namespace: shop\nlabels:\n  - pairs: {team: a}\ncommonAnnotations:\n  note: b\n");
    for (pointer, line) in [
        ("/metadata/labels/team", 4),
        ("/metadata/annotations/note", 6),
    ] {
        for value in [json!("x"), json!(null)] {
            assert_eq!(
                refusals(&files, &[("web", pointer, value)]),
                [format!(
                    "web: kustomize-render-refused app/kustomization.yaml:{line}"
                )],
                "{pointer}"
            );
        }
    }
    assert_eq!(
        refusals(&files, &[("web", "/metadata/labels", json!(null))]),
        ["web: kustomize-render-refused app/kustomization.yaml:4"]
    );
}

#[test]
fn a_container_added_by_a_patch_is_not_copied_into_the_document() {
    let mut files = own("patches: [{path: p.yaml}]\n");
    let patch = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\nspec:\n  template:\n    spec:\n      containers:\n        - name: side\n          image: p:1\n";
    files.push(("app/p.yaml", patch.to_owned()));
    let new = "/spec/template/spec/containers/new";
    assert_eq!(
        edits(
            &files,
            &[("web", new, json!({"name": "third", "image": "t:1"}))]
        ),
        ["d.yaml +- name: third", "d.yaml +image: t:1"]
    );
    assert_eq!(
        refusals(
            &files,
            &[("web", "/spec/template/spec/containers/0", json!(null))]
        ),
        ["web: kustomize-render-refused app/p.yaml:9"]
    );
    assert_eq!(
        refusals(
            &files,
            &[("web", "/spec/template/spec/containers/0/tty", json!(true))]
        ),
        ["web: kustomize-render-refused app/p.yaml:8"]
    );
}

#[test]
fn an_unchanged_object_needs_no_edit() {
    let mut files = overlay(
        "namespace: shop\ncommonLabels: {a: b}\nimages: [{name: nginx, newTag: '2'}]\n",
        "",
    );
    files[2].1 = DEPLOYMENT.replace("nginx:1.0", "nginx");
    let changed = changed(
        &files,
        &[
            ("web", REPLICAS, json!(1)),
            ("other", IMAGE, json!("nginx:2")),
        ],
    );
    assert_eq!(changed, Changed::default());
}

#[test]
fn an_object_rendered_without_a_namespace_matches_a_namespaced_live_object() {
    let tree = tree_of(&own(""));
    let app = FolderPath::new("app").unwrap();
    let mut desired_changes = desired_changes(&tree, &[("web", REPLICAS, json!(2))]);
    desired_changes[0].object.namespace = Some("shop".to_owned());
    desired_changes[0].wanted["metadata"]["namespace"] = json!("shop");
    let of = |desired_changes: &[DesiredChange], tree: &FilesInMemory| {
        change(
            tree.tree(),
            &app,
            &app,
            desired_changes,
            &mut Cache::default(),
        )
        .unwrap()
    };
    assert_eq!(of(&desired_changes, &tree).files.len(), 1);
    let elsewhere = tree_of(&own("namespace: elsewhere\n"));
    assert_eq!(
        summaries(&of(&desired_changes, &elsewhere)),
        ["web: kustomize-render-refused app/kustomization.yaml"]
    );
}

#[test]
fn a_cluster_scoped_object_matches_although_kustomize_adds_a_namespace() {
    let mut files = own("namespace: shop\n");
    files[1].1 =
        "apiVersion: example.com/v1\nkind: Planet\nmetadata:\n  name: web\nspec: {size: 1}\n"
            .to_owned();
    let tree = tree_of(&files);
    let app = FolderPath::new("app").unwrap();
    let mut desired_changes = desired_changes(&tree, &[("web", "/spec/size", json!(2))]);
    desired_changes[0].object.namespace = None;
    put(
        &mut desired_changes[0].wanted,
        "/metadata/namespace",
        &Value::Null,
    );
    let changed = change(
        tree.tree(),
        &app,
        &app,
        &desired_changes,
        &mut Cache::default(),
    )
    .unwrap();
    assert_eq!(
        difference(&files, &changed),
        ["d.yaml -spec: {size: 1}", "d.yaml +spec: {size: 2}"]
    );
}
#[test]
fn a_refusal_does_not_block_other_objects() {
    let files = own("commonLabels: {a: b}\n");
    let changed = changed(
        &files,
        &[
            ("web", "/metadata/labels/a", json!("x")),
            ("other", IMAGE, json!("nginx:3")),
        ],
    );
    assert_eq!(
        difference(&files, &changed),
        ["o.yaml -image: nginx:1.0", "o.yaml +image: nginx:3"]
    );
    assert_eq!(
        summaries(&changed),
        ["web: kustomize-render-refused app/kustomization.yaml:2"]
    );
}

#[test]
fn an_image_name_that_would_lose_its_chained_tag_is_refused_alone() {
    // The image name selects the `images:` entry, so a new name loses the second entry's tag.
    let files =
        own("images:\n  - name: nginx\n    newName: caddy\n  - name: caddy\n    newTag: '5'\n");
    let changed = changed(
        &files,
        &[
            ("web", IMAGE, json!("traefik:5")),
            ("other", "/spec/paused", json!(true)),
        ],
    );
    assert_eq!(difference(&files, &changed), ["o.yaml +paused: true"]);
    assert_eq!(
        summaries(&changed),
        ["web: kustomize-render-refused app/kustomization.yaml:4"]
    );
}

#[test]
fn an_encrypted_document_gets_no_plain_value() {
    let mut files = own("");
    files[1].1 = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: web\ndata:\n  a: ENC[x]\nsops: {mac: m}\n"
        .to_owned();
    let changed = changed(&files, &[("web", "/data/a", json!("cGxhaW4="))]);
    assert_eq!(difference(&files, &changed), [""; 0]);
    assert_eq!(
        summaries(&changed),
        ["web: plaintext-sensitive app/d.yaml:1"]
    );
    assert!(!format!("{changed:?}").contains("cGxhaW4="));
}

#[test]
fn a_key_that_kustomize_drops_is_refused_by_name() {
    let changed = changed(&own(""), &[("web", "/spec/<<", json!("x"))]);
    assert!(changed.files.is_empty());
    let message = &changed.refused[0].1.message;
    assert!(message.contains("drops a key \"<<\""), "{message}");
}

#[test]
fn a_patch_is_not_written_if_a_reference_would_no_longer_follow_its_target() {
    let objects = "apiVersion: admissionregistration.k8s.io/v1\nkind: MutatingWebhookConfiguration\nmetadata: {name: hook}\n\
        webhooks: [{name: old, clientConfig: {service: {name: api}}}]\n\
        ---\napiVersion: v1\nkind: Service\nmetadata: {name: api}\n\
        ---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: other, namespace: shop}\n";
    let tree = tree_of(&vec![
        (
            "app/kustomization.yaml",
            "resources: [../base]\nnamePrefix: a-\nnamespace: shop\n".to_owned(),
        ),
        (
            "base/kustomization.yaml",
            "resources: [all.yaml]\n".to_owned(),
        ),
        ("base/all.yaml", objects.to_owned()),
    ]);
    let app = FolderPath::new("app").unwrap();
    let desired = desired_changes(&tree, &[("a-hook", "/webhooks/0/name", json!("new"))]);
    let scope = (&app, PatchMode::Author);
    let changed = change_with(tree.tree(), &app, scope, &desired, &mut Cache::default()).unwrap();
    assert_eq!(
        (changed.files.len(), changed.refused.len()),
        (0, 1),
        "{changed:?}"
    );
}

#[test]
fn a_reference_that_the_build_would_rename_is_refused() {
    let objects = "apiVersion: v1\nkind: Pod\nmetadata: {name: web}\n\
        spec: {volumes: [{name: data, configMap: {name: settings}}]}\n\
        ---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\n";
    let files = vec![
        (
            "app/kustomization.yaml",
            "resources: [all.yaml]\nnamePrefix: a-\n".to_owned(),
        ),
        ("app/all.yaml", objects.to_owned()),
    ];
    let changed = changed(
        &files,
        &[("a-web", "/spec/volumes/0/configMap/name", json!("settings"))],
    );
    assert!(changed.files.is_empty());
    let at = changed.refused[0].1.at.as_ref().unwrap();
    assert_eq!(at.field.as_deref(), Some("spec.volumes[0].configMap.name"));
}
