//! Layouts of several clusters. The table `readers` of the end-to-end tests has those that real appliers deploy.

use std::collections::BTreeMap;

use model::live_appliers::{ChartRelease, LiveAppliers};
use model::{ApplierOwner, FilesInMemory};
use serde_json::{Value, json};

use super::*;
use crate::{ChartError, ChartRenderer, ChartRequest, Index, OwnSources};

const URL: &str = "https://git.example.com/acme/platform";
const CONFIG: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\n";
const WITH_APPLIERS: Permission = Permission {
    covers_appliers: true,
    edits_shared_files: false,
    prefers_override: false,
};

#[derive(Default)]
struct Case {
    files: BTreeMap<String, String>,
    live: LiveAppliers,
    index: Index,
    helm: Fleet,
}

/// Stands in for Helm, which a pure crate cannot run: a chart gives an Application for the folder of its `stage`.
#[derive(Default)]
struct Fleet {
    renders: usize,
    is_busy: bool,
}

impl ChartRenderer for Fleet {
    fn render(&mut self, _: FileTree<'_>, request: &ChartRequest) -> Result<String, ChartError> {
        self.renders += 1;
        if self.is_busy {
            return Err(ChartError {
                message: "Helm is busy".to_owned(),
                is_transient: true,
            });
        }
        let stage = request
            .layers
            .iter()
            .rev()
            .find_map(|it| it["stage"].as_str());
        let name = request
            .layers
            .iter()
            .any(|it| it["named"] == true)
            .then(|| format!("{}-web", request.name));
        Ok(application(
            name.as_deref().unwrap_or("web"),
            &format!("apps/{}", stage.unwrap_or("none")),
        )
        .to_string())
    }
}

fn kustomization(name: &str, path: &str, post_build: Value) -> Value {
    let spec = json!({"path": path, "sourceRef": {"kind": "GitRepository", "name": "git"}, "postBuild": post_build});
    json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": {"name": name, "namespace": "flux"}, "spec": spec})
}

fn application(name: &str, path: &str) -> Value {
    let spec =
        json!({"source": {"repoURL": URL, "path": path}, "destination": {"name": "in-cluster"}});
    json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": name}, "spec": spec})
}

fn application_set(generator: &Value, path: &str) -> Value {
    let template = application("web-{{.name}}", path);
    let spec = json!({"goTemplate": true, "generators": [generator], "template": template});
    json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "ApplicationSet", "metadata": {"name": "web"}, "spec": spec})
}

fn flux(name: &str) -> ApplierOwner {
    ApplierOwner::Flux {
        namespace: "flux".to_owned(),
        name: name.to_owned(),
    }
}

fn argo(name: &str) -> ApplierOwner {
    ApplierOwner::ArgoCd {
        instance: name.to_owned(),
    }
}

impl Case {
    /// The first applier is the edited one. Each directory `apps/STAGE` has a manifest.
    fn of(live: &[(ApplierOwner, &str)]) -> Self {
        let mut case = Self::default();
        for (owner, path) in live {
            let mut build = ApplierBuild::new(owner.clone(), FolderPath::new(path).unwrap());
            build.files.is_recursive = matches!(owner, ApplierOwner::Flux { .. });
            case.live.builds.push(build);
            case.live.parents.insert(owner.clone());
        }
        case.live.is_complete = true;
        case.with("apps/prod/web.yaml", CONFIG)
            .with("apps/test/web.yaml", CONFIG)
    }

    fn with(mut self, file: &str, content: impl ToString) -> Self {
        self.files.insert(file.to_owned(), content.to_string());
        self
    }

    fn shared_with(mut self, root: &str) -> Self {
        self.live.shared_with.push(root.to_owned());
        self
    }

    fn tree(&self) -> FilesInMemory {
        let files = self.files.iter();
        files
            .map(|(file, text)| (RepoPath::new(file).unwrap(), text.as_bytes().to_vec()))
            .collect()
    }

    fn readers(&mut self) -> Readers {
        let (files, live) = (self.tree(), Arc::new(self.live.clone()));
        let readers = self.index.readers(
            files.tree(),
            &live,
            &OwnSources::default(),
            Some(&mut self.helm),
        );
        readers.unwrap()
    }

