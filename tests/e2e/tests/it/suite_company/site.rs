//! `examples/company` in a cluster, after `init --apply`.

use std::os::unix::fs::symlink;

use anyhow::{Context as _, Result, ensure};
use e2e::env::{EnvOptions, OPERATOR_NAMESPACE, TestEnv};
use serde_json::json;
use testkit::appliers::{ArgoCd, Flux};
use testkit::file_server::FileServer;
use testkit::{ControlPlane, Controllers, Tool, Tools, network};

use super::action::{Action, Application, Route};
use super::applier::Applier;
use super::cluster::Cluster;
use super::render;
use crate::applications::company::{Company, Remote};

pub(super) const AGE_KEY: &str = include_str!("../../../data/formats-1/age-key.txt");
const REMOTE_FILE: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: addon\ndata:\n  level: basic\n";

pub(super) struct Site {
    pub(super) applier: Applier,
    pub(super) actions: Vec<&'static Action>,
    pub(super) cluster: Cluster,
    pub(super) route: Route,
    _controllers: Box<dyn Sync>,
    _remote_files: FileServer,
    pub(super) company: Company,
}

impl Site {
    pub(super) fn start(applier: Applier, actions: Vec<&'static Action>) -> Result<Self> {
        Self::start_with(applier, actions, None)
    }

    /// With a `protected` repository, the operator opens pull requests.
    pub(super) fn start_with(
        applier: Applier,
        actions: Vec<&'static Action>,
        protected: Option<Remote>,
    ) -> Result<Self> {
        let (route, flags) = match protected {
            Some(_) => (Route::PullRequests, "--pull-request --git-host=Gitea"),
            None => (Route::Pushes, ""),
        };
        let company = install_chart(protected)?;
        let (home, control_plane) = (&company.terminal.home, &company.env.control_plane);
        home.write("remote/addon.yaml", REMOTE_FILE)?;
        let remote_files = FileServer::start(&home.path("remote"))?;
        push_repository(&company, applier, &actions, &remote_files.url())?;

        let mut site = Self {
            applier,
            actions,
            route,
            cluster: Cluster::watch(control_plane.as_admin()?)?,
            _controllers: match applier {
                Applier::Flux => Box::new(Flux::start(control_plane)?),
                Applier::ArgoCd => {
                    let argocd = ArgoCd::start(control_plane)?;
                    let sets = argocd.start_application_sets(&control_plane.as_admin()?)?;
                    Box::new((sets, argocd))
                }
            },
            _remote_files: remote_files,
            company,
        };
        let started = site.bootstrap().and_then(|()| site.init(flags));
        site.company.explain(started)?;
        Ok(site)
    }

    /// Runs a script of an action as a user, or else as the administrator. Returns all that it prints.
    pub(super) fn run(&self, action: &Action, user: Option<&str>, script: &str) -> Result<String> {
        let script = format!(
            "exec 2>&1; NAME={}; kubectl() {{ command kubectl \"$@\" -n $NAME; }}\n{script}",
            action.name
        );
        match user {
            Some(user) => self.company.run_as(user, &script),
            None => self.company.run(&script),
        }
    }

    /// With pull requests, an override that has ended is only reported.
    pub(super) fn cleans_up(&self) -> bool {
        self.route == Route::Pushes
    }

    pub(super) fn tip(&self) -> Result<String> {
        self.company
            .remote
            .repository
            .branch("main")
            .context("the branch is gone")
    }

    fn bootstrap(&self) -> Result<()> {
        let Remote {
            url, user, token, ..
        } = &self.company.remote;
        let login = format!(
            "kubectl create secret generic git --from-literal=username={user} --from-literal=password={token}"
        );
        let credentials = match self.applier {
            Applier::Flux => format!(
                "{login} -n flux-system; kubectl create secret generic sops-age -n flux-system --from-file ../platform.agekey"
            ),
            Applier::ArgoCd => format!(
                "{login} -n argocd --from-literal=url={url}; kubectl label secret git -n argocd argocd.argoproj.io/secret-type=repository"
            ),
        };
        self.company
            .terminal
            .home
            .write("platform.agekey", AGE_KEY)?;
        self.company.run(&format!(
            "{credentials}; kubectl apply --server-side -f namespaces; kubectl apply -f {}/root.yaml",
            self.applier
        ))?;

        self.deploy(&[])?;
        let failures = self.failing_appliers()?;
        ensure!(
            failures.is_empty(),
            "the example is not deployed: {failures:?}"
        );
        Ok(())
    }

