//! The test environment: a control plane, a Git server and the operator.
//!
//! The operator runs as a process with the ServiceAccount, arguments and environment that the chart renders.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use serde_json::{Value, json};
use testkit::control_plane::ControlPlaneBuilder;
use testkit::git::{Access, GitServer, Repository};
use testkit::{ControlPlane, Kubeconfig, Kubectl, Process, Workbench, ports, wait};

use crate::chart::{self, RenderedChart};
use crate::cluster::Cluster;
use crate::conditions::Conditions;
use crate::helm::{Helm, Release};
use crate::installation::{self, Ports};
use crate::mirror::Mirror;
use crate::operator;

/// The namespace that the operator runs in.
pub const OPERATOR_NAMESPACE: &str = "gitops-reverser";
/// The namespace that is mirrored.
pub const TEAM: &str = "team-a";
/// The folder that the mirror writes.
pub const FOLDER: &str = "clusters/demo";
/// The user name of the Git credential.
pub const GIT_USER: &str = "reverser";
/// The password of the Git credential; distinctive, so that leak scans have no false positives.
pub const GIT_PASSWORD: &str = "kestrel-7f1c9e-violet-password";
/// The name of the repository.
pub const REPOSITORY: &str = "platform";

/// The default of `--git-cycle-timeout`, which limits the drain at shutdown.
const DRAIN_TIMEOUT: Duration = Duration::from_mins(5);

/// Options for a [`TestEnv`].
pub struct EnvOptions {
    /// How the control plane is started.
    pub control_plane: ControlPlaneBuilder,
    /// The initial files of the repository.
    pub seed: Vec<(String, String)>,
    /// The target's `commit.window.idleTimeout`.
    pub idle_timeout: String,
    /// The prune mode of the target.
    pub prune: String,
    /// Further values for the chart.
    pub values: Value,
    /// The operator's ports; free ones by default.
    pub ports: Option<Ports>,
    /// The operator binary; by default the one in `OPERATOR_PROGRAM`, or else that of this build.
    pub program: Option<PathBuf>,
}

impl Default for EnvOptions {
    fn default() -> Self {
        Self {
            control_plane: ControlPlane::builder().shared(),
            seed: vec![("README.md".to_owned(), "# Platform\n".to_owned())],
            idle_timeout: "1s".to_owned(),
            prune: "OnEvent".to_owned(),
            values: json!({}),
            ports: None,
            program: std::env::var_os("OPERATOR_PROGRAM").map(Into::into),
        }
    }
}

/// A cluster, a Git server and the operator.
pub struct TestEnv<C = ControlPlane> {
    /// First, so that it has ended before the next test gets the control plane.
    operator: Option<Process>,
    pub control_plane: C,
    pub git: GitServer,
    pub repository: Repository,
    pub chart: RenderedChart,
    /// The administrator of the cluster.
    pub admin: Kubectl,
    /// The port of the extension API on this machine.
    pub api_port: u16,
    /// The port of probes on this machine.
    pub health_port: u16,
    /// The port of metrics on this machine.
    pub metrics_port: u16,
    workbench: Workbench,
    program: PathBuf,
    operator_kubeconfig: Kubeconfig,
    starts: u32,
    started_at: Timestamp,
}

impl TestEnv {
    /// Starts the servers, creates the default mirror, and starts the operator.
    pub fn start(options: EnvOptions) -> Result<Self> {
        let control_plane = options.control_plane.clone().start()?;
        let mut env = Self::prepare(&options, control_plane)?;
        env.apply_mirror(&options)?;
        env.start_operator()?;
        Ok(env)
    }
}

