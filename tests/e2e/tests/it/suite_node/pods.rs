//! The operator's Pods and processes.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use testkit::wait;

use super::site::{RELEASE, Site};

/// Longer than the chart's termination grace period.
const ROLLOUT_TIMEOUT: Duration = Duration::from_mins(7);

/// Waits until only the current Pods exist, all are ready and one holds the Lease, and returns its name.
pub(super) fn settled_leader(site: &Site) -> Result<String> {
    wait::until_ok("the Pods to settle", ROLLOUT_TIMEOUT, || {
        site.node.keep_container_logs()?;
        let list = site.get("deployments,pods,leases")?;
        let items = list["items"].as_array().unwrap();
        let named = |kind: &str| {
            let is_it = |it: &&Value| it["kind"] == kind && it["metadata"]["name"] == RELEASE;
            items
                .iter()
                .find(is_it)
                .with_context(|| format!("no {kind}"))
        };
        let deployment = named("Deployment")?;
        let (replicas, status) = (&deployment["spec"]["replicas"], &deployment["status"]);
        let is_current = status["observedGeneration"] == deployment["metadata"]["generation"];
        ensure!(
            is_current && status["updatedReplicas"] == *replicas,
            "{status}"
        );

        let is_operator =
            |it: &&Value| it["kind"] == "Pod" && container(it)["name"] != "upgrade-crds";
        let pods: Vec<&Value> = items.iter().filter(is_operator).collect();
        ensure!(*replicas == pods.len(), "there are {} Pods", pods.len());
        for pod in &pods {
            ensure!(
                pod["metadata"]["deletionTimestamp"].is_null(),
                "a Pod is stopping"
            );
            ensure!(container(pod)["ready"] == true, "{}", pod["status"]);
        }
        let holder = named("Lease")?["spec"]["holderIdentity"].as_str();
        let (leader, _) = holder
            .and_then(|it| it.split_once('_'))
            .context("no leader")?;
        let exists = pods.iter().any(|pod| pod["metadata"]["name"] == leader);
        ensure!(exists, "the Lease still names {leader}");
        Ok(leader.to_owned())
    })
}

fn container(pod: &Value) -> &Value {
    &pod["status"]["containerStatuses"][0]
}

/// Returns the id of a Pod's process in the node. The image has no shell, so signals come from here.
pub(super) fn process(pod: &str) -> Result<u32> {
    let variable = format!("\0POD_NAME={pod}\0");
    let is_of_pod = |id: &u32| {
        fs::read_to_string(format!("/proc/{id}/environ")).is_ok_and(|it| it.contains(&variable))
    };
    fs::read_dir("/proc")?
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
        .find(is_of_pod)
        .with_context(|| format!("{pod} has no process"))
}

/// Sends a signal to a Pod's process, waits until the kubelet has restarted it, and returns its exit code.
pub(super) fn end_process(site: &Site, pod: &str, signal: &str) -> Result<i64> {
    let status = || anyhow::Ok(container(&site.get(&format!("pod/{pod}"))?).clone());
    let before = status()?;
    site.terminal
        .run(&format!("kill -{signal} {}", process(pod)?))?;
    wait::until_ok("the container to restart", ROLLOUT_TIMEOUT, || {
        let status = status()?;
        ensure!(status["restartCount"] != before["restartCount"], "{status}");
        let code = status["lastState"]["terminated"]["exitCode"].as_i64();
        code.with_context(|| format!("no exit code in {status}"))
    })
}