    fn init(&mut self, flags: &str) -> Result<()> {
        self.company.env.start_operator()?;
        self.company
            .init(&format!("--age-recipient {} {flags}", recipient()?))?;
        let provider = self
            .company
            .env
            .conditions(OPERATOR_NAMESPACE, "kubeprovider/local");
        provider.wait_for("AdmissionReviewsReceived", ["True", "Received", ""])?;

        self.wait_for_pushes()?;
        ensure!(self.company.our_commits()? == 0, "init has caused a commit");
        Ok(())
    }
}

fn install_chart(remote: Option<Remote>) -> Result<Company> {
    let options = EnvOptions {
        values: json!({
            "attribution": {"admission": {"enabled": true}},
            "helmValues": {"enabled": true},
            "rbac": {"keepLive": true},
            "kubeProvider": {"allowedGitTargets": null},
        }),
        ..EnvOptions::default()
    };
    let control_plane = ControlPlane::builder()
        .controllers(Controllers::ClusterAndWorkloads)
        .start()?;
    let mut company = Company::on_remote(TestEnv::prepare(&options, control_plane)?, remote)?;
    company.use_journal_secrets();
    // The applier's controllers can starve the operator for seconds.
    company
        .env
        .chart
        .args
        .push("--leader-elect-lease-duration=60s".to_owned());

    let tools = Tools::ensure(&[Tool::Kustomize, Tool::Helm])?;
    for (tool, program) in tools.iter() {
        symlink(program, company.terminal.home.path(tool.name()))?;
    }
    Ok(company)
}

/// Pushes the example, with the copies of the actions in place of its applications. Only `wiki` stays, on the cluster's list.
fn push_repository(
    company: &Company,
    applier: Applier,
    actions: &[&Action],
    remote_url: &str,
) -> Result<()> {
    company.copy_example("company")?;
    let secret = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: database\ndata:\n  password: ZXhhbXBsZQ==\n";
    let mut sops = network::offline_sops()?;
    sops.args([
        "encrypt",
        "--age",
        recipient()?,
        "--encrypted-regex=^(data|stringData)$",
    ]);
    let encrypted =
        render::output_of(sops.arg(company.terminal.home.write("database.yaml", secret)?))?;
    company.terminal.home.write(
        "repository/apps/billing/production/database.sops.yaml",
        encrypted,
    )?;

    let unused = match applier {
        Applier::Flux => Applier::ArgoCd,
        Applier::ArgoCd => Applier::Flux,
    };
    // No interval ends by itself, so that a run repeats. An action brings the remote file back.
    let mut script = format!(
        r"sed -i 's/^  interval: 1m/&\n  secretRef: {{name: git}}/' flux/root.yaml
        sed -i 's/ interval: .*/ interval: 2h/' flux/*.yaml apps/*/production/release.yaml
        sed -i 's|^  - https://.*|#  - {remote_url}/addon.yaml|' apps/monitoring/production/kustomization.yaml
        sed -i /blog/d clusters/production/kustomization.yaml
        rm -r {unused}
        APPLIER={applier}
        originals=$(ls apps | grep -v wiki)
        "
    );
    for action in actions {
        company.add_user(&action.editor())?;
        script += &copy_application(action);
    }
    company.push(&(script + "for name in $originals; do rm -r apps/$name */$name.yaml; done"))
}

fn copy_application(action: &Action) -> String {
    let (name, original) = (
        action.name,
        format!("{:?}", action.application).to_lowercase(),
    );
    let mut script = format!(
        "cp -r apps/{original} apps/{name}
        for file in */{original}.yaml; do cp $file $(dirname $file)/{name}.yaml; done
        find apps/{name} */{name}.yaml -type f ! -name '*.sops.yaml' | xargs sed -i s/{original}/{name}/\n"
    );
    if action.application == Application::Blog {
        script += &format!(
            "echo '  - ../../apps/{name}/production' >> clusters/production/kustomization.yaml\n"
        );
    }
    script + &format!("NAME={name}\n{}\n", action.layout.script.join("\n"))
}

fn recipient() -> Result<&'static str> {
    AGE_KEY
        .split_whitespace()
        .find(|word| word.starts_with("age1"))
        .context("the key file has no public key")
}
