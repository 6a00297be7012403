//! An upgrade of the README's set-up: the earlier plugin has run `init --apply` on `examples/flux`, with Gitea as the host.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use e2e::env::REPOSITORY;
use e2e::operator;
use testkit::appliers::Flux;
use testkit::git::Gitea;
use testkit::pull_requests::{Host, MergeMethod, State};
use testkit::{Process, Tool, Tools, ports, wait};

use super::{journaled, values, wait_working};
use crate::chart::installed::{Cluster, NAME};
use crate::manual::Terminal;
use crate::previous;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Route {
    Pushes,
    PullRequest,
}

/// The commits of a run, oldest first: the author, and a text that the commit adds.
const COMMITS: [(&str, &str); 5] = [
    ("alice", "level-pushed"),
    ("alice", "1.1"),
    ("bob", "level-unpushed"),
    ("bob", "after-a-pause"),
    ("alice", "level-last"),
];
/// What people set while an object was paused.
const PAUSED_VALUES: [&str; 3] = ["maxReplicas: 777", "paused-before", "paused-after"];

#[test]
#[ignore = "suite rolling-update"]
fn an_upgrade_keeps_unpushed_edits_and_pauses() -> Result<()> {
    upgrade(Route::Pushes)
}

#[test]
#[ignore = "suite rolling-update"]
fn an_upgrade_keeps_unpushed_edits_pauses_and_an_open_pull_request() -> Result<()> {
    upgrade(Route::PullRequest)
}

fn upgrade(route: Route) -> Result<()> {
    let gitea = Gitea::start()?;
    let bot = gitea.create_account("bot")?;
    gitea.create_repository(REPOSITORY, &bot)?;
    let host = gitea.existing_host(REPOSITORY, &bot)?;
    let mut site = Site::install(host.as_ref(), route)?;
    let _flux = Flux::start(&site.cluster.control_plane)?;
    site.deploy_example()?;
    if route == Route::PullRequest {
        gitea.reserve_branch(REPOSITORY, "main")?;
    }

    let played = (|| {
        site.start(&previous::operator())?;
        site.init("")?;
        site.commit_and_pause()?;
        gitea.set_permission(REPOSITORY, &bot, "read")?;
        site.leave_edits_unpushed()?;

        site.upgrade("image.tag=next")?;
        gitea.set_permission(REPOSITORY, &bot, "write")?;
        site.start(&operator::program()?)?;
        site.wait_working()?;
        site.edit_beside_the_pauses()?;

        site.turn_on_what_is_new()?;
        site.deploy_the_commits()
    })();
    played.with_context(|| site.state())
}

struct Site<'a> {
    route: Route,
    host: &'a dyn Host,
    metrics: u16,
    terminal: Terminal,
    /// The directory of the operator and the plugin that are in use.
    programs: PathBuf,
    operator: Option<Process>,
    starts: usize,
    cluster: Cluster,
}

/// Installing and upgrading.
impl<'a> Site<'a> {
    fn install(host: &'a dyn Host, route: Route) -> Result<Self> {
        let metrics = ports::free()?;
        let cluster = Cluster::with_chart(&previous::chart(), &values(metrics))?;
        cluster.kubectl(
            "create clusterrolebinding editors --clusterrole=edit --user=alice --user=bob",
        )?;

        let path = Tools::ensure(&[Tool::Kubectl])?.search_path()?;
        Ok(Self {
            route,
            host,
            metrics,
            terminal: Terminal::new(path, cluster.control_plane.admin())?,
            programs: PathBuf::new(),
            operator: None,
            starts: 0,
            cluster,
        })
    }

    /// Returns the bot's name and password.
    fn login(&self) -> [String; 2] {
        let credential = self.host.credential();
        ["username", "password"].map(|key| credential[key].as_str().unwrap().to_owned())
    }

