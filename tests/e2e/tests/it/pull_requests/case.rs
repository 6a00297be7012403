//! One scenario's namespace, repository and GitBranch.
//!
//! The cluster and `main` both start with the ConfigMaps `web` (`color: blue`) and `db` (`size: small`).

use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::api::{self, Api};
use e2e::chart::overlay;
use e2e::env::{FOLDER, TestEnv};
use e2e::metrics::Scrape;
use e2e::mirror::Mirror;
use serde_json::{Value, json};
use testkit::pull_requests::{Host, MergeMethod, PullRequest, State};
use testkit::{Kubectl, Person, wait};

use super::runner::{Phase, Phases};

/// A user name with a mention, a closing keyword, a GitLab command and our marker.
const HOSTILE_USER: &str = "eve` @all closes #1\n/close <!-- gitops-reverser:end -->";
/// Longer than a commit window, the push interval and the API calls that follow.
pub(super) const QUIET: Duration = Duration::from_secs(8);
const TIMEOUT: Duration = Duration::from_secs(180);
/// Added after each failed probe, because dozens of cases poll at once.
const PROBE_PAUSE: Duration = Duration::from_millis(200);

/// The clients that all cases share.
pub(super) struct Cluster {
    pub(super) alice: Api,
    bob: Api,
    pub(super) hostile: Kubectl,
    pub(super) admin: Kubectl,
    metrics_port: u16,
}

impl Cluster {
    pub(super) fn of(env: &TestEnv) -> Self {
        let kubectl = |name: &str| {
            let person = Person::named(name).group("system:masters");
            let kubeconfig = env.control_plane.person(&person).unwrap();
            env.control_plane.kubectl(&kubeconfig).unwrap()
        };
        Self {
            alice: Api::start(&kubectl("alice")).unwrap(),
            bob: Api::start(&kubectl("bob")).unwrap(),
            hostile: kubectl(HOSTILE_USER),
            admin: env.admin.clone(),
            metrics_port: env.metrics_port,
        }
    }
}

/// Prints its status when it is dropped by a panic.
pub(super) struct Case<'a> {
    pub(super) name: &'a str,
    pub(super) cluster: &'a Cluster,
    pub(super) host: &'a dyn Host,
    pub(super) branch: &'a str,
    pub(super) phases: Option<Phases>,
}

/// Returns the YAML of a ConfigMap with one line of data.
pub(super) fn document(namespace: &str, name: &str, line: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: {namespace}\ndata:\n  {line}\n"
    )
}

pub(super) fn file(name: &str) -> String {
    format!("{FOLDER}/{name}.yaml")
}

const SEED: [(&str, &str); 2] = [("web", "color: blue"), ("db", "size: small")];

/// Creates a host with the first files of a namespace.
pub(super) fn with_seed<T>(
    namespace: &str,
    create: impl FnOnce(&[(&str, &str)]) -> Result<T>,
) -> T {
    let files = SEED.map(|(name, line)| (file(name), document(namespace, name, line)));
    let files = files
        .each_ref()
        .map(|(path, text)| (path.as_str(), text.as_str()));
    create(&files).unwrap()
}

/// Returns the objects of a mirror, with overrides for `spec.pullRequests` and `spec.pullRequest`.
pub(super) fn mirror(
    host: &dyn Host,
    namespace: &str,
    branch: &str,
    provider: &Value,
    pull: &Value,
) -> Vec<Value> {
    let mirror = Mirror {
        namespace: namespace.to_owned(),
        credential: host.credential(),
        branch: branch.to_owned(),
        ..Mirror::at(&host.url())
    };
    let mut objects = mirror.objects();
    for object in &mut objects {
        if object["kind"] == "GitProvider" {
            let api = json!({"host": host.kind(), "apiURL": host.api_url()});
            object["spec"]["pullRequests"] = overlay(api, provider);
        } else if object["kind"] == "GitBranch" {
            object["spec"]["pullRequest"] = pull.clone();
        }
    }
    objects
}

