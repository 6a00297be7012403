//! Edits of a chart's output, where the folder has the HelmRelease or Application with the values.

use std::fs;

use anyhow::ensure;
use e2e::helm::Helm;
use e2e::releases::{SERVER, write_charts};
use serde_json::{Value, json};
use testkit::file_server::FileServer;

use super::Deploy;
use super::client::{DEPLOYMENT, REFUSAL, USER};
use super::folder::{Folder, Options};
use super::suite::Suite;
use super::tree::PATH;

/// The name of the release, its file and its Deployment.
const NAME: &str = "server";
const REPLICAS: &str = "/spec/replicas";
const IMAGE: &str = "/spec/template/spec/containers/0/image";
const VARIABLES: &str = "/spec/template/spec/containers/0/env";

pub(super) struct Release<'a> {
    pub(super) name: &'a str,
    /// A path in Git, or a name in the repository.
    pub(super) chart: &'a str,
    pub(super) repository: Option<&'a str>,
    pub(super) values: Value,
    pub(super) corrects_drift: bool,
}

impl Default for Release<'_> {
    fn default() -> Self {
        Self {
            name: NAME,
            chart: SERVER,
            repository: None,
            values: json!({"replicaCount": 2, "image": {"tag": "v1"}}),
            corrects_drift: true,
        }
    }
}

/// Returns where a HelmRelease or an Application has its values, as a JSON pointer.
pub(super) fn values_pointer(document: &Value) -> Option<&'static str> {
    let pointers = ["/spec/values", "/spec/source/helm/valuesObject"];
    pointers
        .into_iter()
        .find(|pointer| document.pointer(pointer).is_some())
}

pub(super) fn an_edit_is_committed_and_upgrades_rollbacks_and_uninstalls_are_not(
    suite: &'static Suite,
) {
    let folder = Folder::committed(suite, Options::default().editing_values().sweeping());
    folder.install(&Release::default());
    let first = folder.tip();
    folder.edit_server("scale --replicas=3");
    folder.wait_value("replicaCount", &json!(3));
    let lines = folder
        .repository
        .git(&["diff", "--numstat", &first, "main"]);
    assert_eq!(lines.unwrap(), "1\t1\tapps/server.yaml");

    // With the new image, the count is the applier's and not what is left of the edit.
    folder
        .push_values(&json!({"image": {"tag": "v2"}, "banner": true, "extraEnv": [variable("A")]}));
    folder.fetch_and_apply();
    folder.wait_server(IMAGE, &json!("server:v2"));
    folder.wait_server(REPLICAS, &json!(3));
    folder.assert_only_commits(&[USER]);

    folder.correct_drift(false);
    suite.applier.deploy(&folder, Deploy::Commit(&first));
    folder.wait_server(REPLICAS, &json!(2));
    folder.wait_gone(&folder.config_map("server-banner"));
    folder.resync();
    folder.assert_only_commits(&[USER]);

    folder.push_unnoticed(|documents| drop(documents.remove(NAME)));
    suite.applier.deploy(&folder, Deploy::Branch);
    folder.fetch_and_apply();
    folder.wait_gone(&DEPLOYMENT.path(&folder.name, NAME));
    folder.assert_only_commits(&[USER]);
}

pub(super) fn a_target_that_ignores_values_writes_none(suite: &'static Suite) {
    let folder = Folder::committed(
        suite,
        Options::default().target("helm", json!({"values": "Ignore"})),
    );
    folder.install(&Release::default());
    folder.edit_server("scale --replicas=3");
    folder.wait_warning("", &["/server"]);
    folder.wait_server(REPLICAS, &json!(2));
    folder.assert_no_commits();
}

pub(super) fn a_refused_removal_outlasts_restarts_and_a_new_value_is_written(
    suite: &'static Suite,
) {
    let folder = Folder::committed(suite, Options::alone().editing_values());
    let template = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"},
        "data": {"kept": "always", "mode": "{{ .Values.mode | default `slow` }}"},
    });
    folder.push_files(&[(&format!("{SERVER}/templates/settings.yaml"), template)]);
    folder.install(&Release {
        values: json!({"replicaCount": 2, "mode": "fast"}),
        corrects_drift: false,
        ..Release::default()
    });
    let patch = r#"{"data":{"mode":null}}"#;
    let remove = [
        "patch",
        "configmap",
        "settings",
        "-p",
        patch,
        "-n",
        &folder.name,
    ];
    suite.client.kubectl.run(&remove).unwrap();
    folder.wait_warning("", &["data.mode"]);
    for _ in 0..2 {
        folder.wait_quiet();
        suite.env().stop_operator().unwrap();
        folder.start_operator(true);
    }
    folder.wait_quiet();
    let wait_refusal = |text: &str| {
        folder.wait(format!("a refusal with {text}"), || {
            let refusals = suite.client.get(&REFUSAL.collection(&folder.name))?;
            ensure!(refusals.to_string().contains(text), "{refusals}");
            Ok(())
        });
    };
    wait_refusal("data.mode");

    folder.edit("settings", "mode", "safe");
    folder.wait_value("mode", &json!("safe"));
    folder.assert_only_commits(&[USER]);
}

