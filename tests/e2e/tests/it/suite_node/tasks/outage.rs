//! The operator's Pod is replaced while the Git host is down.

use anyhow::{Result, ensure};

use super::platform::{Platform, STATUS};
use super::shell::has;

const CONDITIONS: &str = r#"kubectl get gittarget platform -n gitops-reverser -o jsonpath='{range .status.conditions[*]}{.type}={.reason} {end}'"#;
const GENERATIONS: &str =
    "kubectl get deployment/worker -n shop -o jsonpath='{.metadata.generation} '
    kubectl get deployment/cache -n data -o jsonpath='{.metadata.generation}'";

pub(super) fn new_pod(platform: &Platform) -> Result<()> {
    platform.git_route.cut();
    let generations = edit_and_let_flux_run(platform);
    platform.git_route.repair();
    let generations = generations?;

    platform.commit_by("alice", "main", "1.0.7")?;
    platform.commit_by("bob", "main", "1.1.7")?;
    platform.wait_until_deployed()?;
    platform
        .admin
        .until("helm get values cache -n data", &["1.1.7"])?;
    ensure!(
        platform.admin.run(GENERATIONS)? == generations,
        "Flux has reverted a fix for a while"
    );
    platform.admin.until(STATUS, &["is in sync"]).map(drop)
}

/// Returns the generations of both Deployments right after their edits.
fn edit_and_let_flux_run(platform: &Platform) -> Result<String> {
    let Platform {
        admin, alice, bob, ..
    } = platform;
    admin.run(
        "kubectl delete pod -n gitops-reverser -l app.kubernetes.io/name=gitops-reverser
        kubectl rollout status deployment/gitops-reverser -n gitops-reverser --timeout=2m",
    )?;
    admin.until(
        CONDITIONS,
        &[
            "AppliersObserved=ApplierReadFailed",
            "KeepLiveReady=Succeeded",
        ],
    )?;

    alice.run("kubectl set image deployment/worker -n shop worker=example.com/worker:1.0.7")?;
    bob.run("kubectl set image deployment/cache -n data cache=example.com/cache:1.1.7")?;
    let generations = admin.run(GENERATIONS)?;
    alice.until(&format!("{STATUS} -n shop"), &["1.0.7", "alice", "waits"])?;
    bob.until(&format!("{STATUS} -n data"), &["1.1.7", "bob", "waits"])?;

    // Only a forced upgrade makes a HelmRelease write its output again.
    admin.run(
        r#"for applier in 'kustomization/worker -n flux-system' 'helmrelease/cache -n data'; do
          now=$(date +%s%N)
          kubectl annotate $applier --overwrite --field-manager=flux reconcile.fluxcd.io/requestedAt=$now reconcile.fluxcd.io/forceAt=$now
          kubectl wait $applier --for=jsonpath={.status.lastHandledReconcileAt}=$now --timeout=2m
        done"#,
    )?;
    has(&platform.deployment("worker")?, &["worker:1.0.7"])?;
    has(&platform.deployment("cache")?, &["cache:1.1.7"])?;
    Ok(generations)
}
