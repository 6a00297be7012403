//! An upgrade with a target for each folder: a mirror, a folder that Flux applies, and one with a pull request.

use anyhow::{Result, ensure};
use e2e::chart::overlay;
use e2e::env::{FOLDER, GIT_PASSWORD, GIT_USER, TEAM};
use e2e::mirror::Mirror;
use e2e::operator;
use serde_json::{Value, json};
use testkit::appliers::Flux;
use testkit::git::Repository;
use testkit::pull_requests::{Host, Service, State, Stub};
use testkit::{Access, GitServer, Kubectl, ports, wait};

use super::journaled;
use crate::chart::installed::Cluster;
use crate::encrypted::{decrypted, private_key};
use crate::previous;

/// The author of a change that was made while no operator ran.
const OPERATOR: &str = "GitOps Reverser";

#[test]
#[ignore = "suite rolling-update"]
fn an_upgrade_keeps_edits_checkpoints_and_pull_requests_and_commits_nothing_else() -> Result<()> {
    let metrics = ports::free()?;
    let cluster = Cluster::with_chart(&previous::chart(), &values(metrics))?;
    let _flux = Flux::start(&cluster.control_plane)?;
    let git = GitServer::builder().access(Access::basic(GIT_USER, GIT_PASSWORD));
    let git = git.start()?;
    let github = with_seed("review", |files| Stub::start(Service::GITHUB, files))?;
    let mut mirror = Site::mirror(&cluster.admin, &git)?;
    let mut shared = Site::shared(&cluster.admin, &git)?;
    let mut review = Site::reviewed(&cluster.admin, &github)?;
    let mut old = cluster.start_operator(&previous::operator(), "previous");
    wait_working(metrics, [&mirror, &shared, &review])?;

    // In both shared folders Git is ahead of the cluster: by a push, and by a proposed edit that Flux has reverted.
    let (clone, ahead) = (git.clone("shared")?, format!("{FOLDER}/untouched.yaml"));
    let text = shared.repository.file("main", &ahead)?;
    clone.write(&ahead, &text.replace("first", "pushed"))?;
    clone.commit("Change a value")?;
    clone.push()?;
    for site in [&mut mirror, &mut shared, &mut review] {
        site.checked = site.repository.branch("main").unwrap();
    }
    review.kubectl(&edit("alice", "web", "proposed"))?;
    review.expect_commits(&["alice: M web"])?;
    review.wait(
        "gitbranch/main",
        "jsonpath={.status.pullRequest.state}=Open",
    )?;
    review.kubectl("annotate kustomization/flux reconcile.fluxcd.io/requestedAt=now")?;
    review.wait("configmap/web", "jsonpath={.data.value}=first")?;

    git.stop();
    let accept = |site: &Site<'_>, line: &str| journaled(metrics, || site.kubectl(line));
    for site in [&mirror, &shared] {
        accept(site, &edit("alice", "web", "second"))?;
        accept(site, &edit("bob", "web", "third"))?;
        accept(site, "--as=alice delete configmap obsolete")?;
    }
    accept(
        &mirror,
        r#"--as=bob patch secret rotated -p {"stringData":{"value":"second"}}"#,
    )?;

    assert!(!cluster.has_current_crds());
    cluster.upgrade("image.tag=next");
    assert!(cluster.has_current_crds());
    ensure!(old.terminate(wait::GENEROUS)?.success(), "{}", old.log());
    for site in [&mirror, &shared, &review] {
        site.kubectl("delete configmap unwatched")?;
    }
    git.resume()?;
    let new = cluster.start_operator(&operator::program()?, "upgraded");
    wait_working(metrics, [&mirror, &shared, &review])?;

    // A branch commits in order, so whatever the start has caused precedes this edit.
    for site in [&mirror, &shared, &review] {
        site.kubectl(&edit("bob", "later", "second"))?;
    }
    let unpushed = ["alice: M web", "bob: M web", "alice: D obsolete"];
    let afterwards = [&format!("{OPERATOR}: D unwatched"), "bob: M later"];
    mirror.expect_commits(&[&unpushed[..], &["bob: M rotated"], &afterwards].concat())?;
    shared.expect_commits(&[&unpushed[..], &afterwards].concat())?;
    review.expect_commits(&afterwards)?;
    for site in [&mirror, &shared] {
        assert_eq!(site.values("web")?, ["first", "second", "third"]);
    }
    let secret = format!("{FOLDER}/{TEAM}/secrets/rotated.sops.yaml");
    let secret = mirror.repository.file("main", &secret)?;
    let secret = decrypted(&secret, &private_key(&cluster.admin));
    // In Base64: second.
    assert_eq!(secret["data"]["value"], "c2Vjb25k");
    assert_eq!(review.values("web")?, ["first", "proposed"]);
    wait::until_ok("one pull request with both edits", wait::GENEROUS, || {
        let pulls = github.pull_requests()?;
        ensure!(
            pulls.len() == 1 && pulls[0].state == State::Open,
            "{pulls:?}"
        );
        let text = &pulls[0].description;
        for line in ["web` updated by `alice`", "later` updated by `bob`"] {
            ensure!(text.contains(line), "{text}");
        }
        Ok(())
    })?;

    shared.kubectl("annotate gitrepository/flux reconcile.fluxcd.io/requestedAt=now")?;
    shared.wait("configmap/untouched", "jsonpath={.data.value}=pushed")?;
    for site in [&mut mirror, &mut shared] {
        site.wait("gittarget/demo", "condition=InSync")?;
        site.expect_commits(&[])?;
    }
    let log = new.log();
    assert!(!log.to_lowercase().contains("forbidden"), "{log}");
    Ok(())
}