pub(super) fn three_variables_survive_a_lost_push_and_a_restart(suite: &'static Suite) {
    let folder = Folder::committed(suite, Options::alone().editing_values());
    folder.install(&Release::default());
    let hook = "#!/bin/sh\nread -r _ new _\ngit show $new:apps/server.yaml >lost\nexit 1\n";
    folder.repository.install_hook("pre-receive", hook).unwrap();
    for name in ["A", "B"] {
        folder.edit_server(&format!("set env {name}=set"));
        folder.wait(format!("a push with {name}"), || {
            let lost = fs::read_to_string(folder.repository.path().join("lost"))?;
            ensure!(lost.contains(&format!("name: {name}")), "{lost}");
            Ok(())
        });
    }
    suite.env().kill_operator();
    folder.repository.remove_hook("pre-receive").unwrap();
    folder.push_values(&json!({"extraEnv": [variable("C")]}));
    folder.start_operator(true);

    let all = json!(["A", "B", "C"].map(variable));
    folder.wait_value("extraEnv", &all);
    folder.fetch_and_apply();
    folder.wait_server(VARIABLES, &all);
    folder.assert_only_commits(&[USER, USER]);
}

pub(super) fn an_edit_during_downtime_lands_and_a_variable_removed_in_git_does_not_return(
    suite: &'static Suite,
) {
    let folder = Folder::committed(suite, Options::alone().editing_values());
    folder.install(&Release {
        corrects_drift: false,
        ..Release::default()
    });
    folder.edit_server("set env A=set");
    let added = json!([variable("A")]);
    folder.wait_value("extraEnv", &added);
    for (tag, variables) in [("v2", added), ("v3", json!([]))] {
        folder.push_values(&json!({"image": {"tag": tag}, "extraEnv": variables}));
        folder.fetch_and_apply();
        folder.wait_server(IMAGE, &json!(format!("server:{tag}")));
    }
    folder.wait_quiet();

    suite.env().stop_operator().unwrap();
    fs::remove_dir_all(suite.env().data_folder()).unwrap();
    folder.edit_server("scale --replicas=5");
    folder.start_operator(true);
    folder.wait_value("replicaCount", &json!(5));
    folder.resync();
    folder.wait_quiet();
    assert_eq!(folder.value("extraEnv"), json!([]));
    assert_eq!(folder.our_commits().len(), 2);
}

pub(super) fn a_reverted_edit_waits_for_its_chart_and_keeps_its_author(suite: &'static Suite) {
    let (folder, _repository) = restart_while_an_edit_waits(suite, |folder| {
        assert_eq!(folder.value("replicaCount"), 4);
    });
    folder.wait_value("replicaCount", &json!(3));
    folder.fetch_and_apply();
    folder.wait_server(REPLICAS, &json!(3));
    folder.assert_only_commits(&[USER, USER]);
}

pub(super) fn a_waiting_edit_yields_to_an_old_commit_that_is_pushed_later(suite: &'static Suite) {
    let (folder, _repository) = restart_while_an_edit_waits(suite, |folder| {
        folder.push_values(&json!({"replicaCount": 9}));
        let clone = folder.colleague.lock().unwrap();
        clone
            .git(&[
                "commit",
                "--amend",
                "--no-edit",
                "--date=2020-01-01T00:00:00Z",
            ])
            .unwrap();
        clone
            .git(&["rebase", "--committer-date-is-author-date", "HEAD^"])
            .unwrap();
        let path = folder.repository.path().to_str().unwrap();
        clone
            .git(&[
                "-C",
                path,
                "fetch",
                clone.path().to_str().unwrap(),
                "+main:main",
            ])
            .unwrap();
    });
    folder.wait("the report of the outdated edit", || {
        let warnings = folder.warnings()?;
        ensure!(
            warnings
                .iter()
                .any(|it| it.contains("may be newer than the edit")),
            "{warnings:?}"
        );
        Ok(())
    });
    assert_eq!(folder.value("replicaCount"), 9);
}