    /// Returns the roots that keep edits out of the first applier's files.
    fn blocking(&mut self) -> Vec<String> {
        let build = self.live.builds[0].clone();
        let shared = self.readers().closed_files_of(
            self.tree().tree(),
            &build,
            &|owner| *owner == build.owner,
            WITH_APPLIERS,
        );
        shared.map(|it| it.obstacle.roots).unwrap_or_default()
    }
}

/// Each cluster applies itself, and shares the document of `web` with the others.
fn flux_clusters(stages: &[(&str, Value)]) -> Case {
    let mut case = Case::of(&[(flux("web"), "apps/prod"), (flux("root"), "clusters/a")]).with(
        "common/web.yaml",
        kustomization("web", "./apps/${STAGE}", Value::Null),
    );
    for (cluster, post_build) in stages {
        let root = kustomization("root", &format!("./clusters/{cluster}"), post_build.clone());
        case = case
            .with(&format!("clusters/{cluster}/root.yaml"), root)
            .with(
                &format!("clusters/{cluster}/kustomization.yaml"),
                "resources: [root.yaml, ../../common/web.yaml]",
            );
    }
    case
}

fn stage(name: &str) -> Value {
    json!({"substitute": {"STAGE": name}})
}

#[test]
fn one_document_under_two_roots_is_two_deployments() {
    let clusters = || {
        flux_clusters(&[
            ("a", stage("prod")),
            ("b", stage("prod")),
            ("c", stage("test")),
        ])
    };
    assert_eq!(clusters().blocking(), ["clusters/b"]);
    assert_eq!(
        clusters().shared_with("clusters/c").blocking(),
        ["clusters/b"]
    );
    assert!(
        clusters()
            .shared_with("./clusters/b/")
            .blocking()
            .is_empty()
    );

    let readers = clusters().shared_with("clusters/x").readers();
    let roots = Vec::from_iter(readers.other_roots().into_iter().map(|root| root.name));
    assert_eq!(roots, ["clusters/b", "clusters/c"]);
    assert_eq!(Vec::from_iter(readers.unused_entries()), ["clusters/x"]);
}

#[test]
fn a_variable_comes_from_git_or_is_unknown() {
    let from = |kind| json!({"substituteFrom": [{"kind": kind, "name": "settings"}]});
    let with_settings = |stage: &str| {
        let generator = format!(
            "configMapGenerator: [{{name: settings, literals: [STAGE={stage}], options: {{disableNameSuffixHash: true}}}}]"
        );
        flux_clusters(&[("a", self::stage("prod")), ("b", from("ConfigMap"))]).with(
            "clusters/b/kustomization.yaml",
            format!("resources: [root.yaml, ../../common/web.yaml]\n{generator}"),
        )
    };
    assert!(with_settings("test").blocking().is_empty());
    assert_eq!(with_settings("prod").blocking(), ["clusters/b"]);

    let mut secret = flux_clusters(&[("a", stage("prod")), ("b", from("Secret"))]);
    assert_eq!(secret.blocking(), ["clusters/b"]);
    assert!(
        secret
            .readers()
            .unresolved()
            .any(|it| it.contains("common/web.yaml"))
    );
}

#[test]
fn a_root_that_git_does_not_give_leaves_the_others_theirs() {
    let web = kustomization("web", "./apps/prod", Value::Null);
    let mut case = Case::of(&[(flux("web"), "apps/prod"), (flux("root"), "clusters/base")])
        .with("clusters/base/web.yaml", web)
        .with("clusters/base/kustomization.yaml", "resources: [web.yaml]");
    assert!(case.blocking().is_empty());

    let mut case = case.with("clusters/b/kustomization.yaml", "resources: [../base]");
    assert_eq!(case.blocking(), ["clusters/b"]);
}

