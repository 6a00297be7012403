//! The README's set-up: Flux deploys `examples/flux`, and `init --apply` has run. Commands run as alice, in her clone.

use std::ffi::OsString;
use std::os::unix::fs::symlink;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use e2e::env::{EnvOptions, GIT_PASSWORD, GIT_USER, OPERATOR_NAMESPACE, REPOSITORY, TestEnv};
use serde_json::json;
use testkit::appliers::Flux;
use testkit::{ControlPlane, Kubeconfig, Person, Process, Tool, Tools, Workbench, wait};

use crate::interrupt::Interrupt;
use crate::scenario;

const PLACEHOLDER_URL: &str = "https://git.example.com/acme/platform.git";

pub(super) struct Platform {
    /// First, so that the controllers end before their API server.
    _flux: Flux,
    env: TestEnv,
    home: Workbench,
    kubeconfig: Kubeconfig,
    search_path: OsString,
    interrupt: Interrupt,
}

impl Platform {
    pub(super) fn start(interrupt: &Interrupt) -> Result<Self> {
        let options = EnvOptions {
            seed: Vec::new(),
            // The chart is rendered without a cluster, so the defaults of a first installation have to be named.
            values: json!({
                "attribution": {"admission": {"enabled": true}},
                "rbac": {"keepLive": true},
                "helmValues": {"enabled": true},
                "kubeProvider": {"allowedGitTargets": null},
            }),
            ..EnvOptions::default()
        };
        let env = TestEnv::prepare(&options, ControlPlane::start()?)?;
        let binding = ["create", "clusterrolebinding", "alice"];
        let rights = ["--clusterrole=cluster-admin", "--user=alice"];
        env.admin.run(&[&binding[..], &rights].concat())?;
        let mut platform = Self {
            _flux: Flux::start(&env.control_plane)?,
            home: Workbench::new("alice")?,
            kubeconfig: env.control_plane.person(&Person::named("alice"))?,
            search_path: Tools::ensure(&[Tool::Kubectl])?.search_path()?,
            interrupt: interrupt.clone(),
            env,
        };
        platform.deploy_example()?;
        platform.start_operator()?;
        Ok(platform)
    }

    fn deploy_example(&self) -> Result<()> {
        let login = format!("default login {GIT_USER} password {GIT_PASSWORD}\n");
        self.home.write(".netrc", login)?;
        let example = toolchain::repository::root().join("examples/flux");
        symlink(example, self.home.path("example"))?;
        std::fs::create_dir(self.home.path(REPOSITORY))?;
        let url = self.env.git.url(REPOSITORY);
        self.run(&format!(
            r"cp -r ../example/. .
            sed -i 's|url: {PLACEHOLDER_URL}|url: {url}\n  secretRef: {{name: git}}|' clusters/*/sync.yaml
            git init -b main && git remote add origin {url}
            git config user.name alice && git config user.email alice@example.com && git config color.ui always
            git add . && git commit -m 'Add the example' && git push -u origin main
            kubectl create secret generic git -n flux-system --from-literal=username={GIT_USER} --from-literal=password={GIT_PASSWORD}
            kubectl apply -f clusters/staging/sync.yaml"
        ))?;
        self.wait_to_read("kubectl get deployments -n shop -o name", "web")?;
        self.run(
            "kubectl wait kustomizations --all -n flux-system --for=condition=Ready --timeout=2m",
        )
        .map(drop)
    }

    fn start_operator(&mut self) -> Result<()> {
        let plugin = e2e::operator::program()?.with_file_name("kubectl-reverser");
        symlink(plugin, self.home.path("kubectl-reverser"))?;
        self.env.start_operator()?;
        self.run(&format!(
            "GIT_USERNAME={GIT_USER} GIT_TOKEN={GIT_PASSWORD} kubectl reverser init --apply --yes"
        ))?;
        scenario::wait_for_reviews(&mut self.env, &self.interrupt)?;
        let target = format!("gittarget/{REPOSITORY}");
        let conditions = self.env.conditions(OPERATOR_NAMESPACE, &target);
        for kind in ["Ready", "KeepLiveReady"] {
            conditions.wait(kind, |it| it.status == "True" && it.is_current)?;
        }
        Ok(())
    }

    /// Runs a script up to the first command that fails, and returns its output and warnings.
    pub(super) fn run(&self, script: &str) -> Result<String> {
        self.interrupt.check()?;
        let output = Command::new("sh")
            .arg("-ec")
            .arg(format!("exec 2>&1; PATH=\"$HOME:$PATH\"\n{script}"))
            .env_clear()
            .env("PATH", &self.search_path)
            .env("HOME", self.home.folder())
            .env("KUBECONFIG", self.kubeconfig.path())
            .current_dir(self.home.path(REPOSITORY))
            .stdin(Stdio::null())
            .output()
            .context("cannot run sh")?;
        let printed = String::from_utf8_lossy(&output.stdout).into_owned();
        ensure!(output.status.success(), "`{script}` failed: {printed}");
        Ok(printed)
    }

    /// Repeats a command until it prints `text`.
    pub(super) fn wait_to_read(&self, command: &str, text: &str) -> Result<()> {
        let what = format!("{text:?} from `{command}`");
        self.interrupt.until(what, wait::GENEROUS, || {
            let printed = self.run(&format!("{command} || true"))?;
            Ok(printed.contains(text).then_some(()))
        })
    }

    /// Returns diagnostics for a failure.
    pub(super) fn explain(&self) -> String {
        let status = self.run("kubectl reverser status --all; kubectl reverser status -n shop");
        let log = self.env.operator().map(Process::log_tail);
        let [status, log] = [status, log].map(|it| it.unwrap_or_else(|error| error.to_string()));
        format!("{status}\n{log}\nthe recording failed")
    }

    pub(super) fn stop(&mut self) -> Result<()> {
        self.env.stop_operator()
    }
}
