//! Secrets with SOPS, turned on after `init`.

use anyhow::{Context, Result};
use testkit::{Tool, Tools};

use super::platform::{Platform, STATUS};
use super::shell::{commands, has, lacks};

const ENCRYPTION: &str = "docs/guides/encryption.md";
/// The values of the Secret, each with its base64 form.
pub(super) const FIRST: [&str; 2] = ["first-value", "Zmlyc3QtdmFsdWU"];
pub(super) const SECOND: [&str; 2] = ["second-value", "c2Vjb25kLXZhbHVl"];

pub(super) fn encrypt(platform: &Platform) -> Result<()> {
    let Platform { admin, alice, .. } = platform;
    admin.follow(ENCRYPTION, "age-keygen -o")?;
    admin.follow(ENCRYPTION, "--age-recipient")?;

    // As long as Flux cannot decrypt, a new Secret stays out of Git, and stops no release.
    alice.follow(ENCRYPTION, "create secret generic login")?;
    alice.until(
        &format!("{STATUS} -n shop"),
        &["secret/login", "not committed"],
    )?;
    has(
        &admin.exits_with(3, STATUS)?,
        &["Not written: Secret shop/login"],
    )?;
    platform.wait_until_deployed()?;

    // The guide's lines go into every Kustomization of the cluster.
    let lines = commands(ENCRYPTION, "decryption:")?;
    let lines = lines
        .split_once("spec:\n")
        .context("no spec")?
        .1
        .replace('\n', "\\n");
    platform.push(&format!(
        "sed -i 's/^  prune: true$/&\\n{lines}/' clusters/staging/apps.yaml"
    ))?;
    platform.commit_with("main", "password: ENC[")?;
    platform.wait_until_deployed()?;
    let decrypt = decrypt_command()?;
    admin.until(&decrypt, &["password:", FIRST[1]])?;

    alice.run(&format!(
        "kubectl patch secret login -n shop -p '{{\"stringData\":{{\"password\":\"{}\"}}}}'",
        SECOND[0]
    ))?;
    admin.until(&decrypt, &["password:", SECOND[1]])?;
    has(&admin.run("git log -1 --format=%an")?, &["alice"])?;
    platform.wait_until_deployed()?;
    let secret = alice.run("kubectl get secret login -n shop -o yaml")?;
    has(
        &secret,
        &[SECOND[1], "kustomize.toolkit.fluxcd.io/name: worker"],
    )?;

    let history = platform.history()?;
    lacks(&history, &[FIRST, SECOND].concat())?;
    lacks(
        &history,
        &[
            "platform.agekey",
            "platform-git-token",
            "known_hosts",
            "sh.helm.release",
        ],
    )?;
    admin.until(STATUS, &["is in sync"]).map(drop)
}

/// The node has no network, so sops reaches no key service.
fn decrypt_command() -> Result<String> {
    let tools = Tools::ensure(&[Tool::Sops])?;
    let sops = tools.path(Tool::Sops)?.display();
    let guide = commands(ENCRYPTION, "sops decrypt")?;
    Ok(format!("sops() {{ '{sops}' \"$@\"; }}\n{guide}"))
}