    /// Flux fetches only on request, so that it reverts nothing by chance.
    fn deploy_example(&self) -> Result<()> {
        let (url, [user, password]) = (self.host.url(), self.login());
        let netrc = format!("default login {user} password {password}\n");
        self.terminal.home.write(".netrc", netrc)?;
        self.terminal.run(&format!(
            r"git config --global user.name Colleague; git config --global user.email colleague@example.com
            cp -r examples/flux/. repository; cd repository
            sed -i 's|url: .*|url: {url}|; s/^  interval: 1m/  interval: 1h\n  secretRef: {{name: git}}/' clusters/staging/sync.yaml
            git init --quiet -b main; git add .; git commit --quiet -m 'Add the example'
            git remote add origin {url}; git push --quiet -u origin main
            kubectl create secret generic git -n flux-system --from-literal=username={user} --from-literal=password={password}
            kubectl apply -f clusters/staging/sync.yaml"
        ))?;
        let ready = r#"kubectl get kustomizations,helmreleases -A -o jsonpath='{.items[*].status.conditions[?(@.type=="Ready")].status}'"#;
        self.wait_to_read(ready, &["True"; 6].join(" "))
    }

    fn start(&mut self, program: &Path) -> Result<()> {
        self.starts += 1;
        let log = format!("operator-{}", self.starts);
        self.operator = Some(self.cluster.start_operator(program, &log));
        self.programs = program
            .parent()
            .map(Path::to_owned)
            .context("no directory")?;
        Ok(())
    }

    fn init(&self, flags: &str) -> Result<()> {
        let [user, token] = self.login();
        let route = match self.route {
            Route::Pushes => "",
            Route::PullRequest => "--pull-request --git-host=Gitea",
        };
        self.run(&format!(
            "GIT_USERNAME={user} GIT_TOKEN={token} kubectl reverser init --apply --yes {route} {flags}"
        ))?;
        let window = r#"{"spec":{"commit":{"window":{"idleTimeout":"1s"}}}}"#;
        self.run(&format!(
            "kubectl patch gittarget/{REPOSITORY} -n {NAME} --type=merge -p '{window}'"
        ))?;
        self.wait_working()
    }

    fn wait_working(&self) -> Result<()> {
        wait_working(&self.cluster.admin, self.metrics, NAME, REPOSITORY)
    }

    /// Upgrades the release and stops the operator, as the strategy `Recreate` does.
    fn upgrade(&mut self, settings: &str) -> Result<()> {
        self.cluster.upgrade(settings);
        let mut old = self.operator.take().context("no operator runs")?;
        ensure!(old.terminate(wait::GENEROUS)?.success(), "{}", old.log());
        Ok(())
    }
}