#[test]
fn a_guessed_source_hides_no_reader() {
    let repository = |namespace: &str, reference: Value| {
        json!({"apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "GitRepository",
            "metadata": {"name": "git", "namespace": namespace}, "spec": {"url": URL, "ref": reference}})
    };
    let clusters = || flux_clusters(&[("a", stage("prod")), ("b", stage("prod"))]);
    let pinned = || json!({"tag": "v1"});

    let mut one = clusters().with("sources/a.yaml", repository("flux", pinned()));
    assert!(one.blocking().is_empty());
    let mut several = one.with(
        "sources/b.yaml",
        repository("flux", json!({"branch": "main"})),
    );
    assert_eq!(several.blocking(), ["clusters/b"]);
    let mut of_a_tenant = clusters().with("team/git.yaml", repository("team", pinned()));
    assert_eq!(of_a_tenant.blocking(), ["clusters/b"]);
}

#[test]
fn what_has_installed_this_cluster_is_no_other() {
    let mut case = Case::of(&[(argo("web"), "apps/prod"), (argo("root"), "argocd")])
        .with("argocd/root.yaml", application("root", "argocd"))
        .with("argocd/web.yaml", application("web", "apps/prod"))
        .with(
            "argocd/kustomization.yaml",
            "resources: [root.yaml, web.yaml]",
        )
        .with("install/kustomization.yaml", "resources: [../argocd]");
    assert!(case.blocking().is_empty() && case.readers().other_roots().is_empty());
}

#[test]
fn only_the_name_of_a_cluster_makes_a_generated_path_its_own() {
    let clusters = json!({"clusters": {}});
    let list =
        |name: &str, stage: &str| json!({"list": {"elements": [{"name": name, "stage": stage}]}});
    let merged = |name, stage| json!({"merge": {"mergeKeys": ["name"], "generators": [clusters, list(name, stage)]}});

    let files = json!({"git": {"repoURL": URL, "files": [{"path": "apps/{{.name}}/app.json"}]}});
    let files = json!({"matrix": {"generators": [clusters, files]}});

    for (generator, path, has_other_readers) in [
        (files.clone(), "{{.path.path}}", false),
        (files, "apps/{{.stage}}", true),
        (clusters.clone(), "apps/prod", true),
        (clusters.clone(), "apps/{{.name}}", false),
        (clusters.clone(), "apps/{{.name | normalize}}", false),
        (clusters.clone(), "apps/{{.name | trimSuffix \"-1\"}}", true),
        (clusters.clone(), "apps/{{.metadata.labels.env}}", true),
        (
            clusters.clone(),
            "apps/{{if eq .metadata.labels.env \"x\"}}prod{{else}}test{{end}}",
            true,
        ),
        (
            json!({"clusters": {"selector": {"matchLabels": {"env": "test"}}}}),
            "apps/{{.metadata.labels.env}}",
            false,
        ),
        (
            merged("a", "prod"),
            "apps/{{.stage | default .name}}",
            false,
        ),
        (merged("b", "prod"), "apps/{{.stage | default .name}}", true),
        (list("b", "test"), "apps/{{.stage}}", false),
        (list("b", "test"), "apps/{{sha1sum .stage}}", true),
    ] {
        let case = || {
            Case::of(&[(argo("web-a"), "apps/prod")])
                .with("apps/prod/app.json", json!({"stage": "prod"}))
                .with("set.yaml", application_set(&generator, path))
        };
        assert_eq!(
            case().blocking(),
            Vec::from_iter(has_other_readers.then_some("set.yaml")),
            "{generator} {path}"
        );
        assert!(
            case().shared_with("set.yaml").blocking().is_empty(),
            "{generator} {path}"
        );
    }
}

#[test]
fn consent_for_a_set_does_not_open_the_base_of_its_other_environments() {
    let set = application_set(&json!({"clusters": {}}), "envs/{{.metadata.labels.env}}");
    let mut case = Case::of(&[(argo("web-a"), "envs/prod")])
        .with("set.yaml", set)
        .with(
            "envs/prod/kustomization.yaml",
            "resources: [../../apps/prod/web.yaml]",
        )
        .with(
            "envs/test/kustomization.yaml",
            "resources: [../../apps/prod/web.yaml]",
        )
        .shared_with("set.yaml");
    assert!(case.blocking().is_empty());

    let readers = case.readers();
    let build = &case.live.builds[0];
    let own = Own {
        appliers: vec![build],
        roots: vec![&build.path],
        folder: None,
    };
    let base = readers.of_file(&RepoPath::new("apps/prod/web.yaml").unwrap(), &own);
    assert!(
        matches!(base.access(WITH_APPLIERS), Access::Closed(obstacle) if obstacle.roots.is_empty())
    );
}

