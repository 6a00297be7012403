//! The Go operator has CRDs of our names. The chart, its Job and the uninstall steps leave them alone.

use std::os::unix::fs::symlink;

use e2e::chart::folder;
use e2e::helm::Helm;
use serde_json::{Value, json};
use testkit::{Tool, Tools};

use super::cluster::Cluster;
use crate::manual::{INSTALL, Terminal, example};

const GO_OPERATOR: &str = include_str!("../../../../../docs/operations/go-operator.md");
const CRD: &str = "crd/gitbranches.configbutler.ai";
const GO_ANNOTATION: &str = "controller-gen.kubebuilder.io/version";
const LABEL: &str = "configbutler.ai/implementation";

/// Returns an administrator's terminal with `helm` and `gitops-reverser` in its working directory.
fn terminal(cluster: &Cluster) -> Terminal {
    let path = Tools::ensure(&[Tool::Kubectl]).unwrap().search_path();
    let terminal = Terminal::new(path.unwrap(), cluster.control_plane.admin()).unwrap();
    for (name, program) in [
        ("helm", testkit::tools::helm::program()),
        ("gitops-reverser", e2e::operator::program()),
    ] {
        symlink(program.unwrap(), terminal.home.path(name)).unwrap();
    }
    terminal
}

/// Installs our CRDs as they were before they had the label.
fn install_unmarked_crds(cluster: &Cluster, terminal: &Terminal) {
    let script = format!(
        "sed '/^  labels:$/d; \\|^    {LABEL}:|d' deploy/crds.yaml | kubectl apply --server-side -f -"
    );
    terminal.run(&script).unwrap();
    cluster.admin().wait_for_crds().unwrap();
    assert_eq!(marked(terminal), 0);
}

fn marked(terminal: &Terminal) -> usize {
    let names = terminal.run(&format!("kubectl get crds -l {LABEL}=rust -o name"));
    names.unwrap().lines().count()
}

fn uninstall(terminal: &Terminal) -> String {
    let steps = example(INSTALL, "helm uninstall");
    terminal
        .run(&format!("PATH=\"$HOME:$PATH\"\n{steps}"))
        .unwrap()
}

#[test]
fn a_crd_of_the_go_operator_stops_the_chart_its_job_and_the_uninstall_steps() {
    let cluster = Cluster::start();
    let terminal = terminal(&cluster);
    let detect = || {
        terminal
            .run(example(GO_OPERATOR, "kubectl get crds"))
            .unwrap()
    };
    install_unmarked_crds(&cluster, &terminal);
    cluster.install(&json!({}), &["--skip-crds", "--no-hooks"]);
    assert!(!detect().contains("v0.19.0"));

    // It has the same fields as ours, so nothing else tells them apart.
    let annotate = format!("kubectl annotate {CRD} {GO_ANNOTATION}=v0.19.0");
    terminal.run(&annotate).unwrap();
    assert!(detect().contains("v0.19.0"));
    let stored = || -> Value { cluster.admin().json(&["get", "crds"]).unwrap() };
    let before = stored();

    let chart = "charts/gitops-reverser -n gitops-reverser --timeout=5s";
    for command in [
        format!("./helm upgrade gitops-reverser {chart}"),
        format!("./helm install second {chart} --skip-crds"),
        "./gitops-reverser upgrade-crds".to_owned(),
    ] {
        let error = format!("{:#}", terminal.run(&command).unwrap_err());
        let names_cause = error.contains("gitbranches.configbutler.ai belongs to another operator");
        assert!(names_cause && error.contains(GO_ANNOTATION), "{error}");
    }
    let said = uninstall(&terminal);
    assert!(said.contains("Nothing is removed"), "{said}");
    assert_eq!(stored(), before);
    let release = "./helm status gitops-reverser -n gitops-reverser";
    terminal.run(release).unwrap();
}

#[test]
fn our_unmarked_crds_are_upgraded_and_then_uninstalled() {
    let cluster = Cluster::start();
    let terminal = terminal(&cluster);
    install_unmarked_crds(&cluster, &terminal);
    let rendered = cluster.install(&json!({}), &["--skip-crds", "--dry-run=server"]);
    assert!(rendered.contains("helm.sh/hook: pre-install"));

    terminal.run("./gitops-reverser upgrade-crds").unwrap();
    assert_eq!(marked(&terminal), 10);

    cluster.install(&json!({}), &["--skip-crds"]);
    uninstall(&terminal);
    assert_eq!(terminal.run("kubectl get crds -o name").unwrap(), "");
}

#[test]
fn argo_cd_gets_the_job_where_the_crds_exist_without_the_operator() {
    let (helm, chart) = (Helm::new().unwrap(), folder());
    let has_job = |apis: &str| {
        let apis = format!("--api-versions={apis}");
        let command = [
            "template",
            chart.to_str().unwrap(),
            "--kube-version=1.36.0",
            &apis,
        ];
        helm.run(None, &command)
            .unwrap()
            .contains("helm.sh/hook: pre-install")
    };
    assert!(!has_job("apps/v1"));
    assert!(has_job("configbutler.ai/v1alpha3"));
    assert!(!has_job(
        "configbutler.ai/v1alpha3,views.configbutler.ai/v1alpha1"
    ));
}