/// The steps of the run.
impl Site<'_> {
    fn commit_and_pause(&self) -> Result<()> {
        self.run_as("alice", "set env deployment/worker LOG_LEVEL=level-pushed")?;
        self.expect_commits(1)?;

        // The earlier plugin has no --as.
        self.run("kubectl reverser pause deployment/web -n shop")?;
        self.run_as("bob", "set env deployment/web TRACE=paused-before")?;

        // This pause ends without an undo, so only its mark in the status keeps the value out of Git.
        self.run("kubectl reverser pause hpa/web -n shop")?;
        self.run_as(
            "alice",
            r#"patch hpa/web -p '{"spec":{"maxReplicas":777}}'"#,
        )?;
        self.run("kubectl reverser resume hpa/web -n shop")?;
        let marks = format!(
            "kubectl get gittarget/{REPOSITORY} -n {NAME} -o jsonpath={{.status.sharing.refusedFields}}"
        );
        // That release masks the name of the field.
        self.wait_to_read(&marks, "horizontalpodautoscalers")
    }

    fn leave_edits_unpushed(&self) -> Result<()> {
        let image = "set image deployment/worker worker=example.com/worker:1.1";
        journaled(self.metrics, || self.run_as("alice", image))?;
        let level = "set env deployment/worker LOG_LEVEL=level-unpushed";
        journaled(self.metrics, || self.run_as("bob", level))?;
        self.expect_commits(1)
    }

    fn edit_beside_the_pauses(&self) -> Result<()> {
        self.expect_commits(3)?;

        self.run_as("bob", "set env deployment/web TRACE=paused-after")?;
        self.run_as("bob", "label hpa/web tier=after-a-pause")?;
        self.expect_commits(4)?;
        self.wait_to_read(
            "kubectl reverser status deployment/web -n shop",
            "values from a pause",
        )
    }

    /// Follows the upgrade page.
    fn turn_on_what_is_new(&mut self) -> Result<()> {
        self.upgrade("attribution.admission.enabled=true,rbac.keepLive=true,rbac.userRoles=true,helmValues.enabled=true")?;
        self.start(&operator::program()?)?;
        self.init("--upgrade --keep-live --prune-created")?;

        // A branch commits in order, so whatever the start and `init` have caused precedes this edit.
        self.run_as("alice", "set env deployment/worker LOG_LEVEL=level-last")?;
        self.expect_commits(COMMITS.len())
    }

    fn deploy_the_commits(&self) -> Result<()> {
        if self.route == Route::PullRequest {
            let pulls = self.host.pull_requests()?;
            ensure!(
                pulls.len() == 1 && pulls[0].state == State::Open,
                "{pulls:?}"
            );
            self.host
                .merge(pulls[0].number, MergeMethod::Merge, false)?;
        }
        self.run("kubectl reverser resume deployment/web -n shop")?;
        self.run("kubectl annotate --overwrite gitrepository/flux-system -n flux-system reconcile.fluxcd.io/requestedAt=last")?;

        let tip = self.host.repository().branch("main").context("no main")?;
        let applied =
            "kubectl get kustomizations -A -o jsonpath='{.items[*].status.lastAppliedRevision}'";
        self.wait_to_read(applied, &vec![format!("main@sha1:{tip}"); 5].join(" "))?;
        let live = self.run("kubectl get deployments,hpa -n shop -o yaml")?;
        for value in ["worker:1.1", "after-a-pause", "level-last"] {
            ensure!(live.contains(value), "{value} is not live:\n{live}");
        }
        self.expect_commits(COMMITS.len())
    }
}

/// Acting and observing.
impl Site<'_> {
    /// Runs a script in the clone, with the plugin that belongs to the running operator.
    fn run(&self, script: &str) -> Result<String> {
        let programs = self.programs.display();
        self.terminal.run(&format!(
            "PATH=\"$PATH:{programs}\"; cd repository\n{script}"
        ))
    }

    fn run_as(&self, user: &str, arguments: &str) -> Result<String> {
        self.run(&format!("kubectl {arguments} -n shop --as={user}"))
    }

    fn wait_to_read(&self, script: &str, text: &str) -> Result<()> {
        wait::until_ok(format!("{text:?} from {script}"), wait::GENEROUS, || {
            let printed = self.run(&format!("{script} 2>&1 || true"))?;
            ensure!(printed.contains(text), "{printed}");
            Ok(())
        })
    }

    /// Waits until the operator has made exactly the first `count` of the [`COMMITS`], on any branch.
    fn expect_commits(&self, count: usize) -> Result<()> {
        let log = [
            "log",
            "--branches",
            "--reverse",
            "--no-merges",
            "--committer=GitOps Reverser",
            "--format=%x00%an",
            "-p",
        ];
        wait::until_ok(format!("{count} commit(s)"), wait::GENEROUS, || {
            let log = self.host.repository().git(&log)?;
            let commits = Vec::from_iter(log.split('\0').skip(1));
            ensure!(commits.len() == count, "{log}");
            for (commit, (author, text)) in commits.iter().zip(COMMITS) {
                let mut added = commit.lines().filter(|line| line.starts_with('+'));
                let is_expected =
                    commit.starts_with(author) && added.any(|line| line.contains(text));
                ensure!(is_expected, "{text} should be {author}'s:\n{log}");
            }
            ensure!(
                !PAUSED_VALUES.iter().any(|value| log.contains(value)),
                "{log}"
            );
            Ok(())
        })
    }

    fn state(&self) -> String {
        let state = self.run(&format!(
            "kubectl reverser status --all 2>&1 || true; kubectl get gittargets,gitbranches -n {NAME} -o yaml"
        ));
        let log = self
            .operator
            .as_ref()
            .map(Process::log_tail)
            .unwrap_or_default();
        format!("{}\n{log}", state.unwrap_or_else(|error| error.to_string()))
    }
}
