mod descendants;
mod resource_sets;
mod roots;

use deployed::FluxSource;
use deployed::spec::flux::GitRepository;
use model::{ApplierKind, FilesInMemory, RepoPath};
use serde_json::{Value, json};

use super::*;
use crate::census::Listed;
use crate::generator::Generator;

const OURS: &str = "https://git.example.com/acme/platform";
const THEIRS: &str = "https://git.example.com/team/own";

/// Returns an Application in `argocd` that a person has created. Its inventory has these Applications.
fn application(name: &str, path: &str, children: &[&str]) -> Value {
    let child = |name: &&str| json!({"group": "argoproj.io", "kind": "Application", "namespace": "argocd", "name": name, "status": "OutOfSync"});
    json!({
        "apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"namespace": "argocd", "name": name},
        "spec": {"source": {"repoURL": OURS, "path": path}, "destination": {"name": "in-cluster", "namespace": name}},
        "status": {"resources": Vec::from_iter(children.iter().map(child))},
    })
}

fn with(mut object: Value, pointer: &str, value: Value) -> Value {
    let (parent, key) = pointer.rsplit_once('/').unwrap();
    object.pointer_mut(parent).unwrap()[key] = value;
    object
}

fn generated(application: Value) -> Value {
    let fields = json!({"f:spec": {"f:source": {"f:path": {}, "f:repoURL": {}}, "f:destination": {"f:namespace": {}}}});
    with(
        application,
        "/metadata/managedFields",
        json!([{"manager": "argocd-applicationset-controller", "fieldsV1": fields}]),
    )
}

#[derive(Default)]
struct Case {
    census: Census,
    documents: Vec<(&'static str, Value)>,
    cluster: ClusterNames,
    held: Vec<(FolderPath, String)>,
    edits_helm_values: bool,
    shared_with: Vec<String>,
    takes_all_routes: bool,
}

impl Case {
    fn of(applications: impl IntoIterator<Item = Value>) -> Self {
        let listed = applications
            .into_iter()
            .map(|object| Listed::of(ApplierKind::ArgoCd, &object, &FluxSource::default()));
        Self {
            census: Census {
                appliers: listed.collect(),
                ..Census::default()
            },
            ..Self::default()
        }
    }

    fn decide(&self) -> Coverage {
        let file = |(path, document): &(&str, Value)| {
            (
                RepoPath::new(*path).unwrap(),
                document.to_string().into_bytes(),
            )
        };
        let files: FilesInMemory = self.documents.iter().map(file).collect();
        let rules = Rules {
            layout: &Default::default(),
            roots: &["argocd/root".to_owned()],
            cluster: &self.cluster,
            folder: &FolderPath::root(),
            held: &self.held,
            edits_helm_values: self.edits_helm_values,
            edits_shared_files: false,
            shared_with: &self.shared_with,
            takes_all_routes: self.takes_all_routes,
            sources: &OwnSources::default(),
            is_own_source: &|source| source.url == OURS,
            files_at: &|_| None,
        };
        Coverage::decide(&self.census, &rules, files.tree(), &Index::default(), None).unwrap()
    }

