//! A repository, a cluster with the operator, and the terminals of its people.

use std::os::unix::fs::symlink;

use anyhow::{Context as _, Result, ensure};
use e2e::attribution::AuditSetup;
use e2e::env::{EnvOptions, GIT_PASSWORD, GIT_USER, OPERATOR_NAMESPACE, REPOSITORY, TestEnv};
use serde_json::{Value, json};
use testkit::{ControlPlane, Controllers, Person, Repository, Tool, Tools, wait};

use crate::manual::Terminal;

const PLACEHOLDER_URL: &str = "https://git.example.com/acme/platform.git";
/// The name that `init` gives the target at the root.
pub(crate) const TARGET: &str = REPOSITORY;

pub(crate) struct Company {
    pub(crate) env: TestEnv,
    pub(crate) terminal: Terminal,
    pub(crate) remote: Remote,
    _audit: Option<AuditSetup>,
}

/// The repository on its host.
#[derive(Clone)]
pub(crate) struct Remote {
    pub(crate) url: String,
    pub(crate) repository: Repository,
    /// The login of the operator and the appliers.
    pub(crate) user: String,
    pub(crate) token: String,
    /// The name and the password with which people push.
    pub(crate) colleague: (String, String),
}

impl Company {
    /// Installs the chart with its default grants, and clones the repository. `ada` may edit every namespace.
    pub(crate) fn start(values: &Value) -> Result<Self> {
        let mut options = EnvOptions {
            control_plane: ControlPlane::builder().controllers(Controllers::Cluster),
            values: e2e::chart::overlay(
                json!({"kubeProvider": {"allowedGitTargets": null}}),
                values,
            ),
            ..EnvOptions::default()
        };
        let audit = AuditSetup::new()?;
        let company = Self::on(audit.prepare(&mut options)?)?;
        for name in ["ada", "tenant"] {
            company.add_user(name)?;
        }
        company.run("kubectl create clusterrolebinding ada --clusterrole=edit --user=ada")?;
        Ok(Self {
            _audit: Some(audit),
            ..company
        })
    }

    /// Installs the chart as the README does, so that authors come from the admission webhook.
    pub(crate) fn with_webhook() -> Result<Self> {
        Self::with_webhook_and(&json!({}))
    }

    /// The same, with more values.
    pub(crate) fn with_webhook_and(values: &Value) -> Result<Self> {
        Self::with_webhook_on(ControlPlane::builder(), values)
    }

    /// The same, on another control plane.
    pub(crate) fn with_webhook_on(
        control_plane: testkit::control_plane::ControlPlaneBuilder,
        values: &Value,
    ) -> Result<Self> {
        let readme = json!({"attribution": {"admission": {"enabled": true}}, "rbac": {"userRoles": true}, "kubeProvider": {"allowedGitTargets": null}});
        let options = EnvOptions {
            values: e2e::chart::overlay(readme, values),
            ..EnvOptions::default()
        };
        let control_plane = control_plane.controllers(Controllers::Cluster).start()?;
        let company = Self::on(TestEnv::prepare(&options, control_plane)?)?;
        company.add_user("ada")?;
        Ok(company)
    }

    pub(crate) fn wait_for_reviews(&self) -> Result<()> {
        let provider = self
            .env
            .conditions(OPERATOR_NAMESPACE, "kubeprovider/local");
        provider
            .wait_for("AdmissionReviewsReceived", ["True", "Received", ""])
            .map(drop)
    }

    /// Waits until the output of a script has this text, and returns it.
    pub(crate) fn wait_to_read(
        &self,
        user: Option<&str>,
        script: &str,
        text: &str,
    ) -> Result<String> {
        wait::until_ok(format!("{text:?} from {script}"), wait::GENEROUS, || {
            let script = format!("{script} 2>&1 || echo exit $?");
            let printed =
                user.map_or_else(|| self.run(&script), |user| self.run_as(user, &script))?;
            ensure!(printed.contains(text), "{printed}");
            Ok(printed)
        })
    }

    /// Clones the repository of an environment, whose operator does not run yet.
    pub(crate) fn on(env: TestEnv) -> Result<Self> {
        Self::on_remote(env, None)
    }