/// Setting up.
impl<'a> Case<'a> {
    /// Creates the namespace and its ConfigMaps.
    pub(super) fn new(name: &'a str, cluster: &'a Cluster, host: &'a dyn Host) -> Self {
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        cluster.alice.create(&namespace).unwrap();
        let case = Self {
            name,
            cluster,
            host,
            branch: "reverser/shop",
            phases: None,
        };
        for (object, line) in SEED {
            case.create(serde_yaml::from_str(&document(name, object, line)).unwrap());
        }
        case
    }

    pub(super) fn connect(&self) {
        self.connect_with(&json!({}), &json!({}));
    }

    /// Creates the [`mirror`], and waits until it has found nothing to propose.
    pub(super) fn connect_with(&self, provider: &Value, pull: &Value) {
        for object in mirror(self.host, self.name, self.branch, provider, pull) {
            if object["kind"] != "Namespace" {
                self.create(object);
            }
        }
        self.wait("a Ready target", || {
            let target = self.get(&self.path("gittargets/demo"))?;
            ensure!(condition(&target, "Ready")["status"] == "True");
            Ok(())
        });
        self.wait_reason(true, "NothingToPropose");
    }

    /// Connects, and returns the pull request for Alice's `color: red`.
    pub(super) fn propose_red(&self) -> PullRequest {
        self.connect();
        self.set_color("red");
        self.wait_proposed(1, &["color: red"])
    }

    /// Deletes the mirror, so that later operators have less to do.
    pub(super) fn disconnect(&self) {
        for resource in ["watchrules", "gittargets", "gitbranches", "gitproviders"] {
            self.delete(&self.path(resource));
        }
    }
}

/// Acting.
impl Case<'_> {
    /// Returns the API path of an object of ours, such as `gitbranches/main`.
    pub(super) fn path(&self, object: &str) -> String {
        format!(
            "/apis/configbutler.ai/v1alpha3/namespaces/{}/{object}",
            self.name
        )
    }

    pub(super) fn create(&self, mut object: Value) {
        object["metadata"]["namespace"] = json!(self.name);
        self.cluster.alice.create(&object).unwrap();
    }

    pub(super) fn patch(&self, path: &str, patch: &Value) {
        self.cluster.alice.merge(path, patch).unwrap();
    }

    pub(super) fn delete(&self, path: &str) {
        let alice = &self.cluster.alice;
        alice
            .request("DELETE", path, "application/json", "")
            .unwrap();
    }

    /// Edits `web` as Alice.
    pub(super) fn set_color(&self, color: &str) {
        let path = api::config_map(self.name, "web") + "?fieldManager=kubectl-edit";
        self.patch(&path, &json!({"data": {"color": color}}));
    }

    /// Edits `db` as Bob.
    pub(super) fn set_size(&self, size: &str) {
        let (path, patch) = (
            api::config_map(self.name, "db"),
            json!({"data": {"size": size}}),
        );
        self.cluster.bob.merge(&path, &patch).unwrap();
    }

    /// Merges a pull request and leaves its branch.
    pub(super) fn merge(&self, pull: &PullRequest, method: MergeMethod) {
        self.host.merge(pull.number, method, false).unwrap();
    }

    /// Has the operator read the pull request now, instead of within a minute.
    pub(super) fn reconcile(&self) {
        self.request(
            &self.path("gitbranches/main"),
            "reconcile.configbutler.ai/requestedAt",
        );
    }

    /// Requests a reconcile with that annotation, and waits until it is handled.
    pub(super) fn request(&self, path: &str, annotation: &str) {
        let now = jiff::Timestamp::now().to_string();
        self.patch(
            path,
            &json!({"metadata": {"annotations": {annotation: now}}}),
        );
        self.wait_text(path, "/status/lastHandledReconcileAt", &now);
    }

    /// Waits until all cases are ready for that phase, and the operator is in it.
    pub(super) fn reach(&self, phase: Phase) {
        self.phases.as_ref().unwrap().reach(phase);
        if phase == Phase::Restarted {
            let label = format!("gittarget_namespace=\"{}\"", self.name);
            self.wait("the new process to list the objects", || {
                let scrape = Scrape::of(self.cluster.metrics_port)?;
                ensure!(scrape.sum("watch_replay_duration_seconds_count", &[&label]) > 0.0);
                Ok(())
            });
        }
    }
}

