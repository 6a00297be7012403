//! A branch that becomes protected while an edit is pending, and a second cluster that writes the same repository.

use anyhow::{Result, ensure};
use testkit::pull_requests::MergeMethod;
use testkit::wait;

use super::platform::{Platform, REPOSITORY, STATUS};
use super::readme::README;
use super::shell::{commands, has, lacks};
use super::trial::PRIVATE_CA;

const PROTECTED_BRANCH: &str = "docs/guides/protected-branch.md";
const SECOND_CLUSTER: &str = "docs/guides/second-cluster.md";
pub(super) const STAGING: &str = "reverser/platform-staging";
const PRODUCTION: &str = "reverser/platform-production";

pub(super) fn protect_main(platform: &Platform) -> Result<()> {
    let Platform { admin, alice, .. } = platform;
    platform.gitea.reserve_branch(REPOSITORY, "main")?;
    let tip = platform.tip()?;
    alice.run("kubectl set env deployment/worker -n shop LOG_LEVEL=refused-by-the-host")?;
    let status = admin.until(STATUS, &["is not ready"])?;

    admin.follow(PROTECTED_BRANCH, "--pull-request")?;
    platform.commit_by("alice", STAGING, "refused-by-the-host")?;
    let request = platform.pull_request(STAGING)?;
    has(&request.title, &["staging"])?;
    has(&request.description, &["alice"])?;
    let printed = alice.follow(PROTECTED_BRANCH, "kubectl set image")?;
    platform.commit_by("alice", STAGING, "1.4")?;
    let own_status = commands(PROTECTED_BRANCH, "reverser status")?;
    alice.until(
        &own_status,
        &["deployment/web", "waits for review", &request.url],
    )?;
    alice.until(
        &own_status,
        &["deployment/worker", "waits for review", &request.url],
    )?;
    ensure!(platform.tip()? == tip, "main has moved");

    platform
        .host()?
        .merge(request.number, MergeMethod::Squash, false)?;
    alice.until(&own_status, &["deployment/web", "merged"])?;
    platform.wait_until_deployed()?;
    has(&platform.deployment("worker")?, &["refused-by-the-host"])?;
    has(&platform.deployment("web")?, &["example.com/web:1.4"])?;
    let repository = platform.repository()?;
    wait::until("the branch to be deleted", wait::GENEROUS, || {
        repository.branch(STAGING).is_none().then_some(())
    })?;
    has(&printed, &["Warning"])?;
    has(&status, &["--pull-request"])
}

/// The node plays the second cluster, after the uninstallation has left the first one's pull request open.
pub(super) fn second_cluster(platform: &Platform) -> Result<()> {
    let Platform { admin, alice, .. } = platform;
    let (first, repository) = (platform.pull_request(STAGING)?, platform.repository()?);
    let first_tip = repository.branch(STAGING);
    admin.run("git pull -q && kubectl apply -f clusters/production/sync.yaml")?;
    admin.until("kubectl get deployment/worker -n shop", &["/3 "])?;
    platform.wait_until_deployed()?;
    platform.install(README, "")?;

    let token = platform.new_token("production", "write")?;
    admin.run(&(token + &commands(SECOND_CLUSTER, "init --apply")? + PRIVATE_CA))?;
    alice.run("kubectl scale deployment/worker -n shop --replicas=5")?;
    let commit = platform.commit_by("alice", PRODUCTION, "count: 5")?;
    has(
        &commit,
        &[
            "<noreply+production@configbutler.ai>",
            "apps/worker/production/",
        ],
    )?;
    let second = platform.pull_request(PRODUCTION)?;
    has(&second.title, &["production"])?;
    lacks(
        &repository.git(&["diff", &format!("main...{PRODUCTION}")])?,
        &["staging"],
    )?;
    ensure!(
        platform.pull_request(STAGING)? == first && repository.branch(STAGING) == first_tip,
        "the first cluster's pull request has changed"
    );

    // A file that both clusters deploy is written only once they may change together.
    admin.run("kubectl label limitrange defaults -n shop tier=gold")?;
    let patch = platform.commit_with(PRODUCTION, "gold")?;
    has(&patch, &["clusters/production/"])?;
    lacks(&patch, &["infrastructure/limits.yaml"])?;
    admin.follow(SECOND_CLUSTER, "--shared")?;
    admin.run("kubectl label limitrange defaults -n shop team=payments")?;
    has(
        &platform.commit_with(PRODUCTION, "team: payments")?,
        &["infrastructure/limits.yaml"],
    )
}
