//! Diffs of a kustomization that holds secrets.

use std::sync::Arc;

use model::{ServedType, TypeId};

use super::{folder, shown, web};

/// Returns whether the diff of an image shows the `swordfish` in the lines above it.
fn is_shown(above: &str, are_config_maps_sensitive: bool) -> bool {
    let mut repo = folder(&format!(
        "namespace: demo\nresources: [web.yaml, all.yaml, login.yaml]\n{above}\nimages:\n- {{name: nginx, newTag: '1.0'}}\n"
    ))
    .with("apps/login.yaml", "apiVersion: v1\nkind: Secret\nmetadata: {name: login}\n");
    Arc::make_mut(&mut repo.policy.catalog).insert(&ServedType {
        type_id: TypeId::new("", "configmaps"),
        version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        namespaced: true,
        sensitive: are_config_maps_sensitive,
    });
    let text = shown(&mut repo, &web(1, "nginx:2.0"));
    let (_, diff) = text.split_once("--- a/apps/kustomization.yaml").unwrap();
    diff.contains("swordfish")
}

#[test]
fn an_inline_patch_of_a_secret_is_not_shown() {
    let merge =
        "{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {a: swordfish}}";
    let operation = "- {op: add, path: /stringData, value: {a: swordfish}}";
    for patches in [
        format!("patches:\n- patch: |\n    {merge}"),
        format!(
            "transformers:\n- |\n  {{apiVersion: builtin, kind: PatchTransformer, metadata: {{name: p}}, patch: '{operation}', target: {{name: login}}}}"
        ),
        format!("patches:\n- target: {{kind: Sec.*}}\n  patch: |\n    {operation}"),
        format!("patches:\n- target: {{name: login}}\n  patch: |\n    {operation}"),
    ] {
        assert!(!is_shown(&patches, false), "{patches}");
    }
}

#[test]
fn a_comment_or_a_transformer_without_a_secret_hides_nothing() {
    for above in [
        "# valuesInline swordfish",
        "transformers:\n- |\n  {apiVersion: builtin, kind: LabelTransformer, metadata: {name: swordfish}, labels: {a: b}, fieldSpecs: [{kind: Service, path: metadata/labels}]}",
    ] {
        assert!(is_shown(above, false), "{above}");
    }
}

#[test]
fn values_of_config_maps_are_shown_unless_they_are_sensitive() {
    for above in [
        "configMapGenerator:\n- {name: made, literals: [a=swordfish]}",
        "patches:\n- target: {kind: ConfigMap}\n  patch: |\n    - {op: add, path: /data/a, value: swordfish}",
    ] {
        assert!(is_shown(above, false), "{above}");
        assert!(!is_shown(above, true), "{above}");
    }
}
