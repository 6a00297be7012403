//! The page for developers, as a user who has only the role `edit` in her namespace.

use anyhow::{Result, ensure};

use super::platform::Platform;
use super::shell::{commands, has, lacks};

const DEVELOPERS: &str = "docs/start/developers.md";
/// The value of the page's example.
pub(super) const PASSWORD: &str = "hunter2-Xq7";

/// Has no part of the old value, which `--diff` would mask in an object with substituted variables.
pub(super) const LOST: &str = "beta.acme.test";

pub(super) fn commits(platform: &Platform) -> Result<()> {
    let alice = &platform.alice;
    alice.exits_with(1, "kubectl get gittargets -n gitops-reverser")?;
    alice.follow(DEVELOPERS, "LOG_LEVEL=debug")?;
    alice.follow(DEVELOPERS, "reverser save")?;
    has(
        &platform.commit_by("alice", "main", "value: debug")?,
        &["Trace the lost orders"],
    )?;
    alice.until(
        &commands(DEVELOPERS, "reverser status")?,
        &[
            "deployment/worker",
            "env LOG_LEVEL",
            "alice",
            "deployed from",
        ],
    )?;
    let commit = format!("{:.7}", platform.tip()?);
    alice.until(
        "kubectl describe deployment/worker -n shop",
        &["Normal", &commit],
    )?;

    let tip = platform.tip()?;
    alice.follow(DEVELOPERS, "reverser pause")?;
    // Without `save`, the commit window ends by itself.
    alice.run("kubectl set env deployment/worker -n shop LOG_LEVEL=notice")?;
    platform.commit_by("alice", "main", "value: notice")?;
    let since = platform
        .repository()?
        .git(&["log", "--patch", &format!("{tip}..main")])?;
    lacks(&since, &["replicas", "paused"])?;
    platform.wait_until_deployed()
}

pub(super) fn refusals(platform: &Platform) -> Result<()> {
    let (alice, tip) = (&platform.alice, platform.tip()?);
    let status = commands(DEVELOPERS, "reverser status")?;
    has(
        &alice.follow(DEVELOPERS, PASSWORD)?,
        &["Warning", "credential"],
    )?;
    let printed = alice.until(
        &status,
        &["deployment/worker", "env DB_PASSWORD", "not committed"],
    )?;
    has(&printed, &["Secret"])?;
    alice.until(
        "kubectl describe deployment/worker -n shop",
        &["Warning", "credential"],
    )?;
    // Flux leaves a variable alone that Git does not have.
    alice.run("kubectl set env deployment/worker -n shop DB_PASSWORD-")?;

    alice.run(&format!(
        "kubectl set env deployment/web -n shop PUBLIC_URL={LOST}"
    ))?;
    alice.until(
        &status,
        &["deployment/web", "env PUBLIC_URL", "not committed"],
    )?;
    platform.reconcile("kustomization/web")?;
    alice.until(&status, &["deployment/web", "reverted, not committed"])?;
    // The refusal ends with the comparison that follows the revert.
    let is_fine = format!("{status}; echo no difference");
    platform.admin.until(&is_fine, &["no difference"])?;
    // Its author still gets a failure, because her edit is lost.
    let with_diff = commands(DEVELOPERS, "--diff")?;
    has(&alice.exits_with(3, &with_diff)?, &[LOST])?;
    let of_all = format!("{status} --all --diff");
    lacks(&alice.exits_with(3, &of_all)?, &[PASSWORD])?;

    has(
        &alice.run("kubectl delete service web -n shop")?,
        &["Warning"],
    )?;
    platform.reconcile("kustomization/web")?;
    alice.run("kubectl wait service/web -n shop --for=create --timeout=2m")?;
    ensure!(platform.tip()? == tip, "{}", platform.history()?);
    Ok(())
}
