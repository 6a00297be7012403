//! The chart on a real control plane: installation, RBAC and uninstallation.

use std::collections::BTreeSet;

use e2e::chart::{folder, render};
use e2e::helm::{Helm, Release};
use serde_json::{Value, json};
use testkit::{ControlPlane, Kubectl, wait};

use crate::manual::{INSTALL, example};

pub(super) const SERVICE_ACCOUNT: &str = "system:serviceaccount:gitops-reverser:gitops-reverser";

pub(super) struct Cluster {
    pub(super) control_plane: ControlPlane,
    pub(super) helm: Helm,
    pub(super) release: Release,
}

impl Cluster {
    /// Starts a control plane with the release's namespace in it.
    pub(super) fn start() -> Self {
        let cluster = Self {
            control_plane: ControlPlane::start().unwrap(),
            helm: Helm::new().unwrap(),
            release: Release::default(),
        };
        cluster
            .admin()
            .run(&["create", "namespace", &cluster.release.namespace])
            .unwrap();
        cluster
    }

    pub(super) fn admin(&self) -> Kubectl {
        self.control_plane.as_admin().unwrap()
    }

    pub(super) fn install(&self, values: &Value, more: &[&str]) -> String {
        let kubeconfig = self.control_plane.admin();
        self.helm
            .install(kubeconfig, &folder(), &self.release, values, more)
            .unwrap()
    }

    fn uninstall(&self) {
        self.helm
            .uninstall(self.control_plane.admin(), &self.release)
            .unwrap();
    }
}

/// Every object of the cluster that can be listed, but for the cluster's own bookkeeping.
fn inventory(kubectl: &Kubectl) -> anyhow::Result<BTreeSet<String>> {
    const TRANSIENT: [&str; 4] = [
        "events",
        "events.events.k8s.io",
        "componentstatuses",
        "leases.coordination.k8s.io",
    ];
    let listed = kubectl.run(&["api-resources", "--verbs=list", "-o", "name"])?;
    let types: Vec<&str> = listed
        .lines()
        .filter(|name| !TRANSIENT.contains(name))
        .collect();
    let columns = "-o=custom-columns=K:.kind,NS:.metadata.namespace,N:.metadata.name";
    let lines = kubectl.run(&["get", &types.join(","), "-A", "--no-headers", columns])?;
    let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
    Ok(lines.lines().map(words).collect())
}

#[test]
fn the_chart_installs_and_uninstalls_without_leftovers() {
    let cluster = Cluster::start();
    let kubectl = cluster.admin();
    let before = inventory(&kubectl).unwrap();
    // From a package, with the kind of version that Flux gives a chart from a Git repository.
    let workbench = testkit::Workbench::new("package").unwrap();
    let version = "0.1.0+0123abcd";
    let (source, destination) = (folder(), workbench.folder().to_str().unwrap());
    let package = [
        "package",
        source.to_str().unwrap(),
        "--version",
        version,
        "-d",
        destination,
    ];
    let helm = Helm::new().unwrap();
    helm.run(None, &package).unwrap();
    let package = workbench.path(format!("gitops-reverser-{version}.tgz"));
    let admin = cluster.control_plane.admin();
    let notes = helm.install(admin, &package, &Release::default(), &json!({}), &[]);
    let notes = notes.unwrap();
    let steps = example(INSTALL, "helm uninstall").lines();
    let without_comment =
        |line: &str| format!("  {}\n", line.split('#').next().unwrap().trim_end());
    let steps: String = steps.map(without_comment).collect();
    assert!(notes.contains(&steps), "no\n{steps}in\n{notes}");
    let installed = inventory(&kubectl).unwrap();
    for object in [
        "Deployment gitops-reverser gitops-reverser",
        "ServiceAccount gitops-reverser gitops-reverser",
        "Service gitops-reverser gitops-reverser",
        "KubeProvider gitops-reverser local",
        "ClusterRole <none> gitops-reverser",
        "ValidatingWebhookConfiguration <none> gitops-reverser-authors",
        "RoleBinding kube-system gitops-reverser-auth-reader",
        "CustomResourceDefinition <none> gittargets.configbutler.ai",
    ] {
        assert!(
            installed.contains(object),
            "{object} is missing in {installed:#?}"
        );
    }
    cluster.uninstall();
    // Helm never removes CRDs, because that would delete their objects.
    let kinds: Vec<String> = inventory(&kubectl)
        .unwrap()
        .iter()
        .filter_map(|object| object.strip_prefix("CustomResourceDefinition <none> "))
        .map(|name| format!("crd/{name}"))
        .collect();
    assert_eq!(kinds.len(), 10, "{kinds:?}");
    let delete: Vec<&str> = std::iter::once("delete")
        .chain(kinds.iter().map(String::as_str))
        .collect();
    kubectl.run(&delete).unwrap();
    wait::until_ok("only what was there before is left", wait::GENEROUS, || {
        let left = inventory(&kubectl)?;
        let differ: Vec<_> = left.symmetric_difference(&before).collect();
        anyhow::ensure!(differ.is_empty(), "{differ:?}");
        Ok(())
    })
    .unwrap();
}

