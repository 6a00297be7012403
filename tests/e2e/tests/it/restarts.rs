//! Deletions that no watch saw live reach Git, and absence alone removes no document.

use std::process::Command;

use e2e::stage::{FOLDER, OPERATOR_NAMESPACE, REPOSITORY, Setting, Stage, TEAM};
use serde_json::{Value, json};
use testkit::wait;

/// Starts a mirror of these ConfigMaps, each with the label `app=NAME`.
fn mirror_of(names: &[&str]) -> Stage {
    let stage = Stage::start(Setting {
        idle_timeout: "0s".to_owned(),
        ..Setting::default()
    })
    .unwrap();
    create(&stage, names);
    stage.wait_current("demo").unwrap();
    expect_documents(&stage, names);
    stage
}

fn create(stage: &Stage, names: &[&str]) {
    let object = |name| {
        json!({
            "apiVersion": "v1", "kind": "ConfigMap", "data": {"value": "start"},
            "metadata": {"name": name, "namespace": TEAM, "labels": {"app": name}},
        })
    };
    stage
        .admin
        .apply_all(&names.iter().map(object).collect::<Vec<_>>())
        .unwrap();
}

fn run(stage: &Stage, command: &str) {
    let words: Vec<_> = command.split(' ').chain(["-n", TEAM]).collect();
    stage.admin.run(&words).unwrap();
}

fn path(name: &str) -> String {
    format!("{FOLDER}/{TEAM}/configmaps/{name}.yaml")
}

fn expect_documents(stage: &Stage, names: &[&str]) {
    let mut expected: Vec<_> = names.iter().map(|name| path(name)).collect();
    expected.sort();
    let waited = wait::until_ok("the documents", wait::GENEROUS, || {
        let mut files = stage.repository.files("main")?;
        files.retain(|file| file.contains("/configmaps/"));
        anyhow::ensure!(files == expected, "Git has {files:?}, not {names:?}");
        Ok(())
    });
    waited.unwrap_or_else(|error| panic!("{error:#}\n{}", stage.explain("demo")));
}

/// Waits until the target's status names exactly these ConfigMaps as possibly deleted.
fn expect_unobserved(stage: &Stage, names: &[&str]) {
    let expected: Vec<_> = names
        .iter()
        .map(|name| format!("configmaps {TEAM}/{name}"))
        .collect();
    let waited = wait::until_ok("status.unobservedDeletions", wait::GENEROUS, || {
        let target = stage.admin.json(&["get", "gittarget/demo", "-n", TEAM])?;
        let objects = &target["status"]["unobservedDeletions"]["objects"];
        anyhow::ensure!(
            *objects == json!(expected) || (objects.is_null() && names.is_empty()),
            "it names {objects}"
        );
        Ok(())
    });
    waited.unwrap_or_else(|error| panic!("{error:#}\n{}", stage.explain("demo")));
}

/// Starts the operator as a new Pod does: without a journal.
fn start_new_pod(stage: &mut Stage) {
    std::fs::remove_dir_all(stage.data_folder()).unwrap();
    stage.start_operator().unwrap();
}

fn wait_for_log(stage: &Stage, words: &str) {
    let logged = wait::until(words, wait::GENEROUS, || {
        stage.operator().ok()?.log().contains(words).then_some(())
    });
    logged.unwrap_or_else(|error| panic!("{error:#}\n{}", stage.explain("demo")));
}

/// Returns the stored checkpoint of the ConfigMaps.
fn checkpoint(stage: &Stage) -> Option<Value> {
    let selector = "--selector=app.kubernetes.io/component=checkpoint";
    let leases = stage
        .admin
        .json(&["get", "leases", "-n", OPERATOR_NAMESPACE, selector])
        .ok()?;
    let text =
        leases["items"][0]["metadata"]["annotations"]["configbutler.ai/checkpoints"].as_str()?;
    let stored: Value = serde_json::from_str(text).ok()?;
    let target = stored["targets"].as_object()?.values().next()?;
    target["collections"]
        .get(format!("configmaps {TEAM}"))
        .cloned()
}

#[test]
fn deletions_reach_git_after_a_stop_and_after_a_kill_during_a_git_outage() {
    let mut stage = mirror_of(&["stays", "stopped", "restored", "unpushed", "killed"]);
    stage.stop_operator().unwrap();
    run(&stage, "delete configmap stopped restored");
    let clone = stage.git.clone(REPOSITORY).unwrap();
    clone.remove(&path("restored")).unwrap();
    clone.commit("Remove a ConfigMap").unwrap();
    clone.git(&["revert", "--no-edit", "HEAD"]).unwrap();
    clone.push().unwrap();
    start_new_pod(&mut stage);
    expect_documents(&stage, &["stays", "restored", "unpushed", "killed"]);
    stage.wait_current("demo").unwrap();

    stage.git.stop();
    run(&stage, "delete configmap unpushed");
    wait::until("a checkpoint behind the deletion", wait::GENEROUS, || {
        checkpoint(&stage)?.get("accepted").cloned()
    })
    .unwrap();
    stage.kill_operator();
    run(&stage, "delete configmap killed");
    start_new_pod(&mut stage);
    // The history is read while the host is still down.
    wait_for_log(&stage, "recovered deletions");
    stage.git.resume().unwrap();
    expect_documents(&stage, &["stays", "restored"]);
    expect_unobserved(&stage, &[]);
}

