//! The cautious starts: a trial with a token that cannot push, and one team.

use anyhow::{Result, ensure};

use super::platform::{EXAMPLE_URL, HTTPS_URL, Platform, REPOSITORY, SSH_URL, STATUS};
use super::shell::{commands, has, lacks};

pub(super) const INSTALL: &str = "docs/start/install.md";
pub(super) const INIT: &str = "docs/start/init.md";
const TRIAL: &str = "docs/guides/trial.md";
const ONE_TEAM: &str = "docs/guides/one-team.md";
/// The option of the guide to credentials.
pub(super) const PRIVATE_CA: &str = " --ca-file ~/ca.crt";

/// Deploys the example from a private repository, which Flux reads with a read-only key.
pub(super) fn install(platform: &Platform) -> Result<()> {
    let key = platform.gitea.generate_key("flux")?;
    platform
        .gitea
        .add_deploy_key(REPOSITORY, key.public(), false)?;
    platform.admin.run(&format!(
        "cp -r examples/flux ~/platform && cd ~/platform
        sed -i 's|url: {EXAMPLE_URL}|url: {SSH_URL}\\n  secretRef:\\n    name: flux-system|' clusters/*/sync.yaml
        git init -qb main && git add . && git commit -qm 'Add the example'
        git remote add origin {SSH_URL} && git push -qu origin main
        kubectl create secret generic flux-system -n flux-system --from-file=identity={} --from-file ~/known_hosts
        kubectl apply -f clusters/staging/sync.yaml",
        key.private_path().display()
    ))?;
    platform.install(INSTALL, "")?;
    platform.admit_developers()
}

pub(super) fn start(platform: &Platform) -> Result<()> {
    let (admin, tip) = (&platform.admin, platform.tip()?);
    let token = platform.new_token("read-only", "read")?;
    let trial = token.clone() + &commands(TRIAL, "init --apply --trial")?;

    // Each failure names the flag that is missing, and leaves nothing to clean up.
    has(&admin.exits_with(1, &trial)?, &["--ca-file"])?;
    let without_trial = token + &commands(INIT, "init --apply")? + PRIVATE_CA;
    has(&admin.exits_with(1, &without_trial)?, &["--trial"])?;
    let objects = admin.run("kubectl get gitproviders,gittargets,secrets -n gitops-reverser")?;
    lacks(&objects, &[REPOSITORY])?;

    let printed = admin.run(&(trial + PRIVATE_CA))?;
    has(
        &printed,
        &[HTTPS_URL, "Nothing is written during the trial"],
    )?;
    platform.alice.follow(TRIAL, "kubectl set image")?;
    let status = commands(TRIAL, "reverser status")?;
    admin.until(&status, &["+", "newTag: \"1.1\""])?;
    has(
        &admin.exits_with(3, &status)?,
        &["is suspended", "deployment/worker", "alice"],
    )?;

    // What Flux reverts stays listed.
    platform.reconcile("kustomization/worker")?;
    admin.until(
        "kubectl get deployment/worker -n shop -o wide",
        &["example.com/worker:1.0"],
    )?;
    admin.until(&status, &["+", "example.com/worker:1.1"])?;
    ensure!(platform.tip()? == tip, "the trial has committed");
    Ok(())
}

pub(super) fn end(platform: &Platform) -> Result<()> {
    let (admin, tip) = (&platform.admin, platform.tip()?);
    has(
        &admin.exits_with(1, &commands(INIT, "init --apply")?)?,
        &["--replace-token"],
    )?;
    let token = platform.new_token("first", "write")?;
    admin.run(&(token + &commands(TRIAL, "--replace-token")?))?;
    admin.until(STATUS, &["GitTarget gitops-reverser/platform is in sync"])?;
    ensure!(platform.tip()? == tip, "a reverted edit is committed");
    Ok(())
}

pub(super) fn one_team(platform: &Platform) -> Result<()> {
    let Platform {
        admin, alice, bob, ..
    } = platform;
    admin.follow(INIT, "kubectl delete")?;
    let token = platform.new_token("one-team", "write")?;
    admin.run(&(token + &commands(ONE_TEAM, "--only-namespace shop")?))?;

    // The other team notices nothing, and its edit is not committed with the first team's.
    let scale = |count: u8| {
        bob.run(&format!(
            "kubectl scale deployment/cache -n data --replicas={count}"
        ))
    };
    let credential = "kubectl set env deployment/cache -n data DB_PASSWORD=hunter2";
    lacks(&bob.run(credential)?, &["Warning"])?;
    bob.run("kubectl set env deployment/cache -n data DB_PASSWORD-")?;
    scale(2)?;
    alice.run("kubectl set env deployment/worker -n shop LOG_LEVEL=first-team")?;
    platform.commit_by("alice", "main", "first-team")?;
    let cache = platform
        .repository()?
        .file("main", "apps/cache/staging/values.yaml")?;
    has(&cache, &["replicaCount: 1"])?;
    lacks(
        &bob.run("kubectl get events -n data -o wide")?,
        &["gitops-reverser"],
    )?;
    admin.run(STATUS)?;

    // The preview shows the edit that is still live.
    has(
        &admin.follow(ONE_TEAM, "--only-namespace data")?,
        &["1 differ", "data/cache"],
    )?;
    scale(3)?;
    platform.commit_by("bob", "main", "replicaCount: 3")?;

    admin.follow(ONE_TEAM, "--all-namespaces")?;
    admin.run("kubectl patch configmap cluster-settings -n flux-system -p '{\"data\":{\"TEAMS\":\"every-team\"}}'")?;
    platform.commit_with("main", "every-team").map(drop)
}
