//! Which appliers descend from a root, and what a tenant cannot claim.

use super::*;
use crate::coverage::lineage::parentless;

#[test]
fn only_an_inventory_or_a_set_makes_a_descendant() {
    let new = with(
        generated(application("new", "apps/b", &[])),
        "/metadata/ownerReferences",
        json!([{"kind": "ApplicationSet", "name": "root"}]),
    );
    let forged = with(new.clone(), "/metadata/namespace", "team".into());
    let mut case = Case::of([generated(application("a", "apps/a", &[])), new, forged]);
    let status = json!({"resources": [{"namespace": "argocd", "name": "a"}]});
    case.census.sets.push(Generator::of_application_set(
        &json!({"metadata": {"namespace": "argocd", "name": "root"}, "status": status}),
    ));

    case.census.add_generated();
    case.assert(&[
        ("a", None),
        ("new", None),
        ("new", Some("descends from none")),
    ]);
    assert_eq!(
        Vec::from_iter(parentless(&case.census, |_| true).iter().map(Name::key)),
        ["argocd/root"]
    );
}

#[test]
fn a_tenant_cannot_adopt_a_root_or_stop_a_folder_by_naming_it() {
    let of_tenant = |children| {
        with(
            application("mine", "apps", children),
            "/metadata/namespace",
            "team".into(),
        )
    };
    let case = Case::of([application("root", "apps", &[]), of_tenant(&["root"])]);
    let roots = parentless(&case.census, |name| name.namespace == "argocd");
    assert_eq!(Vec::from_iter(roots.iter().map(Name::key)), ["argocd/root"]);

    Case::of([application("root", "apps", &[]), of_tenant(&[])])
        .assert(&[("root", None), ("mine", Some("descends from none"))]);
}

#[test]
fn a_child_that_was_pointed_elsewhere_covers_nothing() {
    let children = ["same", "moved", "edited", "redirected", "moving"];
    let mut case = Case::of([
        application("root", "root", &children),
        application("same", "apps/same", &[]),
        // A field manager can be forged, so it counts only without a document.
        generated(application("moved", "apps/other", &[])),
        application("edited", "apps/edited", &[]),
        with(
            application("redirected", "apps/edited", &[]),
            "/spec/destination/namespace",
            "payroll".into(),
        ),
        application("moving", "apps/gone", &[]),
    ]);
    case.documents = vec![
        ("root/same.yaml", application("same", "./apps/${NAME}", &[])),
        ("root/moved.yaml", application("moved", "apps/moved", &[])),
        (
            "root/redirected.yaml",
            application("redirected", "apps/edited", &[]),
        ),
        ("root/moving.yaml", application("moving", "apps/new", &[])),
        ("apps/other/file.json", json!({})),
        ("apps/edited/file.json", json!({})),
    ];

    let differs = Some("not the one that Application argocd/root gives it");
    case.assert(&[
        ("root", None),
        ("same", None),
        ("moved", differs),
        ("edited", differs),
        ("redirected", differs),
        ("moving", None),
    ]);
}

#[test]
fn another_repository_cannot_add_descendants_unless_it_is_a_root() {
    let elsewhere = |application| with(application, "/spec/source/repoURL", THEIRS.into());
    Case::of([
        elsewhere(application("root", "fleet", &["a", "team"])),
        generated(application("a", "apps/a", &[])),
        generated(elsewhere(application("team", "own", &["grab"]))),
        generated(application("grab", "apps/b", &[])),
    ])
    .assert(&[
        ("root", Some("another repository")),
        ("a", None),
        ("team", Some("another repository")),
        ("grab", Some("descends from none")),
    ]);
}

