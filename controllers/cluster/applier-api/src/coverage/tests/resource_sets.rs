//! What a ResourceSet generates and deploys.

use super::*;

#[test]
fn a_resource_set_below_a_root_vouches_for_what_it_has_generated_beside_the_roots() {
    let entry = |namespace: &str, name: &str| {
        format!("{namespace}_{name}_kustomize.toolkit.fluxcd.io_Kustomization")
    };
    let set = |namespace: &str| json!({"group": "fluxcd.controlplane.io", "kind": "ResourceSet", "namespace": namespace, "name": "apps"});
    let mut case = Case::of([with(
        application("root", "root", &[]),
        "/status/resources",
        json!([set("argocd"), set("team")]),
    )]);
    case.census.appliers.extend([
        kustomization("argocd", "web", "flux-operator"),
        kustomization("argocd", "edited", "kubectl-edit"),
        kustomization("argocd", "unlisted", "flux-operator"),
        kustomization("team", "placed", "flux-operator"),
        kustomization("team", "grab", "flux-operator"),
    ]);
    let generated = [
        entry("argocd", "web"),
        entry("argocd", "edited"),
        entry("team", "placed"),
    ];
    case.census.sets = vec![
        resource_set("argocd", "apps", &generated.each_ref().map(String::as_str)),
        resource_set("team", "apps", &[&entry("team", "grab")]),
    ];
    case.documents = Vec::from(
        [
            "web/a.json",
            "edited/a.json",
            "placed/a.json",
            "grab/a.json",
        ]
        .map(|file| (file, json!({}))),
    );

    case.assert(&[
        ("root", None),
        ("web", None),
        ("edited", Some("that ResourceSet argocd/apps gives it")),
        ("unlisted", Some("descends from none")),
        ("placed", Some("--root")),
        ("grab", Some("--root")),
    ]);
}

#[test]
fn a_resource_set_that_deploys_objects_itself_is_named() {
    let nested = [
        "argocd_direct_fluxcd.controlplane.io_ResourceSet",
        "argocd_platform_source.toolkit.fluxcd.io_GitRepository",
        "_shop__Namespace",
    ];
    let mut case = Case::default();
    case.census.sets = vec![
        resource_set("argocd", "root", &nested),
        resource_set("argocd", "direct", &["shop_web_apps_Deployment"]),
        resource_set("team", "own", &["team_web_apps_Deployment"]),
    ];

    let coverage = case.decide();
    let names = Vec::from_iter(coverage.resource_sets.iter().map(Name::key));
    assert_eq!(names, ["argocd/direct"]);
    assert_eq!(Vec::from_iter(coverage.reached_namespaces), ["shop"]);
}