#[test]
fn documents_are_kept_and_reported_when_the_history_is_gone() {
    let mut stage = mirror_of(&["stays", "gone", "wanted"]);
    stage.stop_operator().unwrap();
    run(&stage, "delete configmap gone wanted");
    // The watch cache of a new API server starts without history.
    stage.control_plane.restart_api_server().unwrap();
    start_new_pod(&mut stage);
    expect_unobserved(&stage, &["gone", "wanted"]);
    let conditions = stage.conditions(TEAM, "gittarget/demo");
    conditions
        .wait_for(
            "DeletionsObserved",
            ["False", "HistoryUnavailable", "team-a/gone"],
        )
        .unwrap();
    wait::until("a Warning", wait::GENEROUS, || {
        let warnings = [
            "get",
            "events",
            "-n",
            TEAM,
            "--field-selector=type=Warning,reason=HistoryUnavailable",
        ];
        stage
            .admin
            .run(&warnings)
            .ok()
            .filter(|events| events.contains("team-a/gone"))
    })
    .unwrap();
    expect_documents(&stage, &["stays", "gone", "wanted"]);

    stage.stop_operator().unwrap();
    let clone = stage.git.clone(REPOSITORY).unwrap();
    clone.remove(&path("gone")).unwrap();
    clone.commit("Remove a deleted ConfigMap").unwrap();
    clone.push().unwrap();
    start_new_pod(&mut stage);
    expect_unobserved(&stage, &["wanted"]);
    run(
        &stage,
        "annotate gittarget/demo reconcile.configbutler.ai/requestedAt=now",
    );
    expect_unobserved(&stage, &[]);
    expect_documents(&stage, &["stays", "wanted"]);
}

#[test]
fn a_narrowed_rule_and_lost_permissions_remove_no_document() {
    let mut stage = mirror_of(&["web", "db", "cache"]);
    let narrow = |stage: &Stage, apps: &[&str]| {
        let selector =
            json!({"matchExpressions": [{"key": "app", "operator": "In", "values": apps}]});
        let rules =
            json!([{"apiGroups": [""], "resources": ["configmaps"], "objectSelector": selector}]);
        run(
            stage,
            &format!(
                "patch watchrule/configmaps --type=merge -p {}",
                json!({"spec": {"rules": rules}})
            ),
        );
    };
    narrow(&stage, &["web", "db", "later"]);
    create(&stage, &["later"]);
    expect_documents(&stage, &["web", "db", "cache", "later"]);

    stage.stop_operator().unwrap();
    narrow(&stage, &["web", "last"]);
    run(&stage, "delete configmap db");
    let bindings = stage
        .admin
        .run(&["get", "clusterrolebinding", WATCH_BINDING, "-o", "json"])
        .unwrap();
    stage
        .admin
        .run(&["delete", "clusterrolebinding", WATCH_BINDING])
        .unwrap();
    let checkpoints = [
        "delete",
        "rolebinding",
        "gitops-reverser-checkpoints",
        "-n",
        OPERATOR_NAMESPACE,
    ];
    stage.admin.run(&checkpoints).unwrap();
    start_new_pod(&mut stage);
    let conditions = stage.conditions(TEAM, "gittarget/demo");
    conditions
        .wait_for("StreamsRunning", ["False", "WatchNotPermitted", ""])
        .unwrap();
    let request = json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": "CommitRequest",
        "metadata": {"name": "save", "namespace": TEAM},
        "spec": {"gitTargetRef": {"name": "demo"}, "window": {"attachTimeout": "1s"}},
    });
    stage.admin.apply_all(&[request]).unwrap();
    stage
        .conditions(TEAM, "commitrequest/save")
        .wait_for("Ready", ["False", "FinalizeFailed", "is not running"])
        .unwrap();
    stage
        .admin
        .run_with_input(&["create", "-f", "-"], &bindings)
        .unwrap();
    create(&stage, &["last"]);
    conditions
        .wait_for(
            "DeletionsObserved",
            ["False", "CheckpointNotWritten", "forbidden"],
        )
        .unwrap();
    expect_documents(&stage, &["web", "db", "cache", "later", "last"]);
}

const WATCH_BINDING: &str = "gitops-reverser-watch";

#[test]
fn git_follows_a_restored_etcd_and_keeps_what_the_backup_lacks() {
    let mut stage = mirror_of(&["web", "gone"]);
    let copy = |from: &std::path::Path, to: &std::path::Path| {
        anyhow::ensure!(
            Command::new("cp")
                .arg("-a")
                .args([from, to])
                .status()?
                .success(),
            "cannot copy {}",
            from.display()
        );
        Ok(())
    };
    stage
        .control_plane
        .restart_etcd(|data| copy(data, &data.with_extension("backup")))
        .unwrap();
    run(
        &stage,
        r#"patch configmap/web -p {"data":{"value":"lost"}}"#,
    );
    run(&stage, "delete configmap gone");
    create(&stage, &["newer"]);
    expect_documents(&stage, &["web", "newer"]);
    stage
        .wait_file("team-a/configmaps/web.yaml", |text| text.contains("lost"))
        .unwrap();

    let restore = |data: &std::path::Path| {
        std::fs::remove_dir_all(data)?;
        copy(&data.with_extension("backup"), data)
    };
    stage.control_plane.restart_etcd(restore).unwrap();
    expect_documents(&stage, &["web", "gone", "newer"]);
    stage
        .wait_file("team-a/configmaps/web.yaml", |text| !text.contains("lost"))
        .unwrap();
    expect_unobserved(&stage, &["newer"]);
}
