//! One test's shared folder: a namespace, a repository, an applier, a target and perhaps a claim, all of one name.
//!
//! It starts with the ConfigMaps `web` (`color: blue`, `size: small`) and `db` (`size: small`).

use std::fmt::Display;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context, Result, ensure};
use e2e::chart::overlay;
use e2e::env::{GIT_PASSWORD, GIT_USER, OPERATOR_NAMESPACE};
use serde_json::{Map, Value, json};
use testkit::admission::Pause;
use testkit::{ControlPlane, GitClone, Kubeconfig, Process, Repository, Workbench, appliers, wait};

use super::client::{
    self, BRANCH_STATUS, CONFIG_MAP, Client, GIT_BRANCH, GIT_PROVIDER, GIT_TARGET, KUBE_PROVIDER,
    Resource, SECRET, WATCH_RULE, condition,
};
use super::suite::{Permit, Suite};
use super::tree::{PATH, SUPPLIED_LABEL, Tree};

/// The author of foreign commits.
pub(super) const COLLEAGUE: &str = "Second Person";
/// How long nothing may happen before a folder counts as settled: longer than a commit window, the wait for an
/// author and the push interval together.
pub(super) const QUIET: Duration = Duration::from_secs(6);

#[derive(Default)]
pub(super) struct Options {
    /// No other test runs meanwhile, so this one may stop the operator.
    pub(super) alone: bool,
    /// The folder has a kustomization.yaml that labels every object `team: red`.
    pub(super) kustomize: bool,
    /// The cluster that is mirrored and applied to, if it is not the applier's own.
    pub(super) workload: Option<ControlPlane>,
    /// Overrides for the claim's spec.
    pub(super) claim: Map<String, Value>,
    /// Overrides for the target's spec.
    pub(super) target: Map<String, Value>,
}

impl Options {
    pub(super) fn alone() -> Self {
        Self {
            alone: true,
            ..Self::default()
        }
    }

    pub(super) fn claim(mut self, field: &str, value: Value) -> Self {
        self.claim.insert(field.to_owned(), value);
        self
    }

    pub(super) fn target(mut self, field: &str, value: Value) -> Self {
        self.target.insert(field.to_owned(), value);
        self
    }

    /// The commit window stays open for longer than a test waits.
    pub(super) fn long_window(self) -> Self {
        let window = json!({"idleTimeout": "5m", "maxDuration": "5m"});
        self.target("commit", json!({"window": window}))
    }
}

/// An operation in the claim's status, as it was last seen.
#[derive(Debug, PartialEq)]
pub(super) struct Operation {
    token: Value,
    /// Empty for one that somebody else started.
    pub(super) reason: String,
    pub(super) phase: String,
}

pub(super) struct Folder {
    pub(super) suite: &'static Suite,
    pub(super) name: String,
    pub(super) url: String,
    pub(super) repository: Repository,
    pub(super) options: Options,
    pub(super) colleague: Mutex<GitClone>,
    /// The paths of the appliers that correct drift.
    pub(super) correcting: Mutex<Vec<String>>,
    workload: Option<Client>,
    /// Watches of the claims and of the applier. Their logs have one event per line.
    watches: [Process; 2],
    /// Kept when the test fails.
    pub(super) workbench: Workbench,
    _permit: Permit,
}

/// Setting up.
impl Folder {
    /// Returns a folder that is applied, mirrored and held by a claim.
    pub(super) fn claimed(suite: &'static Suite, options: Options) -> Self {
        let folder = Self::applied(suite, options);
        folder.hold();
        folder
    }

    /// Returns a folder that its applier has applied, and that the operator does not know yet.
    pub(super) fn applied(suite: &'static Suite, options: Options) -> Self {
        let folder = Self::committed(suite, options);
        suite.applier.create(&folder);
        folder.wait_applied();
        folder
    }

