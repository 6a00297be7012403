//! Replays small histories with the real git, kustomize and Helm.
#![allow(clippy::unwrap_used, reason = "a test reports a failure by panicking")]
#![allow(
    clippy::disallowed_methods,
    reason = "the test runs git and the benchmark"
)]

mod chains;

use std::fs;
use std::process::Command;

use tempfile::TempDir;

const URL: &str = "https://git.example.com/acme/fleet";

const WEB: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: shop
spec:
  replicas: 2
  template:
    spec:
      containers:
        - name: web
          image: acme/web:1.0
";

const CHART: &str = "apiVersion: v2\nname: web\nversion: 1.0.0\n";

struct Repository(TempDir);

impl Repository {
    fn new(files: &[(&str, &str)]) -> Self {
        let repository = Self(tempfile::tempdir().unwrap());
        repository.git(&["init", "--initial-branch=main"]);
        for (path, text) in files {
            let file = repository.0.path().join(path);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, text).unwrap();
        }
        repository.git(&["add", "."]);
        repository.git(&["commit", "--message=start"]);
        repository
    }

    /// Commits the replacement of a text in one file.
    fn commit(&self, subject: &str, path: &str, [old, new]: [&str; 2]) {
        let file = self.0.path().join(path);
        let text = fs::read_to_string(&file).unwrap();
        fs::write(file, text.replace(old, new)).unwrap();
        self.git(&["commit", "--all", "--message", subject]);
    }

    fn git(&self, arguments: &[&str]) {
        let mut git = Command::new("git");
        git.current_dir(&self.0)
            .env("GIT_CONFIG_GLOBAL", "/dev/null");
        run(git
            .args(["-c", "user.name=Test", "-c", "user.email=test@example.com"])
            .args(arguments));
    }

    fn replay(&self, flags: &[&str]) -> String {
        self.run_with("--diff", flags)
    }

    fn judge_chains(&self, flags: &[&str]) -> String {
        self.run_with("--chains", flags)
    }

    fn run_with(&self, mode: &str, flags: &[&str]) -> String {
        let mut replay = Command::new(env!("CARGO_BIN_EXE_replay"));
        run(replay
            .arg(self.0.path())
            .args([mode, "--url", URL])
            .args(flags))
    }
}

fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Asserts that each text is part of a line, whatever its spacing.
#[track_caller]
fn assert_has(output: &str, expected: &[&str]) {
    let lines = output
        .lines()
        .map(|line| Vec::from_iter(line.split_whitespace()).join(" "));
    let lines = Vec::from_iter(lines);
    for text in expected {
        assert!(
            lines.iter().any(|line| line.contains(text)),
            "no {text:?} in\n{output}"
        );
    }
}

fn template() -> String {
    WEB.replace("replicas: 2", "replicas: {{ .Values.replicas }}")
}

fn flux_cluster(name: &str, overlay: &str) -> String {
    format!(
        "\
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {{name: flux-system, namespace: flux-system}}
spec: {{url: '{URL}', ref: {{branch: main}}}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: flux-system, namespace: flux-system}}
spec:
  path: ./clusters/{name}
  sourceRef: {{kind: GitRepository, name: flux-system}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: shop, namespace: flux-system}}
spec:
  interval: 10m
  path: ./apps/{overlay}
  sourceRef: {{kind: GitRepository, name: flux-system}}
"
    )
}

#[test]
fn commits_of_flux_clusters_are_classified() {
    let overlay = "resources:\n  - ../base\nimages:\n  - name: acme/web\n    newTag: \"1.1\"\n";
    let repository = Repository::new(&[
        ("README.md", "Fleet\n"),
        ("clusters/dev/flux.yaml", &flux_cluster("dev", "dev")),
        ("clusters/east/flux.yaml", &flux_cluster("east", "prod")),
        ("clusters/west/flux.yaml", &flux_cluster("west", "prod")),
        ("apps/base/kustomization.yaml", "resources:\n  - web.yaml\n"),
        ("apps/base/web.yaml", WEB),
        ("apps/dev/kustomization.yaml", overlay),
        ("apps/prod/kustomization.yaml", overlay),
    ]);
    repository.commit("release", "apps/dev/kustomization.yaml", ["1.1", "1.2"]);
    repository.commit(
        "scale all",
        "apps/base/web.yaml",
        ["replicas: 2", "replicas: 3"],
    );
    repository.commit("promote", "apps/prod/kustomization.yaml", ["1.1", "1.2"]);
    repository.commit("poll", "clusters/dev/flux.yaml", ["10m", "5m"]);
    repository.commit("document", "README.md", ["Fleet", "Our fleet"]);
    repository.commit(
        "break",
        "apps/dev/kustomization.yaml",
        ["../base", "../gone"],
    );

    assert_has(
        &repository.replay(&["--basic-routes"]),
        &[
            "Roots: clusters/dev, clusters/east, clusters/west",
            "same lines image release [clusters/dev]",
            "+ newTag: \"1.2\"",
            "same render scale all [clusters/dev]",
            "refused image promote [clusters/east]",
            "refused poll [clusters/dev] appliers are not watched",
            "no existing object document",
            "cannot be rendered break [clusters/dev] kustomize fails",
            "refused 1 1",
            "wrong 0 0",
        ],
    );
    assert_has(
        &repository.replay(&["--from=HEAD~3", "--commits=1", "--shared-with=clusters/*st"]),
        &[
            "same lines image promote [clusters/east]",
            "same render 0 0",
        ],
    );
    // Nothing in Git tells the planner that somebody else deploys this overlay.
    assert_has(
        &repository.replay(&["--from=HEAD~5", "--root=clusters/dev", "--root=apps/dev"]),
        &["wrong image release [clusters/dev] another cluster changes"],
    );
}

