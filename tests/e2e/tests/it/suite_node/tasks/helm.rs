//! Helm values, turned on after `init`.

use anyhow::Result;

use super::platform::{Platform, STATUS};
use super::shell::{commands, has, lacks};

const HELM: &str = "docs/guides/helm.md";

pub(super) fn turn_on(platform: &Platform) -> Result<()> {
    let Platform { admin, bob, .. } = platform;
    let warning = bob.run("kubectl set env deployment/cache -n data MAX_MEMORY=128mb")?;
    has(&warning, &["Warning"])?;
    bob.until(
        &format!("{STATUS} -n data"),
        &["deployment/cache", "not committed"],
    )?;
    has(&admin.attempt(STATUS)?.1, &["helmValues.enabled"])?;

    admin.run(&format!("cd; {}", commands(HELM, "helm upgrade")?))?;
    admin.until(
        &format!("{STATUS} --all"),
        &["Kustomization flux-system/cache", "  covered"],
    )?;
    // The earlier edit is still live. It is reported, and not committed unseen.
    admin.until(STATUS, &["Not written: Deployment data/cache"])?;
    bob.run("kubectl set env deployment/cache -n data MAX_MEMORY=64mb")?;
    lacks(
        &bob.follow(HELM, "cache=example.com/cache:1.2")?,
        &["Warning"],
    )?;
    let commit = platform.commit_by("bob", "main", "tag: \"1.2\" # tested")?;
    has(&commit, &["apps/cache/staging/values.yaml"])?;
    lacks(&commit, &["charts/"])?;
    lacks(&platform.history()?, &["128mb"])?;
    platform.wait_until_deployed()?;
    admin.until("helm get values cache -n data", &["tag: \"1.2\""])?;
    has(&platform.deployment("cache")?, &["example.com/cache:1.2"])?;
    admin.until(STATUS, &["is in sync"])?;
    Ok(())
}
