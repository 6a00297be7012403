//! Deletions that no watch saw live reach Git, and absence alone removes no document.

use std::process::Command;

use e2e::env::{EnvOptions, FOLDER, OPERATOR_NAMESPACE, REPOSITORY, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::wait;

/// Starts a mirror of these ConfigMaps, each with the label `app=NAME`.
fn mirror_of(names: &[&str]) -> TestEnv {
    let env = TestEnv::start(EnvOptions {
        idle_timeout: "0s".to_owned(),
        ..EnvOptions::default()
    })
    .unwrap();
    create(&env, names);
    env.wait_synced("demo").unwrap();
    expect_documents(&env, names);
    env
}

fn create(env: &TestEnv, names: &[&str]) {
    let object = |name| {
        json!({
            "apiVersion": "v1", "kind": "ConfigMap", "data": {"value": "start"},
            "metadata": {"name": name, "namespace": TEAM, "labels": {"app": name}},
        })
    };
    env.admin
        .apply_all(&names.iter().map(object).collect::<Vec<_>>())
        .unwrap();
}

fn run(env: &TestEnv, command: &str) {
    let words: Vec<_> = command.split(' ').chain(["-n", TEAM]).collect();
    env.admin.run(&words).unwrap();
}

fn path(name: &str) -> String {
    format!("{FOLDER}/{TEAM}/configmaps/{name}.yaml")
}

fn expect_documents(env: &TestEnv, names: &[&str]) {
    let mut expected: Vec<_> = names.iter().map(|name| path(name)).collect();
    expected.sort();
    let waited = wait::until_ok("the documents", wait::GENEROUS, || {
        let mut files = env.repository.files("main")?;
        files.retain(|file| file.starts_with(FOLDER) && file.contains("/configmaps/"));
        anyhow::ensure!(files == expected, "Git has {files:?}, not {names:?}");
        Ok(())
    });
    waited.unwrap_or_else(|error| panic!("{error:#}\n{}", env.explain("demo")));
}

/// Waits until the target's status names exactly these ConfigMaps as possibly deleted.
fn expect_unobserved(env: &TestEnv, names: &[&str]) {
    let expected: Vec<_> = names
        .iter()
        .map(|name| format!("configmaps {TEAM}/{name}"))
        .collect();
    let waited = wait::until_ok("status.unobservedDeletions", wait::GENEROUS, || {
        let target = env.admin.json(&["get", "gittarget/demo", "-n", TEAM])?;
        let objects = &target["status"]["unobservedDeletions"]["objects"];
        anyhow::ensure!(
            *objects == json!(expected) || (objects.is_null() && names.is_empty()),
            "it names {objects}"
        );
        Ok(())
    });
    waited.unwrap_or_else(|error| panic!("{error:#}\n{}", env.explain("demo")));
}

fn expect_warning(env: &TestEnv, reason: &str, words: &str) {
    let selector = format!("--field-selector=type=Warning,reason={reason}");
    wait::until(reason, wait::GENEROUS, || {
        let events = env.admin.json(&["get", "events", "-n", TEAM, &selector]);
        events.ok().filter(|it| it.to_string().contains(words))
    })
    .unwrap();
}

/// Starts the operator as a new Pod does: without a journal.
fn start_new_pod(env: &mut TestEnv) {
    std::fs::remove_dir_all(env.data_folder()).unwrap();
    env.start_operator().unwrap();
}

fn wait_for_log(env: &TestEnv, words: &str) {
    let logged = wait::until(words, wait::GENEROUS, || {
        env.operator().ok()?.log().contains(words).then_some(())
    });
    logged.unwrap_or_else(|error| panic!("{error:#}\n{}", env.explain("demo")));
}

/// Returns the stored checkpoint of the ConfigMaps.
fn checkpoint(env: &TestEnv) -> Option<Value> {
    let selector = "--selector=app.kubernetes.io/component=checkpoint";
    let leases = env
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
    let mut env = mirror_of(&["stays", "stopped", "restored", "unpushed", "killed"]);
    env.stop_operator().unwrap();
    run(&env, "delete configmap stopped restored");
    let clone = env.git.clone(REPOSITORY).unwrap();
    clone.remove(&path("restored")).unwrap();
    clone.commit("Remove a ConfigMap").unwrap();
    clone.git(&["revert", "--no-edit", "HEAD"]).unwrap();
    clone.write(&path("typo"), "a: [").unwrap();
    clone.commit("Break the folder").unwrap();
    clone.git(&["revert", "--no-edit", "HEAD"]).unwrap();
    let text = clone
        .read(&path("stays"))
        .unwrap()
        .replace("start", "unapplied");
    clone.write(&path("stays"), &text).unwrap();
    clone.commit("Change a value").unwrap();
    clone.push().unwrap();
    start_new_pod(&mut env);
    expect_documents(&env, &["stays", "restored", "unpushed", "killed"]);
    env.wait_synced("demo").unwrap();
    expect_warning(&env, "CommitOverwritten", &path("stays"));

    env.git.stop();
    run(&env, "delete configmap unpushed");
    wait::until("a checkpoint behind the deletion", wait::GENEROUS, || {
        checkpoint(&env)?.get("accepted").cloned()
    })
    .unwrap();
    env.kill_operator();
    run(&env, "delete configmap killed");
    start_new_pod(&mut env);
    // The history is read while the host is still down.
    wait_for_log(&env, "recovered deletions");
    env.git.resume().unwrap();
    expect_documents(&env, &["stays", "restored"]);
    expect_unobserved(&env, &[]);
}

#[test]
fn documents_are_kept_and_reported_when_the_history_is_gone() {
    let mut env = mirror_of(&["stays", "gone", "wanted"]);
    env.stop_operator().unwrap();
    run(&env, "delete configmap gone wanted");
    // The watch cache of a new API server starts without history.
    env.control_plane.restart_api_server().unwrap();
    start_new_pod(&mut env);
    expect_unobserved(&env, &["gone", "wanted"]);
    let conditions = env.conditions(TEAM, "gittarget/demo");
    conditions
        .wait_for(
            "DeletionsObserved",
            ["False", "HistoryUnavailable", "team-a/gone"],
        )
        .unwrap();
    expect_warning(&env, "HistoryUnavailable", "team-a/gone");
    expect_documents(&env, &["stays", "gone", "wanted"]);

    env.stop_operator().unwrap();
    let clone = env.git.clone(REPOSITORY).unwrap();
    clone.remove(&path("gone")).unwrap();
    clone.commit("Remove a deleted ConfigMap").unwrap();
    clone.push().unwrap();
    start_new_pod(&mut env);
    expect_unobserved(&env, &["wanted"]);
    run(
        &env,
        "annotate gittarget/demo reconcile.configbutler.ai/requestedAt=now",
    );
    expect_unobserved(&env, &[]);
    expect_documents(&env, &["stays", "wanted"]);
}

#[test]
fn a_narrowed_rule_and_lost_permissions_remove_no_document() {
    let mut env = mirror_of(&["web", "db", "cache"]);
    let narrow = |env: &TestEnv, apps: &[&str]| {
        let selector =
            json!({"matchExpressions": [{"key": "app", "operator": "In", "values": apps}]});
        let rules =
            json!([{"apiGroups": [""], "resources": ["configmaps"], "objectSelector": selector}]);
        run(
            env,
            &format!(
                "patch watchrule/configmaps --type=merge -p {}",
                json!({"spec": {"rules": rules}})
            ),
        );
    };
    narrow(&env, &["web", "db", "later"]);
    create(&env, &["later"]);
    expect_documents(&env, &["web", "db", "cache", "later"]);

    env.stop_operator().unwrap();
    narrow(&env, &["web", "last"]);
    run(&env, "delete configmap db");
    let bindings = env
        .admin
        .run(&["get", "clusterrolebinding", WATCH_BINDING, "-o", "json"])
        .unwrap();
    env.admin
        .run(&["delete", "clusterrolebinding", WATCH_BINDING])
        .unwrap();
    let checkpoints = [
        "delete",
        "rolebinding",
        "gitops-reverser-checkpoints",
        "-n",
        OPERATOR_NAMESPACE,
    ];
    env.admin.run(&checkpoints).unwrap();
    start_new_pod(&mut env);
    let conditions = env.conditions(TEAM, "gittarget/demo");
    conditions
        .wait_for("StreamsRunning", ["False", "WatchNotPermitted", ""])
        .unwrap();
    let request = json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": "CommitRequest",
        "metadata": {"name": "save", "namespace": TEAM},
        "spec": {"gitTargetRef": {"name": "demo"}, "window": {"attachTimeout": "1s"}},
    });
    env.admin.apply_all(&[request]).unwrap();
    env.conditions(TEAM, "commitrequest/save")
        .wait_for("Ready", ["False", "FinalizeFailed", "is not running"])
        .unwrap();
    env.admin
        .run_with_input(&["create", "-f", "-"], &bindings)
        .unwrap();
    create(&env, &["last"]);
    conditions
        .wait_for(
            "DeletionsObserved",
            ["False", "CheckpointNotWritten", "forbidden"],
        )
        .unwrap();
    expect_documents(&env, &["web", "db", "cache", "later", "last"]);
}