#[test]
fn the_api_server_accepts_every_object_and_creates_none_in_a_dry_run() {
    let cluster = Cluster::start();
    let kubectl = cluster.admin();
    // A dry run does not install CRDs, but needs them to validate custom resources.
    let bundle = folder().join("../../deploy");
    let kinds = bundle.join("crds.yaml");
    kubectl
        .run(&[
            "apply".as_ref(),
            "--server-side".as_ref(),
            "-f".as_ref(),
            kinds.as_os_str(),
        ])
        .unwrap();
    kubectl.wait_for_crds().unwrap();
    kubectl
        .run(&["create", "namespace", "gitops-reverser-quickstart-demo"])
        .unwrap();
    let before = inventory(&kubectl).unwrap();
    let url = "https://git.example.org/demo.git";
    let claims = json!([{
        "consumerNamespaces": {"from": "All"},
        "applierNamespaces": ["flux-system"],
    }]);
    let selected = json!([{"apiGroups": [""], "resources": ["configmaps"]}]);
    let cases = [
        json!({}),
        json!({
            "quickstart": {"enabled": true, "gitProvider": {"url": url}},
            "persistence": {"enabled": true},
            "apiservice": {"registration": "chart"},
            "attribution": {"admission": {"enabled": true}},
        }),
        json!({
            "service": {"type": "ExternalName", "externalName": "localhost"},
            "kubeProvider": {
                "secretRef": {"name": "kubeconfig"},
                "allowedGitTargets": [],
                "allowedApplierClaims": claims,
            },
            "rbac": {"watchTypes": {"mode": "selected", "selected": selected}},
        }),
        json!({
            "replicaCount": 2,
            "applierAccess": {"flux": true, "argocd": true},
            "networkPolicy": {"enabled": true, "egress": [{"ports": [{"port": 443}]}]},
            "servers": {"metrics": {"tls": {
                "enabled": true,
                "secretName": "scrape",
                "readers": [{"kind": "ServiceAccount", "name": "prometheus", "namespace": "monitoring"}],
            }}},
            "monitoring": {"dashboard": {"enabled": true}},
        }),
    ];
    let dry = ["apply", "--dry-run=server", "--validate=strict", "-f", "-"];
    let plain = std::fs::read_to_string(bundle.join("operator.yaml")).unwrap();
    kubectl.run_with_input(&dry, &plain).unwrap();
    for values in cases {
        let printed = cluster.install(&values, &["--dry-run=server"]);
        assert!(printed.contains("kind: Deployment"), "{printed}");
        let chart = render(&cluster.helm, &cluster.release, &values).unwrap();
        let list = json!({"apiVersion": "v1", "kind": "List", "items": chart.manifests});
        kubectl.run_with_input(&dry, &list.to_string()).unwrap();
    }
    assert_eq!(inventory(&kubectl).unwrap(), before);
}

#[test]
fn the_journal_pvc_survives_uninstall_and_is_reused() {
    let cluster = Cluster::start();
    let values = json!({"persistence": {"enabled": true}});
    let claim = || {
        let get = ["get", "pvc", "gitops-reverser", "-n", "gitops-reverser"];
        let metadata = cluster.admin().json(&get).unwrap()["metadata"].take();
        assert!(metadata["deletionTimestamp"].is_null(), "{metadata}");
        metadata["uid"].clone()
    };
    cluster.install(&values, &[]);
    let first = claim();
    cluster.uninstall();
    assert_eq!(claim(), first);
    cluster.install(&values, &[]);
    assert_eq!(claim(), first);
}

