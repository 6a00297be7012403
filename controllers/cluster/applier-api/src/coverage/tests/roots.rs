//! Which roots `init` picks, and which it only names.

use super::*;

const GROUP: &str = "kustomize.toolkit.fluxcd.io";

/// A Kustomization `NAMESPACE/NAME`, the URL of its source, and the Kustomizations in its inventory.
type Applier = (&'static str, &'static str, &'static [&'static str]);

/// Returns a Kustomization that Flux has applied, with a source in its own namespace.
fn listed((key, url, children): Applier) -> Listed {
    let (namespace, name) = key.split_once('/').unwrap();
    let entry =
        |child: &&str| json!({"id": format!("{}_{GROUP}_Kustomization", child.replace('/', "_"))});
    let fields = json!({"f:spec": {"f:sourceRef": {"f:name": {}}}});
    let object = json!({
        "metadata": {"namespace": namespace, "name": name, "managedFields": [{"manager": "kustomize-controller", "fieldsV1": fields}]},
        "spec": {"sourceRef": {"kind": "GitRepository", "name": name}},
        "status": {"inventory": {"entries": Vec::from_iter(children.iter().map(entry))}},
    });
    let mut listed = Listed::of(ApplierKind::Flux, &object, &FluxSource::default());
    listed.shape.deployments[0].source = Some(Source::new(url, "main"));
    listed
}

fn census(appliers: &[Applier]) -> Census {
    Census {
        appliers: appliers.iter().copied().map(listed).collect(),
        ..Census::default()
    }
}

/// Returns the trusted roots, and the unconfirmed ones.
fn roots(census: &Census, stored: &[String]) -> [String; 2] {
    let rules = Rules {
        layout: &Default::default(),
        roots: stored,
        cluster: &ClusterNames::default(),
        folder: &FolderPath::root(),
        held: &[],
        edits_helm_values: false,
        edits_shared_files: false,
        shared_with: &[],
        takes_all_routes: false,
        sources: &OwnSources::default(),
        is_own_source: &|source| source.url == OURS,
        files_at: &|_| None,
    };
    let (namespaces, files) = (["flux".to_owned()].into(), FilesInMemory::default());
    let roots = Roots::find(census, &rules, &namespaces, files.tree()).unwrap();
    [roots.trusted, roots.unconfirmed]
        .map(|names| Vec::from_iter(names.iter().map(Name::key)).join(" "))
}

#[test]
fn the_topmost_applier_of_a_tenant_is_picked_if_the_platform_deploys_it_directly() {
    let census = census(&[
        ("flux/root", THEIRS, &["flux/root", "flux/tenants"]),
        ("flux/tenants", THEIRS, &["team/sync"]),
        ("team/sync", OURS, &["team/web"]),
        ("team/web", OURS, &[]),
    ]);
    assert_eq!(roots(&census, &[]), ["team/sync", ""]);
    assert_eq!(roots(&census, &["team/*".to_owned()]), ["", ""]);
}

#[test]
fn an_applier_that_a_tenant_may_have_created_is_only_named() {
    let census = census(&[
        ("flux/root", THEIRS, &["other/sync"]),
        ("other/sync", THEIRS, &["other/deployed"]),
        ("other/deployed", OURS, &["other/web"]),
        ("other/web", OURS, &[]),
        ("team/by-hand", OURS, &[]),
    ]);
    assert_eq!(roots(&census, &[]), ["", "other/deployed team/by-hand"]);
}

#[test]
fn a_tenant_cannot_hide_a_root_by_listing_it() {
    let census = census(&[
        ("flux/root", THEIRS, &["team/sync"]),
        ("team/sync", OURS, &[]),
        ("other/claim", OURS, &["team/sync"]),
    ]);
    assert_eq!(roots(&census, &[]), ["team/sync", "other/claim"]);
}

#[test]
fn tenants_of_the_platforms_own_repository_are_no_roots() {
    let census = census(&[
        ("flux/root", OURS, &["flux/root", "team/sync"]),
        ("team/sync", OURS, &[]),
    ]);
    assert_eq!(roots(&census, &[]), ["flux/root", ""]);
}

#[test]
fn a_root_of_another_repository_stays_where_it_covers_its_children() {
    let census = census(&[
        ("flux/root", THEIRS, &["flux/api", "flux/web"]),
        ("flux/api", OURS, &[]),
        ("flux/web", OURS, &[]),
    ]);
    assert_eq!(roots(&census, &[]), ["flux/root", ""]);
}

#[test]
fn a_generator_is_the_root_in_its_namespace_and_vouches_for_no_other() {
    let mut census = census(&[
        ("flux/root", THEIRS, &["flux/tenants"]),
        ("flux/tenants", THEIRS, &[]),
        ("flux/web", OURS, &[]),
        ("team/web", OURS, &[]),
    ]);
    let entries = ["flux", "team"]
        .map(|namespace| json!({"id": format!("{namespace}_web_{GROUP}_Kustomization")}));
    let set = Generator::of_resource_set(
        &json!({"metadata": {"namespace": "flux", "name": "set"}, "status": {"inventory": {"entries": entries}}}),
    );
    let children = &mut census.appliers[1].shape.contents.children;
    children.insert(set.name.clone());
    census.sets.push(set);
    assert_eq!(roots(&census, &[]), ["flux/set", "team/web"]);
}

#[test]
fn an_inventory_of_another_cluster_vouches_for_nothing() {
    let mut census = census(&[
        ("flux/edge", THEIRS, &["team/sync"]),
        ("team/sync", OURS, &[]),
    ]);
    census.appliers[0].shape.deployments[0].remote_cluster = Some("edge".to_owned());
    assert_eq!(roots(&census, &[]), ["", "team/sync"]);
}
