//! The node with the image, a Git host, Redis and an administrator's terminal.

use std::{env, fs};

use anyhow::{Context, Result};
use e2e::chart::overlay;
use e2e::env::{GIT_PASSWORD, GIT_USER};
use e2e::operator;
use serde_json::{Value, json};
use testkit::node::{self, Node};
use testkit::pki::Authority;
use testkit::redis::{self, Redis};
use testkit::{Access, Forwarder, GitServer, Kubectl};

use super::{image, pods};
use crate::manual::Terminal;

/// The name of the release and of its namespace.
pub(super) const RELEASE: &str = "gitops-reverser";
/// The file, in the terminal's directory, with the values that make the operator trust the Git host.
pub(super) const TRUST_VALUES: &str = "trust.json";
/// The image's CA roots, and the CA of the Git host.
pub(super) const CA_BUNDLE: &str = "/var/lib/ca-certificates.crt";
/// A second tag of the image.
pub(super) const NEXT_TAG: &str = "next";

pub(super) struct Site<'a> {
    pub(super) node: &'a Node,
    pub(super) admin: Kubectl,
    pub(super) terminal: Terminal,
    /// The way to `https://git.example.com`; cut it for an outage.
    pub(super) git_route: Forwarder,
    pub(super) git: GitServer,
    _redis: (Forwarder, Redis),
}

impl<'a> Site<'a> {
    pub(super) fn new(node: &'a Node) -> Result<Self> {
        let authority = Authority::new("git-ca")?;
        let trust = load_image(node, &authority)?;
        node.tag_image(
            image::NAME,
            &format!("localhost/gitops-reverser:{NEXT_TAG}"),
        )?;

        let access = Access::basic(GIT_USER, GIT_PASSWORD);
        let git = GitServer::builder().access(access).tls().start()?;
        git.serve_certificate(&authority.issue_server(&["git.example.com"])?)?;
        let git_route = Forwarder::at((node::ADDRESS, 443), &git.address().to_string())?;
        let redis = Redis::start()?;
        let redis_route = Forwarder::at((node::ADDRESS, 6379), &redis.address())?;

        let terminal = Terminal::new(env::var_os("PATH").context("no PATH")?, &node.admin())?;
        terminal.home.write(TRUST_VALUES, trust.to_string())?;
        terminal.run(&format!("git config --global http.sslCAInfo {CA_BUNDLE}"))?;

        let admin = node.kubectl(&node.admin());
        admin.apply_all(&[local_volume()?])?;
        Ok(Self {
            node,
            admin,
            terminal,
            git_route,
            git,
            _redis: (redis_route, redis),
        })
    }

    /// Runs kubectl as the administrator, with the words of a line.
    pub(super) fn kubectl(&self, line: &str) -> Result<String> {
        self.admin.run(&line.split(' ').collect::<Vec<_>>())
    }

    /// Returns an object or a list in the release namespace.
    pub(super) fn get(&self, what: &str) -> Result<Value> {
        self.admin.json(&["get", what, "-n", RELEASE])
    }

    /// Creates the Secret with the password of Redis, once the release namespace exists.
    pub(super) fn create_redis_secret(&self) -> Result<()> {
        let password = format!("--from-literal=password={}", redis::PASSWORD);
        let create = format!("create secret generic redis -n {RELEASE} {password}");
        self.kubectl(&create).map(drop)
    }

    /// Writes a complete set of values for the mirror of `team-a`, and returns the Helm options that use it.
    pub(super) fn values_options(&self, values: &Value) -> Result<String> {
        let grant = json!({
            "consumerNamespaces": {"from": "Names", "names": ["team-a"]},
            "sourceNamespaces": ["{consumer.namespace}"],
        });
        let values = overlay(
            json!({"kubeProvider": {"allowedGitTargets": [grant]}}),
            values,
        );
        self.terminal
            .home
            .write("values.json", values.to_string())?;
        // The values take over the grants that the pages added with kubectl.
        Ok(format!(
            "--values {TRUST_VALUES} --values values.json --force-conflicts"
        ))
    }

    /// Replaces the values of the release, and waits for its Pods.
    pub(super) fn configure(&self, values: &Value) -> Result<()> {
        let options = self.values_options(values)?;
        self.terminal.run(&format!(
            "helm upgrade {RELEASE} charts/gitops-reverser --namespace {RELEASE} --reset-values {options}"
        ))?;
        pods::settled_leader(self).map(drop)
    }
}

/// Checks and imports the image, and returns the values that add a CA to its roots.
///
/// No Secret then needs a `ca.crt`, so a push works only if the operator reads the file that the image ships.
pub(super) fn load_image(node: &Node, authority: &Authority) -> Result<Value> {
    let archive = operator::program()?.with_extension("oci.tar");
    let roots = image::check_archive(&archive)?;
    node.load_image(&archive)?;
    fs::write(CA_BUNDLE, roots + &authority.certificate())?;
    Ok(json!({
        "volumes": [{"name": "roots", "hostPath": {"path": CA_BUNDLE, "type": "File"}}],
        "volumeMounts": [{"name": "roots", "mountPath": format!("/{}", image::CA_ROOTS), "readOnly": true}],
    }))
}

/// Returns the values that connect the operator to Redis.
pub(super) fn redis_values() -> Value {
    json!({"addr": "redis.example.com:6379", "auth": {"existingSecret": "redis"}})
}

/// Returns a volume for the chart's claim; the node has no provisioner.
fn local_volume() -> Result<Value> {
    let path = "/var/lib/journal";
    fs::create_dir(path)?;
    let on_the_node =
        json!({"key": "kubernetes.io/hostname", "operator": "In", "values": ["node"]});
    Ok(json!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "journal"},
        "spec": {
            "capacity": {"storage": "5Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": path},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_the_node]}]}},
        },
    }))
}
