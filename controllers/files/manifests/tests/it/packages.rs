//! Helm charts and Jsonnet are named, and nothing is written that their tools would not read.

use manifests::Mode;
use model::{FolderPath, IssueKind};

use crate::support::TestRepo;

const CHART: &str = "apiVersion: v2\nname: shop\nversion: 1.0.0\n";
const TEMPLATE: &str = "{{- if .Values.on }}\nkind: ConfigMap\nmetadata: {}\n{{- end }}\n";
const RULES: &str = "apps/.gittargetignore";

fn config(name: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: demo\ndata:\n  key: {value}\n"
    )
}

fn with_chart(directory: &str) -> TestRepo {
    TestRepo::new()
        .with(&format!("{directory}/Chart.yaml"), CHART)
        .with(&format!("{directory}/values.yaml"), "on: true\n")
}

/// Asserts that the folder has exactly one issue, which suggests no change of a file.
#[track_caller]
fn assert_named(mut repo: TestRepo, kind: IssueKind, path: &str) {
    let outcome = repo.plan(&[], Mode::Explain);
    let [issue] = outcome.folder.issues() else {
        panic!("{:?}", outcome.folder);
    };
    let at = issue.at.as_ref().unwrap();
    assert_eq!((issue.issue, at.path.as_str()), (Some(kind), path));
    assert!(!issue.remedy.contains(".gittargetignore"), "{issue}");
    assert_eq!(outcome.explanations.issues[0].fix, None);
}

#[test]
fn a_chart_is_reported_once_even_if_its_files_are_ignored() {
    for directory in ["apps", "apps/shop"] {
        let file = |name: &str| format!("{directory}/{name}");
        let umbrella = with_chart(directory);
        let ignored = umbrella.clone().with(RULES, "Chart.yaml\nvalues.yaml\n");
        let full = umbrella
            .clone()
            .with(&file("templates/a.yaml"), TEMPLATE)
            .with(&file("charts/sub/Chart.yaml"), CHART);
        let fixed = ignored
            .clone()
            .with(&file("templates/b.yaml"), &config("b", "x"));
        let beside = umbrella.clone().with("apps/a.yaml", &config("a", "x"));
        for repo in [umbrella, ignored, full, fixed, beside] {
            assert_named(repo, IssueKind::HelmChart, &file("Chart.yaml"));
        }
    }
}

#[test]
fn a_chart_with_a_stray_manifest_is_still_a_chart() {
    let repo = with_chart("apps")
        .with(RULES, "Chart.yaml\nvalues.yaml\n")
        .with("apps/examples/a.yaml", &config("a", "x"));
    assert_named(repo, IssueKind::HelmChart, "apps/Chart.yaml");
}

#[test]
fn an_enclosing_chart_counts_only_where_helm_takes_objects_from() {
    let inside = |folder: &str| {
        let mut repo = with_chart("apps")
            .with("apps/templates/a.yaml", TEMPLATE)
            .with("apps/deploy/a.yaml", &config("a", "x"));
        repo.policy.folder = FolderPath::new(folder).unwrap();
        repo
    };
    for folder in ["apps/templates", "apps/charts/new", "apps/crds"] {
        assert_named(inside(folder), IssueKind::HelmChart, "apps/Chart.yaml");
    }
    for folder in ["apps/deploy", "apps/clusters/prod"] {
        assert!(!inside(folder).mirror(&config("b", "x")).is_empty());
    }
}

#[test]
fn jsonnet_without_manifests_is_reported() {
    let repo = TestRepo::new()
        .with("apps/lib.libsonnet", "{}")
        .with("apps/main.jsonnet", "{}")
        .with("apps/data.yaml", "a: 1\n");
    let ignored = repo.clone().with(RULES, "data.yaml\n");
    let spec =
        r#"{"apiVersion": "tanka.dev/v1alpha1", "kind": "Environment", "metadata": {"name": "a"}}"#;
    let tanka = ignored.clone().with("apps/spec.json", spec);
    for repo in [repo, ignored, tanka] {
        assert_named(repo, IssueKind::Jsonnet, "apps/main.jsonnet");
    }
}

#[test]
fn jsonnet_libraries_dotfiles_and_ignored_programs_refuse_no_empty_folder() {
    for name in ["lib/x.libsonnet", ".drone.jsonnet", "ignored.jsonnet"] {
        let mut repo = TestRepo::new()
            .with(&format!("apps/{name}"), "{}")
            .with(RULES, "ignored.jsonnet\n");
        assert!(!repo.mirror(&config("a", "x")).is_empty(), "{name}");
    }
}

#[test]
fn manifests_beside_a_chart_or_jsonnet_are_edited_and_created() {
    let chart = with_chart("apps/shop");
    for repo in [
        chart.clone().with(RULES, "/shop/\n"),
        chart.clone().with(RULES, "Chart.yaml\nvalues.yaml\n"),
        chart.with("apps/kustomization.yaml", "resources: [a.yaml]\n"),
        with_chart("apps").with("apps/kustomization.yaml", "resources: [a.yaml]\n"),
        TestRepo::new().with("apps/main.jsonnet", "{}"),
        TestRepo::new().with("apps/Chart.yaml", &config("chart", "x")),
    ] {
        let mut repo = repo.with("apps/a.yaml", &config("a", "x"));
        assert_eq!(repo.mirror(&config("a", "z")), ["-  key: x", "+  key: z"]);
        assert!(!repo.mirror(&config("b", "x")).is_empty());
    }
}

#[test]
fn nothing_is_written_into_a_chart_of_an_accepted_folder() {
    let mut repo = with_chart("apps/demo")
        .with(RULES, "Chart.yaml\nvalues.yaml\n")
        .with("apps/a.yaml", &config("a", "x"))
        .with(
            "apps/demo/templates/t.yaml",
            &config("t", "'{{ .Values.on }}'"),
        );
    for name in ["new", "t"] {
        let refusal = repo.refused(&config(name, "z"));
        assert_eq!(refusal.issue, Some(IssueKind::HelmChart), "{name}");
    }
    let id = crate::support::id("", "configmaps", "t");
    let outcome = repo.apply(&[manifests::Intent::Remove { id }]);
    assert!(outcome.is_empty() && outcome.refusals().count() == 1);
}