    /// Returns a folder that exists only in Git.
    pub(super) fn committed(suite: &'static Suite, options: Options) -> Self {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let permit = suite.permit(options.alone);
        let name = format!("shop-{:02}", COUNT.fetch_add(1, Ordering::SeqCst));
        let (repository, colleague, url) = {
            let git = &suite.env().git;
            let repository = git.create_repository(&name).unwrap();
            (repository, git.clone(&name).unwrap(), git.url(&name))
        };
        repository.require_fast_forwards().unwrap();
        let documents = first_documents(&name, options.kustomize);
        Tree::default().write(&colleague, &documents).unwrap();
        colleague.commit("Add the shop").unwrap();
        colleague.push().unwrap();

        suite.client.create_namespace(&name);
        let kinds = suite.applier.kinds();
        let workbench = Workbench::new(&name).unwrap();
        let watch = |log: &str, collection: String, selector: String| {
            let path = format!("{collection}?watch=true&timeoutSeconds=7200&{selector}");
            let mut command = suite.client.kubectl.command();
            command.args(["get", "--raw", &path]);
            workbench.start(log, &mut command).unwrap()
        };
        let selector = || format!("fieldSelector=metadata.name={name}");
        let appliers = kinds.applier.collection(kinds.namespace);
        let watches = [
            watch("claim", kinds.claim.collection(&name), selector()),
            watch("applier", appliers, selector()),
        ];
        Self {
            suite,
            url,
            repository,
            colleague: Mutex::new(colleague),
            correcting: Mutex::default(),
            workload: options.workload.as_ref().map(Client::start),
            options,
            watches,
            workbench,
            name,
            _permit: permit,
        }
    }

    /// Creates the claim and the target, and waits until the applier is held and has converged.
    pub(super) fn hold(&self) {
        self.create_claim(&self.name);
        self.mirror();
        self.wait_condition(&self.claim_path(), "InControl", "True", "");
        self.wait_condition(&self.target_path(), "Ready", "True", "");
        self.wait_operations("CatchUp", 1);
        self.wait_equal();
    }

    pub(super) fn create_claim(&self, name: &str) {
        let kinds = self.suite.applier.kinds();
        let spec = json!({
            "kubeProviderRef": {"name": "local", "namespace": OPERATOR_NAMESPACE},
            kinds.reference: {"name": self.name, "namespace": kinds.namespace},
            "catchUpAfter": "0s",
        });
        self.create(kinds.claim, name, with(spec, &self.options.claim));
    }

    /// Creates the target that names the claim, and what it needs.
    pub(super) fn mirror(&self) {
        self.connect(&self.url);
        self.create_target(&self.name, PATH, mirrored_types());
    }

    /// Creates the GitProvider and the GitBranch.
    pub(super) fn connect(&self, url: &str) {
        let (client, name) = (&self.suite.client, &self.name);
        let credential = json!({"username": GIT_USER, "password": GIT_PASSWORD});
        client.create(SECRET, name, name, json!({"stringData": credential}));
        let grant = json!({"consumerNamespaces": {"from": "Same"}, "branchPatterns": ["*"]});
        let provider =
            json!({"url": url, "secretRef": {"name": name}, "allowedGitBranches": [grant]});
        self.create(GIT_PROVIDER, name, provider);
        let branch = json!({"gitProviderRef": {"name": name}, "branch": "main"});
        self.create(GIT_BRANCH, name, branch);
    }

    /// Creates a target that names the claim of the same name.
    pub(super) fn create_target(&self, name: &str, path: &str, rules: Value) {
        let claim = json!({"kind": self.suite.applier.kinds().claim.kind, "name": name});
        self.create_target_with(name, path, rules, claim);
    }

    /// Creates a target and its rule. `claim` may be null.
    pub(super) fn create_target_with(&self, name: &str, path: &str, rules: Value, claim: Value) {
        let spec = json!({
            "gitBranchRef": {"name": self.name},
            "kubeProviderRef": {"name": "local", "namespace": OPERATOR_NAMESPACE},
            "path": path,
            "commit": {"window": {"idleTimeout": "500ms"}},
            "applierClaimRef": claim,
        });
        self.create(GIT_TARGET, name, with(spec, &self.options.target));
        let rule = json!({"gitTargetRef": {"name": name}, "rules": rules});
        self.create(WATCH_RULE, name, rule);
    }

    /// Creates a KubeProvider that admits this namespace's targets and claims.
    pub(super) fn create_kube_provider(&self, name: &str, kubeconfig: &Kubeconfig) {
        let secret = json!({"stringData": {"value": kubeconfig.text().unwrap()}});
        self.suite.client.create(SECRET, &self.name, name, secret);
        let grant = json!({"consumerNamespaces": {"from": "Same"}, "applierNamespaces": ["*"]});
        let spec = json!({"secretRef": {"name": name}, "allowedApplierClaims": [grant]});
        self.create(KUBE_PROVIDER, name, spec);
    }