fn values(metrics: u16) -> Value {
    let grant = json!({"consumerNamespaces": {"from": "All"}, "sourceNamespaces": ["{consumer.namespace}"]});
    let grants = json!({"kubeProvider": {"allowedGitTargets": [grant]}});
    overlay(super::values(metrics), &grants)
}

fn wait_working(metrics: u16, sites: [&Site<'_>; 3]) -> Result<()> {
    sites.iter().try_for_each(|site| {
        super::wait_working(site.admin, metrics, &site.mirror.namespace, "demo")
    })
}

/// Returns the first objects of a namespace. The StatefulSet has fields that must cause no commit.
fn objects(namespace: &str) -> Vec<Value> {
    let metadata = |name: &str| json!({"name": name, "namespace": namespace});
    let config_maps = ["web", "obsolete", "unwatched", "untouched", "later"].map(|name| {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata(name), "data": {"value": "first"}})
    });
    let labels = json!({"app": "db"});
    let restarted = json!({"kubectl.kubernetes.io/restartedAt": "2026-01-01T00:00:00Z"});
    let claim =
        json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let stateful_set = json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata("db"),
        "spec": {
            "replicas": 0, "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels, "annotations": restarted},
                "spec": {"containers": [{"name": "db", "image": "db:1"}]},
            },
            "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
        },
    });
    config_maps.into_iter().chain([stateful_set]).collect()
}

/// Calls `create` with a file for each of the [`objects`].
fn with_seed<T>(namespace: &str, create: impl FnOnce(&[(&str, &str)]) -> Result<T>) -> Result<T> {
    let mut files = Vec::new();
    for object in objects(namespace) {
        let name = object["metadata"]["name"].as_str().unwrap();
        files.push((
            format!("{FOLDER}/{name}.yaml"),
            serde_yaml::to_string(&object)?,
        ));
    }
    let files = files.iter().map(|(path, text)| (&**path, &**text));
    create(&files.collect::<Vec<_>>())
}

fn edit(user: &str, name: &str, value: &str) -> String {
    let patch = json!({"data": {"value": value}});
    format!("--as={user} patch configmap {name} -p {patch}")
}

/// A namespace with a target and a repository of its own.
struct Site<'a> {
    admin: &'a Kubectl,
    mirror: Mirror,
    repository: Repository,
    /// The commit after which [`Self::expect_commits`] starts.
    checked: String,
}

/// Setting up.
impl<'a> Site<'a> {
    fn new(
        admin: &'a Kubectl,
        namespace: &str,
        mut mirror: Mirror,
        repository: Repository,
    ) -> Result<Self> {
        mirror.namespace = namespace.into();
        mirror.idle_timeout = "0s".into();
        admin.apply_all(&mirror.objects())?;
        let site = Self {
            admin,
            mirror,
            repository,
            checked: String::new(),
        };
        site.kubectl(
            "create rolebinding editors --clusterrole=cluster-admin --user=alice --user=bob",
        )?;
        site.watch(&json!({"apiGroups": ["apps"], "resources": ["statefulsets"]}))?;
        Ok(site)
    }

