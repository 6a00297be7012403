//! The operator's log, and a real Prometheus with the chart's rules. Both follow the developer's edits.

use std::process::Command;

use anyhow::Result;
use serde_json::{Value, json};
use testkit::Process;

use super::developer::{LOST, PASSWORD};
use super::platform::Platform;
use super::shell::{commands, has, lacks};

const ALERTS: &str = "docs/guides/alerts.md";
const ADDRESS: &str = "127.0.0.1:9090";

pub(super) fn logs(platform: &Platform) -> Result<()> {
    let (admin, logs) = (&platform.admin, commands(ALERTS, "kubectl logs")?);
    admin.until(&logs, &["shop/worker", "LOG_LEVEL", "alice", "Committed"])?;
    admin.until(
        &logs,
        &["shop/worker", "DB_PASSWORD", "alice", "PasswordWithheld"],
    )?;
    admin.until(&logs, &["shop/web", "PUBLIC_URL", "alice", "NotWritten"])?;
    let all = admin.run("kubectl logs deployment/gitops-reverser -n gitops-reverser")?;
    lacks(&all, &[PASSWORD, LOST])
}

pub(super) fn fire(platform: &Platform) -> Result<()> {
    let _prometheus = start_prometheus(platform)?;
    platform
        .alice
        .run("kubectl set env deployment/web -n shop PUBLIC_URL=gamma.acme.test")?;
    wait_for(platform, "GitOpsReverserChangesNotWritten", "pending")?;
    platform.reconcile("kustomization/web")?;
    let alerts = wait_for(platform, "GitOpsReverserEditsLost", "firing")?;
    lacks(
        &alerts,
        &["NoLeader", "TargetStalled", "WatchDown", "APIUnavailable"],
    )?;
    // The alert says to run this.
    has(
        &platform.admin.attempt("kubectl reverser status")?.1,
        &["Lost at", "shop/web"],
    )?;

    // The Prometheus Operator does not run here, so only its objects are checked.
    let kubectl = platform.node.kubectl(&platform.node.admin());
    kubectl.apply_all(&["ServiceMonitor", "PrometheusRule"].map(stub_crd))?;
    platform
        .admin
        .run(&format!("cd; {}", commands(ALERTS, "helm upgrade")?))?;
    let get = "kubectl get servicemonitors,prometheusrules -n gitops-reverser -l release=kube-prometheus-stack -o yaml";
    has(
        &platform.admin.run(get)?,
        &["kind: ServiceMonitor", "GitOpsReverserEditsLost"],
    )
}

/// Starts Prometheus with the guide's configuration, and shorter intervals.
pub(super) fn start_prometheus(platform: &Platform) -> Result<Process> {
    let (home, guide) = (platform.admin.home(), commands(ALERTS, "scrape_configs")?);
    let intervals = "global: {scrape_interval: 3s, evaluation_interval: 3s}";
    home.write("prometheus.yaml", format!("{intervals}\n{guide}\n"))?;
    platform
        .admin
        .run("cd; cp charts/gitops-reverser/monitoring/alerts.yaml .")?;
    let mut command = Command::new("prometheus");
    command.current_dir(home.folder());
    command.args([
        "--config.file",
        "prometheus.yaml",
        "--web.listen-address",
        ADDRESS,
    ]);
    home.start("prometheus", &mut command)
}

/// Waits until an alert has that state, and returns all alerts.
pub(super) fn wait_for(platform: &Platform, alert: &str, state: &str) -> Result<String> {
    let list = format!("curl -sS 'http://{ADDRESS}/api/v1/query?query=ALERTS' | tr '{{' '\\n'");
    platform.admin.until(&list, &[alert, state])
}

fn stub_crd(kind: &str) -> Value {
    let plural = format!("{}s", kind.to_lowercase());
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.monitoring.coreos.com")},
        "spec": {
            "group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
        },
    })
}