    pub(super) fn create(&self, resource: Resource, name: &str, spec: Value) {
        let fields = json!({"spec": spec});
        self.suite.client.create(resource, &self.name, name, fields);
    }

    pub(super) fn claim_path(&self) -> String {
        self.path(self.suite.applier.kinds().claim)
    }

    pub(super) fn target_path(&self) -> String {
        self.path(GIT_TARGET)
    }

    pub(super) fn applier_path(&self) -> String {
        let kinds = self.suite.applier.kinds();
        kinds.applier.path(kinds.namespace, &self.name)
    }

    pub(super) fn path(&self, resource: Resource) -> String {
        resource.path(&self.name, &self.name)
    }
}

/// Acting, as a user of the cluster and as a colleague who uses Git.
impl Folder {
    /// Returns the cluster that is mirrored.
    pub(super) fn cluster(&self) -> &Client {
        self.workload.as_ref().unwrap_or(&self.suite.client)
    }

    /// Sets a key of a live ConfigMap.
    pub(super) fn edit(&self, name: &str, key: &str, value: &str) {
        let patch = json!({"data": {key: value}});
        self.cluster().patch(&self.config_map(name), patch);
    }

    /// Pushes a commit that sets a key of a ConfigMap, and delivers a push notice.
    pub(super) fn push_value(&self, name: &str, key: &str, value: &str) -> String {
        self.push(|documents| documents[name]["data"][key] = json!(value))
    }

    /// Pushes a commit and delivers a push notice.
    pub(super) fn push(&self, change: impl Fn(&mut Map<String, Value>)) -> String {
        let commit = self.push_unnoticed(change);
        self.suite.notify(&self.url);
        commit
    }

    /// Pushes a commit on top of the tip, and starts over when the operator pushes first.
    pub(super) fn push_unnoticed(&self, change: impl Fn(&mut Map<String, Value>)) -> String {
        let clone = self.colleague.lock().unwrap();
        self.wait("the colleague's push", || {
            clone.git(&["fetch", "--quiet"])?;
            clone.git(&["reset", "--quiet", "--hard", "origin/main"])?;
            let tree = Tree::read(&self.repository, &clone.head()?)?;
            let mut documents = tree.documents.clone();
            change(&mut documents);
            tree.write(&clone, &documents)?;
            let commit = clone.commit("Change the shop")?;
            clone.push()?;
            Ok(commit)
        })
    }

    /// Starts an apply and pauses it before it has read any ConfigMap. Both appliers begin with the Namespace.
    pub(super) fn pause_an_apply(&self) -> Pause {
        let name = self.name.clone();
        let pause = self.suite.admission.pause(move |request| {
            request["kind"]["kind"] == "Namespace"
                && request["name"] == name
                && request["userInfo"]["username"] == appliers::USER
        });
        let labels = json!({"release": jiff::Timestamp::now().as_millisecond().to_string()});
        self.push(|documents| documents["namespace"]["metadata"]["labels"] = labels.clone());
        pause.wait_reached().unwrap();
        pause
    }
}

/// Observing.
impl Folder {
    pub(super) fn config_map(&self, name: &str) -> String {
        CONFIG_MAP.path(&self.name, name)
    }

    pub(super) fn live(&self, name: &str) -> Result<Value> {
        self.cluster().get(&self.config_map(name))
    }

    pub(super) fn tip(&self) -> String {
        self.repository.branch("main").unwrap()
    }

    pub(super) fn git(&self) -> Tree {
        Tree::read(&self.repository, "main").unwrap()
    }

    pub(super) fn claim(&self) -> Value {
        self.suite.client.get(&self.claim_path()).unwrap()
    }

    pub(super) fn applier(&self) -> Value {
        self.suite.client.get(&self.applier_path()).unwrap()
    }

    /// Returns the authors of the operator's commits, oldest first.
    pub(super) fn our_commits(&self) -> Vec<String> {
        let log = ["log", "--reverse", "--format=%an", "main"];
        let log = self.repository.git(&log).unwrap();
        let ours = log.lines().filter(|author| *author != COLLEAGUE);
        ours.map(str::to_owned).collect()
    }

