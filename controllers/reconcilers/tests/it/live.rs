//! The reconcilers with a real supervisor, API server and Git host. Objects are applied in any order, and each
//! misconfiguration is reported and recovers once it is fixed.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use kube::Client;
use kube::config::{Config, KubeConfigOptions, Kubeconfig};
use policy::InClusterConsent;
use reconcilers::{KubeConfigPolicy, Reconcilers, Settings, Stop};
use repository::{Limits, ProxyPolicy};
use serde_json::Value;
use status_store::DirectoryWriter;
use status_store::metrics::Registrar;
use supervisor::Supervisor;
use testkit::{Access, ControlPlane, GitServer, Kubectl, wait};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use writer::SystemClock;

/// A control plane with our kinds, a Git host, and the operator's controllers between them.
struct Fixture {
    /// Declared first, so that it is dropped before the servers that it uses.
    _operator: Operator,
    kubectl: Kubectl,
    git: GitServer,
    _control_plane: ControlPlane,
    _data: tempfile::TempDir,
}

struct Operator {
    runtime: Runtime,
    supervisor: JoinSet<()>,
    reconcilers: JoinSet<()>,
    stop: Stop,
}

impl Drop for Operator {
    fn drop(&mut self) {
        self.stop.orders.cancel();
        self.runtime
            .block_on(async { while self.supervisor.join_next().await.is_some() {} });
        self.stop.reports.cancel();
        self.runtime
            .block_on(async { while self.reconcilers.join_next().await.is_some() {} });
    }
}

impl Fixture {
    fn set() -> Result<Self> {
        let control_plane = ControlPlane::start()?;
        let git = GitServer::builder()
            .access(Access::basic("bot", "right"))
            .start()?;
        git.create_repository("config")?;
        let kubectl = control_plane.as_admin()?;
        for crd in crds::all() {
            kubectl.apply(&serde_json::to_string(&crd)?)?;
        }
        kubectl.wait_for_crds()?;
        let data = tempfile::tempdir()?;
        let operator = Operator::start(&control_plane, data.path())?;
        Ok(Self {
            kubectl,
            git,
            _operator: operator,
            _control_plane: control_plane,
            _data: data,
        })
    }

    /// Waits until a condition of an object reads `Status Reason`.
    fn expect(&self, object: &str, type_: &str, wanted: &str) -> Result<()> {
        wait::until_ok(
            format!("{object} to have {type_} {wanted}"),
            wait::GENEROUS,
            || {
                let found = self.condition(object, type_)?;
                if found == wanted {
                    Ok(())
                } else {
                    bail!("it has {found}")
                }
            },
        )
    }

