//! The commands of the manual, taken from its pages.

use anyhow::{Result, ensure};
use e2e::mirror::Mirror;
use serde_json::json;
use testkit::{Kubectl, wait};

use super::folder::Folder;
use super::load::Load;
use super::pods;
use super::site::{NEXT_TAG, RELEASE, Site, TRUST_VALUES};
use crate::manual::{AUDIT, INSTALL, MIRROR, example};
use crate::tutorial;

const README: &str = include_str!("../../../../../README.md");
const CLAIMS: &str = include_str!("../../../../../docs/guides/applier-claims.md");
const UPGRADING: &str = include_str!("../../../../../docs/operations/upgrading.md");

pub(super) const ADMISSION_KINDS: &str = "mutatingwebhookconfigurations,validatingwebhookconfigurations,validatingadmissionpolicies,validatingadmissionpolicybindings";
const ADMIN: &str = "kubernetes-super-admin";

/// Returns the `helm install` command of a page, on one line.
pub(super) fn helm_install(page: &str) -> String {
    let block = example(page, "helm install").replace("\\\n", "");
    let command = block.lines().find(|line| line.starts_with("helm install"));
    command.unwrap().split(" #").next().unwrap().to_owned()
}

pub(super) fn install(site: &Site) -> Result<()> {
    let version = site.terminal.run("helm version --short")?;
    ensure!(version.starts_with("v4."), "{version}");
    site.terminal
        .run(&format!("{} --values {TRUST_VALUES}", helm_install(README)))?;
    site.create_redis_secret()
}

pub(super) fn mirror_guide(site: &Site) -> Result<()> {
    let repository = site.git.create_repository("acme/shop")?;
    tutorial::mirror(&site.terminal, ADMIN, tutorial::URL, &repository)
}

pub(super) fn set_up_audit(site: &Site) -> Result<()> {
    site.terminal
        .run(example(AUDIT, "attribution.enabled=true"))?;
    site.terminal.run(example(AUDIT, "mkdir audit"))?;
    let mode = site.terminal.run("stat -c %a audit/tls.key")?;
    ensure!(mode.trim() == "600", "the private key has mode {mode}");
    pods::settled_leader(site)?;
    let flags = example(AUDIT, "--audit-policy-file");
    let flags = flags.replace(
        "/etc/kubernetes",
        site.terminal.home.folder().to_str().unwrap(),
    );
    site.node
        .restart_api_server(&flags.split_whitespace().collect::<Vec<_>>())
}

/// Mirrors `team-a`, which the rest of the suite uses.
pub(super) fn mirror_team(site: &Site) -> Result<()> {
    let repository = site.git.create_repository(Folder::REPOSITORY)?;
    repository.seed(&[("README.md", "# Platform\n")])?;
    site.terminal
        .run(&example(MIRROR, "allowedGitTargets").replace("shop", "team-a"))?;
    let mirror = Mirror {
        idle_timeout: "5s".to_owned(),
        ..Mirror::at("https://git.example.com/acme/platform.git")
    };
    site.admin.apply_all(&mirror.objects())?;
    site.kubectl("wait gittarget/demo -n team-a --for=condition=Ready --timeout=2m")?;
    site.kubectl("describe gittarget demo -n team-a")?;
    site.kubectl("get branchstatuses -n team-a -o wide")?;
    site.kubectl("get refusal -n team-a")?;
    site.kubectl("get placementpreviews -n team-a").map(drop)
}

pub(super) fn upgrade(site: &Site) -> Result<()> {
    let commands = example(UPGRADING, "image.tag=TAG").replace("TAG", NEXT_TAG);
    site.terminal.run(&commands).map(drop)
}

/// Runs `helm uninstall` alone, frees a namespace that is deleted meanwhile, and installs again on the same volume.
pub(super) fn reinstall(site: &Site, load: &mut Load) -> Result<()> {
    let values = json!({"persistence": {"enabled": true}});
    site.configure(&values)?;
    let claim = || anyhow::Ok(site.get(&format!("pvc/{RELEASE}"))?["metadata"]["uid"].take());
    let first_claim = claim()?;
    site.kubectl("create namespace stuck")?;
    site.admin.apply_all(&[json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": "GitBranch",
        "metadata": {"name": "main", "namespace": "stuck", "finalizers": ["configbutler.ai/git-branch"]},
        "spec": {"gitProviderRef": {"name": "none"}, "branch": "main"},
    })])?;

    site.terminal
        .run(&format!("helm uninstall {RELEASE} --namespace {RELEASE}"))?;
    site.kubectl(&format!(
        "wait pods --all -n {RELEASE} --for=delete --timeout=6m"
    ))?;
    site.kubectl("delete namespace stuck --wait=false")?;
    wait::until_ok(
        "the namespace to name our finalizer",
        wait::GENEROUS,
        || {
            let described = site.kubectl("describe namespace stuck")?;
            ensure!(
                described.contains("configbutler.ai/git-branch"),
                "{described}"
            );
            Ok(())
        },
    )?;
    site.terminal
        .run(&example(INSTALL, "finalizers").replace("team-a", "stuck"))?;

    let options = site.values_options(&values)?;
    site.terminal
        .run(&format!("{} --skip-crds {options}", helm_install(INSTALL)))?;
    ensure!(claim()? == first_claim, "the claim was replaced");
    load.sync(true)?;
    site.kubectl("wait namespace/stuck --for=delete --timeout=2m")
        .map(drop)
}

/// Uninstalls right after an edit, which must still reach Git, and checks that nothing else is left or removed.
pub(super) fn uninstall(site: &Site, load: &mut Load) -> Result<()> {
    let folder = Folder::of(site)?;
    let documents = folder.names()?;
    let last_edit = load.edit_marker()?;
    site.terminal.run(example(CLAIMS, "--all-namespaces"))?;
    site.terminal.run(example(INSTALL, "helm uninstall"))?;
    site.terminal
        .run(example(INSTALL, "kubectl delete namespace"))?;
    ensure!(folder.has_marker(&last_edit), "the last edit is not in Git");
    site.kubectl("delete namespace team-a --timeout=2m")?;
    ensure!(
        folder.names()? == documents,
        "documents were added or removed"
    );
    check_nothing_is_left(&site.admin)
}

pub(super) fn check_nothing_is_left(admin: &Kubectl) -> Result<()> {
    let kinds = "apiservices,crds,clusterroles,clusterrolebindings,roles,rolebindings";
    let kinds = format!("{kinds},{ADMISSION_KINDS}");
    let names = admin.run(&["get", &kinds, "--all-namespaces", "-o", "name"])?;
    let is_ours = |name: &&str| name.contains(RELEASE) || name.contains("configbutler.ai");
    let left: Vec<&str> = names.lines().filter(is_ours).collect();
    ensure!(left.is_empty(), "{left:?} are left");
    Ok(())
}
