//! The operator beside plain Helm.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use e2e::env::{EnvOptions, REPOSITORY, TEAM, TestEnv};
use e2e::helm::Helm;
use e2e::releases::{self, SERVER, TARGET};
use serde_json::json;
use testkit::{Kubectl, Workbench, wait};

use crate::rng::from_environment;

const VALUES: &str = "replicaCount: 2 # one for each zone\n";

#[test]
fn edits_become_values_and_helms_own_writes_reach_only_a_mirror() -> Result<()> {
    let (mut env, workbench) = (prepare()?, Workbench::new("wrapper")?);
    let calls = record_calls(&mut env, &workbench)?;
    let (helm, admin, clone) = (
        Helm::new()?,
        env.control_plane.admin().clone(),
        env.git.clone(REPOSITORY)?,
    );
    releases::write_charts(&clone)?;
    let mut entries = Vec::new();
    for index in 0..from_environment("HELM_RELEASES", 2) {
        let name = format!("web-{index}");
        clone.write(&releases::values_file(&name), VALUES)?;
        helm.run(Some(&admin), &releases::upgrade(&clone, &name, SERVER))?;
        entries.push(releases::entry(&name, SERVER));
    }
    let seed = clone.commit("Add the releases")?;
    clone.push()?;
    env.admin
        .apply_all(&releases::target(&entries, &["configmaps", "deployments"]))?;
    let rules = json!({"spec": {"rules": [{"apiGroups": ["apps"], "resources": ["deployments"]}]}});
    kubectl(
        &env.admin,
        &format!("patch watchrule configmaps --type=merge -p {rules}"),
    )?;
    env.start_operator()?;
    env.wait_synced(TARGET)?;
    ensure!(
        !fs::read_to_string(&calls)?.contains("template"),
        "an unedited release was rendered"
    );

    let mut upgrade = releases::upgrade(&clone, "web-1", SERVER);
    upgrade.push("--set=image.tag=v2,banner=true,extraEnv[0].name=MODE".to_owned());
    helm.run(Some(&admin), &upgrade)?;
    env.wait_file("team-a/apps/deployments/web-1.yaml", |text| {
        text.contains("server:v2")
    })?;
    helm.run(Some(&admin), &["rollback", "web-1", "-n", TEAM])?;
    helm.run(Some(&admin), &["uninstall", "web-1", "-n", TEAM])?;

    kubectl(
        &env.admin,
        r#"patch deployment web-0 -p {"spec":{"replicas":3,"revisionHistoryLimit":9}}"#,
    )?;
    wait_count(&env, "3")?;
    ensure!(fs::read_to_string(&calls)?.contains("template"));
    wait_refusal(
        &env.admin,
        "web-0",
        &["helm-no-value", "templates/deployment.yaml"],
    )?;
    env.wait_ready(TARGET)?;
    wait::until_ok("a GitChange with the values' file", wait::GENEROUS, || {
        let files = kubectl(
            &env.admin,
            "get gitchanges -o jsonpath={.items[*].status.valuesFile}",
        )?;
        ensure!(files.trim() == "releases/web-0.yaml", "{files}");
        Ok(())
    })?;
    kubectl(
        &env.admin,
        r#"patch deployment web-0 -p {"spec":{"revisionHistoryLimit":4}}"#,
    )?;
    wait::until_ok("the refusal to end", wait::GENEROUS, || {
        let refusals = env
            .admin
            .json(&["get", "refusalexplanations", "-n", TEAM])?;
        ensure!(refusals["items"] == json!([]), "{refusals}");
        Ok(())
    })?;

    env.stop_operator()?;
    fs::remove_dir_all(env.data_folder())?;
    kubectl(&env.admin, "scale deployment web-0 --replicas=5")?;
    env.start_operator()?;
    wait_count(&env, "5")?;
    let log = [
        "log",
        "--format=",
        "--name-only",
        &format!("{seed}..main"),
        "--",
        TARGET,
        "charts",
    ];
    let files = env.repository.git(&log)?;
    ensure!(files.lines().eq(["releases/web-0.yaml"; 2]), "{files}");

    kubectl(&env.admin, "set env deployment/web-0 MODE=fast")?;
    let values = || env.repository.file("main", &releases::values_file("web-0"));
    let wait_values = |text: &str| {
        wait::until_ok(text, wait::GENEROUS, || {
            ensure!(values()?.contains(text));
            Ok(())
        })
    };
    wait_values("MODE")?;
    // Two revisions that differ only in a field which kubectl owns.
    for text in [VALUES.replace('2', "5"), values()?] {
        clone.write(&releases::values_file("web-0"), &text)?;
        helm.run(Some(&admin), &releases::upgrade(&clone, "web-0", SERVER))?;
    }
    helm.run(Some(&admin), &["rollback", "web-0", "-n", TEAM])?;
    kubectl(&env.admin, "scale deployment web-0 --replicas=6")?;
    wait_values("replicaCount: 6")?;
    ensure!(values()?.contains("MODE"), "the rollback was committed");

    kubectl(&env.admin, "delete deployment web-0")?;
    let is_reported = |env: &TestEnv| {
        let reasons = kubectl(
            &env.admin,
            &format!(
                "get gittarget {TARGET} -o jsonpath={{.status.unwritten.remembered[*].reason}}"
            ),
        )?;
        ensure!(reasons.trim() == "HelmValues", "{reasons}");
        Ok(())
    };
    wait::until_ok("the refused deletion", wait::GENEROUS, || is_reported(&env))?;
    env.stop_operator()?;
    env.start_operator()?;
    env.wait_synced(TARGET)?;
    is_reported(&env)?;
    Ok(())
}

