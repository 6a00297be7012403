//! The operator's own objects in Git, and the uninstallation.

use anyhow::{Result, ensure};

use super::platform::{Platform, STATUS};
use super::pull_requests::STAGING;
use super::shell::{commands, has, lacks};
use super::trial::INSTALL;
use crate::suite_node::guides::check_nothing_is_left;

const CONFIGURATION: &str = "docs/guides/configuration-in-git.md";
const TARGET: &str = "kubectl get gittarget platform -n gitops-reverser";

pub(super) fn export(platform: &Platform) -> Result<()> {
    let admin = &platform.admin;
    let generations = "kubectl get gitproviders,gitbranches,gittargets,watchrules -n gitops-reverser -o jsonpath={..metadata.generation}";
    let before = admin.run(generations)?;
    let export = commands(CONFIGURATION, "init --export")?;
    admin.run(&format!("git pull -q\n{export}"))?;
    platform.wait_until_deployed()?;
    has(
        &admin.run(&format!("{TARGET} --show-labels"))?,
        &["kustomize.toolkit.fluxcd.io/name=flux-system"],
    )?;
    ensure!(admin.run(generations)? == before, "Flux has changed a spec");
    let file = platform
        .repository()?
        .file("main", "clusters/staging/gitops-reverser.yaml")?;
    has(&file, &["allowedGitTargets", "kind: GitTarget"])?;
    lacks(&file, &["suspend", "\nkind: Secret"])?;

    // A later change outlasts Flux's next run.
    has(
        &admin.follow(CONFIGURATION, "--cluster-scoped")?,
        &["It is deployed from Git"],
    )?;
    platform.wait_until_deployed()?;
    has(
        &admin.run(&format!("{TARGET} -o yaml"))?,
        &["clusterScoped: true", "suspend: false"],
    )?;

    platform
        .alice
        .run("kubectl set env deployment/worker -n shop LOG_LEVEL=from-git")?;
    platform.commit_by("alice", STAGING, "from-git")?;
    platform.pull_request(STAGING)?;
    admin.run(STATUS).map(drop)
}

pub(super) fn uninstall(platform: &Platform) -> Result<()> {
    let admin = &platform.admin;
    // An edit that is still in its commit window is not lost.
    platform
        .bob
        .run("kubectl set image deployment/cache -n data cache=example.com/cache:last")?;
    admin.follow(CONFIGURATION, "git rm")?;
    platform.wait_until_deployed()?;
    let (tip, page) = (platform.tip()?, commands(INSTALL, "helm uninstall")?);
    admin.run(&format!("cd; {page}"))?;
    admin.follow(INSTALL, "kubectl delete namespace")?;

    check_nothing_is_left(&platform.node.kubectl(&platform.node.admin()))?;
    lacks(&admin.run("kubectl get secrets -A")?, &["git-token"])?;
    ensure!(
        platform.tip()? == tip,
        "the uninstallation has committed to main"
    );
    platform.commit_by("bob", STAGING, "tag: \"last\"")?;

    // Flux goes on without the operator.
    platform.reconcile("kustomization/worker")?;
    admin.until(
        "kubectl get deployment/worker -n shop -o yaml",
        &["refused-by-the-host"],
    )?;
    Ok(())
}