impl<C: Cluster> TestEnv<C> {
    /// Starts the Git server and installs the chart, without starting the operator.
    pub fn prepare(options: &EnvOptions, control_plane: C) -> Result<Self> {
        let git = GitServer::builder()
            .access(Access::basic(GIT_USER, GIT_PASSWORD))
            .start()?;
        let repository = git.create_repository(REPOSITORY)?;
        repository.require_fast_forwards()?;
        let seed: Vec<_> = options
            .seed
            .iter()
            .map(|(path, text)| (path.as_str(), text.as_str()))
            .collect();
        if !seed.is_empty() {
            repository.seed(&seed)?;
        }
        let admin = control_plane.kubectl_of(control_plane.administrator())?;
        let ports = match options.ports {
            Some(ports) => ports,
            None => Ports {
                api: ports::free()?,
                health: ports::free()?,
                metrics: ports::free()?,
            },
        };
        let values = chart::overlay(installation::values(ports), &options.values);
        let release = Release {
            name: OPERATOR_NAMESPACE.to_owned(),
            namespace: OPERATOR_NAMESPACE.to_owned(),
        };
        let mut chart = chart::render(&Helm::new()?, &release, &values)?;
        if values["helmValues"]["enabled"] == true {
            // The chart names the Helm of the image.
            let helm = testkit::tools::helm::program()?;
            chart
                .args
                .push(format!("--helm-program={}", helm.display()));
        }
        installation::install(&admin, &chart)?;
        let operator_kubeconfig =
            control_plane.service_account_user(OPERATOR_NAMESPACE, &chart.service_account)?;
        Ok(Self {
            control_plane,
            git,
            repository,
            chart,
            admin,
            api_port: ports.api,
            health_port: ports.health,
            metrics_port: ports.metrics,
            workbench: Workbench::new("operator")?,
            program: match &options.program {
                Some(program) => program.clone(),
                None => operator::program()?,
            },
            operator_kubeconfig,
            operator: None,
            starts: 0,
            started_at: Timestamp::UNIX_EPOCH,
        })
    }

    /// Applies the objects of one mirror: the ConfigMaps of one namespace into one folder of `main`.
    pub fn apply_mirror(&self, options: &EnvOptions) -> Result<()> {
        self.apply_mirror_of(options, &self.git.url(REPOSITORY))
    }

    /// Applies the objects of one mirror, with another repository URL.
    pub fn apply_mirror_of(&self, options: &EnvOptions, url: &str) -> Result<()> {
        self.start_mirror(&self.mirror(options, url))
    }

    /// Applies the objects of a mirror.
    pub fn start_mirror(&self, mirror: &Mirror) -> Result<()> {
        self.admin.apply_all(&mirror.objects()).map(drop)
    }

    /// Returns the mirror for these options.
    pub fn mirror(&self, options: &EnvOptions, url: &str) -> Mirror {
        Mirror {
            idle_timeout: options.idle_timeout.clone(),
            prune: options.prune.clone(),
            ..Mirror::at(url)
        }
    }