#[test]
fn an_edit_in_an_open_window_becomes_a_value_when_its_target_is_deleted() -> Result<()> {
    let mut env = prepare()?;
    let clone = env.git.clone(REPOSITORY)?;
    releases::write_charts(&clone)?;
    clone.write(&releases::values_file("web-0"), VALUES)?;
    clone.commit("Add the release")?;
    clone.push()?;
    Helm::new()?.run(
        Some(env.control_plane.admin()),
        &releases::upgrade(&clone, "web-0", SERVER),
    )?;
    let mut objects = releases::target(&[releases::entry("web-0", SERVER)], &["deployments"]);
    objects[0]["spec"]["commit"]["window"] = json!({"idleTimeout": "5m", "maxDuration": "5m"});
    env.admin.apply_all(&objects)?;
    env.start_operator()?;
    env.wait_synced(TARGET)?;

    kubectl(&env.admin, "scale deployment web-0 --replicas=3")?;
    wait::until_ok("the edit to be accepted", wait::GENEROUS, || {
        let changes = kubectl(&env.admin, "get gitchanges")?;
        ensure!(
            changes
                .lines()
                .any(|line| line.contains("web-0") && line.contains("Pending")),
            "{changes}"
        );
        Ok(())
    })?;
    kubectl(&env.admin, &format!("delete gittarget {TARGET}"))?;
    wait_count(&env, "3")
}

#[test]
fn without_the_stored_release_no_later_edit_commits_a_hidden_value() -> Result<()> {
    let mut env = prepare()?;
    let (clone, names) = (env.git.clone(REPOSITORY)?, ["web-0", "web-1"]);
    releases::write_charts(&clone)?;
    for name in names {
        clone.write(&releases::values_file(name), VALUES)?;
        let mut upgrade = releases::upgrade(&clone, name, SERVER);
        upgrade.push("--set=image.tag=hidden".to_owned());
        Helm::new()?.run(Some(env.control_plane.admin()), &upgrade)?;
    }
    clone.commit("Add the releases")?;
    clone.push()?;
    kubectl(&env.admin, "delete secrets -l owner=helm")?;
    let entries = names.map(|it| releases::entry(it, SERVER));
    env.admin
        .apply_all(&releases::target(&entries, &["deployments"]))?;
    env.start_operator()?;
    env.wait_synced(TARGET)?;

    let is_refused = |env: &TestEnv, count: &str| -> Result<()> {
        let edit = format!("set image deployment/web-1 main=server:hidden-{count}");
        kubectl(&env.admin, &edit)?;
        // Once this later edit of the other release is written, that one is decided.
        kubectl(
            &env.admin,
            &format!("scale deployment web-0 --replicas={count}"),
        )?;
        wait_count(env, count)?;
        let values = env
            .repository
            .file("main", &releases::values_file("web-1"))?;
        ensure!(values == VALUES, "{values}");
        Ok(())
    };
    is_refused(&env, "3")?;
    wait_refusal(&env.admin, "web-1", &["helm-values-unknown"])?;
    is_refused(&env, "4")?;
    env.stop_operator()?;
    env.start_operator()?;
    env.wait_synced(TARGET)?;
    wait_refusal(&env.admin, "web-1", &["HelmValues"])?;
    is_refused(&env, "5")
}

#[test]
fn with_selected_types_text_waits_until_the_chart_grants_the_release_secrets() -> Result<()> {
    let selected = json!([{"apiGroups": ["", "apps"], "resources": ["configmaps", "deployments"]}]);
    let mut values = json!({"helmValues": {"enabled": true}, "rbac": {"watchTypes": {"mode": "selected", "selected": selected}}});
    let mut env = prepare_with(values.clone())?;
    let (helm, clone) = (Helm::new()?, env.git.clone(REPOSITORY)?);
    releases::write_charts(&clone)?;
    clone.write(&releases::values_file("web-0"), VALUES)?;
    clone.commit("Add the release")?;
    clone.push()?;
    helm.run(
        Some(env.control_plane.admin()),
        &releases::upgrade(&clone, "web-0", SERVER),
    )?;
    env.admin.apply_all(&releases::target(
        &[releases::entry("web-0", SERVER)],
        &["deployments"],
    ))?;
    env.start_operator()?;
    env.wait_synced(TARGET)?;

    kubectl(&env.admin, "scale deployment web-0 --replicas=3")?;
    wait_count(&env, "3")?;
    kubectl(&env.admin, "set image deployment/web-0 main=server:v2")?;
    wait_refusal(
        &env.admin,
        "web-0",
        &["helmValues.releaseNamespaces", "waits"],
    )?;

    values["helmValues"]["releaseNamespaces"] = json!([TEAM]);
    let mut grants = e2e::chart::objects(&helm.template(
        &e2e::chart::folder(),
        &Default::default(),
        &values,
    )?)?;
    grants.retain(|object| object["metadata"]["namespace"] == TEAM);
    env.admin.apply_all(&grants)?;
    wait::until_ok("the waiting edit", wait::GENEROUS, || {
        ensure!(
            env.repository
                .file("main", &releases::values_file("web-0"))?
                .contains("tag: v2")
        );
        Ok(())
    })
}