const WATCH_BINDING: &str = "gitops-reverser-watch";

#[test]
fn git_follows_a_restored_etcd_and_keeps_what_the_backup_lacks() {
    let mut env = mirror_of(&["web", "gone"]);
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
    env.control_plane
        .restart_etcd(|data| copy(data, &data.with_extension("backup")))
        .unwrap();
    run(&env, r#"patch configmap/web -p {"data":{"value":"lost"}}"#);
    run(&env, "delete configmap gone");
    create(&env, &["newer"]);
    expect_documents(&env, &["web", "newer"]);
    env.wait_file("team-a/configmaps/web.yaml", |text| text.contains("lost"))
        .unwrap();

    let restore = |data: &std::path::Path| {
        std::fs::remove_dir_all(data)?;
        copy(&data.with_extension("backup"), data)
    };
    env.control_plane.restart_etcd(restore).unwrap();
    expect_documents(&env, &["web", "gone", "newer"]);
    env.wait_file("team-a/configmaps/web.yaml", |text| !text.contains("lost"))
        .unwrap();
    expect_unobserved(&env, &["newer"]);
}

#[test]
fn an_unreadable_target_keeps_its_journal_and_folder_and_stops_no_other() -> anyhow::Result<()> {
    let mut env = mirror_of(&["stays", "unpushed", "paused"]);
    let set_count = |env: &TestEnv, count: u64| {
        run(
            env,
            &format!(
                r#"patch gittarget/demo --subresource=status --type=merge -p {{"status":{{"pendingWrites":{count}}}}}"#
            ),
        );
    };
    let pause = |env: &TestEnv| {
        set_count(env, 9_999_999_999);
        env.conditions(TEAM, "gittarget/demo")
            .wait_for("InSync", ["False", "Unreadable", "status.pendingWrites"])?;
        env.conditions(TEAM, "watchrule/configmaps")
            .wait_for("Ready", ["False", "DependencyUnreadable", "team-a/demo"])
    };

    pause(&env)?;
    run(&env, "delete configmap paused");
    set_count(&env, 0);
    expect_documents(&env, &["stays", "unpushed"]);

    env.git.set_read_only(true);
    run(&env, "delete configmap unpushed");
    env.conditions(TEAM, "gittarget/demo")
        .wait("InSync", |in_sync| {
            in_sync.status == "False" && in_sync.is_current
        })?;
    pause(&env)?;
    env.kill_operator();
    env.git.set_read_only(false);
    env.start_operator()?;

    for (name, folder) in [("rival", FOLDER), ("other", "other")] {
        let mut objects = e2e::mirror::Mirror::at("").objects();
        let [.., target, rule] = &mut objects[..] else {
            unreachable!()
        };
        (target["metadata"]["name"], target["spec"]["path"]) = (json!(name), json!(folder));
        (
            rule["metadata"]["name"],
            rule["spec"]["gitTargetRef"]["name"],
        ) = (json!(name), json!(name));
        env.admin.apply_all(&[target.take(), rule.take()])?;
    }
    create(&env, &["new"]);
    wait::until_ok("the other target", wait::GENEROUS, || {
        env.repository
            .file("main", "other/team-a/configmaps/new.yaml")
    })?;
    env.conditions(TEAM, "gittarget/rival")
        .wait("Ready", |ready| {
            ready.status == "False" && ready.message.contains("team-a/demo")
        })?;
    assert!(env.repository.file("main", &path("new")).is_err());

    set_count(&env, 0);
    expect_documents(&env, &["stays", "new"]);
    Ok(())
}