#[test]
fn a_hub_covers_one_destination_and_protects_the_files_of_the_others() {
    let to = |cluster: &str, name: &str, path: &str| {
        with(
            generated(application(name, path, &[])),
            "/spec/destination/name",
            cluster.into(),
        )
    };
    let mut case = Case::of([
        application("root", "root", &["web", "shared", "shared-too"]),
        to("staging", "web", "web/staging"),
        to("staging", "shared", "infrastructure"),
        to("production", "shared-too", "infrastructure"),
    ]);
    case.cluster = ClusterNames {
        has_hub: true,
        names: vec!["staging".to_owned()],
    };

    case.assert(&[
        ("web", None),
        ("shared", Some("--shared-with=infrastructure")),
    ]);
    assert_eq!(
        Vec::from_iter(case.decide().namespaces.into_keys()),
        ["shared", "web"]
    );
}

#[test]
fn a_document_without_a_live_applier_is_another_cluster() {
    let root = application("root", "infrastructure", &[]);
    let mut case = Case::of([root.clone()]);
    case.documents = vec![("staging.yaml", root.clone())];
    case.assert(&[("root", None)]);

    case.documents.push(("production.yaml", root));
    case.assert(&[("root", Some("production.yaml"))]);
}

#[test]
fn an_applier_in_a_folder_of_two_clusters_deploys_to_both() {
    let (root, dns) = (
        application("root", "infrastructure", &["dns"]),
        application("dns", "addons/dns", &[]),
    );
    let mut case = Case::of([root.clone(), dns.clone()]);
    case.documents = vec![
        ("staging.yaml", root.clone()),
        ("infrastructure/dns.yaml", dns),
    ];
    case.assert(&[("root", None), ("dns", None)]);

    case.documents.push(("production.yaml", root));
    case.assert(&[
        ("root", Some("production.yaml")),
        ("dns", Some("production.yaml")),
    ]);

    case.shared_with = vec!["production.yaml".to_owned(), "typo".to_owned()];
    case.assert(&[("root", None), ("dns", None)]);
    assert_eq!(case.decide().unused_shared_with, ["typo"]);
}

#[test]
fn an_applier_of_a_tenant_needs_documents_of_itself_and_its_source() {
    let metadata = json!({"namespace": "team", "name": "own"});
    let repository = |url| json!({"apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "GitRepository", "metadata": metadata, "spec": {"url": url}});
    let spec = json!({"path": "apps", "sourceRef": {"kind": "GitRepository", "name": "own"}});
    let document = json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": metadata, "spec": spec});
    let fields = json!({"f:spec": {"f:path": {}, "f:sourceRef": {"f:name": {}}}});
    let live = with(
        document.clone(),
        "/metadata/managedFields",
        json!([{"manager": "kustomize-controller", "fieldsV1": fields}]),
    );
    let source = FluxSource {
        repository: Some(GitRepository::read(&repository(OURS))),
        artifact: None,
    };

    let child = json!({"group": "kustomize.toolkit.fluxcd.io", "kind": "Kustomization", "namespace": "team", "name": "own"});
    let mut case = Case::of([with(
        application("root", "root", &[]),
        "/status/resources",
        json!([child]),
    )]);
    case.census
        .appliers
        .push(Listed::of(ApplierKind::Flux, &live, &source));

    for (file, url, problem) in [
        ("root/own.yaml", OURS, None),
        ("root/own.yaml", THEIRS, Some("no document confirms")),
        ("drafts/own.yaml", OURS, Some("no document confirms")),
    ] {
        case.documents = vec![
            (file, document.clone()),
            ("root/source.yaml", repository(url)),
            ("apps/file.json", json!({})),
        ];
        case.assert(&[("root", None), ("own", problem)]);
    }
}

#[test]
fn a_tenant_cannot_choose_the_value_of_a_token() {
    let own = |path| {
        with(
            application("own", path, &[]),
            "/metadata/namespace",
            "team".into(),
        )
    };
    let root = with(
        application("root", "root", &["own"]),
        "/status/resources/0/namespace",
        "team".into(),
    );
    let mut case = Case::of([root, own("squads/blue")]);
    case.documents = vec![
        ("root/own.yaml", own("squads/${TEAM}")),
        ("squads/blue/file.json", json!({})),
    ];
    case.assert(&[("root", None), ("own", Some("not the one that"))]);
}