#[test]
fn a_release_of_a_chart_in_git_and_a_hashed_config_map_are_edited_in_place() {
    let release = "\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: web, namespace: shop}
spec:
  chart:
    spec:
      chart: ./chart
      sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}
  values:
    replicas: 2
";
    let build = "\
namespace: shop
resources:
  - release.yaml
configMapGenerator:
  - name: settings
    literals:
      - LEVEL=info
";
    let repository = Repository::new(&[
        ("clusters/dev/flux.yaml", &flux_cluster("dev", "dev")),
        ("apps/dev/kustomization.yaml", build),
        ("apps/dev/release.yaml", release),
        ("chart/Chart.yaml", CHART),
        ("chart/templates/web.yaml", &template()),
    ]);
    repository.commit(
        "scale",
        "apps/dev/release.yaml",
        ["replicas: 2", "replicas: 3"],
    );
    repository.commit("debug", "apps/dev/kustomization.yaml", ["info", "debug"]);

    assert_has(
        &repository.replay(&[]),
        &[
            "same lines scale",
            "edit: Deployment shop/web spec.replicas",
            "same lines debug",
            "same lines 2 0",
        ],
    );
}

#[test]
fn a_hub_is_replayed_for_one_destination() {
    let application = |cluster: &str| {
        format!(
            "\
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {{name: shop-{cluster}, namespace: argocd}}
spec:
  destination: {{name: {cluster}, namespace: shop}}
  source: {{repoURL: '{URL}', path: apps/{cluster}}}
"
        )
    };
    let repository = Repository::new(&[
        ("hub.yaml", &["east", "west"].map(application).join("---\n")),
        ("apps/base/kustomization.yaml", "resources:\n  - web.yaml\n"),
        ("apps/base/web.yaml", WEB),
        ("apps/east/kustomization.yaml", "resources:\n  - ../base\n"),
        ("apps/west/kustomization.yaml", "resources:\n  - ../base\n"),
    ]);
    repository.commit(
        "scale all",
        "apps/base/web.yaml",
        ["replicas: 2", "replicas: 3"],
    );

    assert_has(
        &repository.replay(&[]),
        &["same render scale all [hub.yaml to east]"],
    );
}

#[test]
fn an_edit_of_a_charts_output_is_replayed_below_an_application_set() {
    let set = format!(
        "\
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {{name: apps, namespace: argocd}}
spec:
  generators:
    - list: {{elements: [{{name: shop}}]}}
  template:
    metadata: {{name: '{{{{name}}}}'}}
    spec:
      destination: {{name: in-cluster, namespace: '{{{{name}}}}'}}
      source:
        repoURL: {URL}
        path: chart
        helm: {{valueFiles: ['/values/{{{{name}}}}.yaml']}}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {{name: cache, namespace: argocd}}
spec:
  destination: {{name: in-cluster, namespace: shop}}
  source: {{repoURL: 'https://charts.example.com', chart: cache, targetRevision: 1.0.0}}
"
    );
    let repository = Repository::new(&[
        ("argocd/apps.yaml", &set),
        ("chart/Chart.yaml", CHART),
        ("chart/values.yaml", "replicas: 1\n"),
        ("chart/templates/web.yaml", &template()),
        ("values/shop.yaml", "replicas: 2\n"),
    ]);
    repository.commit("scale", "values/shop.yaml", ["2", "4"]);
    repository.commit("upgrade", "argocd/apps.yaml", ["1.0.0", "1.1.0"]);

    assert_has(
        &repository.replay(&["--root=argocd"]),
        &[
            "same lines scale [argocd]",
            "edit: Deployment shop/web spec.replicas",
            "same lines image upgrade [argocd]",
        ],
    );
}