    /// The same, or with a repository on another host.
    pub(crate) fn on_remote(mut env: TestEnv, remote: Option<Remote>) -> Result<Self> {
        // After a kill, the next process would wait for the Lease to expire.
        env.chart.args.push("--leader-elect=false".to_owned());

        let terminal = Terminal::new(
            Tools::ensure(&[Tool::Kubectl])?.search_path()?,
            env.control_plane.admin(),
        )?;
        symlink(
            e2e::operator::program()?.with_file_name("kubectl-reverser"),
            terminal.home.path("kubectl-reverser"),
        )?;
        terminal.run("git config --global user.name Colleague; git config --global user.email colleague@example.com")?;

        let remote = remote.unwrap_or_else(|| Remote {
            url: env.git.url(REPOSITORY),
            repository: env.repository.clone(),
            user: GIT_USER.to_owned(),
            token: GIT_PASSWORD.to_owned(),
            colleague: (GIT_USER.to_owned(), GIT_PASSWORD.to_owned()),
        });
        let (name, password) = &remote.colleague;
        terminal.home.write(
            ".netrc",
            format!("default login {name} password {password}\n"),
        )?;
        terminal.run(&format!("git clone --quiet {} repository", remote.url))?;
        Ok(Self {
            env,
            terminal,
            remote,
            _audit: None,
        })
    }

    /// Has the operator keep its journal as after a first installation, which needs the Lease.
    pub(crate) fn use_journal_secrets(&mut self) {
        let flags = [
            "--leader-elect=true",
            "--leader-elect-lease-duration=9s",
            "--journal=secrets",
        ];
        self.env.chart.args.extend(flags.map(str::to_owned));
    }

    /// Gives a user without rights a kubeconfig for [`Self::run_as`].
    pub(crate) fn add_user(&self, name: &str) -> Result<()> {
        let kubeconfig = self.env.control_plane.person(&Person::named(name))?;
        self.terminal.home.write(name, kubeconfig.text()?).map(drop)
    }

    /// Runs a script in the clone, as the administrator.
    pub(crate) fn run(&self, script: &str) -> Result<String> {
        self.terminal
            .run(&format!("PATH=\"$HOME:$PATH\"; cd repository\n{script}"))
    }

    pub(crate) fn run_as(&self, user: &str, script: &str) -> Result<String> {
        self.run(&format!("export KUBECONFIG=\"$HOME/{user}\"\n{script}"))
    }

    /// Copies an example into the clone.
    pub(crate) fn copy_example(&self, name: &str) -> Result<()> {
        let example = testkit::tools::repository::root()
            .join("examples")
            .join(name);
        let url = &self.remote.url;
        let copy = format!(
            "cp -r '{}'/. .; grep -rl {PLACEHOLDER_URL} . | xargs sed -i 's|{PLACEHOLDER_URL}|{url}|'",
            example.display()
        );
        self.run(&copy).map(drop)
    }

    /// Commits what a script changes.
    pub(crate) fn push(&self, script: &str) -> Result<()> {
        let push = format!(
            "git pull --quiet\n{script}\ngit add .; git commit --quiet -m 'Change the repository'
            for _ in $(seq 20); do git push --quiet && exit; git pull --quiet --rebase; done; exit 1"
        );
        self.run(&push).map(drop)
    }

    /// Returns the milliseconds of CPU for a script that changes a file with `$number`, its commit and its push to another
    /// branch, without those of the server.
    pub(crate) fn cpu_of_commits(&self, script: &str) -> Result<f64> {
        const PUSHES: u32 = 50;
        self.run("git switch --quiet --create baseline-$(git rev-parse --short HEAD)")?;
        let printed = self.run(&format!(
            "for number in $(seq {PUSHES}); do
              {script}
              git commit --quiet --all -m 'Change a line'; git push --quiet origin HEAD
            done
            times; git switch --quiet main"
        ))?;
        // The user and the system time of the shell's children, such as `0m1.5s`.
        let times = printed.lines().nth(1).context("no times")?.split(' ');
        let seconds = times.map(|time| {
            let (minutes, seconds) = time.trim_end_matches('s').split_once('m')?;
            Some(minutes.parse::<f64>().ok()? * 60.0 + seconds.parse::<f64>().ok()?)
        });
        let seconds: Option<f64> = seconds.sum();
        Ok(seconds.context("unknown times")? * 1000.0 / f64::from(PUSHES))
    }

    /// Runs `init --apply --yes`, and returns what it says.
    pub(crate) fn init(&self, arguments: &str) -> Result<String> {
        let Remote { user, token, .. } = &self.remote;
        let said = self.run(&format!("GIT_USERNAME={user} GIT_TOKEN={token} kubectl reverser init --apply --yes {arguments} 2>&1"))?;
        ensure!(!said.contains(token), "{said}");
        Ok(said)
    }

