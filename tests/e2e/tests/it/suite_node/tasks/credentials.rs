//! A token that is revoked, an existing Secret, and a deploy key.

use anyhow::{Context, Result, ensure};

use super::alerts;
use super::platform::{Platform, REPOSITORY, SSH_URL, STATUS};
use super::shell::{commands, has};
use super::trial::INIT;

const CREDENTIALS: &str = "docs/guides/credentials.md";

fn edit(platform: &Platform, value: &str) -> Result<String> {
    platform.alice.run(&format!(
        "kubectl set env deployment/worker -n shop LOG_LEVEL={value}"
    ))
}

pub(super) fn replace_token(platform: &Platform) -> Result<()> {
    let (admin, _prometheus) = (&platform.admin, alerts::start_prometheus(platform)?);
    platform.gitea.delete_token(&platform.bot, "first")?;
    edit(platform, "without-a-token")?;
    let status = admin.until(STATUS, &["is not ready", "401"])?;
    let alert = alerts::wait_for(platform, "GitOpsReverserTarget", "pending");

    let token = platform.new_token("second", "write")?;
    admin.run(&(token + &commands(CREDENTIALS, "--replace-token")?))?;
    platform.commit_by("alice", "main", "without-a-token")?;
    platform.wait_until_deployed()?;
    has(&platform.deployment("worker")?, &["without-a-token"])?;
    alert?;
    has(&status, &["--replace-token"])
}

pub(super) fn existing_secret(platform: &Platform) -> Result<()> {
    let token = platform.new_token("existing", "write")?;
    platform
        .admin
        .run(&(token + &commands(CREDENTIALS, "--secret git-login")?))?;
    platform.gitea.delete_token(&platform.bot, "first")?;
    edit(platform, "with-a-secret")?;
    platform.commit_by("alice", "main", "with-a-secret")?;
    platform.wait_until_deployed()
}

pub(super) fn deploy_key(platform: &Platform) -> Result<()> {
    let admin = &platform.admin;
    admin.follow(INIT, "kubectl delete")?;
    admin.run(&format!("git remote set-url origin {SSH_URL}"))?;

    // The command asks whether the host's keys match, and then waits for the new key to be accepted.
    let init = commands(CREDENTIALS, "--ssh")?;
    admin.run(&format!(
        "(set +e; echo y | script -qec '{init}' /dev/null; echo \"exit code $?\") > ~/init.log 2>&1 &"
    ))?;
    let printed = admin.until("cat ~/init.log", &["ssh-ed25519 ", " gitops-reverser"])?;
    let key = printed
        .lines()
        .map(str::trim)
        .find(|line| line.starts_with("ssh-ed25519 AAAA"));
    platform
        .gitea
        .add_deploy_key(REPOSITORY, key.context("no public key")?, true)?;
    has(
        &admin.until("cat ~/init.log", &["exit code"])?,
        &["exit code 0"],
    )?;

    let pushes = platform.gitea.pushes(REPOSITORY);
    edit(platform, "over-ssh")?;
    platform.commit_by("alice", "main", "over-ssh")?;
    ensure!(
        platform.gitea.pushes(REPOSITORY) == pushes,
        "it was pushed over HTTPS"
    );
    platform.alice.until(
        &format!("{STATUS} -n shop"),
        &[
            "deployment/worker",
            &format!("deployed from {:.7}", platform.tip()?),
        ],
    )?;
    Ok(())
}
