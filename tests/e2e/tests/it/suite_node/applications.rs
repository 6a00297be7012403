//! `init --apply`, a protected edit and `status`, with two replicas and the RBAC and grants of a default installation.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use anyhow::{Result, ensure};
use e2e::env::{GIT_PASSWORD, GIT_USER};
use testkit::wait;

use super::site::{CA_BUNDLE, RELEASE, Site};
use super::{guides, on_a_node, pods, step};
use crate::applications::recorded;

const REPOSITORY: &str = "acme/company";

/// Writes the color of Git as Flux would, and returns what is stored.
fn apply(site: &Site, name: &str) -> Result<String> {
    site.kubectl(&format!(
        r#"patch configmap {name} -n shop -p {{"data":{{"color":"blue"}}}} --field-manager=kustomize-controller --as=system:serviceaccount:flux-system:kustomize-controller -o jsonpath={{.data.color}}"#
    ))
}

/// An applier writes without a pause while the leader's Pod is replaced.
fn check_handover(site: &Site) -> Result<()> {
    let leader = pods::settled_leader(site)?;
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        let handover = scope.spawn(|| {
            let _done = wait::SetOnDrop(&is_done);
            site.kubectl(&format!("delete pod {leader} -n {RELEASE}"))?;
            pods::settled_leader(site)
        });
        while !is_done.load(Ordering::Relaxed) {
            ensure!(apply(site, "app-1")? == "red", "the edit is reverted");
        }
        handover.join().unwrap().map(drop)
    })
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
            site.kubectl("create clusterrolebinding flux --clusterrole=edit --serviceaccount=flux-system:kustomize-controller")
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
        ensure!(apply(site, "app-1")? == "red", "the edit is reverted");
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
        step("handover", || check_handover(site))?;

        // The root counts as covered, although it deploys only appliers, whose edits need a flag.
        wait::until_ok("the new leader's status", wait::GENEROUS, || {
            let status = run("status --all")?;
            ensure!(status.matches("  covered\n").count() == 31, "{status}");
            ensure!(status.contains("init --apply --appliers"), "{status}");
            Ok(())
        })
    })
}