/// Observing.
impl Case<'_> {
    pub(super) fn get(&self, path: &str) -> Result<Value> {
        let body = self
            .cluster
            .alice
            .request("GET", path, "application/json", "")?;
        Ok(serde_json::from_str(&body)?)
    }

    pub(super) fn git(&self, arguments: &[&str]) -> Result<String> {
        self.host.repository().git(arguments)
    }

    pub(super) fn tip(&self) -> Option<String> {
        self.host.repository().branch(self.branch)
    }

    /// Returns the authors of the edits that `main` lacks, oldest first.
    pub(super) fn authors(&self) -> Vec<String> {
        let log = [
            "log",
            "--reverse",
            "--no-merges",
            "--format=%an",
            self.branch,
            "^main",
        ];
        self.git(&log).unwrap().lines().map(str::to_owned).collect()
    }

    pub(super) fn states(&self) -> Vec<State> {
        let pulls = self.host.pull_requests().unwrap();
        pulls.iter().map(|pull| pull.state).collect()
    }

    #[track_caller]
    pub(super) fn wait<T>(&self, what: &str, mut probe: impl FnMut() -> Result<T>) -> T {
        let paced = || probe().inspect_err(|_| thread::sleep(PROBE_PAUSE));
        wait::until_ok(what, TIMEOUT, paced).unwrap()
    }

    /// Waits until the JSON at a pointer of an object contains that text.
    #[track_caller]
    pub(super) fn wait_text(&self, path: &str, pointer: &str, text: &str) {
        self.wait(&format!("{text} in {pointer} of {path}"), || {
            let object = self.get(path)?;
            let found = object
                .pointer(pointer)
                .map(Value::to_string)
                .unwrap_or_default();
            ensure!(
                found.contains(text),
                "{found}; status: {}",
                object["status"]
            );
            Ok(())
        });
    }

    /// Waits for a GitChange of that pull request in that state.
    #[track_caller]
    pub(super) fn wait_change(&self, state: &str, pull: &PullRequest) {
        let path = format!(
            "/apis/views.configbutler.ai/v1alpha1/namespaces/{}/gitchanges?fieldSelector=status.state%3D{state}",
            self.name
        );
        self.wait_text(&path, "/items", &pull.url);
    }

    /// Waits for a reason of `PullRequestReady` and for `Ready` to follow, and returns the message.
    #[track_caller]
    pub(super) fn wait_reason(&self, is_ready: bool, reason: &str) -> String {
        self.wait(reason, || {
            let branch = self.get(&self.path("gitbranches/main"))?;
            let found = condition(&branch, "PullRequestReady");
            ensure!(found["reason"] == reason, "{found}");
            for one in [found, condition(&branch, "Ready")] {
                ensure!((one["status"] == "True") == is_ready, "{one}");
            }
            Ok(found["message"].to_string())
        })
    }

    /// Waits until a ConfigMap has that line on the branch.
    #[track_caller]
    pub(super) fn wait_pushed(&self, name: &str, line: &str) {
        self.wait(&format!("{line} on the branch"), || {
            let text = self.host.repository().file(self.branch, &file(name))?;
            ensure!(text.contains(line), "{text}");
            Ok(())
        });
    }

    /// Waits until there are `count` pull requests, and the last is open, in the status, and changes exactly these
    /// lines, which are sorted.
    #[track_caller]
    pub(super) fn wait_proposed(&self, count: usize, lines: &[&str]) -> PullRequest {
        let pull = self.wait(&format!("pull request {count} with {lines:?}"), || {
            let diff = self.git(&["diff", "--unified=0", &format!("main...{}", self.branch)])?;
            let mut added: Vec<&str> = diff
                .lines()
                .filter_map(|line| line.strip_prefix("+  "))
                .collect();
            added.sort_unstable();
            ensure!(
                added == lines && diff.matches("\n-  ").count() == lines.len(),
                "{diff}"
            );
            let branch = self.get(&self.path("gitbranches/main"))?;
            let link = &branch["status"]["pullRequest"];
            ensure!(link["state"] == "Open", "{link}");
            let mut pulls = self.host.pull_requests()?;
            ensure!(pulls.len() == count, "there are {}", pulls.len());
            let pull = pulls.pop().context("there is none")?;
            ensure!(pull.state == State::Open, "{pull:?}");
            ensure!(
                link["number"] == pull.number && link["url"] == pull.url,
                "{link}"
            );
            Ok(pull)
        });
        assert_eq!(
            [pull.head.as_str(), pull.base.as_str()],
            [self.branch, "main"]
        );
        self.wait_reason(true, "PullRequestOpen");
        pull
    }

    /// Waits until the last description lists exactly these updates, as ConfigMap and user, and returns it.
    #[track_caller]
    pub(super) fn wait_described(&self, updates: &[(&str, &str)]) -> String {
        self.wait(&format!("a description of {updates:?}"), || {
            let text = self
                .host
                .pull_requests()?
                .pop()
                .context("there is none")?
                .description;
            ensure!(
                text.matches("- `configmaps ").count() == updates.len(),
                "{text}"
            );
            for (name, user) in updates {
                let wanted = format!("- `configmaps {}/{name}` updated by `{user}`", self.name);
                ensure!(text.lines().any(|line| line == wanted), "{text}");
            }
            Ok(text)
        })
    }

    /// Waits until the status shows that state, with nothing left to propose.
    #[track_caller]
    pub(super) fn wait_ended(&self, state: &str) {
        self.wait_text(
            &self.path("gitbranches/main"),
            "/status/pullRequest/state",
            state,
        );
        self.wait_reason(true, "NothingToPropose");
    }

    /// Also waits until the branch is gone.
    #[track_caller]
    pub(super) fn wait_finished(&self, state: &str) {
        self.wait_ended(state);
        self.wait("the branch to be deleted", || {
            ensure!(self.tip().is_none());
            Ok(())
        });
    }

    /// Asserts that the branch stays where it is for a while, and the states of all pull requests after that.
    #[track_caller]
    pub(super) fn stay_quiet(&self, duration: Duration, states: &[State]) {
        let tip = self.tip();
        thread::sleep(duration);
        assert_eq!(self.tip(), tip);
        assert_eq!(self.states(), states);
    }
}

impl Drop for Case<'_> {
    fn drop(&mut self) {
        if !thread::panicking() {
            return;
        }
        let [branch, target] = ["gitbranches/main", "gittargets/demo"]
            .map(|object| self.get(&self.path(object)).unwrap_or_default());
        let log = self.git(&["log", "--all", "--graph", "-20", "--format=%h%d %an: %s"]);
        eprintln!(
            "--- {}\n{}GitTarget: {}\n{}\n{:?}",
            self.name,
            serde_yaml::to_string(&branch["status"]).unwrap_or_default(),
            condition(&target, "Ready"),
            log.unwrap_or_default(),
            self.host.pull_requests()
        );
    }
}

fn condition<'a>(object: &'a Value, kind: &str) -> &'a Value {
    let mut conditions = object["status"]["conditions"]
        .as_array()
        .into_iter()
        .flatten();
    conditions
        .find(|one| one["type"] == kind)
        .unwrap_or(&Value::Null)
}
