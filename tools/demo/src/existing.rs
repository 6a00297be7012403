//! Runs the demo in an existing cluster: refuses one with an installation, and cleans up afterwards.

use std::os::unix::process::CommandExt;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use e2e::cluster::Cluster;
use e2e::env::{OPERATOR_NAMESPACE, TEAM};
use e2e::installation;
use serde_json::{Value, json};
use testkit::{Kubeconfig, Kubectl, Tool, Tools, Workbench};

const NAMESPACES: [&str; 2] = [OPERATOR_NAMESPACE, TEAM];
const API_SERVICE: &str = "v1alpha1.views.configbutler.ai";
/// The label of every chart object.
const LABEL: &str = "app.kubernetes.io/name=gitops-reverser";
/// kubectl arguments for the chart's objects outside its namespace.
const OUTSIDE: [&[&str]; 2] = [
    &["clusterroles,clusterrolebindings"],
    &["rolebindings", "--namespace", "kube-system"],
];

/// Attempts to delete the CRDs, each with a timeout of ten seconds.
const DELETE_REQUESTS: usize = 12;

/// A cluster that the demo did not start.
pub(super) struct Existing {
    kubeconfig: Kubeconfig,
    tools: Tools,
    workbench: Workbench,
    missing_crds: Vec<String>,
}

impl Existing {
    /// Connects to the cluster, or returns a one-line error if the demo cannot run there.
    pub(super) fn connect(kubeconfig: &Path, tools: Tools) -> Result<Self> {
        let mut existing = Self {
            kubeconfig: Kubeconfig::existing(kubeconfig),
            tools,
            workbench: Workbench::new("existing")?,
            missing_crds: Vec::new(),
        };
        let admin = existing.admin()?;
        existing.missing_crds = installation::missing_crds(&admin)
            .with_context(|| format!("cannot use the cluster of {}", kubeconfig.display()))?;
        for namespace in NAMESPACES {
            let found = admin.run(&["get", "namespace", namespace, "--ignore-not-found"])?;
            ensure!(
                found.is_empty(),
                "the namespace {namespace} exists in that cluster already, and the demo makes its own"
            );
        }
        existing.refuse_another_installation(&admin)?;
        Ok(existing)
    }

    /// Two operators would fight for the same objects.
    fn refuse_another_installation(&self, admin: &Kubectl) -> Result<()> {
        let mut found = admin.run(&["get", "apiservice", API_SERVICE, "--ignore-not-found"])?;
        for place in OUTSIDE {
            let mut arguments = vec!["get"];
            arguments.extend(place);
            arguments.extend(["-l", LABEL, "-o", "name"]);
            found.push_str(&admin.run(&arguments)?);
        }
        let present = installation::kinds()?
            .into_iter()
            .filter(|kind| !self.missing_crds.contains(kind));
        for kind in present {
            found.push_str(&admin.run(&["get", &kind, "-A", "-o", "name"])?);
        }
        if let Some(first) = found.lines().next() {
            bail!("GitOps Reverser is used in that cluster already, there is {first}");
        }
        Ok(())
    }

    /// Deletes the GitBranches, and removes their finalizers if the operator does not.
    pub(super) fn release_branches(&self, operator_runs: bool) -> Result<()> {
        let admin = self.admin()?;
        let branches = "gitbranches.configbutler.ai";
        if installation::missing_crds(&admin)?
            .iter()
            .any(|kind| kind == branches)
        {
            return Ok(());
        }
        let here = ["--namespace", TEAM, "-o", "name"];
        let names = admin.run(&[&["get", branches][..], &here].concat())?;
        for name in names.lines() {
            let delete = ["delete", name, "--namespace", TEAM];
            let wait = if operator_runs {
                "--timeout=30s"
            } else {
                "--wait=false"
            };
            let deleted = run_uninterruptible(&admin, &[&delete[..], &[wait]].concat());
            if deleted.is_err() || !operator_runs {
                let free = r#"{"metadata":{"finalizers":null}}"#;
                let patch = ["--type=merge", "--patch", free];
                run_uninterruptible(
                    &admin,
                    &[&["patch", name, "--namespace", TEAM][..], &patch].concat(),
                )?;
            }
        }
        Ok(())
    }

