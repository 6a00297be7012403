//! Flux's source-controller, kustomize-controller and helm-controller.

use std::path::Path;

use anyhow::Result;

use super::{command, identity, wait_healthy};
use crate::tools::module_folder;
use crate::{ControlPlane, Forwarder, Process, Tool, Tools, Workbench, ports};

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

    /// Installs the CRDs and starts the controllers.
    pub fn start(control_plane: &ControlPlane) -> Result<Self> {
        let tools = Tools::ensure(&CONTROLLERS)?;
        let admin = control_plane.as_admin()?;
        admin.run(&["create", "namespace", Self::NAMESPACE])?;
        let crds = CONTROLLERS.map(|tool| Ok(module_folder(tool)?.join("config/crd/bases")));
        admin.install_crds(&crds.into_iter().collect::<Result<Vec<_>>>()?)?;

        let workbench = Workbench::new("flux")?;
        let kubeconfig = identity(control_plane)?;
        let (advertised, storage) = (ports::free()?, ports::free()?);
        let artifact_route = Forwarder::between(advertised, storage)?;
        let address = format!("127.0.0.1:{storage}");
        let mut controllers = Vec::new();
        for tool in CONTROLLERS {
            let health = ports::free()?;
            let mut command = command(tools.path(tool)?, &workbench, &kubeconfig);
            command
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
                    .arg(format!("--storage-adv-addr=127.0.0.1:{advertised}"));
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
