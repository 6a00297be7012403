//! Argo CD's application controller and repo server, with their Redis.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{command, identity, wait_healthy};
use crate::redis::{self, Redis};
use crate::tools::{machine, module_folder};
use crate::{ControlPlane, Kubeconfig, Kubectl, Process, Tool, Tools, Workbench, network, ports};

/// The tools on the repo server's `PATH`. It runs `argocd` to hand credentials to Git.
const TOOLS: [Tool; 3] = [Tool::ArgoCd, Tool::Kustomize, Tool::Helm3];

/// Argo CD without its API server. It runs until this value is dropped.
#[derive(Debug)]
pub struct ArgoCd {
    processes: Vec<Process>,
    redis: Redis,
    repo_server: u16,
    tools: Tools,
    kubeconfig: Kubeconfig,
    workbench: Workbench,
}

impl ArgoCd {
    /// The namespace of Argo CD's settings. Applications may be in this or any other namespace.
    pub const NAMESPACE: &str = "argocd";

    /// Gets what Argo CD and a test's cluster need while the network can be reached, then calls [`network::isolate`].
    pub fn prepare_and_isolate() -> Result<()> {
        use Tool::{Etcd, Helm, KubeApiserver, KubeControllerManager, Kubectl, Sops};

        Tools::ensure(&[
            Etcd,
            KubeApiserver,
            KubeControllerManager,
            Kubectl,
            Helm,
            Sops,
        ])?;
        Tools::ensure(&TOOLS)?;
        if machine::find("valkey-server").is_none() {
            machine::install("redis-server", "redis-server")?;
        }
        crd("application")?;
        network::isolate()
    }

    /// Installs the CRDs and a project `default` that allows everything, and starts the components.
    pub fn start(control_plane: &ControlPlane) -> Result<Self> {
        ensure!(
            network::is_isolated(),
            "Argo CD serves metrics on every interface: call ArgoCd::prepare_and_isolate first"
        );
        let admin = control_plane.as_admin()?;
        admin.install_crds(&[crd("application")?, crd("appproject")?])?;
        admin.apply_all(&settings())?;
        let mut argocd = Self {
            processes: Vec::new(),
            redis: Redis::start()?,
            repo_server: ports::free()?,
            tools: Tools::ensure(&TOOLS)?,
            kubeconfig: identity(control_plane)?,
            workbench: Workbench::new("argocd")?,
        };
        let redis = format!("--redis={}", argocd.redis.address());

        let metrics = ports::free()?;
        let mut command = argocd.component("argocd-repo-server")?;
        command
            .env("ARGOCD_GPG_ENABLED", "false")
            .env("ARGOCD_ASK_PASS_SOCK", argocd.workbench.path("ask.sock"))
            .args(["--address=127.0.0.1", "--metrics-address=127.0.0.1"])
            .arg(format!("--port={}", argocd.repo_server))
            .arg(format!("--metrics-port={metrics}"))
            .args([&redis, "--disable-tls"]);
        let repo_server = argocd.workbench.start("repo-server", &mut command)?;
        wait_healthy(&repo_server, metrics)?;

        let metrics = ports::free()?;
        let mut command = argocd.component("argocd-application-controller")?;
        command
            // The kubeconfig then serves the destination https://kubernetes.default.svc.
            .env("ARGOCD_FAKE_IN_CLUSTER", "true")
            .args(argocd.controller_flags("repo-server"))
            .arg(format!("--metrics-port={metrics}"))
            .args([&redis, "--app-resync=3600", "--application-namespaces=*"]);
        let controller = argocd.workbench.start("controller", &mut command)?;
        wait_healthy(&controller, metrics)?;
        argocd.processes = vec![controller, repo_server];
        Ok(argocd)
    }

    /// Installs the ApplicationSet CRD and starts its controller.
    pub fn start_application_sets(&self, admin: &Kubectl) -> Result<Process> {
        admin.install_crds(&[crd("applicationset")?])?;
        let mut command = self.component("argocd-applicationset-controller")?;
        command
            .args(self.controller_flags("argocd-repo-server"))
            .args(["--metrics-addr=0", "--probe-addr=0"])
            .arg(format!("--webhook-addr=127.0.0.1:{}", ports::free()?));
        self.workbench.start("application-sets", &mut command)
    }

    /// Returns the directory with the logs.
    pub fn logs(&self) -> &Path {
        self.workbench.folder()
    }

    /// Returns the command for a component, which the one binary selects by the name that it is started under.
    fn component(&self, name: &str) -> Result<Command> {
        let links = self.workbench.path("bin");
        fs::create_dir_all(&links)?;
        let program = links.join(name);
        symlink(self.tools.path(Tool::ArgoCd)?, &program)?;
        let mut command = command(&program, &self.workbench, &self.kubeconfig);
        command
            .env("PATH", self.tools.search_path()?)
            .env("REDIS_PASSWORD", redis::PASSWORD);
        Ok(command)
    }

    fn controller_flags(&self, repo_server_flag: &str) -> [String; 3] {
        [
            format!("--namespace={}", Self::NAMESPACE),
            format!("--{repo_server_flag}=127.0.0.1:{}", self.repo_server),
            "--repo-server-plaintext".to_owned(),
        ]
    }
}

fn crd(name: &str) -> Result<PathBuf> {
    Ok(module_folder(Tool::ArgoCd)?.join(format!("manifests/crds/{name}-crd.yaml")))
}

fn settings() -> [Value; 4] {
    let metadata = |name: &str| {
        let labels = json!({"app.kubernetes.io/part-of": "argocd"});
        json!({"name": name, "namespace": ArgoCd::NAMESPACE, "labels": labels})
    };
    [
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": ArgoCd::NAMESPACE}}),
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata("argocd-cm")}),
        json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": metadata("argocd-secret"),
            "stringData": {"server.secretkey": "unused"},
        }),
        json!({
            "apiVersion": "argoproj.io/v1alpha1", "kind": "AppProject", "metadata": metadata("default"),
            "spec": {
                "sourceRepos": ["*"],
                "sourceNamespaces": ["*"],
                "destinations": [{"server": "*", "namespace": "*"}],
                "clusterResourceWhitelist": [{"group": "*", "kind": "*"}],
            },
        }),
    ]
}