    /// Asserts the rows: each is covered without a problem, or has one with these words.
    #[track_caller]
    fn assert(&self, expected: &[(&str, Option<&str>)]) {
        let rows = self.decide().rows;
        assert_eq!(rows.len(), expected.len(), "{rows:#?}");
        for (row, (name, words)) in rows.iter().zip(expected) {
            let is_expected = match (&row.problem, words) {
                (Some(problem), Some(words)) => problem.contains(words),
                (problem, words) => row.is_covered && problem.is_none() && words.is_none(),
            };
            assert!(row.applier.name == *name && is_expected, "{row:#?}");
        }
    }
}

#[test]
fn a_chart_a_plugin_or_another_repository_among_the_sources_is_not_plain() {
    let directory = json!({"repoURL": OURS, "path": "apps/more"});
    let chart = json!({"repoURL": "https://charts.example.com", "chart": "cache"});
    let plugin = json!({"repoURL": OURS, "path": "apps/more", "plugin": {"name": "vault"}});
    let foreign = json!({"repoURL": THEIRS, "path": "apps/more"});
    for (second, reported_type, is_plain) in [
        (&directory, "Directory", true),
        (&directory, "", false),
        (&chart, "Helm", false),
        (&plugin, "Plugin", false),
        (&foreign, "Directory", false),
    ] {
        let sources = json!([{"repoURL": OURS, "path": "apps/web"}, second]);
        let spec =
            json!({"sources": sources, "destination": {"name": "in-cluster", "namespace": "shop"}});
        let root = with(application("root", "", &[]), "/spec", spec);
        let types = json!(["Kustomize", reported_type]);
        let case = Case::of([with(root, "/status/sourceTypes", types)]);
        let row = &case.decide().rows[0];
        assert!(
            row.is_covered && row.has_plain_sources == is_plain,
            "{sources}: {row:#?}"
        );
    }
}

#[test]
fn what_cannot_be_written_is_named() {
    let hydrator = json!({"drySource": {"repoURL": OURS}, "syncSource": {"targetBranch": "main", "path": "hydrated"}});
    let mut case = Case::of([
        application("root", "root", &["team", "chart", "hydrated"]),
        generated(application("team", "teams/pay/production", &[])),
        with(
            generated(application("chart", "charts/cache", &[])),
            "/status/sourceType",
            "Helm".into(),
        ),
        with(
            generated(application("hydrated", "x", &[])),
            "/spec/sourceHydrator",
            hydrator,
        ),
    ]);
    case.held = vec![(FolderPath::new("teams/pay").unwrap(), "pay/pay".to_owned())];
    let bundle = json!({"metadata": {"namespace": "flux", "name": "bundle"}, "spec": {"path": "./", "sourceRef": {"kind": "OCIRepository"}}});
    case.census.appliers.push(Listed::of(
        ApplierKind::Flux,
        &bundle,
        &FluxSource::default(),
    ));

    case.assert(&[
        ("root", None),
        ("team", Some("GitTarget pay/pay writes teams/pay")),
        ("chart", Some("spec.helm")),
        ("hydrated", Some("hydrator")),
        ("bundle", Some("not a Git repository")),
    ]);
}

#[test]
fn a_generated_artifact_is_traced_to_its_folder() {
    let generator = json!({"spec": {
        "sources": [{"alias": "git", "kind": "GitRepository", "name": "platform"}],
        "artifacts": [{"name": "web", "copy": [{"from": "@git/apps/web/**", "to": "@artifact/"}]}],
    }});
    let source = FluxSource {
        repository: Some(GitRepository::read(&json!({"spec": {"url": OURS}}))),
        artifact: deployed::spec::flux::ArtifactGenerator::read(&generator)
            .artifact("web")
            .map(|(artifact, _)| artifact.clone()),
    };
    let root = json!({"metadata": {"namespace": "argocd", "name": "root"}, "spec": {"path": "./production", "sourceRef": {"kind": "ExternalArtifact", "name": "web"}}});

    let mut case = Case::default();
    case.census
        .appliers
        .push(Listed::of(ApplierKind::Flux, &root, &source));
    assert_eq!(
        case.decide().rows[0].builds[0].path.as_str(),
        "apps/web/production"
    );
}

#[test]
fn the_kinds_of_a_covered_release_are_deployed_kinds() {
    let resource = json!({"group": "helm.toolkit.fluxcd.io", "kind": "HelmRelease", "namespace": "shop", "name": "web"});
    let mut case = Case::of([with(
        application("root", "apps", &[]),
        "/status/resources",
        json!([resource]),
    )]);
    let release = |name: &str, id: &str| json!({"metadata": {"namespace": "shop", "name": name}, "status": {"inventory": {"entries": [{"id": id}]}}});
    let releases = [
        release("web", "shop_web_networking.k8s.io_Ingress"),
        release("stray", "shop_stray__LimitRange"),
    ];
    case.census
        .releases
        .extend(releases.iter().filter_map(crate::census::local_release));
    let kinds = |case: &Case| {
        Vec::from_iter(
            case.decide()
                .deployed()
                .map(|deployed| deployed.kind.clone()),
        )
    };

    assert_eq!(kinds(&case), ["HelmRelease"]);
    case.edits_helm_values = true;
    assert_eq!(kinds(&case), ["HelmRelease", "Ingress"]);
}

#[test]
fn a_generated_application_needs_a_values_file_or_a_chart_of_its_own() {
    let chart = |name, path, children, helm| {
        with(
            generated(application(name, path, children)),
            "/spec/source/helm",
            helm,
        )
    };
    let mut case = Case::of([
        chart(
            "root",
            "apps",
            &["inline", "file", "missing", "alone"],
            json!({"releaseName": "root"}),
        ),
        chart(
            "inline",
            "charts/blog",
            &[],
            json!({"values": "replicas: 2"}),
        ),
        chart(
            "file",
            "charts/web",
            &[],
            json!({"valueFiles": ["/values/file.yaml"]}),
        ),
        chart(
            "missing",
            "charts/web",
            &[],
            json!({"valueFiles": ["/values/missing.yaml"]}),
        ),
        chart("alone", "charts/mail", &[], json!({"releaseName": "mail"})),
    ]);
    let stray = chart("stray", "charts/mail", &[], json!({"releaseName": "stray"}));
    case.census.appliers.push(Listed::of(
        ApplierKind::ArgoCd,
        &stray,
        &FluxSource::default(),
    ));
    case.documents
        .push(("values/file.yaml", json!({"replicas": 2})));
    case.edits_helm_values = true;

    let no_file = Some("no values file");
    case.assert(&[
        ("root", None),
        ("inline", no_file),
        ("file", None),
        ("missing", no_file),
        ("alone", None),
        ("stray", Some("descends from none")),
    ]);
}

#[test]
fn an_application_needs_one_values_file_of_its_own() {
    let reading = |name, files: [&str; 2]| {
        let chart = generated(application(name, "charts/web", &[]));
        with(chart, "/spec/source/helm", json!({"valueFiles": files}))
    };
    let mut case = Case::of([
        application("root", "apps", &["staging", "test", "production"]),
        reading("staging", ["/common.yaml", "/staging.yaml"]),
        reading("test", ["/common.yaml", "/staging.yaml"]),
        reading("production", ["/common.yaml", "/production.yaml"]),
        reading("stray", ["/staging.yaml", "/production.yaml"]),
    ]);
    case.edits_helm_values = true;
    case.documents = Vec::from(
        ["common.yaml", "staging.yaml", "production.yaml"].map(|file| (file, json!({"a": 1}))),
    );

    let shared = Some("--shared-with=staging.yaml");
    case.assert(&[
        ("root", None),
        ("staging", shared),
        ("test", shared),
        ("production", None),
        ("stray", Some("descends from none")),
    ]);
}

#[test]
fn a_destination_that_may_be_this_cluster_is_listed_with_the_flag_until_it_is_named() {
    let to = |destination: Value, name: &str| {
        let application = generated(application(name, name, &[]));
        with(application, "/spec/destination", destination)
    };
    let foreign = to(json!({"name": "harbour"}), "foreign");
    let mut case = Case::of([
        application("root", "root", &["named", "addressed"]),
        to(json!({"name": "harbour"}), "named"),
        to(json!({"server": "https://10.0.0.1"}), "addressed"),
        with(foreign, "/spec/source/repoURL", THEIRS.into()),
    ]);
    let addressed = ("addressed", Some("--applier-cluster=https://10.0.0.1"));
    let foreign = ("foreign", Some("another repository"));

    case.assert(&[
        ("root", None),
        ("named", Some("--applier-cluster=harbour")),
        addressed,
    ]);
    assert_eq!(case.decide().covered().count(), 1);

    case.cluster.names = vec!["harbour".to_owned()];
    case.assert(&[("root", None), ("named", None), addressed, foreign]);

    // A hub may spell the same cluster both ways.
    case.cluster.has_hub = true;
    case.assert(&[("named", None), addressed, foreign]);
}

/// Returns a ResourceSet with these inventory entries.
fn resource_set(namespace: &str, name: &str, entries: &[&str]) -> Generator {
    let entries = Vec::from_iter(entries.iter().map(|id| json!({"id": id})));
    Generator::of_resource_set(
        &json!({"metadata": {"namespace": namespace, "name": name}, "status": {"inventory": {"entries": entries}}}),
    )
}

/// Returns a Kustomization of our repository whose source and path belong to this field manager.
fn kustomization(namespace: &str, name: &str, manager: &str) -> Listed {
    let fields =
        json!({"f:spec": {"f:path": {}, "f:sourceRef": {"f:name": {}, "f:namespace": {}}}});
    let object = json!({
        "metadata": {"namespace": namespace, "name": name, "managedFields": [{"manager": manager, "fieldsV1": fields}]},
        "spec": {"path": name, "sourceRef": {"kind": "GitRepository", "namespace": "argocd", "name": "platform"}},
    });
    let source = FluxSource {
        repository: Some(GitRepository::read(&json!({"spec": {"url": OURS}}))),
        artifact: None,
    };
    Listed::of(ApplierKind::Flux, &object, &source)
}

#[test]
fn what_kargo_renders_is_not_covered_and_what_it_only_updates_is() {
    for (branch, source_type, says_output, is_covered) in [
        ("stage/test", "Directory", None, false),
        ("stage/test", "Kustomize", None, false),
        ("test", "Kustomize", None, false),
        ("main", "Directory", None, false),
        ("main", "", None, false),
        ("main", "Kustomize", None, true),
        ("main", "Kustomize", Some("true"), false),
        ("stage/test", "Directory", Some("false"), true),
    ] {
        let mut root = application("root", "apps", &[]);
        root["spec"]["source"]["targetRevision"] = branch.into();
        root["status"]["sourceType"] = source_type.into();
        root["metadata"]["annotations"] = json!({"kargo.akuity.io/authorized-stage": "shop:test", "configbutler.ai/kargo-output": says_output});

        let problem = (!is_covered).then_some("Kargo's stage shop:test");
        Case::of([root]).assert(&[("root", problem)]);
    }
}

#[test]
fn a_hydrated_application_names_its_dry_folder_and_follows_its_sync_repository() {
    let hydrator = json!({
        "drySource": {"repoURL": OURS, "targetRevision": "main", "path": "apps/web"},
        "syncSource": {"repoURL": THEIRS, "targetBranch": "main", "path": "hydrated"},
    });
    let root = application("root", "", &[]);
    let case = Case::of([with(root, "/spec/sourceHydrator", hydrator)]);

    case.assert(&[("root", Some(&format!("apps/web on branch main of {OURS}")))]);
    assert_eq!(case.decide().rows[0].path, None);
}

#[test]
fn an_artifact_of_a_path_pattern_is_named_as_such() {
    let generator = deployed::spec::flux::ArtifactGenerator::read(&json!({"spec": {
        "sources": [{"alias": "git", "kind": "GitRepository", "name": "platform"}],
        "pathPattern": "@git/sites/{site}",
        "artifacts": [{"name": "site-{site}", "copy": [{"from": "@git/sites/{site}/**", "to": "@artifact/"}]}],
    }}));
    assert!(generator.patterned_artifact("other").is_none());
    let (artifact, named) = generator.patterned_artifact("site-north").unwrap();
    assert_eq!(named.name, "platform");

    let source = FluxSource {
        repository: Some(GitRepository::read(&json!({"spec": {"url": OURS}}))),
        artifact: Some(artifact.clone()),
    };
    let root = json!({"metadata": {"namespace": "argocd", "name": "root"}, "spec": {"sourceRef": {"kind": "ExternalArtifact", "name": "site-north"}}});
    let mut case = Case::default();
    case.census.appliers = vec![Listed::of(ApplierKind::Flux, &root, &source)];
    case.assert(&[("root", Some("pathPattern"))]);
}