    pub(crate) fn shorten_window(&self, namespace: &str, target: &str) -> Result<()> {
        let patch = json!({"spec": {"commit": {"window": {"idleTimeout": "1s"}}}});
        self.run(&format!(
            "kubectl patch gittarget {target} -n {namespace} --type=merge -p '{patch}'"
        ))
        .map(drop)
    }

    /// Waits until a script prints this.
    pub(crate) fn wait_for(&self, script: &str, expected: &str) -> Result<()> {
        wait::until_ok(script, wait::GENEROUS, || {
            let printed = self.run(script)?;
            ensure!(
                printed.trim() == expected,
                "it prints {printed:?}, not {expected:?}"
            );
            Ok(())
        })
    }

    /// Returns the row of `status` for the applier of this name.
    pub(crate) fn row(&self, name: &str) -> Result<Value> {
        let report: Value =
            serde_json::from_str(&self.run("kubectl reverser status -o json || test $? = 3")?)?;
        let is_named = |row: &&Value| {
            row["applier"]
                .as_str()
                .is_some_and(|applier| applier.ends_with(&format!("/{name}")))
        };
        let mut rows = report["applications"].as_array().into_iter().flatten();
        rows.find(is_named)
            .cloned()
            .with_context(|| format!("{name} is not in {report:#}"))
    }

    pub(crate) fn wait_for_row(&self, name: &str, text: &str) -> Result<()> {
        wait::until_ok(
            format!("{text:?} in the status of {name}"),
            wait::GENEROUS,
            || {
                let row = self.row(name)?.to_string();
                ensure!(row.contains(text), "{row}");
                Ok(())
            },
        )
    }

    pub(crate) fn condition(&self, type_: &str) -> Result<String> {
        self.run(&format!(r#"kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath='{{.status.conditions[?(@.type=="{type_}")].status}}'"#))
    }

    pub(crate) fn streams(&self) -> Result<String> {
        self.run(&format!("kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath={{.status.streams.total}}"))
    }

    /// Counts the commits that the operator has made.
    pub(crate) fn our_commits(&self) -> Result<usize> {
        Ok(self
            .remote
            .repository
            .git(&["log", "--format=%h", "--committer=GitOps Reverser", "main"])?
            .lines()
            .count())
    }

    /// Has `ada` run kubectl, and checks that one commit of hers adds the text, only below the folder.
    pub(crate) fn edit(&self, command: &str, text: &str, folder: &str) -> Result<()> {
        self.run_as("ada", &format!("kubectl {command}"))?;
        self.wait_for_commit(text, folder)
    }

    pub(crate) fn wait_for_commit(&self, text: &str, folder: &str) -> Result<()> {
        let log = wait::until(format!("a commit with {text:?}"), wait::GENEROUS, || {
            let log = self.remote.repository.git(&[
                "log",
                "--format=%an",
                "--name-only",
                "--pickaxe-all",
                "-S",
                text,
                "main",
            ]);
            log.ok().filter(|log| !log.is_empty())
        })?;
        let mut lines = log.lines().filter(|line| !line.is_empty());
        ensure!(
            lines.next() == Some("ada") && lines.all(|file| file.starts_with(folder)),
            "{text} should be ada's, in {folder}:\n{log}"
        );
        Ok(())
    }

    /// Checks that no file has ever had the text.
    pub(crate) fn assert_unwritten(&self, text: &str) -> Result<()> {
        let log = self
            .remote
            .repository
            .git(&["log", "--stat", "-S", text, "main"])?;
        ensure!(log.is_empty(), "{log}");
        Ok(())
    }

    pub(crate) fn restart(&mut self) -> Result<()> {
        self.env.kill_operator();
        self.env.start_operator()
    }

    /// Adds the state of the product to a failure.
    pub(crate) fn explain<T>(&self, result: Result<T>) -> Result<T> {
        result.with_context(|| {
            let state = self.run(&format!("kubectl reverser status --all 2>&1 | head -60; kubectl get gitchanges -A -o wide | tail -20; kubectl get gittarget -n {OPERATOR_NAMESPACE} -o yaml | head -330; git pull --quiet; git log --stat -5"));
            let log = self.env.operator().map(testkit::Process::log_tail).unwrap_or_default();
            format!("{}\n{log}", state.unwrap_or_else(|error| error.to_string()))
        })
    }
}