    fn condition(&self, object: &str, type_: &str) -> Result<String> {
        let read = self.kubectl.json(&["get", object])?;
        let conditions = read["status"]["conditions"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        let condition = conditions
            .iter()
            .find(|condition| condition["type"] == type_);
        let condition = condition.with_context(|| format!("{object} has no condition {type_}"))?;
        let text = |field: &str| condition[field].as_str().unwrap_or_default().to_owned();
        Ok(format!("{} {}", text("status"), text("reason")))
    }

    fn apply_secret(&self, password: &str) -> Result<()> {
        self.kubectl.apply(&format!(
            "{{apiVersion: v1, kind: Secret, metadata: {{name: git-creds}}, \
             stringData: {{username: bot, password: {password}}}}}"
        ))?;
        Ok(())
    }

    fn apply_provider(&self, patterns: &str) -> Result<()> {
        let url = self.git.url("config");
        self.kubectl.apply(&format!(
            "apiVersion: configbutler.ai/v1alpha3\nkind: GitProvider\nmetadata: {{name: repo}}\nspec:\n  \
             url: {url}\n  secretRef: {{name: git-creds}}\n  allowedGitBranches:\n  - \
             consumerNamespaces: {{from: Same}}\n    branchPatterns: {patterns}\n"
        ))?;
        Ok(())
    }

    fn apply_branch(&self, name: &str) -> Result<()> {
        self.kubectl.apply(&format!(
            "{{apiVersion: configbutler.ai/v1alpha3, kind: GitBranch, metadata: {{name: {name}}}, \
             spec: {{gitProviderRef: {{name: repo}}, branch: main}}}}"
        ))?;
        Ok(())
    }

    fn apply_target(&self) -> Result<()> {
        self.kubectl.apply(
            "{apiVersion: configbutler.ai/v1alpha3, kind: GitTarget, metadata: {name: apps}, spec: \
             {gitBranchRef: {name: live}, kubeProviderRef: {name: local}, path: apps, commit: {window: \
             {idleTimeout: 0s}}}}",
        )?;
        self.kubectl.apply(
            "{apiVersion: configbutler.ai/v1alpha3, kind: WatchRule, metadata: {name: all}, spec: \
             {gitTargetRef: {name: apps}, rules: [{apiGroups: [''], resources: [configmaps]}]}}",
        )?;
        Ok(())
    }

    fn apply_kube_provider(&self, name: &str) -> Result<()> {
        self.kubectl.apply(&format!(
            "{{apiVersion: configbutler.ai/v1alpha3, kind: KubeProvider, metadata: {{name: {name}}}, \
             spec: {{inCluster: {{}}}}}}"
        ))?;
        Ok(())
    }

    fn events(&self) -> Result<Vec<String>> {
        let list = self.kubectl.json(&["get", "events"])?;
        let items = list["items"].as_array().cloned().unwrap_or_default();
        let text = |event: &Value| {
            let (about, reason) = (&event["involvedObject"], &event["reason"]);
            format!(
                "{}/{} {}",
                about["kind"].as_str().unwrap_or_default(),
                about["name"].as_str().unwrap_or_default(),
                reason.as_str().unwrap_or_default()
            )
        };
        Ok(items.iter().map(text).collect())
    }
}

impl Operator {
    fn start(control_plane: &ControlPlane, data: &std::path::Path) -> Result<Self> {
        // A second test in this process finds it installed.
        tls_provider::install();
        let runtime = Runtime::new()?;
        let stop = Stop::default();
        let (mut supervisor_tasks, mut reconciler_tasks) = (JoinSet::new(), JoinSet::new());
        let kubeconfig = Kubeconfig::from_yaml(&control_plane.admin().text()?)?;
        runtime.block_on(async {
            let config =
                Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?;
            let client = Client::try_from(config)?;
            let clock: Arc<dyn writer::Clock> = Arc::new(SystemClock::start());
            let (occurrences, announced) = mpsc::channel(64);
            let directory = DirectoryWriter::new();
            let mut registrar = Registrar::new("test");
            let reader = directory.reader();
            let (supervisor, handle) = Supervisor::new(
                supervisor::Settings {
                    data_dir: data.to_owned(),
                    branch: branch_settings(),
                    source: source::Settings::documented(model::Sensitivity::default(), Vec::new()),
                    clock: Arc::clone(&clock),
                    occurrences,
                    branch_metrics: writer::metrics::Metrics::register(&mut registrar, &reader)?,
                    source_metrics: source::Metrics::register(&mut registrar, &reader)?,
                    recorder: None,
                    helm: None,
                    shutdown_budget: Duration::from_secs(10),
                },
                directory,
            );
            let settings = settings();
            let reconcilers =
                Reconcilers::new(client, handle, settings, clock, announced, &mut registrar)?;
            supervisor_tasks.spawn(supervisor.run(stop.orders.clone()));
            reconciler_tasks.spawn(reconcilers.run(stop.clone()));
            anyhow::Ok(())
        })?;
        Ok(Self {
            runtime,
            supervisor: supervisor_tasks,
            reconcilers: reconciler_tasks,
            stop,
        })
    }
}

fn settings() -> Settings {
    Settings {
        steady: Duration::from_secs(300),
        converging: Duration::from_secs(1),
        in_cluster: InClusterConsent::parse("default/local").expect("because the entry is exact"),
        kubeconfig: KubeConfigPolicy::default(),
        sensitivity: model::Sensitivity::default(),
        allow_git_http: true,
        receiver_enabled: false,
        helm_enabled: false,
        commit_request_ttl: Duration::ZERO,
        default_known_hosts: None,
        allow_missing_known_hosts: false,
        git_proxy: ProxyPolicy::Direct,
        attribution: None,
        git_limits: Limits::RECOMMENDED,
        namespace: model::Namespace::new("ops").expect("because the name is valid"),
        lease_prefix: model::ObjectName::new("test").expect("because the name is valid"),
        instance: "test".to_owned(),
        write_fence: client::WriteFence::default(),
    }
}

fn branch_settings() -> writer::Settings {
    writer::Settings {
        buffer_limit: 8 << 20,
        item_charge: 1024,
        push_cooldown: 0,
        retry_first: 500,
        retry_longest: 2_000,
        refresh_interval: None,
        cycle_budget: 20_000,
        jitter_seed: 1,
        own_namespace: None,
    }
}

#[test]
fn misconfigurations_are_reported_and_recover_once_fixed() -> Result<()> {
    let fixture = Fixture::set()?;
    fixture.apply_target()?;
    fixture.expect("gittarget/apps", "Validated", "False GitBranchNotFound")?;
    fixture.expect(
        "watchrule/all",
        "SourceNamespaceAuthorized",
        "Unknown KubeProviderNotFound",
    )?;
    fixture.apply_branch("live")?;
    fixture.expect("gitbranch/live", "Ready", "False GitProviderNotFound")?;
    fixture.expect("gittarget/apps", "Validated", "False KubeProviderNotFound")?;

    fixture.apply_kube_provider("unlisted")?;
    fixture.expect(
        "kubeprovider/unlisted",
        "Stalled",
        "True InClusterNotAuthorized",
    )?;
    fixture.apply_kube_provider("local")?;
    fixture.expect("kubeprovider/local", "Ready", "True Succeeded")?;
    fixture.expect(
        "gittarget/apps",
        "GitBranchReady",
        "False GitBranchNotReady",
    )?;

    fixture.apply_provider("[other]")?;
    fixture.expect("gitprovider/repo", "Ready", "False SecretNotFound")?;
    fixture.expect("gitbranch/live", "Ready", "False BranchNotAllowed")?;
    fixture.apply_provider("[main]")?;
    fixture.expect("gitbranch/live", "Ready", "False GitProviderNotReady")?;
    fixture.apply_secret("wrong")?;
    fixture.expect("gitprovider/repo", "Ready", "False ConnectionFailed")?;
    fixture.apply_secret("right")?;
    fixture.expect("gitprovider/repo", "Ready", "True Succeeded")?;
    fixture.expect("gitbranch/live", "Ready", "True Succeeded")?;
    fixture.expect("gittarget/apps", "Ready", "True Succeeded")?;
    fixture.expect("watchrule/all", "Ready", "True Succeeded")?;

    // A grant that shrinks takes the branch away, and restoring it is enough.
    fixture.apply_provider("[other]")?;
    fixture.expect("gitbranch/live", "Stalled", "True BranchNotAllowed")?;
    fixture.expect("gittarget/apps", "Ready", "False GitBranchNotReady")?;
    fixture.apply_provider("[main]")?;
    fixture.expect("gitbranch/live", "Ready", "True Succeeded")?;
    fixture.expect("gittarget/apps", "Ready", "True Succeeded")?;

    let request = format!("{}=today", crds::REQUESTED_AT);
    for object in [
        "gitprovider/repo",
        "gitbranch/live",
        "kubeprovider/local",
        "gittarget/apps",
        "watchrule/all",
    ] {
        fixture.kubectl.run(&["annotate", object, &request])?;
        wait::until_ok(
            format!("{object} to answer a request"),
            wait::GENEROUS,
            || {
                let answered =
                    fixture.kubectl.json(&["get", object])?["status"]["lastHandledReconcileAt"]
                        .clone();
                if answered == "today" {
                    Ok(())
                } else {
                    bail!("it answered {answered}")
                }
            },
        )?;
    }

    let missing = fixture.events()?;
    assert!(
        missing.contains(&"GitTarget/apps GitBranchNotFound".to_owned()),
        "{missing:?}"
    );
    assert!(
        missing.contains(&"GitTarget/apps Succeeded".to_owned()),
        "{missing:?}"
    );
    Ok(())
}

#[test]
fn a_change_lands_in_git_and_a_branch_has_one_holder_at_a_time() -> Result<()> {
    let fixture = Fixture::set()?;
    fixture.apply_secret("right")?;
    fixture.apply_provider("[main]")?;
    fixture.apply_kube_provider("local")?;
    fixture.apply_branch("live")?;
    fixture.apply_target()?;
    fixture.expect("gittarget/apps", "Ready", "True Succeeded")?;
    fixture.expect("gittarget/apps", "LayoutResolved", "True None")?;
    fixture
        .kubectl
        .run(&["create", "configmap", "hello", "--from-literal=greeting=hi"])?;
    let repository = fixture.git.repository("config")?;
    wait::until_ok("the ConfigMap to land in Git", wait::GENEROUS, || {
        repository
            .file("main", "apps/default/configmaps/hello.yaml")
            .or_else(|error| {
                bail!(
                    "{error}; the branch holds {:?}",
                    repository.files("main").unwrap_or_default()
                )
            })
    })?;
    wait::until_ok("an Event about the commit", wait::GENEROUS, || {
        let events = fixture.events()?;
        if events.contains(&"GitTarget/apps Committed".to_owned()) {
            Ok(())
        } else {
            bail!("{events:?}")
        }
    })?;

    fixture.apply_branch("second")?;
    fixture.expect("gitbranch/second", "Stalled", "True BranchConflict")?;
    let live = fixture.kubectl.json(&["get", "gitbranch/live"])?;
    assert_eq!(
        live["metadata"]["finalizers"][0],
        crds::GIT_BRANCH_FINALIZER
    );
    assert_eq!(live["status"]["gitTargetCount"], 1);
    fixture
        .kubectl
        .run(&["delete", "gitbranch/live", "--timeout=100s"])?;
    fixture.expect("gitbranch/second", "Ready", "True Succeeded")?;
    fixture.expect("gittarget/apps", "Validated", "False GitBranchNotFound")?;
    Ok(())
}

#[test]
fn a_layout_keeps_its_commit_while_the_folder_changes() -> Result<()> {
    let fixture = Fixture::set()?;
    fixture.apply_secret("right")?;
    fixture.apply_provider("[main]")?;
    fixture.apply_kube_provider("local")?;
    fixture.apply_branch("live")?;
    fixture.apply_target()?;
    fixture.expect("gittarget/apps", "LayoutResolved", "True None")?;
    let status = || -> Result<serde_json::Value> {
        let target = fixture.kubectl.json(&["get", "gittarget/apps"])?;
        Ok(target["status"].clone())
    };
    let create = |name: &str| -> Result<()> {
        fixture
            .kubectl
            .run(&["create", "configmap", name, "--from-literal=a=b"])?;
        Ok(())
    };
    create("first")?;
    let resolved = wait::until_ok("a layout of the first commit", wait::GENEROUS, || {
        let placement = status()?["placement"].clone();
        match placement["resolvedAtCommit"].is_string() {
            true => Ok(placement),
            false => bail!("{placement}"),
        }
    })?;
    assert_eq!(resolved["mode"], "Plain");
    create("second")?;
    wait::until_ok("another commit", wait::GENEROUS, || {
        let status = status()?;
        assert_eq!(status["placement"], resolved);
        match status["commit"] == resolved["resolvedAtCommit"] {
            true => bail!("the commit is the first one"),
            false => Ok(()),
        }
    })
}