/// Scales to three replicas while the chart is unavailable, kills and starts the operator, and brings the chart back.
fn restart_while_an_edit_waits(
    suite: &'static Suite,
    while_down: fn(&Folder),
) -> (Folder, FileServer) {
    let folder = Folder::committed(suite, Options::alone().editing_values());
    let (repository, artifacts) = (folder.publish_chart(), suite.applier.artifact_route());
    let url = repository.url();
    if artifacts.is_none() {
        suite
            .env()
            .chart
            .args
            .retain(|it| !it.starts_with("--helm-chart-sources="));
        suite
            .env()
            .chart
            .args
            .push(format!("--helm-chart-sources={url}"));
        suite.start_operator(true).unwrap();
    }
    folder.install(&Release {
        chart: NAME,
        repository: Some(&url),
        ..Release::default()
    });
    // The upgrade can delete a hook, and the operator would download and cache the chart to explain that.
    repository.set_available(false);
    // The operator has not fetched this commit, yet it is older than the edit.
    folder.push_values(&json!({"replicaCount": 4}));
    folder.fetch_and_apply();
    folder.wait_server(REPLICAS, &json!(4));
    if let Some(route) = artifacts {
        route.cut();
    }
    folder.edit_server("scale --replicas=3");
    folder.wait_server(REPLICAS, &json!(4));
    folder.edit("web", "color", "red");
    folder.wait_in_git("web", "color", "red");
    folder.wait("the report of the waiting edit", || {
        // The object agrees with Git again, so it has no refusal.
        let target = folder.target();
        let in_sync = super::client::condition(&target, "InSync");
        ensure!(
            in_sync["status"] == "False" && in_sync.to_string().contains("helm-chart-unavailable"),
            "{in_sync}"
        );
        Ok(())
    });

    suite.env().kill_operator();
    while_down(&folder);
    folder.start_operator(true);
    match artifacts {
        Some(route) => route.repair(),
        None => repository.set_available(true),
    }
    (folder, repository)
}

fn variable(name: &str) -> Value {
    json!({"name": name, "value": "set"})
}

fn sorted(mut value: Value) -> Value {
    if let Some(items) = value.as_array_mut() {
        items.sort_by_key(|item| item["name"].to_string());
    }
    value
}

impl Options {
    pub(super) fn editing_values(self) -> Self {
        self.target("helm", json!({"values": "Edit"}))
    }
}

impl Folder {
    /// Pushes the charts and the document of a release.
    pub(super) fn push_release(&self, release: &Release) {
        write_charts(&self.colleague.lock().unwrap()).unwrap();
        let document = self.suite.applier.release(self, release);
        self.push_files(&[(&format!("{PATH}/{}.yaml", release.name), document)]);
    }

    /// Has the applier install a release, then creates the target.
    fn install(&self, release: &Release) {
        self.push_release(release);
        self.apply(PATH, &[]);
        self.wait_server(REPLICAS, &json!(2));
        self.observe();
        self.assert_only_commits(&[]);
    }

    fn publish_chart(&self) -> FileServer {
        let (helm, clone) = (Helm::new().unwrap(), self.colleague.lock().unwrap());
        write_charts(&clone).unwrap();
        let (chart, directory) = (clone.path().join(SERVER), self.workbench.path("charts"));
        let [chart, to] = [&chart, &directory].map(|path| path.to_str().unwrap());
        helm.run(None, &["package", chart, "-d", to]).unwrap();
        helm.run(None, &["repo", "index", to]).unwrap();
        FileServer::start(&directory).unwrap()
    }

    /// Runs a kubectl command, with the Deployment before its last word.
    fn edit_server(&self, line: &str) {
        let (verb, change) = line.rsplit_once(' ').unwrap();
        let words = verb
            .split(' ')
            .chain(["deployment", NAME, change, "-n", &self.name]);
        self.suite
            .client
            .kubectl
            .run(&Vec::from_iter(words))
            .unwrap();
    }

    fn push_values(&self, more: &Value) {
        self.push_unnoticed(|documents| {
            let pointer = values_pointer(&documents[NAME]).unwrap();
            let values = documents[NAME].pointer_mut(pointer).unwrap();
            *values = e2e::chart::overlay(values.take(), more);
        });
    }

    fn value(&self, key: &str) -> Value {
        let tree = self.git();
        let document = tree.get(NAME);
        sorted(document.pointer(values_pointer(document).unwrap()).unwrap()[key].clone())
    }

    #[track_caller]
    fn wait_value(&self, key: &str, wanted: &Value) {
        self.wait(format!("{key}: {wanted} in the values"), || {
            let found = self.value(key);
            ensure!(found == *wanted, "{found}");
            Ok(())
        });
    }

    #[track_caller]
    fn wait_server(&self, pointer: &str, wanted: &Value) {
        self.wait(format!("{wanted} in the live {pointer}"), || {
            let live = self.suite.client.get(&DEPLOYMENT.path(&self.name, NAME))?;
            let found = sorted(live.pointer(pointer).cloned().unwrap_or_default());
            ensure!(found == *wanted, "{found}");
            Ok(())
        });
    }

    /// Waits for a quiet period, and asserts the authors of our commits and that nothing is reported.
    #[track_caller]
    fn assert_only_commits(&self, authors: &[&str]) {
        self.wait_quiet();
        assert_eq!(self.our_commits(), authors);

        // The report of an edit that has waited ends only with the next snapshot.
        self.wait("the refusals to end", || {
            let refusals = self.suite.client.get(&REFUSAL.collection(&self.name))?;
            ensure!(refusals["items"] == json!([]), "{refusals}");
            Ok(())
        });
    }
}