    /// Returns the values that a key of a ConfigMap has had in Git, oldest first.
    pub(super) fn values_in_git(&self, name: &str, key: &str) -> Vec<String> {
        let commits = self.repository.commits("main").unwrap();
        let value = |commit: &String| {
            let tree = Tree::read(&self.repository, commit).unwrap();
            text(&tree.get(name)["data"][key])
        };
        let mut values: Vec<_> = commits.iter().rev().map(value).collect();
        values.dedup();
        values
    }

    /// Returns every state that the claim has had.
    pub(super) fn claim_history(&self) -> Vec<Value> {
        history(&self.watches[0])
    }

    /// Returns every state that the applier has had.
    pub(super) fn applier_history(&self) -> Vec<Value> {
        history(&self.watches[1])
    }

    /// Counts the applies that were started, according to the applier's own object.
    pub(super) fn applies(&self) -> usize {
        let is_requested = |state| self.suite.applier.is_requested(state);
        let history = self.applier_history();
        let states: Vec<bool> = history.iter().map(is_requested).collect();
        states.windows(2).filter(|two| !two[0] && two[1]).count()
    }

    pub(super) fn operations(&self) -> Vec<Operation> {
        let mut operations: Vec<Operation> = Vec::new();
        for claim in self.claim_history() {
            let seen = &claim["status"]["operation"];
            if seen.is_object() {
                operations.pop_if(|last| last.token == seen["token"]);
                operations.push(Operation {
                    token: seen["token"].clone(),
                    reason: text(&seen["reason"]),
                    phase: text(&seen["phase"]),
                });
            }
        }
        operations
    }

    /// Returns the reasons of the operations after the first converge.
    pub(super) fn reasons(&self) -> Vec<String> {
        let operations = self.operations().into_iter().skip(1);
        operations.map(|operation| operation.reason).collect()
    }

    #[track_caller]
    pub(super) fn wait<T>(&self, what: impl Display, probe: impl FnMut() -> Result<T>) -> T {
        wait::until_ok(what, wait::GENEROUS, probe).unwrap()
    }

    /// Waits for a condition of an object in the operator's cluster. An empty reason matches any.
    #[track_caller]
    pub(super) fn wait_condition(
        &self,
        path: &str,
        kind: &str,
        status: &str,
        reason: &str,
    ) -> Value {
        self.wait(format!("{kind}={status} {reason} on {path}"), || {
            let object = self.suite.client.get(path)?;
            let found = condition(&object, kind);
            let has_reason = reason.is_empty() || found["reason"] == reason;
            ensure!(found["status"] == status && has_reason, "{found}");
            Ok(found.clone())
        })
    }

    /// Waits until so many operations with that reason have succeeded.
    #[track_caller]
    pub(super) fn wait_operations(&self, reason: &str, count: usize) {
        self.wait(format!("{count} successful {reason}"), || {
            let operations = self.operations();
            let counts = |one: &&Operation| one.reason == reason && one.phase == "Succeeded";
            let found = operations.iter().filter(counts).count();
            ensure!(found >= count, "{operations:?}");
            Ok(())
        });
    }

    /// Waits until the applier says that it has applied the tip.
    #[track_caller]
    pub(super) fn wait_applied(&self) {
        self.wait("the tip to be applied", || {
            let applier = self.suite.client.get(&self.applier_path())?;
            let applied = self.suite.applier.applied(&applier);
            ensure!(applied == Some(&self.tip()), "{}", applier["status"]);
            Ok(())
        });
    }

    #[track_caller]
    pub(super) fn wait_live(&self, name: &str, key: &str, value: &str) {
        self.wait(format!("{key}: {value} in the live {name}"), || {
            let data = &self.live(name)?["data"];
            ensure!(data[key] == value, "{data}");
            Ok(())
        });
    }

    #[track_caller]
    pub(super) fn wait_in_git(&self, name: &str, key: &str, value: &str) {
        self.wait(format!("{key}: {value} in {name} in Git"), || {
            let tree = self.git();
            ensure!(tree.get(name)["data"][key] == value, "{}", tree.get(name));
            Ok(())
        });
    }

    #[track_caller]
    pub(super) fn wait_open_window(&self) {
        self.wait("an open commit window", || {
            let view = self.suite.client.get(&self.path(BRANCH_STATUS))?;
            let status = &view["status"];
            ensure!(
                status["window"].is_object() || status["pendingWrites"] != 0,
                "{view}"
            );
            Ok(())
        });
    }