#[test]
fn a_resource_set_gives_a_deployment_for_each_input() {
    let resource = kustomization(
        "web-<< inputs.name >>",
        "./apps/<< inputs.stage >>",
        Value::Null,
    );
    let set = |stage| {
        let spec = json!({"inputs": [{"name": "a", "stage": "prod"}, {"name": "b", "stage": stage}], "resources": [resource]});
        json!({"apiVersion": "fluxcd.controlplane.io/v1", "kind": "ResourceSet", "metadata": {"name": "web"}, "spec": spec})
    };
    let case = |stage| Case::of(&[(flux("web-a"), "apps/prod")]).with("set.yaml", set(stage));
    assert!(case("test").blocking().is_empty());
    assert_eq!(case("prod").blocking(), ["set.yaml"]);
}

fn fleet() -> Case {
    let mut case = Case::of(&[(argo("web"), "apps/prod")])
        .with("fleet/Chart.yaml", "apiVersion: v2\nname: fleet\n")
        .with(
            "fleet/templates/web.yaml",
            "apiVersion: argoproj.io/v1alpha1\nkind: Application\n{{ .Values.stage }}\n",
        )
        .with("fleet/a.yaml", "stage: prod")
        .with("fleet/values-example.yaml", "stage: prod");
    case.live.parents.insert(argo("root"));
    case.live.releases.push(ChartRelease {
        owner: argo("root"),
        chart: FolderPath::new("fleet").ok(),
        values_files: vec![RepoPath::new("fleet/a.yaml").unwrap()],
        name: "root".to_owned(),
        namespace: String::new(),
    });
    case
}

#[test]
fn an_unnamed_values_file_is_another_environment_of_its_parent() {
    assert!(fleet().blocking().is_empty());
    assert!(
        fleet()
            .with("fleet/b.yaml", "stage: test")
            .blocking()
            .is_empty()
    );
    assert!(
        fleet()
            .with("fleet/notes.yaml", "other: prod")
            .blocking()
            .is_empty()
    );
    assert_eq!(
        fleet().with("fleet/b.yaml", "stage: prod").blocking(),
        ["fleet/b.yaml"]
    );
}

#[test]
fn a_parent_is_rendered_again_only_after_its_inputs_change() {
    let mut case = fleet().with("fleet/b.yaml", "stage: test");
    case.readers();
    let mut case = case
        .with("apps/prod/web.yaml", format!("{CONFIG}data: {{}}"))
        .with("apps/prod/new.yaml", CONFIG);
    assert!(case.blocking().is_empty());
    assert_eq!(case.helm.renders, 1);

    let mut case = case.with("fleet/b.yaml", "stage: prod");
    case.helm.is_busy = true;
    assert!(case.readers().pending().is_some());
    case.helm.is_busy = false;
    assert_eq!(case.blocking(), ["fleet/b.yaml"]);
}

#[test]
fn a_kept_index_answers_like_a_new_one() {
    let root = |stage| kustomization("root", "./clusters/b", self::stage(stage)).to_string();
    let patched = "resources: [root.yaml, ../../common/web.yaml]\npatches: [{path: path.json, target: {name: web}}]";
    let patch = |path| json!([{"op": "replace", "path": "/spec/path", "value": path}]).to_string();
    let steps = [
        ("clusters/b/root.yaml", root("prod"), true),
        ("clusters/b/path.json", patch("./apps/test"), true),
        ("clusters/b/kustomization.yaml", patched.to_owned(), false),
        ("clusters/b/path.json", patch("./overlay"), false),
        (
            "overlay/kustomization.yaml",
            "resources: [../more]".to_owned(),
            false,
        ),
        (
            "more/kustomization.yaml",
            "resources: [../apps/prod/web.yaml]".to_owned(),
            true,
        ),
    ];

    let mut case = flux_clusters(&[("a", stage("prod")), ("b", stage("test"))]);
    for (file, content, has_other_readers) in steps {
        case.readers();
        case = case.with(file, content);
        assert_eq!(
            case.blocking(),
            Vec::from_iter(has_other_readers.then_some("clusters/b")),
            "{file}"
        );
    }
}

