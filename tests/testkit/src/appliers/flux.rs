//! Flux's source-controller, kustomize-controller and helm-controller.

use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::Result;

use super::{command, identity, wait_healthy};
use crate::node::{self, Node};
use crate::tools::module_folder;
use crate::{ControlPlane, Forwarder, Kubeconfig, Kubectl, Process, Tool, Tools, Workbench, ports};

const CONTROLLERS: [Tool; 3] = [
    Tool::SourceController,
    Tool::KustomizeController,
    Tool::HelmController,
];

/// The controllers, which watch every namespace until this value is dropped.
#[derive(Debug)]
pub struct Flux {
    /// The way to the artifacts for everybody but Flux itself.
    pub artifact_route: Forwarder,
    _controllers: Vec<Process>,
    workbench: Workbench,
}

impl Flux {
    /// The namespace that the controllers regard as their own.
    pub const NAMESPACE: &str = "flux-system";

    /// Builds the controllers and fetches their CRDs, which a node without a network cannot do.
    pub fn prepare() -> Result<()> {
        Tools::ensure(&CONTROLLERS)?;
        CONTROLLERS
            .into_iter()
            .try_for_each(|tool| module_folder(tool).map(drop))
    }

    /// Installs the CRDs and starts the controllers.
    pub fn start(control_plane: &ControlPlane) -> Result<Self> {
        let (admin, kubeconfig) = (control_plane.as_admin()?, identity(control_plane)?);
        Self::launch(&admin, Ipv4Addr::LOCALHOST, &[], |_| Ok(kubeconfig.clone()))
    }

    /// Does the same inside a node, with the user names of Flux's ServiceAccounts and with these CA roots.
    pub fn start_in(node: &Node, ca_roots: &Path) -> Result<Self> {
        let admin = node.kubectl(&node.admin());
        let variables = [("SSL_CERT_FILE", ca_roots)];
        Self::launch(&admin, node::ADDRESS, &variables, |tool| {
            let user = format!("system:serviceaccount:{}:{tool}", Self::NAMESPACE);
            let role = ["--clusterrole", "cluster-admin", "--user", &user];
            admin.run(&[&["create", "clusterrolebinding", tool.name()], &role[..]].concat())?;
            node.user(&user)
        })
    }

    /// `host` is where others download the artifacts.
    fn launch(
        admin: &Kubectl,
        host: Ipv4Addr,
        variables: &[(&str, &Path)],
        identity_of: impl Fn(Tool) -> Result<Kubeconfig>,
    ) -> Result<Self> {
        let tools = Tools::ensure(&CONTROLLERS)?;
        admin.run(&["create", "namespace", Self::NAMESPACE])?;
        let crds = CONTROLLERS.map(|tool| Ok(module_folder(tool)?.join("config/crd/bases")));
        admin.install_crds(&crds.into_iter().collect::<Result<Vec<_>>>()?)?;

        let workbench = Workbench::new("flux")?;
        let (advertised, storage) = (ports::free()?, ports::free()?);
        let address = format!("127.0.0.1:{storage}");
        let artifact_route = Forwarder::at((host, advertised), &address)?;
        let mut controllers = Vec::new();
        for tool in CONTROLLERS {
            let health = ports::free()?;
            let mut command = command(tools.path(tool)?, &workbench, &identity_of(tool)?);
            command
                .envs(variables.iter().copied())
                .env("RUNTIME_NAMESPACE", Self::NAMESPACE)
                .env("SOURCE_CONTROLLER_LOCALHOST", &address)
                .arg(format!("--health-addr=127.0.0.1:{health}"))
                // A paused apply keeps a worker busy.
                .args([
                    "--metrics-addr=0",
                    "--concurrent=10",
                    "--requeue-dependency=2s",
                ]);
            if tool == Tool::SourceController {
                let artifacts = workbench.path("artifacts");
                std::fs::create_dir(&artifacts)?;
                command
                    .arg(format!("--storage-path={}", artifacts.display()))
                    .arg(format!("--storage-addr={address}"))
                    .arg(format!("--storage-adv-addr={host}:{advertised}"));
            }
            let process = workbench.start(tool.name(), &mut command)?;
            wait_healthy(&process, health)?;
            controllers.push(process);
        }
        Ok(Self {
            artifact_route,
            _controllers: controllers,
            workbench,
        })
    }

    /// Returns the directory with the logs.
    pub fn logs(&self) -> &Path {
        self.workbench.folder()
    }
}
