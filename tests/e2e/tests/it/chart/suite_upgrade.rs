//! Helm installs the first chart, upgrades it to this one and uninstalls it, and no object of a user is lost.
//!
//! Both charts run this build of the operator.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::ensure;
use e2e::env::{FOLDER, GIT_PASSWORD, GIT_USER, TEAM};
use e2e::helm::Release;
use e2e::mirror::Mirror;
use e2e::{installation, operator};
use serde_json::{Value, json};
use testkit::{Access, GitServer, Process, wait};

use super::FIRST_CHART;
use super::installed::{Cluster, NAME};

impl Cluster {
    /// Returns the kind, name and generation of each object of the team, by UID.
    fn objects(&self) -> BTreeMap<String, String> {
        let kinds = installation::kinds().unwrap().join(",");
        let list = self.get(&kinds, TEAM).unwrap();
        let describe = |object: &Value| {
            let (kind, metadata) = (&object["kind"], &object["metadata"]);
            assert!(metadata["deletionTimestamp"].is_null(), "{object}");
            let text = format!("{kind} {} {}", metadata["name"], metadata["generation"]);
            (metadata["uid"].to_string(), text)
        };
        let items = list["items"].as_array().unwrap();
        items.iter().map(describe).collect()
    }

    fn strategy(&self) -> Value {
        let deployment = self.get("deployment/gitops-reverser", NAME).unwrap();
        deployment["spec"]["strategy"]["type"].clone()
    }
}

#[test]
#[ignore = "suite upgrade"]
fn the_first_chart_is_upgraded_and_uninstalled_without_losing_an_object() {
    let selected = [json!({"apiGroups": [""], "resources": ["configmaps"]})];
    let grant = json!({"consumerNamespaces": {"from": "All"}, "sourceNamespaces": [TEAM]});
    let values = json!({
        "rbac": {"watchTypes": {"mode": "selected", "selected": selected}},
        "controllerManager": {"insecureAllowGitHTTP": true},
        "kubeProvider": {"allowedGitTargets": [grant]},
    });
    let cluster = Cluster::with_chart(Path::new(FIRST_CHART), &values).unwrap();
    let program = operator::program().unwrap();
    let git = GitServer::builder().access(Access::basic(GIT_USER, GIT_PASSWORD));
    let git = git.start().unwrap();
    let repository = git.create_repository("platform").unwrap();
    repository.seed(&[("README.md", "# Platform\n")]).unwrap();
    let mirrors = |name: &str, operator: &Process| {
        let create = format!("create configmap {name} -n {TEAM}");
        cluster.kubectl(&create).unwrap();
        let file = format!("{FOLDER}/{TEAM}/configmaps/{name}.yaml");
        wait::until_ok(&file, wait::GENEROUS, || repository.file("main", &file))
            .unwrap_or_else(|error| panic!("{error:#}\n{}", operator.log()));
    };

    let mirror = Mirror::at(&git.url("platform"));
    cluster.admin.apply_all(&mirror.objects()).unwrap();
    let mut operator = cluster.start_operator(&program, "first");
    mirrors("before", &operator);
    let objects = cluster.objects();
    assert_eq!(objects.len(), 4, "{objects:?}");
    assert!(!cluster.has_current_crds());

    cluster.upgrade("replicaCount=2");
    assert!(cluster.has_current_crds());
    // The first chart's Pod holds no Lease, so it must be gone before another starts.
    assert_eq!(cluster.strategy(), "Recreate");
    assert!(operator.terminate(wait::GENEROUS).unwrap().success());
    let mut operator = cluster.start_operator(&program, "upgraded");
    mirrors("after", &operator);
    cluster.kubectl("get branchstatus main -n team-a").unwrap();
    assert_eq!(cluster.objects(), objects);

    cluster.upgrade("podLabels.again=yes");
    assert_eq!(cluster.strategy(), "RollingUpdate");
    let log = operator.log();
    assert!(!log.to_lowercase().contains("forbidden"), "{log}");

    // Helm takes the operator's rights away while its Pod is still stopping.
    let admin = cluster.control_plane.admin();
    cluster.helm.uninstall(admin, &Release::default()).unwrap();
    operator.terminate(wait::GENEROUS).unwrap();
    wait::until_ok("nothing of the release is left", wait::GENEROUS, || {
        let kinds = "apiservices,clusterroles,clusterrolebindings,serviceaccounts,jobs";
        let names = cluster.kubectl(&format!("get {kinds} -n {NAME} -o name"))?;
        let is_ours = |name: &&str| name.contains(NAME) || name.contains("views.configbutler.ai");
        let left: Vec<&str> = names.lines().filter(is_ours).collect();
        ensure!(left.is_empty(), "{left:?}");
        Ok(())
    })
    .unwrap();
    assert_eq!(cluster.objects(), objects);
    let delete = format!("delete namespace {NAME} --timeout=120s");
    cluster.kubectl(&delete).unwrap();
}
