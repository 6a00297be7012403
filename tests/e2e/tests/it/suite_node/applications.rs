//! `init --apply`, a hold and `status`, with two replicas and the RBAC and grants of a default installation.

use anyhow::{Result, ensure};
use e2e::env::{GIT_PASSWORD, GIT_USER};
use testkit::wait;

use super::site::{CA_BUNDLE, RELEASE, Site};
use super::{guides, on_a_node, step};
use crate::applications::recorded;

const REPOSITORY: &str = "acme/company";

/// Starts a run as Flux would, for the edited application and for another.
fn check_hold(site: &Site) -> Result<()> {
    let start = |name: &str| {
        site.kubectl(&format!(
            r#"patch kustomization {name} -n flux-system --subresource=status --type=merge -p {{"status":{{"conditions":[{{"type":"Reconciling","reason":"Progressing"}}]}}}}"#
        ))
    };
    let denial = format!("{:?}", start("app-1"));
    ensure!(
        denial.contains("GitOps Reverser holds this run"),
        "{denial}"
    );
    start("app-2").map(drop)
}

#[test]
#[ignore = "suite node"]
fn one_command_covers_every_application() -> Result<()> {
    on_a_node(&[], |site| {
        let (repository, url) = (
            site.git.create_repository(REPOSITORY)?,
            format!("https://git.example.com/{REPOSITORY}.git"),
        );
        repository.seed(&[("README.md", "# Company\n")])?;
        step("install", || {
            guides::install(site)?;
            site.kubectl(&format!(
                "scale deployment/{RELEASE} -n {RELEASE} --replicas=2"
            ))?;
            site.kubectl(&format!(
                "rollout status deployment/{RELEASE} -n {RELEASE} --timeout=5m"
            ))?;
            site.kubectl(&format!("wait kubeprovider/local -n {RELEASE} --for=condition=AdmissionReviewsReceived --timeout=5m"))?;
            site.terminal.run(&format!("git config --global user.name Colleague; git config --global user.email colleague@example.com; git clone --quiet {url} repository"))?;
            recorded::deploy(&site.terminal, &url, 30)?;
            site.kubectl(r#"patch crd kustomizations.kustomize.toolkit.fluxcd.io --type=json -p [{"op":"add","path":"/spec/versions/0/subresources","value":{"status":{}}}]"#)
        })?;

        let program = e2e::operator::program()?;
        let run = |arguments: &str| {
            site.terminal.run(&format!(
                "cd repository; GIT_SSL_CAINFO={CA_BUNDLE} GIT_USERNAME={GIT_USER} GIT_TOKEN={GIT_PASSWORD} '{}' {arguments}",
                program.display()
            ))
        };
        step("init", || run("init --apply --yes"))?;

        site.kubectl(r#"patch configmap app-1 -n shop -p {"data":{"color":"red"}}"#)?;
        step("hold", || check_hold(site))?;
        wait::until_ok("the commit", wait::GENEROUS, || {
            let log = repository.git(&[
                "log",
                "--format=%an",
                "-S",
                "color: red",
                "main",
                "--",
                "apps/app-1/production",
            ])?;
            ensure!(!log.is_empty() && !log.contains("GitOps Reverser"), "{log}");
            Ok(())
        })?;
        wait::until_ok("the request to fetch", wait::GENEROUS, || {
            let source = site.kubectl("get gitrepository flux-system -n flux-system -o yaml")?;
            ensure!(
                source.contains("reconcile.fluxcd.io/requestedAt"),
                "{source}"
            );
            Ok(())
        })?;
        // The root deploys only appliers, whose edits need a flag.
        let status = run("status --all")?;
        ensure!(status.matches("  covered\n").count() == 30, "{status}");
        ensure!(status.contains("init --apply --appliers"), "{status}");
        Ok(())
    })
}