    /// Removes everything that the demo made; the operator has to be gone by now.
    pub(super) fn clean_up(&self) -> Result<()> {
        let admin = self.admin()?;
        for place in OUTSIDE {
            let mut arguments = vec!["delete"];
            arguments.extend(place);
            arguments.extend(["-l", LABEL, "--ignore-not-found"]);
            run_uninterruptible(&admin, &arguments)?;
        }
        self.delete_crds(&admin)?;
        let mut arguments = vec![
            "delete",
            "namespace",
            "--ignore-not-found",
            "--timeout=120s",
        ];
        arguments.extend(NAMESPACES);
        run_uninterruptible(&admin, &arguments)
    }

    /// Deletes the CRDs that the demo created.
    ///
    /// If a CRD's storage is still initializing (`InstanceDeletionFailed`), the API server retries with a backoff that
    /// grows to minutes. Each new delete request triggers an immediate retry.
    fn delete_crds(&self, admin: &Kubectl) -> Result<()> {
        if self.missing_crds.is_empty() {
            return Ok(());
        }
        let mut arguments = vec!["delete", "crd", "--ignore-not-found", "--timeout=10s"];
        arguments.extend(self.missing_crds.iter().map(String::as_str));
        let mut deleted = run_uninterruptible(admin, &arguments);
        for _ in 1..DELETE_REQUESTS {
            if deleted.is_ok() {
                break;
            }
            deleted = run_uninterruptible(admin, &arguments);
        }
        deleted
    }

    fn admin(&self) -> Result<Kubectl> {
        self.kubectl_of(&self.kubeconfig)
    }

    /// Writes a copy of the administrator's kubeconfig, with `change` applied to its `user` entry.
    fn write(&self, name: &str, change: impl FnOnce(&mut Value)) -> Result<Kubeconfig> {
        let view = ["config", "view", "--raw", "--minify", "--flatten"];
        let mut config = self.admin()?.json(&view)?;
        let user = config
            .pointer_mut("/users/0/user")
            .context("the kubeconfig has no user")?;
        change(user);
        let path = self
            .workbench
            .write(&format!("{name}.kubeconfig"), config.to_string())?;
        Ok(Kubeconfig::existing(path))
    }
}

impl Cluster for Existing {
    fn administrator(&self) -> &Kubeconfig {
        &self.kubeconfig
    }

    fn kubectl_of(&self, kubeconfig: &Kubeconfig) -> Result<Kubectl> {
        // The real home directory, because a credential plugin may keep its login there.
        let home = std::env::home_dir().context("there is no home directory")?;
        Ok(Kubectl::new(
            self.tools.path(Tool::Kubectl)?,
            kubeconfig,
            home,
        ))
    }

    fn service_account_user(&self, namespace: &str, service_account: &str) -> Result<Kubeconfig> {
        let token = self.admin()?.run(&[
            "create",
            "token",
            service_account,
            "--namespace",
            namespace,
            "--duration=24h",
        ])?;
        self.write(service_account, |user| {
            *user = json!({"token": token.trim()});
        })
    }

    fn unprivileged_user(&self, name: &str) -> Result<Kubeconfig> {
        self.write(name, |user| user["as"] = json!(name))
    }
}

/// Runs kubectl in its own process group, so that a second Ctrl-C does not interrupt it.
fn run_uninterruptible(kubectl: &Kubectl, arguments: &[&str]) -> Result<()> {
    let mut command = kubectl.command();
    let output = command.args(arguments).process_group(0).output();
    let output = output.context("cannot run kubectl")?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "kubectl {} failed: {stderr}",
        arguments.join(" ")
    );
    Ok(())
}