#[test]
fn a_plain_edit_is_pushed_while_a_search_runs() -> Result<()> {
    let (mut env, workbench) = (prepare()?, Workbench::new("wrapper")?);
    let (calls, clone) = (
        record_calls(&mut env, &workbench)?,
        env.git.clone(REPOSITORY)?,
    );
    releases::write_charts(&clone)?;
    clone.write(&releases::values_file("web-0"), VALUES)?;
    clone.commit("Add the release")?;
    clone.push()?;
    Helm::new()?.run(
        Some(env.control_plane.admin()),
        &releases::upgrade(&clone, "web-0", SERVER),
    )?;
    env.admin.apply_all(&releases::target(
        &[releases::entry("web-0", SERVER)],
        &["deployments"],
    ))?;
    env.start_operator()?;
    env.wait_synced(TARGET)?;

    let brake = workbench.write("helm.slow", "")?;
    kubectl(&env.admin, "scale deployment web-0 --replicas=3")?;
    wait::until("the search", wait::GENEROUS, || {
        fs::read_to_string(&calls)
            .ok()
            .filter(|calls| !calls.is_empty())
    })?;
    kubectl(&env.admin, "create configmap plain")?;
    env.wait_file("team-a/configmaps/plain.yaml", |_| true)?;
    fs::remove_file(brake)?;

    wait_count(&env, "3")?;
    let last = env
        .repository
        .git(&["show", "--format=", "--name-only", "main"])?;
    ensure!(last == releases::values_file("web-0"), "{last}");
    Ok(())
}

/// Returns the usual mirror in an installation that may run Helm. The operator does not run yet.
pub(super) fn prepare() -> Result<TestEnv> {
    prepare_with(json!({"helmValues": {"enabled": true}}))
}

fn prepare_with(values: serde_json::Value) -> Result<TestEnv> {
    let options = EnvOptions {
        values,
        ..EnvOptions::default()
    };
    let env = TestEnv::prepare(&options, options.control_plane.clone().start()?)?;
    env.apply_mirror(&options)?;
    Ok(env)
}

pub(super) fn kubectl(user: &Kubectl, line: &str) -> Result<String> {
    user.run(&Vec::from_iter(line.split(' ').chain(["-n", TEAM])))
}

/// Waits for a refusal of that object with all of these words.
pub(super) fn wait_refusal(user: &Kubectl, object: &str, words: &[&str]) -> Result<()> {
    wait::until_ok(
        format!("a refusal of {object} with {words:?}"),
        wait::GENEROUS,
        || {
            let list = user.json(&["get", "refusalexplanations", "-n", TEAM])?;
            let all = list["items"].as_array().into_iter().flatten();
            let mut its = all.filter(|it| it["spec"]["object"]["name"] == object);
            ensure!(
                its.any(|it| words.iter().all(|word| it.to_string().contains(word))),
                "{list}"
            );
            Ok(())
        },
    )
}

/// Returns a file that gets a line whenever the operator runs Helm. The file `helm.slow` delays each run.
fn record_calls(env: &mut TestEnv, workbench: &Workbench) -> Result<PathBuf> {
    let (calls, helm) = (
        workbench.write("calls", "")?,
        testkit::tools::helm::program()?,
    );
    let script = format!(
        "#!/bin/sh\necho \"$1\" >>'{}'\n[ ! -e \"$0.slow\" ] || /bin/sleep 5\nexec '{}' \"$@\"\n",
        calls.display(),
        helm.display()
    );
    let wrapper = workbench.write("helm", script)?;
    fs::set_permissions(&wrapper, fs::Permissions::from_mode(0o700))?;
    env.chart
        .args
        .push(format!("--helm-program={}", wrapper.display()));
    Ok(calls)
}

fn wait_count(env: &TestEnv, count: &str) -> Result<()> {
    let waited = wait::until_ok(
        format!("{count} replicas in the values"),
        wait::GENEROUS,
        || {
            let values = env
                .repository
                .file("main", &releases::values_file("web-0"))?;
            ensure!(values == VALUES.replace('2', count), "{values}");
            Ok(())
        },
    );
    waited.map_err(|error| error.context(env.explain(TARGET)))
}