#[test]
fn past_a_bound_every_file_is_shared() {
    let elements = Vec::from_iter((0..200).map(|number| json!({"name": number})));
    let list = json!({"list": {"elements": elements}});
    let set = application_set(
        &json!({"matrix": {"generators": [list, list]}}),
        "apps/test",
    );
    let mut case = Case::of(&[(argo("web"), "apps/prod")]).with("tenant/set.yaml", set);
    assert_eq!(case.blocking(), ["tenant/set.yaml"]);
    assert_eq!(case.readers().unresolved().count(), 1);
}

#[test]
fn a_target_for_one_folder_names_the_clusters_of_its_path() {
    let clusters_of = |stage: &str| {
        let mut case = flux_clusters(&[("a", self::stage("prod")), ("b", self::stage(stage))]);
        case.live.builds.truncate(1);
        case.live.is_complete = false;
        let live =
            crate::spec::flux::Kustomization::read(&kustomization("web", "apps/prod", Value::Null));
        let live = live.deployment(&crate::FluxSource::default());
        case.readers()
            .clusters_of(&FolderPath::new("apps/prod").unwrap(), &[&live])
            .len()
    };
    assert_eq!((clusters_of("test"), clusters_of("prod")), (0, 2));
}

#[test]
fn a_parent_with_an_unknown_path_may_give_each_applier_that_fits() {
    let mut case = Case::of(&[(flux("web"), "apps/prod"), (flux("stack"), "stacks/prod")])
        .with(
            "stacks/prod/web.yaml",
            kustomization("web", "apps/prod", Value::Null),
        )
        .with(
            "b.yaml",
            kustomization("other", "stacks/${STAGE}", Value::Null),
        );
    assert_eq!(case.blocking(), ["b.yaml"]);
}

#[test]
fn a_root_with_an_unknown_path_applies_itself() {
    let post_build = json!({"substitute": {"STAGE": "test"}, "substituteFrom": [{"kind": "Secret", "name": "cluster"}]});
    let mut case = flux_clusters(&[("a", stage("prod")), ("b", Value::Null)]).with(
        "clusters/b/root.yaml",
        kustomization("root", "./clusters/${NAME}", post_build),
    );
    assert!(case.blocking().is_empty());
}

#[test]
fn a_replacement_in_a_parent_is_followed_to_its_source() {
    let replacement = "replacements: [{source: {kind: ConfigMap, fieldPath: data.path}, targets: [{select: {kind: Kustomization}, fieldPaths: [spec.path]}]}]";
    let mut case = Case::of(&[(flux("web"), "apps/prod")])
        .with("b/other.yaml", kustomization("other", "none", Value::Null))
        .with(
            "b/settings.yaml",
            format!("{CONFIG}data: {{path: apps/test}}"),
        )
        .with(
            "b/kustomization.yaml",
            format!("resources: [other.yaml, settings.yaml]\n{replacement}"),
        );
    assert!(case.blocking().is_empty());

    let mut case = case.with(
        "b/settings.yaml",
        format!("{CONFIG}data: {{path: apps/prod}}"),
    );
    assert_eq!(case.blocking(), ["b"]);
}

#[test]
fn a_chart_that_somebody_installs_may_name_its_appliers_after_the_release() {
    let mut case = fleet().with("fleet/a.yaml", "{stage: prod, named: true}");
    case.live.releases.clear();
    case.live.builds[0].owner = argo("platform-web");
    assert!(case.blocking().is_empty());
}

#[test]
fn elements_that_a_selector_discards_count_towards_the_bound() {
    let list = json!({"list": {"elements": Vec::from_iter((0..100).map(|number| json!({"name": number})))}});
    let many = json!({"matrix": {"generators": [list, list]}});
    let none = json!({"matrix": many["matrix"], "selector": {"matchLabels": {"name": "none"}}});
    let set = application_set(
        &json!({"matrix": {"generators": [many, none]}}),
        "apps/test",
    );
    let mut case = Case::of(&[(argo("web"), "apps/prod")]).with("tenant/set.yaml", set);
    assert_eq!(case.blocking(), ["tenant/set.yaml"]);
}