    /// Returns a reader for an object's conditions.
    pub fn conditions<'a>(&'a self, namespace: &'a str, object: &'a str) -> Conditions<'a> {
        Conditions {
            kubectl: &self.admin,
            namespace,
            object,
        }
    }

    /// Starts the operator's process, or starts it again after it ended.
    pub fn start_operator(&mut self) -> Result<()> {
        self.start_operator_with(&[])
    }

    /// Starts the operator's process with further arguments; the last of a flag wins.
    pub fn start_operator_with(&mut self, more: &[String]) -> Result<()> {
        self.operator = None;
        self.starts += 1;
        self.started_at = Timestamp::now();
        self.operator = Some(operator::start(
            &self.program,
            &format!("operator-{}", self.starts),
            &self.workbench,
            &self.chart,
            &self.operator_kubeconfig,
            more,
        )?);
        Ok(())
    }

    /// Starts a second operator as another Pod would run: with its own data directory and without listeners.
    pub fn start_second_operator(
        &self,
        workbench: &Workbench,
        kubeconfig: &Kubeconfig,
    ) -> Result<Process> {
        let listeners = ["api", "health-probe", "metrics"];
        let mut more = listeners
            .map(|name| format!("--{name}-bind-address=0"))
            .to_vec();
        more.push("--api-registration=none".to_owned());
        operator::start(
            &self.program,
            "second",
            workbench,
            &self.chart,
            kubeconfig,
            &more,
        )
    }

    /// Returns the operator's data directory.
    pub fn data_folder(&self) -> PathBuf {
        operator::data_folder(&self.workbench)
    }

    /// Returns the folder with the operator's logs.
    pub fn logs(&self) -> &Path {
        self.workbench.folder()
    }

    /// Returns the identity that the operator runs with.
    pub fn operator_kubeconfig(&self) -> &Kubeconfig {
        &self.operator_kubeconfig
    }

    /// Sets the kubeconfig for the operator's next start.
    pub fn set_operator_kubeconfig(&mut self, kubeconfig: Kubeconfig) {
        self.operator_kubeconfig = kubeconfig;
    }

    /// Returns when the operator was last started.
    pub fn started_at(&self) -> Timestamp {
        self.started_at
    }

    /// Returns the running operator.
    pub fn operator(&self) -> Result<&Process> {
        self.operator.as_ref().context("the operator does not run")
    }

    /// Fails, with the end of its log, when the operator no longer runs.
    pub fn check_operator(&mut self) -> Result<()> {
        let operator = self.operator.as_mut();
        operator
            .context("the operator does not run")?
            .check_running()
    }

    /// Stops the operator with SIGTERM, and checks that it exits cleanly.
    pub fn stop_operator(&mut self) -> Result<()> {
        self.stop_operator_within(DRAIN_TIMEOUT + wait::GENEROUS)
    }

    /// Like [`Self::stop_operator`], for a test in which the drain must not run into its timeout.
    pub fn stop_operator_within(&mut self, limit: Duration) -> Result<()> {
        if let Some(mut operator) = self.operator.take() {
            let status = operator.terminate(limit)?;
            ensure!(
                status.success(),
                "the operator ended with {status}: {}",
                operator.log()
            );
        }
        Ok(())
    }

    /// Kills the operator with SIGKILL.
    pub fn kill_operator(&mut self) {
        if let Some(mut operator) = self.operator.take() {
            operator.kill();
        }
    }

    /// Waits until a target is Ready. After a restart that status may be stale: use [`Self::wait_synced`].
    pub fn wait_ready(&self, target: &str) -> Result<()> {
        let object = format!("gittarget/{target}");
        let waited = self
            .conditions(TEAM, &object)
            .wait("Ready", |it| it.status == "True" && it.is_current);
        waited.map(drop).with_context(|| self.explain(target))
    }

    /// Returns diagnostics for a failure: the target, the other configuration objects and the end of the log.
    pub fn explain(&self, target: &str) -> String {
        let show = |arguments: &[&str]| {
            self.admin
                .run(arguments)
                .unwrap_or_else(|error| error.to_string())
        };
        let log = self.operator.as_ref().map(Process::log).unwrap_or_default();
        let tail: Vec<&str> = log.lines().rev().take(30).collect();
        format!(
            "{}\n{}\n{}",
            show(&["get", "gittarget", target, "-n", TEAM, "-o", "yaml"]),
            show(&[
                "get",
                "gitproviders,gitbranches,kubeproviders,watchrules",
                "-A"
            ]),
            tail.into_iter().rev().collect::<Vec<_>>().join("\n"),
        )
    }

    /// Waits until `wanted` accepts the content of a file in the target's folder on `main`.
    pub fn wait_file(&self, path: &str, wanted: impl Fn(&str) -> bool) -> Result<String> {
        let file = format!("{FOLDER}/{path}");
        wait::until(format!("{file} on the branch"), wait::GENEROUS, || {
            self.repository
                .file("main", &file)
                .ok()
                .filter(|text| wanted(text))
        })
    }

    /// Returns kubectl for a user who may edit the mirrored objects.
    pub fn editor(&self, name: &str) -> Result<Kubectl> {
        self.control_plane
            .kubectl_of(&self.editor_kubeconfig(name)?)
    }

    /// Returns a kubeconfig for such a user.
    pub fn editor_kubeconfig(&self, name: &str) -> Result<Kubeconfig> {
        self.admin.apply(&format!(
            r#"
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{name: editor, namespace: {TEAM}}}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [configbutler.ai]
    resources: [commitrequests]
    verbs: [get, list, watch, create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{name: editor-{name}, namespace: {TEAM}}}
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: Role, name: editor}}
subjects: [{{kind: User, name: {name}, apiGroup: rbac.authorization.k8s.io}}]
"#
        ))?;
        self.control_plane.unprivileged_user(name)
    }
}