    /// Waits until the cluster equals Git, the applier is held, and no apply or repair is outstanding.
    #[track_caller]
    pub(super) fn wait_equal(&self) {
        self.wait("the cluster to equal Git", || self.check_equal());
    }

    pub(super) fn check_equal(&self) -> Result<()> {
        let claim = self.claim();
        let status = &claim["status"];
        let is_idle = status["operation"]["phase"] == "Succeeded"
            && status["repairPending"] != true
            && condition(&claim, "Ready")["status"] == "True";
        ensure!(is_idle, "the claim is not idle: {status}");
        let (applier, object) = (&self.suite.applier, self.applier());
        let is_held = !applier.is_automatic(&object) && !applier.is_requested(&object);
        ensure!(is_held, "the applier is not held");
        self.git().compare(self.cluster(), &self.name)
    }

    /// Waits until the cluster equals Git and a quiet period has passed without a commit or an apply.
    #[track_caller]
    pub(super) fn settle(&self) {
        self.wait("the folder to settle", || {
            self.check_equal()?;
            self.check_quiet(QUIET)?;
            self.check_equal()
        });
    }

    /// Fails if a commit or an apply happens within [`QUIET`].
    pub(super) fn stay_quiet(&self) {
        self.check_quiet(QUIET).unwrap();
    }

    pub(super) fn check_quiet(&self, duration: Duration) -> Result<()> {
        let (tip, applies) = (self.tip(), self.applies());
        thread::sleep(duration);
        ensure!(self.tip() == tip, "there was another commit");
        ensure!(self.applies() == applies, "there was another apply");
        Ok(())
    }

    /// Asserts the data of a ConfigMap, live and in Git.
    #[track_caller]
    pub(super) fn assert_data(&self, name: &str, data: Value) {
        assert_eq!(self.git().get(name)["data"], data, "{name} in Git");
        assert_eq!(self.live(name).unwrap()["data"], data, "the live {name}");
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        if thread::panicking() {
            super::report::write(self);
        }
        let claim = self.suite.applier.kinds().claim;
        for resource in [claim, WATCH_RULE, GIT_TARGET, GIT_BRANCH, KUBE_PROVIDER] {
            // Only so that later restarts of the operator have less to do.
            let collection = resource.collection(&self.name);
            self.suite.client.delete(&collection).ok();
        }
        // Drift correction would keep the machine busy for the rest of the suite.
        for path in self.correcting.get_mut().unwrap().drain(..) {
            let off = self.suite.applier.switch(false);
            self.suite.client.try_patch(&path, off).ok();
        }
        if self.options.alone {
            let started = self.suite.start_operator(true);
            let started = started.context("the operator does not start again");
            assert!(started.is_ok() || thread::panicking(), "{started:?}");
        }
    }
}

/// Returns the entries of a WatchRule for the types that [`Tree::compare`] looks at.
pub(super) fn mirrored_types() -> Value {
    json!([
        {"apiGroups": [""], "resources": ["configmaps"]},
        {"apiGroups": ["apps"], "resources": ["deployments"]},
    ])
}

/// Returns a reference to a KubeProvider in the folder's own namespace.
pub(super) fn own_provider(name: &str) -> Value {
    json!({"name": name})
}

fn with(mut spec: Value, fields: &Map<String, Value>) -> Value {
    spec.as_object_mut().unwrap().extend(fields.clone());
    spec
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn history(watch: &Process) -> Vec<Value> {
    let events = fs::read_to_string(watch.log_path()).unwrap();
    // The last line may be incomplete.
    let parse = |line| serde_json::from_str::<Value>(line).ok();
    let events = events.lines().filter_map(parse);
    events.map(|mut event| event["object"].take()).collect()
}

fn first_documents(namespace: &str, kustomize: bool) -> Map<String, Value> {
    let config_map = |name, data| CONFIG_MAP.object(namespace, name, json!({"data": data}));
    let mut documents = json!({
        "namespace": client::namespace(namespace),
        "web": config_map("web", json!({"color": "blue", "size": "small"})),
        "db": config_map("db", json!({"size": "small"})),
    });
    if kustomize {
        let kustomization = json!({
            "apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization",
            "resources": ["namespace.yaml", "web.yaml", "db.yaml"],
            "labels": [{"pairs": {SUPPLIED_LABEL: "red"}}],
        });
        documents = overlay(documents, &json!({"kustomization": kustomization}));
    }
    serde_json::from_value(documents).unwrap()
}