    /// A folder that nothing applies, with Secrets under a generated key.
    fn mirror(admin: &'a Kubectl, git: &GitServer) -> Result<Self> {
        let repository = git.create_repository("mirror")?;
        repository.seed(&[("README.md", "# Mirror\n")])?;
        let site = Self::new(admin, TEAM, Mirror::at(&git.url("mirror")), repository)?;
        let labels = json!({"mirrored": "true"});
        let secrets = ["rotated", "stable"].map(|name| {
            let metadata = json!({"name": name, "namespace": TEAM, "labels": labels});
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {"value": "first"}})
        });
        admin.apply_all(&[&objects(TEAM)[..], &secrets].concat())?;
        site.watch(&json!({"apiGroups": [""], "resources": ["secrets"], "objectSelector": {"matchLabels": labels}}))?;
        let age = json!({"enabled": true, "recipients": {"extractFromSecret": true, "generateWhenMissing": true}});
        let encryption = json!({"secretRef": {"name": "sops-age-key"}, "age": age});
        site.add("gittarget/demo", "/spec/encryption", &encryption)?;
        Ok(site)
    }

    /// A folder that Flux applies.
    fn shared(admin: &'a Kubectl, git: &GitServer) -> Result<Self> {
        let repository = git.create_repository("shared")?;
        with_seed("shared", |files| repository.seed(files))?;
        Self::new(admin, "shared", Mirror::at(&git.url("shared")), repository)?.applied()
    }

    /// A folder that Flux applies, and whose edits become a pull request.
    fn reviewed(admin: &'a Kubectl, host: &dyn Host) -> Result<Self> {
        let mirror = Mirror {
            credential: host.credential(),
            branch: "reverser/review".to_owned(),
            ..Mirror::at(&host.url())
        };
        let site = Self::new(admin, "review", mirror, host.repository().clone())?;
        let api = json!({"host": host.kind(), "apiURL": host.api_url()});
        site.add("gitprovider/platform", "/spec/pullRequests", &api)?;
        site.add("gitbranch/main", "/spec/pullRequest", &json!({}))?;
        site.applied()
    }

    /// Lets Flux apply `main` now, and then only on request.
    fn applied(self) -> Result<Self> {
        let metadata = json!({"name": "flux", "namespace": self.mirror.namespace});
        let source = json!({
            "apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "GitRepository", "metadata": metadata,
            "spec": {"url": self.mirror.url, "ref": {"branch": "main"}, "secretRef": {"name": "git-credential"}, "interval": "1h"},
        });
        let applier = json!({
            "apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": metadata,
            "spec": {"sourceRef": {"kind": "GitRepository", "name": "flux"}, "path": FOLDER, "prune": true, "interval": "1h"},
        });
        for (object, name) in [
            (source, "gitrepository/flux"),
            (applier, "kustomization/flux"),
        ] {
            self.admin.apply_all(&[object])?;
            self.wait(name, "condition=Ready")?;
        }
        Ok(self)
    }

    fn watch(&self, rule: &Value) -> Result<()> {
        self.add("watchrule/configmaps", "/spec/rules/-", rule)
    }

    fn add(&self, object: &str, path: &str, value: &Value) -> Result<()> {
        let patch = json!([{"op": "add", "path": path, "value": value}]);
        self.kubectl(&format!("patch {object} --type=json -p {patch}"))
            .map(drop)
    }
}

/// Acting and observing.
impl Site<'_> {
    fn kubectl(&self, line: &str) -> Result<String> {
        let words = line.split(' ').chain(["-n", &self.mirror.namespace]);
        self.admin.run(&words.collect::<Vec<_>>())
    }

    fn wait(&self, object: &str, state: &str) -> Result<()> {
        let waited = self.kubectl(&format!("wait {object} --for={state} --timeout=2m"));
        ensure!(
            waited.is_ok(),
            "{waited:?}\n{}",
            self.kubectl(&format!("get {object} -o yaml"))?
        );
        Ok(())
    }

    /// Waits until the new commits are exactly these, each as its author and the objects that it changes.
    fn expect_commits(&mut self, expected: &[&str]) -> Result<()> {
        let range = format!("{}..{}", self.checked, self.mirror.branch);
        let log = [
            "log",
            "--reverse",
            "--name-status",
            "--format=%x00%an:",
            &range,
        ];
        let shorten = |line: &str| match (line.split_once('\t'), line.rsplit_once('/')) {
            (Some((status, _)), Some((_, file))) => {
                format!(" {status} {}", file.split('.').next().unwrap())
            }
            _ => line.to_owned(),
        };
        wait::until_ok(format!("{expected:?}"), wait::GENEROUS, || {
            let log: String = self.repository.git(&log)?.lines().map(shorten).collect();
            let commits: Vec<&str> = log.split('\0').skip(1).collect();
            ensure!(
                commits == expected,
                "{commits:?}\n{}",
                self.repository.git(&["log", "-p", "-U1", &range])?
            );
            Ok(())
        })?;
        self.checked = self.repository.branch(&self.mirror.branch).unwrap();
        Ok(())
    }

    /// Returns the values that a ConfigMap has had on the branch, oldest first.
    fn values(&self, name: &str) -> Result<Vec<String>> {
        let (branch, file) = (&self.mirror.branch, format!("*/{name}.yaml"));
        let log = self
            .repository
            .git(&["log", "--reverse", "-p", branch, "--", &file])?;
        let values = log
            .lines()
            .filter_map(|line| line.strip_prefix("+  value: "));
        Ok(values.map(str::to_owned).collect())
    }
}