#[test]
fn an_installation_runs_the_crd_job_only_over_the_crds_of_another_version() {
    let cluster = Cluster::start();
    let kubectl = cluster.admin();
    let has_job = || {
        let rendered = cluster.install(&json!({}), &["--skip-crds", "--dry-run=server"]);
        rendered.contains("helm.sh/hook: pre-install")
    };
    let crds = folder().join("crds");
    (kubectl.run(&["apply", "--server-side", "-f", crds.to_str().unwrap()])).unwrap();
    kubectl.wait_for_crds().unwrap();
    assert!(!has_job());
    let field = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/substitutions";
    let patch = json!([{"op": "remove", "path": field}]).to_string();
    let crd = "crd/gittargets.configbutler.ai";
    (kubectl.run(&["patch", crd, "--type=json", "-p", &patch])).unwrap();
    assert!(has_job());
}

#[test]
fn null_empty_and_explicit_grant_values_stay_distinct() {
    let cluster = Cluster::start();
    let grants = |value: Value| {
        cluster.install(&json!({"kubeProvider": {"allowedGitTargets": value}}), &[]);
        let get = ["get", "kubeprovider", "local", "-n", "gitops-reverser"];
        let provider = cluster.admin().json(&get).unwrap();
        cluster.uninstall();
        provider["spec"]["allowedGitTargets"].clone()
    };
    let same = json!([{
        "consumerNamespaces": {"from": "Same"},
        "sourceNamespaces": ["{consumer.namespace}"],
    }]);
    assert_eq!(grants(Value::Null), same);
    assert_eq!(grants(json!([])), json!([]));
    let written = json!([{"consumerNamespaces": {"from": "All"}, "sourceNamespaces": ["team-a"]}]);
    assert_eq!(grants(written.clone()), written);
}

#[test]
fn the_service_account_has_only_the_required_permissions() {
    let cluster = Cluster::start();
    let selected = json!([{"apiGroups": [""], "resources": ["configmaps"]}]);
    let watch = json!({"mode": "selected", "selected": selected});
    cluster.install(&json!({"rbac": {"watchTypes": watch}}), &[]);
    let kubectl = cluster.admin();
    let may = |question: &str| {
        let words = ["auth", "can-i"]
            .into_iter()
            .chain(question.split_whitespace());
        let arguments: Vec<&str> = words.chain(["--as", SERVICE_ACCOUNT]).collect();
        let output = kubectl.output(&arguments).unwrap();
        match String::from_utf8_lossy(&output.stdout).trim() {
            "yes" => true,
            "no" => false,
            other => panic!(
                "{question}: {other} {}",
                String::from_utf8_lossy(&output.stderr)
            ),
        }
    };
    for question in [
        "watch gittargets.configbutler.ai -A",
        "patch gitbranches.configbutler.ai --subresource=status -A",
        "patch gitbranches.configbutler.ai -A",
        "patch fluxclaims.configbutler.ai -A",
        "update argocdclaims.configbutler.ai --subresource=finalizers -A",
        "create events -A",
        "create events.events.k8s.io -A",
        "watch namespaces",
        "get secrets -A",
        "update secrets -n gitops-reverser",
        "get configmaps -A",
        "watch configmaps -A",
        "watch customresourcedefinitions.apiextensions.k8s.io",
        "create apiservices.apiregistration.k8s.io",
        "delete apiservices.apiregistration.k8s.io/v1alpha1.views.configbutler.ai",
        "create subjectaccessreviews.authorization.k8s.io",
        "create tokenreviews.authentication.k8s.io",
        "update validatingwebhookconfigurations/gitops-reverser-authors",
        "watch configmaps/extension-apiserver-authentication -n kube-system",
        "get clusterroles.rbac.authorization.k8s.io/gitops-reverser",
    ] {
        assert!(may(question), "{question} is refused");
    }
    for question in [
        "list secrets -A",
        "watch secrets -n gitops-reverser",
        "delete secrets -A",
        "list pods -A",
        "create configmaps -A",
        "delete namespaces",
        "delete gitbranches.configbutler.ai -A",
        "create kubeproviders.configbutler.ai -A",
        "patch gittargets.configbutler.ai -A",
        "patch kubeproviders.configbutler.ai -A",
        "delete apiservices.apiregistration.k8s.io/v1.apps",
        "patch apiservices.apiregistration.k8s.io/v1.apps",
        "get clusterroles.rbac.authorization.k8s.io/cluster-admin",
        "patch clusterroles.rbac.authorization.k8s.io/gitops-reverser",
        "create pods -n gitops-reverser",
        "patch customresourcedefinitions.apiextensions.k8s.io/gittargets.configbutler.ai",
        "create validatingwebhookconfigurations/gitops-reverser-authors",
        "update validatingwebhookconfigurations/other",
        "update validatingadmissionpolicies/gitops-reverser-authors",
        "impersonate users",
    ] {
        assert!(!may(question), "{question} is allowed");
    }
}
